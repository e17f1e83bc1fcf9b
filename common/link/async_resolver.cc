#include "common/link/async_resolver.h"

#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <sstream>
#include <utility>

#include "common/link/resolver.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

absl::Status Stopped() { return MakeError(v1::SHUTTING_DOWN, "this process is shutting down"); }

}  // namespace

struct AsyncResolver::Lookup {
  Lookup(asio::io_context& context, std::string name, Done what)
      : address(std::move(name)), done(std::move(what)), timer(context) {}
  const std::string address;
  Done done;  // the caller's callback; null once the lookup has completed
  asio::steady_timer timer;
};

void AsyncResolver::Resolve(const std::string& address, Duration timeout, Done done) {
  {
    absl::MutexLock lock(&mutex_);
    if (!is_stopped_) {
      auto lookup = std::make_shared<Lookup>(context_, address, std::move(done));
      return asio::post(context_, [this, lookup, timeout] { Begin(lookup, timeout); });
    }
  }
  std::move(done)(Stopped());
}

void AsyncResolver::Begin(const std::shared_ptr<Lookup>& lookup, Duration timeout) {
  lookups_.insert(lookup);
  lookup->timer.expires_after(timeout);
  lookup->timer.async_wait([this, lookup](const asio::error_code& cancelled) {
    if (cancelled) return;
    End(lookup,
        MakeError(v1::UNREACHABLE, StrCat(lookup->address, ": the host name lookup timed out")));
  });
  asio::use_service<Resolver>(context_).Resolve(
      lookup->address,
      [this, lookup](const std::string& error, const Resolver::Endpoints& endpoints) {
        if (endpoints.empty())
          return End(lookup, MakeError(v1::UNREACHABLE, StrCat(lookup->address, ": ", error)));
        std::vector<std::string> found;
        for (const auto& endpoint : endpoints)
          found.push_back((std::ostringstream() << endpoint).str());
        End(lookup, std::move(found));
      });
}

void AsyncResolver::End(const std::shared_ptr<Lookup>& lookup,
                        absl::StatusOr<std::vector<std::string>> found) {
  if (lookup->done == nullptr) return;
  Done done = std::exchange(lookup->done, nullptr);
  lookup->timer.cancel();
  lookups_.erase(lookup);
  std::move(done)(std::move(found));
}

void AsyncResolver::Invalidate(const std::string& address) { thread_.InvalidateAddress(address); }

void AsyncResolver::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    if (std::exchange(is_stopped_, true)) return;
    asio::post(context_, [this] {
      for (const auto& lookup : std::set(lookups_)) End(lookup, Stopped());
    });
  }
  thread_.Stop();
}

}  // namespace appendfs
