#include "chunkserver/store/journal/stored_replica.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {

StoredReplica::StoredReplica(const Sidecar& sidecar)
    : identity_(sidecar.identity),
      epoch_(sidecar.epoch),
      damage_(sidecar.damaged ? std::make_unique<std::string>(sidecar.damage) : nullptr),
      committed_(sidecar.committed_length),
      mtime_ns_(sidecar.mtime_ns),
      dedup_table_(sidecar.dedup_table),
      checksums_(sidecar.block_crc32c, sidecar.length),
      applied_(sidecar.length),
      synced_(sidecar.length),
      stored_bytes_(sidecar.stored_bytes),
      sequence_(sidecar.sequence),
      checkpointed_(sidecar.sequence),
      delay_seconds_(sidecar.delay_seconds),
      sealed_(sidecar.sealed),
      damaged_(sidecar.damaged),
      has_sidecar_(true),
      saved_damaged_(sidecar.damaged),
      file_is_named_(sidecar.length > 0) {
  if (sidecar.keeps_time_index) return;
  time_index_ = std::make_unique<TimeIndex>(sidecar.time_index);
  time_index_->ExtendInexact(sidecar.length, sidecar.mtime_ns);
  EvictTimeIndex(sidecar);
}

void StoredReplica::EvictTimeIndex(const Sidecar& sidecar) {
  if (!time_index_) return;
  // A block that was replaced after a truncation has another source.
  for (auto [block, written] :
       std::views::zip(time_index_->stamps().blocks(), sidecar.time_index.stamps().blocks())) {
    if (block.source != written.source && block.source) break;
    if (block.source)
      block = {block.end, block.times, nullptr, written.stored_bytes, written.crc32c};
  }
  delay_seconds_ = time_index_->delay_seconds();
  if (sealed_ && sidecar.sealed &&
      std::max(time_index_->span_count(), time_index_->stamps().count()) > kMaxResidentTimeSpans)
    time_index_.reset();
}

void StoredReplica::Apply(const CreateReplica& create, uint64_t sequence) {
  identity_ = create.identity;
  epoch_ = create.epoch;
  mtime_ns_ = create.mtime_ns;
  dedup_table_.Reset(create.dedup_table);
  sequence_ = sequence;
}

void StoredReplica::Apply(const AppendBatch& batch, const PartChecksums& parts, uint64_t sequence) {
  tail_.Append(batch.offset, batch.payload);
  Grow(batch, static_cast<uint32_t>(batch.payload.size()), parts, sequence);
}

void StoredReplica::Apply(const InPlaceRecord& append, uint64_t sequence) {
  Grow(append.batch, append.length, append.parts, sequence);
  SetWritten(length(), 0);
  SetSynced(length());  // the sync covered all earlier data too
}

void StoredReplica::Grow(const AppendBatch& batch, uint32_t bytes, const PartChecksums& parts,
                         uint64_t sequence) {
  checksums_.Append(bytes, parts);
  mtime_ns_ = batch.mtime_ns;
  if (batch.has_exact_time())
    time_index_->AddBatch(batch.offset, length(), TimeIndex::SecondOf(batch.mtime_ns),
                          batch.stamps);
  else
    time_index_->ExtendInexact(length(), batch.mtime_ns);
  DedupTable& dedup_table = dedup_table_.Unpack();
  if (batch.client && batch.sequence > dedup_table.Last(batch.client))
    dedup_table.Add(batch.client, {batch.sequence, FileOffset(identity_.base_offset + batch.offset),
                                   bytes, batch.crc32c});
  sequence_ = sequence;
}

void StoredReplica::Apply(const FenceReplica& fence, uint64_t sequence) {
  epoch_ = fence.epoch;
  dedup_table_.Pack();  // a fence is the last record of a chunk that is being parked
  sequence_ = sequence;
}

