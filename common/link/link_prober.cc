#include "common/link/link_prober.h"

#include <memory>
#include <utility>

namespace appendfs {
namespace {

// TCP retransmits less and less often on a silent connection, so a new one notices sooner that the
// link works again.
constexpr Duration kReconnectProbeAfter = std::chrono::seconds(3);

}  // namespace

void LinkProber::Probe(const std::string& address, const std::string& cluster_uuid,
                       Duration timeout, absl::AnyInvocable<void(bool) &&> done) {
  v1::DataCall call;
  call.mutable_tail_lengths();
  const std::shared_ptr<CallLink> link = links_.To(address, cluster_uuid);
  const Duration now = clock_.Monotonic();
  link->Call(std::move(call), now + timeout,
             [weak = std::weak_ptr(link), now,
              done = std::move(done)](const absl::StatusOr<CallLink::Answer>& answer) mutable {
               if (const auto link = weak.lock(); link && HasReason(answer.status(), v1::TIMED_OUT))
                 link->CloseIfIdleSince(now - kReconnectProbeAfter);
               std::move(done)(answer.ok());
             });
}

}  // namespace appendfs
