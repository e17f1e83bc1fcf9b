#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "client/appendfs.h"
#include "client/follow/log_histories.h"
#include "client/search/search_lines.h"

namespace appendfs::cli {

// Identifies a file and its place in its log.
struct FileInLog {
  static FileInLog Of(const File& file) { return {file.inode(), file.log(), file.log_offset()}; }

  InodeId inode, log;
  uint64_t log_offset = 0;
};

// A line of a log. One that a rotation has cut in two belongs to the file in which it begins.
struct LogLine {
  std::string_view log_path;
  bool is_rotated = false;  // as in SelectedLog
  std::string_view path;    // of the file
  FileInLog file;
  FoundLine found;  // the offset and number count from the start of the file
  std::optional<AppendTime> time;
};

}  // namespace appendfs::cli
