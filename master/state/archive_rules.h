#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_set.h"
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

// A file is archived if any of its names is under a rule, or the quota that it is charged to. These
// differ for hard links, and until the background count has reached a new rule or a moved
// directory. IsArchived answers for an operation on one name, and ArchivePolicies for all names.

// `directory` has a name of the file. Other names do not count, because they keep the file.
absl::StatusOr<bool> IsArchived(const KeyValueReader& tables, InodeId directory,
                                const v1::InodeRecord& file);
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
  bool awaits_seal = false;  // time alone will seal the retained file
  uint64_t tail_bytes = 0;   // the last known length of an unsealed last chunk

  // Returns true if the chunk's last append is older than the rule allows for local data.
  bool IsOld(const v1::ChunkRecord& record, uint64_t now_ns) const;
  // Returns true if the chunk is old, and retention does not need its replicas. A retained chunk
  // may lose them only while Object Lock protects its objects for longer than the retention lasts.
  bool MayBeCold(const v1::ChunkRecord& record, uint64_t now_ns) const;
  uint64_t RetainedUntilNs(uint64_t now_ns) const;
};
// Returns the policy of the directory that the file is charged to. A name in another directory can
// make it archived too, but never cold.
absl::StatusOr<FileArchivePolicy> ChargedArchivePolicy(const KeyValueReader& tables, InodeId inode);

// The policies of the files in one snapshot, by all their names. An inode does not list its names,
// so the first file that is charged to no rule costs a walk of all archived trees. Not thread-safe.
class ArchivePolicies {
 public:
  using Inodes = absl::flat_hash_set<uint64_t>;
  // `linked_files` saves that walk for all other files. If given, it must include the result of
  // FindLinkedFiles, and outlive this object.
  explicit ArchivePolicies(const KeyValueReader& tables, const Inodes* linked_files = nullptr)
      : tables_(tables), linked_files_(linked_files) {}

  absl::StatusOr<FileArchivePolicy> Of(InodeId inode);
  // Returns the files that only a name makes archived. Reads all inodes.
  absl::StatusOr<Inodes> FindLinkedFiles();

 private:
  absl::StatusOr<bool> HasNameUnderRule(uint64_t inode);

  const KeyValueReader& tables_;
  const Inodes* const linked_files_;
  std::optional<Inodes> under_rules_;
};

}  // namespace appendfs
