#pragma once

#include <string_view>

#include "common/ids.h"
#include "master/state/ops/operation.h"

namespace appendfs {

// The inode that a directory entry points to.
struct Target {
  InodeId inode;
  v1::FileType type = v1::FILE_TYPE_UNSPECIFIED;
};

// Add, remove or replace one directory entry, and update the parent directory: its times, its
// number of entries, its nlink, which counts subdirectories, its log index and its lost names. The
// parent must exist, and so must a file that loses the name.
absl::Status AddName(Operation& operation, InodeId parent, std::string_view name, Target target);
absl::Status RemoveName(Operation& operation, InodeId parent, std::string_view name, Target target);
absl::Status ReplaceName(Operation& operation, InodeId parent, std::string_view name, Target before,
                         Target after);

}  // namespace appendfs
