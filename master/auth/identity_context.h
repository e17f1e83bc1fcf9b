#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/security/audit.h"
#include "common/security/credentials.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "master/auth/connected_peers.h"
#include "master/base/events.h"
#include "master/base/known_masters.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// The dependencies of the authentication code. All of them must outlive it.
struct IdentityContext {
  MetaLog& log;
  const Clock& clock;
  ClusterEvents& events;
  const KnownMasters& masters;
  const ConnectedPeers& connected;
  std::string cluster_uuid;
  // Returns the addresses at which clients and chunkservers reach the masters. A standalone master
  // returns its own.
  std::function<std::vector<std::string>()> addresses;
  const Credentials& credentials;  // the credentials of this master
  // Called when the security state in the metadata has changed, and may include a new identity for
  // this process. It should trigger LocalIdentity::Sync. Must not block.
  std::function<void()> on_state_changed;
  Audit* audit = nullptr;  // records join requests; null if auditing is off
  // How often the key that signs the grants of guests is rotated.
  Duration grant_key_period = std::chrono::hours(12);
  // `on_names_changed` invalidates directories that have new entries, and runs `then` when all
  // clients that cache them have acknowledged.
  using Then = absl::AnyInvocable<void() &&>;
  std::function<void(std::vector<InodeId>, Then then)> on_names_changed =
      [](const auto&, Then then) { std::move(then)(); };
};

// Returns NOT_READY if a master is unreachable. For the few changes of trust that such a master
// could not catch up with, because it and the others would refuse each other's connections.
// `change` is the subject of the error message.
inline absl::Status CheckLocksOutNoMaster(const KnownMasters& masters, std::string_view change) {
  const v1::ListMastersResponse list = masters.List();
  for (const v1::MasterState& master : list.masters())
    if (!master.reachable())
      return MakeError(v1::NOT_READY,
                       StrCat(change, " could lock out master ", master.member().address(),
                              ", which is unreachable: start it, or remove it with 'appendfs admin "
                              "masters remove'"));
  return absl::OkStatus();
}

// The operator that requests a change. Recorded in events and in the metadata.
struct Requester {
  std::string name;     // such as "operator anna at 10.0.0.3:51234"
  uint64_t number = 0;  // identity number; 0 if there is none, as for local root
};

}  // namespace appendfs
