#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "fuse/files/handle_journal.h"
#include "fuse/files/inode_write_state.h"
#include "fuse/files/line_buffer.h"
#include "fuse/files/write_position.h"

namespace appendfs::fuse {

// The kind of write access that open(2) gave to a handle. The values are stored in shared memory.
enum class WriteAccess {
  kNone,       // opened read-only
  kAppend,     // opened with O_APPEND
  kExisting,   // opened without O_APPEND
  kFromEmpty,  // opened without O_APPEND, and this open created the file or found it empty
};

// Where a record must be to count as stored: on two servers, or in the mount's spool on the local
// disk.
enum class DurabilityLevel { kOnServers, kInSpool };

// One open file description. Implements write(2), fsync(2) and close(2) for an append-only file,
// and decides which calls report a writeback error.
//
// WritePosition determines the meaning of a write without O_APPEND; a gap is filled with zeros. If
// a record is lost after its write(2) has returned, the error is reported by the handle's next
// write, by every close(2) of one of its descriptors, and by the next fsync, which clears it. A
// close does not clear it, because the descriptor may be a duplicate or inherited, and its owner
// may ignore the result. Other handles of the file get the error from their own next fsync.
//
// The kernel splits a large write(2) or a long writev(2) into parts. If a later part fails, the
// program sees a short write without an error, and writes the rest again. If that would be wrong,
// because earlier data was lost or the part may already be in the file, the error is repeated by
// the next write, fsync or close, unless the program has certainly seen it.
//
// Thread-safe. Callbacks run on the caller's thread or on a client library thread. They must not
// block, and may run before the call returns. A reply can make the kernel release the handle, so
// callers must hold a shared_ptr to it. The handle can be destroyed while records are in flight,
// although close normally waits for them. Their failures are then reported only to the file's other
// handles.
class FileHandle : public std::enable_shared_from_this<FileHandle> {
 public:
  using Written = absl::AnyInvocable<void(absl::StatusOr<size_t>) &&>;
  using Done = absl::AnyInvocable<void(absl::Status) &&>;

  // With `journal`, the handle keeps its state there, and starts from the state that it finds.
  FileHandle(std::shared_ptr<File> file, WriteAccess access,
             std::shared_ptr<InodeWriteState> write_state,
             std::optional<HandleJournal> journal = std::nullopt);
  ~FileHandle();

  struct WriteMode {
    bool append = false;   // O_APPEND is currently set (fcntl can change it)
    bool durable = false;  // reply only when the record is durable
    bool spooled = false;  // the mount has an active spool
    DurabilityLevel durability = DurabilityLevel::kOnServers;
    // Returns true if the request is known to be all of the program's call. It is called only
    // after a failure. Null means true.
    std::function<bool()> is_whole_call = nullptr;
    // With the option `lines`, the limit on all remainders of the mount. If 0, the record ends with
    // this write.
    uint64_t max_held_bytes = 0;
    uint64_t owner = 0;  // the lock owner of the writing process
  };
  // Copies `bytes` and queues them as one record. Calls `done` with the number of bytes accepted,
  // which is smaller if the record would exceed the maximum size, or with IN_DOUBT if this thread
  // is interrupted before a queued record has reached the spool. Without a spool, the reply also
  // waits for durability whenever the append may well fail (MayAckEarly). Blocks while the client's
  // queue and the spool are full.
  void Write(uint64_t offset, std::string_view bytes, WriteMode mode, Written done);

  // Queues the bytes that the option `lines` has held back, or with `owner`, only if that process
  // has written last. Failures become writeback errors. Blocks while the client's queue is full.
  void QueueRemainder(std::optional<uint64_t> owner = std::nullopt);

