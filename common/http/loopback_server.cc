#include "common/http/loopback_server.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <utility>

#include "common/http/allowed_hosts.h"
#include "common/http/http_listener.h"
#include "common/os/listen_sockets.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "httplib.h"

namespace appendfs {
namespace {

// A browser opens up to six connections, and a handler may outlast the request that it serves.
constexpr int kLoopbackThreads = 16;
// A user may pause a download, or read it in a pager.
constexpr int kMaxPauseSeconds = 24 * 3600;

// Makes the writes of all connections to `port` fail. httplib would wait for those that are paused,
// and does not reveal their sockets.
void ShutDownConnections(int port) {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error)) {
    const int fd = std::atoi(entry.path().filename().c_str());
    sockaddr_in own{}, peer{};
    socklen_t size = sizeof own;
    if (getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) == 0 &&
        own.sin_family == AF_INET && ntohs(own.sin_port) == port &&
        getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) == 0)
      shutdown(fd, SHUT_RDWR);
  }
}

void RefuseRequest(httplib::Response& response, int status, const std::string& why) {
  response.status = status;
  response.set_content(why + "\n", "text/plain; charset=utf-8");
}

bool SendNext(ResponseStream& stream, httplib::DataSink& sink) {
  const std::optional<std::string> bytes = stream.Next();
  // httplib would take an empty write for the end of the body.
  if (bytes) return bytes->empty() ? sink.is_writable() : sink.write(bytes->data(), bytes->size());
  sink.done();
  return true;
}

class HttplibLoopbackServer final : public LoopbackServer {
 public:
  HttplibLoopbackServer(ListenSockets listening, Handler handler)
      : handler_(std::move(handler)), port_(listening.port), address_(LoopbackAddress(port_)) {
    listener_.new_task_queue = [] { return new httplib::ThreadPool(kLoopbackThreads); };
    // The body of a refused request is never read, and must not be taken for the next request.
    listener_.set_keep_alive_max_count(1);
    listener_.set_write_timeout(kMaxPauseSeconds);
    listener_.set_default_headers({{"Content-Security-Policy", kContentSecurityPolicy},
                                   {"X-Content-Type-Options", "nosniff"},
                                   {"Cross-Origin-Resource-Policy", "same-origin"},
                                   // The URL is a secret, and logs must not reach the disk cache.
                                   {"Referrer-Policy", "no-referrer"},
                                   {"Cache-Control", "no-store"}});
    listener_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
          // httplib would compress with Brotli at its highest level, which takes far longer than
          // sending the bytes over loopback. It has no setting for this.
          const_cast<httplib::Request&>(request).headers.erase("Accept-Encoding");
          Serve(request, response);
          return httplib::Server::HandlerResponse::Handled;
        });
    listener_.Begin(std::move(listening.sockets.front()));
  }

  ~HttplibLoopbackServer() override { ShutDownConnections(port_); }

  std::string url() const override { return StrCat("http://", address_, prefix_, "/"); }

 private:
  void Serve(const httplib::Request& request, httplib::Response& response) const {
    if (!allowed_hosts_.Contains(request.get_header_value("Host")))
      return RefuseRequest(response, 403,
                           "This server does not answer under that name, as a protection against "
                           "DNS rebinding. Use its IP address.");
    const std::string_view path = request.path;
    if (!ConstantTimeEquals(prefix_, path.substr(0, path.find('/', 1))))
      return RefuseRequest(response, 403,
                           "Open the complete address that 'appendfs console' printed. It changes "
                           "each time the command starts.");
    if (request.method != "GET" && request.method != "HEAD")
      return RefuseRequest(response, 405, "The console is read-only.");
    // Without the slash, a relative link would replace the secret.
    if (path == prefix_) return response.set_redirect(prefix_ + "/");
    const Response made = handler_(request.path.substr(prefix_.size()),
                                   HttpServer::Query(request.params.begin(), request.params.end()));
    response.status = made.page.status;
    if (!made.stream) return response.set_content(made.page.body, made.page.type);
    response.set_chunked_content_provider(made.page.type,
                                          [stream = made.stream](size_t, httplib::DataSink& sink) {
                                            return SendNext(*stream, sink);
                                          });
  }

  const Handler handler_;
  const int port_;
  const std::string address_;
  const std::string prefix_ = "/" + NewSecret();
  const AllowedHosts allowed_hosts_{std::vector<std::string>()};
  HttpListener listener_;  // declared last, because its threads use the other members
};

}  // namespace

absl::StatusOr<std::unique_ptr<LoopbackServer>> LoopbackServer::Start(int port, Handler handler) {
  APPENDFS_ASSIGN_OR_RETURN(ListenSockets listening, ListenOn(LoopbackAddress(port)));
  return std::make_unique<HttplibLoopbackServer>(std::move(listening), std::move(handler));
}

}  // namespace appendfs
