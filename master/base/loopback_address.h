#pragma once

#include <string_view>

namespace appendfs {

// Returns true if only this machine can reach HOST:PORT. For a list, the first address decides.
inline bool IsLoopbackAddress(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("localhost:") ||
         address.starts_with("[::1]:");
}

}  // namespace appendfs
