#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/restart/restart_journal.h"
#include "common/ids.h"
#include "fuse/files/line_buffer.h"
#include "fuse/files/write_position.h"

namespace appendfs::fuse {

// The records of one file handle in the mount's shared memory, from which the next daemon rebuilds
// the handle. A small value that may be copied. Thread-safe.
class HandleJournal {
 public:
  // What is fixed when the file is opened.
  struct Opened {
    uint64_t id = 0;
    InodeId inode;
    InodeId file;          // see FileOfHandle
    uint64_t request = 0;  // the open or create request
    uint64_t access = 0;   // a WriteAccess
    pid_t process = 0;
    bool has_set_id = false;
    std::optional<uint64_t> cached_size;  // see FileHandle::cached_size
    bool is_read_unchecked = false;
    bool is_sealed = false, is_through_log = false, is_append_only = false;  // as in FileHandle
    uid_t uid = 0;
  };
  // The owners that may hold locks through the handle: whether it is a flock, and the owner's id.
  using LockOwners = std::set<std::pair<bool, uint64_t>>;

  HandleJournal(RestartJournal& journal, uint64_t id) : journal_(&journal), id_(id) {}

  uint64_t id() const { return id_; }
  RestartJournal& shared() const { return *journal_; }

  // Call it before the reply to the open.
  void SaveOpened(const Opened& opened) const;
  static std::vector<Opened> LoadAll(const RestartJournal& journal);

  // Call it before the request's record is queued. `after` is valid only if that happens.
  void SavePosition(uint64_t request, const WritePosition& before,
                    const WritePosition& after) const;
  void SavePosition(const WritePosition& position) const { SavePosition(0, position, position); }
  std::optional<WritePosition> LoadPosition() const;

  // Like SavePosition, for the option `lines`. A request that has queued nothing is served again.
  void SaveRemainder(uint64_t request, const LineBuffer::Remainder& before,
                     const LineBuffer::Remainder& after) const;
  void SaveRemainder(const LineBuffer::Remainder& remainder) const {
    SaveRemainder(0, {}, remainder);
  }
  // Returns the remainder for a new daemon, and makes that choice last.
  LineBuffer::Remainder RestoreRemainder() const;
  // Returns the remainder from before `request`, if that request was the last to change it.
  std::optional<LineBuffer::Remainder> LoadRemainderBefore(uint64_t request) const;

  void SaveLockOwners(const LockOwners& owners) const;
  LockOwners LoadLockOwners() const;

  // The file's size when the handle's reader was recognized as a follower (FollowerTracker).
  void SaveFollower(uint64_t size) const;
  std::optional<uint64_t> LoadFollower() const;

  // The error that the handle's next call must repeat (see FileHandle), or OK.
  void SaveHiddenError(const absl::Status& error) const;
  absl::Status LoadHiddenError() const;

  // See FileHandle::OnEndReported. 0 means none.
  void SaveReportedEnd(uint64_t size) const;
  uint64_t LoadReportedEnd() const;

  void Erase() const;

  // Erases the file and directory handles of opens that will be served again, and the records of
  // handles that no longer exist. Call it before the client takes over the open files.
  static void EraseUnused(RestartJournal& journal);

 private:
  RestartJournal* journal_;
  uint64_t id_;
};

}  // namespace appendfs::fuse
