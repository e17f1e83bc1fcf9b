#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"

namespace asio {
class io_context;
}

namespace appendfs {

class ConnectTimeouts;
class Credentials;

// The event loop threads on which links run. Each thread polls its sockets and runs the callbacks
// of their owners. Owned by the process or the client.
class IoThreads {
 public:
  // An object, such as a link, that runs on one of the threads and must be stopped with them.
  class User {
   public:
    virtual ~User() = default;
    virtual void Stop() = 0;  // closes the user's I/O; must be thread-safe and idempotent
    // Called from any thread after the credentials have changed. Closes the connection if its peer
    // would no longer be accepted.
    virtual void Recheck() {}
  };

  // `credentials` are the process's, and apply to all connections. If null, the process has no
  // identity and accepts every peer. `timeouts` may be shared with other objects; null creates new
  // ones.
  explicit IoThreads(const std::string& name, int threads = 1,
                     std::shared_ptr<Credentials> credentials = nullptr,
                     std::shared_ptr<ConnectTimeouts> timeouts = nullptr);
  ~IoThreads();
  IoThreads(const IoThreads&) = delete;

  const std::shared_ptr<Credentials>& credentials() const { return credentials_; }
  const std::shared_ptr<ConnectTimeouts>& timeouts() const { return timeouts_; }

  // Returns one thread's context, round robin. A link and all its callbacks stay on one thread.
  asio::io_context& Pick();
  // Returns a separate pool of the same size for the CPU-heavy steps of TLS handshakes. Its threads
  // start on first use.
  asio::io_context& ForHandshakes();
  // Makes new links to `address` (host:port) resolve it again, because the host may have moved.
  void InvalidateAddress(const std::string& address);
  // Registers `user` to be stopped with the threads. If they have already stopped, stops it now.
  void Add(std::weak_ptr<User> user);
  // Stops all users and returns after the last callback has run. Must not be called from a
  // callback.
  void Stop();

 private:
  struct Loop;
  class Users;
  const std::string name_;
  const std::shared_ptr<Credentials> credentials_;
  const std::shared_ptr<ConnectTimeouts> timeouts_;
  // The registered users. Shared with a callback in `credentials_`, which may outlive this object.
  const std::shared_ptr<Users> users_;
  std::vector<std::unique_ptr<Loop>> loops_;
  std::atomic<unsigned> next_{0};
  absl::Mutex mutex_;
  std::unique_ptr<Loop> handshakes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
