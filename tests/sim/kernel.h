#pragma once

#include <ucontext.h>

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/str_cat.h"
#include "common/wait.h"

namespace appendfs::sim {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

// A simulated machine. Its events are dropped when its process dies, and postponed while it is
// paused.
struct Host {
  std::string name;
  bool up = false;
  uint64_t boot = 0;  // incremented when the process dies
  Duration paused_until{};
  Duration slow_disk_until{};
  // If set, the wall clock is this far from the true time, whatever the monotonic clock shows.
  std::optional<Duration> clock_error;
};

// The core of the simulator: one thread, one event queue and one random generator. The same seed
// always produces the same run.
class Kernel final : public Waiter {
 public:
  using Work = absl::AnyInvocable<void() &&>;

  explicit Kernel(uint64_t seed);
  ~Kernel() override;

  Duration now() const { return now_; }
  uint64_t events() const { return events_run_; }
  uint64_t Random(uint64_t below) { return below == 0 ? 0 : random_() % below; }
  bool Chance(double probability) { return Random(1'000'000) < probability * 1'000'000; }
  Duration Between(Duration min_delay, Duration max_delay) {
    return min_delay + Duration(Random(static_cast<uint64_t>((max_delay - min_delay).count()) + 1));
  }

  // Schedules `work` on `host` after `delay`. With a null `host`, the event belongs to the
  // simulator itself and always runs.
  void After(Duration delay, Host* host, Work work);
  // Runs the next event. Returns false if there is none.
  bool RunOne();

  // Runs blocking code on a fiber, which has its own stack.
  void StartFiber(Host& host, std::function<void()> body);
  // Kills the host's process: drops its pending events and unwinds its fibers.
  void Die(Host& host);
  void Wait(const std::function<bool()>& ready, Duration timeout) override;
  void Sleep(Duration time) {
    Wait([] { return false; }, time);
  }
  // Abandons the running event or fiber of `host` where it stands. Nothing else of the host runs
  // before `crash`, which must call Die.
  [[noreturn]] void Abort(Host& host, Work crash);

  // Called after every event.
  std::function<void()> after_event;

  // --- tracing and results ---------------------------------------------------
  bool tracing = false;
  template <class... Args>
  void Trace(const Args&... args) {
    if (tracing) PrintTrace(StrCat(args...));
  }
  void PrintTrace(const std::string& line);
  // Fails the run. Only the first failure is recorded.
  void Fail(const std::string& what);
  const std::string& failure() const { return failure_; }
  std::map<std::string, uint64_t> counts;

 private:
  struct Event {
    Host* host;
    uint64_t boot;
    Work work;
  };
  struct Fiber {
    Host* host;
    std::function<void()> body;
    ucontext_t context;
    std::unique_ptr<char[]> stack;
    std::function<bool()> ready;
    Duration deadline = Duration::max();
    bool ended = false;
    bool dies = false;
  };
  static void Enter(unsigned low, unsigned high);
  void Resume(Fiber& fiber);
  void ResumeReady();

  std::mt19937_64 random_;
  Duration now_ = seconds(1000);
  uint64_t next_event_ = 0;
  uint64_t events_run_ = 0;
  std::map<std::pair<Duration, uint64_t>, Event> queue_;
  std::list<std::unique_ptr<Fiber>> fibers_;
  Fiber* running_ = nullptr;
  ucontext_t main_;
  std::string failure_;
};

class SimClock final : public Clock {
 public:
  // `drift` is how much faster this clock runs than the kernel's, as a fraction of the elapsed
  // time.
  SimClock(const Kernel& kernel, Duration offset, double drift = 0, const Host* host = nullptr)
      : kernel_(kernel), offset_(offset), drift_(drift), host_(host) {}
  Duration Monotonic() const override {
    return kernel_.now() + Duration(static_cast<int64_t>(kernel_.now().count() * drift_)) + offset_;
  }
  // Returns the kernel's time at the moment when this clock shows `local`.
  Duration RealTime(Duration local) const {
    return Duration(static_cast<int64_t>((local - offset_).count() / (1 + drift_)));
  }
  uint64_t WallNanos() const override {
    const Duration error = host_ && host_->clock_error ? *host_->clock_error : offset_;
    return 1'700'000'000'000'000'000ull + static_cast<uint64_t>((kernel_.now() + error).count());
  }

 private:
  const Kernel& kernel_;
  const Duration offset_;
  const double drift_;
  const Host* const host_;
};

// An executor on a simulated host. Pending work is dropped when the executor is destroyed.
class SimExecutor final : public Executor {
 public:
  SimExecutor(Kernel& kernel, Host& host) : kernel_(kernel), host_(host) {}
  void Post(absl::AnyInvocable<void() &&> work) override { PostAfter({}, std::move(work)); }
  void PostAfter(Duration delay, absl::AnyInvocable<void() &&> work) override {
    kernel_.After(delay, &host_,
                  [alive = std::weak_ptr<bool>(alive_), work = std::move(work)]() mutable {
                    if (!alive.expired()) std::move(work)();
                  });
  }

 private:
  Kernel& kernel_;
  Host& host_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace appendfs::sim
