#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <set>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/change_watcher.h"
#include "client/rpc/chunk_client.h"
#include "client/rpc/master_client.h"
#include "client/rpc/session.h"

namespace appendfs {

class InvalidationWatcher;

// The connection to the master that all ChangeWatchers of a client share. It is separate from the
// client's own, so that only their requests register watches. Thread-safe.
class InvalidationLink final : private MasterClient::Watcher {
 public:
  // The references must outlive this object, and this object its watchers.
  InvalidationLink(std::unique_ptr<MasterClient> master, Session& session, ChunkClient& chunks,
                   const Clock& clock);
  ~InvalidationLink() override { master_->Stop(); }

  std::shared_ptr<ChangeWatcher> MakeWatcher();
  void Reconnect() { master_->Reconnect(); }

 private:
  friend class InvalidationWatcher;

  void OnChanged(const std::vector<InodeId>& inodes, absl::AnyInvocable<void() &&> ack) override;
  void OnRefused() override { ++refusals_; }
  void OnLost() override;

  const std::unique_ptr<MasterClient> master_;
  Session& session_;
  ChunkClient& chunks_;
  const Clock& clock_;
  std::atomic<uint64_t> refusals_ = 0;

  absl::Mutex mutex_;
  std::set<InvalidationWatcher*> watchers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
