#include "fuse/kernel/interrupt_monitor.h"

#include <iterator>

#include "absl/time/time.h"
#include "client/signal_error.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(30);

}  // namespace

InterruptMonitor::InterruptMonitor(GetSignalState get_signal_state)
    : get_signal_state_(get_signal_state), thread_([this] { Run(); }) {}

InterruptMonitor::~InterruptMonitor() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  thread_.join();
}

void InterruptMonitor::OnInterrupt(const std::shared_ptr<Call>& call) {
  absl::MutexLock lock(&mutex_);
  new_calls_.push_back({.call = call});
}

bool InterruptMonitor::Poll(Watched& watched) const {
  const std::shared_ptr<Call> call = watched.call.lock();
  if (call == nullptr || call->interruption.fired()) return false;
  const CallerSignalState signal_state = get_signal_state_(call->caller);
  if (signal_state == CallerSignalState::kWaiting) {
    watched.since = Duration::zero();
    return true;
  }
  const Duration now = clock_.Monotonic();
  if (watched.since == Duration::zero()) watched.since = now;
  if (signal_state != CallerSignalState::kKilled && now - watched.since < kGrace) return true;
  call->interruption.Fire(SignalError());
  return false;
}

void InterruptMonitor::Run() {
  std::vector<Watched> watched;
  while (true) {
    {
      absl::MutexLock lock(&mutex_);
      auto has_work_or_stop = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return stopping_ || !new_calls_.empty();
      };
      if (watched.empty())
        mutex_.Await(absl::Condition(&has_work_or_stop));
      else
        mutex_.AwaitWithTimeout(absl::Condition(&has_work_or_stop),
                                absl::FromChrono(kPollInterval));
      if (stopping_) return;
      watched.insert(watched.end(), std::make_move_iterator(new_calls_.begin()),
                     std::make_move_iterator(new_calls_.end()));
      new_calls_.clear();
    }
    std::erase_if(watched, [this](Watched& one) { return !Poll(one); });
  }
}

}  // namespace appendfs::fuse
