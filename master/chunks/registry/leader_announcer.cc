#include "master/chunks/registry/leader_announcer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/util/backoff.h"
#include "master/chunks/registry/superseded_error.h"

namespace appendfs {
namespace {

constexpr Duration kAnnounceTimeout = std::chrono::seconds(1);
// Retry quickly at first: the first announcements may arrive before this master accepts calls.
constexpr Duration kMinAnnounceInterval = std::chrono::milliseconds(20);
constexpr Duration kMaxAnnounceInterval = std::chrono::milliseconds(500);
// A server that starts later finds the leader on its own.
constexpr Duration kAnnounceFor = std::chrono::seconds(30);

}  // namespace

void LeaderAnnouncer::OnTick(Duration now) {
  if (cluster_.options().leader_announcement.master().empty() || now < next_ ||
      now - cluster_.started() > kAnnounceFor || !cluster_.rollback().empty())
    return;
  interval_ = DoubledBackoff(interval_, kMinAnnounceInterval, kMaxAnnounceInterval);
  next_ = now + interval_;
  for (const ServerState& server : cluster_.servers.all())
    if (server.registration == 0) Announce(server);
}

void LeaderAnnouncer::Announce(const ServerState& server) {
  v1::GreetRequest request = cluster_.options().leader_announcement;
  *request.mutable_origin() = cluster_.origin();
  request.mutable_origin()->set_server_id(server.id.value());
  auto answered = [this,
                   address = server.address](const absl::StatusOr<v1::GreetResponse>& response) {
    const uint64_t ours = cluster_.options().generation;
    if (!response.ok() || response->generation() <= ours) return;
    absl::MutexLock lock(&cluster_.mutex);
    cluster_.OnSuperseded(SupersededError(address, response->generation(), ours));
  };
  cluster_.Post([this, address = server.address, request = std::move(request),
                 answered = std::move(answered)]() mutable {
    cluster_.client().Call(address, std::move(request), kAnnounceTimeout, std::move(answered));
  });
}

}  // namespace appendfs
