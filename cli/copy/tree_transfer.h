#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "cli/copy/copy_pool.h"
#include "cli/copy/tree.h"
#include "cli/support/paths.h"
#include "client/appendfs.h"

namespace appendfs::cli {

// Options for copying whole trees: files, directories (including empty ones) and symlinks, which
// are not followed. An existing directory receives the new entries and is otherwise unchanged. The
// `CopyPool` runs the copies and reports failures.

struct TreeCopy {
  // Preserves modes, times and, as far as this user may set them, owners. Otherwise only the
  // permission bits are copied, reduced by the umask.
  bool preserve_metadata = false;
  bool replaces = false;  // overwrite existing local files and symlinks
  bool appends = false;   // complete the files that exist in the cluster; see CatchUp
  // Called, on any thread, for an existing file that is not completed, and is shorter than its
  // source.
  std::function<void(const std::string& path)> on_shorter_copy;
  std::function<void(const std::string& path)> on_lost_date;  // see Transferred::has_lost_date
};

// Copies `tree`, listed at `local`, to `destination` in the cluster. The top may be a file. If
// `destination` has an empty name, the contents of the tree go directly into its parent directory.
void PutTree(Client& client, const std::string& local, const Tree& tree,
             const ParentEntry& destination, const TreeCopy& options, CopyPool& pool);

// Takes pairs of a tree and its local target. Returns ENTRY_EXISTS if two entries would get the
// same path, which would lose one of them. Two directories may share a path and are merged.
absl::Status CheckNamesDiffer(const std::vector<std::pair<const Tree*, std::string>>& copies);

// Copies `tree`, listed at `path` in the cluster, to `target`. Nothing is written outside
// `target.top`.
void GetTree(Client& client, const std::string& path, const Tree& tree, const LocalPath& target,
             const TreeCopy& options, CopyPool& pool);

}  // namespace appendfs::cli
