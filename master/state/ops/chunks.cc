// The operations on a file's last chunk: allocate, recover, reopen, park and seal.

#include <algorithm>
#include <set>

#include "common/log_chain.h"
#include "common/stamps.h"
#include "master/state/append_time.h"
#include "master/state/chunk_objects.h"
#include "master/state/disk_positions.h"
#include "master/state/dormant_entries.h"
#include "master/state/expiry_rules.h"
#include "master/state/format.h"
#include "master/state/log_index.h"
#include "master/state/ops/operation.h"
#include "master/state/ops/removal.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status CheckMembers(const v1::AllocateChunkOp& request) {
  std::set<uint64_t> members(request.members().begin(), request.members().end());
  if (members.contains(0) || members.size() != static_cast<size_t>(request.members_size()) ||
      members.size() < kWriteQuorum || members.size() > kReplicationFactor ||
      !members.contains(request.primary_id()))
    return MakeError(v1::INVALID,
                     StrCat("chunk ", request.handle(),
                            ": needs two or three distinct servers, including the primary"));
  if (request.capacity() == 0)
    return MakeError(v1::INVALID, StrCat("chunk ", request.handle(), ": no capacity"));
  return absl::OkStatus();
}

// Returns the chunk's record, or an error if it does not exist or is sealed.
absl::StatusOr<v1::ChunkRecord> GetUnsealed(const KeyValueReader& tables, ChunkHandle handle) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ChunkRecord> record, FindChunk(tables, handle));
  if (!record)
    return MakeError(v1::UNKNOWN_CHUNK,
                     StrCat("chunk ", handle, ": no longer belongs to any file"));
  if (record->chunk().state() == v1::SEALED)
    return MakeError(v1::CHUNK_SEALED, StrCat("chunk ", handle, " is sealed"));
  return *std::move(record);
}

// Checks the end of a recovery: it must complete in the epoch in which it was logged.
absl::Status CheckRecovery(const v1::Chunk& chunk, uint64_t epoch, uint64_t length) {
  if (epoch != chunk.epoch() || chunk.state() != v1::RECOVERING)
    return MakeError(v1::STALE_EPOCH,
                     StrCat("chunk ", chunk.handle(), " is in epoch ", chunk.epoch(),
                            ": a recovery of epoch ", epoch, " cannot complete"));
  if (length > chunk.capacity())
    return MakeError(v1::INVALID, StrCat("chunk ", chunk.handle(), ": ", length,
                                         " bytes are more than its capacity"));
  return absl::OkStatus();
}

// A rotated file changes its size only if its last chunk has lost data, as in a forced seal. A size
// limit must not count the old size then, and a file does not know which directories index it.
absl::Status RecordNewSize(KeyValueTransaction& tables, const v1::InodeRecord& file,
                           uint64_t before) {
  if (file.attributes().rotated() && BytesCharged(file) != before)
    APPENDFS_RETURN_IF_ERROR(VoidLogIndexes(tables));
  return ChargeGrowth(tables, file, before);
}

// Writes the record of a chunk that is reopened or parked, and updates its file's times, size and
// quota usage.
template <class Request>
absl::Status RecordAppends(const v1::Chunk& chunk, const Request& request, v1::ChunkRecord& record,
                           Operation& operation) {
  record.set_mtime_ns(std::max(record.mtime_ns(), request.mtime_ns()));
  // Other bytes must not take the place of archived ones, so such a chunk can only be sealed.
  if (ArchivedLength(record) > request.length() || HasWrongObjects(record))
    return MakeError(v1::REPLICA_DAMAGED,
                     StrCat("chunk ", chunk.handle(), ": its replicas lack archived bytes"));
  PutChunk(operation.tables, record);
  if (request.length() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file,
                            GetInodeOrTrashed(operation.tables, InodeId(chunk.inode())));
  AdvanceTimes(file, request.mtime_ns());
  if constexpr (requires { request.delay_seconds(); }) RaiseDelay(file, request.delay_seconds());
  const uint64_t charged = BytesCharged(file);
  APPENDFS_RETURN_IF_ERROR(RecordGrowth(operation.tables, request.length(), file));
  APPENDFS_RETURN_IF_ERROR(
      RecordGrowthTime(operation.tables, request.length(), operation.now_ns(), file));
  file.set_tail_bytes(request.length());
  APPENDFS_RETURN_IF_ERROR(RecordNewSize(operation.tables, file, charged));
  PutInode(operation.tables, file);
  return absl::OkStatus();
}

// Records that the chunk gets a primary, so that its length is no longer known.
absl::Status RecordOpening(v1::ChunkRecord& record, const Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t losses, CountLosses(operation.tables));
  record.clear_history();
  if (losses > 0) record.mutable_history()->set_losses_when_opened(losses);
  return absl::OkStatus();
}

