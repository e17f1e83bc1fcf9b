#include "common/link/io_threads.h"

#include <pthread.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <thread>

#include "common/link/connect_timeouts.h"
#include "common/link/resolver.h"
#include "common/security/credentials.h"

namespace appendfs {

struct IoThreads::Loop {
  Loop(const std::string& name, int count, bool has_sockets) : context(count) {
    // The first timer or socket makes Asio open its epoll descriptor, and throws if no descriptor
    // is left. Trigger that here rather than at an unexpected place later.
    if (has_sockets) const asio::steady_timer first(context);
    for (int i = 0; i < count; ++i)
      threads.emplace_back([this, name] {
        pthread_setname_np(pthread_self(), name.substr(0, 15).c_str());
        context.run();
      });
  }
  // Lets the threads exit once they have no work left.
  void Stop() { work.reset(); }
  void Join() {
    for (std::thread& thread : threads)
      if (thread.joinable()) thread.join();
  }

  asio::io_context context;
  asio::executor_work_guard<asio::io_context::executor_type> work{context.get_executor()};
  std::vector<std::thread> threads;
};

// The registered users, which are stopped with the threads.
class IoThreads::Users {
 public:
  void Add(std::weak_ptr<User> user) {
    {
      absl::MutexLock lock(&mutex_);
      if (!stopped_) {
        if (users_.size() >= prune_at_) {
          std::erase_if(users_, [](const auto& known) { return known.expired(); });
          prune_at_ = 64 + 2 * users_.size();
        }
        users_.push_back(std::move(user));
        return;
      }
    }
    if (auto late = user.lock()) late->Stop();
  }
  void Stop() {
    std::vector<std::weak_ptr<User>> users;
    {
      absl::MutexLock lock(&mutex_);
      stopped_ = true;
      users.swap(users_);
    }
    for (const auto& known : users)
      if (auto user = known.lock()) user->Stop();
  }
  void Recheck() {
    std::vector<std::weak_ptr<User>> users;
    {
      absl::MutexLock lock(&mutex_);
      users = users_;
    }
    for (const auto& known : users)
      if (auto user = known.lock()) user->Recheck();
  }

 private:
  absl::Mutex mutex_;
  std::vector<std::weak_ptr<User>> users_ ABSL_GUARDED_BY(mutex_);
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = 64;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

IoThreads::IoThreads(const std::string& name, int threads, std::shared_ptr<Credentials> credentials,
                     std::shared_ptr<ConnectTimeouts> timeouts)
    : name_(name),
      credentials_(std::move(credentials)),
      timeouts_(timeouts ? std::move(timeouts) : std::make_shared<ConnectTimeouts>()),
      users_(std::make_shared<Users>()) {
  for (int i = 0; i < threads; ++i)
    loops_.push_back(std::make_unique<Loop>(name, 1, /*has_sockets=*/true));
  if (credentials_ == nullptr) return;
  credentials_->OnChange([weak = std::weak_ptr(users_)] {
    if (const auto users = weak.lock()) users->Recheck();
  });
}

IoThreads::~IoThreads() { Stop(); }

asio::io_context& IoThreads::Pick() {
  return loops_[next_.fetch_add(1, std::memory_order_relaxed) % loops_.size()]->context;
}

asio::io_context& IoThreads::ForHandshakes() {
  absl::MutexLock lock(&mutex_);
  if (handshakes_ == nullptr)
    handshakes_ = std::make_unique<Loop>(name_ + "-tls", static_cast<int>(loops_.size()),
                                         /*has_sockets=*/false);
  return handshakes_->context;
}

void IoThreads::InvalidateAddress(const std::string& address) {
  for (const auto& loop : loops_)
    asio::post(loop->context, [&context = loop->context, address] {
      asio::use_service<Resolver>(context).Invalidate(address);
    });
}

void IoThreads::Add(std::weak_ptr<User> user) {
  const std::shared_ptr<User> added = credentials_ != nullptr ? user.lock() : nullptr;
  users_->Add(std::move(user));
  // The credentials may have changed since the peer was accepted.
  if (added != nullptr) added->Recheck();
}

void IoThreads::Stop() {
  users_->Stop();
  for (auto& loop : loops_) loop->Stop();
  for (auto& loop : loops_) loop->Join();
  // Stop the handshake threads last, because the other loops post work to them.
  Loop* handshakes = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    handshakes = handshakes_.get();
  }
  if (handshakes == nullptr) return;
  handshakes->Stop();
  handshakes->Join();
}

}  // namespace appendfs
