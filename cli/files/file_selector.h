#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/support/read_source.h"
#include "client/appendfs.h"
#include "client/follow/path_pattern.h"

namespace appendfs::cli {

// The options of `appendfs grep` that select files.
struct GrepSelection {
  bool recursive = false;
  bool follow_symlinks = false;  // also inside directories; symlinks in arguments always are
  struct Rule {
    std::string glob;
    bool include = false;
  };
  std::vector<Rule> rules;  // --include and --exclude, in the order of the command line
  std::vector<std::string> excluded_directories;  // globs

  // Returns true if the rules select a file that was found in a directory.
  bool Includes(const std::string& path) const;
};

struct SelectedFile {
  std::string path;  // the file's path as printed in the output
  FileStatus status;
  bool mtime_known = true;  // false if the file's size could not be determined
  std::optional<uint64_t> max_size = std::nullopt;  // the bytes after it are left to a follower
};

SelectedFile ToSelectedFile(const PathMatch& match);

// Returns true if the user may read the file, and its mtime is before the second of
// `since_ns`. A read from that time on need not open it.
bool HasOlderMtime(const SelectedFile& file, uint64_t since_ns);
// Also requires an older ctime, because a copy may have been appended after the mtime that it
// keeps. Only a search skips such copies.
bool IsOlderThan(const SelectedFile& file, uint64_t since_ns);

absl::StatusOr<ReadSource> OpenSelectedFile(Client& client, const SelectedFile& file);

// Turns the paths of a search into the list of its files. Not thread-safe.
class FileSelector {
 public:
  using Report = std::function<void(const absl::Status&)>;
  // `failed` receives the paths that cannot be searched, and `warn` those that need not be.
  FileSelector(Client& client, const GrepSelection& selection, bool needs_mtime, Report failed,
               Report warn)
      : client_(client),
        selection_(selection),
        needs_mtime_(needs_mtime),
        failed_(std::move(failed)),
        warn_(std::move(warn)) {}

  void Add(const PathMatch& match);
  const std::vector<SelectedFile>& files() const { return files_; }
  bool has_directory() const { return has_directory_; }

 private:
  // Adds a path after following its symlinks.
  void AddResolved(const std::string& path, bool is_argument);
  void AddDirectory(const std::string& path, const FileStatus& directory, bool is_argument);

  Client& client_;
  const GrepSelection& selection_;
  const bool needs_mtime_;
  const Report failed_, warn_;
  std::vector<SelectedFile> files_;
  std::vector<InodeId> ancestors_;  // the directories that are being listed
  bool has_directory_ = false;
};

}  // namespace appendfs::cli
