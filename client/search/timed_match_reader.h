#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "client/read/timed_line_reader.h"
#include "client/search/file_search.h"

namespace appendfs {

// Like TimedLineReader, but returns only the lines that a search selects. It searches ahead in
// windows that grow while they have few matches, so that the chunkservers do the filtering and many
// files can be merged in little memory. The search needs LineSearch::positions. Not thread-safe.
class TimedMatchReader final : public TimedLines, private LineListener {
 public:
  // `range` has whole lines of plain text. The reader buffers about `buffer_bytes`.
  TimedMatchReader(std::shared_ptr<File> file, FileSearch& search, ByteRange range,
                   uint64_t buffer_bytes, LineTimes times)
      : file_(std::move(file)),
        search_(search),
        unsearched_(range),
        buffer_bytes_(buffer_bytes),
        window_bytes_(kFirstWindowBytes),
        times_(std::move(times)) {}

  absl::StatusOr<bool> Next() override;
  std::string_view line() const override { return matches_.front().second; }
  uint64_t offset() const override { return matches_.front().first; }
  const AppendTime& time() const override { return time_; }

 private:
  static constexpr uint64_t kFirstWindowBytes = 1 << 20;

  absl::Status SearchWindow();
  absl::Status OnLine(const FoundLine& line) override;

  const std::shared_ptr<File> file_;
  FileSearch& search_;
  ByteRange unsearched_;
  const uint64_t buffer_bytes_;
  uint64_t window_bytes_;
  bool is_planned_ = false;                               // the current window needs no request
  uint64_t found_bytes_ = 0;                              // in the current window
  std::deque<std::pair<uint64_t, std::string>> matches_;  // the current line is first
  absl::Status failure_;  // of the window; it is returned after the matches
  LineTimes times_;
  AppendTime time_;
};

}  // namespace appendfs
