#include "chunkserver/search/word_index.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "absl/strings/numbers.h"
#include "chunkserver/store/layout.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// 4 MiB of bits, for 256 MiB of text. A stripe then has about one page.
constexpr uint64_t kSegmentRows = 32 << 20;
constexpr size_t kMaxSegmentChunks = 8192;
constexpr size_t kMaxGrowingFrames = 16'384;  // 64 MiB, for 4 GiB of text
constexpr size_t kIndexPageSize = 1024;
// By then the compressor has had its turn, and a replica that is not sealed has come to rest.
constexpr uint64_t kRestNanos = 3600ull * 1'000'000'000;
// How long the bits of a deleted chunk stay, so that expiry does not keep rewriting a segment.
constexpr Duration kKeepOutdated = std::chrono::hours(1);
constexpr uint64_t kMinFreeIndexBytes = 64 << 20;

uint64_t RowsOf(const ChunkWords& words) {
  return words.frames.empty() ? 0 : words.frames.size() * words.frames.front().bits->size();
}

}  // namespace

WordIndex::Place WordIndex::Find(ChunkHandle handle) const {
  absl::MutexLock lock(&mutex_);
  const auto found = places_.find(handle);
  return found == places_.end() || found->second.segment->is_damaged ? Place() : found->second;
}

std::unique_ptr<File> WordIndex::Open(Segment& segment) const {
  absl::StatusOr<std::unique_ptr<File>> file =
      files_.Open(segment.path, FileSystem::OpenMode::kRead);
  if (file.ok()) return *std::move(file);
  segment.is_damaged = true;
  return nullptr;
}

std::shared_ptr<const ChunkWords> WordIndex::FindGrowing(ChunkHandle handle, Epoch epoch) {
  Growing found;
  {
    absl::MutexLock lock(&mutex_);
    if (const auto known = growing_.find(handle); known != growing_.end()) found = known->second;
  }
  const bool is_known = found.words != nullptr;
  if (is_known && (found.epoch == epoch || PLANTED(kKeepWordsOfOldEpoch))) return found.words;
  // A recovery may have truncated or replaced the replica.
  if (!is_known ||
      store_.PrefixCrc32c(handle, found.words->length).value_or(~found.words->crc32c) !=
          found.words->crc32c)
    found.words = std::make_shared<const ChunkWords>(handle);
  absl::MutexLock lock(&mutex_);
  if (is_known || (epoch && growing_.size() < kMaxGrowingFrames))
    growing_[handle] = {epoch, found.words};
  return found.words;
}

void WordIndex::UpdateGrowing(Pause pause) {
  std::vector<std::shared_ptr<const ChunkWords>> all;
  size_t frames = 0;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& [handle, growing] : growing_)
      frames += all.emplace_back(growing.words)->frames.size();
  }
  for (const std::shared_ptr<const ChunkWords>& before : all) {
    const absl::StatusOr<ReplicaState> state = store_.State(before->handle);
    const Place place = Find(before->handle);
    std::shared_ptr<const ChunkWords> after;  // null once they are not needed
    if (state.ok() && !state->damaged &&
        (!place.segment || place.chunk->length != state->committed_length)) {
      if (state->committed_length <= before->length || frames >= kMaxGrowingFrames) continue;
      ChunkWords words = *before;
      ExtendWords(store_, state->committed_length, words);
      frames += words.frames.size() - before->frames.size();
      after = std::make_shared<const ChunkWords>(std::move(words));
    }
    {
      absl::MutexLock lock(&mutex_);
      if (!after)
        growing_.erase(before->handle);
      else if (Growing& growing = growing_.at(before->handle); growing.words == before)
        growing.words = std::move(after);
    }
    if (!pause()) return;
  }
}

void WordIndex::Load() {
  std::map<uint64_t, std::string> paths;  // a later segment replaces the chunks of an earlier one
  for (const DiskState& disk : store_.disks()) {
    if (!disk.failure.empty()) continue;
    const std::string directory = layout::IndexDirectory(disk.directory);
    for (const std::string& name : files_.List(directory).value_or(std::vector<std::string>())) {
      if (uint64_t number = 0; absl::SimpleAtoi(name, &number)) {
        if (!paths.emplace(number, StrCat(directory, "/", name)).second)
          files_.Remove(StrCat(directory, "/", name)).IgnoreError();
        last_number_ = std::max(last_number_, number);
      }
    }
  }
  for (const auto& [number, path] : paths)
    if (!AddSegment(path).ok()) files_.Remove(path).IgnoreError();
}

absl::Status WordIndex::AddSegment(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, files_.Open(path, FileSystem::OpenMode::kRead));
  APPENDFS_ASSIGN_OR_RETURN(IndexSegment head, IndexSegment::Open(*file));
  const auto segment = segments_.emplace_back(std::make_shared<Segment>(path, std::move(head)));
  absl::MutexLock lock(&mutex_);
  for (const IndexSegment::Chunk& chunk : segment->head.chunks())
    places_[chunk.handle] = {segment, &chunk};
  return absl::OkStatus();
}

