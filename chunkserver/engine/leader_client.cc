#include "chunkserver/engine/leader_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace appendfs {
namespace {

constexpr Duration kHeartbeatTimeout = std::chrono::seconds(2);
// With several masters, time out sooner: another one may have become the leader, and trying the
// others is cheap. If none has, the next heartbeat to the same master continues the registration.
constexpr Duration kReplicatedHeartbeatTimeout = std::chrono::milliseconds(700);

const absl::Status& StatusOf(const absl::Status& status) { return status; }
template <class Response>
const absl::Status& StatusOf(const absl::StatusOr<Response>& result) {
  return result.status();
}

}  // namespace

LeaderClient::LeaderClient(std::vector<std::string> addresses, Connect connect)
    : configured_(std::move(addresses)),
      connect_(std::move(connect)),
      masters_(configured_),
      current_(configured_.front()) {}

absl::StatusOr<std::shared_ptr<RegistryClient>> LeaderClient::CurrentClient() {
  std::string address;
  Duration timeout;
  uint64_t switches;
  {
    absl::MutexLock lock(&mutex_);
    if (cancelled_) return MakeError(v1::SHUTTING_DOWN, "this server is about to exit");
    switches_at_last_call_ = switches = switches_;
    if (client_) return client_;
    address = current_;
    timeout = CurrentTimeout();
  }
  std::shared_ptr<RegistryClient> client = connect_(address, timeout);
  absl::MutexLock lock(&mutex_);
  if (cancelled_ || switches != switches_)
    return MakeError(v1::NOT_LEADER, "the leader changed while this server was connecting");
  return client_ = std::move(client);
}

Duration LeaderClient::InitialTimeout() const {
  return masters_.size() > 1 ? kReplicatedHeartbeatTimeout : kHeartbeatTimeout;
}

Duration LeaderClient::CurrentTimeout() const {
  const auto slow = slow_masters_.find(current_);
  return slow == slow_masters_.end() ? InitialTimeout() : slow->second.Get();
}

template <class Call>
auto LeaderClient::CallCurrent(Call call) -> decltype(call(std::declval<RegistryClient&>())) {
  APPENDFS_ASSIGN_OR_RETURN(const auto client, CurrentClient());
  const SystemClock clock;
  const Duration began = clock.Monotonic();
  auto result = call(*client);
  AdaptTimeout(*client, StatusOf(result), clock.Monotonic() - began);
  return result;
}

void LeaderClient::AdaptTimeout(const RegistryClient& client, const absl::Status& result,
                                Duration took) {
  absl::MutexLock lock(&mutex_);
  if (client_.get() != &client) return;  // another master has announced itself meanwhile
  const auto slow = slow_masters_.find(current_);
  if (HasReason(result, v1::TIMED_OUT) || DetailOf(result) == v1::Error::HANDSHAKE_TIMEOUT) {
    slow_masters_.try_emplace(current_, InitialTimeout()).first->second.OnTimeout();
    // A connection has its timeout from the start, so the next call needs a new one. The caller
    // still holds the client, which is thus closed without the lock.
    if (!HasReason(result, v1::TIMED_OUT))
      client_ = nullptr;
    else
      client_->SetHeartbeatTimeout(CurrentTimeout());
  } else if (HasReason(result, v1::UNREACHABLE)) {
    // The master is not slow but gone, and a long timeout would only delay the next attempts.
    if (slow_masters_.erase(current_) > 0) client_ = nullptr;
  } else if (slow != slow_masters_.end()) {
    slow->second.OnSuccess(took);
    client_->SetHeartbeatTimeout(slow->second.Get());
  }
  // Once the leader responds, the next failover must not wait long for a master that hangs.
  if (result.ok() && !slow_masters_.empty())
    std::erase_if(slow_masters_,
                  [current = current_](const auto& one) { return one.first != current; });
}

absl::StatusOr<v1::RegisterResponse> LeaderClient::Register(const v1::RegisterRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(v1::RegisterResponse response, CallCurrent([&](RegistryClient& client) {
                              return client.Register(request);
                            }));
  OnAnswer({response.masters().begin(), response.masters().end()});
  return response;
}

absl::Status LeaderClient::ReportChunks(const v1::ReportChunksRequest& request) {
  return CallCurrent([&](RegistryClient& client) { return client.ReportChunks(request); });
}

absl::StatusOr<v1::HeartbeatResponse> LeaderClient::Heartbeat(const v1::HeartbeatRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(
      v1::HeartbeatResponse response,
      CallCurrent([&](RegistryClient& client) { return client.Heartbeat(request); }));
  OnAnswer({response.masters().begin(), response.masters().end()});
  return response;
}

void LeaderClient::Cancel() {
  std::shared_ptr<RegistryClient> client;
  {
    absl::MutexLock lock(&mutex_);
    cancelled_ = true;
    client = client_;
  }
  if (client) client->Cancel();
}

bool LeaderClient::TryNextMaster() {
  std::shared_ptr<RegistryClient> old_client;
  absl::MutexLock lock(&mutex_);
  if (switches_at_last_call_ != switches_) return true;  // the client has already switched masters
  if (masters_.size() == 1 && masters_.front() == current_) return false;
  const auto at = std::ranges::find(masters_, current_);
  current_ = at == masters_.end() || at + 1 == masters_.end() ? masters_.front() : *(at + 1);
  // Keep the old client alive, so that it is closed after the lock is released.
  old_client = std::exchange(client_, nullptr);
  ++switches_;
  if (++failed_attempts_ < masters_.size()) return true;
  failed_attempts_ = 0;
  return false;
}

void LeaderClient::Follow(const std::string& address, const std::vector<std::string>& masters) {
  std::shared_ptr<RegistryClient> old_client;
  {
    absl::MutexLock lock(&mutex_);
    SetMasters(masters);
    if (address.empty() || address == current_) return;
    current_ = address;
    old_client = std::exchange(client_, nullptr);
    ++switches_;
    failed_attempts_ = 0;
  }
  if (old_client) old_client->Cancel();
}

std::string LeaderClient::current() {
  absl::MutexLock lock(&mutex_);
  return current_;
}

void LeaderClient::OnAnswer(const std::vector<std::string>& masters) {
  absl::MutexLock lock(&mutex_);
  failed_attempts_ = 0;
  SetMasters(masters);
}

void LeaderClient::SetMasters(const std::vector<std::string>& masters) {
  if (masters.empty()) return;  // a standalone master sends no list
  masters_ = masters;
  // Keep the configured addresses as a fallback, because the names that the masters use for each
  // other may not resolve on this host.
  for (const std::string& address : configured_)
    if (std::ranges::find(masters_, address) == masters_.end()) masters_.push_back(address);
}

}  // namespace appendfs
