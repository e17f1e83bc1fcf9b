#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/read/known_text.h"
#include "client/read/time_range.h"
#include "client/search/chunk_search.h"
#include "client/search/read_only_file.h"

namespace appendfs {

// What the chunkservers have returned about a file for one search.
struct ScannedFile {
  struct Chunk {
    uint64_t base = 0, length = 0;  // in the file
    v1::ScanResponse::Item answer = {};
    Buffer payload = {};
  };
  FileStatus status;
  bool is_final = false;
  bool is_text = false;                               // as ScanRequest.as_text
  std::optional<v1::TimeQuery> times = std::nullopt;  // likewise
  std::vector<Chunk> chunks = {};                     // not empty, and without gaps up to the size
};

// A file as a search has planned it. It answers what it can from the scan, and opens the real file
// for anything else. Size stays the planned size, and so does the end unless the file `grows`. It
// is only for reading.
class PlannedFile final : public ReadOnlyFile, public KnownText, public TimeSelector {
 public:
  using Opener = std::function<absl::StatusOr<std::shared_ptr<File>>()>;
  PlannedFile(std::shared_ptr<const ScannedFile> scanned, Opener open, bool grows)
      : scanned_(std::move(scanned)), open_(std::move(open)), grows_(grows) {}

  // Returns the search's result for the start of `range`, if the scan has it.
  std::optional<SearchedPart> FindPart(ByteRange range) const;
  // Returns true if the scan has the results for the whole range.
  bool HasSearched(ByteRange range) const;
  // From the first call on, the file stays readable even if it is removed.
  absl::StatusOr<std::shared_ptr<File>> Open();

  std::optional<std::string_view> FirstBytes() const override;
  bool StartsLine(uint64_t offset) const override;

  InodeId inode() const override { return scanned_->status.inode; }
  InodeId log() const override { return scanned_->status.log ? scanned_->status.log : inode(); }
  uint64_t log_offset() const override { return scanned_->status.log_offset; }
  absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override;
  absl::StatusOr<uint64_t> Size() override { return size(); }
  uint64_t known_size() const override;
  absl::StatusOr<FileStatus> Stat() override;
  std::optional<uint64_t> final_size() const override {
    return scanned_->is_final ? std::optional(size()) : std::nullopt;
  }
  absl::StatusOr<TimedRanges> SelectByTime(uint64_t size, const FileStatus& status,
                                           const TimeRange& times, bool with_times) override;
  absl::StatusOr<std::vector<AppendTime>> AppendTimes(FileOffset begin, FileOffset end) override;

 private:
  uint64_t size() const { return scanned_->status.size; }
  // Returns the chunk with the byte at `offset`, or null.
  const ScannedFile::Chunk* ChunkAt(uint64_t offset) const;

  const std::shared_ptr<const ScannedFile> scanned_;
  const Opener open_;
  const bool grows_;
  mutable absl::Mutex mutex_;
  std::shared_ptr<File> file_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
