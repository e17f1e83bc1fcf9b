#include "chunkserver/store/core/replica_file_reader.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/compressed/compressed_file.h"
#include "chunkserver/store/compressed/frame_reader.h"
#include "chunkserver/store/compressed/stamp_blocks.h"
#include "chunkserver/store/journal/read_plan.h"
#include "chunkserver/store/layout.h"
#include "chunkserver/store/sidecar.h"
#include "common/os/uncached_reader.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// Returns true for corrupt or missing data, which means that the replica is damaged and not the
// disk.
bool IsDamage(const absl::Status& status) {
  return HasReason(status, v1::CHECKSUM_MISMATCH) || HasReason(status, v1::NO_ENTRY);
}

absl::Status Unreadable(ChunkHandle handle, const absl::Status& status) {
  return MakeError(v1::INPUT_OUTPUT, StrCat("chunk=", handle, " ", FromAbsl(status.message())));
}

}  // namespace

absl::StatusOr<ReadResult> ReplicaFileReader::Read(ChunkHandle handle, uint64_t offset,
                                                   uint32_t length, bool committed_only) {
  for (;;) {
    std::shared_ptr<StoredReplica> replica;
    std::optional<ReadPlan> plan;
    ReadResult result;
    {
      absl::MutexLock lock(&store_.mutex);
      replica = store_.Find(handle);
      if (!replica) return UnknownReplica(handle);
      if (replica->damaged()) return DamagedReplica(*replica);
      result.committed_length = replica->committed();
      result.durable_length = replica->length();
      const uint64_t end = committed_only ? result.committed_length : result.durable_length;
      if (offset >= end || length == 0) return result;
      plan.emplace(*replica, offset, std::min<uint64_t>(length, end - offset));
    }
    absl::StatusOr<ChunkFileCache::Opened> file = ChunkFileCache::Opened();
    if (plan->needs_file()) {
      store_.uses.fetch_add(1, std::memory_order_relaxed);
      file = plan->compressed() ? store_.files.OpenCompressed(handle)
                                : store_.files.Open(handle, false);
    }
    // A missing file or an I/O error means that the replica is lost. Other errors, such as running
    // out of file descriptors or a read-only disk, are not specific to this replica.
    if (!file.ok() && !HasReason(file.status(), v1::NO_ENTRY) &&
        !HasReason(file.status(), v1::INPUT_OUTPUT))
      return file.status();
    absl::StatusOr<ReadPlan::Result> read =
        file.ok() ? plan->Run(file->file.get()) : absl::StatusOr<ReadPlan::Result>(file.status());
    if (read.ok()) {
      result.payload = std::move(read->payload);
      result.crc32c = read->crc32c;
      return result;
    }
    // NOT_READY means that the server is out of memory, not that the replica is damaged.
    if (HasReason(read.status(), v1::NOT_READY)) return read.status();
    if (!IsDamage(read.status())) return store_.OnUnreadable(handle, read.status());
    absl::MutexLock lock(&store_.mutex);
    if (store_.Find(handle) != replica || replica->cuts() != plan->cuts())
      continue;  // retry, because the replica was replaced or truncated during the read
    if (store_.MayBeLost(handle, *replica, offset + length))
      return MakeError(v1::NOT_READY,
                       StrCat("chunk=", handle, " is being rewritten after a failed sync"));
    const std::string why(read.status().message());
    store_.Damage(handle, *replica, why);
    return MakeError(v1::CHECKSUM_MISMATCH, StrCat("chunk=", handle, " ", why));
  }
}

bool ReplicaFileReader::IsInMemory(ChunkHandle handle, uint64_t offset, uint32_t length) const {
  absl::MutexLock lock(&store_.mutex);
  const auto replica = store_.FindUndamaged(handle);
  // Data that is not yet in the chunk file is in memory. Reads of an unusable replica or beyond the
  // end need no I/O either.
  return !replica.ok() || length == 0 ||
         offset >= std::min((*replica)->applied(), (*replica)->committed());
}

std::unique_ptr<StoredFrames> ReplicaFileReader::OpenFrames(ChunkHandle handle) const {
  uint64_t length = 0;
  {
    absl::MutexLock lock(&store_.mutex);
    const auto replica = store_.FindUndamaged(handle);
    if (!replica.ok() || !(*replica)->compressed()) return nullptr;
    length = (*replica)->length();
  }
  store_.uses.fetch_add(1, std::memory_order_relaxed);
  std::unique_ptr<FrameReader> reader =
      FrameReader::Open(store_.fs, layout::CompressedPath(store_.directory, handle));
  if (!reader || reader->frames().empty()) return nullptr;
  // The seek table has no checksum, and a search trusts its lengths for the frames that it skips.
  // Without frames the search reads through the store, which finds and reports the damage.
  const StoredFrame& last = reader->frames().back();
  if (last.offset + last.length != length) return nullptr;
  return reader;
}

