#include "chunkserver/store/core/file_syncer.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "chunkserver/store/compressed/stamp_blocks.h"
#include "chunkserver/store/journal/read_plan.h"
#include "chunkserver/store/journal/record.h"
#include "chunkserver/store/layout.h"
#include "common/os/uncached_reader.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "common/util/parallel.h"

namespace appendfs {
namespace {

// Returns true if the pieces cover [from, to) without gaps.
bool CoverAll(const std::vector<UnappliedTail::Piece>& pieces, uint64_t from, uint64_t to) {
  for (const UnappliedTail::Piece& piece : pieces) {
    if (piece.offset != from) return false;
    from = piece.end();
  }
  return from == to;
}

}  // namespace

absl::Status FileSyncer::SyncChunk(ChunkHandle handle, const ChunkFileCache::Opened& opened) {
  absl::Status status = opened->Sync();
  bool sync_covers_all;
  {
    absl::MutexLock lock(&store_.mutex);
    const auto replica = store_.Find(handle);
    sync_covers_all = !replica || replica->synced() == replica->applied() ||
                      replica->written_through() == opened.number;
  }
  if (status.ok() && !sync_covers_all) status = ReadBack(handle);
  if (status.ok() || PLANTED(kBelieveNextSync)) return status;
  {
    absl::MutexLock lock(&store_.mutex);
    if (const auto replica = store_.Find(handle)) {
      replica->SetInDoubt();
      store_.to_apply.insert(handle);
    }
  }
  // Evict only now, so that a thread that reopens the file sees the replica as in doubt.
  store_.files.Evict(handle);
  return status;
}

absl::Status FileSyncer::ReadBack(ChunkHandle handle) {
  constexpr uint64_t kPartBytes = 1 << 20;
  std::unique_ptr<File> file;
  for (uint64_t at = 0;;) {
    std::optional<ReadPlan> plan;
    {
      absl::MutexLock lock(&store_.mutex);
      const auto replica = store_.Find(handle);
      if (!replica || replica->damaged()) return absl::OkStatus();
      at = std::max(at, replica->synced());
      if (at >= replica->applied()) return absl::OkStatus();
      plan.emplace(*replica, at, std::min(kPartBytes, replica->applied() - at));
    }
    absl::Status status;
    if (!file) {
      auto opened = OpenUncached(store_.fs, layout::DataPath(store_.directory, handle));
      status = opened.status();
      if (opened.ok()) file = *std::move(opened);
    }
    if (status.ok()) status = plan->Run(file.get()).status();
    if (status.ok()) {
      at += kPartBytes;
      continue;
    }
    absl::MutexLock lock(&store_.mutex);
    const auto replica = store_.Find(handle);
    // Retry if the replica was truncated during the read.
    if (replica && replica->cuts() != plan->cuts()) continue;
    return MakeError(
        v1::NOT_READY,
        StrCat("chunk=", handle, " was closed before it was synced: ", FromAbsl(status.message())));
  }
}

absl::Status FileSyncer::SyncFanOuts(const FanOuts& fan_outs) {
  if (PLANTED(kNoDirectorySync)) return absl::OkStatus();
  const std::vector<uint32_t> all(fan_outs.begin(), fan_outs.end());
  return TryEachIndex(all.size(), store_.options.sync_threads, [&](size_t i) {
    return store_.FailUnlessFull(
        store_.fs.SyncDirectory(layout::FanOutDirectory(store_.directory, all[i])));
  });
}

absl::Status FileSyncer::WriteStamps(ChunkHandle handle, StampIndex& stamps) {
  APPENDFS_ASSIGN_OR_RETURN(const PackedStamps packed, PackStampBlocks(stamps));
  if (packed.bytes.empty()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(auto file, store_.fs.Open(layout::StampsPath(store_.directory, handle),
                                                      FileSystem::OpenMode::kCreateOrOpen));
  APPENDFS_RETURN_IF_ERROR(file->Write(packed.position, packed.bytes));
  APPENDFS_RETURN_IF_ERROR(file->Sync());
  return packed.position == 0 ? SyncFanOuts({layout::FanOutOf(handle)}) : absl::OkStatus();
}

absl::Status FileSyncer::WriteSidecar(Sidecar& sidecar) {
  if (sidecar.keeps_time_index) {
    APPENDFS_ASSIGN_OR_RETURN(sidecar.time_index, ReadSidecarTimeIndex(store_.fs, store_.directory,
                                                                       sidecar.identity.handle));
  }
  APPENDFS_RETURN_IF_ERROR(WriteStamps(sidecar.identity.handle, sidecar.time_index.stamps()));
  const std::string path = layout::SidecarPath(store_.directory, sidecar.identity.handle);
  const std::string temporary = StrCat(path, ".tmp");
  APPENDFS_ASSIGN_OR_RETURN(auto file,
                            store_.fs.Open(temporary, FileSystem::OpenMode::kCreateOrOpen));
  const std::string content = EncodeSidecar(sidecar);
  APPENDFS_RETURN_IF_ERROR(file->Truncate(0));
  APPENDFS_RETURN_IF_ERROR(file->Write(0, content));
  APPENDFS_RETURN_IF_ERROR(file->Sync());
  return store_.fs.Rename(temporary, path);
}

void FileSyncer::RewriteLost() {
  struct Lost {
    UnappliedTail tail;
    uint64_t end = 0;  // replica length according to the records so far
    uint64_t cuts = 0;
  };
  absl::flat_hash_map<ChunkHandle, Lost> lost;
  uint64_t first, last;
  {
    absl::MutexLock lock(&store_.mutex);
    for (ChunkHandle handle : store_.to_apply)
      if (const auto replica = store_.Find(handle); replica && replica->in_doubt())
        lost[handle].cuts = replica->cuts();
    first = store_.checkpointed == StoreState::kNone ? 1 : store_.checkpointed + 1;
    last = store_.completed;
  }
  if (lost.empty()) return;
  for (const GroupRef& group : store_.journal->LiveGroups(first, last)) {
    const absl::StatusOr<Buffer> content = store_.journal->ReadGroup(group);
    // CoverAll below detects the resulting gap.
    if (!group.records_intact || !content.ok()) continue;
    const uint64_t split = group.header.record_bytes;
    const auto records = DecodeRecords(content->view().substr(0, split), group.header.records,
                                       content->Slice(split, content->size()));
    if (!records.ok()) continue;
    for (const JournalRecord& record : *records) {
      const auto found = lost.find(HandleOf(record));
      if (found == lost.end()) continue;
      auto& [tail, end, cuts] = found->second;
      if (const auto* append = std::get_if<AppendRecord>(&record)) {
        const AppendBatch& batch = append->batch;
        if (Crc32c(batch.payload.view()) != batch.crc32c) continue;
        // An import has replaced the replica that the earlier records describe.
        if (batch.offset != end) tail = UnappliedTail();
        tail.Append(batch.offset, batch.payload);
        end = batch.offset + batch.payload.size();
      } else if (std::holds_alternative<InPlaceRecord>(record)) {
        tail = UnappliedTail();  // an in-place append has synced all data up to its end
      } else if (const auto* conform = std::get_if<ConformRecord>(&record)) {
        tail.TruncateTo(conform->change.length);
        end = std::min(end, conform->change.length);
      }
    }
  }
  absl::MutexLock lock(&store_.mutex);
  for (auto& [handle, found] : lost) {
    const auto replica = store_.Find(handle);
    // Rewriting truncates the file first, which must not remove data that a group appends in place.
    if (!replica || !replica->in_doubt() || replica->cuts() != found.cuts ||
        store_.IsWrittenInPlace(handle) || store_.pinned_in_place.contains(handle))
      continue;
    const auto pieces = found.tail.Pieces(replica->synced(), replica->applied());
    if (!CoverAll(pieces, replica->synced(), replica->applied())) {
      store_.Damage(handle, *replica,
                    "the disk lost written data, and the journal has no copy of it");
      continue;
    }
    LOG(WARNING) << "chunk=" << handle << ": rewriting bytes " << replica->synced() << " to "
                 << replica->applied() << ", which the disk failed to store";
    store_.unapplied_bytes -= replica->unapplied();
    replica->Restore(pieces);
    store_.unapplied_bytes += replica->unapplied();
  }
}

}  // namespace appendfs
