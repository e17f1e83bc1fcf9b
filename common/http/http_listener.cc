#include "common/http/http_listener.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <utility>

namespace appendfs {
namespace {

constexpr auto kAcceptRetryDelay = std::chrono::milliseconds(100);

}  // namespace

HttpListener::~HttpListener() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  svr_sock_ = INVALID_SOCKET;
  ::shutdown(socket_->get(), SHUT_RDWR);  // wakes the thread that is blocked in accept
  thread_.join();
}

void HttpListener::Begin(UniqueFd socket) {
  // The httplib accept loop needs a blocking socket.
  fcntl(socket.get(), F_SETFL, fcntl(socket.get(), F_GETFL) & ~O_NONBLOCK);
  socket_.emplace(std::move(socket));
  thread_ = std::thread([this] { Run(); });
}

void HttpListener::Run() {
  pthread_setname_np(pthread_self(), "http");
  while (true) {
    const int duplicate = fcntl(socket_->get(), F_DUPFD_CLOEXEC, 0);
    svr_sock_ = duplicate;
    // If listen_after_bind fails, httplib has already closed the duplicate.
    if (listen_after_bind()) ::close(duplicate);
    if (stopping_) return;
    LOG(WARNING) << "HTTP: failed to accept a connection; retrying";
    stop();  // newer versions of httplib do not listen again until this clears the failure
    std::this_thread::sleep_for(kAcceptRetryDelay);
  }
}

}  // namespace appendfs
