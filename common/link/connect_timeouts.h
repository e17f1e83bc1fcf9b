#pragma once

#include <chrono>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/util/adaptive_timeout.h"
#include "common/util/lru_map.h"

namespace appendfs {

// The timeouts for setting up links, by peer. They grow for a peer that is too slow for them.
// Shared by the links of one IoThreads. Thread-safe.
class ConnectTimeouts {
 public:
  static constexpr Duration kConnect = std::chrono::seconds(1);
  // A TCP connection that times out usually means a lost host or link, and callers wait for that
  // error to fail over. So only every fourth attempt in a row gets the longer timeout.
  static constexpr Duration kLongConnect = std::chrono::seconds(4);
  static constexpr int kLongConnectEvery = 4;
  // The initial timeout of a TLS handshake, on both sides. It allows for a failover, after which
  // all clients connect to the new leader at the same time.
  static constexpr Duration kHandshake = std::chrono::seconds(5);

  // `handshake` replaces kHandshake in tests.
  explicit ConnectTimeouts(Duration handshake = kHandshake) : initial_handshake_(handshake) {}

  Duration Connect(const std::string& peer) const {
    absl::MutexLock lock(&mutex_);
    const int* const timeouts = connects_.Find(peer);
    const bool is_long = timeouts && *timeouts % kLongConnectEvery == kLongConnectEvery - 1;
    return is_long ? kLongConnect : kConnect;
  }
  void OnConnectTimeout(const std::string& peer) {
    absl::MutexLock lock(&mutex_);
    ++connects_[peer];
  }
  void OnConnected(const std::string& peer, Duration took) {
    absl::MutexLock lock(&mutex_);
    if (took < kConnect)
      connects_.Erase(peer);
    else
      connects_[peer] = kLongConnectEvery - 1;
  }

  Duration Handshake(const std::string& peer) const {
    absl::MutexLock lock(&mutex_);
    const SlowPeer* const slow = handshakes_.Find(peer);
    return slow ? slow->timeout.Get() : initial_handshake_;
  }
  void OnHandshakeTimeout(const std::string& peer, Duration used) {
    absl::MutexLock lock(&mutex_);
    const auto [slow, is_new] = handshakes_.FindOrMake(peer);
    if (is_new) slow->timeout = AdaptiveTimeout(initial_handshake_);
    slow->timeout.OnTimeout(used);
  }
  void OnHandshakeDone(const std::string& peer, Duration took) {
    absl::MutexLock lock(&mutex_);
    if (SlowPeer* const slow = handshakes_.Find(peer)) slow->timeout.OnSuccess(took);
  }

 private:
  struct SlowPeer {
    AdaptiveTimeout timeout{kHandshake};
  };
  static constexpr size_t kMaxPeers = 4096;

  const Duration initial_handshake_;
  mutable absl::Mutex mutex_;
  // The number of consecutive TCP connection timeouts.
  LruMap<std::string, int> connects_ ABSL_GUARDED_BY(mutex_){kMaxPeers};
  LruMap<std::string, SlowPeer> handshakes_ ABSL_GUARDED_BY(mutex_){kMaxPeers};
};

}  // namespace appendfs
