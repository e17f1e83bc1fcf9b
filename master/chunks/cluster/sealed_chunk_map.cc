#include "master/chunks/cluster/sealed_chunk_map.h"

#include <malloc.h>

namespace appendfs {
namespace {

constexpr size_t kMinChunksToTrimHeap = 100'000;

bool HaveSameRecord(const std::optional<SealedChunk>& a, const std::optional<SealedChunk>& b) {
  if (!a || !b) return !a && !b;
  return a->WithoutReplicas() == b->WithoutReplicas();
}

void PutOrErase(SealedChunks& chunks, ChunkHandle handle, const std::optional<SealedChunk>& chunk) {
  if (chunk)
    chunks[handle] = *chunk;
  else
    chunks.erase(handle);
}

}  // namespace

SealedChunkMap::SealedChunkMap(SealedChunks chunks, bool follows_log)
    : chunks_(std::move(chunks)), follows_log_(follows_log) {
  for (const auto& [handle, chunk] : chunks_) summary_.Add(chunk);
}

// A master builds a second map when it installs a snapshot or becomes replicated. The allocator
// would keep the small nodes of the first one, which doubles the master's memory until it restarts.
SealedChunkMap::~SealedChunkMap() {
  if (chunks_.size() < kMinChunksToTrimHeap) return;
  chunks_.clear();
  ::malloc_trim(0);
}

std::optional<SealedChunk> SealedChunkMap::Stored(ChunkHandle handle) const {
  const auto found = chunks_.find(handle);
  if (found == chunks_.end()) return std::nullopt;
  return found->second.WithoutReplicas();
}

std::optional<SealedChunk> SealedChunkMap::Committed(ChunkHandle handle) const {
  const auto found = differences_.find(handle);
  return found == differences_.end() ? Stored(handle) : found->second;
}

void SealedChunkMap::RecordDifference(ChunkHandle handle,
                                      const std::optional<SealedChunk>& committed,
                                      const std::optional<SealedChunk>& stored) {
  if (HaveSameRecord(committed, stored))
    differences_.erase(handle);
  else
    differences_[handle] = committed;
}

void SealedChunkMap::Commit(ChunkHandle handle, const std::optional<SealedChunk>& chunk) {
  absl::MutexLock lock(&mutex_);
  if (lent_)
    RecordDifference(handle, chunk, Stored(handle));
  else
    Store(handle, chunk);
}

bool SealedChunkMap::IsCommitted(ChunkHandle handle) const {
  absl::MutexLock lock(&mutex_);
  return Committed(handle).has_value();
}

SealedChunks SealedChunkMap::CopyCommitted() const {
  absl::MutexLock lock(&mutex_);
  SealedChunks copy;
  for (const auto& [handle, chunk] : chunks_)
    copy.emplace_hint(copy.end(), handle, chunk.WithoutReplicas());
  for (const auto& [handle, chunk] : differences_) PutOrErase(copy, handle, chunk);
  return copy;
}

void SealedChunkMap::StopFollowingLog() {
  absl::MutexLock lock(&mutex_);
  follows_log_ = false;
  differences_.clear();
}

std::shared_ptr<SealedChunkMap> SealedChunkMap::Lend() {
  absl::MutexLock lock(&mutex_);
  if (std::exchange(lent_, true)) return nullptr;
  // The loan shares the ownership, because a snapshot may replace the cache's map at any time.
  return {this, [owner = shared_from_this()](SealedChunkMap*) { owner->TakeBack(); }};
}

void SealedChunkMap::TakeBack() {
  absl::MutexLock lock(&mutex_);
  lent_ = false;
  if (!follows_log_) return;
  UpdateSummary();
  for (const auto& [handle, chunk] : differences_) Store(handle, chunk);
  differences_.clear();
  // Replicas refer to the server table of the term that has ended.
  for (auto& [handle, chunk] : chunks_) chunk = chunk.WithoutReplicas();
  summary_.DropReplicas();
}

size_t SealedChunkMap::difference_count() const {
  absl::MutexLock lock(&mutex_);
  return differences_.size();
}

SealedChunk& SealedChunkMap::Put(ChunkHandle handle, const SealedChunk& chunk) {
  if (!follows_log_) return TrackChanges(*Store(handle, chunk));
  absl::MutexLock lock(&mutex_);
  RecordDifference(handle, Committed(handle), chunk);
  return TrackChanges(*Store(handle, chunk));
}

void SealedChunkMap::Erase(ChunkHandle handle) {
  if (!follows_log_) {
    Store(handle, std::nullopt);
    return;
  }
  absl::MutexLock lock(&mutex_);
  RecordDifference(handle, Committed(handle), std::nullopt);
  Store(handle, std::nullopt);
}

SealedChunk* SealedChunkMap::Store(ChunkHandle handle, const std::optional<SealedChunk>& chunk) {
  UpdateSummary();  // the B-tree is about to move the tracked chunks
  const auto at = chunks_.lower_bound(handle);
  const bool exists = at != chunks_.end() && at->first == handle;
  if (exists) summary_.Remove(at->second);
  if (!chunk) {
    if (exists) chunks_.erase(at);
    return nullptr;
  }
  summary_.Add(*chunk);
  return &chunks_.insert_or_assign(at, handle, *chunk)->second;
}

SealedChunk& SealedChunkMap::TrackChanges(SealedChunk& chunk) {
  tracked_.try_emplace(&chunk, chunk);
  return chunk;
}

std::optional<ChunkHandle> SealedChunkMap::ChangeSome(
    ChunkHandle from, size_t count, absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit) {
  UpdateSummary();
  auto it = chunks_.lower_bound(from);
  for (; it != chunks_.end() && count > 0; ++it, --count) {
    const SealedChunk before = it->second;
    visit(it->first, it->second);
    if (it->second == before && tracked_.empty()) continue;
    tracked_[&it->second] = before;
    UpdateSummary();
  }
  return it == chunks_.end() ? std::nullopt : std::optional(it->first);
}

const ChunkSummary& SealedChunkMap::UpdateSummary() {
  for (const auto& [chunk, before] : tracked_) {
    if (*chunk == before) continue;
    summary_.Add(*chunk);
    summary_.Remove(before);
  }
  tracked_.clear();
  return summary_;
}

}  // namespace appendfs
