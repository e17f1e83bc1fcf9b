#include "common/rpc/reconnecting_channel.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

bool HaveSameCertificate(const Identity* one, const Identity* other) {
  if (one == nullptr || other == nullptr) return one == other;
  return one->certificate() == other->certificate();
}

}  // namespace

ReconnectingChannel::ReconnectingChannel(std::string address,
                                         std::shared_ptr<Credentials> credentials, v1::Role role,
                                         Duration connect_timeout)
    : address_(std::move(address)),
      credentials_(std::move(credentials)),
      role_(role),
      connect_timeout_(connect_timeout) {}

std::shared_ptr<grpc::Channel> ReconnectingChannel::Get() const {
  const std::shared_ptr<const Identity> identity =
      credentials_ ? credentials_->identity() : nullptr;
  absl::MutexLock lock(&mutex_);
  // Reconnect only if the certificate has changed, not for a change in the trusted CAs. During a CA
  // rotation, a new connection with a certificate from the old CA may be refused.
  if (!channel_ || !HaveSameCertificate(channel_identity_.get(), identity.get())) {
    channel_ = MakeChannel(address_, credentials_, role_, connect_timeout_);
    channel_identity_ = identity;
  }
  return channel_;
}

void ReconnectingChannel::ExtendConnectTimeout(Duration limit) const {
  absl::MutexLock lock(&mutex_);
  connect_timeout_ = std::max(kChannelConnectTimeout, std::min(2 * connect_timeout_, limit));
  channel_ = nullptr;
}

}  // namespace appendfs
