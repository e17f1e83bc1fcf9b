#pragma once

#include <cstddef>
#include <string_view>

namespace appendfs {

// The uncompressed size of a zstd frame. Logs repeat over long distances: frames of 256 KiB take an
// eighth more space, and frames of 4 MiB only a twentieth less. At this size, reading one line
// takes half a millisecond.
inline constexpr size_t kFrameBytes = 1 << 20;
inline constexpr size_t kLongLine = 64 << 10;

// Returns the prefix of `text` that forms the next frame. A frame ends at a line boundary unless
// the line is very long, so that a search can skip the following frame.
inline std::string_view FirstFrame(std::string_view text) {
  if (text.size() <= kFrameBytes) return text;
  const size_t end = text.substr(0, kFrameBytes + kLongLine).find('\n', kFrameBytes - 1);
  return text.substr(0, end == std::string_view::npos ? kFrameBytes : end + 1);
}

}  // namespace appendfs
