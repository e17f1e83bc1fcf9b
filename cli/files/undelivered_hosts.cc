#include "cli/files/undelivered_hosts.h"

#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <utility>

#include "client/meta/path.h"
#include "client/search_queries.h"

namespace appendfs::cli {
namespace {

// A host counts as silent only after minutes.
constexpr Duration kHostRequestInterval = std::chrono::seconds(30);

// Returns true if the target can select a file at or below the directory.
bool ReachesDirectory(const FollowTarget& target, const std::deque<std::string>& directory) {
  using Kind = FollowTarget::Kind;
  const bool is_glob = target.kind == Kind::kPattern || target.kind == Kind::kTrees;
  std::deque<std::string> steps = PathComponents(target.path);
  std::erase(steps, ".");
  for (size_t i = 0; i < std::min(steps.size(), directory.size()); ++i) {
    if (is_glob && steps[i] == "**") return true;
    if (!NameScope{.name = steps[i], .is_glob = is_glob}.Selects(directory[i])) return false;
  }
  return steps.size() > directory.size() || target.kind == Kind::kTree ||
         target.kind == Kind::kTrees;
}

}  // namespace

absl::StatusOr<Gaps> FindUndeliveredHosts(Client& client, const std::vector<FollowTarget>& targets,
                                          const TimeRange& times) {
  Gaps gaps;
  auto* const cluster = dynamic_cast<SearchQueries*>(&client);
  if (cluster == nullptr) return gaps;
  v1::PlanSearchRequest request;
  request.set_with_hosts(true);
  APPENDFS_ASSIGN_OR_RETURN(const v1::PlanSearchResponse plan,
                            cluster->PlanSearch(std::move(request)));
  gaps.has_more_hosts = plan.has_more_hosts();
  std::set<std::pair<std::string, uint64_t>> seen;  // a host has a spool for each of its mounts
  for (const v1::UndeliveredHost& host : plan.hosts()) {
    const std::deque<std::string> directory = PathComponents(host.path());
    const auto reaches = [&](const FollowTarget& one) { return ReachesDirectory(one, directory); };
    if (times.MayPrecedeEnd(host.since_ns(), 0) && std::ranges::any_of(targets, reaches) &&
        seen.emplace(host.name(), host.directory()).second)
      gaps.hosts.push_back(host);
  }
  return gaps;
}

UndeliveredHostWatch::UndeliveredHostWatch(Client& client, std::vector<FollowTarget> targets,
                                           Gaps known)
    : client_(client),
      targets_(std::move(targets)),
      known_(std::move(known)),
      next_request_(SystemClock().Monotonic() + kHostRequestInterval) {}

std::vector<GapWarning> UndeliveredHostWatch::Poll() {
  const Duration now = SystemClock().Monotonic();
  if (!answer_.valid() && now >= next_request_)
    answer_ = std::async(std::launch::async, [this] {
      const InterruptionScope scope(&cancellation_);
      return FindUndeliveredHosts(client_, targets_, {});
    });
  if (!answer_.valid() || answer_.wait_for(Duration(0)) != std::future_status::ready) return {};
  next_request_ = now + kHostRequestInterval;
  absl::StatusOr<Gaps> found = answer_.get();
  if (!found.ok()) return {};  // the follower reports the outage
  const Gaps before = std::exchange(known_, *found);
  found->has_more_hosts &= !before.has_more_hosts;
  std::erase_if(found->hosts, [&before](const v1::UndeliveredHost& host) {
    return std::ranges::any_of(before.hosts, [&host](const v1::UndeliveredHost& known) {
      return known.name() == host.name() && known.directory() == host.directory();
    });
  });
  return SummarizeGaps(*found);
}

}  // namespace appendfs::cli
