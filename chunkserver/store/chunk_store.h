#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "chunkserver/core/time_index.h"
#include "chunkserver/store/scrub_progress.h"
#include "common/buffer.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/os/file_system.h"
#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

// The properties of a replica that are fixed when it is created.
struct ReplicaIdentity {
  ChunkHandle handle;
  InodeId inode;
  uint64_t base_offset = 0;  // file offset of the chunk's first byte
  uint64_t capacity = 0;     // maximum length of the chunk, in bytes
};

// The durable state of one replica, and how much of it is known to be committed.
struct ReplicaState {
  ReplicaIdentity identity;
  Epoch epoch;                    // highest epoch that the replica has promised
  uint64_t durable_length = 0;    // bytes that are durable on this server
  uint64_t committed_length = 0;  // bytes known to be on a quorum; <= durable_length
  bool sealed = false;
  // If set, `damage` has the cause, and all other fields except the handle are meaningless.
  bool damaged = false;
  std::string damage;
  uint64_t mtime_ns = 0;        // time of the last durable batch
  uint64_t stored_bytes = 0;    // bytes on disk if the replica is compressed, otherwise 0
  v1::DedupMemory dedup_table;  // dedup table for exactly the durable bytes
  size_t time_spans = 0;        // spans in the time index, unless the replica is sealed
  size_t stamps = 0;            // likewise
  uint32_t delay_seconds = 0;   // as in TimeIndex
};

// The changes that a store makes durable. Each is one journal record, so it is atomic across a
// crash.
struct CreateReplica {
  ReplicaIdentity identity;
  Epoch epoch;
  uint64_t mtime_ns = 0;
  v1::DedupMemory dedup_table;
};
// Appends at the end of the replica, including appends that are submitted but not yet durable. The
// data and its dedup entry are stored atomically. Client 0 means catch-up data without a dedup
// entry.
struct AppendBatch {
  ChunkHandle handle;
  Epoch epoch;          // must equal the replica's promised epoch
  uint64_t offset = 0;  // byte offset of the batch within the chunk
  Buffer payload;
  // The checksum of the payload. The caller verifies it, and replay checks it again.
  uint32_t crc32c = 0;
  ClientId client;
  Sequence sequence;
  uint64_t mtime_ns = 0;
  std::string stamps{};  // encoded (common/stamps.h); may be empty

  // The `sequence` of catch-up data that was all appended in the second of `mtime_ns`. For other
  // catch-up data, `mtime_ns` is only the time of the chunk's last append.
  static constexpr Sequence kExactCatchUp{1};
  bool has_exact_time() const { return client || sequence == kExactCatchUp; }
};
struct FenceReplica {
  ChunkHandle handle;
  Epoch epoch;  // epoch to promise; not lower than the current one
};
// Truncates the replica to `length` (<= its durable length), replaces its dedup table and mtime,
// promises `epoch`, and seals it if `seal` is set.
struct ConformReplica {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t length = 0;
  bool seal = false;
  uint64_t mtime_ns = 0;
  v1::DedupMemory dedup_table;
};
// Deletes the replica and leaves a tombstone, so that a later CreateReplica for the handle is
// rejected.
struct DeleteReplica {
  ChunkHandle handle;
};
using StoreChange =
    std::variant<CreateReplica, AppendBatch, FenceReplica, ConformReplica, DeleteReplica>;

// The outcome of one submitted change.
struct StoreCompletion {
  uint64_t token = 0;  // the token that was passed to Submit
  ChunkHandle handle;
  absl::Status status;          // OK means that the change is durable
  uint64_t durable_length = 0;  // the replica's durable bytes after the change
};

