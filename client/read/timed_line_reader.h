#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/appendfs.h"
#include "client/read/time_range.h"

namespace appendfs {

// Gives the lines of one file their times, for all readers of logs. It looks up increasing offsets,
// a page of the time index at a time.
class LineTimes {
 public:
  // `copy_mtime_ns` is as in TimedRanges.
  explicit LineTimes(uint64_t copy_mtime_ns = 0) : copy_mtime_ns_(copy_mtime_ns) {}

  // Returns the time of the line whose last byte is at `offset`. The caller may ask for offsets up
  // to `end` next.
  absl::StatusOr<AppendTime> At(File& file, uint64_t offset, uint64_t end);

 private:
  uint64_t copy_mtime_ns_;
  std::vector<AppendTime> spans_;
  size_t next_ = 0;  // the spans before it end before the last offset
};

// Lines of a file, each with its time.
class TimedLines {
 public:
  virtual ~TimedLines() = default;
  // Moves to the next line, at first to the first one. Returns false at the end.
  virtual absl::StatusOr<bool> Next() = 0;
  // Returns the current line with its newline, which only the last line may lack.
  virtual std::string_view line() const = 0;
  virtual uint64_t offset() const = 0;
  virtual const AppendTime& time() const = 0;
};

// Reads all lines in a range of a file. Not thread-safe.
class TimedLineReader final : public TimedLines {
 public:
  // The reader buffers about `read_bytes`, and more only for a longer line.
  TimedLineReader(std::shared_ptr<File> file, ByteRange range, uint64_t read_bytes,
                  LineTimes times);

  // Errors: those of File::Read, and TOO_LARGE for a line above 256 MiB.
  absl::StatusOr<bool> Next() override;
  std::string_view line() const override {
    return std::string_view(buffer_).substr(begin_, length_);
  }
  uint64_t offset() const override { return buffer_offset_ + begin_; }
  const AppendTime& time() const override { return time_; }

 private:
  absl::Status FindLineEnd();

  const std::shared_ptr<File> file_;
  const uint64_t end_;
  const uint64_t read_bytes_;
  std::string buffer_;
  uint64_t buffer_offset_;         // file offset of the buffer's first byte
  size_t begin_ = 0, length_ = 0;  // the current line within the buffer
  LineTimes times_;
  AppendTime time_;
};

}  // namespace appendfs
