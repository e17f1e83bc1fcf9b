#pragma once

#include <cstdint>
#include <utility>

#include "master/archive/archive_cluster.h"
#include "master/archive/verify_job.h"

namespace appendfs {

// Checks the bucket with a VerifyJob, and then deletes the data objects that are no longer needed.
// It is the only code that deletes them, whether their file was removed, a larger object has
// replaced them or their upload has failed. It may run beside the other jobs. Used once, by one
// thread.
class SweepJob {
 public:
  explicit SweepJob(ArchiveJobContext context) : context_(std::move(context)) {}

  struct Result {
    VerifyJob::Progress check;
    bool is_in_doubt = false;  // then nothing was deleted
    uint64_t deleted = 0;
  };
  // Reads about `sample_bytes` of the objects back. Deletes the objects that neither `tables` nor
  // any catalogue names, and that can no longer be added to a chunk. The tables must be those of a
  // catalogue, so that no catalogue of an older state is still being written.
  absl::StatusOr<Result> Run(const KeyValueReader& tables, uint64_t sample_bytes);

 private:
  absl::Status Delete(const ListedObjects& unused);

  const ArchiveJobContext context_;
};

// Counts the objects that are kept because they are older than a restore, and in no file.
absl::StatusOr<v1::OrphanedObjects> CountOrphanedObjects(const ArchiveJobContext& context,
                                                         const v1::RestoreRecord& restore);

}  // namespace appendfs