// Receives the events of a store. The store's commit thread calls it without holding a lock.
// OnDurable is called once per group commit, and completions for one handle arrive in submission
// order.
class StoreListener {
 public:
  virtual ~StoreListener() = default;
  virtual void OnDurable(std::span<const StoreCompletion> completions) = 0;
  // Called when the data directory has failed: a sync, write or read returned an error, or the
  // directory disappeared. Nothing becomes durable afterwards, and every later completion is an
  // error. A store with several directories calls this when the last one fails.
  virtual void OnStoreFailed(const absl::Status& why) = 0;
  // Called when the directory that holds these replicas has failed. The store no longer knows them,
  // and their submitted changes complete with an error. Only a store with several directories calls
  // this, and it does so before OnStoreFailed.
  virtual void OnReplicasLost(std::span<const ChunkHandle> handles, const absl::Status& why) = 0;
  // Called when a replica is found to be damaged during a read or a write to its chunk file.
  virtual void OnReplicaDamaged(ChunkHandle handle, const std::string& why) = 0;
  // Called when the replica's directory is being drained, but the replica cannot be moved until its
  // chunk is sealed. Only a store with several directories calls this, from its drain thread, and
  // repeats the call while the condition lasts.
  virtual void OnReplicaMustMove(ChunkHandle handle, Epoch epoch) {}
};

// Receives statistics for monitoring. The commit thread calls it once per group, so it must return
// quickly.
class StoreObserver {
 public:
  struct Group {
    size_t changes = 0;  // changes committed in this group
    uint64_t bytes = 0;  // payload bytes of the group's appends
    Duration took{};     // time from the group's first write to the end of its sync
  };
  virtual ~StoreObserver() = default;
  virtual void OnGroup(const Group& group) = 0;
};

// Reports the progress of opening a data directory. Called concurrently by several threads.
using OpeningProgress =
    std::function<void(const std::string& directory, uint64_t done, uint64_t total)>;

struct StoreOptions {
  uint64_t segment_bytes = 16ull << 20;  // size of one journal segment
  // A checkpoint starts when this much of the journal is in use. The value is small so that the
  // journal stays in the page cache and little space has to be zero-filled: 1 MiB writes through
  // three servers reach 282-297 MB/s with 64 MiB, and 115-150 MB/s with 256 MiB.
  uint64_t checkpoint_bytes = 64ull << 20;
  // Raises the checkpoint threshold to this amount per growing replica, because each such replica
  // costs two syncs per checkpoint, however little it has grown. A checkpoint always starts at half
  // of the maximum journal size.
  uint64_t checkpoint_bytes_per_replica = 64ull << 10;
  // Replicas per checkpoint step. Between steps, unapplied data is written out if memory is short.
  size_t checkpoint_step = 256;
  // The journal grows up to this size while appends outpace checkpoints. The limit is lower on a
  // small disk.
  uint64_t max_journal_bytes = 512ull << 20;
  uint64_t max_group_bytes = 4ull << 20;  // maximum payload of one group commit
  // Disk space that is kept free for recovery, sealing and deletion.
  uint64_t reserved_bytes = 256ull << 20;
  // Limit on data that is in memory and not yet in chunk files. Beyond it, appends wait. With 64
  // MiB, and backpressure on clients at 48 MiB (EngineOptions), a chunkserver's memory reaches 136
  // MB under 1 GiB writes and a fan-in of 1,000 files. With 256 MiB it reaches 181 MB.
  uint64_t max_unapplied_bytes = 64ull << 20;
  // Appends of at least this size are written in place, bypassing the journal, when possible. For 1
  // GiB through three servers on one disk, this writes 3.1 GB instead of 6.4, at 263 MB/s instead
  // of 213, with 8.0 ms of CPU per MiB instead of 9.9 (medians of alternating runs).
  uint64_t in_place_bytes = 512ull << 10;
  size_t max_open_files = 8192;  // size of the open-file cache, per directory
  // Threads that sync files during a checkpoint. Concurrent syncs share a disk cache flush.
  int sync_threads = 1;
  StoreObserver* observer = nullptr;  // receives statistics; must outlive the store
  // Threads that open one directory. A disk seeks less when it gets many small reads concurrently.
  int open_threads = 1;
  OpeningProgress opening;  // optional progress callback; not called once the store is open
  ScrubOptions scrub;
};

