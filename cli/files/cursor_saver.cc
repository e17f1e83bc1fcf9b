#include "cli/files/cursor_saver.h"

#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kMaxPendingCursors = 16;
constexpr int kUnreadPollMs = 5;
constexpr Duration kInterruptedReadTimeout = std::chrono::seconds(1);

// Returns POLLERR and POLLHUP, which show that the reader is gone, within `wait_ms`.
int PollOutput(int fd, int wait_ms) {
  pollfd output = {.fd = fd, .events = 0, .revents = 0};
  return poll(&output, 1, wait_ms) == 1 ? output.revents : 0;
}

}  // namespace

uint64_t CursorSaver::CountUnread() const {
  struct stat output = {};
  if (fstat(output_fd_, &output) != 0) return written_;
  const bool is_socket = S_ISSOCK(output.st_mode);
  int bytes = 0;
  if ((!is_socket && !S_ISFIFO(output.st_mode)) ||
      ioctl(output_fd_, is_socket ? SIOCOUTQ : FIONREAD, &bytes) != 0)
    return 0;
  // Unlike a pipe, a socket discards its bytes when the peer closes, and reports a reset.
  if (is_socket && (PollOutput(output_fd_, 0) & POLLERR) != 0) return written_;
  return std::min(written_, static_cast<uint64_t>(bytes));
}

void CursorSaver::Add(std::string cursor) {
  if (!pending_.empty() &&
      (pending_.back().written == written_ || pending_.size() == kMaxPendingCursors))
    pending_.pop_back();
  pending_.push_back({written_, std::move(cursor)});
}

absl::Status CursorSaver::SaveRead() {
  if (pending_.empty()) return absl::OkStatus();
  const uint64_t read = written_ - CountUnread();
  std::optional<std::string> latest;
  for (; !pending_.empty() && pending_.front().written <= read; pending_.pop_front())
    latest = std::move(pending_.front().cursor);
  return latest ? file_.Save(*latest) : absl::OkStatus();
}

absl::Status CursorSaver::Finish(Duration timeout) {
  const SystemClock clock;
  uint64_t unread = CountUnread();
  bool has_reader = true;
  for (Duration progress = clock.Monotonic(); unread > 0 && has_reader;) {
    if (!InterruptionStatus().ok()) timeout = kInterruptedReadTimeout;
    if (clock.Monotonic() - progress >= timeout) break;
    has_reader = PollOutput(output_fd_, kUnreadPollMs) == 0;
    if (const uint64_t now = CountUnread(); std::exchange(unread, now) != now)
      progress = clock.Monotonic();
  }
  APPENDFS_RETURN_IF_ERROR(SaveRead());
  if (pending_.empty()) return absl::OkStatus();
  return MakeError(
      v1::INPUT_OUTPUT,
      StrCat("standard output: its reader ", has_reader ? "has not taken" : "has exited without",
             " the last lines; the next run with this cursor prints them again"));
}

}  // namespace appendfs::cli
