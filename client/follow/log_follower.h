#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/follow/follow_options.h"
#include "client/follow/log_set.h"
#include "client/follow/path_pattern.h"

namespace appendfs {

// Follows a set of logs, as `tail -F` does, on the caller's thread (docs/design/following.md). Each
// record of each file is returned once, under whatever names the file has had. All records that one
// file is known to have come before those of the next, so the lines of one write stay together.
// The command, the libraries and the web console share this class. Not thread-safe, and the client
// must outlive it.
class LogFollower {
 public:
  using Target = FollowTarget;

  // Opens the files that exist now. Errors: INVALID for a bad cursor or one that was saved for
  // other targets, WRONG_CLUSTER, and those of the cluster.
  static absl::StatusOr<std::unique_ptr<LogFollower>> Create(Client& client,
                                                             std::vector<Target> targets,
                                                             FollowOptions options);

  // Returns the next record, or nullopt if all logs had been read to their end after `wait`. After
  // an error, the next call continues without a loss.
  absl::StatusOr<std::optional<FollowedRecord>> Next(std::chrono::milliseconds wait);
  // Like Next, but only returns the records that are already known to exist. At first, those are
  // all that existed when Create was called.
  absl::StatusOr<std::optional<FollowedRecord>> NextKnown();

  // Returns the position after the last record that was returned, for FollowOptions::cursor.
  absl::StatusOr<std::string> Cursor() { return logs_.Cursor(); }
  // Also follows a file that logrotate has renamed from `path` before the start, from
  // FollowOptions::find_start on. Not for a follower with a cursor.
  absl::Status AddRenamed(const std::string& path, InodeId directory, const FileStatus& file) {
    return logs_.AddRenamed(path, directory, file);
  }
  // Returns the offset of the next record in the file that has the first path, or 0.
  FileOffset position() const;
  // Returns true if all logs have failed, and no more can appear.
  bool has_ended() const;
  absl::Status CheckInvariants() const;

 private:
  LogFollower(Client& client, std::shared_ptr<ChangeWatcher> watcher, std::vector<Target> targets,
              FollowOptions options);

  absl::Status UpdateNames();
  // Gives the files their sizes, and adds their paths to `changed`.
  absl::Status UpdateSizes(std::set<PathFollower*>& changed);
  // Waits for changes, and finds the logs with records. If `catches_up`, it misses none.
  absl::Status Update(Duration wait, bool catches_up);
  // Opens the files that are new or have grown, before a rotation removes them.
  absl::Status UpdateDuringBacklog();
  void CheckIdleLogs(Duration now);
  // Returns OK for the errors that the caller should not see yet.
  absl::Status Tolerate(const absl::Status& status);
  // Takes an error of an attempt that `began` then, or OK if everything is reachable.
  void TrackOutage(const absl::Status& status, Duration began);
  void MarkReady(PathFollower& path);

  const FollowOptions options_;
  const SystemClock default_clock_{};
  const Clock& clock_ = options_.clock != nullptr ? *options_.clock : default_clock_;
  const std::shared_ptr<ChangeWatcher> watcher_;
  NameCache names_;
  FollowContext context_;
  LogSet logs_;
  std::deque<PathFollower*> ready_;  // the paths that may have records
  bool may_have_changes_ = false;    // so may others; see FollowedLog::TakeChange
  Duration next_name_update_{}, next_idle_check_{}, next_probe_{}, next_backlog_poll_{};
  std::optional<Duration> failing_since_;  // restarts when the caller gets the error
  std::optional<Duration> outage_since_;
  std::optional<Duration> names_current_at_;  // when no change of a name was last waiting
  bool is_outage_reported_ = false;
};

}  // namespace appendfs
