#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/follow/follow_cursor.h"
#include "client/follow/follow_options.h"
#include "client/follow/rotation_tracker.h"
#include "common/clock.h"

namespace appendfs {

// The part of a LogFollower for one path: returns each record of every file that has the path,
// exactly once. It never waits for changes. Not thread-safe.
//
// A rotated file stays open, because writers append to it until they reopen the path. A record that
// was committed to a rotated file before another was committed to a newer file is returned first,
// so the records of each writer keep their order. A file that the cluster has rotated is closed at
// its end instead, and a record that it leaves unfinished continues in its successor.
class PathFollower {
 public:
  // What all paths share. A file belongs to the first path that has opened it.
  struct Shared {
    Client& client;
    const FollowOptions& options;
    ChangeWatcher& watcher;
    NameCache& names;
    absl::flat_hash_map<InodeId, PathFollower*> owners = {};
    // The positions in files that are not open, at which they continue under any name.
    std::map<InodeId, FollowCursor::Position> closed = {};
    absl::flat_hash_set<InodeId> matched =
        {};                     // the files with a rotated name that a pattern matches
    bool names_are_due = true;  // a path may have a file to open
  };

  // With `saved`, every file that is not in Shared::closed is read from its beginning. Otherwise
  // the files that exist at first begin at FollowOptions::find_start. Only a path that `is_literal`
  // fails if it names something other than a regular file.
  PathFollower(Shared& shared, std::string path, std::optional<FollowCursor::Log> saved,
               bool is_literal);

  const std::string& path() const { return path_; }
  InodeId newest() const { return tracker_.newest(); }
  bool is_idle() const { return sources_.empty() && unopened_.empty() && !saved_; }
  // Returns the offset of the next record in the file that has the path, or 0 if there is none.
  FileOffset position() const;

  // Adds a file that was rotated before the start. Call it before CheckPath, oldest first.
  void AddRotated(InodeId inode, std::string path) {
    unopened_.push_back({inode, std::move(path)});
  }
  // Opens the files that are new. After an error it can be called again.
  absl::Status CheckPath();
  // Reports the saved files that no path has found. Call it once, after CheckPath of all paths.
  void FinishResuming();

  void OnStatus(const FileStatus& file);
  // Ends the records of idle rotated files, and closes some. Returns true if there may be records.
  bool CloseIdleFiles(Duration now);
  // Returns the next record below the sizes that were known when the previous call returned none.
  absl::StatusOr<std::optional<FollowedRecord>> Read();

  absl::StatusOr<FollowCursor::Log> Save();

 private:
  struct Source {
    std::shared_ptr<File> file;
    std::string path;                    // as it is shown
    std::optional<RecordReader> reader;  // always set; replaced to seek and to free its buffer
    uint64_t size = 0;                   // records that start below this offset may be returned
    uint64_t reported_size = 0;          // by the watcher
    std::string recent;                  // the last bytes before the position, as far as known
    std::string prefix;                  // the start of the first record, from earlier files
    Duration idle_since{};
    uint64_t changed_ns = 0;   // the later of its mtime and ctime, if known
    bool is_drained = true;    // no complete record remains below `size`
    bool ends_record = false;  // return the unterminated record at the end, too
    bool is_final = false;     // `size` is final, because a later file of the log exists
    bool is_removed = false, is_gone = false;
    bool is_initial = false;          // the file existed at the start
    bool has_begun = false;           // reading has begun
    std::optional<bool> is_accepted;  // see FollowOptions::accepts
  };
  struct Unopened {
    InodeId inode;
    std::string path;  // set only by AddRotated
  };

  // Makes `inode` the newest source. Returns false if that is not possible until something changes.
  absl::StatusOr<bool> Open(InodeId inode, const std::string& path, bool is_initial);
  absl::Status Position(Source& source, const FileStatus& status);
  absl::Status OpenCurrent(InodeId inode, bool had_file);
  absl::Status Refuse(InodeId inode, const absl::Status& why);
  void SeekTo(Source& source, FileOffset offset) const;
  absl::Status LoadRecent(Source& source) const;
  FollowCursor::Position PositionOf(const Source& source) const;
  void Notify(FollowEvent event) const;
  bool IsCurrent(const Source& source) const { return source.file->inode() == current_; }

  // Returns true for a rotated file whose times show that its writers have left it.
  bool IsAbandoned(const Source& source) const;

  absl::Status RefreshSizes();
  void Begin(Source& source);
  absl::StatusOr<std::optional<FollowedRecord>> ReadFrom(Source& source);
  // Returns a record or a range that starts below the source's size.
  absl::StatusOr<std::optional<FollowedRecord>> ReadComplete(Source& source);
  // Returns the unterminated record at the end of a drained file, and skips it.
  absl::StatusOr<std::string> TakeRest(Source& source);
  // Returns the next open file of the same log, or null.
  Source* NextInLog(const Source& source);
  std::list<Source>::iterator Close(std::list<Source>::iterator source);

  Shared& shared_;
  const std::string path_;
  RotationTracker tracker_;
  std::optional<FollowCursor::Log> saved_;  // until FinishResuming
  bool is_starting_;                        // the current file begins at `find_start`
  std::list<Source> sources_;               // oldest first; the file that has the path is last
  std::vector<Unopened> unopened_;
  InodeId current_;                 // the open file that has the path, if any
  std::optional<InodeId> refused_;  // the last file for which kUnreadable was reported
  bool is_missing_ = false;         // kMissing or kRenamed was reported, and nothing has appeared
  bool has_had_file_ = false;
  bool is_reading_ = false;         // the sizes stay as they are until Read returns no record
  InodeId closed_log_;              // the log of the file that was closed last
  uint64_t closed_log_offset_ = 0;  // how far that log had been read then
};

}  // namespace appendfs
