#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proto/admin.pb.h"

namespace appendfs::cli {

// Returns the problems in `status`, each with a complete command line. `typed` is the option that
// selected the cluster, such as " --cluster prod", and is appended to the commands. A master of an
// older release sends only texts; its problems have the kind "unknown" and no severity.
std::vector<v1::Problem> ProblemsOf(const v1::GetStatusResponse& status, std::string_view typed);

// Returns a read-only command that shows more about a problem that an older master has reported, by
// the phrases in its text.
std::string NextCommand(std::string_view reason, std::string_view typed);

}  // namespace appendfs::cli