  // Reports the failure of a record that an earlier daemon had accepted through this handle.
  void OnLost(const absl::Status& why) { state_->Lose(why); }
  // Records the size that lseek(2) with SEEK_END is about to return. A write there is an append.
  void OnEndReported(uint64_t size);
  // Implements ftruncate(2). Succeeds if the file already has this size. Extends the file with
  // zeros if it is empty or was written entirely through this handle. Otherwise returns
  // NOT_PERMITTED. Blocks.
  absl::Status SetSize(uint64_t size);
  // Implement fsync(2) and close(2). They call `done` when all earlier writes have completed. If
  // this thread is interrupted first, the result is IN_DOUBT if any of the data was sent. SPOOLED
  // means that some data is not yet on two servers, but will be delivered from the spool.
  void Sync(Done done, DurabilityLevel durability = DurabilityLevel::kOnServers);
  void Close(Done done, DurabilityLevel durability = DurabilityLevel::kOnServers);
  File& file() const { return *file_; }
  // Returns the inode that programs see.
  InodeId inode() const { return log_node_ ? log_node_ : file_->inode(); }
  // Marks a handle that was opened through the log node of the rotated file `inode`. file() is then
  // a later file of the log, whose offsets are not the program's. Call it before the reply.
  void SetOpenedThroughLog(InodeId inode) { log_node_ = inode; }
  bool is_through_log() const { return static_cast<bool>(log_node_); }
  // Returns the number that stands for the handle's file in calls to the client. It differs from
  // inode() for a file that was opened during an outage (OfflineAccess::NumberOf).
  InodeId target() const { return target_; }
  // Call it before the reply to the open. `is_read_unchecked` means that the kernel has allowed
  // reads on a guess.
  void SetOpenedOffline(InodeId target, bool is_read_unchecked) {
    target_ = target;
    is_read_unchecked_ = is_read_unchecked;
  }
  bool is_read_unchecked() const { return is_read_unchecked_; }
  void OnReadChecked() { is_read_unchecked_ = false; }
  WriteAccess access() const { return access_; }
  const std::optional<HandleJournal>& journal() const { return state_->journal; }
  // Marks a handle of a final file whose reads fill the kernel's page cache. Call it before the
  // reply to the open.
  void UsePageCache(uint64_t final_size) { cached_size_ = final_size; }
  // Returns the file's final size if the handle uses the page cache.
  std::optional<uint64_t> cached_size() const { return cached_size_; }

  // --- Locks ---------------------------------------------------------------
  // The client marks this object when a lock taken through the handle is lost. All reads and writes
  // through the handle then fail with INPUT_OUTPUT.
  const std::shared_ptr<LockUser>& lock_user() const { return lock_user_; }
  absl::Status CheckLocks() const;
  // Records that the lock's owner may hold a lock that must be released with the handle.
  void TrackLock(const FileLock& lock);
  // Called when a process closes the file, which releases its record locks. Locks that it takes
  // later through other handles must not be released with this one.
  void ForgetRecordLocks(uint64_t owner);
  // Returns the owner of this handle's flock(2): `id`, which no other handle ever has, unless an
  // earlier daemon has chosen another. The kernel's owner is an address, which the next open file
  // may get before this one is released.
  uint64_t FlockOwner(uint64_t id) const;
  bool TracksLock(const FileLock& lock) const;
  // Returns a lock covering the whole file for each tracked owner.
  std::vector<FileLock> TrackedLocks() const;

  // Maximum number of zeros that a write past the end can add.
  static constexpr uint64_t kMaxGapBytes = 1ull << 30;

 private:
  // Returns true if a record of this size is likely to be stored, so that write(2) may return
  // early. The first write after a close(2) of the same open file always waits: for `echo line >>
  // log`, a shell duplicates the descriptor, closes the original, writes, and ignores the result of
  // the final close.
  bool MayAckEarly(uint64_t bytes);

  // The handle's write position and errors. Shared with the records in flight, so it can outlive
  // the handle.
  struct State {
    State(WritePosition position, std::shared_ptr<InodeWriteState> write_state,
          std::optional<HandleJournal> journal)
        : write_state(std::move(write_state)),
          journal(journal),
          position(position),
          errors_reported(this->write_state->errors.count()) {}

    const std::shared_ptr<InodeWriteState> write_state;
    const std::optional<HandleJournal> journal;
    absl::Mutex mutex;
    WritePosition position ABSL_GUARDED_BY(mutex);
    LineBuffer lines ABSL_GUARDED_BY(mutex);
    // Writeback errors of this handle. `for_write` is cleared when the next write reports it, and
    // both are cleared by the next fsync.
    absl::Status for_write ABSL_GUARDED_BY(mutex);
    absl::Status for_close ABSL_GUARDED_BY(mutex);
    // The number of the inode's writeback errors that predate this handle or that its fsync has
    // reported.
    uint64_t errors_reported ABSL_GUARDED_BY(mutex);
    // The last write has failed, which ends a call. So the next write is the first part of one.
    bool is_between_calls ABSL_GUARDED_BY(mutex) = false;

