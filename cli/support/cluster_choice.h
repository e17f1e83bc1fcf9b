#pragma once

#include <string>
#include <vector>

#include "cli/support/context.h"

namespace CLI {
class App;
}

namespace appendfs::cli {

// The environment variable for --cluster. It is not APPENDFS_CLUSTER: masters read a UUID from that
// variable, and they inherit the environment of `appendfs cluster start`.
inline constexpr char kClusterVariable[] = "APPENDFS_CLUSTER_NAME";

// The source of an option's value, in order of increasing precedence.
enum class Origin { kDefault, kFile, kEnvironment, kCommandLine };

// Returns true if --cluster takes precedence over --master. On a tie --master wins, so that
// `appendfs cluster env` overrides an alias in the shell's profile. Returns INVALID if both are on
// the command line.
absl::StatusOr<bool> AliasTakesPrecedence(Origin name, Origin address);

// Clears `context.cluster` unless it takes precedence, and sets `context.typed_cluster` and
// `context.default_master`. Call it after `app` has parsed `arguments`.
absl::Status ChooseCluster(const CLI::App& app, const std::vector<std::string>& arguments,
                           Context& context);

}  // namespace appendfs::cli
