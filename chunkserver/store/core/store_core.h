#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/core/checkpointer.h"
#include "chunkserver/store/core/compressed_file_installer.h"
#include "chunkserver/store/core/file_syncer.h"
#include "chunkserver/store/core/group_committer.h"
#include "chunkserver/store/core/identity_file_writer.h"
#include "chunkserver/store/core/import_installer.h"
#include "chunkserver/store/core/replica_deleter.h"
#include "chunkserver/store/core/replica_file_reader.h"
#include "chunkserver/store/core/store_state.h"
#include "chunkserver/store/journal/pending_group.h"
#include "common/clock.h"

namespace appendfs {

// The logic of the chunk store for one data directory. It has no threads of its own, so the
// simulator runs the same code on simulated disks that ThreadedChunkStore runs in production. All
// methods are thread-safe, except that each of these sets must be called by a single thread:
//  - PrepareGroup, CommitGroup, CompleteGroup, MarkIdle;
//  - Apply, Checkpoint, RemoveDeleted, HasRemovals, ContinueErasure, FinishImport,
//    FinishCompression;
//  - MakeSegment.
// The lock protects only memory and is never held during file I/O.
class StoreCore {
 public:
  static absl::StatusOr<std::unique_ptr<StoreCore>> Open(FileSystem& fs, const Clock& clock,
                                                         std::string directory,
                                                         const StoreOptions& options);

  StoreIdentity identity() const;
  // Returns the random id that was chosen when the directory was created.
  uint64_t disk_id() const;
  uint64_t position() const { return store_.journal->durable(); }
  void SkipTo(uint64_t position) { store_.journal->SkipTo(position); }
  absl::Status SetIdentity(const StoreIdentity& identity) { return identity_writer_.Set(identity); }

  // --- Committing changes: Submit, then PrepareGroup, CommitGroup and CompleteGroup.

  // Queues a change. Returns true if it is the first since the last PrepareGroup, in which case the
  // caller must wake the commit thread.
  bool Submit(StoreChange change, uint64_t token) {
    return committer_.Submit(std::move(change), token);
  }
  // Deletes a replica that another directory has a newer copy of. Produces no completion.
  void Discard(ChunkHandle handle) { committer_.Discard(handle); }
  // Builds a group from the queued changes, taking them fairly across chunks until the group is
  // full, and validates them. Returns null if nothing is queued, or if the changes must wait for a
  // journal segment or for Apply to free memory. Only one group can be pending at a time.
  std::unique_ptr<PendingGroup> PrepareGroup() { return committer_.PrepareGroup(); }
  // Makes the group durable with one write and one sync. An error other than NO_SPACE or NOT_READY
  // means that the store has failed.
  absl::Status CommitGroup(PendingGroup& group) { return committer_.CommitGroup(group); }
  // Makes the group's changes visible, and returns the result of each. `committed` is the result of
  // CommitGroup.
  std::vector<StoreCompletion> CompleteGroup(std::unique_ptr<PendingGroup> group,
                                             const absl::Status& committed) {
    return committer_.CompleteGroup(std::move(group), committed);
  }
  bool HasQueued() const { return committer_.HasQueued(); }
  // Fails all queued changes with `why`, and returns their completions.
  std::vector<StoreCompletion> RefuseQueued(const absl::Status& why) {
    return committer_.RefuseQueued(why);
  }
  // Writes a mark to the journal, which records that all groups are durable. Called after an idle
  // period.
  absl::Status MarkIdle() { return committer_.MarkIdle(); }
  bool WantsMark() const { return store_.journal->WantsMark(); }
  // TakeDamageFound returns the replicas that were found damaged since its last call.
  using DamageFound = StoreState::DamageFound;
  std::vector<DamageFound> TakeDamageFound();
  bool HasDamageFound() const;
  // Marks the replica as damaged, for damage that was detected outside the store.
  void ReportDamage(ChunkHandle handle, const std::string& why) {
    store_.ReportDamage(handle, why);
  }
  // The error that made the store fail, or OK. Nothing becomes durable after it.
  absl::Status failure() const { return store_.failure(); }

  // --- Reading.

  void SetCommitted(ChunkHandle handle, uint64_t length);
  absl::StatusOr<ReadResult> Read(ChunkHandle handle, uint64_t offset, uint32_t length,
                                  bool committed_only) {
    return reader_.Read(handle, offset, length, committed_only);
  }
  absl::StatusOr<ReadResult> Salvage(ChunkHandle handle, uint64_t offset, uint32_t length) {
    return reader_.Salvage(handle, offset, length);
  }
  TimeIndex SalvageTimeIndex(ChunkHandle handle) { return reader_.SalvageTimeIndex(handle); }
  absl::StatusOr<ReplicaState> State(ChunkHandle handle) const;
  std::optional<ReplicaState> StateWithoutDedupTable(ChunkHandle handle) const;
  bool Holds(ChunkHandle handle) const;
  // Returns true if the replica is undamaged, has this epoch, and has no queued or in-flight
  // change.
  bool IsAtRest(ChunkHandle handle, Epoch epoch);
  // Returns true if the handle has a tombstone, so that creating it would be rejected.
  bool WasDeleted(ChunkHandle handle) const;
  std::vector<ReplicaState> List(ChunkHandle after, size_t limit) const;
  bool IsInMemory(ChunkHandle handle, uint64_t offset, uint32_t length) const {
    return reader_.IsInMemory(handle, offset, length);
  }
  absl::StatusOr<uint32_t> PrefixCrc32c(ChunkHandle handle, uint64_t length) {
    return reader_.PrefixCrc32c(handle, length);
  }
  absl::StatusOr<TimeIndex> ReadTimeIndex(ChunkHandle handle) {
    return reader_.ReadTimeIndex(handle);
  }
  ChunkStore::Usage usage() const;

