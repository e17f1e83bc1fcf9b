#include "chunkserver/store/core/change_validator.h"

#include "chunkserver/store/layout.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

absl::Status StaleEpoch(ChunkHandle handle, Epoch epoch, Epoch promised) {
  return MakeError(v1::STALE_EPOCH, StrCat("chunk=", handle, " epoch=", epoch, ": epoch ", promised,
                                           " is promised"));
}

}  // namespace

absl::Status ChangeValidator::Check(PendingGroup::Change& change) {
  const ChunkHandle handle = change.handle();
  if (store_.importing.contains(handle))
    return MakeError(v1::NOT_READY,
                     StrCat("chunk=", handle, " is still being copied to this server"));
  if (const AppendBatch* batch = BatchOf(change.record)) {
    auto [at, first] = store_.in_flight.try_emplace(handle);
    StoreState::InFlightChange& in_flight = at->second;
    if (first) {
      in_flight.appends = true;
      in_flight.replica = store_.Find(handle);
      if (in_flight.replica) in_flight.next_offset = in_flight.replica->length();
      in_flight.in_place = in_flight.replica && store_.TakesInPlace(*in_flight.replica);
    }
    APPENDFS_RETURN_IF_ERROR(CheckAppend(*batch, change, in_flight));
    const uint64_t committed = in_flight.replica->committed();
    if (auto* append = std::get_if<AppendRecord>(&change.record)) {
      append->committed_length = committed;
      in_flight.in_place = false;
    } else {
      std::get<InPlaceRecord>(change.record).committed_length = committed;
      in_flight.writes_file = true;
    }
    return absl::OkStatus();
  }
  change.replica = store_.Find(handle);
  change.journaled = true;
  absl::Status status;
  if (const auto* create = std::get_if<CreateReplica>(&change.record)) {
    status = CheckCreate(*create, change);
  } else if (std::holds_alternative<DeleteReplica>(change.record)) {
    change.journaled = change.replica != nullptr || !store_.deleted.Contains(handle);
  } else if (std::holds_alternative<DamageRecord>(change.record)) {
    // An import may have replaced the damaged replica.
    change.journaled = change.replica != nullptr && change.replica->damaged();
  } else if (!change.replica) {
    status = UnknownReplica(handle);
  } else if (change.replica->damaged()) {
    status = DamagedReplica(*change.replica);
  } else if (const auto* fence = std::get_if<FenceReplica>(&change.record)) {
    if (fence->epoch < change.replica->epoch())
      status = StaleEpoch(handle, fence->epoch, change.replica->epoch());
    change.journaled = fence->epoch != change.replica->epoch();
  } else if (const auto* conform = std::get_if<ConformRecord>(&change.record)) {
    status = CheckConform(conform->change, change);
  }
  if (status.ok() && change.journaled) store_.in_flight.try_emplace(handle);
  return status;
}

absl::Status ChangeValidator::CheckCreate(const CreateReplica& create,
                                          PendingGroup::Change& change) {
  const ChunkHandle handle = create.identity.handle;
  if (!change.replica) {
    if (store_.deleted.Contains(handle) && !PLANTED(kReviveDeleted))
      return MakeError(v1::ENTRY_EXISTS, StrCat("chunk=", handle, " was deleted here"));
    APPENDFS_RETURN_IF_ERROR(store_.CheckInodes());
    store_.inodes.ExpectChunkFile(handle);
    store_.inodes.ExpectSidecar(handle);
    return absl::OkStatus();
  }
  if (change.replica->damaged()) return DamagedReplica(*change.replica);
  const ReplicaIdentity& held = change.replica->identity();
  if (change.replica->epoch() != create.epoch || held.inode != create.identity.inode ||
      held.base_offset != create.identity.base_offset || held.capacity != create.identity.capacity)
    return MakeError(v1::ENTRY_EXISTS, StrCat("chunk=", handle, " epoch=", change.replica->epoch(),
                                              " is held here already"));
  change.journaled = false;
  return absl::OkStatus();
}

absl::Status ChangeValidator::CheckAppend(const AppendBatch& batch, PendingGroup::Change& change,
                                          StoreState::InFlightChange& in_flight) {
  if (!in_flight.replica) return UnknownReplica(batch.handle);
  const StoredReplica& replica = *in_flight.replica;
  const uint64_t size = batch.payload.size();
  if (replica.damaged()) return DamagedReplica(replica);
  if (batch.epoch != replica.epoch() && !PLANTED(kAcceptOldEpoch))
    return StaleEpoch(batch.handle, batch.epoch, replica.epoch());
  if (replica.sealed())
    return MakeError(v1::CHUNK_SEALED, StrCat("chunk=", batch.handle, " is sealed"));
  if (batch.offset != in_flight.next_offset || size == 0)
    return MakeError(v1::INVALID, StrCat("chunk=", batch.handle, ": ", size, " bytes at ",
                                         batch.offset, ", but it ends at ", in_flight.next_offset));
  // The capacity does not apply to catch-up data, because the agreed length can exceed the capacity
  // that this replica was created with.
  if (batch.client && batch.offset + size > replica.identity().capacity)
    return MakeError(v1::CHUNK_FULL, StrCat("chunk=", batch.handle, " has no space for ", size,
                                            " bytes at ", batch.offset));
  // Catch-up is part of recovery, so it may use the reserved space. But it must leave part of the
  // journal for master commands, which can free space.
  if (store_.out_of_space && (batch.client || store_.JournalIsFilling()))
    return MakeError(v1::NO_SPACE,
                     StrCat(store_.directory, " is out of space and rejects writes; add space"));
  const uint64_t reserved = batch.client ? store_.options.reserved_bytes : 0;
  if (store_.space.available_bytes < reserved + store_.accepted_since_refresh + size)
    return MakeError(v1::NO_SPACE, StrCat(store_.directory, " is full except for ", reserved >> 20,
                                          " MiB of reserved space; free or add space"));
  store_.accepted_since_refresh += size;
  in_flight.next_offset += size;
  change.replica = in_flight.replica;
  change.journaled = true;
  return absl::OkStatus();
}

absl::Status ChangeValidator::CheckConform(const ConformReplica& conform,
                                           PendingGroup::Change& change) {
  const StoredReplica& replica = *change.replica;
  if (conform.epoch < replica.epoch())
    return StaleEpoch(conform.handle, conform.epoch, replica.epoch());
  if (conform.length > replica.length())
    return MakeError(v1::INVALID, StrCat("chunk=", conform.handle, " has ", replica.length(),
                                         " bytes and cannot be truncated to ", conform.length));
  if (conform.length == replica.length()) return absl::OkStatus();
  if (replica.sealed())
    return MakeError(v1::CHUNK_SEALED,
                     StrCat("chunk=", conform.handle, " is sealed at ", replica.length(),
                            " bytes and cannot be truncated to ", conform.length));
  change.cut_block = conform.length % layout::kBlockBytes;
  return absl::OkStatus();
}

}  // namespace appendfs
