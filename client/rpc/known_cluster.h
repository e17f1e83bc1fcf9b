#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/util/address_list.h"

namespace appendfs {

// The id of a client's cluster and the addresses of its masters, which all connections of the
// client share. An address is only a hint: each connection checks the id. Thread-safe.
class KnownCluster {
 public:
  // Empty until the first session or the spool has named the cluster. It never changes after that.
  std::string uuid() const {
    absl::MutexLock lock(&mutex_);
    return uuid_;
  }
  void SetUuid(const std::string& uuid) {
    absl::MutexLock lock(&mutex_);
    if (uuid_.empty()) uuid_ = uuid;
  }

  // Returns the masters to try besides the configured ones.
  AddressList masters() const {
    absl::MutexLock lock(&mutex_);
    return masters_;
  }
  // Adds addresses that were saved on this host, and may be outdated.
  void AddSaved(const AddressList& saved) {
    absl::MutexLock lock(&mutex_);
    masters_ = MergeAddresses(masters_, saved);
  }
  // Replaces the addresses with those from the leader.
  void SetMasters(const AddressList& current) {
    absl::MutexLock lock(&mutex_);
    masters_ = current;
    if (on_masters_) on_masters_();
  }
  // `callback` runs in each SetMasters, under the mutex so that null reliably removes it. It must
  // only post a task.
  void OnMasters(std::function<void()> callback) {
    absl::MutexLock lock(&mutex_);
    on_masters_ = std::move(callback);
  }

  // If set, finding only foreign servers at all addresses is an outage instead of an error. A
  // client with a spool can wait until its cluster is back, or until the host has joined again.
  bool waits_for_cluster() const { return waits_for_cluster_; }
  void WaitForCluster() { waits_for_cluster_ = true; }

 private:
  std::atomic<bool> waits_for_cluster_ = false;
  mutable absl::Mutex mutex_;
  std::string uuid_ ABSL_GUARDED_BY(mutex_);
  AddressList masters_ ABSL_GUARDED_BY(mutex_);
  std::function<void()> on_masters_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
