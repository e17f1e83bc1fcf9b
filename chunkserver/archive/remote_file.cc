#include "chunkserver/archive/remote_file.h"

#include <algorithm>

namespace appendfs {
namespace {

// Fetching this much takes less time than the further requests that would find a part of it.
constexpr uint64_t kMaxWholeFetchBytes = 256 << 10;
constexpr uint64_t kReadAheadBytes = 32 << 20;
constexpr uint64_t kMaxBytesPerRemoteFile = 3 * kReadAheadBytes;

}  // namespace

std::optional<Buffer> RemoteFile::FindCached(uint64_t offset, uint64_t length) const {
  for (const auto& [begin, bytes] : ranges_)
    if (begin <= offset && offset + length <= begin + bytes.size())
      return bytes.Slice(offset - begin, length);
  return std::nullopt;
}

absl::StatusOr<Buffer> RemoteFile::ReadRange(uint64_t offset, uint64_t length,
                                             bool read_ahead) const {
  if (offset >= size_ || length == 0) return Buffer();
  length = std::min(length, size_ - offset);
  {
    absl::MutexLock lock(&mutex_);
    while (true) {
      if (std::optional<Buffer> cached = FindCached(offset, length)) return *std::move(cached);
      if (std::exchange(is_idle_, false)) break;
      mutex_.Await(absl::Condition(&is_idle_));
      // In an outage, the waiting readers would otherwise each time out in turn.
      APPENDFS_RETURN_IF_ERROR(last_fetch_);
    }
  }
  const bool is_small = size_ <= kMaxWholeFetchBytes;
  const uint64_t begin = is_small ? 0 : offset;
  absl::StatusOr<std::string> fetched = fetch_(
      begin,
      is_small || read_ahead ? std::min(size_ - begin, std::max(length, kReadAheadBytes)) : length);

  absl::MutexLock lock(&mutex_);
  is_idle_ = true;
  last_fetch_ = fetched.status();
  APPENDFS_RETURN_IF_ERROR(last_fetch_);
  if (own_bytes_ + fetched->size() > kMaxBytesPerRemoteFile) {
    ranges_.clear();
    cached_bytes_ -= std::exchange(own_bytes_, 0);
  }
  own_bytes_ += fetched->capacity();
  cached_bytes_ += fetched->capacity();
  ranges_.emplace_back(begin, Buffer::From(*std::move(fetched)));
  return ranges_.back().second.Slice(offset - begin, length);
}

absl::StatusOr<size_t> RemoteFile::Read(uint64_t offset, char* into, size_t length) const {
  APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes, ReadRange(offset, length));
  return bytes.view().copy(into, length);
}

}  // namespace appendfs
