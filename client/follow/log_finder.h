#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/follow/log_histories.h"
#include "client/follow/lost_name_feed.h"
#include "client/follow/path_follower.h"
#include "client/follow/path_pattern.h"

namespace appendfs {

// Returns the options for a follower's start. `failure` gets the first error that needs a retry.
inline HistoryOptions HistoryOptionsOf(const FollowOptions& options, absl::Status& failure) {
  return {*options.history, [&failure](const std::string&, const absl::Status& status) {
            if (!HasReason(status, v1::NO_ENTRY)) failure.Update(status);
          }};
}

// Owns the FollowedLogs of a follower, one for each log id, and finds their files by that id. Files
// are only taken from directories that a path of the log has led to, so the modes of directories
// apply. After an error each call can be repeated. Not thread-safe.
class LogFinder {
 public:
  LogFinder(FollowContext& context, LostNameFeed& feed) : context_(context), feed_(feed) {}

  FollowedLog* Find(ReaderKey key) const;
  // Returns the position of a log that was retired, or null.
  const FollowCursor::Position* FindRetired(ReaderKey key) const;
  // Returns the key of the reader that should get `file`.
  ReaderKey KeyOf(const FileStatus& file) const;
  // Returns the log's reader, which is created for `path` if there is none. It continues at `saved`
  // or where it was retired. `is_old` is as in FollowedLog.
  FollowedLog& FindOrAdd(ReaderKey key, PathFollower& path, bool is_old = false,
                         std::vector<FollowCursor::Position> saved = {});
  void Retire(FollowedLog& log);
  // A cursor keeps some ended logs and single files, so that one that returns is not read again.
  void Save(FollowCursor& cursor) const;
  void Resume(const FollowCursor& cursor);

  // Gives a file from a listing to its reader. Returns false if the file is gone.
  absl::StatusOr<bool> AddFile(FollowedLog& log, FileStatus file, FollowedLog::Start start,
                               const std::string& path = "");
  // Reports that a current file may not be read, and watches its mode.
  absl::Status Refuse(PathFollower& path, InodeId file);

  // Takes a rotated file that a pattern matches without its log. Unless it `is_initial`, reports
  // the files that are gone between it and the log's previous match.
  absl::Status CheckPredecessors(const PathMatch& match, const FileStatus& file, bool is_initial);

  // Adds the earlier files for the paths that need their history, and sets their start. Adds all
  // files that it has considered to `covered`.
  absl::Status AddHistories(const std::vector<PathFollower*>& paths, std::set<InodeId>& covered);
  // Finds the files that readers lack, and ends the logs that have no current file. Returns true if
  // the names must be checked again before a log can be ended.
  absl::StatusOr<bool> FindMissingFiles();

 private:
  absl::Status AddHistory(PathFollower& path, const SelectedLog& history);
  // Finds the file of a log that was never rotated. Returns true if it exists.
  absl::StatusOr<bool> FindOnlyFile(FollowedLog& log);
  // Adds the logs that have a current file in the directory to `found`.
  absl::Status FindRotatedFiles(InodeId directory, const std::vector<FollowedLog*>& logs,
                                std::set<FollowedLog*>& found);
  absl::Status End(FollowedLog& log);

  FollowContext& context_;
  LostNameFeed& feed_;
  std::map<ReaderKey, std::unique_ptr<FollowedLog>> readers_;
  std::map<ReaderKey, FollowCursor::Position> retired_;  // they continue there under any name
  std::map<InodeId, uint64_t> rotated_ends_;             // as in FollowCursor
  // During FindMissingFiles: the inodes in a directory, and whether rotated files are among them.
  std::map<std::pair<InodeId, bool>, std::set<InodeId>> listed_;
};

}  // namespace appendfs
