#include "fuse/daemon/stop_signals.h"

#include <pthread.h>
#include <unistd.h>

#include <utility>

namespace appendfs::fuse {

StopSignals::StopSignals() {
  Block();
  thread_ = std::thread([this] { Run(); });
}

StopSignals::~StopSignals() {
  {
    absl::MutexLock lock(&mutex_);
    done_ = true;
  }
  pthread_kill(thread_.native_handle(), SIGHUP);  // ends its wait
  thread_.join();
}

void StopSignals::SetAction(Action action) {
  absl::MutexLock lock(&mutex_);
  action_ = std::move(action);
}

sigset_t StopSignals::Set() {
  sigset_t set;
  sigemptyset(&set);
  for (int signal : {SIGTERM, SIGINT, SIGHUP}) sigaddset(&set, signal);
  return set;
}

void StopSignals::Block() {
  const sigset_t set = Set();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

void StopSignals::Unblock() {
  const sigset_t set = Set();
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

void StopSignals::DieOf(int signal) {
  std::signal(signal, SIG_DFL);
  Unblock();
  std::raise(signal);
  _exit(128 + signal);
}

void StopSignals::Run() {
  const sigset_t signals = Set();
  const auto may_act = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return done_ || action_ != nullptr;
  };
  while (true) {
    const int signal = sigwaitinfo(&signals, nullptr);
    absl::MutexLock lock(&mutex_);
    if (signal > 0) mutex_.Await(absl::Condition(&may_act));
    if (done_) return;
    if (signal > 0) action_(signal);
  }
}

}  // namespace appendfs::fuse
