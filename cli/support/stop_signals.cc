#include "cli/support/stop_signals.h"

#include <semaphore.h>

#include <cerrno>
#include <csignal>

namespace appendfs::cli {
namespace {

sem_t stop_signals;  // a semaphore, because a signal handler may post it

}  // namespace

void CatchStopSignals() {
  sem_init(&stop_signals, 0, 0);
  struct sigaction action {};
  action.sa_handler = [](int) { PostStopSignal(); };
  action.sa_flags = SA_RESTART | SA_RESETHAND;
  for (const int number : {SIGINT, SIGTERM}) sigaction(number, &action, nullptr);
}

bool AwaitStopSignal(time_t timeout_seconds) {
  timespec deadline{};
  clock_gettime(CLOCK_MONOTONIC, &deadline);
  deadline.tv_sec += timeout_seconds;
  while (sem_clockwait(&stop_signals, CLOCK_MONOTONIC, &deadline) != 0)
    if (errno != EINTR) return false;
  return true;
}

void PostStopSignal() { sem_post(&stop_signals); }

}  // namespace appendfs::cli
