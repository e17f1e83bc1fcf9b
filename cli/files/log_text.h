#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "client/appendfs.h"
#include "client/search/decompressor.h"

namespace appendfs::cli {

// Reads the text around positions in one file, and keeps what it has last read. Beyond the file's
// ends it continues in the adjacent files of its log. Offsets count in the log. In a compressed
// file they count its text, and must not go back by more than `kept_bytes`. A result is valid until
// the next call. Not thread-safe.
class LogText {
 public:
  // `path` leads to the file's directory. `client` must outlive this object.
  LogText(Client& client, std::string path, std::shared_ptr<File> file, uint64_t kept_bytes)
      : client_(client), path_(std::move(path)), file_(std::move(file)), kept_bytes_(kept_bytes) {}

  // These return fewer bytes only where the text ends, or has a gap.
  absl::StatusOr<std::string_view> From(uint64_t offset, uint64_t length);
  absl::StatusOr<std::string_view> Before(uint64_t offset, uint64_t length);
  absl::StatusOr<std::string_view> LineAt(uint64_t offset);

  const File& file() const { return *file_; }

 private:
  absl::Status Start();
  // Appends the next bytes to the window. Returns false at the end of the text.
  absl::StatusOr<bool> Extend(uint64_t length);
  // Returns the file of the log that has the byte at `offset`, or null.
  absl::StatusOr<std::shared_ptr<File>> FileAt(uint64_t offset);

  Client& client_;
  const std::string path_;
  const std::shared_ptr<File> file_;
  const uint64_t kept_bytes_;
  bool has_started_ = false;
  std::unique_ptr<Decompressor> decompressor_;
  uint64_t decoded_ = 0;  // bytes of the file that the decompressor has had
  std::shared_ptr<File> adjacent_;
  uint64_t begin_ = 0;  // of the window
  std::string window_;
};

}  // namespace appendfs::cli