// The identity of a data directory, checked at open.
struct StoreIdentity {
  std::string cluster_uuid;  // empty in a new directory, until the first registration
  ServerId server;           // the server's id; unset until the first registration
  uint64_t generation = 0;   // highest master generation seen
  bool is_closed = false;    // the cluster requires authentication (mutual TLS)
};

// The state of one data directory of a store, as reported to operators.
struct DiskState {
  std::string directory;
  uint64_t id = 0;           // random id chosen when the directory was created; 0 if unreadable
  uint64_t total_bytes = 0;  // size of the underlying filesystem
  uint64_t available_bytes = 0;
  uint64_t total_inodes = 0, available_inodes = 0;  // as in v1::DiskInfo
  uint64_t chunks = 0;
  uint64_t compressed_bytes = 0;  // size on disk of the compressed replicas
  uint64_t plain_bytes = 0;       // uncompressed size of the compressed replicas
  std::string failure;            // why the directory has failed; empty while it is healthy
  bool draining = false;
  std::string drain_blocker;  // what blocks the drain, if anything
  ScrubProgress scrub;
  uint64_t position = 0;  // sequence of the newest durable journal group
};

// A part of a compressed replica that can be decompressed independently.
struct StoredFrame {
  uint64_t offset = 0;        // byte offset of the frame within the chunk
  uint64_t length = 0;        // uncompressed size of the frame, in bytes
  uint64_t stored_bytes = 0;  // size of the frame on disk
};

// Reads a compressed replica frame by frame. The data stays readable for the lifetime of this
// object, even if the replica is deleted or replaced. Does disk I/O on the caller's thread. Not
// thread-safe.
class StoredFrames {
 public:
  virtual ~StoredFrames() = default;
  virtual const std::vector<StoredFrame>& frames() const = 0;
  // Decompresses a frame into `into`. The data is not verified against any checksum.
  virtual absl::Status Read(size_t frame, char* into) = 0;
  // Reads a range of the word table that was passed to Compression::Verify. Returns fewer than
  // `length` bytes only at its end.
  virtual absl::StatusOr<std::string> ReadWordTable(uint64_t offset, uint64_t length) = 0;
};

// The next range of a replica, compressed as an independent frame (zstd_frames.h).
struct CompressedFrame {
  uint64_t plain_bytes = 0;  // uncompressed size; at most layout::kMaxFrameBytes
  std::string bytes;
};

struct ReadResult {
  Buffer payload;
  uint32_t crc32c = 0;            // checksum of the payload
  uint64_t committed_length = 0;  // bytes of the replica that are known to be committed
  uint64_t durable_length = 0;    // bytes of the replica that are durable on this server
};

// Stores all replicas of a server: chunk files, sidecars and the journal in front of them, in one
// data directory (ThreadedChunkStore) or several (DiskSet). layout.h describes the directory and
// its formats.
//
// Thread-safe. Changes are asynchronous and use group commit: everything submitted during one sync
// shares the next sync. Only Read, Fetch, OpenFrames, the methods marked as blocking, and those of
// Import and Compression do disk I/O on the caller's thread.
class ChunkStore {
 public:
  // Opens the store: locks the directory, checks its identity and format, and replays the journal.
  // Fails with WRONG_CLUSTER, WRONG_SERVER, VERSION_MISMATCH or INPUT_OUTPUT. A damaged replica is
  // not an error; it is reported as damaged.
  static absl::StatusOr<std::unique_ptr<ChunkStore>> Open(FileSystem& fs, const Clock& clock,
                                                          std::string directory,
                                                          const StoreOptions& options);
  virtual ~ChunkStore() = default;  // completes the submitted changes, then stops the threads

  // Returns the identity stored in the directory. It is set once, after the first registration.
  // Afterwards only `generation` (which increases) and `is_closed` can change.
  virtual StoreIdentity identity() const = 0;
  virtual absl::Status SetIdentity(const StoreIdentity& identity) = 0;

