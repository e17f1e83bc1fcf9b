#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append/appender.h"
#include "client/spool/spool_diagnosis.h"
#include "common/ids.h"

namespace appendfs {

// The appenders of a client, one per log. All open files of a log share it, because two queues
// under one client id could overtake each other. An appender may outlive them all, because a spool
// references it until its batches are delivered. Thread-safe.
class AppenderRegistry {
 public:
  // Returns the appender of the log with this id, or null.
  std::shared_ptr<Appender> Find(InodeId inode) const {
    absl::MutexLock lock(&mutex_);
    const auto found = appenders_.find(inode);
    return found == appenders_.end() ? nullptr : found->second.appender.lock();
  }

  // Returns the path under which the file was opened, or an empty string if it is unknown.
  std::string PathOf(InodeId inode) const {
    absl::MutexLock lock(&mutex_);
    const auto found = appenders_.find(inode);
    return found == appenders_.end() ? "" : found->second.path;
  }

  void Add(InodeId inode, const std::shared_ptr<Appender>& appender, std::string path) {
    absl::MutexLock lock(&mutex_);
    appenders_[inode] = {appender, std::move(path)};
    if (appenders_.size() < prune_at_) return;
    absl::erase_if(appenders_, [](const auto& one) { return one.second.appender.expired(); });
    prune_at_ = 2 * appenders_.size() + 100;
  }

  std::vector<std::shared_ptr<Appender>> All() const {
    std::vector<std::shared_ptr<Appender>> all;
    absl::MutexLock lock(&mutex_);
    for (const auto& [inode, entry] : appenders_)
      if (auto appender = entry.appender.lock()) all.push_back(std::move(appender));
    return all;
  }

  // Frees queue memory. Quiet logs would free little, and their syncs are slower through the spool.
  void SpillLongQueues() const {
    const std::vector<std::shared_ptr<Appender>> all = All();
    uint64_t longest = 0;
    for (const auto& appender : all) longest = std::max(longest, appender->spillable_bytes());
    for (const auto& appender : all)
      if (appender->spillable_bytes() >= longest / 64) appender->Spill();
  }

  // Returns the files whose spooled records are being retried after a failure.
  std::vector<BlockedSpoolFile> Blocked() const {
    std::vector<BlockedSpoolFile> blocked;
    for (const std::shared_ptr<Appender>& appender : All())
      if (absl::Status cause = appender->SpoolBlockage(); !cause.ok())
        blocked.push_back({appender->inode(), PathOf(appender->inode()), std::move(cause)});
    return blocked;
  }

 private:
  struct Entry {
    std::weak_ptr<Appender> appender;
    std::string path;
  };

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, Entry> appenders_ ABSL_GUARDED_BY(mutex_);
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = 100;
};

}  // namespace appendfs
