#pragma once

#include <functional>
#include <vector>

#include "common/status.h"

namespace appendfs::cli {

// Returns `count` distinct free ports, from `first` in steps of ten (9400, 9410, 9420, ...). A port
// that is taken, or every port if `first` is 0, is replaced by an arbitrary free one. Returns
// INPUT_OUTPUT on failure.
absl::StatusOr<std::vector<int>> ChoosePorts(int first, int count);

}  // namespace appendfs::cli