// Carries what is known about the chunk's length into the recovery of `epoch`.
absl::Status RecordKnownLength(v1::ChunkRecord& record, uint64_t epoch,
                               const KeyValueReader& tables) {
  const v1::Chunk& chunk = record.chunk();
  v1::ChunkHistory& history = *record.mutable_history();
  const bool was_parked =
      chunk.state() == v1::PARKED ||
      (chunk.state() == v1::RECOVERING && history.parked_through_epoch() == chunk.epoch());
  history.set_parked_through_epoch(was_parked ? epoch : 0);
  if (chunk.state() == v1::PARKED) {
    history.set_min_length(chunk.length());
    history.set_parked_crc32c(chunk.crc32c());
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file,
                            GetInodeOrTrashed(tables, InodeId(chunk.inode())));
  history.set_min_length(std::max(history.min_length(), file.tail_bytes()));
  return absl::OkStatus();
}

// Removes an empty last chunk from its file.
absl::Status DropTail(v1::InodeRecord& file, const v1::Chunk& chunk, const v1::SealChunkOp& request,
                      Operation& operation) {
  v1::Chunk empty = chunk;
  empty.clear_replicas();
  for (const v1::ServerAddress& member : chunk.replicas())
    if (std::ranges::count(request.unconfirmed(), member.server_id()) == 0)
      *empty.add_replicas() = member;
  DiscardChunk(operation, empty);
  file.set_chunk_count(chunk.index());
  file.set_tail_handle(0);
  file.set_tail_sealed(false);
  if (chunk.index() == 0) {
    file.clear_first_chunk_ns();
    return absl::OkStatus();
  }
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(operation.tables, InodeId(chunk.inode()), chunk.index() - 1,
                                        [&](v1::ChunkRecord& previous) {
                                          file.set_tail_handle(previous.chunk().handle());
                                          file.set_tail_sealed(true);
                                          return false;
                                        }));
  return absl::OkStatus();
}

}  // namespace

absl::Status ApplyAllocateChunk(const v1::AllocateChunkOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_RETURN_IF_ERROR(CheckMembers(request));
  ChunkHandle handle(request.handle());
  APPENDFS_RETURN_IF_ERROR(CheckUnusedHandle(tables, handle));
  InodeId inode(request.inode());
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file, GetInode(tables, inode));
  if (file.attributes().type() != v1::REGULAR)
    return MakeError(v1::INVALID, StrCat("inode ", inode, " is not a regular file"));
  if (file.sealed()) return SealedFileError(inode);
  if (file.tail_handle() != request.after_handle())
    return MakeError(v1::INVALID, StrCat("inode ", inode, " ends with chunk ", file.tail_handle(),
                                         ", not with chunk ", request.after_handle()));
  if (file.tail_handle() != 0 && !file.tail_sealed())
    return MakeError(v1::INVALID, StrCat("chunk ", file.tail_handle(), " is not sealed"));

  v1::ChunkRecord record;
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_handle(handle.value());
  chunk.set_inode(inode.value());
  chunk.set_index(file.chunk_count());
  chunk.set_base_offset(file.attributes().sealed_bytes());
  chunk.set_epoch(1);
  chunk.set_state(v1::OPEN);
  chunk.set_primary_id(request.primary_id());
  chunk.set_capacity(request.capacity());
  for (uint64_t member : request.members()) chunk.add_replicas()->set_server_id(member);
  record.set_mtime_ns(NextChunkTimeNs(file, operation.now_ns()));
  if (record.mtime_ns() < LastAppendNs(file)) ResetTimes(file, record.mtime_ns());
  APPENDFS_RETURN_IF_ERROR(RecordOpening(record, operation));
  PutChunk(tables, record);

  v1::HandleRecord location;
  location.set_inode(inode.value());
  location.set_index(chunk.index());
  PutRecord(tables, Table::kHandles, layout::IdKey(handle), location);

  ApplyDormantMoves(tables, request, file);
  file.clear_memory();
  if (chunk.index() == 0) file.set_first_chunk_ns(operation.now_ns());
  file.set_chunk_count(chunk.index() + 1);
  file.set_tail_handle(handle.value());
  file.set_tail_sealed(false);
  PutInode(tables, file);
  *operation.result.mutable_chunk() = std::move(record);
  return absl::OkStatus();
}

absl::Status ApplyBeginRecovery(const v1::BeginRecoveryOp& request, Operation& operation) {
  ChunkHandle handle(request.handle());
  APPENDFS_ASSIGN_OR_RETURN(v1::ChunkRecord record, GetUnsealed(operation.tables, handle));
  v1::Chunk& chunk = *record.mutable_chunk();
  if (request.epoch() != chunk.epoch() + 1)
    return MakeError(v1::STALE_EPOCH, StrCat("chunk ", handle, " is in epoch ", chunk.epoch(),
                                             ": epoch ", request.epoch(), " cannot follow"));
  APPENDFS_RETURN_IF_ERROR(RecordKnownLength(record, request.epoch(), operation.tables));
  chunk.set_epoch(request.epoch());
  chunk.set_state(v1::RECOVERING);
  chunk.clear_length();
  chunk.clear_crc32c();
  chunk.set_primary_id(0);
  PutChunk(operation.tables, record);
  *operation.result.mutable_chunk() = std::move(record);
  return absl::OkStatus();
}

