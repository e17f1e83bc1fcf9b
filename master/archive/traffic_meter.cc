#include "master/archive/traffic_meter.h"

#include <algorithm>

namespace appendfs {
namespace {

constexpr Duration kTrafficStep = std::chrono::hours(1), kTrafficWindow = std::chrono::hours(24);

}  // namespace

void TrafficMeter::RememberTotals() {
  const Duration now = clock_.Monotonic();
  if (now - history_.back().first >= kTrafficStep) history_.emplace_back(now, total_);
  while (history_.size() > 1 && now - history_[1].first >= kTrafficWindow) history_.pop_front();
}

void TrafficMeter::AddWrite(uint64_t sent_bytes, uint64_t received_bytes) {
  absl::MutexLock lock(&mutex_);
  RememberTotals();
  total_.set_write_requests(total_.write_requests() + 1);
  total_.set_sent_bytes(total_.sent_bytes() + sent_bytes);
  total_.set_received_bytes(total_.received_bytes() + received_bytes);
}

void TrafficMeter::AddReads(uint64_t requests, uint64_t received_bytes) {
  absl::MutexLock lock(&mutex_);
  RememberTotals();
  total_.set_read_requests(total_.read_requests() + requests);
  total_.set_received_bytes(total_.received_bytes() + received_bytes);
}

void TrafficMeter::Fill(v1::ArchiveStatus& status) const {
  absl::MutexLock lock(&mutex_);
  const v1::ArchiveTraffic& before = history_.front().second;
  const Duration time =
      std::max<Duration>(clock_.Monotonic() - history_.front().first, std::chrono::seconds(1));
  const auto per_day = [time](uint64_t count) {
    return static_cast<uint64_t>(static_cast<double>(count) *
                                 static_cast<double>(kTrafficWindow.count()) /
                                 static_cast<double>(time.count()));
  };
  *status.mutable_traffic() = total_;
  v1::ArchiveTraffic& daily = *status.mutable_daily_traffic();
  daily.set_write_requests(per_day(total_.write_requests() - before.write_requests()));
  daily.set_read_requests(per_day(total_.read_requests() - before.read_requests()));
  daily.set_sent_bytes(per_day(total_.sent_bytes() - before.sent_bytes()));
  daily.set_received_bytes(per_day(total_.received_bytes() - before.received_bytes()));
  status.set_traffic_seconds(static_cast<uint64_t>(time / std::chrono::seconds(1)));
}

}  // namespace appendfs
