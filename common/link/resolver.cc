#include "common/link/resolver.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <pthread.h>

#include <asio/post.hpp>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <map>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/str_cat.h"
#include "common/util/address.h"

namespace appendfs {
namespace {

struct Answer {
  std::string error;  // why the lookup failed; empty on success
  Resolver::Endpoints endpoints;
};

// Returns true if no interface has an IPv6 address, not even the loopback interface.
bool IsIpv6Disabled() {
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) return false;
  bool has_ipv6 = false;
  for (const ifaddrs* one = interfaces; one != nullptr; one = one->ifa_next)
    has_ipv6 |= one->ifa_addr != nullptr && one->ifa_addr->sa_family == AF_INET6;
  freeifaddrs(interfaces);
  return !has_ipv6;
}

Answer LookUp(const std::string& address) {
  const auto [host, port] = SplitAddress(address);
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  // AI_ADDRCONFIG ignores the loopback interface, so it would hide 127.0.0.1 in an IPv6 network.
  hints.ai_family = IsIpv6Disabled() ? AF_INET : AF_UNSPEC;
  addrinfo* list = nullptr;
  const int result = getaddrinfo(host.c_str(), port.c_str(), &hints, &list);
  if (result != 0) return {result == EAI_SYSTEM ? std::strerror(errno) : gai_strerror(result), {}};
  Answer answer;
  for (const addrinfo* one = list; one != nullptr; one = one->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (one->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), one->ai_addr, one->ai_addrlen);
    endpoint.resize(one->ai_addrlen);
    answer.endpoints.push_back(endpoint);
  }
  freeaddrinfo(list);
  return answer;
}

}  // namespace

asio::execution_context::id Resolver::id;

struct Resolver::ResolverCache {
  struct Name {
    bool in_flight = false;
    Duration resolved_at{};  // when the last lookup finished
    Endpoints endpoints;
    std::vector<Done> waiting;
  };

  void OnResolved(const std::string& address, Answer answer) {
    std::vector<Done> waiting;
    Endpoints endpoints;
    {
      absl::MutexLock lock(&mutex);
      Name& name = names[address];
      name.in_flight = false;
      name.resolved_at = clock.Monotonic();
      name.endpoints = std::move(answer.endpoints);
      endpoints = name.endpoints;
      waiting.swap(name.waiting);
      if (endpoints.empty()) names.erase(address);
    }
    for (Done& done : waiting) std::move(done)(answer.error, endpoints);
  }

  const SystemClock clock{};
  absl::Mutex mutex;
  // The link thread's context; null after shutdown.
  asio::io_context* context ABSL_GUARDED_BY(mutex) = nullptr;
  std::map<std::string, Name> names ABSL_GUARDED_BY(mutex);
};

Resolver::Resolver(asio::io_context& context)
    : asio::execution_context::service(context), cache_(std::make_shared<ResolverCache>()) {
  absl::MutexLock lock(&cache_->mutex);
  cache_->context = &context;
}

Resolver::~Resolver() = default;

void Resolver::shutdown() {
  // The callbacks may own sockets, so destroy them outside the lock.
  std::map<std::string, ResolverCache::Name> ended;
  absl::MutexLock lock(&cache_->mutex);
  cache_->context = nullptr;
  ended.swap(cache_->names);
}

void Resolver::Resolve(const std::string& address, Done done) {
  Endpoints known;
  {
    absl::MutexLock lock(&cache_->mutex);
    const ResolverCache::Name& name = cache_->names[address];
    if (cache_->clock.Monotonic() - name.resolved_at < kCacheTtl) known = name.endpoints;
  }
  if (!known.empty()) return std::move(done)("", known);
  {
    absl::MutexLock lock(&cache_->mutex);
    ResolverCache::Name& name = cache_->names[address];
    name.waiting.push_back(std::move(done));
    if (std::exchange(name.in_flight, true)) return;
  }
  auto look_up = [cache = cache_, address] {
    pthread_setname_np(pthread_self(), "resolve");
    Answer answer = LookUp(address);
    absl::MutexLock lock(&cache->mutex);
    if (cache->context == nullptr) return;
    asio::post(*cache->context, [cache, address, answer = std::move(answer)]() mutable {
      cache->OnResolved(address, std::move(answer));
    });
  };
  try {
    std::thread(std::move(look_up)).detach();
  } catch (const std::system_error& error) {
    cache_->OnResolved(
        address, {StrCat("cannot start a thread for the host name lookup: ", error.what()), {}});
  }
}

void Resolver::Invalidate(const std::string& address) {
  absl::MutexLock lock(&cache_->mutex);
  auto known = cache_->names.find(address);
  if (known != cache_->names.end()) known->second.endpoints.clear();
}

}  // namespace appendfs
