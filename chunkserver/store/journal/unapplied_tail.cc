#include "chunkserver/store/journal/unapplied_tail.h"

#include <algorithm>
#include <cstring>

namespace appendfs {
namespace {

constexpr uint64_t kCopyBelow = 16 << 10;      // payloads of this size or more are not copied
constexpr uint64_t kMinExtentBytes = 4 << 10;  // extent sizes double up to the maximum
constexpr uint64_t kMaxExtentBytes = 64 << 10;

}  // namespace

Buffer UnappliedTail::Extent::Slice(uint64_t from, uint64_t to) const {
  if (!owned) return payload.Slice(from - offset, to - from);
  return Buffer(owned, std::string_view(owned.get() + (from - offset), to - from));
}

void UnappliedTail::Append(uint64_t offset, const Buffer& payload) {
  if (payload.size() >= kCopyBelow) {
    extents_.push_back({.offset = offset, .length = payload.size(), .payload = payload});
    return;
  }
  // Bytes beyond an extent's length have never been returned, so they can be filled while readers
  // hold the earlier bytes.
  std::string_view rest = payload.view();
  while (!rest.empty()) {
    if (extents_.empty() || extents_.back().length >= extents_.back().capacity) {
      uint64_t before = extents_.empty() ? 0 : extents_.back().capacity;
      uint64_t capacity = std::clamp(2 * before, kMinExtentBytes, kMaxExtentBytes);
      extents_.push_back({.offset = offset,
                          .owned = std::make_shared_for_overwrite<char[]>(capacity),
                          .capacity = capacity});
    }
    Extent& last = extents_.back();
    uint64_t fits = std::min<uint64_t>(rest.size(), last.capacity - last.length);
    std::memcpy(last.owned.get() + last.length, rest.data(), fits);
    last.length += fits;
    offset += fits;
    rest.remove_prefix(fits);
  }
}

void UnappliedTail::TruncateTo(uint64_t length) {
  while (!extents_.empty() && extents_.back().offset >= length) extents_.pop_back();
  if (extents_.empty()) return extents_.shrink_to_fit();
  Extent& last = extents_.back();
  last.length = std::min(last.length, length - last.offset);
  last.capacity = last.length;  // never refill the truncated bytes; readers may hold them
}

void UnappliedTail::DropBelow(uint64_t offset) {
  std::erase_if(extents_, [offset](const Extent& extent) { return extent.end() <= offset; });
  if (extents_.empty()) extents_.shrink_to_fit();
}

std::vector<UnappliedTail::Piece> UnappliedTail::Pieces(uint64_t from, uint64_t to) const {
  std::vector<Piece> pieces;
  auto at = std::partition_point(extents_.begin(), extents_.end(),
                                 [&](const Extent& extent) { return extent.end() <= from; });
  for (; at != extents_.end() && at->offset < to; ++at) {
    uint64_t begin = std::max(from, at->offset);
    uint64_t end = std::min(to, at->end());
    pieces.push_back({begin, at->Slice(begin, end)});
  }
  return pieces;
}

}  // namespace appendfs
