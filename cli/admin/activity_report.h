#pragma once

#include <string>

#include "cli/support/json.h"
#include "proto/pressure.pb.h"

namespace appendfs::cli {

// Format the busiest logs and hosts for `admin top`.
std::string ActivityTables(const v1::Activity& activity);
Json ActivityJson(const v1::Activity& activity);

}  // namespace appendfs::cli
