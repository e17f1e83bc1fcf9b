#pragma once

#include <cstddef>
#include <string_view>

namespace appendfs {

inline constexpr size_t kMaxHostNameBytes = 64;  // Linux's limit; it bounds the memory for a client

// Returns the host in "mount /mnt on web1" or "cron (pid 7) on web1". A program can choose any
// other description, in which " on " means nothing.
inline std::string_view HostInDescription(std::string_view description) {
  constexpr std::string_view kOn = " on ";
  const size_t on = description.rfind(kOn);
  if (on == std::string_view::npos ||
      !(description.starts_with("mount ") || description.find(" (pid ") < on))
    return {};
  return description.substr(on + kOn.size(), kMaxHostNameBytes);
}

}  // namespace appendfs
