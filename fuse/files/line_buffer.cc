#include "fuse/files/line_buffer.h"

#include <atomic>
#include <utility>

namespace appendfs::fuse {
namespace {

// A process serves one mount, and buffers can outlive that mount's state.
constinit std::atomic<uint64_t> bytes_in_remainders = 0;

}  // namespace

size_t LineBuffer::FindRecordEnd(std::string_view bytes, Limits limits) const {
  const size_t end = bytes.rfind('\n') + 1;  // 0 without a newline
  // Binary records, such as the gzip members that nginx writes, have newlines at any place.
  if (end == bytes.size() || bytes.find('\0') != bytes.npos) return bytes.size();
  const uint64_t rest = bytes.size() - end + (end == 0 ? remainder_.bytes.size() : 0);
  const uint64_t others =
      bytes_in_remainders.load(std::memory_order_relaxed) - remainder_.bytes.size();
  return rest > limits.per_file || others + rest > limits.per_mount ? bytes.size() : end;
}

uint64_t LineBuffer::HeldByProcess() { return bytes_in_remainders; }

LineBuffer::Remainder LineBuffer::Replace(Remainder remainder) {
  bytes_in_remainders += remainder.bytes.size() - remainder_.bytes.size();
  return std::exchange(remainder_, std::move(remainder));
}

}  // namespace appendfs::fuse
