#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "client/follow/log_finder.h"
#include "client/follow/lost_name_feed.h"
#include "client/follow/path_follower.h"
#include "client/follow/path_pattern.h"
#include "client/follow/target_walk.h"

namespace appendfs {

// Decides which logs a follower's targets select, and under which path each is read. A log is
// selected if its current file has a matching name, or has had one since the follower's start.
// Not thread-safe.
class LogSet {
 public:
  LogSet(FollowContext& context, std::vector<FollowTarget> targets);

  // Errors: as for LogFollower::Create.
  absl::Status Resume(std::string_view cursor);
  absl::StatusOr<std::string> Cursor();

  // In the order of the targets and their matches. Update deletes unused ones that are not ready.
  const std::vector<PathFollower*>& paths() const { return order_; }
  bool may_get_paths() const;

  // Finds the new logs and files. Returns true if it should be called again.
  // A call that fails misses nothing.
  // `lag` is as in LostNameFeed::IsOutdated.
  absl::StatusOr<bool> Update(std::optional<Duration> lag);
  void Retire(FollowedLog& log) { finder_.Retire(log); }
  // See LogFollower::AddRenamed.
  absl::Status AddRenamed(const std::string& path, InodeId directory, const FileStatus& file);

 private:
  struct Scope {
    NameScope names;
    size_t target = 0;
  };
  struct StampedMatch {
    PathMatch match;
    size_t target = 0;
  };
  struct RotatedMatch {
    ReaderKey log;
    bool is_matched = false;  // in this round
  };
  // What one Update has found.
  struct Round {
    std::multimap<InodeId, Scope> scopes;  // by directory
    std::vector<StampedMatch> stamped;     // the matches whose names end in a rotation's time stamp
    std::set<InodeId> directories;         // those that have selected names
    std::vector<std::pair<size_t, FormerScope>> former;  // each with its target
    std::set<InodeId> departed;                          // see FormerScope
    std::set<InodeId> visited;                           // all that the feed has to remember
    absl::flat_hash_set<const PathFollower*> matched;
    std::map<std::pair<InodeId, std::string>, PathFollower*> named;  // after following symlinks

    std::vector<NameScope> Scopes() const {
      std::vector<NameScope> all;
      for (const auto& [directory, scope] : scopes) all.push_back(scope.names);
      return all;
    }
  };

  PathFollower& AddPath(size_t target, const std::string& path);
  // Returns the followed path from which `path` may have been rotated, or null.
  PathFollower* FindBase(const std::string& path) const;
  PathFollower::Role RoleOf(const std::string& path) const;
  bool IsIncluded(const std::string& path) const;

  absl::StatusOr<std::vector<PathMatch>> FindMatches(size_t target, Round& round);
  absl::Status Expand(size_t target, Round& round);
  absl::Status Locate(PathFollower& path);
  // Puts the paths with rotated names before the path of their log, oldest first.
  void OrderByAge();

  // Adds the matching paths that have no file at the start, but a history.
  absl::Status AddVacantPaths(const Round& round);
  void CollectDirectories(Round& round) const;
  // Adds the names and the logs to which a target has led through a lost directory or symlink.
  absl::Status AddFormerScopes(Round& round);
  void AddFormerFile(size_t target, const FormerScope& scope, const DirectoryEntry& entry);
  // At the first start: reports those of them that have lines of the time range.
  absl::Status ReportFormerGaps(const Round& round);
  absl::Status ReadLostNames(const Round& round);
  // Returns the path for a name in a directory, which is added if a pattern selects it, or null.
  PathFollower* SelectName(const Round& round, InodeId directory, const std::string& name);

  // Gives the file that has the path to the reader of its log.
  absl::Status Claim(PathFollower& path);
  absl::Status ClaimFile(PathFollower& path, const FileStatus& file);
  void TakeOver(PathFollower& path, FollowedLog& log);
  absl::Status ClaimAll(bool has_own_role);
  // Adds the logs that seem to have had the path, if the lost names cannot show them.
  absl::Status GuessFormerLogs(PathFollower& path, const FollowedLog* current);
  absl::Status ClaimStamped(const Round& round);
  // Gives a rotated file to the reader of its log. Returns false if that log is not selected.
  absl::StatusOr<bool> AddRotated(size_t target, const std::string& path, const FileStatus& file);
  // Returns true if AddRotated has taken the file before, and notes that it is still matched.
  bool KeepRotated(InodeId file);
  void EndRound(const Round& round);

  FollowContext& context_;
  const std::vector<FollowTarget> targets_;
  LostNameFeed feed_;
  LogFinder finder_;
  std::map<std::string, std::unique_ptr<PathFollower>, std::less<>> paths_;
  std::vector<PathFollower*> order_;
  absl::flat_hash_map<InodeId, RotatedMatch> rotated_;
  absl::flat_hash_set<const FollowedLog*> matched_;  // in this round
  std::set<InodeId> covered_;    // during the first start; see LogFinder::AddHistories
  InodeId newest_;               // the highest inode number that an earlier round has seen
  bool is_starting_ = true;      // there is no cursor, and no round has ended
  bool has_old_cursor_ = false;  // until the first round ends: the cursor may be of release 0.3.0
};

}  // namespace appendfs
