#include "master/chunks/cluster/sealed_chunk_map.h"

#include <tuple>

namespace appendfs {
namespace {

SealedChunk WithoutReplicas(const SealedChunk& chunk) {
  return {chunk.length(), chunk.crc32c(), chunk.epoch(), chunk.parked(), chunk.tier()};
}

bool HaveSameRecord(const std::optional<SealedChunk>& a, const std::optional<SealedChunk>& b) {
  if (!a || !b) return !a && !b;
  return std::tuple(a->length(), a->crc32c(), a->epoch(), a->parked(), a->tier()) ==
         std::tuple(b->length(), b->crc32c(), b->epoch(), b->parked(), b->tier());
}

void PutOrErase(SealedChunks& chunks, ChunkHandle handle, const std::optional<SealedChunk>& chunk) {
  if (chunk)
    chunks[handle] = *chunk;
  else
    chunks.erase(handle);
}

}  // namespace

std::optional<SealedChunk> SealedChunkMap::Stored(ChunkHandle handle) const {
  const auto found = chunks_.find(handle);
  if (found == chunks_.end()) return std::nullopt;
  return WithoutReplicas(found->second);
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
    PutOrErase(chunks_, handle, chunk);
}

bool SealedChunkMap::IsCommitted(ChunkHandle handle) const {
  absl::MutexLock lock(&mutex_);
  return Committed(handle).has_value();
}

SealedChunks SealedChunkMap::CopyCommitted() const {
  absl::MutexLock lock(&mutex_);
  SealedChunks copy;
  for (const auto& [handle, chunk] : chunks_)
    copy.emplace_hint(copy.end(), handle, WithoutReplicas(chunk));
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
  for (const auto& [handle, chunk] : differences_) PutOrErase(chunks_, handle, chunk);
  differences_.clear();
  // Replicas refer to the server table of the term that has ended.
  for (auto& [handle, chunk] : chunks_) chunk = WithoutReplicas(chunk);
}

size_t SealedChunkMap::difference_count() const {
  absl::MutexLock lock(&mutex_);
  return differences_.size();
}

SealedChunk& SealedChunkMap::Put(ChunkHandle handle, const SealedChunk& chunk) {
  if (!follows_log_) return chunks_[handle] = chunk;
  absl::MutexLock lock(&mutex_);
  RecordDifference(handle, Committed(handle), chunk);
  return chunks_[handle] = chunk;
}

void SealedChunkMap::Erase(ChunkHandle handle) {
  if (!follows_log_) {
    chunks_.erase(handle);
    return;
  }
  absl::MutexLock lock(&mutex_);
  RecordDifference(handle, Committed(handle), std::nullopt);
  chunks_.erase(handle);
}

}  // namespace appendfs
