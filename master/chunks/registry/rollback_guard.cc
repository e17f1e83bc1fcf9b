#include "master/chunks/registry/rollback_guard.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>

#include "common/planted.h"
#include "common/str_cat.h"
#include "master/state/incarnations.h"

namespace appendfs {

absl::Status RollbackGuard::CheckServer(const std::string& address,
                                        const v1::MetadataPosition& seen) {
  if (!cluster_.rollback().empty()) return MakeError(v1::STALE_COMMAND, cluster_.rollback());
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<std::string> lost,
      FindLostHistory(*cluster_.Snapshot(), cluster_.options().generation, seen));
  if (!lost || PLANTED(kIgnoreRollback)) return absl::OkStatus();
  // A leader that was deposed a moment ago is behind its successor, and that is no rollback.
  if (!cluster_.options().lease->Leads())
    return MakeError(v1::NOT_LEADER, "the chunkserver has seen a later leader than this master");

  cluster_.HaltForRollback(StrCat(
      "the master's data directory is older than the cluster (chunkserver ", address, " has seen ",
      *lost,
      "), so it refuses chunkservers and clients and deletes nothing: start the master on its "
      "newest data directory, and any other masters; if that is lost, run 'appendfs admin backup "
      "FILE', then appendfs-master --restore FILE on an empty directory"));
  serves_clients_ = false;
  is_settled_ = true;
  LOG(ERROR) << cluster_.rollback();
  cluster_.events().Emit(
      {"metadata-rolled-back", ClusterEvent::Level::kError, cluster_.rollback()});
  return MakeError(v1::STALE_COMMAND, cluster_.rollback());
}

void RollbackGuard::Update(Duration now) {
  if (is_settled_) return;
  const size_t known = cluster_.servers.known_count();
  const auto registered = static_cast<size_t>(std::ranges::count_if(
      cluster_.servers.all(), [](const ServerState& server) { return server.registration != 0; }));
  // Half of the servers suffice for clients, so that a dead server does not delay a failover.
  if (2 * registered >= known || now - cluster_.started() >= cluster_.options().rollback_check)
    serves_clients_ = true;
  // A server that was down while the lost changes were made passes the check. If it took a position
  // from the old copy, the master with the newest directory would halt because of it.
  if (registered < known && cluster_.safe_mode) return;
  cluster_.SharePosition();
  serves_clients_ = true;
  is_settled_ = true;
}

absl::Status RollbackGuard::CheckClientsMayCall() const {
  if (serves_clients_) return absl::OkStatus();
  absl::MutexLock lock(&cluster_.mutex);
  if (!cluster_.rollback().empty()) return MakeError(v1::NOT_READY, cluster_.rollback());
  return MakeError(v1::NOT_READY,
                   "the master has just started and waits for chunkservers to register: retry");
}

}  // namespace appendfs