  // Starts the threads. No change completes before this call. `listener` must outlive the store's
  // threads.
  virtual void Start(StoreListener& listener) = 0;

  // Queues a change. Changes to one handle take effect and complete in submission order. A rejected
  // change (unknown or deleted handle, stale epoch, sealed replica, wrong offset) completes with an
  // error and has no effect.
  virtual void Submit(StoreChange change, uint64_t token) = 0;
  // Like Submit, for a change that is part of a burst. The commit may not start until Dispatch,
  // which the caller must call afterwards. If the commit started with the first change, the others
  // would have to wait for a second sync.
  virtual void Stage(StoreChange change, uint64_t token) { Submit(std::move(change), token); }
  virtual void Dispatch() {}

  // Marks everything below `length` as committed: it becomes readable and is moved to the chunk
  // file in the background. Ignored if `length` is below the known committed length.
  virtual void SetCommitted(ChunkHandle handle, uint64_t length) = 0;

  // Reads up to `length` committed bytes at `offset` and verifies their block checksums. Returns
  // fewer bytes only at the committed end. Errors: UNKNOWN_CHUNK, REPLICA_DAMAGED,
  // CHECKSUM_MISMATCH (which marks the replica as damaged).
  virtual absl::StatusOr<ReadResult> Read(ChunkHandle handle, uint64_t offset, uint32_t length) = 0;
  // Returns true if Read could currently serve this range without disk I/O.
  virtual bool IsInMemory(ChunkHandle /*handle*/, uint64_t /*offset*/, uint32_t /*length*/) const {
    return true;
  }
  // Like Read, but also returns durable bytes that are not committed.
  virtual absl::StatusOr<ReadResult> Fetch(ChunkHandle handle, uint64_t offset,
                                           uint32_t length) = 0;

  // Like Fetch, for a replica that may be damaged. Returns the bytes before the first block that is
  // corrupt or missing, or REPLICA_DAMAGED if there are none. Never marks the replica as damaged.
  virtual absl::StatusOr<ReadResult> Salvage(ChunkHandle handle, uint64_t offset, uint32_t length) {
    return Fetch(handle, offset, length);
  }
  // Returns what is left of the time index of a replica that may be damaged. Blocking.
  virtual TimeIndex SalvageTimeIndex(ChunkHandle /*handle*/) { return {}; }

  virtual absl::StatusOr<ReplicaState> State(ChunkHandle handle) const = 0;
  // Returns the states of up to `limit` replicas with handles above `after`, in ascending order and
  // without their dedup tables.
  virtual std::vector<ReplicaState> List(ChunkHandle after, size_t limit) const = 0;
  // Returns the CRC32C of the replica's first `length` bytes, which must be durable. Blocking.
  virtual absl::StatusOr<uint32_t> PrefixCrc32c(ChunkHandle handle, uint64_t length) = 0;
  // Returns the time index of the replica's durable bytes. Blocking.
  virtual absl::StatusOr<TimeIndex> ReadTimeIndex(ChunkHandle handle) = 0;

  // Builds a replica from data copied from elsewhere, bypassing the journal. It can replace a
  // damaged replica. Nothing is visible until Finish returns OK.
  class Import {
   public:
    virtual ~Import() = default;  // discards the imported data unless Finish succeeded
    virtual absl::Status Write(std::string_view bytes) = 0;
    // Sets the replica's time index. The bytes that it does not cover get an inexact span.
    virtual void SetTimeIndex(TimeIndex index) = 0;
    // Verifies the length and checksum, and makes the replica durable, either sealed or open.
    // Blocking.
    virtual absl::Status Finish(uint64_t length, uint32_t crc32c, uint64_t mtime_ns,
                                const v1::DedupMemory& dedup_table, bool seal) = 0;
  };
  virtual absl::StatusOr<std::unique_ptr<Import>> BeginImport(const ReplicaIdentity& identity,
                                                              Epoch epoch) = 0;

