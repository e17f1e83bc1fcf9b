#pragma once

#include <atomic>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append_types.h"

namespace appendfs {

// Collects where the acknowledged records of each log end. A record can be acknowledged after its
// file was closed, and an offline client must still remember the size. Thread-safe.
class StoredEnds {
 public:
  using ByLog = absl::flat_hash_map<InodeId, StoredEnd>;

  // Nothing is collected before this call, because only Take frees the entries.
  void Enable() { is_enabled_ = true; }
  void Set(InodeId log, StoredEnd end) {
    if (!is_enabled_) return;
    absl::MutexLock lock(&mutex_);
    ends_[log] = end;
  }
  ByLog Take() {
    absl::MutexLock lock(&mutex_);
    return std::exchange(ends_, {});
  }

 private:
  std::atomic<bool> is_enabled_ = false;
  absl::Mutex mutex_;
  ByLog ends_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
