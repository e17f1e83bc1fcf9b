#include "common/http/http_server.h"

#include <glog/logging.h>
#include <prometheus/collectable.h>
#include <prometheus/text_serializer.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/escape.h"
#include "common/http/allowed_hosts.h"
#include "common/http/families.h"
#include "common/http/http_listener.h"
#include "common/os/listen_sockets.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "httplib.h"

namespace appendfs {
namespace {

constexpr int kThreads = 2;
constexpr int kThreadsWithPages = 8;  // a browser keeps about six connections open
constexpr int kIdleSeconds = 5;
constexpr int kKeepAliveSeconds = 1;  // keep-alive timeout; shutdown may wait this long
constexpr size_t kMaxRequestBytes = 64 << 10;
constexpr char kText[] = "text/plain; charset=utf-8";
constexpr char kPrometheusText[] = "text/plain; version=0.0.4; charset=utf-8";

// Exports the process's CPU, memory and descriptor usage under the standard Prometheus names, and
// the program's version. The values are read from the kernel at scrape time.
class ProcessMetrics final : public prometheus::Collectable {
 public:
  explicit ProcessMetrics(std::string version) : version_(std::move(version)) {}
  std::vector<prometheus::MetricFamily> Collect() const override;

 private:
  const std::string version_;
};

double Seconds(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

size_t OpenDescriptors() {
  std::error_code error;
  std::filesystem::directory_iterator all("/proc/self/fd", error);
  return error ? 0 : static_cast<size_t>(std::distance(begin(all), end(all)));
}

std::vector<prometheus::MetricFamily> ProcessMetrics::Collect() const {
  std::vector<prometheus::MetricFamily> all;
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  all.push_back(CounterFamily("process_cpu_seconds_total", "User and system CPU time spent.",
                              Seconds(used.ru_utime) + Seconds(used.ru_stime)));
  uint64_t virtual_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> virtual_pages >> resident_pages;
  const auto page_bytes = static_cast<double>(sysconf(_SC_PAGESIZE));
  all.push_back(GaugeFamily("process_virtual_memory_bytes", "Virtual memory.",
                            static_cast<double>(virtual_pages) * page_bytes));
  all.push_back(GaugeFamily("process_resident_memory_bytes", "Resident memory.",
                            static_cast<double>(resident_pages) * page_bytes));
  all.push_back(GaugeFamily("process_open_fds", "Open file descriptors.",
                            static_cast<double>(OpenDescriptors())));
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  all.push_back(GaugeFamily("process_max_fds", "Maximum number of open file descriptors.",
                            static_cast<double>(limit.rlim_cur)));
  prometheus::MetricFamily build =
      GaugeFamily("appendfs_build_info", "Always 1; the version is the label's value.", 1);
  build.metric.front().label.push_back({"version", version_});
  all.push_back(std::move(build));
  return all;
}

std::optional<int> PortOf(const std::string& address) {
  const size_t colon = address.rfind(':');
  if (colon == std::string::npos) return std::nullopt;
  int port = 0;
  const char* const end = address.data() + address.size();
  const auto number = std::from_chars(address.data() + colon + 1, end, port);
  if (number.ec != std::errc() || number.ptr != end) return std::nullopt;
  if (port < 0 || port > 65535) return std::nullopt;
  return port;
}

std::string NextPort(const std::string& rpc_address) {
  const std::optional<int> port = PortOf(rpc_address);
  if (!port) return rpc_address;
  return StrCat(rpc_address.substr(0, rpc_address.rfind(':') + 1), *port + 1);
}

// A web page cannot remove both of these headers from its requests, and scrapers send neither.
bool IsFromBrowser(const httplib::Request& request) {
  return request.has_header("Accept-Language") ||
         request.get_header_value("User-Agent").starts_with("Mozilla/");
}

class HttplibServer final : public HttpServer {
 public:
  explicit HttplibServer(Options options)
      : options_(std::move(options)),
        allowed_hosts_(options_.allowed_hosts),
        allows_any_name_(std::ranges::count(options_.allowed_hosts, "*") > 0) {
    options_.metrics.push_back(std::make_shared<ProcessMetrics>(options_.version));
    pages_moved_ = options_.hides_pages;
  }

  absl::Status Listen(const std::string& address) {
    if (!PortOf(address))
      return MakeError(
          v1::INVALID,
          StrCat("'", address,
                 "' is not a valid HTTP address: use HOST:PORT, or 'none' to disable HTTP"));
    absl::StatusOr<ListenSockets> listening = ListenOn(address);
    if (!listening.ok())
      return MakeError(v1::UNREACHABLE, StrCat("cannot start the HTTP server: ",
                                               FromAbsl(listening.status().message()),
                                               "; choose another port, or 'none' to disable HTTP"));
    port_ = listening->port;
    for (UniqueFd& socket : listening->sockets) {
      HttpListener& listener = *listeners_.emplace_back(std::make_unique<HttpListener>());
      Prepare(listener);
      listener.Begin(std::move(socket));
    }
    return absl::OkStatus();
  }

  int port() const override { return port_; }

  absl::Status MovePagesTo(const std::string& socket) override {
    absl::MutexLock lock(&move_mutex_);
    if (private_listener_) return absl::OkStatus();
    pages_socket_ = socket;
    pages_moved_ = true;
    APPENDFS_ASSIGN_OR_RETURN(ListenSockets listening, ListenPrivately(socket));
    private_listener_ = std::make_unique<HttpListener>();
    Prepare(*private_listener_, /*is_private=*/true);
    private_listener_->Begin(std::move(listening.sockets.front()));
    LOG(INFO) << "the web console is now served only on " << socket;
    return absl::OkStatus();
  }

 private:
  void Prepare(httplib::Server& server, bool is_private = false) {
    server.new_task_queue = [this] {
      return new httplib::ThreadPool(options_.pages.empty() ? kThreads : kThreadsWithPages);
    };
    server.set_read_timeout(kIdleSeconds);
    server.set_write_timeout(kIdleSeconds);
    server.set_keep_alive_timeout(kKeepAliveSeconds);
    server.set_payload_max_length(kMaxRequestBytes);
    server.Get("/metrics", [this](const httplib::Request& request, httplib::Response& response) {
      if (IsFromBrowser(request) && !HasAllowedHost(request)) return RejectHost(request, response);
      response.set_content(Metrics(), kPrometheusText);
    });
    server.Get("/healthz", [](const httplib::Request&, httplib::Response& response) {
      response.set_content("ok\n", kText);
    });
    ServeCheck(server, "/readyz", options_.ready);
    for (const auto& [name, check] : options_.checks) ServeCheck(server, "/readyz/" + name, check);
    for (const auto& [path, make] : options_.pages)
      server.Get(path, [this, is_private, &make = make](const httplib::Request& request,
                                                        httplib::Response& response) {
        if (!is_private && pages_moved_) return ReplyPagesMoved(request, response);
        if (!HasAllowedHost(request)) return RejectHost(request, response);
        const Page page = make({Query(request.params.begin(), request.params.end()),
                                request.get_header_value("Host")});
        response.status = page.status;
        response.set_content(page.body, page.type);
        response.set_header("Content-Security-Policy", kContentSecurityPolicy);
        response.set_header("X-Content-Type-Options", "nosniff");
        response.set_header("Cache-Control", "no-cache");
      });
  }

  void ServeCheck(httplib::Server& server, const std::string& path,
                  const std::function<absl::Status()>& check) {
    server.Get(path, [this, &check](const httplib::Request& request, httplib::Response& response) {
      const absl::Status ready = check();
      if (!ready.ok()) response.status = 503;
      const bool hides_reason = IsFromBrowser(request) && !HasAllowedHost(request);
      const std::string reason = hides_reason ? "not ready" : std::string(ready.message());
      response.set_content(ready.ok() ? "ok\n" : StrCat(reason, "\n"), kText);
    });
  }

  bool HasAllowedHost(const httplib::Request& request) const {
    return allows_any_name_ || allowed_hosts_.Contains(request.get_header_value("Host"));
  }

  void RejectHost(const httplib::Request& request, httplib::Response& response) const {
    const std::string host = request.get_header_value("Host");
    const std::string name = EscapeControls(host.substr(0, host.rfind(':')));
    std::string text = StrCat("This server does not answer under the name '", name,
                              "', as a protection against DNS rebinding.\n"
                              "Use its IP address, its host name or localhost.\n");
    if (!options_.allowed_hosts_flag.empty())
      text += StrCat("If the name is yours, start the server with ", options_.allowed_hosts_flag,
                     " ", name, "\n");
    response.status = 403;
    response.set_content(text, kText);
    response.set_header("X-Content-Type-Options", "nosniff");
  }

  void ReplyPagesMoved(const httplib::Request& request, httplib::Response& response) {
    // ssh takes an IPv6 address without brackets.
    const std::string host =
        SplitAddress(ParseAddress(request.get_header_value("Host"), kMasterPort).value_or("HOST"))
            .first;
    absl::MutexLock lock(&move_mutex_);
    response.status = 403;
    response.set_content(
        StrCat("the cluster is closed (mutual TLS), so this port does not serve the "
               "web console.\nRun 'appendfs console' on a machine with an operator's or viewer's "
               "identity, and "
               "open the address that it prints.\nWithout an identity, run 'ssh -L 9401:",
               pages_socket_, " root@", host, "' and open http://localhost:9401/\n"),
        kText);
    response.set_header("X-Content-Type-Options", "nosniff");
  }

  std::string Metrics() const {
    std::vector<prometheus::MetricFamily> families;
    for (const auto& source : options_.metrics) {
      std::vector<prometheus::MetricFamily> collected = source->Collect();
      std::move(collected.begin(), collected.end(), std::back_inserter(families));
    }
    return prometheus::TextSerializer().Serialize(families);
  }

  Options options_;
  const AllowedHosts allowed_hosts_;
  const bool allows_any_name_;
  int port_ = 0;
  absl::Mutex move_mutex_;
  std::string pages_socket_ ABSL_GUARDED_BY(move_mutex_);
  std::atomic<bool> pages_moved_ = false;
  // One listener for each bound address. Their threads use the members above, so the listeners
  // must be destroyed first.
  std::vector<std::unique_ptr<HttpListener>> listeners_;
  // The listener on the Unix socket. Null until MovePagesTo has succeeded.
  std::unique_ptr<HttpListener> private_listener_ ABSL_GUARDED_BY(move_mutex_);
};

}  // namespace

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Start(const std::string& address,
                                                              const std::string& rpc_address,
                                                              Options options) {
  if (address == "none") return nullptr;
  auto port = std::make_unique<HttplibServer>(std::move(options));
  if (!address.empty()) {
    APPENDFS_RETURN_IF_ERROR(port->Listen(address));
  } else if (absl::Status status = port->Listen(NextPort(rpc_address)); !status.ok()) {
    LOG(WARNING) << status.message();
    return nullptr;
  }
  LOG(INFO) << "HTTP on port " << port->port();
  return port;
}

}  // namespace appendfs
