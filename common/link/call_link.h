#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/frame_link.h"
#include "proto/chunkserver.pb.h"
#include "proto/master_calls.pb.h"
#include "proto/masters.pb.h"

namespace appendfs {

// Handles the master's invalidations on a call link, and tracks the lease under which the client
// may use its metadata cache (docs/design/caching.md). Called by the link; lease_expiry may be
// called from any thread.
class MasterInvalidations {
 public:
  // Callbacks run on the link's thread and must not block.
  class Listener {
   public:
    virtual ~Listener() = default;
    // OnChanged runs before any later response is delivered. The master waits for `ack`, which may
    // be called from any thread, but must be called in the order of the invalidations.
    using AckCallback = absl::AnyInvocable<void() &&>;
    virtual void OnChanged(const v1::Changed& changed, AckCallback ack) = 0;
    // The master granted no lease for the next response, so it must not be cached.
    virtual void OnRefused() = 0;
    // A response arrived after its call had timed out. It may report a mutation, and the master
    // sends no invalidation to the client that made the mutation.
    virtual void OnLateResponse() = 0;
    // The connection has closed, and all its watches are lost.
    virtual void OnLost() = 0;
  };

  // Call this before the first request. `listener` must stay alive until the link's Stop has
  // returned.
  void Listen(Listener* listener) { listener_ = listener; }
  // Returns the time (BootClock) until which metadata watched over the current connection is valid.
  Duration lease_expiry() const { return Duration(lease_expiry_.load()); }

  static bool IsInvalidation(const v1::MasterAnswer& message) { return message.has_changed(); }
  // Notifies the listener, which acknowledges through `send`. `send` sends a one-way message and
  // may be called from any thread.
  template <class Send>
  void OnInvalidation(const v1::MasterAnswer& message, Send send) {
    auto ack = [send = std::move(send), number = message.changed().number()] {
      v1::MasterCall call;
      call.set_heard(number);
      send(std::move(call));
    };
    if (listener_ == nullptr) return ack();
    listener_->OnChanged(message.changed(), std::move(ack));
  }
  // Extends the lease. Called before a response is delivered to its caller. `sent` is when the
  // request was sent (BootClock), or nullopt if the caller no longer waits.
  void OnAnswer(const v1::MasterAnswer& answer, std::optional<Duration> sent) {
    if (sent && answer.watched_ms() > 0) {
      const Duration until = *sent + std::chrono::milliseconds(answer.watched_ms());
      lease_expiry_.store(std::max(lease_expiry_.load(), until.count()));
    }
    if (listener_ == nullptr) return;
    if (!sent) listener_->OnLateResponse();
    if (answer.watched_ms() == 0) listener_->OnRefused();
  }
  // Must be called before any message of the next connection is handled.
  void OnBroken() {
    lease_expiry_.store(0);
    if (listener_ != nullptr) listener_->OnLost();
  }
  void OnStopped() { lease_expiry_.store(0); }

 private:
  Listener* listener_ = nullptr;
  std::atomic<int64_t> lease_expiry_{0};
};

// Handles a chunkserver's invalidations on a call link. They report that the lengths of watched
// chunks have changed. Called by the link.
class LengthInvalidations {
 public:
  // Callbacks run on the link's thread, in order with the responses, and must not block.
  class Listener {
   public:
    virtual ~Listener() = default;
    // The older lengths must be out of use when this returns, because the appends are then
    // acknowledged.
    virtual void OnChanged(const v1::LengthsChanged& changed) = 0;
    // The connection has closed, and all its watches are lost. Called with the link's mutex held.
    virtual void OnLost() = 0;
  };

  // Call this before the first request. `listener` must stay alive until the link's Stop has
  // returned.
  void Listen(Listener* listener) { listener_ = listener; }

  static bool IsInvalidation(const v1::DataAnswer& message) { return message.has_changed(); }
  // Notifies the listener, then acknowledges through `send`, which sends a one-way message.
  template <class Send>
  void OnInvalidation(const v1::DataAnswer& message, Send send) {
    if (listener_ != nullptr) listener_->OnChanged(message.changed());
    v1::DataCall call;
    call.set_heard(message.changed().number());
    send(std::move(call));
  }
  void OnAnswer(const v1::DataAnswer&, std::optional<Duration>) {}
  void OnBroken() {
    if (listener_ != nullptr) listener_->OnLost();
  }
  void OnStopped() {}

 private:
  Listener* listener_ = nullptr;
};

// The invalidation handler for protocols in which the server sends only responses.
class NoInvalidations {
 public:
  template <class Answer>
  static bool IsInvalidation(const Answer&) {
    return false;
  }
  template <class Answer, class Send>
  void OnInvalidation(const Answer&, Send) {}
  template <class Answer>
  void OnAnswer(const Answer&, std::optional<Duration>) {}
  void OnBroken() {}
  void OnStopped() {}
};

// Each of these structs describes one request/response protocol over a link: the request, which
// carries an id; its response; and the handler for invalidations, which the server sends unprompted
// when earlier responses become stale.
struct DataProtocol {
  using Call = v1::DataCall;
  using Answer = v1::DataAnswer;
  using Invalidations = LengthInvalidations;
  static constexpr LinkKind kKind = LinkKind::kCalls;
  static constexpr const char* kPeer = "chunkserver";
};
struct MasterProtocol {
  using Call = v1::MasterCall;
  using Answer = v1::MasterAnswer;
  using Invalidations = MasterInvalidations;
  static constexpr LinkKind kKind = LinkKind::kMaster;
  static constexpr const char* kPeer = "master";
};

// The protocol for asking any master for the current leader.
struct LeaderProtocol {
  using Call = v1::LeaderCall;
  using Answer = v1::LeaderAnswer;
  using Invalidations = NoInvalidations;
  static constexpr LinkKind kKind = LinkKind::kLeader;
  static constexpr const char* kPeer = "master";
};

// The leader's commands to a chunkserver about its replicas.
struct CommandProtocol {
  using Call = v1::CommandCall;
  using Answer = v1::CommandAnswer;
  using Invalidations = NoInvalidations;
  static constexpr LinkKind kKind = LinkKind::kCommands;
  static constexpr const char* kPeer = "chunkserver";
};

// An RPC client for one server. It connects on first use, and reconnects after the link breaks.
// Thread-safe.
template <class Calls>
class BasicCallLink : public std::enable_shared_from_this<BasicCallLink<Calls>> {
 public:
  struct Answer {
    typename Calls::Answer header;
    Buffer payload;
  };
  // The completion callback of a call. It runs on the link's thread, on `timers`, or inside Stop,
  // and must not block. It never runs inside Call, so the caller of Call may hold a mutex that the
  // callback takes.
  using Done = absl::AnyInvocable<void(absl::StatusOr<Answer>) &&>;