absl::StatusOr<uint32_t> ReplicaFileReader::PrefixCrc32c(ChunkHandle handle, uint64_t length) {
  // Use the stored checksums for whole blocks; every read verifies the data against them. Only a
  // partial last block has to be read.
  const uint64_t cut = length % layout::kBlockBytes;
  uint32_t whole;
  {
    absl::MutexLock lock(&store_.mutex);
    auto replica = store_.Find(handle);
    if (!replica) return UnknownReplica(handle);
    if (replica->damaged()) return DamagedReplica(*replica);
    if (length > replica->length())
      return MakeError(v1::INVALID, StrCat("chunk=", handle, " has ", replica->length(),
                                           " bytes, not ", length));
    if (length == replica->length()) return replica->checksums().PrefixChecksum(length);
    whole = replica->checksums().PrefixChecksum(length - cut);
  }
  if (cut == 0) return whole;
  APPENDFS_ASSIGN_OR_RETURN(ReadResult read, Read(handle, length - cut, static_cast<uint32_t>(cut),
                                                  /*committed_only=*/false));
  if (read.payload.size() != cut)
    return MakeError(v1::INVALID, StrCat("chunk=", handle, " was truncated during the read"));
  return CombineCrc32c(whole, read.crc32c, cut);
}

// --- Damaged replicas --------------------------------------------------------------------

absl::StatusOr<ReadResult> ReplicaFileReader::Salvage(ChunkHandle handle, uint64_t offset,
                                                      uint32_t length) {
  std::vector<ReadPlan> blocks;
  ReadResult result;
  {
    absl::MutexLock lock(&store_.mutex);
    const std::shared_ptr<StoredReplica> replica = store_.Find(handle);
    if (!replica) return UnknownReplica(handle);
    result.durable_length = replica->length();
    // A damaged replica has dropped the bytes that were only in memory.
    const bool has_tail = !replica->damaged() || replica->applied() == replica->length();
    const uint64_t readable = has_tail
                                  ? replica->length()
                                  : replica->applied() - replica->applied() % layout::kBlockBytes;
    const uint64_t end = offset < readable ? std::min(readable, offset + length) : offset;
    for (uint64_t at = offset; at < end;) {
      const uint64_t next = std::min(end, (at / layout::kBlockBytes + 1) * layout::kBlockBytes);
      blocks.emplace_back(*replica, at, next - at);
      at = next;
    }
  }
  absl::StatusOr<ChunkFileCache::Opened> file = ChunkFileCache::Opened();
  if (!blocks.empty() && blocks.front().needs_file())
    file = blocks.front().compressed() ? store_.files.OpenCompressed(handle)
                                       : store_.files.Open(handle, false);
  std::string bytes;
  for (size_t i = 0; file.ok() && i < blocks.size(); ++i) {
    const absl::StatusOr<ReadPlan::Result> block = blocks[i].Run(file->file.get());
    if (!block.ok()) break;
    result.crc32c = CombineCrc32c(result.crc32c, block->crc32c, block->payload.size());
    bytes += block->payload.view();
  }
  if (bytes.empty())
    return MakeError(v1::REPLICA_DAMAGED,
                     StrCat("chunk=", handle, " has no intact block at ", offset));
  result.payload = Buffer::From(std::move(bytes));
  return result;
}

TimeIndex ReplicaFileReader::WithStampFile(ChunkHandle handle, TimeIndex index) const {
  if (index.stamps().blocks().empty()) return index;
  AttachStampFile(index.stamps(), [&fs = store_.fs, handle,
                                   path = layout::StampsPath(store_.directory, handle)](
                                      uint64_t position, size_t length) {
    std::optional<std::string> bytes(std::string(length, '\0'));
    const auto file = fs.Open(path, FileSystem::OpenMode::kRead);
    const absl::Status read =
        file.ok() ? (*file)->Read(position, bytes->data(), length).status() : file.status();
    if (read.ok()) return bytes;
    LOG_EVERY_N(WARNING, 1000) << "chunk=" << handle << " cannot read its stamps: " << read;
    return std::optional<std::string>();
  });
  return index;
}

TimeIndex ReplicaFileReader::SalvageTimeIndex(ChunkHandle handle) {
  {
    absl::MutexLock lock(&store_.mutex);
    const std::shared_ptr<StoredReplica> replica = store_.Find(handle);
    if (!replica) return {};
    if (const TimeIndex* index = replica->time_index()) return WithStampFile(handle, *index);
  }
  return WithStampFile(
      handle, ReadSidecarTimeIndex(store_.fs, store_.directory, handle).value_or(TimeIndex()));
}

// --- Scrubbing ---------------------------------------------------------------------------

