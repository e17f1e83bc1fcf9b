#pragma once

#include "cli/support/context.h"

namespace appendfs::cli {

// The command takes paths in the cluster, but a user who works in a mount types local ones. Returns
// INVALID if one of `context.paths` means another file in a mount than in the cluster, or if a
// subcommand that changes it gets a local working directory. A path that starts with two slashes is
// always one of the cluster. Call it before the subcommand.
absl::Status CheckPathsAreUnambiguous(const Context& context);

}  // namespace appendfs::cli
