#include "chunkserver/archive/object_reader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "chunkserver/archive/object_format.h"
#include "chunkserver/search/word_table.h"
#include "chunkserver/store/compressed/frame_table.h"
#include "chunkserver/store/compressed/zstd_frames.h"
#include "common/clock.h"
#include "common/os/aligned_memory.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// Fetching this much takes less time than the further requests that would find a part of it.
constexpr uint64_t kMaxWholeFetchBytes = 256 << 10;
constexpr uint64_t kMinReadAheadBytes = 1 << 20, kMaxReadAheadBytes = 32 << 20;
constexpr Duration kReadAheadTime = std::chrono::seconds(1);
constexpr uint64_t kMaxBytesPerRemoteFile = 3 * kMaxReadAheadBytes;

// Returns how much to read ahead after a request that has taken `time` for `bytes`.
uint64_t NextReadAheadBytes(uint64_t bytes, Duration time) {
  const uint64_t in_time = bytes * kReadAheadTime.count() / std::max<int64_t>(time.count(), 1);
  return std::clamp(in_time, kMinReadAheadBytes, kMaxReadAheadBytes);
}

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
  const uint64_t wanted =
      is_small     ? size_
      : read_ahead ? std::min(size_ - begin, std::max(length, memory_.read_ahead_bytes.load()))
                   : length;
  const SystemClock clock;
  const Duration began = clock.Monotonic();
  absl::StatusOr<std::string> fetched = fetch_(begin, wanted);
  // The time of a smaller request is mostly latency.
  if (fetched.ok() && read_ahead && wanted >= kMinReadAheadBytes)
    memory_.read_ahead_bytes = NextReadAheadBytes(wanted, clock.Monotonic() - began);

  absl::MutexLock lock(&mutex_);
  is_idle_ = true;
  last_fetch_ = fetched.status();
  APPENDFS_RETURN_IF_ERROR(last_fetch_);
  if (own_bytes_ + fetched->size() > kMaxBytesPerRemoteFile) {
    ranges_.clear();
    memory_.cached_bytes -= std::exchange(own_bytes_, 0);
  }
  own_bytes_ += fetched->capacity();
  memory_.cached_bytes += fetched->capacity();
  ranges_.emplace_back(begin, Buffer::From(*std::move(fetched)));
  return ranges_.back().second.Slice(offset - begin, length);
}

absl::StatusOr<size_t> RemoteFile::Read(uint64_t offset, char* into, size_t length) const {
  APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes, ReadRange(offset, length));
  return bytes.view().copy(into, length);
}

struct ObjectReader::Index {
  FrameTable table;
  FrameTable::Frame times, words;
  // These have one element per data frame.
  std::vector<StoredFrame> frames;
  std::vector<uint32_t> checksums;
  std::vector<std::atomic<bool>> was_read;
};

class ObjectReader::Frames final : public StoredFrames {
 public:
  Frames(ObjectReader& reader, std::shared_ptr<Index> index)
      : reader_(reader), index_(std::move(index)) {}

  const std::vector<StoredFrame>& frames() const override { return index_->frames; }
  absl::Status Read(size_t frame, char* into) override {
    return reader_.ReadFrame(*index_, frame, into);
  }
  absl::StatusOr<std::string> ReadWordTable(uint64_t offset, uint64_t length) override {
    // A search goes on after a failed row, and would wait for the bucket again for each other one.
    APPENDFS_RETURN_IF_ERROR(failure_);
    absl::StatusOr<std::string> words = reader_.ReadWords(*index_, offset, length);
    failure_ = words.status();
    return words;
  }

 private:
  ObjectReader& reader_;
  const std::shared_ptr<Index> index_;
  absl::Status failure_;
};

ObjectReader::ObjectReader(v1::ArchiveObject object, RemoteFile::Fetch fetch, ObjectMemory& memory)
    : object_(std::move(object)),
      file_(std::move(fetch), object_.stored_bytes(), memory),
      frame_cache_(memory.frames),
      cache_id_(memory.frames.NewFile()) {}

absl::StatusOr<std::string> ObjectReader::ReadWords(const Index& index, uint64_t offset,
                                                    uint64_t length) const {
  const uint64_t begin = std::min(kSkippableHeaderBytes + offset, index.words.stored_bytes);
  APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes,
                            file_.ReadRange(index.words.stored_offset + begin,
                                            std::min(length, index.words.stored_bytes - begin)));
  return std::string(bytes.view());
}

