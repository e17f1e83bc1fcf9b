#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "master/archive/damage.h"
#include "master/storage/backup_file.h"

namespace appendfs {

// Checks the bucket against the metadata, and records the damage that it finds (damage.h). It
// deletes nothing, and may run beside the other jobs. Each step returns the errors of the bucket
// and the log. Used by one thread.
class VerifyJob {
 public:
  struct Progress {
    uint64_t objects = 0, object_bytes = 0;  // compared with the listing
    uint64_t catalogues = 0;
    uint64_t bytes_to_read = 0, read_bytes = 0;
    uint64_t unread_chunks = 0;                   // their reads have failed without showing damage
    absl::Status read_error;                      // why the first of them has
    std::vector<std::string> damaged_catalogues;  // a sentence about each
  };
  // `on_progress` returns false to cancel the job.
  using OnProgress = std::function<bool(const Progress&)>;
  explicit VerifyJob(ArchiveJobContext context, OnProgress on_progress = nullptr)
      : context_(std::move(context)), on_progress_(std::move(on_progress)) {}

  // Runs CompareObjects, and returns the objects that `tables` does not name.
  absl::StatusOr<ListedObjects> Compare(const KeyValueReader& tables);

  enum class Catalogues { kAll, kNewestAndDamaged };
  // Downloads and decodes catalogues. `visit` also gets the first frames of a damaged one.
  absl::Status ReadCatalogues(Catalogues which, const BackupParser::Visit& visit);

  // Has the chunkservers read chunks back: first those that were unreadable, and then a random
  // `share` of the others, but at least one. Stops once `max_bytes` have been read.
  absl::Status ReadSample(const KeyValueReader& tables, double share, uint64_t max_bytes);
  // Like ReadSample, for these chunks.
  absl::Status ReadChunks(const std::vector<ChunkHandle>& handles);

  const Progress& progress() const { return progress_; }
  const DamageReport& report() const { return report_; }

 private:
  // A chunk's place in its file. A merged chunk has the index of its last part.
  struct Place {
    InodeId inode;
    uint32_t index = 0;
    uint64_t bytes = 0;  // in the bucket
  };
  static Place PlaceOf(const v1::ChunkRecord& record);
  absl::Status ReadAll(const std::vector<Place>& places);
  // Returns the chunks to read again, and why the first of them has failed.
  absl::StatusOr<std::vector<Place>> ReadBatch(const std::vector<Place>& places, int attempt,
                                               absl::Status& error);
  absl::Status ReportProgress();

  const ArchiveJobContext context_;
  const OnProgress on_progress_;
  Progress progress_;
  DamageReport report_;
};

}  // namespace appendfs
