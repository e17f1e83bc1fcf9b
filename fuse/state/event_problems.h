#pragma once

#include <glog/logging.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"

namespace appendfs::fuse {

// Why programs get no inotify events although the option is on, for the mount's log and for
// `appendfs mount-stats`. Thread-safe.
class EventProblems {
 public:
  // Logs the problem if it is new. `directory` is unset for a problem of the whole mount.
  void Add(InodeId directory, std::string text) {
    absl::MutexLock lock(&mutex_);
    LOG_IF(WARNING, !problems_.contains(directory)) << text;
    problems_[directory] = std::move(text);
  }
  void Remove(InodeId directory) {
    absl::MutexLock lock(&mutex_);
    problems_.erase(directory);
  }
  std::vector<std::string> List() const {
    absl::MutexLock lock(&mutex_);
    std::vector<std::string> texts;
    texts.reserve(problems_.size());
    for (const auto& [directory, text] : problems_) texts.push_back(text);
    return texts;
  }

 private:
  mutable absl::Mutex mutex_;
  std::map<InodeId, std::string> problems_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
