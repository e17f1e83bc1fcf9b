#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/engine/links.h"
#include "chunkserver/engine/membership.h"
#include "common/executor.h"
#include "common/link/io_threads.h"

namespace appendfs {

// The replication streams from this server to the other servers. There is one stream
// per server. It connects on demand, and reconnects after a failure with a backoff of 20 ms to 1 s.
// Thread-safe. Owned by the process, and must outlive the engine's last pass.
class PeerStreams final : public PeerLinks {
 public:
  // `timers` is used only for the reconnection backoff.
  PeerStreams(Membership& membership, IoThreads& threads, Executor& timers);
  ~PeerStreams() override;

  // Sets the engine that receives the votes. Call before the first link is created.
  void SetEngine(Engine* engine) { engine_ = engine; }
  std::shared_ptr<PeerLink> To(ServerId server, const std::string& address) override;
  // Closes all streams and creates no new ones. Callbacks may still run until the I/O threads stop.
  void Stop();

 private:
  class Link;
  class Stream;

  Membership& membership_;
  IoThreads& threads_;
  Executor& timers_;
  Engine* engine_ = nullptr;

  absl::Mutex mutex_;
  absl::flat_hash_map<ServerId, std::shared_ptr<Link>> links_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
