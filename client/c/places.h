#pragma once

#include <string>
#include <string_view>

#include "client/appendfs.h"

namespace appendfs::c {

// Where a name is, or is to be.
struct NamePlace {
  InodeId parent;
  std::string name;
};
// The name may be "." or "..", and is empty for "/". Trailing slashes are left to the caller.
// Errors: INVALID for a path that is not absolute; those of resolving the parent directory.
absl::StatusOr<NamePlace> FindPlace(Client& client, std::string_view path);

// What is at a path, or where the symbolic links there lead to.
absl::StatusOr<FileStatus> FollowLinks(Client& client, const char* path);

// The same error with the path, unless its words have it already.
absl::Status About(std::string_view path, const absl::Status& status);

}  // namespace appendfs::c
