#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {

// These parse the value of `flag`, a limit of a directory's rule, and return 0 for "off". A number
// without a unit is refused: "--after 30" would mean seconds, and empty the directory.

inline absl::Status CheckHasUnit(std::string_view flag, const std::string& text,
                                 std::string_view example) {
  if (text.find_first_not_of("0123456789. ") != text.npos) return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat(flag, " ", text, ": give a unit, as in ", example,
                                       ", or 'off' for no limit"));
}

inline absl::StatusOr<uint64_t> ParseLimitSeconds(std::string_view flag, const std::string& text,
                                                  std::string_view example) {
  if (text == "off") return 0;
  APPENDFS_RETURN_IF_ERROR(CheckHasUnit(flag, text, example));
  APPENDFS_ASSIGN_OR_RETURN(const std::chrono::milliseconds time, ParseDuration(text));
  if (time < std::chrono::seconds(1))
    return MakeError(v1::INVALID, StrCat(flag, " must be at least 1s, or 'off' for no limit"));
  return static_cast<uint64_t>(time.count()) / 1000;
}

inline absl::StatusOr<uint64_t> ParseLimitBytes(std::string_view flag, const std::string& text,
                                                std::string_view example) {
  if (text == "off") return 0;
  APPENDFS_RETURN_IF_ERROR(CheckHasUnit(flag, text, example));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t bytes, ParseBytes(text));
  if (bytes == 0)
    return MakeError(v1::INVALID, StrCat(flag, " must be at least 1B, or 'off' for no limit"));
  return bytes;
}

}  // namespace appendfs::cli
