#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proto/admin.pb.h"

namespace appendfs::cli {

// Returns the problems in `status`, each with a complete command line. `typed` is the option that
// selected the cluster, such as " --cluster prod", and is appended to the commands.
std::vector<v1::Problem> ProblemsOf(const v1::GetStatusResponse& status, std::string_view typed);

}  // namespace appendfs::cli
