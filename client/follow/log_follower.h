#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/follow/follow_options.h"
#include "client/follow/path_follower.h"
#include "client/follow/path_pattern.h"

namespace appendfs {

// Follows a set of logs, as `tail -F` does, on the caller's thread (docs/design/following.md). Each
// record of each file is returned once, under whatever names the file has had. All records that one
// file is known to have come before those of the next, so the lines of one write stay together.
// The command, the libraries and the web console share this class. Not thread-safe, and the client
// must outlive it.
class LogFollower {
 public:
  struct Target {
    std::string path;
    enum class Kind {
      kPath,     // it need not exist
      kPattern,  // see ExpandPattern; new matches are followed from their beginning
      kTree,     // see ListTree
      kTrees,    // a tree for each match of a pattern
    } kind = Kind::kPath;
  };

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
  absl::StatusOr<std::string> Cursor();
  // Returns the offset of the next record in the file that has the first path, or 0.
  FileOffset position() const;
  // Returns true if all logs have failed, and no more can appear.
  bool has_ended() const;

 private:
  struct Log {
    std::unique_ptr<PathFollower> follower;
    size_t target = 0;
    bool is_ready = false, has_failed = false;
    bool has_update = false;  // it has changed while it was ready
    uint64_t matched_in = 0;  // the last expansion that has found its path or a rotated name
  };

  // A new match with a rotated name. Unless it turns out to have had its log's path, it is a log of
  // its own, such as "web-2" beside "web".
  struct Candidate {
    size_t target = 0;
    std::string path;
    InodeId inode;
  };

  LogFollower(Client& client, std::vector<Target> targets, FollowOptions options);

  absl::Status Resume(std::string_view text);
  Log& AddLog(size_t target, const std::string& path, std::optional<FollowCursor::Log> saved);
  Log& AddMatch(size_t target, const std::string& path);
  absl::StatusOr<std::vector<PathMatch>> FindMatches(const Target& target);
  absl::Status Expand(size_t target);
  absl::Status CheckPaths();
  // Returns the log that was rotated to `path`, if it is followed or among `matches`.
  std::optional<std::string> FindRotatedLog(const std::string& path,
                                            const std::vector<std::string_view>& matches) const;
  void ApplyChanges(const ChangeWatcher::Changes& changes);
  absl::Status UpdateNames();
  absl::Status UpdateSizes();
  // Waits for changes, and finds the logs with records. If `catches_up`, it misses none.
  absl::Status Update(Duration wait, bool catches_up);
  // Returns OK for the errors that the caller should not see yet.
  absl::Status Tolerate(const absl::Status& status);
  absl::Status Fail(Log& log, const absl::Status& status);
  void MarkReady(Log& log);

  const std::vector<Target> targets_;
  const FollowOptions options_;
  const SystemClock clock_{};
  const std::shared_ptr<ChangeWatcher> watcher_;
  NameCache names_;
  PathFollower::Shared shared_;

  std::map<std::string, Log, std::less<>> logs_;  // by path
  std::vector<Log*> order_;                       // in the order of the targets and their matches
  std::deque<Log*> ready_;                        // the logs that may have records
  std::vector<bool> is_expanded_;  // by target: its later matches are read from their beginning
  uint64_t expansions_ = 0;
  std::deque<Candidate> candidates_;
  InodeId newest_;  // the highest inode number that an earlier expansion has seen
  Duration next_name_update_{}, next_idle_check_{};
  std::optional<Duration> failing_since_;
};

// Returns true if following should go on after this error, which an outage has caused.
bool IsTemporarilyUnavailable(const absl::Status& status);

}  // namespace appendfs