absl::Status WordIndex::WriteSegment(std::span<const ChunkWords> chunks) {
  const std::vector<DiskState> disks = store_.disks();
  const auto space = [](const DiskState& disk) {
    return disk.failure.empty() && !disk.draining ? disk.available_bytes : 0;
  };
  const auto disk = std::ranges::max_element(disks, {}, space);
  if (disk == disks.end() || space(*disk) < kMinFreeIndexBytes)
    return MakeError(v1::NO_SPACE, "no disk has free space");
  const std::string directory = layout::IndexDirectory(disk->directory);
  const std::string path = StrCat(directory, "/", ++last_number_);
  APPENDFS_RETURN_IF_ERROR(files_.MakeDirectory(directory));
  APPENDFS_ASSIGN_OR_RETURN(const auto file,
                            files_.Open(path, FileSystem::OpenMode::kCreatePrivate));
  absl::Status written = file->Write(0, IndexSegment::Encode(chunks));
  if (written.ok()) written = AddSegment(path);
  if (!written.ok()) files_.Remove(path).IgnoreError();
  return written;
}

void WordIndex::RemoveSegment(const std::shared_ptr<Segment>& segment) {
  {
    absl::MutexLock lock(&mutex_);
    for (const IndexSegment::Chunk& chunk : segment->head.chunks())
      if (const auto found = places_.find(chunk.handle);
          found != places_.end() && found->second.segment == segment)
        places_.erase(found);
  }
  files_.Remove(segment->path).IgnoreError();
  std::erase(segments_, segment);
}

std::vector<std::shared_ptr<WordIndex::Segment>> WordIndex::PlanUpdate(
    bool is_wanted, Pause pause, std::vector<Replica>& replicas) {
  absl::flat_hash_map<const Segment*, std::vector<Replica>> current;
  const uint64_t now_ns = clock_.WallNanos();
  for (ChunkHandle after; pause();) {
    const std::vector<ReplicaState> page = store_.List(after, kIndexPageSize);
    if (page.empty()) break;
    for (const ReplicaState& state : page) {
      after = state.identity.handle;
      const Replica replica{after, state.committed_length};
      if (state.damaged || replica.length == 0) continue;
      if (const Place place = Find(after); place.segment && place.chunk->length == replica.length)
        current[place.segment.get()].push_back(replica);
      else if (state.stored_bytes > 0 || (state.sealed && is_wanted) ||
               state.mtime_ns + kRestNanos < now_ns)
        replicas.push_back(replica);
    }
  }
  const Duration now = clock_.Monotonic();
  std::vector<std::shared_ptr<Segment>> replaced;
  for (auto segment = segments_.rbegin(); segment != segments_.rend(); ++segment) {
    auto& [path, head, is_damaged, outdated_since] = **segment;
    const std::vector<Replica>& kept = current[segment->get()];
    if (kept.size() < head.chunks().size() && !outdated_since) outdated_since = now;
    // A chunk is written again only when its segment grows by half, so only a few times.
    const bool is_small = head.rows() < kSegmentRows / 2 && kept.size() < kMaxSegmentChunks / 2 &&
                          kept.size() <= 2 * replicas.size();
    if (!is_small && 2 * kept.size() > head.chunks().size() &&
        now - outdated_since.value_or(now) < kKeepOutdated)
      continue;
    replicas.insert(replicas.end(), kept.begin(), kept.end());
    replaced.push_back(*segment);
  }
  return replaced;
}

void WordIndex::UpdateSegments(bool is_wanted, Pause pause) {
  std::vector<Replica> replicas;
  const std::vector<std::shared_ptr<Segment>> replaced = PlanUpdate(is_wanted, pause, replicas);
  // Chunks of the same age expire together, and a time range then reads few segments.
  std::ranges::sort(replicas, {}, &Replica::handle);
  std::vector<ChunkWords> chunks;
  uint64_t rows = 0;
  for (const Replica& replica : replicas) {
    if (!pause()) return;
    rows += RowsOf(chunks.emplace_back(ReadWords(store_, replica.handle, replica.length)));
    if (rows < kSegmentRows && chunks.size() < kMaxSegmentChunks && &replica != &replicas.back())
      continue;
    if (const absl::Status written = WriteSegment(std::exchange(chunks, {})); !written.ok()) {
      LOG_EVERY_N(WARNING, 100) << "searches are slower, because the word index cannot be written: "
                                << written.message();
      break;
    }
    rows = 0;
  }
  if (!pause()) return;
  for (const std::shared_ptr<Segment>& segment : replaced) RemoveSegment(segment);
}

}  // namespace appendfs
