#pragma once

#include "cli/support/context.h"

namespace appendfs::cli {

// The command takes paths in the cluster, but a user who works in a mount types local ones. These
// functions compare both meanings of `context.paths`.

// Call before the subcommand. If the working directory is in a mount, and is not the cluster's
// root, a relative path is not what it seems. Warns of that, or returns INVALID.
absl::Status CheckRelativePaths(const Context& context);

// Call after a path was not found. Prints the cluster's path for those that lead into a mount.
void ExplainMountedPaths(const Context& context);

}  // namespace appendfs::cli
