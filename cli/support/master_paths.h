#pragma once

#include <memory>
#include <string>

#include "cli/support/context.h"
#include "client/appendfs.h"

namespace appendfs::cli {

// Resolves symlinks in the paths of admin RPCs, as `Follow` does, because the master does not
// resolve them. Connects as a client on first use. Not thread-safe.
class MasterPaths {
 public:
  explicit MasterPaths(const Context& context) : context_(context) {}

  // Returns the resolved path. A path that is missing, or that the caller may not look up (viewers,
  // and callers on a master's socket), is returned unresolved for the master to check. Errors:
  // INVALID as for `NormalizePath`, NOT_DIRECTORY, transient errors if the master is down, and
  // ACCESS_DENIED if modes hide the path from the user and `MaySeeAllNames` is false.
  absl::StatusOr<std::string> Find(const std::string& path);

 private:
  const Context& context_;
  absl::StatusOr<std::unique_ptr<Client>> client_{
      std::unique_ptr<Client>()};  // null until the client has connected
};

}  // namespace appendfs::cli
