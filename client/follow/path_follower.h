#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/follow/follow_context.h"
#include "client/follow/followed_log.h"
#include "client/follow/rotation_tracker.h"

namespace appendfs {

// The part of a LogFollower for one path: returns the records of all logs that have had the path.
// There are several if logrotate renames the file, or if it is removed and created again. It never
// waits for changes. Not thread-safe.
//
// Writers append to a renamed log until they reopen the path. A record that was committed to an
// older log before another was committed to a newer one is returned first, so the records of each
// writer keep their order.
class PathFollower {
 public:
  // How the name relates to that of another followed path, such as "app.log".
  enum class Role {
    kOwn,
    kNumbered,    // "app.1.log", which may as well be the log of a worker
    kRotated,     // "app.log.1"
    kCompressed,  // "app.log.1.gz"
  };
  // The LogSet's state for the path.
  struct Naming {
    RotationTracker tracker;
    RotationTracker::Location location = {};
    size_t target = 0;
    Role role = Role::kOwn;
    bool is_starting = false;  // its file existed at the follower's first start
    // Set while the earlier files of its logs are still to be added: its current file, which has
    // no inode if there is none.
    std::optional<FileStatus> history_of = {};
    bool is_matched = false, is_denied = false;
  };
  // The LogFollower's state for the path.
  struct Schedule {
    bool is_ready = false;
    bool has_update = false;  // it has changed while it was ready
    bool is_blocked = false;  // its last read has failed because of an outage
  };

  PathFollower(FollowContext& context, std::string path, Naming naming)
      : context_(context), path_(std::move(path)), naming_(std::move(naming)) {}

  const std::string& path() const { return path_; }
  Naming& naming() { return naming_; }
  Schedule& schedule() { return schedule_; }
  const std::vector<FollowedLog*>& logs() const { return logs_; }  // oldest first
  FollowedLog* current() const { return current_; }  // null if the path has none of them
  InodeId current_file() const { return current_file_; }
  bool has_failed() const { return has_failed_; }

  // Takes a log from its owner, if it has one, and puts it before `next` or else at the end.
  void Adopt(FollowedLog& log, const FollowedLog* next = nullptr);
  void Release(FollowedLog& log);

  // These record what the path leads to, and report changes as events.
  void OnFile(FollowedLog& log, InodeId file);
  void OnOtherFile();  // one that another path reads, or that has just been removed
  void OnMissing(FollowEvent event);
  void OnUnreadable(InodeId file);
  // Gives the error to FollowOptions::on_failure if it ends this path. Otherwise returns it.
  absl::Status Fail(const absl::Status& status);

  // Returns the next record below the sizes that were known when the previous call returned none.
  absl::StatusOr<std::optional<FollowedRecord>> Read();
  // Closes files at rest, ends the records of idle former logs, and adds the logs that need no more
  // watching to `done`. Returns true if there may be records.
  bool CheckIdleLogs(Duration now, std::vector<FollowedLog*>& done);
  absl::Status Save(std::vector<FollowCursor::Log>& logs);

 private:
  bool IsLive(const FollowedLog* log) const {
    return log == current_ && naming_.role < Role::kRotated;
  }
  void Notify(FollowEvent event) const;
  absl::Status RefreshSizes();

  FollowContext& context_;
  const std::string path_;
  Naming naming_;
  Schedule schedule_;
  std::vector<FollowedLog*> logs_;  // owned by the LogFinder
  FollowedLog* current_ = nullptr;
  InodeId current_file_;
  std::optional<InodeId> refused_;  // the last file for which kUnreadable was reported
  bool is_missing_ = false;         // kMissing or kRenamed was reported, and nothing has appeared
  bool has_had_file_ = false, has_failed_ = false;
  bool is_reading_ = false;  // the sizes stay as they are until Read returns no record
};

}  // namespace appendfs
