#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/core/chunk_file_cache.h"
#include "chunkserver/store/core/inode_budget.h"
#include "chunkserver/store/directory_files.h"
#include "chunkserver/store/journal/journal.h"
#include "chunkserver/store/journal/record.h"
#include "chunkserver/store/journal/recovery.h"
#include "chunkserver/store/journal/stored_replica.h"
#include "chunkserver/store/manifest.h"
#include "common/os/file_system.h"
#include "common/util/fair_queue.h"

namespace appendfs {

// Marks a function, in any component of the store, that requires the store's mutex.
#define STORE_LOCKED ABSL_EXCLUSIVE_LOCKS_REQUIRED(&StoreState::mutex)

// The state shared by the threads of a chunk store: the replicas, their pending work, and the data
// directory. Owned by StoreCore. The mutex protects only memory and is never held during file I/O.
class StoreState {
 public:
  StoreState(FileSystem& fs, std::string directory, const StoreOptions& options)
      : fs(fs),
        directory(std::move(directory)),
        options(options),
        files(fs, this->directory, options.max_open_files) {}

  // Returns null if the store does not have the replica.
  std::shared_ptr<StoredReplica> Find(ChunkHandle handle) const STORE_LOCKED;
  // Returns the replica, or fails with UNKNOWN_CHUNK or REPLICA_DAMAGED.
  absl::StatusOr<std::shared_ptr<StoredReplica>> FindUndamaged(ChunkHandle handle) const
      STORE_LOCKED;
  // Returns true if the next large append may be written in place. The replica's unapplied data is
  // written with it, so that amount is limited to bound the latency of the append.
  bool TakesInPlace(const StoredReplica& replica) const STORE_LOCKED {
    constexpr uint64_t kMaxUnapplied = 4 << 20;
    return replica.TakesInPlace() && replica.unapplied() <= kMaxUnapplied &&
           !pinned_in_place.contains(replica.identity().handle);
  }
  // Returns true if the pending group writes to this replica's chunk file.
  bool IsWrittenInPlace(ChunkHandle handle) const STORE_LOCKED {
    const auto found = in_flight.find(handle);
    return group_pending && found != in_flight.end() && found->second.writes_file;
  }
  // Queues a record for a later group. An `internal` record comes from the store itself and
  // produces no completion.
  void Enqueue(JournalRecord record, uint64_t token, bool internal) STORE_LOCKED;

  void AddNewlySealed(ChunkHandle handle) STORE_LOCKED;

  // Returns NO_SPACE if the disk lacks the inodes for another replica.
  absl::Status CheckInodes() const STORE_LOCKED;

  // The error that made the store fail, or OK.
  absl::Status failure() const;
  absl::Status Fail(const absl::Status& why);
  // Marks the store as failed if `status` is an error, except for a full disk (NO_SPACE) and
  // retryable errors (NOT_READY).
  absl::Status FailUnlessFull(const absl::Status& status);
  // Checks that the directory path still leads to this store, and marks the store as failed if not,
  // for example because another disk was mounted over it. Must be called before files are replaced
  // by name.
  absl::Status CheckIsOurs();
  // Handles a disk read error in this replica; see StoreCore::OnUnreadable.
  absl::Status OnUnreadable(ChunkHandle handle, const absl::Status& why);

  // Returns true if enough of the journal is in use to start a checkpoint. `growing` is the number
  // of growing replicas, which raises the threshold.
  bool JournalIsFilling(size_t growing = 0) const {
    const uint64_t threshold =
        std::max(options.checkpoint_bytes, growing * options.checkpoint_bytes_per_replica);
    return journal->full() ||
           journal->live_bytes() >= std::min(threshold, journal->max_bytes() / 2);
  }

  void ReportDamage(ChunkHandle handle, const std::string& why);
  void Damage(ChunkHandle handle, StoredReplica& replica, const std::string& why) STORE_LOCKED;
  // Adds a compressed replica to the byte totals, or subtracts it if `sign` is -1.
  void CountCompressed(const StoredReplica& replica, int64_t sign = 1) STORE_LOCKED {
    if (!replica.compressed()) return;
    compressed_bytes += sign * static_cast<int64_t>(replica.stored_bytes());
    plain_bytes += sign * static_cast<int64_t>(replica.length());
  }
  // Called after a checksum mismatch in a read up to `end`. Returns true if the read covered
  // unsynced data, where a writeback error may have gone unreported. That data is then scheduled
  // for a rewrite, and the replica does not count as damaged.
  bool MayBeLost(ChunkHandle handle, StoredReplica& replica, uint64_t end) STORE_LOCKED;

