#pragma once

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"

namespace appendfs {

// Returns the release to show for a peer that sent `reported` as its program_version. The result is
// short and printable whatever the peer sent. It may point into `reported`.
inline std::string_view PeerVersion(std::string_view reported) {
  constexpr size_t kMaxBytes = 32;
  const bool is_valid = !reported.empty() && reported.size() <= kMaxBytes &&
                        std::ranges::all_of(reported, absl::ascii_isgraph);
  return is_valid ? reported : "invalid";
}

}  // namespace appendfs