  // `timers` fails calls that time out or are made after Stop, so it must outlive the last Call and
  // end before anything that the callbacks use. `origin`: see DataHello.
  BasicCallLink(IoThreads& threads, Executor& timers, const Clock& clock, std::string address,
                std::string cluster_uuid, uint64_t origin = 0)
      : threads_(threads),
        timers_(timers),
        clock_(clock),
        address_(std::move(address)),
        origin_(origin),
        cluster_uuid_(std::move(cluster_uuid)) {}

  const std::string& address() const { return address_; }
  // Sets the cluster that later connections ask for.
  void ExpectCluster(const std::string& cluster_uuid) {
    absl::MutexLock lock(&mutex_);
    cluster_uuid_ = cluster_uuid;
  }

  // Sends one request, without retries, and assigns its id. `done` runs exactly once, by `deadline`
  // (Clock::Monotonic), with the server's response or error, UNREACHABLE or TIMED_OUT.
  void Call(typename Calls::Call call, Duration deadline, Done done);
  // Returns when bytes were last received, even a partial response, or when the connection was
  // started if that is later. Returns zero before the first connection.
  Duration last_received() const { return std::max(last_bytes_.load(), connected_at_.load()); }
  // The same, without regard to new connections.
  Duration last_bytes() const { return last_bytes_.load(); }
  // Returns the incarnation of the master on the current connection, or 0 if it has not reported
  // one.
  uint64_t incarnation() const { return incarnation_.load(); }
  // Returns true if the server on the current connection has authenticated itself.
  bool is_authenticated() const { return is_authenticated_.load(); }
  bool is_connecting();  // see FrameLink::is_connecting
  // Closes an established connection if nothing has been received after `since`, because its host
  // may be down. Pending calls fail with UNREACHABLE, and responses that the server had yet to send
  // are lost. The next call reconnects.
  void CloseIfIdleSince(Duration since);
  // Fails pending and later calls with UNREACHABLE. The callbacks of pending calls run on this
  // thread before Stop returns, so the caller must not hold a mutex that they take.
  void Stop();

  typename Calls::Invalidations& invalidations() { return invalidations_; }

 private:
  class Stream;
  struct Pending {
    Duration deadline;
    Duration sent;  // when the request was sent, on BootClock
    Done done;
  };
  using PendingCalls = absl::flat_hash_map<uint64_t, Pending>;

  static void Complete(Done done, absl::StatusOr<Answer> result);
  absl::Status ClosingError() const;
  void OnAnswer(Answer answer);
  void OnEnded(const Stream* stream, const absl::Status& why);
  void ScheduleExpiry(Duration deadline) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ExpireDue(Duration scheduled);

  IoThreads& threads_;
  Executor& timers_;
  const Clock& clock_;
  const std::string address_;
  const uint64_t origin_;
  typename Calls::Invalidations invalidations_;
  std::atomic<Duration> last_bytes_{Duration::zero()}, connected_at_{Duration::zero()};
  std::atomic<uint64_t> incarnation_{0};
  std::atomic<bool> is_authenticated_{false};

  absl::Mutex mutex_;
  std::string cluster_uuid_ ABSL_GUARDED_BY(mutex_);
  // The current connection; null while disconnected.
  std::shared_ptr<Stream> stream_ ABSL_GUARDED_BY(mutex_);
  PendingCalls pending_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_id_ ABSL_GUARDED_BY(mutex_) = 0;
  Duration next_expiry_ ABSL_GUARDED_BY(mutex_) = Duration::max();  // when ExpireDue runs next
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

using CallLink = BasicCallLink<DataProtocol>;
using LeaderCallLink = BasicCallLink<LeaderProtocol>;
using MasterCallLink = BasicCallLink<MasterProtocol>;
using CommandLink = BasicCallLink<CommandProtocol>;

// A process's call links to chunkservers, one per address. Links are never removed. Thread-safe.
class CallLinks {
 public:
  CallLinks(IoThreads& threads, Executor& timers, const Clock& clock, uint64_t origin = 0)
      : threads_(threads), timers_(timers), clock_(clock), origin_(origin) {}
  ~CallLinks() { Stop(); }

  std::shared_ptr<CallLink> To(const std::string& address, const std::string& cluster_uuid);
  void Stop();

 private:
  IoThreads& threads_;
  Executor& timers_;
  const Clock& clock_;
  const uint64_t origin_;
  absl::Mutex mutex_;
  std::map<std::string, std::shared_ptr<CallLink>> links_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
