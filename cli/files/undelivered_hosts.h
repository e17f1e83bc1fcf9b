#pragma once

#include <future>
#include <vector>

#include "cli/files/gap_warnings.h"
#include "client/appendfs.h"
#include "client/follow/path_pattern.h"
#include "common/clock.h"
#include "common/interruption.h"

namespace appendfs::cli {

// Returns the silent, stuck or refused hosts that may have lines of the time range for `targets`,
// also in files that do not exist yet.
absl::StatusOr<Gaps> FindUndeliveredHosts(Client& client, const std::vector<FollowTarget>& targets,
                                          const TimeRange& times);

// Tells a follower of the hosts that stop delivering while it runs. The leader is asked in the
// background, so that its outage delays no line. Not thread-safe.
class UndeliveredHostWatch {
 public:
  // `client` must outlive the watch. The caller has reported `known`.
  UndeliveredHostWatch(Client& client, std::vector<FollowTarget> targets, Gaps known);
  ~UndeliveredHostWatch() {
    cancellation_.Fire(MakeError(v1::INTERRUPTED, "the follower has ended"));
  }

  // Returns the warnings that are due, without waiting.
  std::vector<GapWarning> Poll();

 private:
  Client& client_;
  const std::vector<FollowTarget> targets_;
  Gaps known_;
  Duration next_request_;
  Interruption cancellation_;
  std::future<absl::StatusOr<Gaps>> answer_;  // last, because its destructor waits for the request
};

}  // namespace appendfs::cli
