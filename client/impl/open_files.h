#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append/appender.h"
#include "client/appendfs.h"
#include "client/known_size.h"
#include "client/read/reader.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"

namespace appendfs {

// The state of one open file, shared by all its users in this client.
struct FileState {
  InodeId inode;
  InodeId log;  // as in File
  uint64_t log_offset = 0;
  bool is_rotated = false;  // the file had been rotated when it was opened
  // This client created the file, and AppendPredictor has not counted it yet.
  std::atomic<bool> made_here = false;
  // Set if the master reported the file as final when it was opened. It never changes afterwards,
  // so no user of this state can have been admitted as a writer.
  std::optional<uint64_t> final_size;
  std::shared_ptr<KnownSize> known;
  std::shared_ptr<Appender> appender;
  std::shared_ptr<Reader> reader;
};

// Tracks this client's open files and their registration at the master. There is one File per
// inode. It is registered before it is handed out, and released some time after its last user is
// gone and its queue is empty. A release and a registration of the same inode are never reordered.
// Thread-safe.
//
// A lookup or create request may also register the file, so that the following Open needs no
// request.
//
// The master takes a registered file as open for appending, which protects it from a size limit.
// Files that have had only readers for a while are reported as read-only. Files with a writer are
// reported too, because only that lets a rule rotate a log that does not grow.
class OpenFiles {
 public:
  // Callbacks that reach the master and create the per-file objects.
  struct Hooks {
    std::function<absl::StatusOr<v1::FilePlan>(InodeId, uint32_t last_chunks)> open;
    std::function<absl::Status(const std::vector<InodeId>&)> release;
    std::function<absl::Status(const std::vector<InodeId>& read_only,
                               const std::vector<InodeId>& appendable)>
        report_access;
    // `plan` is the master's chunk list from the open, or null.
    std::function<std::shared_ptr<FileState>(InodeId, const v1::FilePlan* plan)> make_state;
    // Calls back when the file's queue is empty.
    std::function<void(FileState&, absl::AnyInvocable<void() &&>)> when_idle;
    std::function<std::shared_ptr<File>(std::shared_ptr<FileState>)> make_file;
  };

  // `executor` runs the releases, which block.
  OpenFiles(Hooks hooks, Executor& executor) : hooks_(std::move(hooks)), executor_(executor) {}

  // How many of a file's last chunks an open requests, unless it is only for appending. Files up to
  // 4 GiB can then be read without the master.
  static constexpr uint32_t kChunksToRead = 64;
  absl::StatusOr<std::shared_ptr<File>> Open(InodeId inode, bool already_registered,
                                             uint32_t last_chunks = kChunksToRead);
  // Like Open, for a user that does not append.
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode) {
    return OpenShared(inode, /*already_registered=*/false, kChunksToRead);
  }
  // Opens a file that an earlier process has registered under the same session.
  std::shared_ptr<File> Adopt(std::shared_ptr<FileState> state);

  // Called by the File's destructor, when its last user is gone.
  void OnFileGone(InodeId inode);

  // BeginRegistering and EndRegistering bracket a request that may register an inode not known in
  // advance, such as a lookup or create. Releases are deferred meanwhile, but only briefly: a
  // release that races with the request just costs the following Open a request of its own. Pass
  // the result to EndRegistering.
  uint64_t BeginRegistering();
  // `registered` is unset if the request registered nothing. `plan` is the master's chunk list, if
  // the response had one. The inode is released if no Open follows within kOpensWithin.
  void EndRegistering(uint64_t begun, InodeId registered, const v1::FilePlan* plan = nullptr);
  static constexpr Duration kOpensWithin = std::chrono::seconds(1);
  // These two bracket a request with OpenRequest.ahead. The first removes the files from `inodes`
  // that the client has registered already.
  void BeginOpeningAhead(std::vector<InodeId>& inodes);
  void EndOpeningAhead(const std::vector<InodeId>& inodes, const v1::FilePlan& response);
  // Releases an inode that a request with a lost response may have registered, unless it is in use.
  void EndUnknown(InodeId inode);