  FileSystem& fs;
  const std::string directory;
  const StoreOptions options;
  std::unique_ptr<FileSystem::Lock> directory_lock;
  std::unique_ptr<Journal> journal;  // the journal has its own lock
  ChunkFileCache files;              // the file cache has its own lock
  std::atomic<uint64_t> uses{0};     // disk I/O operations, excluding scrubbing
  std::atomic<int> unreadable{0};    // unreadable replicas since the last complete read

  mutable absl::Mutex mutex;
  IdentityFile identity ABSL_GUARDED_BY(mutex);
  // Plans that run without the lock share ownership of replicas, but a replica is accessed only
  // under the lock.
  ReplicaMap replicas ABSL_GUARDED_BY(mutex);
  Tombstones deleted ABSL_GUARDED_BY(mutex);
  uint64_t highest_handle ABSL_GUARDED_BY(mutex) = 0;

  struct Queued {
    JournalRecord record;
    uint64_t token = 0;
    bool internal = false;
  };
  // The effect of the pending group on one replica, which the replica does not reflect yet.
  struct InFlightChange {
    // True if the replica's changes in this group are appends. Any other change must be the
    // replica's only change in the group.
    bool appends = false;
    bool in_place = false;     // the next append may be written in place
    bool writes_file = false;  // at least one append is written in place
    uint64_t next_offset = 0;  // replica length after the appends
    std::shared_ptr<StoredReplica> replica;
  };
  FairQueue<ChunkHandle, Queued> queue ABSL_GUARDED_BY(mutex);
  bool group_pending ABSL_GUARDED_BY(mutex) = false;
  absl::flat_hash_map<ChunkHandle, InFlightChange> in_flight
      ABSL_GUARDED_BY(mutex);  // the replicas that the pending group changes
  // Handles in the groups that have failed since the last successful journal write. After a crash,
  // replay may still find the last such group.
  absl::flat_hash_set<ChunkHandle> refused ABSL_GUARDED_BY(mutex);
  // The subset of `refused` with an in-place append in the failed group. If replay finds that
  // group, the chunk file must still hold the data, so it is neither truncated nor written in
  // place.
  absl::flat_hash_set<ChunkHandle> pinned_in_place ABSL_GUARDED_BY(mutex);
  absl::flat_hash_set<ChunkHandle> importing ABSL_GUARDED_BY(mutex);
  // Handles locked by a ChunkWriteLock.
  absl::flat_hash_set<ChunkHandle> being_written ABSL_GUARDED_BY(mutex);

  // Replicas that may have data that is not yet in their chunk files.
  absl::flat_hash_set<ChunkHandle> to_apply ABSL_GUARDED_BY(mutex);
  // Replicas that may have changed since their sidecars were written.
  absl::flat_hash_set<ChunkHandle> dirty ABSL_GUARDED_BY(mutex);
  Manifest manifest ABSL_GUARDED_BY(mutex);
  bool manifest_changed ABSL_GUARDED_BY(mutex) = false;  // since the file was written
  std::vector<ChunkHandle> removals ABSL_GUARDED_BY(mutex);
  std::deque<ChunkHandle> newly_sealed ABSL_GUARDED_BY(mutex);  // see ChunkStore::TakeNewlySealed
  struct DamageFound {
    ChunkHandle handle;
    std::string why;
  };
  std::vector<DamageFound> damage_found ABSL_GUARDED_BY(mutex);
  uint64_t unapplied_bytes ABSL_GUARDED_BY(mutex) = 0;
  uint64_t compressed_bytes ABSL_GUARDED_BY(mutex) = 0;  // size on disk of compressed replicas
  // The uncompressed size of the compressed replicas.
  uint64_t plain_bytes ABSL_GUARDED_BY(mutex) = 0;
  uint64_t completed ABSL_GUARDED_BY(mutex) = 0;  // sequence of the last visible group
  static constexpr uint64_t kNone = ~uint64_t{0};
  // The last group that the checkpoint file covers. Groups up to it need no replay.
  uint64_t checkpointed ABSL_GUARDED_BY(mutex) = kNone;

  FileSystem::Space space ABSL_GUARDED_BY(mutex);
  InodeBudget inodes ABSL_GUARDED_BY(mutex);
  uint64_t accepted_since_refresh ABSL_GUARDED_BY(mutex) =
      0;  // bytes accepted since `space` was updated
  // True while writes fail with ENOSPC, whatever free space the filesystem reports (as on a
  // thin-provisioned disk).
  bool out_of_space ABSL_GUARDED_BY(mutex) = false;
  absl::Status failed ABSL_GUARDED_BY(mutex);
};

}  // namespace appendfs
