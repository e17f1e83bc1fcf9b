#include "client/read/chunk_list.h"

#include <algorithm>
#include <iterator>

#include "common/str_cat.h"

namespace appendfs {
namespace {

uint64_t EndOfSealed(const v1::Chunk& chunk) { return chunk.base_offset() + chunk.length(); }

}  // namespace

// Chunks are compared by their bytes, because a merge between two responses replaces several chunks
// with one that has another handle and index.
template <class Iterator>
void ChunkList::Replace(Iterator first, Iterator last, bool ends_file) {
  const uint64_t begin = first->base_offset();
  const uint64_t end = ends_file ? UINT64_MAX : EndOfSealed(*std::prev(last));
  const auto from = std::ranges::partition_point(
      chunks_, [&](const v1::Chunk& chunk) { return EndOfSealed(chunk) <= begin; });
  const auto to = std::partition_point(
      from, chunks_.end(), [&](const v1::Chunk& chunk) { return chunk.base_offset() < end; });
  chunks_.insert(chunks_.erase(from, to), first, last);
}

void ChunkList::Merge(const v1::FilePlan& plan) {
  // A master that does not page sends the whole list, which must then be kept.
  if (plan.chunks().empty() || (plan.has_last_chunk() && chunks_.size() >= kMaxChunks))
    chunks_.clear();
  if (plan.chunks().empty()) return;
  // The previous last chunk may have grown. If it is still the last, the plan has it.
  if (!chunks_.empty() && chunks_.back().state() != v1::SEALED) chunks_.pop_back();
  Replace(plan.chunks().begin(), plan.chunks().end(), /*ends_file=*/!plan.has_last_chunk());
  if (plan.has_last_chunk())
    Replace(&plan.last_chunk(), &plan.last_chunk() + 1, /*ends_file=*/true);
}

std::vector<v1::Chunk>::const_iterator ChunkList::ChunkAtOrBefore(uint64_t offset) const {
  const auto after = std::ranges::upper_bound(chunks_, offset, {}, &v1::Chunk::base_offset);
  return after == chunks_.begin() ? after : std::prev(after);
}

uint64_t ChunkList::FirstMissing(uint64_t offset, uint64_t end) const {
  for (auto chunk = ChunkAtOrBefore(offset); chunk != chunks_.end() && offset < end; ++chunk) {
    if (offset < chunk->base_offset()) return offset;
    offset = std::max(offset, EndOfSealed(*chunk));
  }
  return end;
}

void ChunkList::Confirm(const v1::Chunk& chunk, uint64_t length) {
  if (confirmed_.handle == chunk.handle() && confirmed_.epoch == chunk.epoch())
    length = std::max(length, confirmed_.length);
  confirmed_ = {chunk.handle(), chunk.epoch(), length};
}

uint64_t ChunkList::KnownLength(const v1::Chunk& chunk) const {
  if (chunk.state() == v1::PARKED) return chunk.length();
  const bool is_confirmed =
      confirmed_.handle == chunk.handle() && confirmed_.epoch == chunk.epoch();
  return is_confirmed ? confirmed_.length : 0;
}

absl::StatusOr<std::vector<Piece>> ChunkList::Cut(uint64_t offset, uint64_t length,
                                                  uint64_t known_size, uint64_t piece_bytes) const {
  std::vector<Piece> pieces;
  const uint64_t end = offset + length;
  for (auto chunk = ChunkAtOrBefore(offset);
       offset < end && chunk != chunks_.end() && chunk->base_offset() <= offset; ++chunk) {
    bool sealed = chunk->state() == v1::SEALED;
    uint64_t base = chunk->base_offset();
    uint64_t chunk_end =
        sealed ? base + chunk->length() : std::min(known_size, base + chunk->capacity());
    while (offset < std::min(end, chunk_end)) {
      uint64_t boundary = (offset / piece_bytes + 1) * piece_bytes;
      uint64_t stop = std::min({end, chunk_end, boundary});
      pieces.push_back({*chunk, offset - base, static_cast<uint32_t>(stop - offset),
                        sealed ? chunk->length() : KnownLength(*chunk)});
      offset = stop;
    }
  }
  if (offset < end)
    return MakeError(v1::STALE_EPOCH, StrCat("the file's known chunks end at ", offset,
                                             ", but the read ends at ", end));
  return pieces;
}

}  // namespace appendfs