    // Lose handles the failure of a record after its write(2) has returned. Refuse handles a
    // failure that the write(2) reports itself.
    void Lose(const absl::Status& why) ABSL_LOCKS_EXCLUDED(mutex);
    void Refuse(uint64_t offset, uint64_t size) ABSL_LOCKS_EXCLUDED(mutex);
    // Undoes the effect on `lines` of a write that has failed. `before` was acknowledged earlier.
    void RestoreRemainder(LineBuffer::Remainder before, const absl::Status& why)
        ABSL_LOCKS_EXCLUDED(mutex);
    absl::Status TakeForWrite() ABSL_LOCKS_EXCLUDED(mutex);
    // Called at the start of each write. Returns true if it is certainly the first part of a call.
    bool BeginWrite() ABSL_LOCKS_EXCLUDED(mutex);
    // Calls `done` with the error of a write, and keeps the error for the next call if a short
    // count may hide it. FailQueued does so only if the record may still reach the file.
    void Fail(const absl::Status& why, const WriteMode& mode, Written done)
        ABSL_LOCKS_EXCLUDED(mutex);
    void FailQueued(const absl::Status& why, const WriteMode& mode, Written done)
        ABSL_LOCKS_EXCLUDED(mutex);
    absl::Status TakeForSync() ABSL_LOCKS_EXCLUDED(mutex);
    absl::Status ForClose() ABSL_LOCKS_EXCLUDED(mutex);
    // Erases the reported errors from the journal. Until the reply, a replayed request needs them.
    void AfterErrorReply() ABSL_LOCKS_EXCLUDED(mutex);
  };

  uint64_t MaxRemainder() const;
  // Returns the part of a write that fits into one record.
  std::string_view Truncate(std::string_view bytes, const WriteMode& mode) const;
  // Moves the unfinished line at the end of `bytes` to the remainder. Returns the length of the
  // part before it, and sets `before` to the previous remainder.
  size_t HoldRemainder(std::string_view bytes, const WriteMode& mode, LineBuffer::Remainder& before)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);
  // Answers the current request, whose record an earlier daemon has already queued.
  void ResumeWrite(uint64_t offset, size_t size, WriteMode mode, Written done);
  // Returns the end of the file as the program that writes at `offset` may have learned it.
  uint64_t KnownEndFor(uint64_t offset) const;
  // Returns the file's true size if the meaning of a write at `offset` depends on it, and blocks in
  // that case. Otherwise returns nullopt.
  absl::StatusOr<std::optional<uint64_t>> QueryEndFor(uint64_t offset);
  // Queues the record. Returns the result to reply with now, or nullopt if `done` was consumed and
  // will be called when the record is durable. `end` is the result of QueryEndFor.
  std::optional<absl::StatusOr<size_t>> Queue(uint64_t offset, std::string_view bytes,
                                              WriteMode mode, std::optional<uint64_t> end,
                                              Written& done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);
  // Waits asynchronously for the queued records, then calls `done` with the status that
  // `make_result` derives from their result.
  using MakeResult = absl::Status (*)(State&, absl::Status stored);
  void AwaitQueue(MakeResult make_result, DurabilityLevel durability, Done done);
  // Queues zeros for [from, to). Failures become writeback errors.
  void FillGap(uint64_t from, uint64_t to) ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);

  const std::shared_ptr<File> file_;
  const WriteAccess access_;
  InodeId target_, log_node_;  // constant once the kernel knows the handle
  std::atomic<bool> is_read_unchecked_ = false;
  const std::shared_ptr<State> state_;
  std::optional<uint64_t> cached_size_;     // constant once the kernel knows the handle
  std::atomic<uint64_t> reported_end_ = 0;  // see OnEndReported
  std::atomic<bool> has_sought_ = false;    // an end was reported since the last write
  // A descriptor was closed, so later use is through a duplicate.
  std::atomic<bool> is_duplicated_ = false;
  std::atomic<bool> closed_ = false;      // a descriptor was closed since the last write
  std::atomic<bool> uses_lines_ = false;  // there may be a remainder
  const std::shared_ptr<LockUser> lock_user_;
  mutable absl::Mutex locks_mutex_;
  HandleJournal::LockOwners lock_owners_ ABSL_GUARDED_BY(locks_mutex_);
  absl::Mutex order_;  // held while the records of one write are queued
};

// Blocks until all records already queued on `file` have completed, or this thread is interrupted.
// Returns SPOOLED if records are still in the spool after the mount's timeout.
absl::Status WaitForQueue(File& file, DurabilityLevel durability = DurabilityLevel::kOnServers);
// Reads with read-your-writes consistency: the result includes everything written through this
// mount. Returns SPOOLED if the requested data is still in the spool.
absl::StatusOr<Buffer> ReadAfterQueue(File& file, FileOffset offset, uint64_t length);

}  // namespace appendfs::fuse
