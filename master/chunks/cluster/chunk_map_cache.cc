#include "master/chunks/cluster/chunk_map_cache.h"

#include <glog/logging.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "common/planted.h"
#include "master/chunks/cluster/sealed_chunk_map.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "proto/meta_log.pb.h"

namespace appendfs {
namespace {

bool IsAtRest(const v1::Chunk& chunk) {
  return chunk.state() == v1::SEALED || chunk.state() == v1::PARKED;
}

}  // namespace

absl::StatusOr<LoadedChunks> ReadChunks(const KeyValueReader& tables) {
  LoadedChunks chunks;
  std::deque<std::pair<ChunkHandle, SealedChunk>> at_rest;  // in table order, which is by file
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    const v1::Chunk& chunk = record.chunk();
    if (IsAtRest(chunk))
      at_rest.emplace_back(chunk.handle(), chunk);
    else
      chunks.open.push_back(chunk);
    return true;
  }));
  // Inserting in ascending order fills the B-tree's nodes, which minimizes their number.
  std::sort(at_rest.begin(), at_rest.end(),
            [](const auto& a, const auto& b) { return a.first < b.first; });
  // The deque frees its memory as it shrinks, so the chunks are never in memory twice.
  for (; !at_rest.empty(); at_rest.pop_front())
    chunks.at_rest.insert(chunks.at_rest.end(), at_rest.front());
  return chunks;
}

void ChunkMapCache::Replace(LoadedChunks chunks) {
  absl::flat_hash_map<ChunkHandle, v1::Chunk> open;
  for (v1::Chunk& chunk : chunks.open) {
    const ChunkHandle handle(chunk.handle());
    open[handle] = std::move(chunk);
  }
  auto at_rest = std::make_shared<SealedChunkMap>(std::move(chunks.at_rest), /*follows_log=*/true);
  absl::MutexLock lock(&mutex_);
  if (at_rest_) at_rest_->StopFollowingLog();
  at_rest_.swap(at_rest);
  open_.swap(open);
}

// A chunk's row is keyed by its position in the file, so a deleted row does not reveal the handle.
// Deletions are therefore taken from the handle table.
void ChunkMapCache::Apply(const Overlay& changes) {
  absl::MutexLock lock(&mutex_);
  changes.ForEach([&](Table table, std::string_view key,
                      const std::optional<std::string>& value) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (table == Table::kChunks && value) {
      v1::ChunkRecord record;
      CHECK(record.ParseFromString(*value)) << "corrupt chunk record in the metadata log";
      const v1::Chunk& chunk = record.chunk();
      const ChunkHandle handle(chunk.handle());
      if (PLANTED(kImageLacksMerges) && IsAtRest(chunk) && !at_rest_->IsCommitted(handle) &&
          !open_.contains(handle))
        return;
      if (IsAtRest(chunk)) {
        at_rest_->Commit(handle, SealedChunk(chunk));
        open_.erase(handle);
      } else {
        open_[handle] = chunk;
        at_rest_->Commit(handle, std::nullopt);
      }
    } else if (table == Table::kHandles && !value) {
      const auto handle = layout::DecodeIdKey<ChunkHandle>(key);
      CHECK(handle) << "corrupt chunk handle in the metadata log";
      at_rest_->Commit(*handle, std::nullopt);
      open_.erase(*handle);
    }
  });
}

std::vector<v1::Chunk> ChunkMapCache::CopyOpen() const {
  std::vector<v1::Chunk> open;
  open.reserve(open_.size());
  for (const auto& [handle, chunk] : open_) open.push_back(chunk);
  return open;
}

LoadedChunks ChunkMapCache::Copy() const {
  absl::MutexLock lock(&mutex_);
  return {at_rest_->CopyCommitted(), CopyOpen()};
}

LoadedChunks ChunkMapCache::Lend() const {
  absl::MutexLock lock(&mutex_);
  LoadedChunks chunks{{}, CopyOpen(), at_rest_->Lend()};
  if (!chunks.lent) chunks.at_rest = at_rest_->CopyCommitted();
  return chunks;
}

}  // namespace appendfs
