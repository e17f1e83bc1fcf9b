#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "master/chunks/cluster/server_table.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Counts the distinct sets of servers that hold all replicas of some chunk, during one scan of the
// chunks. Chunks that are not fully replicated are left to the other counts of the status. Not
// thread-safe.
class ExposureCounter {
 public:
  // Counts `chunks` chunks with good replicas on these live servers.
  void Add(const ServerTable& servers, std::span<const ServerSlot> holders, uint64_t chunks = 1);
  // Merges the sets that Add has collected. Call it between batches, without the cluster mutex:
  // before chunks have migrated into copysets there may be millions of sets.
  void Merge();
  // Requires a Merge after the last Add.
  void Fill(const ServerTable& servers, v1::CopysetStatus& status) const;

 private:
  // Each set is its servers' slots in ascending order, packed into one number.
  std::vector<uint64_t> unmerged_;
  absl::flat_hash_set<uint64_t> sets_;
  // The planned copysets that have been seen. Most chunks need only one lookup, in this table.
  absl::flat_hash_set<uint64_t> planned_;
  uint64_t chunks_outside_ = 0;
};

}  // namespace appendfs
