#include "client/restart/shared_records.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr uint64_t kRecordsMagic = 0x5045'454b'5346'4100;  // "\0AFSKEEP"
constexpr uint64_t kMinBlockBytes = 128;
constexpr uint64_t kCacheLineBytes = 64, kPrefetchBytes = 512;

}  // namespace

struct SharedRecords::Header {
  uint64_t magic, version, end, padding[5];
};

struct SharedRecords::Block {
  uint64_t serial, size, kind, id, part, number_count, byte_count, padding;

  Key key() const { return {static_cast<RecordKind>(kind), id, part}; }
  uint64_t* numbers() { return reinterpret_cast<uint64_t*>(this + 1); }
  char* bytes() { return reinterpret_cast<char*>(numbers() + number_count); }
  bool FitsInto(uint64_t space) const {
    if (size < kMinBlockBytes || !std::has_single_bit(size) || size > space) return false;
    return serial == 0 || (number_count <= size && byte_count <= size &&
                           sizeof(Block) + number_count * sizeof(uint64_t) + byte_count <= size);
  }
};

SharedRecords::Header& SharedRecords::header() const {
  return *reinterpret_cast<Header*>(memory_.data());
}

absl::StatusOr<std::unique_ptr<SharedRecords>> SharedRecords::Open(std::span<char> memory) {
  if (memory.size() < sizeof(Header))
    return MakeError(v1::INVALID, "the mount's shared memory is too small");
  std::unique_ptr<SharedRecords> records(new SharedRecords(memory));
  absl::MutexLock lock(&records->mutex_);
  APPENDFS_RETURN_IF_ERROR(records->Load());
  return records;
}

absl::Status SharedRecords::Load() {
  Header& head = header();
  if (head.magic == 0) {
    head.version = kVersion;
    head.end = sizeof(Header);
    Publish(head.magic, kRecordsMagic);
  }
  if (head.magic == kRecordsMagic && (head.version == 0 || head.version > kVersion))
    return MakeError(v1::VERSION_MISMATCH,
                     StrCat("the mount's shared memory has format ", head.version,
                            ", but this release supports formats up to ", kVersion,
                            ": unmount and mount again to switch to this release"));
  const auto corrupt = [](uint64_t offset) {
    return MakeError(v1::INVALID, StrCat("the mount's shared memory is corrupt at byte ", offset,
                                         ": unmount and mount again"));
  };
  if (head.magic != kRecordsMagic || head.end < sizeof(Header) || head.end > memory_.size())
    return corrupt(0);

  std::vector<Block*> blocks;
  for (uint64_t offset = sizeof(Header); offset < head.end; offset += blocks.back()->size) {
    blocks.push_back(reinterpret_cast<Block*>(memory_.data() + offset));
    if (head.end - offset < sizeof(Block) || !blocks.back()->FitsInto(head.end - offset))
      return corrupt(offset);
  }
  for (Block* block : blocks) {
    last_serial_ = std::max(last_serial_, block->serial);
    if (block->serial == 0)
      free_[std::countr_zero(block->size)].push_back(block);
    else
      Index(*block);
  }
  return absl::OkStatus();
}

void SharedRecords::Publish(uint64_t& field, uint64_t value) const {
  // The next process reads only after this one has ended, so only the compiler could reorder.
  std::atomic_signal_fence(std::memory_order_seq_cst);
  std::atomic_ref(field).store(value, std::memory_order_relaxed);
  std::atomic_signal_fence(std::memory_order_seq_cst);
  if (after_store_) after_store_();
}

SharedRecords::Block& SharedRecords::Allocate(uint64_t bytes) {
  const uint64_t size = std::bit_ceil(std::max(bytes, kMinBlockBytes));
  std::vector<Block*>& free = free_[std::countr_zero(size)];
  if (!free.empty()) {
    Block* const block = free.back();
    free.pop_back();
    // A queue cycles through more blocks than the CPU caches hold.
    if (!free.empty())
      for (uint64_t at = 0; at < std::min(bytes, kPrefetchBytes); at += kCacheLineBytes)
        __builtin_prefetch(reinterpret_cast<char*>(free.back()) + at, /*rw=*/1);
    return *block;
  }
  const uint64_t end = header().end;
  // The keeper's memory is sparse and far larger than anything that a mount can queue.
  CHECK_LE(size, memory_.size() - end) << "the mount's shared memory is full";
  auto* const block = reinterpret_cast<Block*>(memory_.data() + end);
  Publish(block->size, size);
  Publish(header().end, end + size);
  return *block;
}