  // --- Scrubbing. These reads bypass the page cache to check what is actually on disk.

  // Verifies up to `length` durable bytes at `offset`. Returns the number of bytes verified, or 0
  // at the end. Errors: UNKNOWN_CHUNK; REPLICA_DAMAGED; CHECKSUM_MISMATCH, which marks the replica
  // as damaged; INPUT_OUTPUT for a read error, which the caller must handle; NOT_READY if the
  // caller should retry later.
  absl::StatusOr<uint64_t> Verify(ChunkHandle handle, uint64_t offset, uint64_t length) {
    return reader_.Verify(handle, offset, length);
  }
  // Like Verify, for the replica's sidecar.
  absl::Status VerifySidecar(ChunkHandle handle) { return reader_.VerifySidecar(handle); }
  // Returns a counter of disk I/O operations, which excludes Verify and VerifySidecar.
  uint64_t uses() const { return store_.uses.load(std::memory_order_relaxed); }

  // --- Background work.

  // Writes committed data to the chunk files of replicas that have at least `min_bytes` of it. If
  // memory for unapplied data is short, writes all durable data of all replicas. A chunk file can
  // therefore hold uncommitted bytes, but readers never see them.
  absl::Status Apply(uint64_t min_bytes) { return checkpointer_.Apply(min_bytes); }
  uint64_t unapplied_bytes() const;
  // Brings chunk files and sidecars up to the current durable state, and releases the older part of
  // the journal.
  absl::Status Checkpoint() { return checkpointer_.Checkpoint(); }
  bool CheckpointIsDue() const { return checkpointer_.CheckpointIsDue(); }
  // Removes the files of deleted replicas until `should_continue` returns false after one of them.
  // The overload without arguments removes all of them.
  absl::Status RemoveDeleted(absl::FunctionRef<bool()> should_continue) {
    return deleter_.RemoveDeleted(should_continue);
  }
  absl::Status RemoveDeleted() {
    return RemoveDeleted([] { return true; });
  }
  bool HasRemovals() const { return deleter_.HasRemovals(); }
  bool WantsSegment() const { return store_.journal->WantsSegment(); }
  absl::Status MakeSegment();
  // Starts to erase the replicas that were deleted so far from the journal. If the journal has any
  // of their data, that costs a checkpoint.
  void BeginErasure();
  // Takes the next step of the erasure. Returns false if it is complete, or has to wait: for the
  // next group or mark, or for free space.
  absl::StatusOr<bool> ContinueErasure();
  // Updates the free space, and checks that the directory still exists and belongs to this store.
  absl::Status RefreshSpace();

  // --- Imports: written to a temporary file, then installed by the background thread.

  absl::Status BeginImport(ChunkHandle handle) { return import_installer_.Begin(handle); }
  void AbandonImport(ChunkHandle handle) { import_installer_.Abandon(handle); }
  // Installs an imported replica. `data_path` must be synced and hold exactly the replica's data.
  absl::Status FinishImport(const Sidecar& sidecar, const std::string& data_path) {
    return import_installer_.Finish(sidecar, data_path);
  }

  // --- Compression: written to a temporary file, then swapped in by the background thread.

  std::optional<ChunkHandle> TakeNewlySealed();
  // Returns INVALID unless the replica is sealed, not empty and not yet compressed.
  absl::StatusOr<CompressedFileInstaller::Compressible> BeginCompression(ChunkHandle handle) {
    return compressed_installer_.Begin(handle);
  }
  // Swaps in the compressed file `path` of size `stored_bytes`, which must have been synced and
  // verified. Errors: NOT_READY if the replica was replaced after BeginCompression, UNKNOWN_CHUNK,
  // REPLICA_DAMAGED.
  absl::Status FinishCompression(const CompressedFileInstaller::Compressible& found,
                                 ChunkHandle handle, const std::string& path,
                                 uint64_t stored_bytes) {
    return compressed_installer_.Finish(found, handle, path, stored_bytes);
  }
  std::unique_ptr<StoredFrames> OpenFrames(ChunkHandle handle) const {
    return reader_.OpenFrames(handle);
  }

  // Marks the store as failed if `status` is an error, except for a full disk (NO_SPACE) and
  // retryable errors (NOT_READY).
  absl::Status FailUnlessFull(const absl::Status& status) { return store_.FailUnlessFull(status); }
  // Handles a disk read error in this replica. Disks have bad sectors, so this normally marks only
  // the replica as damaged. The third such replica since the last complete, successful read of a
  // replica (OnWholeRead) marks the disk as failed.
  absl::Status OnUnreadable(ChunkHandle handle, const absl::Status& why) {
    return store_.OnUnreadable(handle, why);
  }
  void OnWholeRead() { store_.unreadable = 0; }
  FileSystem& fs() { return store_.fs; }
  const std::string& directory() const { return store_.directory; }

 private:
  StoreCore(FileSystem& fs, std::string directory, const StoreOptions& options)
      : store_(fs, std::move(directory), options),
        syncer_(store_),
        reader_(store_),
        committer_(store_, syncer_, reader_),
        deleter_(store_, syncer_),
        checkpointer_(store_, syncer_, deleter_),
        import_installer_(store_, syncer_, deleter_),
        identity_writer_(store_),
        compressed_installer_(store_, syncer_) {}

  StoreState store_;
  FileSyncer syncer_;
  ReplicaFileReader reader_;
  GroupCommitter committer_;
  ReplicaDeleter deleter_;
  Checkpointer checkpointer_;
  ImportInstaller import_installer_;
  IdentityFileWriter identity_writer_;
  CompressedFileInstaller compressed_installer_;
  bool found_damage_ = false;  // while opening
};

}  // namespace appendfs
