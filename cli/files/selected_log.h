#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/appendfs.h"
#include "client/follow/log_files.h"
#include "client/search/search_lines.h"

namespace appendfs::cli {

// A file that a subcommand will read. Its inode identifies it, because a rotation or a rename may
// give its path to another file at any time.
struct SelectedFile {
  std::string path;  // as printed in the output
  FileStatus status;
  bool mtime_known = true;  // false if the file may have grown since the times in `status`
  std::optional<uint64_t> max_size = std::nullopt;  // the bytes after it are left to a follower
  InodeId directory;
  std::string entry_path;      // of its entry in `directory`; differs from `path` for a symlink
  std::shared_ptr<File> open;  // null unless it was opened when it was selected
};

// The files of one log, or a single file that stands for itself.
struct SelectedLog {
  std::string path;
  std::vector<SelectedFile> files;  // oldest first; not empty
  std::vector<LateRange> late;      // ordered by their start
  bool is_rotated = false;          // `path` stands for a log that has had several files
};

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
