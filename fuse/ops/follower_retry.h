#pragma once

#include <chrono>
#include <memory>

#include "common/interruption.h"
#include "common/status.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/current_call.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Each waiting follower occupies a request thread. Half of the threads stay available for other
// requests, such as the writes that go to a spool.
inline constexpr int kMaxWaitingFollowers = 128;

// Returns the result of `attempt`. Retries it while it fails because the cluster is unavailable and
// `must_wait` returns true, until the request is interrupted or the mount ends.
template <class Attempt, class MustWait>
auto RetryWhile(MountState& state, Attempt attempt, MustWait must_wait) {
  const auto may_retry = [&](const absl::Status& status) {
    return (IsTransient(status) || HasReason(status, v1::SPOOLED)) && InterruptionStatus().ok() &&
           !state.session_has_ended() && must_wait();
  };
  auto result = attempt();
  if (result.ok() || !may_retry(result.status())) return result;
  if (++state.waiting_followers <= kMaxWaitingFollowers) {
    // An attempt normally takes a whole timeout. The pause is for those that fail immediately.
    constexpr Duration kPause = std::chrono::milliseconds(100);
    do {
      if (SleepUnlessInterrupted(kPause))
        result = attempt();
      else
        result = InterruptionStatus();
    } while (!result.ok() && may_retry(result.status()));
  }
  --state.waiting_followers;
  return result;
}

// Like RetryWhile, for a request that stays a follower's once it has been recognized as one. See
// FollowerTracker.
template <class Attempt, class IsFollowing>
auto RetryForFollower(MountState& state, Attempt attempt, IsFollowing is_following) {
  bool follows = false;
  return RetryWhile(state, attempt, [&] { return follows = follows || is_following(); });
}

// Returns true if the current request may belong to a follower that checks whether its file was
// rotated. A request does not reveal which path it is a part of.
inline bool IsFollowerLookup(const MountState& state) {
  const std::shared_ptr<Call> call = CallScope::Current();
  return state.followers.PolledShortlyBefore(call->inspected.process(), call->begun);
}

}  // namespace appendfs::fuse
