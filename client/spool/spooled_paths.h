#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "common/os/file_system.h"

namespace appendfs {

// The paths of the files that have batches in a spool, for naming their files in refused/. The
// master forgets the path of a removed file, so the spool stores it in DIR/paths, one
// "INODE ESCAPED-PATH" per line. A later line replaces an earlier one. This is best effort: without
// it only the name is less helpful. Part of a SpoolCore; not thread-safe.
class SpooledPaths {
 public:
  // Loads the paths that an earlier mount has saved.
  SpooledPaths(FileSystem& disk, const std::string& spool);

  // Records the path of `inode`. An empty path is ignored.
  void Set(InodeId inode, std::string_view path);
  // Saves the paths that have changed. Entries that are not `needed` may be dropped.
  void Save(const std::function<bool(InodeId)>& needed);
  // Returns the path as one file name: "web%2Fapp.log" for /web/app.log. Empty if it is unknown.
  std::string NameOf(InodeId inode) const;
  // Returns the path itself, with "..." for the start of a very long one. Empty if it is unknown.
  std::string PathOf(InodeId inode) const;
  const std::map<InodeId, std::string>& names() const { return names_; }
  // Returns what NameOf returns for a file with this path.
  static std::string EscapePath(std::string_view path);

 private:
  absl::Status AppendUnsaved();

  FileSystem& disk_;
  const std::string file_;
  std::map<InodeId, std::string> names_;
  std::string unsaved_;      // the lines to append
  uint64_t file_bytes_ = 0;  // 0 until this object has written the whole file
  uint64_t rewrite_at_ = 0;  // the size from which the file is written again
};

}  // namespace appendfs
