#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/status.h"

namespace prometheus {
class Collectable;
}

namespace appendfs {

// A server's HTTP endpoint for monitoring. Filesystem clients do not use it. It serves:
//   GET /metrics   the given `metrics` and the process metrics, in Prometheus text format
//   GET /healthz   200 as long as the process responds
//   GET /readyz    200 if the server is ready for work, otherwise 503 and the reason
// and the web pages that the program registers.
//
// Pages are served only under the server's own host names (AllowedHosts). Scrapers and probes may
// use any name, but under a foreign name a browser gets no metrics and no reason from /readyz.
// Owned by the process; handles requests on its own threads.
class HttpServer {
 public:
  // A request's query parameters, URL-decoded. They may contain any bytes.
  using Query = std::map<std::string, std::string>;
  struct Page {
    int status = 200;
    std::string type;  // Content-Type, including the charset
    std::string body;
  };
  struct Request {
    Query query;
    std::string host;  // the Host header, including the port
  };
  // Page handlers by path; called from any thread.
  using Pages = std::map<std::string, std::function<Page(const Request&)>>;

  struct Options {
    std::string version;  // the program's version, exported as a metric
    // Returns OK if the server is ready for work (/readyz). Called from any thread.
    std::function<absl::Status()> ready;
    // The sources of /metrics. They are collected from any thread.
    std::vector<std::shared_ptr<prometheus::Collectable>> metrics;
    Pages pages;
    // If true, pages are never served over TCP, because the owner will call MovePagesTo.
    bool hides_pages = false;
    // Further names for AllowedHosts, each HOST or HOST:PORT. "*" allows any name.
    std::vector<std::string> allowed_hosts = {};
    // The flag that adds an allowed host; empty if there is none.
    std::string allowed_hosts_flag = {};
    // Further checks like `ready`, by the NAME in their path /readyz/NAME.
    std::map<std::string, std::function<absl::Status()>> checks = {};
  };
  // Starts the server on `address`, which is HOST:PORT; port 0 picks a free port. Returns null if
  // `address` is "none". If `address` is empty, uses the port of `rpc_address` plus one, and if
  // that port is unavailable logs a warning and returns null. Errors include the address.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Start(const std::string& address,
                                                           const std::string& rpc_address,
                                                           Options options);
  // Stops serving. No callback in `options` is called afterwards.
  virtual ~HttpServer() = default;
  virtual int port() const = 0;
  // Moves the pages to a Unix socket that only this user and root can access. The TCP port then
  // answers page requests with a pointer to the socket, and keeps serving the other endpoints.
  // After one successful call, further calls do nothing. Returns the errors of ListenPrivately; the
  // TCP port stops serving pages even then.
  virtual absl::Status MovePagesTo(const std::string& socket) = 0;
};

}  // namespace appendfs
