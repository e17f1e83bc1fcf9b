#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/os/unique_fd.h"
#include "common/status.h"

namespace appendfs::cli {

// The local file of `tail --cursor` or `copy-journal`. Each cursor is appended as a line, so that
// the file may be on a mount, where replacing it at every save would fill the trash. Locked while
// this object exists.
class CursorFile {
 public:
  // Creates the file if it is missing. Returns INVALID if it has lines, and `check` accepts none.
  using Check = absl::Status (*)(std::string_view cursor);
  static absl::StatusOr<CursorFile> Open(std::string path, Check check);

  // Returns the last cursor, or an empty string.
  const std::string& cursor() const { return cursor_; }
  // Stores the cursor durably, unless it is the last one.
  absl::Status Save(const std::string& cursor);

 private:
  CursorFile(std::string path, UniqueFd fd)
      : path_(std::move(path)), fd_(std::make_unique<UniqueFd>(std::move(fd))) {}

  absl::Status Load(Check check);
  absl::Status Replace(const std::string& line);

  std::string path_;
  std::unique_ptr<UniqueFd> fd_;
  std::string cursor_;
  uint64_t size_ = 0;
  bool is_torn_ = false;  // the last line lacks its newline
};

}  // namespace appendfs::cli
