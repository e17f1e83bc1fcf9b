#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace appendfs {

// The size at which glog starts a new file.
inline constexpr uint64_t kMaxLogFileBytes = 64 << 20;

// Deletes all but the newest eight full log files of this program and severity, because glog
// limits only their age. A file that is not full may be in use by another process, and stays.
void RemoveExcessLogFiles(const std::string& directory, std::string_view program, int severity);

}  // namespace appendfs
