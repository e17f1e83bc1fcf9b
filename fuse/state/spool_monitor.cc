#include "fuse/state/spool_monitor.h"

#include <glog/logging.h>

#include <chrono>

namespace appendfs::fuse {
namespace {

constexpr Duration kSpoolPollInterval = std::chrono::seconds(1);

}  // namespace

SpoolMonitor::SpoolMonitor(Client& client, bool enabled)
    : client_(client),
      active_(enabled && client.Spool().active()),
      executor_(enabled ? MakeThreadExecutor("spool-watch") : nullptr) {
  if (executor_) executor_->Post([this] { Poll(); });
}

void SpoolMonitor::Poll() {
  const SpoolReport now = client_.Spool();
  active_.store(now.active(), std::memory_order_relaxed);
  for (const SpoolLogger::Line& line : logger_.OnReport(now)) {
    if (line.is_warning)
      LOG(WARNING) << line.text;
    else
      LOG(INFO) << line.text;
  }
  executor_->PostAfter(kSpoolPollInterval, [this] { Poll(); });
}

}  // namespace appendfs::fuse
