#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "cli/files/cursor_file.h"
#include "common/clock.h"

namespace appendfs::cli {

// Saves each cursor of `tail --cursor` once the output before it has been read. A pipe or a socket
// accepts lines that are lost if its reader exits. Not thread-safe.
class CursorSaver {
 public:
  CursorSaver(CursorFile file, int output_fd) : file_(std::move(file)), output_fd_(output_fd) {}

  const std::string& saved() const { return file_.cursor(); }
  void OnWritten(uint64_t bytes) { written_ += bytes; }
  // Takes the cursor that follows all output so far.
  void Add(std::string cursor);
  // Saves the latest cursor whose output has been read.
  absl::Status SaveRead();
  // Waits until all output has been read, and saves the last cursor. Fails if the reader exits
  // first, or reads nothing for `timeout`, or for a second once this thread is interrupted.
  absl::Status Finish(Duration timeout);

 private:
  struct Pending {
    uint64_t written = 0;
    std::string cursor;
  };

  // Returns an upper bound of the written bytes that the reader has not taken.
  uint64_t CountUnread() const;

  CursorFile file_;
  const int output_fd_;
  uint64_t written_ = 0;
  std::deque<Pending> pending_;
};

}  // namespace appendfs::cli
