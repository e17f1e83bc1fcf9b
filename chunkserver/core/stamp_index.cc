#include "chunkserver/core/stamp_index.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace appendfs {

void StampIndex::Add(uint64_t begin, uint64_t end, uint64_t ms) {
  if (ms == kNoStamp) return;
  Push(begin, kNoStamp);
  Push(end, ms);
}

void StampIndex::Push(uint64_t end, uint64_t ms) {
  if (end <= length_) return;
  recent_.Add(end - std::exchange(length_, end), ms);
  recent_times_.Add(TimeSpread::Of(ms));
  if (++recent_count_ == kBlockStamps) EndBlock();
}

void StampIndex::EndBlock() {
  if (std::exchange(recent_count_, 0) == 0) return;
  auto in_memory = [stamps = std::exchange(recent_, {}).Take()] { return stamps; };
  blocks_.push_back({length_, std::exchange(recent_times_, {}),
                     std::make_shared<const Source>(std::move(in_memory))});
}

void StampIndex::Append(const StampIndex& other, uint64_t offset) {
  if (!other.blocks_.empty()) {
    Push(offset, kNoStamp);
    EndBlock();
  }
  for (Block block : other.blocks_) {
    length_ = block.end += offset;
    blocks_.push_back(std::move(block));
  }
  for (const Stamp& stamp : other.StampsAt(other.recent_begin()))
    Add(offset + stamp.begin, offset + stamp.end, stamp.ms);
}

// A block is only clipped, because it may be on disk. Its times then have a wider spread than its
// stamps, which costs a lookup only time.
void StampIndex::TruncateTo(uint64_t length) {
  if (length >= length_) return;
  const std::vector<Stamp> recent = StampsAt(recent_begin());
  if (length == 0) blocks_.clear();
  while (blocks_.size() > 1 && blocks_[blocks_.size() - 2].end >= length) blocks_.pop_back();
  if (!blocks_.empty()) blocks_.back().end = std::min(blocks_.back().end, length);
  recent_ = {};
  recent_times_ = {};
  recent_count_ = 0;
  length_ = recent_begin();
  for (const Stamp& stamp : recent)
    if (stamp.begin < length) Add(stamp.begin, std::min(stamp.end, length), stamp.ms);
}

StampIndex::Block StampIndex::BlockAt(uint64_t offset) const {
  if (offset >= length_) return {std::numeric_limits<uint64_t>::max(), TimeSpread::Of(kNoStamp)};
  const auto block = std::ranges::upper_bound(blocks_, offset, {}, &Block::end);
  return block == blocks_.end() ? Block{length_, recent_times_} : Block{block->end, block->times};
}

std::vector<StampIndex::Stamp> StampIndex::StampsAt(uint64_t offset) const {
  const uint64_t end = BlockAt(offset).end;
  if (offset >= length_) return {{length_, end, kNoStamp}};
  const auto block = std::ranges::upper_bound(blocks_, offset, {}, &Block::end);
  const uint64_t begin = block == blocks_.begin() ? 0 : std::prev(block)->end;
  std::string loaded;
  if (block != blocks_.end() && block->source) loaded = (*block->source)().value_or("");
  std::vector<Stamp> stamps;
  uint64_t at = begin;
  const bool is_valid = ForEachStamp(block == blocks_.end() ? recent_.encoded() : loaded,
                                     [&](uint64_t bytes, uint64_t ms) {
                                       if (at < end)
                                         stamps.push_back({at, std::min(at + bytes, end), ms});
                                       at += bytes;
                                     });
  if (!is_valid || at < end) return {{begin, end, kLostStamp}};
  return stamps;
}

v1::StoredStamps StampIndex::Encode() const {
  v1::StoredStamps stored;
  uint64_t begin = 0;
  for (const Block& block : blocks_) {
    v1::StoredStamps::Block& added = *stored.add_blocks();
    added.set_length(block.end - std::exchange(begin, block.end));
    added.set_earliest_ms(block.times.earliest);
    added.set_latest_ms(block.times.latest);
    added.set_disorder_ms(block.times.disorder);
    added.set_stored_bytes(block.stored_bytes);
    added.set_crc32c(block.crc32c);
  }
  stored.set_recent(recent_.encoded());
  return stored;
}

std::optional<StampIndex> StampIndex::Decode(const v1::StoredStamps& stored) {
  StampIndex index;
  for (const v1::StoredStamps::Block& block : stored.blocks()) {
    if (block.length() == 0 || block.length() > std::numeric_limits<uint32_t>::max())
      return std::nullopt;
    index.length_ += block.length();
    index.blocks_.push_back({index.length_,
                             {block.earliest_ms(), block.latest_ms(), block.disorder_ms()},
                             /*source=*/nullptr,
                             block.stored_bytes(),
                             block.crc32c()});
  }
  const bool is_valid = ForEachStamp(stored.recent(), [&index](uint64_t bytes, uint64_t ms) {
    index.Push(index.length_ + bytes, ms);
  });
  if (!is_valid) return std::nullopt;
  return index;
}

}  // namespace appendfs
