#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/restart/shared_records.h"
#include "common/ids.h"

namespace appendfs {

// Tells the appenders which of their files are written under an exclusive lock. Such a file gets a
// tail only while the master confirms the lock. A guard lasts from the grant until the records that
// were queued under the lock have completed, even if the lock is lost before. Set by MasterLocks,
// and owned by the client. Thread-safe.
class AppendGuards {
 public:
  struct Guard {
    ClientId session;        // the lock's session; unset if the file has no guard
    uint64_t number = 0;     // distinguishes successive guards of one session
    bool in_doubt = false;   // a record under this guard has ended in doubt
    bool is_waived = false;  // see SetWaived
  };

  // With `records`, the guards are kept there, and start as an earlier process has left them.
  explicit AppendGuards(SharedRecords* records = nullptr) : records_(records) {
    if (records == nullptr) return;
    for (const SharedRecords::Record& saved : records->List(RecordKind::kAppendGuard))
      guards_[InodeId(saved.key.id)] = {ClientId(saved.number(0)), ++last_number_, true,
                                        saved.number(1) != 0};
    count_ = guards_.size();
  }

  // Is nearly free if the client has no guards.
  Guard Find(InodeId inode) const {
    if (count_.load() == 0) return {};
    absl::MutexLock lock(&mutex_);
    const auto found = guards_.find(inode);
    return found == guards_.end() ? Guard() : found->second;
  }
  bool empty() const { return count_.load() == 0; }
  std::vector<InodeId> Files() const {
    std::vector<InodeId> inodes;
    absl::MutexLock lock(&mutex_);
    for (const auto& [inode, guard] : guards_) inodes.push_back(inode);
    return inodes;
  }

  // Does nothing if the file already has a guard.
  void Add(InodeId inode, ClientId session) {
    absl::MutexLock lock(&mutex_);
    if (!guards_.try_emplace(inode, Guard{session, ++last_number_}).second) return;
    count_ = guards_.size();
    Save(inode, {session});
  }
  // Gives the file's guard, if it has one, to the session that has taken its lock again.
  void Renew(InodeId inode, ClientId session) {
    absl::MutexLock lock(&mutex_);
    const auto found = guards_.find(inode);
    if (found == guards_.end()) return;
    found->second.session = session;
    found->second.number = ++last_number_;
    Save(inode, found->second);
  }
  // Records, for the next process, whether the file's undelivered records include one that was
  // written without the lock. The appender then ignores the guard: such a record must never be
  // refused, and a writer that ignores the lock leaves no order that a refusal could protect.
  void SetWaived(InodeId inode, bool is_waived) {
    if (count_.load() == 0) return;
    absl::MutexLock lock(&mutex_);
    const auto found = guards_.find(inode);
    if (found != guards_.end() && std::exchange(found->second.is_waived, is_waived) != is_waived)
      Save(inode, found->second);
  }

  void Remove(InodeId inode) {
    absl::MutexLock lock(&mutex_);
    if (guards_.erase(inode) == 0) return;
    count_ = guards_.size();
    if (records_ != nullptr) records_->Erase({RecordKind::kAppendGuard, inode.value()});
  }
  void OnInDoubt(InodeId inode) {
    absl::MutexLock lock(&mutex_);
    if (const auto found = guards_.find(inode); found != guards_.end())
      found->second.in_doubt = true;
  }

 private:
  void Save(InodeId inode, const Guard& guard) {
    if (records_ != nullptr)
      records_->Put({RecordKind::kAppendGuard, inode.value()},
                    {guard.session.value(), uint64_t{guard.is_waived}});
  }

  SharedRecords* const records_;
  std::atomic<size_t> count_ = 0;
  mutable absl::Mutex mutex_;
  std::map<InodeId, Guard> guards_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
