#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"

namespace appendfs {

// Connects to the first of a host's addresses that responds (Happy Eyeballs). Addresses are tried
// in order, each a short delay after the previous one, or as soon as that one fails. So an address
// that drops packets does not keep the others from being tried in time. Used only on the thread of
// `context`.
class Dialer : public std::enable_shared_from_this<Dialer> {
 public:
  using Endpoint = asio::ip::tcp::endpoint;
  // The completion callback. It runs once, unless the Dialer is cancelled, with a connected socket
  // or the error of the first address. The resolver lists addresses without a route last.
  using Done = absl::AnyInvocable<void(const asio::error_code& error, asio::ip::tcp::socket) &&>;

  // `timeout` is how long the caller will wait. All attempts start within half of it.
  static std::shared_ptr<Dialer> Dial(asio::io_context& context, std::vector<Endpoint> endpoints,
                                      std::chrono::milliseconds timeout, Done done);
  void Cancel();

 private:
  Dialer(asio::io_context& context, std::vector<Endpoint> endpoints, Done done)
      : context_(context),
        endpoints_(std::move(endpoints)),
        done_(std::move(done)),
        next_timer_(context) {}
  void TryNext();
  void OnTried(size_t which, const asio::error_code& error);

  asio::io_context& context_;
  const std::vector<Endpoint> endpoints_;
  Done done_;  // the caller's callback; null once dialing has finished or was cancelled
  std::chrono::milliseconds attempt_delay_{};
  asio::steady_timer next_timer_;
  std::vector<asio::ip::tcp::socket> tried_;  // one socket for each address tried so far
  size_t failed_ = 0;
  asio::error_code first_error_;
};

}  // namespace appendfs
