#include "master/monitoring/cluster_status.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "common/version.h"
#include "master/activity/activity_monitor.h"
#include "master/archive/archiver.h"
#include "master/auth/identities.h"
#include "master/base/problems.h"
#include "master/expiry/expiry_monitor.h"
#include "master/jobs/cluster_version.h"
#include "master/monitoring/configuration_health.h"
#include "master/monitoring/masters_health.h"
#include "master/monitoring/quota_health.h"
#include "master/monitoring/spool_health.h"
#include "master/rotation/rotation_driver.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {
namespace {

void AddDiskSpace(const LeaderContext& context, v1::GetStatusResponse& status) {
  if (context.disk_space == nullptr) return;
  if (const absl::Status space = context.disk_space->Check(); !space.ok())
    problems::Add(status, problems::kMasterDiskFull, std::string(space.message()));
  else if (std::string warning = context.disk_space->Warning(); !warning.empty())
    problems::Add(status, problems::kMasterDiskLow, std::move(warning));
}

void AddMasters(const LeaderContext& context, v1::GetStatusResponse& status) {
  const v1::ListMastersResponse list = context.masters.List();
  *status.mutable_masters() = list.masters();
  for (v1::Problem& problem : FindMasterProblems(list)) *status.add_problems() = std::move(problem);
  const auto is_overridden = [&context](const std::string& flag) {
    const auto stored =
        context.log.Snapshot()->Get(Table::kMeta, StrCat(layout::kSettingPrefix, flag));
    return stored.ok() && stored->has_value();
  };
  for (v1::Problem& problem : FindMasterDisagreements(list, is_overridden))
    *status.add_problems() = std::move(problem);
  if (list.masters_size() > 1) return;
  if (const absl::Status damage = context.log.Snapshot()->FoundDamage(); !damage.ok())
    problems::Add(status, problems::kMetadataDamaged,
                  StrCat(FromAbsl(damage.message()),
                         ": keep the existing backups, and restore the newest one into an empty "
                         "directory with appendfs-master --restore"));
}

// Counts the running processes by release. Mixed releases are normal during a rolling upgrade, so
// they do not affect the health. Call after AddMasters.
void AddVersions(const LeaderContext& context, const v1::ListServersResponse& servers,
                 v1::GetStatusResponse& status) {
  std::map<std::string, v1::VersionCount> counts;
  if (status.masters().empty()) counts[ProgramVersion()].set_masters(1);
  for (const v1::MasterState& master : status.masters()) {
    if (!master.reachable()) continue;
    v1::VersionCount& count = counts[master.program_version()];
    count.set_masters(count.masters() + 1);
  }
  for (const v1::ServerInfo& server : servers.servers()) {
    if (!server.alive()) continue;
    v1::VersionCount& count = counts[server.program_version()];
    count.set_chunkservers(count.chunkservers() + 1);
  }
  for (const auto& [version, clients] : context.sessions.CountByVersion())
    counts[version].set_clients(clients);
  for (auto& [version, count] : counts) {
    if (version.empty()) continue;
    count.set_program_version(version);
    *status.add_versions() = std::move(count);
  }
}

// In a closed cluster a chunkserver without an identity cannot connect, however healthy it is.
// After a restore that applies to all of them. The chunk manager only sees that they are down, and
// its advice to forget them would lose their data, so this replaces that advice.
void AdviseInvitingServers(const LeaderContext& context, const v1::ListIdentitiesResponse& list,
                           v1::GetStatusResponse& status) {
  if (!list.refuses_open() || status.problems().empty()) return;
  const v1::ListServersResponse servers = context.chunks.ListServers();
  for (const v1::ServerInfo& server : servers.servers()) {
    const bool has_identity = std::ranges::any_of(list.identities(), [&](const auto& identity) {
      return !identity.ended() && identity.server_id() == server.server_id();
    });
    if (has_identity) continue;
    // Just after a restore all servers are in this state, and none must be given up for it.
    const std::string if_replaced =
        status.servers_alive() == 0
            ? ""
            : StrCat(". If it was replaced since the backup, run 'appendfs admin forget ",
                     server.server_id(), "'");
    for (v1::Problem& problem : *status.mutable_problems()) {
      const bool is_silent = problems::Is(problem, problems::kServerDown) ||
                             problems::Is(problem, problems::kServerCutOff);
      if (!is_silent || problem.server_id() != server.server_id()) continue;
      problem = problems::Make(
          problems::kServerWithoutIdentity,
          StrCat("chunkserver ", server.server_id(), " (", server.address(),
                 ") is down and has no identity in this closed cluster (backups do not "
                 "include identities): invite it again with 'appendfs admin invite server', "
                 "put the token in its join file and restart it; it keeps its data",
                 if_replaced),
          ServerId(server.server_id()));
    }
  }
}

void AddUnsafeGuestsProblem(std::vector<std::string> names, std::string_view what,
                            std::string_view remedy, v1::GetStatusResponse& status) {
  constexpr size_t kMaxNamed = 10;
  if (names.empty()) return;
  const size_t more = names.size() - std::min(names.size(), kMaxNamed);
  names.resize(names.size() - more);
  problems::Add(status, problems::kUnsafeGuests,
                StrCat(what, " (", absl::StrJoin(names, ", "),
                       more == 0 ? "" : StrCat(" and ", more, " more"), "): ", remedy));
}

absl::Status AddSecurity(const LeaderContext& context, v1::GetStatusResponse& status) {
  if (!context.identities || context.identities->state_number() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListIdentitiesResponse list,
                            context.identities->List(Identities::Scope::kServers));
  status.set_closed(list.refuses_open());
  AdviseInvitingServers(context, list, status);
  status.set_identities(static_cast<uint32_t>(context.identities->valid_count()));
  status.set_open_programs(static_cast<uint32_t>(list.open_size()));
  for (std::string& warning : context.identities->Warnings())
    problems::Add(status, problems::kCredentials, std::move(warning));
  auto [readers, hosts_with_owner] = context.identities->unsafe_guests();
  AddUnsafeGuestsProblem(
      std::move(readers), "some readers can read private files, whatever their modes",
      "revoke each with 'appendfs admin identities rm NAME', and invite it again with "
      "'--rights read' and its --directory",
      status);
  AddUnsafeGuestsProblem(std::move(hosts_with_owner),
                         "on some hosts, every user can read and rename all logs",
                         "run 'appendfs admin identities change NAME --owner none', and give each "
                         "service its directory with chown",
                         status);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<v1::GetStatusResponse> ClusterStatus(const LeaderContext& context) {
  v1::GetStatusResponse status;
  status.set_cluster_uuid(context.cluster_uuid);
  status.set_incarnation(context.incarnation);
  status.set_sessions(context.sessions.count());
  APPENDFS_ASSIGN_OR_RETURN(uint64_t inodes, CountInodes(*context.log.Snapshot()));
  status.set_inodes(inodes);
  context.chunks.FillStatus(status);
  AddDiskSpace(context, status);
  AddMasters(context, status);
  const v1::ListServersResponse servers = context.chunks.ListServers();
  for (v1::Problem& problem : FindDomainDisagreements(servers))
    *status.add_problems() = std::move(problem);
  AddVersions(context, servers, status);
  APPENDFS_ASSIGN_OR_RETURN(
      *status.mutable_cluster_version(),
      FindClusterVersion(*context.log.Snapshot(), context.masters.List(), servers));
  APPENDFS_RETURN_IF_ERROR(AddSecurity(context, status));
  AddQuotaProblems(*context.log.Snapshot(), QuotaLimit::kBytes, context.chunks.QuotasWithRefusals(),
                   status);
  if (context.activity)
    AddQuotaProblems(*context.log.Snapshot(), QuotaLimit::kFiles,
                     context.activity->QuotasRefusingFiles(), status);
  *status.mutable_spools() = context.sessions.SummarizeSpools();
  AddSpoolProblems(status);
  if (context.expiry) APPENDFS_RETURN_IF_ERROR(context.expiry->FillStatus(status));
  if (context.rotation) APPENDFS_RETURN_IF_ERROR(context.rotation->FillStatus(status));
  if (context.archiver) APPENDFS_RETURN_IF_ERROR(context.archiver->FillStatus(status));
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::RestoreRecord> restored,
      GetRecord<v1::RestoreRecord>(*context.log.Snapshot(), Table::kMeta, kRestoredKey));
  if (restored && restored->kept_below() != 0)
    problems::Add(status, problems::kMetadataRestored,
                  "the metadata was restored from a backup: see appendfs admin restored");
  problems::DeriveHealth(status);
  return status;
}

absl::Status ClusterIsReady(const LeaderContext& context) {
  v1::GetStatusResponse status;
  context.chunks.FillStatus(status);
  AddDiskSpace(context, status);
  problems::DeriveHealth(status);
  if (status.health() != "critical" && !status.safe_mode()) return absl::OkStatus();
  std::string why;
  for (const std::string& reason : status.reasons()) why += StrCat(why.empty() ? "" : "; ", reason);
  return MakeError(v1::NOT_READY, why);
}

}  // namespace appendfs
