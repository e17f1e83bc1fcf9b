#include "common/link/address_probe.h"

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <cstdlib>
#include <memory>

#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "common/link/call_link.h"
#include "common/link/connect_timeouts.h"
#include "common/link/dialer.h"
#include "common/link/resolver.h"
#include "common/util/address.h"
#include "common/wait.h"

namespace appendfs {

bool IsAnyListening(const std::vector<std::string>& addresses) {
  static constexpr auto kTimeout =
      std::chrono::duration_cast<std::chrono::milliseconds>(ConnectTimeouts::kConnect);
  constexpr Duration kLookupTimeout = std::chrono::seconds(5);
  asio::io_context context;
  const auto work = asio::make_work_guard(context);
  size_t unresolved = addresses.size(), connecting = 0;
  bool is_listening = false;
  const auto dial = [&](const std::string& /*error*/, const Resolver::Endpoints& found) {
    --unresolved;
    if (found.empty()) return;
    ++connecting;
    Dialer::Dial(context, found, kTimeout,
                 [&](const asio::error_code& error, asio::ip::tcp::socket) {
                   --connecting;
                   is_listening |= !error;
                 });
  };
  for (const std::string& address : addresses) {
    const auto [host, port] = SplitAddress(address);
    asio::error_code is_name;
    const asio::ip::address numeric = asio::ip::make_address(host, is_name);
    if (is_name)
      asio::use_service<Resolver>(context).Resolve(address, dial);
    else
      dial("", {{numeric, static_cast<uint16_t>(std::strtoul(port.c_str(), nullptr, 10))}});
  }
  // The last poll finds a connection that was made while this thread waited for a CPU.
  while (!is_listening && unresolved + connecting > 0)
    if (context.run_one_for(unresolved > 0 ? kLookupTimeout : ConnectTimeouts::kConnect) == 0 &&
        context.poll() == 0)
      break;
  return is_listening;
}

absl::Status GreetWithoutIdentity(const std::vector<std::string>& masters, Duration timeout) {
  absl::Mutex mutex;
  absl::Status result = MakeError(v1::UNREACHABLE, "no master responds");
  size_t pending = masters.size();
  const SystemClock clock;
  const std::unique_ptr<Executor> timers = MakeThreadExecutor("greeting-timers");
  IoThreads threads("greeting");
  std::vector<std::shared_ptr<LeaderCallLink>> links;
  for (const std::string& master : masters) {
    links.push_back(std::make_shared<LeaderCallLink>(threads, *timers, clock, master, ""));
    links.back()->Call({}, clock.Monotonic() + timeout, [&](const auto& answer) {
      absl::MutexLock lock(&mutex);
      --pending;
      if (IsTransient(result) && !IsTransient(answer.status())) result = answer.status();
    });
  }
  absl::Status first;
  {
    const auto is_done = [&] { return pending == 0 || !IsTransient(result); };
    absl::MutexLock lock(&mutex);
    Await(mutex, absl::Condition(&is_done), timeout);
    first = result;
  }
  for (const auto& link : links) link->Stop();
  threads.Stop();
  return first;
}

}  // namespace appendfs
