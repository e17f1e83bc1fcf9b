#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/files/gap_warnings.h"
#include "client/follow/log_follower.h"

namespace appendfs::cli {

inline constexpr char kUnreadableMessage[] = "permission denied; waiting for a readable file";

using Warn = std::function<void(const std::string&)>;

// Returns the message for a call of FollowOptions::on_outage.
std::string DescribeOutage(const absl::Status& cause);

// Returns the options with which subcommands follow lines: the user's permissions apply, files that
// are not plain text are skipped, and `warn`, which may be empty, gets a message for each event.
// With `warn_of_file`, the caller can sum up the files that are not text.
FollowOptions FollowLinesOptions(const Warn& warn, WarnOfFile warn_of_file = nullptr);

// With `recursive`, a path without wildcards stands for all files at or below it.
absl::StatusOr<std::vector<LogFollower::Target>> ToFollowTargets(
    const std::vector<std::string>& paths, bool recursive = false);

// A follower that has started from a plan where that is possible.
struct PlannedFollower {
  // The plan fetches the last `text_bytes` of each log.
  static absl::StatusOr<PlannedFollower> Create(Client& client, std::vector<FollowTarget> targets,
                                                FollowOptions options, uint64_t text_bytes);
  LogFollower* operator->() const { return follower.get(); }

  std::unique_ptr<Client> start;  // may be null; the follower uses it
  std::unique_ptr<LogFollower> follower;
};

}  // namespace appendfs::cli
