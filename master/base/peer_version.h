#pragma once

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"

namespace appendfs {

// Returns the release to show for a peer that sent `reported` as its program_version. The result is
// short and printable whatever the peer sent. It may point into `reported`.
inline std::string_view PeerVersion(std::string_view reported) {
  constexpr size_t kMaxBytes = 32;
  if (reported.empty()) return "0.1.0";  // the only release that does not send the field
  const bool is_valid =
      reported.size() <= kMaxBytes && std::ranges::all_of(reported, absl::ascii_isgraph);
  return is_valid ? reported : "invalid";
}

}  // namespace appendfs
