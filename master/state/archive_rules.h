#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Returns the cluster's claim to its prefix in the bucket, which is empty if it has none.
absl::StatusOr<v1::ArchiveRecord> GetArchiveRecord(const KeyValueReader& tables);

// Returns true if the cluster has ever had an archive rule.
absl::StatusOr<bool> MayHaveArchivedData(const KeyValueReader& tables);
// Returns `data_ns`, the start of a complete round, or 0 if that no longer says what can be
// restored: a rule was added since, or an object was lost.
absl::StatusOr<uint64_t> ValidDataTime(const KeyValueReader& tables, uint64_t data_ns);
// Returns the unresolved damage in the bucket. While there is any, the bucket is in doubt: no
// replica, object or catalogue is deleted.
absl::StatusOr<v1::ArchiveDamageRecord> GetArchiveDamage(const KeyValueReader& tables);
absl::StatusOr<bool> IsBucketInDoubt(const KeyValueReader& tables);
// Records that an object was marked as damaged.
absl::Status NoteDamagedObject(KeyValueTransaction& tables, uint64_t now_ns);
// Returns how many archived files clients have removed. Their contents may have moved into newer
// files, as with gzip, so a catalogue that lacks those cannot keep an earlier promise.
absl::StatusOr<uint64_t> CountArchivedRemovals(const KeyValueReader& tables);
// Returns true if the nearest archive rule at or above the quota is not an exemption.
absl::StatusOr<bool> IsArchivedQuota(const KeyValueReader& tables, uint64_t quota);
// Returns true if a rule wants the file in the bucket, and some of its bytes are not there.
// `directory` has one of its names.
absl::StatusOr<bool> AwaitsUpload(const KeyValueReader& tables, InodeId directory, InodeId inode);
// Returns the policies of all directories that have an archive rule or an exemption.
absl::StatusOr<std::vector<v1::QuotaRecord>> AllArchivePolicies(const KeyValueReader& tables);

// What the rules say about one file's data.
struct FileArchivePolicy {
  bool is_archived = false;
  uint64_t cold_after_seconds = 0;  // 0: never
  bool is_removed = false;          // the file is in the trash, or about to be purged
  uint64_t retained_seconds = 0;    // how much longer retention protects the file
  bool is_sealed = false;
  uint64_t tail_bytes = 0;  // the last known length of an unsealed last chunk

  // Returns true if the chunk's last append is older than the rule allows for local data.
  bool IsOld(const v1::ChunkRecord& record, uint64_t now_ns) const;
  // Returns true if the chunk is old, and retention does not need its replicas. A retained chunk
  // may lose them only while Object Lock protects its objects for longer than the retention lasts.
  bool MayBeCold(const v1::ChunkRecord& record, uint64_t now_ns) const;
  uint64_t RetainedUntilNs(uint64_t now_ns) const;
};
// Returns the policy of the directory that the file is charged to. A name in another directory can
// make it archived too (master/archive/archive_scan.h), but never cold.
absl::StatusOr<FileArchivePolicy> ArchivePolicyOf(const KeyValueReader& tables, InodeId inode);

}  // namespace appendfs
