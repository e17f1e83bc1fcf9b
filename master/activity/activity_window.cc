#include "master/activity/activity_window.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

namespace appendfs {
namespace {

constexpr Duration kActivitySlot = std::chrono::seconds(5);
// A finished slot keeps few rows, because each query adds up all slots.
constexpr size_t kRowsPerFinishedSlot = 64;
// In a full cluster every log is refused. The storm is among the first, so later ones are left out.
constexpr size_t kMaxRefusedLogs = 1024;

struct Traffic {
  uint64_t bytes = 0, refusals = 0;
  double current_rate = 0, average_rate = 0;
};
using TrafficById = std::map<uint64_t, Traffic>;

// Sorts by the higher of both rates, so that a storm is first as soon as it starts, and is still
// listed after it has stopped.
std::vector<std::pair<uint64_t, Traffic>> BusiestFirst(const TrafficById& traffic) {
  std::vector<std::pair<uint64_t, Traffic>> sorted(traffic.begin(), traffic.end());
  std::ranges::stable_sort(sorted, std::greater<>(), [](const auto& entry) {
    const Traffic& one = entry.second;
    return std::pair(std::max(one.current_rate, one.average_rate), one.refusals);
  });
  return sorted;
}

}  // namespace

AppendTally& ActivityWindow::Advance(Duration now) {
  const Duration start = now - (now - began_) % kActivitySlot;
  if (!slots_.empty() && slots_.rbegin()->first < start) {
    slots_.rbegin()->second.Shrink(kRowsPerFinishedSlot);
    slots_.erase(slots_.begin(), slots_.lower_bound(start - kLength));
    std::erase_if(refusals_, [&](const auto& log) { return now - log.second.time > kLength; });
  }
  return slots_[start];
}

uint64_t ActivityWindow::HostId(const std::string& host) {
  if (host.empty()) return 0;
  const uint64_t id = std::hash<std::string>()(host) | 1;
  host_names_[id] = host;
  return id;
}

void ActivityWindow::AddBytes(InodeId log, const std::string& host, uint64_t bytes, Duration now) {
  Advance(now).Add({log.value(), HostId(host), bytes});
}

void ActivityWindow::AddRefusal(InodeId log, const std::string& host, Reason reason, Duration now) {
  Advance(now);
  if (refusals_.size() >= kMaxRefusedLogs && !refusals_.contains(log.value())) return;
  Refusal& refusal = refusals_[log.value()];
  refusal.reason = reason;
  refusal.time = now;
  ++refusal.count;
  if (!host.empty() && refusal.hosts.size() <= kMaxHostsPerLog) refusal.hosts.insert(HostId(host));
}

v1::Activity ActivityWindow::Rank(Duration now) {
  Advance(now);
  // One report covers up to a second, so a shorter time would exaggerate the rates.
  constexpr Duration kMinTime = std::chrono::seconds(1);
  const Duration window = std::clamp(now - began_, kMinTime, kLength);
  const Duration current_since = std::max(began_, slots_.rbegin()->first - 2 * kActivitySlot);
  const Duration current = std::max(now - current_since, kMinTime);

  TrafficById logs, hosts;
  std::map<uint64_t, TrafficById> hosts_by_log;
  for (const auto& [start, slot] : slots_) {
    const bool is_current = start >= current_since;
    for (const AppendTally::Row& row : slot.Rows()) {
      const auto add_to = [&](Traffic& traffic) {
        traffic.bytes += row.bytes;
        traffic.average_rate += static_cast<double>(row.bytes) / ToSeconds(window);
        if (is_current) traffic.current_rate += static_cast<double>(row.bytes) / ToSeconds(current);
      };
      if (row.file != 0) add_to(logs[row.file]);
      if (row.writer != 0) add_to(hosts[row.writer]);
      if (row.file != 0 && row.writer != 0) add_to(hosts_by_log[row.file][row.writer]);
    }
  }
  for (const auto& [log, refusal] : refusals_) {
    logs[log].refusals = refusal.count;
    for (const uint64_t host : refusal.hosts) hosts_by_log[log].try_emplace(host);
  }

  const auto list_hosts = [this](const TrafficById& all, int limit, auto& message) {
    for (const auto& [id, traffic] : BusiestFirst(all)) {
      if (message.hosts_size() == limit) break;
      const std::string* name = host_names_.Find(id);
      v1::Activity::Host& host = *message.add_hosts();
      host.set_name(name ? *name : "unknown");
      host.set_byte_rate(static_cast<uint64_t>(traffic.current_rate));
      host.set_bytes(traffic.bytes);
    }
  };
  v1::Activity activity;
  activity.set_window_ms(window / std::chrono::milliseconds(1));
  list_hosts(hosts, kMaxListed, activity);
  for (const auto& [id, traffic] : BusiestFirst(logs)) {
    if (activity.logs_size() >= (traffic.refusals > 0 ? 2 : 1) * kMaxListed) continue;
    v1::Activity::Log& log = *activity.add_logs();
    log.set_log_id(id);
    if (traffic.refusals > 0) log.set_refusal(refusals_[id].reason);
    log.set_byte_rate(static_cast<uint64_t>(traffic.current_rate));
    log.set_bytes(traffic.bytes);
    list_hosts(hosts_by_log[id], kMaxHostsPerLog, log);
    log.set_more_hosts(static_cast<uint32_t>(hosts_by_log[id].size() - log.hosts_size()));
  }
  return activity;
}

}  // namespace appendfs
