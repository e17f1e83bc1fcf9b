#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/registry_client.h"
#include "common/clock.h"
#include "common/util/adaptive_timeout.h"

namespace appendfs {

// A RegistryClient that follows the leader among several masters. Calls go to the master that
// responded last, until the caller calls TryNextMaster or another master announces that it is the
// leader. Once a master has sent the list of masters, those addresses are tried first for the life
// of the process. The timeouts for a master that is too slow grow until it responds. Only one RPC
// may run at a time; the other methods are thread-safe.
class LeaderClient final : public RegistryClient {
 public:
  // Creates the client for one master. Its heartbeats time out after `timeout`.
  using Connect =
      std::function<std::unique_ptr<RegistryClient>(const std::string& address, Duration timeout)>;
  // `addresses` must not be empty.
  LeaderClient(std::vector<std::string> addresses, Connect connect);

  absl::StatusOr<v1::RegisterResponse> Register(const v1::RegisterRequest& request) override;
  absl::Status ReportChunks(const v1::ReportChunksRequest& request) override;
  absl::StatusOr<v1::HeartbeatResponse> Heartbeat(const v1::HeartbeatRequest& request) override;
  void Cancel() override;
  bool TryNextMaster() override;

  // Switches to the master at `address`, which has announced that it is the leader, and updates the
  // list of masters. Cancels a call that is in flight to another master.
  void Follow(const std::string& address, const std::vector<std::string>& masters);
  // Returns the address of the master that gets the calls now.
  std::string current();

 private:
  // Returns the client for the current master, and creates it if necessary.
  absl::StatusOr<std::shared_ptr<RegistryClient>> CurrentClient();
  // Makes a call to the current master, and adapts that master's timeout to the result.
  template <class Call>
  auto CallCurrent(Call call) -> decltype(call(std::declval<RegistryClient&>()));
  void AdaptTimeout(const RegistryClient& client, const absl::Status& result, Duration took);
  Duration InitialTimeout() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  Duration CurrentTimeout() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  void OnAnswer(const std::vector<std::string>& masters);
  void SetMasters(const std::vector<std::string>& masters) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::vector<std::string> configured_;
  const Connect connect_;

  absl::Mutex mutex_;
  std::vector<std::string> masters_ ABSL_GUARDED_BY(mutex_);
  std::string current_ ABSL_GUARDED_BY(mutex_);
  // The client for the current master; null until the first call to that master.
  std::shared_ptr<RegistryClient> client_ ABSL_GUARDED_BY(mutex_);
  uint64_t switches_ ABSL_GUARDED_BY(mutex_) = 0;  // counts changes of the current master
  uint64_t switches_at_last_call_ ABSL_GUARDED_BY(mutex_) =
      0;                                                // `switches_` at the time of the last call
  size_t failed_attempts_ ABSL_GUARDED_BY(mutex_) = 0;  // masters tried since the last response
  // The heartbeat timeouts of the masters that were too slow for the initial one.
  std::map<std::string, AdaptiveTimeout> slow_masters_ ABSL_GUARDED_BY(mutex_);
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
