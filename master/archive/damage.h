// Damage in the bucket, from its discovery until it is repaired or accepted. It is a mark on the
// object's record (ArchiveObject.damage), so it survives failovers and merges, and ends when an
// upload replaces the object or a later check finds it intact.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "master/archive/archive_cluster.h"
#include "master/archive/object_comparison.h"
#include "proto/archive.pb.h"

namespace appendfs {

// The damaged ranges of files. Not thread-safe.
class DamageReport {
 public:
  // Replaces what is known about the chunk's objects.
  void Update(const v1::ChunkRecord& record, bool has_replica);
  // Returns one entry for each file, sorted by path.
  absl::StatusOr<std::vector<v1::DamagedFile>> Files(const KeyValueReader& tables) const;

 private:
  struct Range {
    uint64_t length = 0;
    v1::ArchiveObject::Damage damage = v1::ArchiveObject::NO_DAMAGE;
    v1::DamagedFile::State state = v1::DamagedFile::REPAIRING;
  };
  std::map<std::pair<uint64_t, uint64_t>, Range> ranges_;  // by inode and offset
};

struct DamageMarks {
  ArchiveCluster::Changes changes;
  ArchiveCluster::NewDamage new_damage;
};
// Returns the changes that store the findings in `tables`, and updates `report` accordingly.
using ReplicasOfChunk = std::function<ChunkTiers::Replicas(ChunkHandle)>;
absl::StatusOr<DamageMarks> PlanDamageMarks(const KeyValueReader& tables,
                                            const ObjectFindings& findings,
                                            const ReplicasOfChunk& replicas_of,
                                            DamageReport& report);
// Stores the findings in the leader's tables.
absl::Status RecordFindings(ArchiveCluster& cluster, const ObjectFindings& findings,
                            DamageReport& report);

// Called when a chunkserver could not read the chunk from the bucket. Adds the cause to `findings`
// and returns true, if it is damage.
absl::StatusOr<bool> DiagnoseFailedRead(const ArchiveJobContext& context, ChunkHandle handle,
                                        const absl::Status& error, ObjectFindings& findings);

// Ends the doubt about the objects if all their damage has been repaired or accepted.
absl::Status EndDoubtIfResolved(ArchiveCluster& cluster);

// Lists the known losses. If `confirmed`, accepts them, and deletes the damaged catalogues.
absl::StatusOr<v1::AcceptArchiveLossResponse> AcceptLoss(const ArchiveJobContext& context,
                                                         bool confirmed);

}  // namespace appendfs
