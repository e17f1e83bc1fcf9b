#pragma once

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/security/credentials.h"
#include "common/status.h"
#include "proto/locks.pb.h"

namespace appendfs {

// The client for the master's lock service. Each call makes one attempt, and completes once, on a
// gRPC thread, by `deadline` (Clock::Monotonic). Thread-safe.
class LockClient {
 public:
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  // Calls go to `address` (host:port) until `Follow` names another; the MasterClient alone looks
  // for the leader. A master of another cluster than `cluster_uuid` counts as unreachable.
  static std::unique_ptr<LockClient> Create(const std::string& address, const Clock& clock,
                                            std::shared_ptr<Credentials> credentials = nullptr,
                                            std::string cluster_uuid = "");
  virtual ~LockClient() = default;
  // Switches to the leader at this address. Calls pending at other masters fail with UNREACHABLE,
  // and their responses are ignored.
  virtual void Follow(const std::string&) {}
  // Cancels running calls and waits for their callbacks. Later calls fail.
  virtual void Stop() = 0;

  virtual void Send(const v1::SetLockRequest& request, Duration deadline,
                    Done<v1::SetLockResponse> done) = 0;
  virtual void Send(const v1::WithdrawLockRequest& request, Duration deadline,
                    Done<v1::WithdrawLockResponse> done) = 0;
  virtual void Send(const v1::TestLockRequest& request, Duration deadline,
                    Done<v1::TestLockResponse> done) = 0;
  virtual void Send(const v1::ReclaimLocksRequest& request, Duration deadline,
                    Done<v1::ReclaimLocksResponse> done) = 0;
};

}  // namespace appendfs