absl::StatusOr<std::shared_ptr<ObjectReader::Index>> ObjectReader::LoadIndex() {
  {
    absl::MutexLock lock(&mutex_);
    if (index_) return index_;
  }
  const auto damaged = [] {
    return MakeError(v1::CHECKSUM_MISMATCH, "the object's tables do not match the metadata");
  };
  auto index = std::make_shared<Index>();
  APPENDFS_ASSIGN_OR_RETURN(index->table, FrameTable::Read(file_));
  const std::vector<FrameTable::Frame>& all = index->table.frames();
  if (all.size() < 3 || index->table.length() != object_.length()) return damaged();
  const size_t count = all.size() - 2;
  index->times = all[count];
  index->words = all[count + 1];

  absl::Status fetched;  // an outage must not pass as damage
  const auto words = WordTable::Open([&](uint64_t offset, uint64_t length) {
    absl::StatusOr<std::string> bytes = ReadWords(*index, offset, length);
    fetched.Update(bytes.status());
    return bytes;
  });
  APPENDFS_RETURN_IF_ERROR(fetched);
  if (!words || words->frames().size() != count || index->times.offset != object_.length())
    return damaged();
  uint32_t crc32c = 0;
  for (size_t i = 0; i < count; ++i) {
    if (all[i].length == 0) return damaged();
    index->frames.push_back({all[i].offset, all[i].length, all[i].stored_bytes});
    index->checksums.push_back(words->frames()[i].crc32c);
    crc32c = CombineCrc32c(crc32c, index->checksums.back(), all[i].length);
  }
  if (crc32c != object_.crc32c()) return damaged();
  index->was_read = std::vector<std::atomic<bool>>(count);

  absl::MutexLock lock(&mutex_);
  if (!index_) index_ = std::move(index);
  return index_;
}

absl::Status ObjectReader::ReadFrame(Index& index, size_t number, char* into) {
  index.was_read[number] = true;
  const bool continues = number >= 2 && index.was_read[number - 1] && index.was_read[number - 2];
  if (continues || (index.frames.size() <= 2 && index.was_read.front() && index.was_read.back()))
    is_sequential_ = true;
  const FrameTable::Frame& frame = index.table.frames()[number];
  APPENDFS_ASSIGN_OR_RETURN(const Buffer stored,
                            file_.ReadRange(frame.stored_offset, frame.stored_bytes, continues));
  APPENDFS_RETURN_IF_ERROR(DecompressFrame(stored.view(), into, frame.length));
  if (Crc32c({into, frame.length}) == index.checksums[number]) return absl::OkStatus();
  return MakeError(v1::CHECKSUM_MISMATCH, "a frame of the object does not match its checksum");
}

absl::StatusOr<Buffer> ObjectReader::ReadToFrameEnd(uint64_t offset) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<Index> index, LoadIndex());
  const size_t number = index->table.Find(offset);
  const StoredFrame& frame = index->frames[number];
  const auto decompress = [&]() -> absl::StatusOr<FrameCache::Bytes> {
    std::shared_ptr<char[]> plain = AllocatePages(frame.length);
    APPENDFS_RETURN_IF_ERROR(ReadFrame(*index, number, plain.get()));
    return FrameCache::Bytes(std::move(plain));
  };
  APPENDFS_ASSIGN_OR_RETURN(const FrameCache::Bytes plain,
                            frame_cache_.Get(cache_id_, number, decompress));
  return Buffer(plain, {plain.get(), frame.length}).Slice(offset - frame.offset, frame.length);
}

absl::StatusOr<TimeIndex> ObjectReader::ReadTimes() {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<Index> index, LoadIndex());
  APPENDFS_ASSIGN_OR_RETURN(const Buffer frame,
                            file_.ReadRange(index->times.stored_offset, index->times.stored_bytes));
  return DecodeTimeFrame(frame.view(), object_.length());
}

absl::StatusOr<std::unique_ptr<StoredFrames>> ObjectReader::OpenFrames() {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<Index> index, LoadIndex());
  return std::make_unique<Frames>(*this, std::move(index));
}

}  // namespace appendfs
