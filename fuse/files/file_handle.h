#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "client/queued_file.h"
#include "fuse/files/handle_journal.h"
#include "fuse/files/inode_write_state.h"
#include "fuse/files/write_core.h"
#include "fuse/kernel/sealed_node.h"

namespace appendfs::fuse {

// The kind of write access that open(2) gave to a handle. The values are stored in shared memory.
enum class WriteAccess {
  kNone,       // opened read-only
  kAppend,     // opened with O_APPEND
  kExisting,   // opened without O_APPEND
  kFromEmpty,  // opened without O_APPEND, and this open created the file or found it empty
};

// One open file description. Implements write(2), fsync(2) and close(2) for an append-only file,
// as the driver of a WriteCore: it queues the core's records, saves its state and waits.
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
  // The file of a writable handle must be a QueuedFile.
  FileHandle(std::shared_ptr<File> file, WriteAccess access,
             std::shared_ptr<InodeWriteState> write_state,
             std::optional<HandleJournal> journal = std::nullopt);
  ~FileHandle();

  using WriteMode = fuse::WriteMode;
  // Copies `bytes` and queues them as one record. Calls `done` with the number of bytes accepted,
  // which is smaller if the record would exceed the maximum size, or with IN_DOUBT if this thread
  // is interrupted before a queued record has reached the spool. Without a spool, the reply also
  // waits for durability whenever the append may well fail (MayAckEarly). Blocks while the client's
  // queue and the spool are full. `context` has the request and its interruption.
  void Write(uint64_t offset, std::string_view bytes, WriteMode mode, Written done,
             WriteContext context = WriteContext::OfLibraryCall());

  // Queues the bytes that the option `lines` has held back, or with `owner`, only if that process
  // has written last. Failures become writeback errors. Blocks while the client's queue is full.
  void QueueRemainder(std::optional<uint64_t> owner = std::nullopt);
  // Returns the thread whose process must see the bytes that are held back, if there is one.
  std::optional<pid_t> RemainderObserver() const;
  bool HasRemainder() const;
  std::string Remainder() const;
  // Returns a number for the line that Remainder belongs to. No other line of this process has
  // it. All records before that line are queued when this returns.
  uint64_t CurrentLine();
  // Returns false if no request on another handle can need these bytes. It takes no lock.
  bool MayHaveWatchedRemainder() const { return keeps_size_uncached_ || synced_line_ != 0; }
  // Marks the bytes that are held back as synced, until they are queued. Returns a number for their
  // line, or 0 if there are none.
  uint64_t MarkRemainderSynced();
  uint64_t synced_line() const { return synced_line_; }
  // Like QueueRemainder, if the bytes still belong to that line.
  void QueueSyncedLine(uint64_t line);

  // Reports the failure of a record that an earlier daemon had accepted through this handle.
  void OnLost(const absl::Status& why);
  // Records the size that lseek(2) with SEEK_END is about to return. A write there is an append.
  void OnEndReported(uint64_t size);
  // Returns and records the result of that seek. A size lacks spooled records, and a write there
  // would be an overwrite, so a handle without O_APPEND gets at least the end of its last write.
  uint64_t SeekToEnd(const FileStatus& status, bool has_spool);
  // Implements ftruncate(2). Succeeds if the file already has this size. Extends the file with
  // zeros if it is empty or was written entirely through this handle. Otherwise returns
  // NOT_PERMITTED. Blocks.
  absl::Status SetSize(uint64_t size);
  // Implement fsync(2) and close(2). They call `done` when all earlier writes have completed. If
  // this thread is interrupted first, the result is IN_DOUBT if any of the data was sent. SPOOLED
  // means that some data is not yet on two servers, but will be delivered from the spool.
  void Sync(Done done, DurabilityLevel durability = DurabilityLevel::kOnServers);
  // Like Sync, for a handle whose remainder is durable by other means.
  void SyncQueued(Done done, DurabilityLevel durability);
  void Close(Done done, DurabilityLevel durability = DurabilityLevel::kOnServers);
  File& file() const { return *file_; }
  // Returns the inode that programs see.
  InodeId inode() const { return log_node_ ? log_node_ : file_->inode(); }
  // Marks a handle of `inode` whose file() is another file of the same log, so that its offsets are
  // not the program's. Call it before the reply.
  void SetOpenedThroughLog(InodeId inode) { log_node_ = inode; }
  bool is_through_log() const { return static_cast<bool>(log_node_); }
  // Marks a handle of a sealed node. Call it before the reply.
  void SetSealed() { is_sealed_ = true; }
  InodeId node() const { return is_sealed_ ? SealedNodeOf(inode()) : inode(); }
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
  const std::optional<HandleJournal>& journal() const { return journal_; }
  // Marks a handle of a final file whose reads fill the kernel's page cache. Call it before the
  // reply to the open.
  void UsePageCache(uint64_t final_size) { cached_size_ = final_size; }
  // Returns the file's final size if the handle uses the page cache.
  std::optional<uint64_t> cached_size() const { return cached_size_; }

  // Records the process that has opened the handle, and whether with O_WRONLY and O_APPEND. Call it
  // before other threads can find the handle.
  void SetOpener(pid_t process, bool is_append_only, uid_t uid) {
    opener_uid_ = uid;
    opener_ = process;
    is_append_only_ = is_append_only;
  }
  pid_t opener() const { return opener_; }
  uid_t opener_uid() const { return opener_uid_; }
  bool is_append_only() const { return is_append_only_; }
  // The thread of the last write, which after a fork is not of the opener. 0 if it is unknown.
  void SetLastWriter(pid_t thread) { last_writer_.store(thread, std::memory_order_relaxed); }
  pid_t last_writer() const { return last_writer_.load(std::memory_order_relaxed); }

