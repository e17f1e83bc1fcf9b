#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/search/read_only_file.h"

namespace appendfs {

// Serves many small reads of a file, and their times, from a few large ones. In a log that hosts
// share, the edge of a time range consists of hundreds of short ranges. Not thread-safe.
class BufferedFile final : public ReadOnlyFile {
 public:
  static constexpr uint64_t kWindowBytes = 256 << 10;

  // It has only the first `size` bytes of `file`.
  BufferedFile(std::shared_ptr<File> file, uint64_t size) : file_(std::move(file)), size_(size) {}

  InodeId inode() const override { return file_->inode(); }
  InodeId log() const override { return file_->log(); }
  uint64_t log_offset() const override { return file_->log_offset(); }
  absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override;
  absl::StatusOr<uint64_t> Size() override { return size_; }
  uint64_t known_size() const override { return size_; }
  absl::StatusOr<FileStatus> Stat() override { return file_->Stat(); }
  std::optional<uint64_t> final_size() const override { return file_->final_size(); }
  absl::StatusOr<std::vector<AppendTime>> AppendTimes(FileOffset begin, FileOffset end) override;

 private:
  const std::shared_ptr<File> file_;
  const uint64_t size_;
  uint64_t window_begin_ = 0;
  Buffer window_;
  std::vector<AppendTime> spans_;
};

}  // namespace appendfs