absl::Status ApplyReopenChunk(const v1::ReopenChunkOp& request, Operation& operation) {
  ChunkHandle handle(request.handle());
  APPENDFS_ASSIGN_OR_RETURN(v1::ChunkRecord record, GetUnsealed(operation.tables, handle));
  v1::Chunk& chunk = *record.mutable_chunk();
  APPENDFS_RETURN_IF_ERROR(CheckRecovery(chunk, request.epoch(), request.length()));
  auto is_primary = [&](const auto& member) { return member.server_id() == request.primary_id(); };
  if (std::none_of(chunk.replicas().begin(), chunk.replicas().end(), is_primary))
    return MakeError(v1::INVALID, StrCat("chunk ", handle, ": server ", request.primary_id(),
                                         " is not one of its replicas"));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file,
                            GetInodeOrTrashed(operation.tables, InodeId(chunk.inode())));
  if (file.sealed()) return SealedFileError(InodeId(chunk.inode()));
  chunk.set_state(v1::OPEN);
  chunk.set_primary_id(request.primary_id());
  record.clear_memory();
  record.clear_is_from_backup();
  APPENDFS_RETURN_IF_ERROR(RecordOpening(record, operation));
  APPENDFS_RETURN_IF_ERROR(RecordAppends(chunk, request, record, operation));
  *operation.result.mutable_chunk() = std::move(record);
  return absl::OkStatus();
}

absl::Status ApplyParkChunk(const v1::ParkChunkOp& request, Operation& operation) {
  ChunkHandle handle(request.handle());
  APPENDFS_ASSIGN_OR_RETURN(v1::ChunkRecord record, GetUnsealed(operation.tables, handle));
  v1::Chunk& chunk = *record.mutable_chunk();
  APPENDFS_RETURN_IF_ERROR(CheckRecovery(chunk, request.epoch(), request.length()));
  record.clear_is_from_backup();
  chunk.set_state(v1::PARKED);
  chunk.set_length(request.length());
  chunk.set_crc32c(request.crc32c());
  *record.mutable_memory() = request.memory();
  APPENDFS_RETURN_IF_ERROR(RecordAppends(chunk, request, record, operation));
  *operation.result.mutable_chunk() = std::move(record);
  return absl::OkStatus();
}

absl::Status ApplySealChunk(const v1::SealChunkOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  ChunkHandle handle(request.handle());
  APPENDFS_ASSIGN_OR_RETURN(v1::ChunkRecord record, GetUnsealed(tables, handle));
  v1::Chunk& chunk = *record.mutable_chunk();
  bool as_parked = chunk.state() == v1::PARKED && request.epoch() == chunk.epoch() &&
                   request.length() == chunk.length() && request.crc32c() == chunk.crc32c();
  if (!as_parked) APPENDFS_RETURN_IF_ERROR(CheckRecovery(chunk, request.epoch(), request.length()));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file,
                            GetInodeOrTrashed(tables, InodeId(chunk.inode())));

  const uint64_t charged = BytesCharged(file);
  chunk.set_state(v1::SEALED);
  chunk.set_length(request.length());
  chunk.set_crc32c(request.crc32c());
  record.clear_memory();
  record.clear_history();
  record.clear_is_from_backup();
  // Objects have only committed bytes, so they win over replicas that were lost or rolled back.
  if (HasWrongObjects(record)) SealAtArchivedLength(record);
  APPENDFS_RETURN_IF_ERROR(RecordGrowth(tables, chunk.length(), file));
  APPENDFS_RETURN_IF_ERROR(RecordGrowthTime(tables, chunk.length(), operation.now_ns(), file));
  file.set_tail_bytes(0);
  // ApplyRotate has passed the table on, but a recovery reads it from the replicas again.
  if (!file.attributes().rotated() || !IsSuccessor(file.attributes()))
    *file.mutable_memory() = request.memory();
  if (chunk.length() == 0) {
    APPENDFS_RETURN_IF_ERROR(DropTail(file, chunk, request, operation));
  } else {
    record.set_mtime_ns(chunk.tier() == v1::TIER_LOCAL ? request.mtime_ns() : operation.now_ns());
    PutChunk(tables, record);
    v1::Attributes& attributes = *file.mutable_attributes();
    attributes.set_sealed_bytes(attributes.sealed_bytes() + chunk.length());
    AdvanceTimes(file, record.mtime_ns());
    RaiseDelay(file, request.delay_seconds());
    // No replica has reported the stamps of bytes that only the archive has.
    if (chunk.tier() != v1::TIER_LOCAL && AllowsStamps(tables)) RaiseDelay(file, kUnknownDelay);
    file.set_tail_sealed(true);
  }
  APPENDFS_RETURN_IF_ERROR(RecordNewSize(tables, file, charged));
  PutInode(tables, file);
  *operation.result.mutable_chunk() = std::move(record);
  return absl::OkStatus();
}

absl::Status ApplyForgetGarbage(const v1::ForgetGarbageOp& request, Operation& operation) {
  for (uint64_t handle : request.handles())
    operation.tables.Delete(Table::kGarbage, layout::IdKey(ChunkHandle(handle)));
  return absl::OkStatus();
}

}  // namespace appendfs