SharedRecords::Block& SharedRecords::Write(Key key, Numbers numbers, std::string_view bytes,
                                           size_t byte_count) {
  Block& block = Allocate(sizeof(Block) + numbers.size() * sizeof(uint64_t) + byte_count);
  block.kind = static_cast<uint64_t>(key.kind);
  block.id = key.id;
  block.part = key.part;
  block.number_count = numbers.size();
  block.byte_count = byte_count;
  if (after_store_) after_store_();
  std::copy(numbers.begin(), numbers.end(), block.numbers());
  std::copy(bytes.begin(), bytes.end(), block.bytes());
  if (after_store_) after_store_();
  Publish(block.serial, ++last_serial_);
  Index(block);
  return block;
}

void SharedRecords::Index(Block& block) {
  const auto [entry, is_new] = index_.try_emplace(block.key(), &block);
  if (is_new) return;
  Free(entry->second->serial > block.serial ? block : *std::exchange(entry->second, &block));
}

void SharedRecords::Free(Block& block) {
  Publish(block.serial, 0);
  free_[std::countr_zero(block.size)].push_back(&block);
}

void SharedRecords::Put(Key key, Numbers numbers, std::string_view bytes) {
  absl::MutexLock lock(&mutex_);
  Write(key, numbers, bytes, bytes.size());
}

std::span<char> SharedRecords::Reserve(Key key, size_t bytes) {
  static constexpr char kZeros[kZeroedBytes] = {};
  absl::MutexLock lock(&mutex_);
  return {Write(key, {}, {kZeros, std::min(bytes, kZeroedBytes)}, bytes).bytes(), bytes};
}

void SharedRecords::EraseRange(Key first, Key last) {
  absl::MutexLock lock(&mutex_);
  const auto begin = index_.lower_bound(first);
  auto end = begin;
  for (; end != index_.end() && end->first <= last; ++end) Free(*end->second);
  index_.erase(begin, end);
}

void SharedRecords::Scan(Key first, Key last, Visit visit) const {
  absl::MutexLock lock(&mutex_);
  for (auto at = index_.lower_bound(first); at != index_.end() && at->first <= last; ++at) {
    Block& block = *at->second;
    visit(at->first, Numbers(block.numbers(), block.number_count),
          std::string_view(block.bytes(), block.byte_count));
  }
}

std::vector<SharedRecords::Record> SharedRecords::Copy(Key first, Key last) const {
  std::vector<Record> records;
  Scan(first, last, [&records](Key key, Numbers numbers, std::string_view bytes) {
    records.push_back({key, {numbers.begin(), numbers.end()}, std::string(bytes)});
  });
  return records;
}

std::optional<SharedRecords::Record> SharedRecords::Get(Key key) const {
  std::vector<Record> records = Copy(key, key);
  if (records.empty()) return std::nullopt;
  return std::move(records.front());
}

std::vector<SharedRecords::Record> SharedRecords::List(RecordKind kind) const {
  return Copy({kind, 0, 0}, {kind, UINT64_MAX, UINT64_MAX});
}

std::vector<SharedRecords::Record> SharedRecords::List(RecordKind kind, uint64_t id) const {
  return Copy({kind, id, 0}, {kind, id, UINT64_MAX});
}

uint64_t SharedRecords::GetCounter(Counter counter) const {
  const std::optional<Record> record = Get({RecordKind::kCounter, static_cast<uint64_t>(counter)});
  return record ? record->number(0) : 0;
}

uint64_t SharedRecords::Increment(Counter counter) {
  const Key key{RecordKind::kCounter, static_cast<uint64_t>(counter)};
  absl::MutexLock lock(&mutex_);
  const auto found = index_.find(key);
  const uint64_t value = (found == index_.end() ? 0 : found->second->numbers()[0]) + 1;
  Write(key, {value}, {}, 0);
  return value;
}

}  // namespace appendfs
