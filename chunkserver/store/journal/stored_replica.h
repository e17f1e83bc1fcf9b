#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/core/dedup_table.h"
#include "chunkserver/store/block_checksums.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/journal/record.h"
#include "chunkserver/store/journal/unapplied_tail.h"
#include "chunkserver/store/sidecar.h"

namespace appendfs {

// The in-memory state of one replica: what is durable, and where its data is. Its contents change
// only by applying whole journal records, in the same way after a group commit and during replay.
// A server has millions of these, so the parts that a sealed replica does not need are freed.
//
// Not thread-safe; guarded by the store's lock.
class StoredReplica {
 public:
  // Data below applied() is in the chunk file, and data from there to length() is in the in-memory
  // tail. The file may have stale bytes beyond applied().
  StoredReplica() : time_index_(std::make_unique<TimeIndex>()) {}
  explicit StoredReplica(const Sidecar& sidecar);

  // Applies a record of journal group `sequence`.
  void Apply(const CreateReplica& create, uint64_t sequence);
  void Apply(const AppendBatch& batch, const PartChecksums& parts, uint64_t sequence);
  // Applies an in-place append. The chunk file holds its data and all earlier data.
  void Apply(const InPlaceRecord& append, uint64_t sequence);
  void Apply(const FenceReplica& fence, uint64_t sequence);
  void Apply(const ConformRecord& conform, uint64_t sequence);
  // Marks the replica as damaged, which invalidates all of its data.
  void Damage(std::string why);
  void Apply(const DamageRecord& record, uint64_t sequence);

  void SetCommitted(uint64_t length) { committed_ = std::max(committed_, length); }
  // Records that the chunk file holds everything below `length`, though not necessarily durably.
  // `through` is the ChunkFileCache::Opened::number of the file used, or 0 if it has been closed.
  void SetWritten(uint64_t length, uint64_t through);
  // Records that the chunk file is synced up to `length`.
  void SetSynced(uint64_t length) {
    synced_ = std::max(synced_, std::min(length, applied_));
    in_doubt_ = in_doubt_ && synced_ < applied_;
  }
  // Records a failed sync of the chunk file. Data that no earlier sync covered may be missing on
  // disk, even if a later sync succeeds.
  void SetInDoubt() { in_doubt_ = true; }
  // Puts the data that is in doubt back into the tail, so that it is rewritten.
  void Restore(const std::vector<UnappliedTail::Piece>& lost);
  // Switches to a compressed chunk file of size `stored_bytes`. The file must be durable, and the
  // sidecar must already refer to it.
  void SetCompressed(uint64_t stored_bytes);
  // Records that this sidecar has been written next to the chunk file.
  void SetCheckpointed(const Sidecar& sidecar);

  const ReplicaIdentity& identity() const { return identity_; }
  Epoch epoch() const { return epoch_; }
  uint64_t length() const { return checksums_.length(); }
  uint64_t committed() const { return std::min(committed_, length()); }
  uint64_t applied() const { return applied_; }
  uint64_t synced() const { return synced_; }
  // Returns the number of the open file through which all unsynced data was written, or 0 if there
  // were several or it has been closed.
  uint64_t written_through() const { return written_through_; }
  bool in_doubt() const { return in_doubt_ && synced_ < applied_ && !damaged_; }
  uint64_t unapplied() const { return damaged_ ? 0 : length() - applied_; }
  // Returns true if the chunk file must be written, rewritten or truncated.
  bool needs_apply() const {
    return !damaged_ && (unapplied() > 0 || file_too_long_ || in_doubt());
  }
  bool sealed() const { return sealed_; }
  bool damaged() const { return damaged_; }
  std::string damage() const { return damage_ ? *damage_ : std::string(); }
  const BlockChecksums& checksums() const { return checksums_; }
  // Returns the time index, or null if it is only in the sidecar file.
  const TimeIndex* time_index() const { return time_index_.get(); }
  const UnappliedTail& tail() const { return tail_; }
  // Returns a counter that increases whenever the replica is truncated or its file is rewritten.
  // Data read before such a change may be stale.
  uint64_t cuts() const { return cuts_; }
  // Returns true if the chunk file may have stale bytes at or above length().
  bool file_too_long() const { return file_too_long_; }
  void SetFileLength(uint64_t bytes) { file_too_long_ = bytes > length(); }
  uint64_t sequence() const { return sequence_; }
  // Returns true if the chunk file's directory entry is durable, which sidecars and in-place
  // appends depend on.
  bool file_is_named() const { return file_is_named_; }
  void SetFileNamed() { file_is_named_ = true; }
  // Returns true if the next append, together with the unapplied data before it, may be written to
  // the chunk file before it is journaled. That requires a file without stale bytes at its end, and
  // a sidecar that includes the last truncation. Otherwise replay could overwrite the new data with
  // truncated old data.
  bool TakesInPlace() const {
    return !damaged_ && !file_too_long_ && !in_doubt() && cut_ <= checkpointed_;
  }
  uint64_t checkpointed() const { return checkpointed_; }
  bool compressed() const { return stored_bytes_ > 0; }
  uint64_t stored_bytes() const { return stored_bytes_; }
  bool has_sidecar() const { return has_sidecar_; }
  bool dirty() const { return sequence_ > checkpointed_ || damaged_ != saved_damaged_; }

  ReplicaState State(bool with_dedup_table) const;
  Sidecar ToSidecar(const std::string& cluster_uuid) const;

 private:
  void Grow(const AppendBatch& batch, uint32_t bytes, const PartChecksums& parts,
            uint64_t sequence);
  // Frees the blocks of stamps that were written with `sidecar`, and the whole time index if it is
  // large and final.
  void EvictTimeIndex(const Sidecar& sidecar);

  ReplicaIdentity identity_;
  Epoch epoch_;
  std::unique_ptr<std::string> damage_;
  uint64_t committed_ = 0;  // committed length; exceeds length() if a commit precedes its data
  uint64_t mtime_ns_ = 0;
  PackedDedupTable dedup_table_;
  BlockChecksums checksums_;
  std::unique_ptr<TimeIndex> time_index_;  // never null unless the replica is sealed

  UnappliedTail tail_;
  uint64_t applied_ = 0;
  uint64_t synced_ = 0;  // bytes of the chunk file that are synced; at most applied_
  uint64_t written_through_ = 0;
  uint64_t cuts_ = 0;
  uint64_t cut_ = 0;           // journal group of the last truncation
  uint64_t stored_bytes_ = 0;  // size of the compressed file; 0 if uncompressed

  uint64_t sequence_ = 0;      // last journal group that changed the replica
  uint64_t checkpointed_ = 0;  // last journal group included in the sidecar

  // These are adjacent to avoid padding.
  uint32_t delay_seconds_ = 0;  // of the time index, while that is only in the sidecar file
  bool sealed_ = false;
  bool damaged_ = false;
  bool in_doubt_ = false;
  bool file_too_long_ = false;
  bool has_sidecar_ = false;
  bool saved_damaged_ = false;  // the sidecar records the damage
  bool file_is_named_ = false;
};

// Return the errors for a replica that is not on this server, and for a damaged one.
absl::Status UnknownReplica(ChunkHandle handle);
absl::Status DamagedReplica(const StoredReplica& replica);

}  // namespace appendfs