absl::StatusOr<uint64_t> ReplicaFileReader::Verify(ChunkHandle handle, uint64_t offset,
                                                   uint64_t length) {
  for (bool again = false;;) {
    std::shared_ptr<StoredReplica> replica;
    std::optional<ReadPlan> plan;
    uint64_t bytes = 0;
    {
      absl::MutexLock lock(&store_.mutex);
      APPENDFS_ASSIGN_OR_RETURN(replica, store_.FindUndamaged(handle));
      if (offset >= replica->length()) return 0;
      bytes = std::min(length, replica->length() - offset);
      plan.emplace(*replica, offset, bytes);
    }
    absl::StatusOr<std::unique_ptr<File>> file = nullptr;
    if (plan->needs_file())
      file = OpenPlainUncached(store_.fs, store_.directory, handle, plan->compressed());
    absl::Status status = file.ok() ? plan->Run(file->get()).status() : file.status();
    if (status.ok()) return bytes;
    // NOT_READY means that the server is out of file descriptors or memory.
    if (HasReason(status, v1::NOT_READY)) return status;
    if (!IsDamage(status)) return Unreadable(handle, status);
    absl::MutexLock lock(&store_.mutex);
    if (store_.Find(handle) != replica || replica->cuts() != plan->cuts())
      continue;  // retry, because the replica was replaced or truncated during the read
    if (store_.MayBeLost(handle, *replica, offset + bytes))
      return MakeError(v1::NOT_READY,
                       StrCat("chunk=", handle, " is being rewritten after a failed sync"));
    // Retry once: the data on disk may be intact if a cable or a controller corrupted the read.
    if (!std::exchange(again, true)) continue;
    const std::string why(status.message());
    store_.Damage(handle, *replica, why);
    return MakeError(v1::CHECKSUM_MISMATCH, StrCat("chunk=", handle, " ", why));
  }
}

absl::StatusOr<TimeIndex> ReplicaFileReader::ReadTimeIndex(ChunkHandle handle) {
  ReplicaState state;
  {
    absl::MutexLock lock(&store_.mutex);
    APPENDFS_ASSIGN_OR_RETURN(const auto replica, store_.FindUndamaged(handle));
    if (const TimeIndex* index = replica->time_index()) return WithStampFile(handle, *index);
    state = replica->State(/*with_dedup_table=*/false);
  }
  APPENDFS_ASSIGN_OR_RETURN(TimeIndex index,
                            ReadSidecarTimeIndex(store_.fs, store_.directory, handle));
  if (index.length() < state.durable_length) {
    absl::MutexLock lock(&store_.mutex);
    // If the replica was deleted meanwhile, the caller should get the index from another one.
    APPENDFS_RETURN_IF_ERROR(store_.FindUndamaged(handle).status());
    index.ExtendInexact(state.durable_length, state.mtime_ns);
  }
  return WithStampFile(handle, std::move(index));
}

absl::Status ReplicaFileReader::VerifySidecar(ChunkHandle handle) {
  std::shared_ptr<StoredReplica> replica;
  uint64_t written = 0;
  {
    absl::MutexLock lock(&store_.mutex);
    APPENDFS_ASSIGN_OR_RETURN(replica, store_.FindUndamaged(handle));
    // A replica without a sidecar still has all of its state in the journal.
    if (!replica->has_sidecar()) return absl::OkStatus();
    written = replica->checkpointed();
  }
  const std::string path = layout::SidecarPath(store_.directory, handle);
  auto file = OpenUncached(store_.fs, path);
  absl::Status status = file.status();
  if (file.ok()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size());
    std::string content(size, '\0');
    absl::StatusOr<size_t> read = (*file)->Read(0, content.data(), size);
    if (!read.ok()) return Unreadable(handle, read.status());
    content.resize(*read);
    absl::StatusOr<Sidecar> sidecar = DecodeSidecar(content, path, handle);
    status = sidecar.status();
    if (sidecar.ok() && sidecar->sequence < written)
      status = MakeError(v1::INPUT_OUTPUT, StrCat(path, ": older than what was written last"));
  } else if (HasReason(status, v1::NOT_READY)) {
    return absl::OkStatus();  // the server is out of file descriptors; the next scrub pass retries
  } else if (!HasReason(status, v1::NO_ENTRY)) {
    return Unreadable(handle, status);
  }
  if (status.ok()) return status;
  absl::MutexLock lock(&store_.mutex);
  // A bad sidecar is not damage if the replica was replaced during the read.
  if (store_.Find(handle) != replica) return absl::OkStatus();
  const std::string why(status.message());
  store_.Damage(handle, *replica, why);
  return MakeError(v1::CHECKSUM_MISMATCH, StrCat("chunk=", handle, " ", why));
}

}  // namespace appendfs
