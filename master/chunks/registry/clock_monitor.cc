#include "master/chunks/registry/clock_monitor.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/base/problems.h"

namespace appendfs {
namespace {

constexpr Duration kCompareClocksInterval = std::chrono::milliseconds(100);
constexpr Duration kClocksAgreeWithin = std::chrono::seconds(1);
constexpr Duration kReportSkewFrom = std::chrono::seconds(2);
// When all clocks are stepped together, the servers report that one after the other.
constexpr Duration kReportSkewAfter = std::chrono::seconds(2);
constexpr Duration kWaitForAllClocks = std::chrono::seconds(5);
// A century. This keeps sums and differences of offsets from overflowing.
constexpr Duration kMaxClockOffset = std::chrono::hours(100 * 365 * 24);

}  // namespace

std::optional<Duration> FindAgreedOffset(std::vector<Duration> offsets, size_t clocks) {
  if (offsets.size() < 2) return std::nullopt;
  std::ranges::sort(offsets);
  const Duration median = offsets[offsets.size() / 2];
  const auto agreeing = static_cast<size_t>(std::ranges::count_if(offsets, [&](Duration offset) {
    return std::chrono::abs(offset - median) <= kClocksAgreeWithin;
  }));
  return agreeing >= 2 && 2 * agreeing > clocks ? std::optional(median) : std::nullopt;
}

Duration ClockMonitor::OwnOrigin() const {
  const AgreedClock* const clock = cluster_.options().agreed_clock;
  return Duration(clock ? clock->machine().WallNanos() : cluster_.WallNanos()) - cluster_.Now();
}

void ClockMonitor::Fill(v1::ClusterTime& time) const {
  time.set_reference_ns(static_cast<uint64_t>((reference_start_ + cluster_.Now()).count()));
  if (agreed_) time.set_correction_ns(agreed_->count());
}

void ClockMonitor::OnRegistered(ServerId server, v1::RegisterResponse& response) {
  offsets_.erase(server);
  Fill(*response.mutable_time());
}

void ClockMonitor::OnHeartbeat(const v1::HeartbeatRequest& request,
                               v1::HeartbeatResponse& response) {
  if (request.has_clock_offset_ns())
    offsets_[ServerId(request.server_id())] =
        std::clamp(Duration(request.clock_offset_ns()), -kMaxClockOffset, kMaxClockOffset);
  Fill(*response.mutable_time());
}

void ClockMonitor::OnTick(Duration now) {
  if (now < next_comparison_) return;
  next_comparison_ = now + kCompareClocksInterval;
  absl::erase_if(offsets_, [this](const auto& one) CLUSTER_LOCKED {
    return one.first && !cluster_.servers.IsAlive(one.first);
  });
  // The monotonic clock is read again, because this process may have been paused since `now`.
  const Duration own = OwnOrigin() - reference_start_;
  // Reports from before a jump of this clock do not tell whether the others have jumped with it.
  if (std::chrono::abs(own - offsets_[ServerId()]) > kClocksAgreeWithin) offsets_.clear();
  offsets_[ServerId()] = own;
  std::vector<Duration> all;
  for (const auto& [server, offset] : offsets_) all.push_back(offset);
  agreed_ = FindAgreedOffset(std::move(all), cluster_.servers.alive_count() + 1);
  if (AgreedClock* const clock = cluster_.options().agreed_clock; clock && agreed_)
    clock->Agree(static_cast<uint64_t>((reference_start_ + *agreed_).count()));

  const Duration right = agreed_.value_or(own);
  // The servers that have yet to register may outvote this master.
  if (!agreed_ && cluster_.Now() - cluster_.started() < kWaitForAllClocks) return;
  const absl::btree_map<ServerId, Duration> before = std::exchange(skews_, {});
  absl::btree_map<ServerId, Duration> were_wrong = std::exchange(wrong_since_, {});
  for (const auto& [server, offset] : offsets_) {
    const Duration skew = offset - right;
    // A reported clock has to come closer than the limit, so that the report does not flap.
    if (std::chrono::abs(skew) < (before.contains(server) ? kClocksAgreeWithin : kReportSkewFrom))
      continue;
    wrong_since_[server] = were_wrong.try_emplace(server, now).first->second;
    if (now - wrong_since_[server] < kReportSkewAfter) continue;
    skews_[server] = skew;
    if (!before.contains(server))
      cluster_.events().Emit(
          {"clock-skew", ClusterEvent::Level::kWarning, DescribeSkew(server, skew), server});
  }
}

std::string ClockMonitor::DescribeSkew(ServerId server, Duration skew) const {
  const auto seconds = std::chrono::round<std::chrono::seconds>(std::chrono::abs(skew));
  return StrCat("the clock of ", server ? Describe(*cluster_.servers.Find(server)) : "the master",
                " is ", DurationToString(1000 * static_cast<uint64_t>(seconds.count())),
                skew > Duration::zero() ? " ahead of " : " behind ",
                agreed_ ? "the other servers" : "the master");
}

void ClockMonitor::AddProblems(v1::GetStatusResponse& status) const {
  for (const auto& [server, skew] : skews_)
    problems::Add(status, problems::kClockSkew,
                  StrCat(DescribeSkew(server, skew), ": synchronize the clocks with NTP"), server);
}

}  // namespace appendfs
