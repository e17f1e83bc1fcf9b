#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/c/include/appendfs.h"
#include "client/follow/log_follower.h"
#include "common/status.h"

namespace appendfs::c {

// Stores the first failure among the appends of one handle until it is reported. Each handle of a
// file has its own, so that each user learns whether its own records were stored. Thread-safe.
class FirstFailure {
 public:
  void Record(const absl::Status& outcome) {
    // A spooled record is only late, and must not hide a later record that is lost.
    if (HasReason(outcome, v1::SPOOLED)) return;
    absl::MutexLock lock(&mutex_);
    first_.Update(outcome);
  }
  absl::Status Take() {
    absl::MutexLock lock(&mutex_);
    return std::exchange(first_, absl::OkStatus());
  }

 private:
  absl::Mutex mutex_;
  absl::Status first_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::c

// The definitions of the opaque handles in appendfs.h. Each keeps its connection alive.

struct appendfs_client {
  std::shared_ptr<appendfs::Client> client;
};

struct appendfs_file {
  std::shared_ptr<appendfs::Client> client;  // declared first, so that it outlives `file`
  std::shared_ptr<appendfs::File> file;
  std::string path;  // the path passed to appendfs_open, for error messages
  int access = 0;    // O_RDONLY, O_WRONLY or O_RDWR
  // Flags the loss of this handle's lock. The handle's address is the lock owner at the master.
  std::shared_ptr<appendfs::LockUser> lock_user;
  std::shared_ptr<appendfs::c::FirstFailure> failure =
      std::make_shared<appendfs::c::FirstFailure>();
  // The last call that waited for this handle's records has timed out, and none were added since.
  std::atomic<bool> has_timed_out = false;

  // CheckReading and CheckAppending return EBADF if the file was not opened for that access.
  // CheckAppending also returns EIO after the lock was lost, and EINTR after this thread's
  // interruption has fired.
  absl::Status CheckReading() const;
  absl::Status CheckAppending() const;
  // Waits until all records queued through any handle of the file have completed. Errors:
  // INTERRUPTED, and SPOOLED or IN_DOUBT if some are still pending after the timeout.
  absl::Status AwaitQueued() const;
};

struct appendfs_follower {
  std::shared_ptr<appendfs::Client> client;
  // Exactly one of these is set: `reader` follows a file, and `by_name` follows names.
  std::unique_ptr<appendfs::RecordReader> reader;
  std::unique_ptr<appendfs::LogFollower> by_name;
  std::string record, path;                      // the last record returned, and its log
  std::string cursor;                            // the last result of appendfs_cursor
  uint64_t gaps = 0;                             // see appendfs_gaps
  std::map<uint64_t, std::string> gap_messages;  // the latest, by number
};

struct appendfs_directory {
  std::shared_ptr<appendfs::Client> client;
  std::string path;
  appendfs::InodeId inode;
  std::deque<appendfs::DirectoryEntry> entries;  // entries fetched but not yet returned
  std::string last;                              // the last name returned
  bool end = false;                              // no entries follow `entries`
};
