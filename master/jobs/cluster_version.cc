#include "master/jobs/cluster_version.h"

#include "common/protocol.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {

absl::StatusOr<v1::ClusterVersion> FindClusterVersion(const KeyValueReader& tables,
                                                      const v1::ListMastersResponse& masters,
                                                      const v1::ListServersResponse& servers) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t current, GetNumber(tables, layout::kFormatVersionKey));
  v1::ClusterVersion version;
  version.set_current(current);
  // A leader that plays the previous release in a test knows no newer version.
  version.set_available(OurProtocol().current() < kCurrentProtocol ? current
                                                                   : layout::kFormatVersion);
  if (current == version.available()) return version;
  for (const v1::MasterState& master : masters.masters())
    if (!master.reachable() || master.protocol() < kCurrentProtocol)
      version.add_held_back_by(StrCat("master ", master.member().address()));
  for (const v1::ServerInfo& server : servers.servers())
    if (!server.alive() || server.protocol() < kCurrentProtocol)
      version.add_held_back_by(StrCat("chunkserver ", server.address()));
  return version;
}

absl::StatusOr<JobStep> ClusterVersionJob::Step() {
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::ClusterVersion version,
      FindClusterVersion(*log_.Snapshot(), masters_.List(), chunks_.ListServers()));
  if (version.current() == version.available()) return JobStep{.wait = std::chrono::hours(24)};
  JobStep step{.wait = std::chrono::seconds(1)};
  if (version.held_back_by().empty())
    step.op.emplace().set_raise_cluster_version(version.available());
  return step;
}

void ClusterVersionJob::OnResult(const v1::MetaResult& result) {
  if (result.has_error()) return;
  events_.Emit({"cluster-version-raised", ClusterEvent::Level::kInfo,
                StrCat("the cluster version is ", layout::kFormatVersion,
                       ": servers of earlier releases are refused from now on")});
}

}  // namespace appendfs
