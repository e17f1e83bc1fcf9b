#include "master/chunks/registry/slow_server_detector.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

// A server is an outlier if its heartbeats were overdue for this share of a period, and for this
// many times the median. With the default interval, the share is a delay of 107 ms for each
// heartbeat.
constexpr double kOutlierShare = 0.3, kOutlierFactor = 3;
// A period is normal below either of these. The gap to the limits above prevents flapping.
constexpr double kNormalShare = 0.15, kNormalFactor = 1.5;
// A single pause affects at most three periods before the server is declared dead.
constexpr size_t kMinOutlierPeriods = 5;
// A server that is slow again within this time of its recovery has had a relapse.
constexpr Duration kRelapseWithin = std::chrono::minutes(10);

}  // namespace

void SlowServerDetector::CountOverdue(Server& server, Duration now) {
  if (!server.overdue_from || now <= *server.overdue_from) return;
  server.overdue += now - *server.overdue_from;
  server.overdue_from = now;
}

void SlowServerDetector::OnHeartbeat(ServerId server, Duration now) {
  Server& state = servers_[server];
  CountOverdue(state, now);
  state.overdue_from = now + interval_;
}

void SlowServerDetector::Suspend(ServerId server) {
  const auto found = servers_.find(server);
  if (found == servers_.end()) return;
  Server& state = found->second;
  state.overdue_from.reset();
  state.overdue = Duration::zero();
  state.outliers.reset();
  state.normal_periods = 0;
}

std::vector<SlowServerDetector::Change> SlowServerDetector::Evaluate(Duration now) {
  const double period = ToSeconds(std::max(now - std::exchange(period_start_, now), kPeriod));
  std::vector<double> shares;
  for (auto& [id, server] : servers_) {
    CountOverdue(server, now);
    if (server.overdue_from) shares.push_back(ToSeconds(server.overdue) / period);
  }
  // Of two servers, neither can be spared: every append needs both.
  std::optional<double> median;
  if (shares.size() >= kReplicationFactor) {
    std::ranges::sort(shares);
    median = shares[(shares.size() - 1) / 2];
  }
  std::vector<Change> changes;
  for (auto& [id, server] : servers_) {
    if (!server.overdue_from) continue;
    const double overdue = ToSeconds(std::exchange(server.overdue, Duration::zero())) / period;
    if (Judge(server, overdue, median, now))
      changes.push_back({id, server.slow, overdue, median.value_or(0)});
  }
  return changes;
}

bool SlowServerDetector::Judge(Server& server, double overdue, std::optional<double> median,
                               Duration now) {
  const bool is_outlier = median && overdue >= kOutlierShare && overdue >= kOutlierFactor * *median;
  server.outliers <<= 1;
  server.outliers[0] = is_outlier;
  if (is_outlier) server.normal_periods = 0;
  if (server.slow) {
    if (overdue < kNormalShare || overdue < kNormalFactor * median.value_or(0))
      ++server.normal_periods;
    if (server.normal_periods < server.recovery_periods) return false;
    server.recovered_at = now;
  } else {
    if (!is_outlier || server.outliers.count() < kMinOutlierPeriods) return false;
    if (now - server.recovered_at >= kRelapseWithin) server.recovery_periods = 0;
    server.recovery_periods =
        std::clamp(2 * server.recovery_periods, kMinRecoveryPeriods, kMaxRecoveryPeriods);
  }
  server.slow = !server.slow;
  return true;
}

}  // namespace appendfs
