#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append_types.h"
#include "client/spool/spool_types.h"
#include "common/clock.h"
#include "common/executor.h"

namespace appendfs {

class FileSystem;
class SpoolCore;

// The local disk as a client's appenders see it: takes what the cluster does not, and gives it
// back to be sent. Drives the SpoolCore on one thread, so that no caller ever waits for the disk.
// Thread-safe; holds no lock when it calls others.
class Spool {
 public:
  // An appender, of which batches may be here. It is kept as long as there are.
  class File {
   public:
    virtual ~File() = default;
    // From the spool's thread. The next ones to be sent, in order.
    virtual void OnLoaded(std::vector<SpooledBatch> batches) = 0;
    // Up to this one, they survive a power failure.
    virtual void OnDurable(Sequence newest) = 0;
    // The disk has lost it: it will not come.
    virtual void OnLost(Sequence sequence, uint64_t bytes, const absl::Status& why) = 0;
  };
  using Options = SpoolOptions;
  struct Hooks {
    // Makes the appender of a file that an earlier client has left something of.
    std::function<std::shared_ptr<File>(const SpoolLeft&)> make_file;
    // So many bytes that were put here need not be in memory any more.
    std::function<void(uint64_t)> release;
    // Returns the path of a file that batches were put for; empty if it is unknown. Optional.
    std::function<std::string(InodeId)> path_of = nullptr;
  };

  static absl::StatusOr<std::unique_ptr<Spool>> Open(FileSystem& disk, const Clock& clock,
                                                     Executor& thread, std::string directory,
                                                     Options options);
  ~Spool();

  // What an earlier client has left is shipped from now on. Before anything is put.
  void Begin(Hooks hooks);
  // No call of others comes after it, if the thread has ended.
  void Stop();

  // Whether more may be written that has to go here. What was accepted by then is put all the same.
  bool HasRoom(uint64_t bytes) const;
  // In the order of the file. `hurry`: somebody waits until they are durable.
  void Put(InodeId inode, std::shared_ptr<File> file, std::vector<SpooledBatch> batches,
           bool hurry);
  // This one is in the file (OK), or no file will take it; so were those before it.
  void Done(InodeId inode, Sequence sequence, uint64_t bytes, const absl::Status& refusal);
  // Counts the files in refused/ again, because an operator may have removed some.
  void RecountRefused();
  // Somebody waits until what was put is durable.
  void Hurry();

  SpoolContents GetContents() const;
  struct Shipped {
    uint64_t bytes = 0;       // since Open
    uint64_t per_second = 0;  // over the last seconds
  };
  Shipped GetShipped() const;
  // Records that an earlier client has sent, or not: nobody knows.
  uint64_t records_in_doubt() const { return records_in_doubt_; }
  bool empty() const;
  // Whether it has held any batch since Open.
  bool was_used() const;
  // False: the disk has not taken all that was put.
  bool AwaitDurable(Duration wait);

 private:
  struct Order {
    InodeId inode;
    std::vector<SpooledBatch> put;
    Sequence done;
    absl::Status refusal;
    uint64_t wall_ns = 0;
  };
  struct Known {
    std::shared_ptr<File> file;
    int orders = 0;  // not carried out
  };

  Spool(const Clock& clock, Executor& thread, Options options);
  void Wake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Work();
  struct Told;
  void Tell(Told& told);
  // Gives memory back but for what lies here above the limit: so all files together exceed that by
  // no more than may be in memory.
  void Release(uint64_t durable_bytes);
  // Nothing of these files waits any more.
  void LetGo(const std::vector<InodeId>& empty);
  void WorkAgain(Duration at);
  std::shared_ptr<File> Find(InodeId inode) const;

  const Clock& clock_;
  Executor& thread_;
  const Options options_;
  std::unique_ptr<SpoolCore> core_;  // the thread's alone, once it has begun
  uint64_t records_in_doubt_ = 0;    // constant after Open
  Hooks hooks_;                      // constant after Begin
  uint64_t owed_bytes_ = 0;          // of memory, not given back yet; the thread's

  mutable absl::Mutex mutex_;
  std::vector<Order> orders_ ABSL_GUARDED_BY(mutex_);
  uint64_t ordered_bytes_ ABSL_GUARDED_BY(mutex_) = 0;  // that the core does not count yet
  uint64_t disk_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool hurry_ ABSL_GUARDED_BY(mutex_) = false;
  bool was_used_ ABSL_GUARDED_BY(mutex_) = false;
  bool posted_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  Duration armed_ ABSL_GUARDED_BY(mutex_) = Duration::max();
  absl::flat_hash_map<InodeId, Known> files_ ABSL_GUARDED_BY(mutex_);
  SpoolContents contents_ ABSL_GUARDED_BY(mutex_);
  uint64_t shipped_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // Over the last seconds: what was shipped since, and how much that was in a second before.
  Duration rate_since_ ABSL_GUARDED_BY(mutex_){};
  uint64_t rate_from_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t rate_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
