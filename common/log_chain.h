#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

// Rotation turns a file into a chain of files, which is called a log (docs/design/rotation.md).

// Returns the id of the file's log, which is the inode of its first file.
inline InodeId LogIdOf(const v1::Attributes& file) {
  return InodeId(file.log_id() != 0 ? file.log_id() : file.inode());
}

// Returns true if a rotation has created the file.
inline bool IsSuccessor(const v1::Attributes& file) {
  return LogIdOf(file) != InodeId(file.inode());
}

// What a rotation adds to the name of a file. Each 0 stands for a digit.
inline constexpr std::string_view kRotationStampShape = ".00000000T000000Z";

// Returns true for a name such as "app.log.20260301T000000Z". Only the attributes of its file show
// whether the cluster has rotated it.
inline bool HasRotationStamp(std::string_view name) {
  return name.size() > kRotationStampShape.size() &&
         std::equal(
             kRotationStampShape.rbegin(), kRotationStampShape.rend(), name.rbegin(),
             [](char shape, char c) { return shape == '0' ? c >= '0' && c <= '9' : c == shape; });
}

// Returns the name that a rotation in `second`, counted from the epoch, gives to the file `name`.
inline std::string WithRotationStamp(std::string_view name, uint64_t second) {
  const absl::Time time = absl::FromUnixSeconds(static_cast<int64_t>(second));
  return std::string(name) + absl::FormatTime(".%Y%m%dT%H%M%SZ", time, absl::UTCTimeZone());
}

inline std::string_view WithoutRotationStamp(std::string_view name) {
  return HasRotationStamp(name) ? name.substr(0, name.size() - kRotationStampShape.size()) : name;
}

// Returns true for the error of a file that was rotated before it was opened. If a name has led to
// that file, it leads to the successor now.
inline bool IsRotatedError(const absl::Status& status) {
  return !status.ok() && DetailOf(status) == v1::Error::ROTATED;
}

}  // namespace appendfs
