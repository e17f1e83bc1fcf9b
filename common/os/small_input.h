#pragma once

#include <cstdint>
#include <istream>
#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs {

class FileSystem;

// The limit for what users give as configuration, token, certificate or patterns. Without it, a log
// or a device that is named by mistake would be read until the memory is exhausted.
inline constexpr uint64_t kMaxInputBytes = 16 << 20;

// Returns INVALID above that limit. `name` is for the message.
absl::Status CheckInputSize(uint64_t bytes, std::string_view name);
// These read text up to that limit, without a UTF-8 byte order mark and with LF in place of CRLF.
// They return INVALID for a NUL byte, which includes UTF-16, and for any other carriage return.
absl::StatusOr<std::string> ReadInput(std::istream& input, std::string_view name,
                                      int delimiter = EOF);
absl::StatusOr<std::string> ReadInputFile(FileSystem& files, const std::string& path);

}  // namespace appendfs
