#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/follow/follow_context.h"

namespace appendfs {

// Cuts one file into records, and keeps its position while it is closed. A call that needs the
// file opens it by its inode, and fails with NO_ENTRY if it is gone. Not thread-safe.
class FollowedFile {
 public:
  FollowedFile(const FollowContext& context, const FileStatus& status)
      : context_(context), status_(status) {}

  const FileStatus& status() const { return status_; }  // with the largest size that was reported
  uint64_t offset() const { return offset_; }           // of the next record
  bool is_final() const { return status_.rotated && !status_.growing; }
  bool is_drained() const { return std::max(offset_, scanned_) >= status_.size; }
  const std::shared_ptr<File>& handle() const { return file_; }  // null while it is closed

  void Update(const FileStatus& status);
  void GrowTo(uint64_t size) { status_.size = std::max(status_.size, size); }
  void Seek(uint64_t offset);
  absl::Status Open();
  // Keeps a short unfinished record in memory, in case the file is removed.
  absl::Status Close();

  // Returns a record that starts below `limit`, or a range of lines if `allows_range`.
  absl::StatusOr<std::optional<FollowedRecord>> Read(const std::string& path, uint64_t limit,
                                                     bool allows_range);
  // Returns the unfinished record at which Read has stopped, and skips it.
  absl::StatusOr<std::string> TakeRest();
  // Like TakeRest for a file that is gone: returns what Close has kept.
  std::string TakeKept();
  // Returns FollowCursor::Position::crc32c.
  absl::StatusOr<uint32_t> Checksum();

 private:
  absl::StatusOr<std::string> ReadBetween(uint64_t begin, uint64_t end);
  absl::StatusOr<std::string> ReadRecord();
  void Consume(const std::string& bytes);

  const FollowContext& context_;
  FileStatus status_;
  std::shared_ptr<File> file_;
  std::optional<RecordReader> reader_;  // at `offset_`; reset to seek and to free its buffer
  uint64_t offset_ = 0;
  uint64_t scanned_ = 0;             // no record ends between `offset_` and this offset
  std::string recent_;               // the last bytes before `offset_`, as far as they are known
  std::string kept_;                 // the first bytes from `offset_` on
  std::optional<bool> is_accepted_;  // see FollowOptions::accepts
};

}  // namespace appendfs
