#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/follow/follow_context.h"
#include "client/follow/follow_cursor.h"
#include "client/follow/followed_file.h"
#include "proto/master.pb.h"

namespace appendfs {

class PathFollower;

// Identifies what a FollowedLog reads: a log, or one file whatever log it belongs to.
struct ReaderKey {
  InodeId id;
  bool is_single_file = false;

  auto operator<=>(const ReaderKey&) const = default;
};

// Reads one log in the order of its offsets, through the files that it is given. Each byte
// from its start on is either returned or reported in a gap. It knows no names, and never waits for
// changes. Not thread-safe.
class FollowedLog {
 public:
  // What the LogSet and the LogFinder know about where the log is.
  struct Whereabouts {
    PathFollower* path = nullptr;   // the owner of the reader
    std::set<InodeId> directories;  // those that a path of the log has led to
    InodeId last_directory;         // may come from a cursor, and so be out of the user's reach
    std::optional<v1::LostName> lost_name;  // the latest
    bool is_matched = true;                 // a path or pattern matches one of its files
    bool is_missing = false;                // the last search has not found its current file
  };
  enum class Start {
    kContinues,  // at the reader's position
    kInitial,    // at FollowOptions::find_start; what lies before it is not a gap
    kWhole,      // likewise, but at its beginning
    kAtEnd,      // another reader has the file
  };

  // The reader continues at the lowest of `saved`, or else at the log's beginning. If the log
  // `is_old`, its beginning may have expired before the follower first started.
  FollowedLog(FollowContext& context, ReaderKey key, std::vector<FollowCursor::Position> saved,
              bool is_old);
  ~FollowedLog();
  FollowedLog(const FollowedLog&) = delete;
  FollowedLog& operator=(const FollowedLog&) = delete;

  ReaderKey key() const { return key_; }
  Whereabouts& whereabouts() { return whereabouts_; }
  void set_path(std::string path) {
    path_ = std::move(path);
    has_changed_ = true;
  }
  // Returns true if a file has shown that the log has several.
  bool is_rotated() const { return is_rotated_ && !key_.is_single_file; }
  // Returns the newest file that the reader has, or null.
  const FollowedFile* last_file() const;
  bool Has(const FileStatus& file) const { return parts_.contains(file.log_offset); }
  // Returns true once if a file or the log's end has been added.
  bool TakeChange() { return std::exchange(has_changed_, false); }

  // Adds a file unless the reader has passed it. Unless the file is final, its status must come
  // from ChangeWatcher::Follow. `path` replaces the log's in its records. Errors include
  // ACCESS_DENIED, and the call can be repeated after any of them.
  absl::Status Add(const FileStatus& status, Start start, const std::string& path = "");
  // Sets the log offset of the first record, before any is read.
  void StartAt(uint64_t offset);
  // Returns true if files may be missing before or after those that the reader has.
  bool NeedsFiles() const;
  // Returns the log offset from which to look for them.
  uint64_t search_offset() const { return position().log_offset; }
  // Declares that no more files can be found before the last one that was added.
  void OnListed();
  // Declares that the log has no current file. `last` has its final length, if that is known.
  void End(const std::optional<v1::LostName>& last);
  // Asks the master whether the last file has been rotated or removed.
  absl::Status RefreshLastFile() {
    return parts_.empty() ? absl::OkStatus() : Refresh(parts_.rbegin()->second);
  }
  void OnStatus(const FileStatus& status);
  // Takes a rename or removal, which may show that the log has files that the reader lacks.
  void OnLostName(const v1::LostName& lost);
  // Takes back the log's end, because it has had a name since.
  void OnReturned() {
    end_.reset();
    is_finished_ = at_.may_vanish = false;
  }

  // Asks for the log's length now.
  absl::Status FetchSize();
  bool has_grown() const { return known_end_ > limit_; }
  // Lets Read return all that is known to exist. A log `is_live` while it has a followed path.
  void RaiseLimit(bool is_live);
  absl::StatusOr<std::optional<FollowedRecord>> Read();

  // Returns true if the log has ended, and has been read to its end.
  bool is_finished() const { return is_finished_; }
  // Returns true if all complete records were read, and the log has not grown for the idle timeout.
  bool IsIdle(Duration now) const;
  void RestartIdleTimer() { grew_at_ = context_.clock.Monotonic(); }
  // Makes Read return the unfinished last record with a delimiter. Returns false if there is none.
  bool EndLastRecord();
  void CloseIfAtRest();

  // Returns the position of the next record, without a checksum.
  FollowCursor::Position position() const;
  absl::Status Save(bool is_live, std::vector<FollowCursor::Position>& positions);

  absl::Status CheckInvariants() const;

 private:
  struct Part {
    FollowedFile file;
    std::string path;
    bool is_initial = false, has_begun = false, is_gone = false;

    uint64_t begin() const { return file.status().log_offset; }
    uint64_t end() const { return begin() + file.status().size; }
  };

  uint64_t next_offset() const { return at_.log_offset + at_.offset; }
  bool IsAtFirstPart() const;
  FollowCursor::Position PositionIn(const Part& part) const;
  // Returns true if the times of the last file show that its writers have left it.
  bool IsAbandoned() const;

  absl::Status Insert(const FileStatus& status, Start start, const std::string& path);
  absl::Status FindStart(Part& part);
  absl::Status Continue(Part& part);
  absl::Status Refresh(Part& part);
  void Update(Part& part, const FileStatus& status);
  void Unwatch(InodeId inode);

  // Returns the next record of the first file. Drops the file if it will have no more.
  absl::StatusOr<std::optional<FollowedRecord>> ReadFirstPart();
  void DropFirstPart();
  // Returns the start of a record whose rest will never be read.
  FollowedRecord TakePrefix();
  void SkipTo(LogGap gap);
  void Finish();

  FollowContext& context_;
  const ReaderKey key_;
  const bool is_old_;
  Whereabouts whereabouts_;
  std::string path_;
  std::map<uint64_t, Part> parts_;  // by log offset
  // The position while the reader is in none of them. Its prefix is valid at all times.
  FollowCursor::Position at_;
  std::map<InodeId, FollowCursor::Position> saved_;  // the cursor's positions in later files
  std::optional<FileStatus> previous_;               // the last file that was read to its end
  uint64_t known_end_ = 0;                           // this and the next two are log offsets
  uint64_t limit_ = 0;                               // records that start below it may be returned
  uint64_t listed_to_ = 0;
  std::optional<LogGap> end_;  // from End; only its end is valid
  Duration grew_at_ = context_.clock.Monotonic();
  bool has_later_file_ = false;  // a lost name has shown a rotation before the watcher has
  bool ends_record_ = false, is_finished_ = false, has_changed_ = false, is_rotated_ = false;
};

}  // namespace appendfs
