#include "common/link/dialer.h"

#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/os/unique_fd.h"

namespace appendfs {
namespace {

// The maximum delay between two connection attempts, as RFC 8305 recommends.
constexpr std::chrono::milliseconds kMaxAttemptDelay{250};

// Opens the socket with close-on-exec, because child processes inherit the sockets that Asio opens.
// If this fails, Asio still opens the socket itself or reports the error.
void OpenCloseOnExec(asio::ip::tcp::socket& socket, const asio::ip::tcp& protocol) {
  UniqueFd fd(::socket(protocol.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  asio::error_code refused;
  if (fd.get() >= 0) socket.assign(protocol, fd.get(), refused);
  if (!refused) fd.Release();
}

}  // namespace

std::shared_ptr<Dialer> Dialer::Dial(asio::io_context& context, std::vector<Endpoint> endpoints,
                                     std::chrono::milliseconds timeout, Done done) {
  std::shared_ptr<Dialer> dialer(new Dialer(context, std::move(endpoints), std::move(done)));
  const auto count = static_cast<int>(dialer->endpoints_.size());
  dialer->attempt_delay_ = std::min(kMaxAttemptDelay, timeout / (2 * count));
  dialer->tried_.reserve(dialer->endpoints_.size());  // sockets must not move while they connect
  dialer->TryNext();
  return dialer;
}

void Dialer::Cancel() {
  done_ = nullptr;
  next_timer_.cancel();
  asio::error_code ignored;
  for (asio::ip::tcp::socket& socket : tried_) socket.close(ignored);
}

void Dialer::TryNext() {
  const size_t which = tried_.size();
  if (done_ == nullptr || which == endpoints_.size()) return;
  asio::ip::tcp::socket& socket = tried_.emplace_back(context_);
  OpenCloseOnExec(socket, endpoints_[which].protocol());
  socket.async_connect(endpoints_[which],
                       [self = shared_from_this(), which](const asio::error_code& error) {
                         self->OnTried(which, error);
                       });
  next_timer_.expires_after(attempt_delay_);
  next_timer_.async_wait([self = shared_from_this()](const asio::error_code& cancelled) {
    if (!cancelled) self->TryNext();
  });
}

void Dialer::OnTried(size_t which, const asio::error_code& error) {
  if (done_ == nullptr) return;
  if (!error) {
    asio::ip::tcp::socket socket = std::move(tried_[which]);
    Done done = std::exchange(done_, nullptr);
    Cancel();
    return std::move(done)(error, std::move(socket));
  }
  if (which == 0) first_error_ = error;
  if (++failed_ < endpoints_.size()) return TryNext();
  Done done = std::exchange(done_, nullptr);
  Cancel();
  std::move(done)(first_error_, asio::ip::tcp::socket(context_));
}

}  // namespace appendfs
