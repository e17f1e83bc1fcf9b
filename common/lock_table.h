#pragma once

#include <compare>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "common/file_lock.h"
#include "common/ids.h"

namespace appendfs {

// Identifies a lock request: the client, and the sequence number that the client gave it.
struct LockCall {
  ClientId client;
  uint64_t number = 0;
  auto operator<=>(const LockCall&) const = default;
};

// Tracks the holders of file locks and their waiters, with the semantics of flock(2) and fcntl(2)
// for all mounts of a cluster, or for one. Lock owners are scoped to their client. A pure state
// machine: not thread-safe, and never calls out.
class LockTable {
 public:
  enum class Answer {
    kGranted,
    kConflict,  // another owner holds a conflicting lock
    kDeadlock,  // waiting would close a cycle of waiters
    kWaits,     // the request is queued; TakeGranted returns it once it is granted
  };
  // Acquires `lock`, or queues the request if `wait` is set. A record lock changes its mode
  // atomically. A shared flock is released before it is upgraded, as flock(2) specifies, so that
  // two owners that both upgrade do not deadlock.
  Answer Lock(const LockCall& call, const FileLock& lock, bool wait);
  // Releases a lock. Only the owner, the file and the byte range of `lock` are used.
  void Unlock(ClientId client, const FileLock& lock);
  // Cancels a waiting request. Returns false if it was not waiting.
  bool Withdraw(const LockCall& call);
  // Releases all locks of the client, and cancels its waiting requests. The locks count as lapsed
  // until a conflicting one is granted.
  void EndClient(ClientId client);
  bool HasLapsed(ClientId client, const FileLock& lock) const;
  void ForgetLapsed(ClientId client);

  // Gives the locks and the waiters of one file to another, which has turned out to be the same.
  void Move(InodeId from, InodeId to);

  // Returns the waiting requests that were granted since the last call, in the order of granting.
  std::vector<LockCall> TakeGranted() { return std::exchange(granted_, {}); }

  // A conflicting lock and the client that holds it.
  struct Holder {
    ClientId client;
    FileLock lock;
  };
  std::optional<Holder> FindConflict(ClientId client, const FileLock& lock) const;
  bool Has(ClientId client, const FileLock& lock) const;
  // Returns what the owner of `lock` holds of that kind on the file.
  std::vector<LockRanges::Range> RangesOf(ClientId client, const FileLock& lock) const;
  bool Waits(const LockCall& call) const { return waiting_.contains(call); }
  bool HasAny(ClientId client, InodeId inode) const;
  // Returns the files on which the client has an exclusive lock.
  std::vector<InodeId> LockedExclusively(ClientId client) const;
  std::vector<LockCall> WaitersFor(InodeId inode) const;
  size_t files() const { return files_.size(); }

 private:
  struct Owner {
    ClientId client;
    uint64_t id = 0;
    auto operator<=>(const Owner&) const = default;
  };
  struct FileKey {
    InodeId inode;
    bool whole_file = false;
    auto operator<=>(const FileKey&) const = default;
  };
  struct Held {
    LockRanges ranges;
    int32_t pid = 0;
  };
  struct Waiter {
    LockCall call;
    FileLock lock;
    Owner owner() const { return {call.client, lock.owner}; }
  };
  struct FileLockState {
    std::map<Owner, Held> holders;
    std::list<Waiter> waiters;  // waiting requests, in order of arrival
  };
  using Files = std::map<FileKey, FileLockState>;

  static FileKey KeyOf(const FileLock& lock) { return {lock.inode, lock.whole_file}; }
  static bool Conflicts(const FileLockState& file, const Owner& owner, const FileLock& lock);
  void Hold(FileLockState& file, const Owner& owner, const FileLock& lock);
  static void Release(FileLockState& file, const Owner& owner, LockSpan span);
  // Returns the other owners that hold a lock that conflicts with `lock`.
  std::vector<Owner> Blockers(const Owner& owner, const FileLock& lock) const;
  bool WouldDeadlock(const Owner& owner, const FileLock& lock) const;
  // Grants every waiting request on the file that no longer conflicts. Call after a release. Erases
  // the file's entry if it has no holders and no waiters left.
  void GrantWaiters(Files::iterator file);

  Files files_;
  std::map<std::pair<FileKey, Owner>, LockRanges> lapsed_;
  std::map<LockCall, FileLock> waiting_;
  std::vector<LockCall> granted_;
};

}  // namespace appendfs