void StoredReplica::Apply(const ConformRecord& conform, uint64_t sequence) {
  const ConformReplica& change = conform.change;
  if (change.length < length()) {
    checksums_.TruncateTo(change.length, conform.last_block_crc32c);
    tail_.TruncateTo(change.length);
    if (time_index_) time_index_->TruncateTo(change.length);
    applied_ = std::min(applied_, change.length);
    synced_ = std::min(synced_, change.length);
    committed_ = std::min(committed_, change.length);
    file_too_long_ = true;
    ++cuts_;
    cut_ = sequence;
  }
  epoch_ = change.epoch;
  mtime_ns_ = change.mtime_ns;
  dedup_table_.Reset(change.dedup_table);
  dedup_table_.Pack();
  if (change.seal) {
    sealed_ = true;
    committed_ = length();
  }
  sequence_ = sequence;
}

void StoredReplica::Damage(std::string why) {
  if (damaged_) return;
  damaged_ = true;
  damage_ = std::make_unique<std::string>(std::move(why));
  tail_ = UnappliedTail();
}

void StoredReplica::Apply(const DamageRecord& record, uint64_t sequence) {
  Damage(record.why);
  sequence_ = sequence;
}

void StoredReplica::SetCheckpointed(const Sidecar& sidecar) {
  has_sidecar_ = true;
  checkpointed_ = std::max(checkpointed_, sidecar.sequence);
  saved_damaged_ = sidecar.damaged;
  file_is_named_ = file_is_named_ || sidecar.length > 0;
  EvictTimeIndex(sidecar);
}

void StoredReplica::SetCompressed(uint64_t stored_bytes) {
  stored_bytes_ = stored_bytes;
  tail_ = UnappliedTail();
  applied_ = synced_ = length();
  in_doubt_ = false;
  file_too_long_ = false;
  ++cuts_;
}

void StoredReplica::SetWritten(uint64_t length, uint64_t through) {
  if (length <= applied_) return;
  written_through_ = synced_ == applied_ || written_through_ == through ? through : 0;
  applied_ = length;
  tail_.DropBelow(applied_);
}

void StoredReplica::Restore(const std::vector<UnappliedTail::Piece>& lost) {
  UnappliedTail tail;
  for (const UnappliedTail::Piece& piece : lost) tail.Append(piece.offset, piece.bytes);
  for (const UnappliedTail::Piece& piece : tail_.Pieces(applied_, length()))
    tail.Append(piece.offset, piece.bytes);
  tail_ = std::move(tail);
  applied_ = synced_;
  in_doubt_ = false;
  file_too_long_ = true;
  ++cuts_;
}

ReplicaState StoredReplica::State(bool with_dedup_table) const {
  ReplicaState state;
  state.identity = identity_;
  state.epoch = epoch_;
  state.durable_length = length();
  state.committed_length = committed();
  state.sealed = sealed_;
  state.damaged = damaged_;
  state.damage = damage();
  state.mtime_ns = mtime_ns_;
  state.stored_bytes = stored_bytes_;
  state.time_spans = time_index_ ? time_index_->span_count() : 0;
  state.stamps = time_index_ ? time_index_->stamps().count() : 0;
  state.delay_seconds = time_index_ ? time_index_->delay_seconds() : delay_seconds_;
  if (with_dedup_table) state.dedup_table = dedup_table_.ToProto();
  return state;
}

Sidecar StoredReplica::ToSidecar(const std::string& cluster_uuid) const {
  Sidecar sidecar;
  sidecar.cluster_uuid = cluster_uuid;
  sidecar.identity = identity_;
  sidecar.epoch = epoch_;
  sidecar.sealed = sealed_;
  sidecar.damaged = damaged_;
  sidecar.damage = damage();
  sidecar.length = length();
  sidecar.committed_length = committed();
  sidecar.mtime_ns = mtime_ns_;
  sidecar.sequence = sequence_;
  sidecar.block_crc32c = checksums_.checksums();
  sidecar.dedup_table = dedup_table_.ToProto();
  sidecar.stored_bytes = stored_bytes_;
  if (time_index_) sidecar.time_index = *time_index_;
  sidecar.keeps_time_index = time_index_ == nullptr;
  return sidecar;
}

absl::Status UnknownReplica(ChunkHandle handle) {
  return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", handle, " is not held here"));
}

absl::Status DamagedReplica(const StoredReplica& replica) {
  return MakeError(v1::REPLICA_DAMAGED,
                   StrCat("chunk=", replica.identity().handle, " ", replica.damage()));
}

}  // namespace appendfs
