#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/ids.h"

namespace appendfs {

// The servers that hold the replicas of a chunk, in ascending order.
using Copyset = std::array<ServerId, kReplicationFactor>;

// One of the positions in a planned copyset.
struct CopysetSeat {
  ServerId owner;
  // Takes the owner's place while the owner is down or draining. The owner keeps its seat, so that
  // none of its chunks have to move when it returns.
  ServerId substitute;

  ServerId member() const { return substitute ? substitute : owner; }
  bool operator==(const CopysetSeat&) const = default;
};
using PlannedCopyset = std::array<CopysetSeat, kReplicationFactor>;

// The sets of servers on which chunks are placed (Cidon et al., "Copysets: Reducing the Frequency
// of Data Loss in Cloud Storage", USENIX ATC 2013). A simultaneous failure of three servers loses
// data only if they form one of these sets. A chunk does not record its copyset; that follows from
// where its replicas are. Immutable.
class CopysetTable {
 public:
  CopysetTable() = default;
  explicit CopysetTable(std::vector<PlannedCopyset> planned);

  // Converts from and to FleetSettings.copysets: the owner and the substitute of each seat in turn.
  // Decode skips invalid copysets; the planner replaces them.
  static CopysetTable Decode(std::span<const uint64_t> ids);
  std::vector<uint64_t> Encode() const;

  bool empty() const { return planned_.empty(); }
  size_t size() const { return planned_.size(); }
  const std::vector<PlannedCopyset>& planned() const { return planned_; }
  // Returns the current members of a copyset, with substitutes in place of their owners.
  const Copyset& members(size_t index) const { return members_[index]; }
  // Returns the indexes of the copysets of which `server` is a current member.
  std::span<const uint32_t> CopysetsOf(ServerId server) const;
  // Returns the index of the copyset that consists of exactly `servers`, given in any order.
  std::optional<size_t> Find(std::span<const ServerId> servers) const;
  // Returns how many of `servers` are members of a copyset.
  size_t Overlap(size_t index, std::span<const ServerId> servers) const;
  // Returns the greatest Overlap of any copyset with `servers`.
  size_t MaxOverlap(std::span<const ServerId> servers) const;

 private:
  std::vector<PlannedCopyset> planned_;
  std::vector<Copyset> members_;  // parallel to `planned_`
  absl::flat_hash_map<Copyset, uint32_t> by_members_;
  absl::flat_hash_map<ServerId, std::vector<uint32_t>> by_server_;
};

// Returns the number of ways to choose a copyset from this many servers.
uint64_t PossibleCopysets(uint64_t servers);

// Returns a pseudo-random number for the pair that is the same on every master.
inline uint64_t RendezvousHash(uint64_t key, uint64_t choice) {
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  uint64_t hash = key * kGoldenRatio + choice;
  for (int round = 0; round < 3; ++round) hash = (hash ^ (hash >> 32)) * kGoldenRatio;
  return hash;
}

}  // namespace appendfs
