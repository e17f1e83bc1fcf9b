#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "common/status.h"

namespace appendfs::cli {

// Parses permission bits in octal, such as "755" or "1777". Returns INVALID otherwise.
absl::StatusOr<uint32_t> ParseMode(std::string_view text);

// Like ParseDuration, for a duration after which something is deleted or is no longer protected.
// Returns INVALID for a number without a unit, other than 0: find(1) and logrotate count days.
// `name` is the option or setting.
absl::StatusOr<std::chrono::milliseconds> ParseDurationWithUnit(std::string_view name,
                                                                std::string_view text);

}  // namespace appendfs::cli
