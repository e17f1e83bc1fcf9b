#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append_types.h"
#include "client/spool/spool_shares.h"
#include "client/spool/spool_types.h"
#include "common/clock.h"
#include "common/executor.h"

namespace appendfs {

class FileSystem;
class SpoolCore;

// The appenders' interface to the spool on the local disk. It stores batches that the cluster does
// not accept, and loads them back for sending. Drives the SpoolCore on one thread, so that callers
// never block on the disk. Thread-safe; holds no lock during callbacks.
class Spool {
 public:
  // The appender of a file. The spool keeps it alive while it has batches of that file.
  class File {
   public:
    virtual ~File() = default;
    // Supplies the next batches to send, in order. Called on the spool's thread.
    virtual void OnLoaded(std::vector<SpooledBatch> batches) = 0;
    // The batches up to `newest` will now survive a power failure.
    virtual void OnDurable(Sequence newest) = 0;
    // The batches up to `newest` need no copy in memory. They were delivered or refused before they
    // were written to the disk.
    virtual void OnReleased(Sequence /*newest*/) {}
    // The spool no longer keeps this many of the file's bytes in memory.
    virtual void OnFreed(uint64_t /*bytes*/) {}
    // The file has no name any more. The appender may call Discard with `why`. Any thread.
    virtual void OnUnlinked(const absl::Status& /*why*/) {}
    virtual OwnRemoval own_removal() const { return {}; }
    // An operator wants the file's records deleted. The appender calls Discard. Any thread.
    virtual void OnDrop() {}
    // A batch of a provisional inode was saved in refused/.
    virtual void OnRefused(uint64_t /*bytes*/) {}
    // The disk has lost this batch, so it will never be loaded.
    virtual void OnLost(Sequence sequence, uint64_t bytes, const absl::Status& why) = 0;
  };
  using Options = SpoolOptions;
  struct Hooks {
    // Creates the appender for a file with batches left by an earlier client.
    std::function<std::shared_ptr<File>(const RecoveredSpoolFile&)> make_file;
    // Called with the number of bytes that no longer need to be kept in memory.
    std::function<void(uint64_t)> release;
    // Returns the path of a file that batches were put for; empty if it is unknown. Optional.
    std::function<std::string(InodeId)> path_of = nullptr;
  };

  static absl::StatusOr<std::unique_ptr<Spool>> Open(FileSystem& disk, const Clock& clock,
                                                     Executor& thread, std::string directory,
                                                     Options options);
  ~Spool();

  // Starts delivering the batches that an earlier client left. Call it before any Put.
  void Begin(Hooks hooks);
  // No callback runs after this, once the spool's thread has ended.
  void Stop();

  // Decides whether a writer may queue a record. Records that were accepted earlier are stored even
  // beyond the limit. The batches of a provisional inode cannot be delivered from memory, so only
  // as many may be unwritten as the reserve file could take.
  SpoolBudget::Admission Admit(InodeId inode, SpoolBudget::Write write);
  bool is_full() const;
  // Returns true if the disk works and has space, and at most `max_logs` have batches.
  bool HasSpareCapacity(size_t max_logs) const;
  // Stores batches, which must be in file order. `urgent` means that a caller is waiting for them
  // to become durable. `lock_session` is set if they were written under an exclusive lock.
  void Put(InodeId inode, std::shared_ptr<File> file, std::vector<SpooledBatch> batches,
           bool urgent, ClientId lock_session = ClientId());
  // Records that this batch was appended (`refusal` is OK) or can never be. All earlier batches of
  // the file must be done too.
  void Done(InodeId inode, Sequence sequence, uint64_t bytes, const absl::Status& refusal);
  // See the methods of the same names in SpoolCore. `file` is the appender of `to`.
  void Move(InodeId from, InodeId to, std::shared_ptr<File> file, Sequence base);
  void RefuseAll(InodeId inode, const absl::Status& why);
  void KeepReserve();
  void SetResolving(bool is_resolving);
  // Like RefuseAll, for the batches up to `through`, which must be durable. Waits for one step of
  // the spool's thread, and returns true if they are all in refused/ by then.
  bool RefuseThrough(InodeId inode, Sequence through, const absl::Status& why);
  // Takes back the batches up to `through`, which their appender has abandoned. They are saved in
  // refused/, or deleted if `refusal` is OK.
  void Discard(InodeId inode, Sequence through, const absl::Status& refusal);
  // Calls File::OnUnlinked, if the file has batches.
  void OnUnlinked(InodeId inode, const absl::Status& why);
  OwnRemoval OwnRemovalOf(InodeId inode) const;
  // See SpoolCore::FindBacklogs. Waits for the spool's thread.
  absl::StatusOr<std::vector<SpoolBacklog>> FindBacklogs(const std::string& file);
  // Deletes all records of these logs, and waits until no file in the directory contains them.
  // Sets their `records` and `bytes` to what was deleted, because writers may have added more.
  absl::Status Drop(std::vector<SpoolBacklog>& logs, Duration timeout);
  // Saves the path of a log that has an unfinished line, for `spool ls` and for refused/.
  void SavePath(InodeId log);
  // Measures the directory and the disk again, because others may have changed them.
  void Recount();
  // Leaves a note in refused/ that so many records are sent again under a new session. Blocks.
  void NoteDuplicates(uint64_t records);
  // Writes pending batches now, because a caller is waiting for them to become durable.
  void Expedite();

