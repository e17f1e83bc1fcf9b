#include "cli/support/parse.h"

#include <charconv>

#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {

absl::StatusOr<uint32_t> ParseMode(std::string_view text) {
  uint32_t mode = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), mode, 8);
  if (error != std::errc() || end != text.data() + text.size() || mode > 07777)
    return MakeError(v1::INVALID,
                     StrCat("'", text, "' is not a mode: write octal digits such as 755"));
  return mode;
}

absl::StatusOr<std::chrono::milliseconds> ParseDurationWithUnit(std::string_view name,
                                                                std::string_view text) {
  absl::StatusOr<std::chrono::milliseconds> time = ParseDuration(text);
  if (!time.ok()) return MakeError(v1::INVALID, StrCat(name, ": ", time.status().message()));
  if (time == ParseDuration(text, /*bare=*/std::chrono::hours(24))) return time;
  return MakeError(v1::INVALID, StrCat(name, " ", text, " is ambiguous: give a unit, as in ", text,
                                       "d for days or ", text, "s for seconds"));
}

}  // namespace appendfs::cli
