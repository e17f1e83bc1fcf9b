#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/clock.h"
#include "common/status.h"

namespace appendfs {

// Sends HTTP requests, one at a time. It follows no redirect, and ignores the proxy variables of
// the environment.
class HttpTransport {
 public:
  struct Request {
    std::string method;
    std::string url;
    std::map<std::string, std::string> headers;  // with lower-case names
    std::string_view body;
    size_t max_response_bytes = 64 << 20;
    std::string_view ca_pem;                      // replaces the transport's CAs unless it is empty
    std::string_view proxy;                       // a URL; empty for none
    Duration response_timeout = Duration::max();  // until the response begins
    // If it is set, it counts the bytes of a successful response as they arrive.
    std::atomic<uint64_t>* received_bytes = nullptr;
  };
  struct Response {
    int status = 0;
    std::string date;  // the Date header
    std::string body;
    std::string content_range, version;  // the headers Content-Range and x-amz-version-id
    std::string expiration;              // the header x-amz-expiration
  };

  virtual ~HttpTransport() = default;
  // Errors: UNREACHABLE if a retry may succeed, NOT_BELIEVED if TLS fails, TOO_LARGE, and
  // INTERRUPTED if the request was cancelled.
  virtual absl::StatusOr<Response> Send(const Request& request) = 0;
  // Waits before a retry. Returns early if requests are cancelled.
  virtual void Pause(Duration time) = 0;
};

// Returns the implementation with libcurl. `ca_file` replaces the system's CAs unless it is empty.
// `is_cancelled` is polled ten times a second.
std::unique_ptr<HttpTransport> MakeCurlTransport(std::string ca_file,
                                                 std::function<bool()> is_cancelled);

}  // namespace appendfs
