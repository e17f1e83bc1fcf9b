#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "cli/console/adjacent_files.h"
#include "client/appendfs.h"
#include "common/web/file_parts.h"

namespace appendfs::cli {

// One line of a file and the lines around it. For a compressed file, the text and the offsets are
// those after decompression, as in a search.
struct FileExcerpt {
  // The limits apply to each direction. A line that exceeds kMaxBytes is cut.
  static constexpr size_t kMaxLines = 100;
  static constexpr size_t kMaxBytes = 32 << 10;

  uint64_t end() const { return begin + before.size() + line.size() + after.size(); }

  uint64_t begin = 0;  // the offset of `before`
  std::string before, line, after;
  bool has_more = false;  // the text continues at end()
  bool is_compressed = false;
};

// Reads the excerpt for the line at `offset` from the first `size` bytes of a file. Returns INVALID
// if the text ends before that line.
absl::StatusOr<FileExcerpt> ReadExcerpt(File& file, uint64_t size, uint64_t offset);
// Like ReadExcerpt, for plain text that continues across rotations. Offsets count in the log.
absl::StatusOr<FileExcerpt> ReadLogExcerpt(const AdjacentFiles& files, uint64_t offset);

// Reads from offset `after` up to `size`, but at most the last FileEnd::kMaxBytes.
absl::StatusOr<FileEnd> ReadTail(File& file, uint64_t size, uint64_t after);

}  // namespace appendfs::cli
