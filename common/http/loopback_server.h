#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/http/http_server.h"
#include "common/status.h"

namespace appendfs {

// The body of a response that is sent while it is being produced. The server destroys it when the
// body is complete or the browser has disconnected.
class ResponseStream {
 public:
  virtual ~ResponseStream() = default;
  // Returns the next bytes, maybe none, or nullopt at the end. Must return within a fraction of a
  // second, because the server notices a disconnect only between two calls.
  virtual std::optional<std::string> Next() = 0;
};

// An HTTP server on loopback for the user that started the process. All local users and all pages
// in a browser can reach such a port, so every URL must begin with a random secret. The secret is
// not kept in a cookie, because a browser sends cookies to all ports of a host, including those of
// other users. Handles requests on its own threads.
class LoopbackServer {
 public:
  struct Response {
    HttpServer::Page page;
    std::shared_ptr<ResponseStream> stream = nullptr;  // if set, it replaces `page.body`
  };
  // Handles a GET request. `path` begins with a slash and excludes the secret. Links in a page must
  // be relative. Called from any thread.
  using Handler = std::function<Response(const std::string& path, const HttpServer::Query& query)>;

  // Port 0 picks a free port. Returns the errors of ListenOn.
  static absl::StatusOr<std::unique_ptr<LoopbackServer>> Start(int port, Handler handler);
  // Ends all streams, and waits for the handlers in progress.
  virtual ~LoopbackServer() = default;
  // Returns the URL of the path "/", which includes the secret.
  virtual std::string url() const = 0;
};

}  // namespace appendfs