  SpoolContents GetContents() const;
  struct Shipped {
    uint64_t bytes = 0;       // bytes delivered since Open
    uint64_t per_second = 0;  // delivery rate in bytes/s over the last few seconds
  };
  Shipped GetShipped() const;
  // Returns the number of records that an earlier client may or may not have sent.
  uint64_t records_in_doubt() const { return records_in_doubt_; }
  bool empty() const;
  // Returns true if the spool has held any batch since Open.
  bool was_used() const;
  // Waits until all batches are durable. Returns false on timeout.
  bool AwaitDurable(Duration wait);

 private:
  struct Request {
    InodeId inode;
    std::vector<SpooledBatch> put;
    Sequence done;
    absl::Status refusal;
    InodeId moved_from;  // with `base`, the arguments of Move
    Sequence base;
    ClientId lock_session;
    Sequence discarded;  // with `refusal`, the arguments of Discard
  };
  struct Known {
    std::shared_ptr<File> file;
    int requests = 0;  // requests not yet processed
  };

  Spool(const Clock& clock, Executor& thread, Options options);
  void Wake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Work();
  void DropAndCount(InodeId inode, Sequence through);
  struct CoreOutput;
  void Notify(CoreOutput& output);
  // Drops the appenders of files that have no batches left.
  void DropEmptyFiles(const std::vector<InodeId>& empty);
  void WorkAgain(Duration at);
  std::shared_ptr<File> Find(InodeId inode) const;

  const Clock& clock_;
  Executor& thread_;
  const Options options_;
  std::map<InodeId, SpoolBacklog> dropped_ ABSL_GUARDED_BY(mutex_);  // until Drop returns them
  std::unique_ptr<SpoolCore> core_;  // after Begin, the core is used only on `thread_`
  uint64_t records_in_doubt_ = 0;    // records an earlier client may have sent; set by Open
  Hooks hooks_;                      // the owner's callbacks; constant after Begin

  mutable absl::Mutex mutex_;
  std::vector<Request> requests_ ABSL_GUARDED_BY(mutex_);
  // Bytes passed to Put that the core has not counted yet.
  uint64_t requested_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t requested_provisional_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  SpoolShares shares_ ABSL_GUARDED_BY(mutex_);
  bool urgent_ ABSL_GUARDED_BY(mutex_) = false;
  bool was_used_ ABSL_GUARDED_BY(mutex_) = false;
  bool posted_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  Duration armed_ ABSL_GUARDED_BY(mutex_) = Duration::max();
  absl::flat_hash_map<InodeId, Known> files_ ABSL_GUARDED_BY(mutex_);
  SpoolContents contents_ ABSL_GUARDED_BY(mutex_);
  uint64_t shipped_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // The current rate window: its start time, shipped_bytes_ at that time, and the bytes per second
  // in the previous window.
  Duration rate_since_ ABSL_GUARDED_BY(mutex_){};
  uint64_t rate_from_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t rate_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