  // Replaces the chunk file of a sealed replica with a compressed one. The swap is transparent to
  // readers, and a crash leaves either the old or the new file.
  class Compression {
   public:
    virtual ~Compression() = default;  // discards the new file unless Finish succeeded
    // Appends the next frame. The caller must write all frames, in order.
    virtual absl::Status Write(CompressedFrame frame) = 0;
    // Appends the encoded word table `words` (word_table.h), syncs the file and reads it back from
    // disk. Returns CHECKSUM_MISMATCH if it does not decompress to the replica's data. Blocking;
    // takes no store lock.
    virtual absl::Status Verify(std::string_view words) = 0;
    // Swaps the compressed file in for the uncompressed one. Blocking.
    virtual absl::Status Finish() = 0;
  };
  // Removes and returns the oldest entry of a queue of the replicas that were sealed, or imported
  // as sealed. It is only a hint: the queue is bounded, and the replica may be gone.
  virtual std::optional<ChunkHandle> TakeNewlySealed() { return std::nullopt; }
  // Starts compressing a replica. Returns INVALID if it is not sealed or is already compressed.
  virtual absl::StatusOr<std::unique_ptr<Compression>> BeginCompression(ChunkHandle handle) {
    return MakeError(v1::NOT_SUPPORTED, "this store has no disk");
  }
  // Opens a replica for reading by frame. Returns null if it is not compressed or its frames cannot
  // be read.
  virtual std::unique_ptr<StoredFrames> OpenFrames(ChunkHandle handle) const { return nullptr; }

  struct Usage {
    uint64_t total_bytes = 0;                         // size of the underlying filesystem
    uint64_t available_bytes = 0;                     // free space, excluding the reserved space
    uint64_t total_inodes = 0, available_inodes = 0;  // as in DiskState; only for a single disk
    uint64_t chunks = 0;
    uint64_t highest_handle = 0;  // highest handle ever stored
    // Durable data that is in memory and not yet in chunk files. With several disks this is the
    // maximum, which shows whether all of them keep up.
    uint64_t unapplied_bytes = 0;
    // The size on disk and the uncompressed size of the compressed replicas.
    uint64_t compressed_bytes = 0, plain_bytes = 0;
    uint64_t uses = 0;  // I/O counter, incremented by reads and commits
  };
  virtual Usage usage() const = 0;
  // Returns true if the disk that holds this replica has not responded for several seconds. For an
  // unknown handle, checks the disk that would get the request. Operations on such a disk may block
  // forever.
  virtual bool IsStalled(ChunkHandle /*handle*/) const { return false; }
  // Returns the DiskState::id of the directory that holds this replica, or 0 if the replica is
  // unknown or there is only one directory.
  virtual uint64_t DiskOf(ChunkHandle /*handle*/) const { return 0; }
  // Returns the state of every directory that the store was opened with, in that order.
  virtual std::vector<DiskState> disks() const { return {}; }

  // Makes the journal of the directory with this DiskState::id continue at `position` or later.
  virtual void SkipTo(uint64_t /*disk_id*/, uint64_t /*position*/) {}

  // Sets the directories to drain, by DiskState::id. Their replicas move to the other directories
  // in the background, and they get no new replicas. All directories that are not listed return to
  // normal use.
  virtual void DrainDisks(std::span<const uint64_t> ids) {}

  // Starts a new scrub pass on every directory, at the maximum allowed rate.
  virtual void ScrubNow() {}
  // Reads the whole replica from disk, verifies it, and returns its durable length. Blocking.
  // Returns the errors of Read, or INPUT_OUTPUT on a disk read error.
  virtual absl::StatusOr<uint64_t> Verify(ChunkHandle handle) {
    return MakeError(v1::NOT_SUPPORTED, "this store has no disk");
  }
  // Changes the scrub period and rate limit; see ScrubOptions.
  virtual void SetScrubRate(Duration period, uint64_t bytes_per_second) {}
};

}  // namespace appendfs
