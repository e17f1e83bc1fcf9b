#include "fuse/kernel/request_timeout_guard.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>

#include "absl/time/time.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

using std::chrono::seconds;

// The kernel checks every 15 seconds, and rounds shorter timeouts up to that.
constexpr seconds kMinKernelTimeout{15};
// The kernel's timer starts earlier, because a request may be queued before the daemon reads it.
constexpr seconds kMargin{10};

seconds SecondsIn(const std::string& path) {
  std::ifstream file(path);
  int64_t value = 0;
  return file >> value ? seconds(value) : seconds(0);
}

}  // namespace

std::optional<Duration> RequestTimeoutGuard::KernelTimeout(const std::string& settings) {
  const seconds default_timeout = SecondsIn(StrCat(settings, "/default_request_timeout"));
  const seconds max_timeout = SecondsIn(StrCat(settings, "/max_request_timeout"));
  if (default_timeout.count() == 0 && max_timeout.count() == 0) return std::nullopt;
  const seconds kernel_timeout = default_timeout.count() == 0 ? max_timeout
                                 : max_timeout.count() == 0
                                     ? default_timeout
                                     : std::min(default_timeout, max_timeout);
  return std::max(kernel_timeout, kMinKernelTimeout);
}

RequestTimeoutGuard::RequestTimeoutGuard(CallTracker& calls, Duration kernel_timeout,
                                         RequestJournal* requests)
    : calls_(calls),
      requests_(requests),
      max_age_(std::max<Duration>(kernel_timeout / 2, kernel_timeout - kMargin)),
      thread_([this] { Run(); }) {}

RequestTimeoutGuard::~RequestTimeoutGuard() {
  {
    absl::MutexLock lock(&mutex_);
    done_ = true;
  }
  thread_.join();
}

void RequestTimeoutGuard::Run() {
  const absl::Duration pause = absl::FromChrono(std::min<Duration>(max_age_ / 4, seconds(1)));
  while (true) {
    {
      absl::MutexLock lock(&mutex_);
      if (mutex_.AwaitWithTimeout(absl::Condition(&done_), pause)) return;
    }
    FailOverdueCalls();
  }
}

Duration RequestTimeoutGuard::FirstBegun(const Call& call) {
  if (requests_ == nullptr) return call.begun;
  if (const auto note = requests_->FindNote(call.request, RecordKind::kRequestBegun))
    return std::chrono::duration_cast<Duration>(std::chrono::nanoseconds(note->number(0)));
  requests_->Note(call.request, RecordKind::kRequestBegun,
                  {static_cast<uint64_t>(std::chrono::nanoseconds(call.begun).count())});
  return call.begun;
}

void RequestTimeoutGuard::FailOverdueCalls() {
  const Duration now = calls_.Now();
  for (const std::shared_ptr<Call>& call : calls_.InFlight()) {
    if (now - FirstBegun(*call) < max_age_ || call->interruption.fired()) continue;
    call->interruption.Fire(WithErrnoOf(
        v1::INPUT_OUTPUT,
        MakeError(v1::INTERRUPTED,
                  "the request reached the kernel's timeout (fs.fuse.max_request_timeout)")));
  }
}

}  // namespace appendfs::fuse
