#pragma once

#include <grpcpp/channel.h>

#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/rpc/channel.h"
#include "common/security/credentials.h"

namespace appendfs {

// A gRPC channel for clients that run for months. A connection authenticates with the key that the
// client had when it connected, and that key is refused soon after a key rotation. So this class
// creates a new channel whenever the certificate changes. Thread-safe.
class ReconnectingChannel {
 public:
  // The constructor takes the same arguments as MakeChannel.
  ReconnectingChannel(std::string address, std::shared_ptr<Credentials> credentials, v1::Role role,
                      Duration connect_timeout = kChannelConnectTimeout);

  // Returns the channel to use for the next call.
  std::shared_ptr<grpc::Channel> Get() const;
  // Replaces the channel with one that allows twice as long for connecting, but at most `limit`.
  // Call it after an error with the detail HANDSHAKE_TIMEOUT.
  void ExtendConnectTimeout(Duration limit) const;

 private:
  const std::string address_;
  const std::shared_ptr<Credentials> credentials_;
  const v1::Role role_;
  mutable absl::Mutex mutex_;
  mutable Duration connect_timeout_ ABSL_GUARDED_BY(mutex_);
  mutable std::shared_ptr<const Identity> channel_identity_ ABSL_GUARDED_BY(mutex_);
  mutable std::shared_ptr<grpc::Channel> channel_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
