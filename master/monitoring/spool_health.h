#pragma once

#include "proto/admin.pb.h"

namespace appendfs {

// Adds one problem for all stuck spools in `status`, and one for all silent ones. Adds another if
// lost hosts slow down their logs.
void AddSpoolProblems(v1::GetStatusResponse& status);

}  // namespace appendfs