  // Reports the files that have had no writer since the previous call. Call it every few seconds,
  // on the executor.
  void ReportReaders();
  // Reports whether this client appends to the log of a file that it is about to remove. If so,
  // the master treats the file like a log that another client removes. Blocks.
  void ReportBeforeRemoval(const v1::Entry& entry);
  // Returns true if the inode is registered only for users that append to its log, or for their
  // queued records.
  bool HasOnlyWriters(InodeId inode) const;
  // Sets whether a registered inode is a program's temporary file, whose writer is not reported.
  void SetTemporary(InodeId inode, bool is_temporary);
  // Called when the files have been registered again, and so count as open for appending.
  void OnReclaimed();

  // Returns the inodes to register again at a new master. Omits those that are being released,
  // because the release may arrive first and would not be repeated.
  std::vector<InodeId> Registered() const;
  std::shared_ptr<FileState> Find(InodeId inode) const;
  std::vector<std::shared_ptr<FileState>> States() const;
  // Drops all state, and sends no more releases.
  void Stop();

 private:
  struct Slot {
    std::weak_ptr<File> file;
    // The same File, with a count of only those users that may append.
    std::weak_ptr<File> writers;
    bool had_writer = true;  // since the last ReportReaders
    // What the master knows. It is unknown after a report that has failed.
    enum class Reported {
      kNothing,
      kAppendable,
      kUnknown,
      kReadOnly
    } reported = Reported::kNothing;
    bool was_opened_to_append = false;  // since it was last reported as read-only
    bool is_temporary = false;
    bool is_adopted = false;  // an earlier process may have written to it
    std::shared_ptr<FileState> state;
    int unfinished = 0;         // File objects that are in use or still have queued records
    uint64_t reservation = 0;   // nonzero while the inode is pre-registered and awaits Open
    bool busy = false;          // an open or release request for the inode is in flight
    bool releasing = false;     // the request in flight is a release
    bool reregistered = false;  // another request registered the inode while it was `busy`
  };

  absl::StatusOr<std::shared_ptr<File>> OpenShared(InodeId inode, bool already_registered,
                                                   uint32_t last_chunks);
  // Reports those of `candidates` that still have no writer, and the files that have one again.
  void ReportAccess(const std::vector<InodeId>& candidates);
  struct AccessChanges {
    std::vector<InodeId> read_only, appendable;
    bool has_writer = false;  // whether or not the master knows that
  };
  // Returns what the master does not know yet about this client's writers of the file's log.
  AccessChanges FindAccessChanges(const v1::Entry& entry) const;
  void SendReport(const std::vector<InodeId>& read_only, const std::vector<InodeId>& appendable);
  std::shared_ptr<File> MakeFile(Slot& slot) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Reserve(InodeId inode, const v1::FilePlan* plan, Duration time = kOpensWithin)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndReservation(InodeId inode, uint64_t reservation);
  void ReleaseSoon(Duration delay);
  void ReleaseIdle();

  const Hooks hooks_;
  Executor& executor_;

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, Slot> slots_ ABSL_GUARDED_BY(mutex_);
  std::set<InodeId> gone_ ABSL_GUARDED_BY(mutex_);  // inodes to release at the master
  uint64_t releases_ ABSL_GUARDED_BY(mutex_) = 0;   // number of finished release requests
  // For each registering request in flight, the value of releases_ when it started.
  std::multiset<uint64_t> registering_ ABSL_GUARDED_BY(mutex_);
  int deferrals_ ABSL_GUARDED_BY(mutex_) = 0;  // times the next release was deferred
  // A release that finished after the oldest registering request in flight had started.
  struct Released {
    uint64_t number = 0;
    std::set<InodeId> inodes;
  };
  std::deque<Released> released_ ABSL_GUARDED_BY(mutex_);
  uint64_t reservations_ ABSL_GUARDED_BY(mutex_) = 0;
  bool release_posted_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