  // Whether the handle's last read request was a copy that was refused (fuse/ops/page_fills.h).
  void SetTriesToCopy(bool tries) { tries_to_copy_ = tries; }
  bool tries_to_copy() const { return tries_to_copy_; }
  bool has_grown_since_open() const { return write_state().kernel_size() > size_at_open_; }
  InodeWriteState& write_state() const;

  // --- Locks ---------------------------------------------------------------
  // The client marks this object when a lock taken through the handle is lost. All reads and writes
  // through the handle then fail with INPUT_OUTPUT.
  const std::shared_ptr<LockUser>& lock_user() const { return lock_user_; }
  absl::Status CheckLocks() const;
  // The inode in this handle's locks. Set it before other threads can find the handle.
  InodeId lock_target() const { return lock_target_ ? lock_target_ : target_; }
  void SetLockTarget(InodeId inode) { lock_target_ = inode; }
  // Records that the lock's owner may hold a lock that must be released with the handle.
  void TrackLock(const FileLock& lock);
  // After the release of the handle's only lock, no lock guards what is written through it.
  void OnUnlock(const FileLock& lock);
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

 private:
  // Returns true if a record of this size is likely to be stored, so that write(2) may return
  // early. The first write after a close(2) of the same open file always waits: for `echo line >>
  // log`, a shell duplicates the descriptor, closes the original, writes, and ignores the result of
  // the final close.
  bool MayAckEarly(uint64_t bytes);

  struct State;
  struct PendingWrite;
  // Meets the core's prerequisites and queues the records of a new write. Takes `write.done` if the
  // outcome of the record will end the write.
  absl::Status StartWrite(std::string_view bytes, const WriteContext& context, PendingWrite& write)
      ABSL_LOCKS_EXCLUDED(order_);
  void QueuePlan(WriteCore::Plan& plan, WriteContext context, PendingWrite& write)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);
  // Takes over a write whose record an earlier daemon has queued.
  void ResumeWrite(PendingWrite& write) ABSL_LOCKS_EXCLUDED(order_);
  // Ends a queued write at the time that the core has chosen.
  void AwaitWrite(PendingWrite write, Interruption* interruption);
  FileEnds KnownEnds() const;
  // Waits for the queue, and sets the queried or the rotated size.
  absl::Status QueryEnd(FileEnds& ends);
  // Waits asynchronously for the queued records, then calls `done` with the status that
  // `make_result` derives from their result.
  using MakeResult = absl::Status (*)(State&, absl::Status stored);
  void AwaitQueue(MakeResult make_result, DurabilityLevel durability, Interruption* interruption,
                  Done done);

  // These queue records that no call waits for. Failures become writeback errors.
  void QueueAcknowledged(std::string_view record, std::optional<FileOffset> expected,
                         WriteContext context) ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);
  void QueueHeld(std::string (WriteCore::*take)()) ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);
  void FillGap(WriteCore::Gap gap) ABSL_EXCLUSIVE_LOCKS_REQUIRED(order_);
  // Adds this handle to InodeWriteState::offset_writers, once.
  void KeepSizeUncached();

  const std::shared_ptr<File> file_;
  QueuedFile* const queue_;  // the same object
  const WriteAccess access_;
  const std::optional<HandleJournal> journal_;
  InodeId target_, log_node_, lock_target_;  // constant once the kernel knows the handle
  bool is_sealed_ = false;                   // the same
  pid_t opener_ = 0;
  uid_t opener_uid_ = 0;
  bool is_append_only_ = false;
  std::atomic<pid_t> last_writer_ = 0;
  std::atomic<bool> is_read_unchecked_ = false;
  const std::shared_ptr<State> state_;
  std::optional<uint64_t> cached_size_;  // constant once the kernel knows the handle
  // A descriptor was closed, so later use is through a duplicate.
  std::atomic<bool> is_duplicated_ = false;
  std::atomic<bool> closed_ = false;  // a descriptor was closed since the last write
  std::atomic<bool> keeps_size_uncached_ = false;
  std::atomic<bool> has_locked_ = false;
  std::atomic<bool> tries_to_copy_ = false;
  const uint64_t size_at_open_ = write_state().kernel_size();
  std::atomic<uint64_t> synced_line_ = 0;  // changes only under `order_`
  const std::shared_ptr<LockUser> lock_user_;
  mutable absl::Mutex locks_mutex_;
  HandleJournal::LockOwners lock_owners_ ABSL_GUARDED_BY(locks_mutex_);
  absl::Mutex order_;  // held while the records of one write are queued
  static inline std::atomic<uint64_t> last_line_ = 0;
  uint64_t line_ ABSL_GUARDED_BY(order_) = ++last_line_;
  uint64_t held_request_ ABSL_GUARDED_BY(order_) = 0;  // the last write that has queued no record
};

// Blocks until all records already queued on `file` have completed, or this thread is interrupted.
// After the mount's timeout, returns SPOOLED if they are in the spool, and otherwise TIMED_OUT.
absl::Status WaitForQueue(File& file, DurabilityLevel durability = DurabilityLevel::kOnServers);
// Reads with read-your-writes consistency: the result includes everything written through this
// mount. Returns SPOOLED if the requested data is still in the spool. If it has waited for all
// earlier records, it sets `awaited_end` to a size that includes them.
absl::StatusOr<Buffer> ReadAfterQueue(File& file, FileOffset offset, uint64_t length,
                                      std::optional<uint64_t>* awaited_end = nullptr);

}  // namespace appendfs::fuse
