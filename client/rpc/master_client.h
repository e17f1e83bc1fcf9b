#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/master_rpcs.h"
#include "common/status.h"
#include "proto/master.pb.h"

namespace appendfs {

class ClientIdentity;

// The client for the master's metadata service. Thread-safe.
//
// Blocking calls are retried while the master is down, starting or unresponsive, with the same
// bytes and so the same MutationId. At `deadline` (Clock::Monotonic) they return the last error,
// UNREACHABLE, TIMED_OUT or NOT_LEADER, with the master's address. With several masters, calls go
// to the leader and follow a failover immediately (client/rpc/leader_connection.h).
class MasterClient {
 public:
  // Timeout of one attempt, after which the request is retried.
  static constexpr Duration kAttempt = std::chrono::seconds(5);

  // `addresses` is a comma-separated list of host:port. `timers` runs the timeouts of attempts.
  // `identity` receives the security state in the masters' responses, supplies the KnownCluster,
  // and must outlive Stop; it is null if the client neither has nor needs an identity.
  static std::unique_ptr<MasterClient> Create(std::string addresses, Executor& timers,
                                              const Clock& clock,
                                              ClientIdentity* identity = nullptr);
  virtual ~MasterClient() = default;
  // Fails all calls with UNREACHABLE, and returns after the last callback. Later calls fail
  // immediately, on the timer thread.
  virtual void Stop() {}

  // Receives invalidations, for a client that caches metadata. Called in order with the responses,
  // on a link thread that may hold a lock; must not block.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    // The master waits for `ack`. Call it from any thread, in the order of the invalidations.
    virtual void OnChanged(const std::vector<InodeId>& inodes,
                           absl::AnyInvocable<void() &&> ack) = 0;
    virtual void OnRefused() = 0;  // responses to requests in flight must not be cached
    virtual void OnLost() = 0;     // everything cached must be dropped
  };
  // Subscribes to invalidations. Call it before the first request; `watcher` must outlive Stop.
  virtual void Watch(Watcher&) {}
  // LeaseExpiry returns until when (BootClock) cached metadata is valid. HasLease returns whether
  // it is valid now.
  virtual Duration LeaseExpiry() const { return Duration::zero(); }
  virtual bool HasLease() const { return false; }

  // Receives the address and incarnation (0 if not reported) of the current master: once
  // immediately, and then whenever either changes. Called on any thread until Stop; must not block.
  using OnLeader = std::function<void(const std::string& address, uint64_t incarnation)>;
  virtual void Follow(OnLeader) {}

  // Opens new connections and retries the calls in flight. Used after the client's identity has
  // changed.
  virtual void Reconnect() {}

  // Returns the cluster's time in nanoseconds, which is this host's unless that is wrong. It is
  // unknown until a master has told it.
  virtual std::optional<uint64_t> ClusterNanos() const { return std::nullopt; }
  // Returns true from a jump of this host's clock until a master confirms the cluster's time.
  virtual bool IsTimeInDoubt() const { return false; }

  // Continues a session that another process has opened and received this response for.
  virtual void Adopt(const v1::OpenSessionResponse&) {}
  // Accepts only masters of this cluster from now on, although there is no session yet.
  virtual void ExpectCluster(const std::string&) {}

  template <class Response>
  using Result = absl::StatusOr<Response>;

  // One overload of Call for each blocking RPC in common/master_rpcs.h.
#define APPENDFS_DECLARE_CALL(Name, Request, Response, ...) \
  virtual Result<v1::Response> Call(const v1::Request& request, Duration deadline) = 0;
  APPENDFS_FOR_EACH_BLOCKING_RPC(APPENDFS_DECLARE_CALL)
#undef APPENDFS_DECLARE_CALL

  // Asks the master for the chunk to append to, in one attempt. `done` runs by `deadline`, on a
  // link or timer thread or in Stop, and never from inside this call.
  virtual void OpenTail(const v1::OpenTailRequest& request, Duration deadline,
                        absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) = 0;
  // Reports a bad replica to the master. Makes one attempt, and does not wait for the response.
  virtual void ReportReplica(const v1::ReportReplicaRequest& request) = 0;
  // Reports whether a chunkserver responds to this client, in one attempt. `done` gets
  // ReportLinkResponse.keep_probing, or false after an error.
  virtual void ReportLink(const v1::ReportLinkRequest&, absl::AnyInvocable<void(bool) &&> done) {
    std::move(done)(false);
  }
};

}  // namespace appendfs
