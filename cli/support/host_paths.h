#pragma once

#include <string>
#include <vector>

#include "cli/support/context.h"

namespace appendfs::cli {

// A host sees its directory, such as /hosts/web1, as "/", but operators and `admin top` name its
// logs by their paths in the cluster. The command accepts both there, and likewise from a
// developer who can read /hosts.

// Returns the prefix that ToHostPath would remove from some of `paths`, or "".
std::string RootPrefixOf(Client& client, const std::vector<std::string>& paths);

// Returns `path` below the host's root if it begins with the path of that root in the cluster.
// Otherwise, and if the host has a directory of that very path, returns it unchanged.
std::string ToHostPath(const Context& context, const std::string& path);

// Applies ToHostPath to the values of `context.path_options`. Call it before the subcommand.
void ConvertToHostPaths(const Context& context);

}  // namespace appendfs::cli
