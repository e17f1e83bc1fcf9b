#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/appendfs.h"
#include "client/follow/rotation_tracker.h"
#include "common/clock.h"

namespace appendfs {

// Follows a log by its path, as `tail -F` does: returns each record of every file that has the
// path, exactly once. `appendfs tail` and the C library share this class. Not thread-safe, and the
// client must outlive it.
//
// A rotated file stays open, because writers append to it until they reopen the path. A record that
// was committed to a rotated file before another was committed to a newer file is returned first,
// so the records of each writer keep their order. A file that the cluster has rotated is closed at
// its end instead, and a record that it leaves unfinished continues in its successor.
class PathFollower {
 public:
  enum class Event {
    kMissing,     // no regular file has the path
    kAppeared,    // a file has the path after it was missing
    kReplaced,    // another file has the path
    kUnreadable,  // Options::check_access refused a file
    kSkipped,     // a file that the cluster has rotated was removed before it was read completely
  };
  struct Options {
    // Applies to every file. `start` is ignored.
    RecordReader::Options records;
    std::chrono::milliseconds path_poll{200};  // polling interval for the path and rotated files
    // When a rotated file has not grown for this time, its unterminated last record is returned
    // with a delimiter added. The file is then closed if it was removed, so that its space is
    // freed, or if `max_idle_files` newer rotated files are open.
    std::chrono::milliseconds idle_timeout{30'000};
    size_t max_idle_files = 4;
    // Optional. Returns ACCESS_DENIED for a file that must not be read. The check is repeated for
    // as long as that file has the path.
    std::function<absl::Status(File&)> check_access;
    std::function<void(Event)> on_event;  // optional
  };

  // Starts following the absolute `path`, which need not exist. If it does, `find_start` returns
  // the offset of the first record in that file. Later files are read from their beginning.
  static absl::StatusOr<std::unique_ptr<PathFollower>> Create(
      Client& client, std::string path, Options options,
      absl::FunctionRef<absl::StatusOr<FileOffset>(File&)> find_start);

  // Returns the next record, or nullopt if none was complete within `wait`. The record's offset is
  // within its own file. After an error, the next call resumes at the same record.
  absl::StatusOr<std::optional<RecordReader::Record>> Next(std::chrono::milliseconds wait);
  // Returns the offset of the next record in the file that has the path, or 0 if there is none.
  FileOffset position() const;

 private:
  struct Source {
    std::shared_ptr<File> file;
    std::optional<RecordReader> reader;  // always set; replaced to skip an unterminated record
    uint64_t size = 0;                   // records that start below this offset may be returned
    bool is_drained = true;              // no complete record remains below `size`
    bool ends_record = false;            // return the unterminated record at the end, too
    Duration idle_since{};
    bool is_final = false;   // `size` is final, because a later file of the log exists
    bool has_begun = false;  // reading has begun
    std::string prefix;      // the start of the first record, from earlier files
  };

  PathFollower(Client& client, std::string path, Options options);

  // Polls the path and opens the files that are new.
  absl::Status CheckPath();
  // Makes `inode` the newest source. Errors: NO_ENTRY, ACCESS_DENIED and those of the cluster.
  absl::Status Open(InodeId inode);
  void SeekTo(Source& source, FileOffset offset) const;
  void Notify(Event event) const;
  bool IsCurrent(const Source& source) const { return source.file->inode() == current_; }

  // Returns the next record below the known sizes, from the oldest file that has one.
  absl::StatusOr<std::optional<RecordReader::Record>> ReadRecord();
  absl::StatusOr<std::optional<RecordReader::Record>> ReadFrom(Source& source);
  // Returns the unterminated record at the end of a drained file, and skips it.
  absl::StatusOr<std::string> TakeRest(Source& source);
  // Returns the next open file of the same log, or null.
  Source* NextInLog(const Source& source);
  // Fetches the sizes of the files, and returns true if there may be more to read.
  absl::StatusOr<bool> RefreshSizes();
  absl::Status CloseIdleFiles();
  std::list<Source>::iterator Close(std::list<Source>::iterator source);

  Client& client_;
  const Options options_;
  const SystemClock clock_{};
  RotationTracker tracker_;
  std::list<Source> sources_;     // oldest first; the file that has the path is last
  std::deque<InodeId> unopened_;  // files that the tracker reported as missed
  InodeId current_;               // the open file that has the path, if any
  InodeId refused_;               // the last file for which kUnreadable was reported
  bool is_missing_ = false;       // kMissing was reported, and no file has appeared since
  // The positions in closed files. A file that gets the path again, for example from the trash,
  // continues there.
  std::map<InodeId, FileOffset> closed_;
  InodeId closed_log_;              // the log of the file that was closed last
  uint64_t closed_log_offset_ = 0;  // how far that log had been read then
  Duration next_path_check_{};
  bool rotated_are_due_ = false;  // the rotated files have not been polled since the last check
};

}  // namespace appendfs
