#include <CLI/CLI.hpp>
#include <algorithm>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cli/admin/archive_verbs.h"
#include "cli/admin/disk_json.h"
#include "cli/admin/masters_list.h"
#include "cli/admin/next_command.h"
#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/run_command.h"
#include "common/ids.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/spool_text.h"

namespace appendfs::cli {
namespace {

// Only a leader can report problems, but every master knows which of its peers are refused.
absl::Status ExplainMissingLeader(const MasterAdminClient& master, const absl::Status& error) {
  if (!HasReason(error, v1::NOT_LEADER)) return error;
  const absl::StatusOr<v1::ListMastersResponse> list = ListMasters(master);
  if (!list.ok()) return error;
  const auto refused = std::ranges::find_if(list->masters(), &v1::MasterState::rolled_back);
  if (refused == list->masters().end()) return error;
  return MakeError(v1::NOT_LEADER,
                   StrCat(FromAbsl(error.message()), "; master ", refused->member().address(),
                          " is refused because its data directory is an old copy: see 'appendfs "
                          "admin masters'"));
}

std::string StateOf(const v1::ServerInfo& server) {
  const std::string_view state = !server.alive()                 ? "dead"
                                 : !server.unreachable().empty() ? "unreachable"
                                                                 : "alive";
  return StrCat(state, server.slow().empty() ? "" : ", slow", server.draining() ? ", draining" : "",
                server.maintenance_left_ms() ? ", in maintenance" : "");
}

Json ToJson(const v1::CopysetStatus& copysets) {
  return {{"planned", copysets.planned()},
          {"in_use", copysets.in_use()},
          {"possible", copysets.possible()},
          {"chunks_outside", copysets.chunks_outside()},
          {"loss_probability", copysets.loss_probability()},
          {"scatter_width", copysets.scatter_width()}};
}

std::string DescribeExposure(const v1::CopysetStatus& copysets) {
  std::string text =
      absl::StrFormat("%d of %d in use; %.3g%% risk of data loss if three servers fail at once",
                      copysets.in_use(), copysets.possible(), 100 * copysets.loss_probability());
  if (copysets.chunks_outside() > 0)
    text += StrCat("; ", Counted(copysets.chunks_outside(), "chunk"), " to migrate");
  return text;
}

Json ToJson(const v1::Problem& problem) {
  const v1::Problem::Severity severity = problem.severity();
  return {{"kind", problem.kind()},
          {"severity", severity == v1::Problem::CRITICAL   ? "critical"
                       : severity == v1::Problem::DEGRADED ? "degraded"
                                                           : "notice"},
          {"server_id", problem.server_id() != 0 ? Json(problem.server_id()) : Json()},
          {"text", problem.text()},
          {"command", problem.command()}};
}

Json ToJson(const v1::GetStatusResponse& status, std::string_view typed) {
  Json json{{"cluster_uuid", status.cluster_uuid()},
            {"health", status.health()},
            {"reasons", Json::array()},
            {"incarnation", status.incarnation()},
            {"uptime_ms", status.uptime_ms()},
            {"safe_mode", status.safe_mode()},
            {"rolled_back", status.rolled_back()},
            {"servers_alive", status.servers_alive()},
            {"servers_known", status.servers_known()},
            {"sessions", status.sessions()},
            {"inodes", status.inodes()},
            {"chunks", status.chunks()},
            {"open_chunks", status.open_chunks()},
            {"recovering_chunks", status.recovering_chunks()},
            {"parked_chunks", status.parked_chunks()},
            {"under_replicated_chunks", status.under_replicated_chunks()},
            {"at_risk_chunks", status.at_risk_chunks()},
            {"lost_chunks", status.lost_chunks()},
            {"damaged_replicas", status.damaged_replicas()},
            {"quarantined_replicas", status.quarantined_replicas()},
            {"quarantined_bytes", status.quarantined_bytes()},
            {"stuck_recoveries", status.stuck_recoveries()},
            {"repair_bytes_per_second", status.repair_byte_rate()},
            {"appends_per_second", status.append_rate()},
            {"append_bytes_per_second", status.append_byte_rate()},
            {"checked", status.checked_ns() ? Json(IsoTime(status.checked_ns())) : Json()},
            {"misplaced_chunks", status.misplaced_chunks()},
            {"capacity_bytes", status.capacity_bytes()},
            {"available_bytes", status.available_bytes()},
            {"usable_capacity_bytes", status.usable_capacity_bytes()},
            {"usable_available_bytes", status.usable_available_bytes()},
            {"compressed_bytes", status.compressed_bytes()},
            {"plain_bytes", status.plain_bytes()},
            {"closed", status.closed()},
            {"identities", status.identities()},
            {"open_programs", status.open_programs()}};
  json["versions"] = Json::array();
  for (const v1::VersionCount& count : status.versions())
    json["versions"].push_back({{"version", count.program_version()},
                                {"masters", count.masters()},
                                {"chunkservers", count.chunkservers()},
                                {"clients", count.clients()}});
  const v1::ClusterVersion& version = status.cluster_version();
  json["cluster_version"] = !status.has_cluster_version()
                                ? Json()
                                : Json{{"current", version.current()},
                                       {"available", version.available()},
                                       {"held_back_by", version.held_back_by()}};
  json["slow_servers"] = Json::array();
  for (const v1::ServerAddress& server : status.slow_servers())
    json["slow_servers"].push_back(
        {{"server_id", server.server_id()}, {"address", server.address()}});
  json["copysets"] = ToJson(status.copysets());
  const v1::ExpiryStatus& expiry = status.expiry();
  json["expiry"] = {{"rules", expiry.rules()},
                    {"blocked_rules", expiry.blocked_rules()},
                    {"paused_rules", expiry.paused_rules()},
                    {"removed_files", expiry.files_by_age() + expiry.files_by_size()},
                    {"removed_bytes", expiry.bytes_by_age() + expiry.bytes_by_size()}};
  const v1::RotationStatus& rotation = status.rotation();
  json["rotation"] = {{"rules", rotation.rules()},
                      {"blocked_logs", rotation.blocked_logs()},
                      {"paused_rules", rotation.paused_rules()},
                      {"rotations", rotation.rotations()}};
  const v1::SpoolStatus& spools = status.spools();
  json["spools"] = {{"total", spools.total()},         {"waiting", spools.waiting()},
                    {"stuck", spools.stuck()},         {"silent", spools.silent()},
                    {"dismissed", spools.dismissed()}, {"bytes", spools.bytes()},
                    {"oldest_ms", spools.oldest_ms()}};
  json["archive"] = ArchiveStatusToJson(status.archive());
  json["next_commands"] = Json::array();
  json["problems"] = Json::array();
  for (const v1::Problem& problem : ProblemsOf(status, typed)) {
    json["reasons"].push_back(problem.text());
    json["next_commands"].push_back(problem.command());
    json["problems"].push_back(ToJson(problem));
  }
  return json;
}

std::string DescribeSpools(const v1::SpoolStatus& spools) {
  std::string text = StrCat(spools.total() - spools.silent() - spools.dismissed(), " reporting");
  if (spools.silent() != 0) text += StrCat(", ", spools.silent(), " silent");
  if (spools.bytes() != 0)
    text += StrCat("; ", BytesToString(spools.bytes()), " undelivered for up to ",
                   DurationToString(spools.oldest_ms() / 1000 * 1000));
  // The problems name the hosts of stuck and silent spools.
  if (spools.waiting() != 0)
    text += StrCat("; waiting on ", SpoolHostsText(spools.waiting_hosts(), spools.waiting()));
  return text;
}

}  // namespace

void PrintServers(const v1::ListServersResponse& servers, Output& output) {
  if (output.json) {
    Json list = Json::array();
    for (const v1::ServerInfo& server : servers.servers()) {
      list.push_back({{"server_id", server.server_id()},
                      {"address", server.address()},
                      {"domain", server.domain()},
                      {"alive", server.alive()},
                      {"unreachable", server.unreachable()},
                      {"slow", server.slow()},
                      {"draining", server.draining()},
                      {"maintenance_left_ms", server.maintenance_left_ms()},
                      {"chunks", server.chunks()},
                      {"capacity_bytes", server.capacity_bytes()},
                      {"available_bytes", server.available_bytes()},
                      {"heartbeat_age_ms", server.heartbeat_age_ms()},
                      {"version", server.program_version()},
                      {"disks", Json::array()}});
      for (const v1::DiskInfo& disk : server.disks()) list.back()["disks"].push_back(ToJson(disk));
    }
    output.out << ToPrettyText(list) << "\n";
    return;
  }
  Table table("rlllrrrrl");
  table.Add(
      {"ID", "ADDRESS", "DOMAIN", "STATE", "CHUNKS", "SIZE", "AVAILABLE", "HEARTBEAT", "VERSION"});
  for (const v1::ServerInfo& server : servers.servers()) {
    table.Add({StrCat(server.server_id()), server.address(), server.domain(), StateOf(server),
               StrCat(server.chunks()), HumanBytes(server.capacity_bytes()),
               HumanBytes(server.available_bytes()), DurationToString(server.heartbeat_age_ms()),
               server.program_version()});
    // A single healthy disk needs no row of its own.
    const auto failed = std::count_if(server.disks().begin(), server.disks().end(),
                                      [](const auto& disk) { return !disk.failure().empty(); });
    if (server.disks_size() < 2 && failed == 0) continue;
    for (const v1::DiskInfo& disk : server.disks())
      table.Add({"", PrintableName(disk.directory()), "",
                 disk.failure().empty() ? "disk" : "failed", StrCat(disk.chunks()),
                 HumanBytes(disk.capacity_bytes()), HumanBytes(disk.available_bytes()), "", ""});
  }
  output.out << table.Render();
}

void PrintStatus(const v1::GetStatusResponse& status, Output& output, std::string_view typed) {
  if (output.json) {
    output.out << ToPrettyText(ToJson(status, typed)) << "\n";
    return;
  }
  auto line = [&output](std::string_view name, const std::string& text) {
    output.out << absl::StreamFormat("%8s%s %s\n", ToAbsl(name), name.empty() ? " " : ":", text);
  };
  line("health", status.health());
  for (const v1::Problem& problem : ProblemsOf(status, typed)) {
    line("", problem.text());
    line("", StrCat("  $ ", problem.command()));
  }
  line("servers", StrCat(status.servers_alive(), " of ", status.servers_known(), " alive"));
  line("space", StrCat(BytesToString(status.usable_available_bytes()), " of ",
                       BytesToString(status.usable_capacity_bytes()),
                       " free for files (raw: ", BytesToString(status.available_bytes()), " of ",
                       BytesToString(status.capacity_bytes()), ")"));
  if (status.plain_bytes() > 0)
    line("zstd", StrCat(BytesToString(status.plain_bytes()), " of replicas compressed to ",
                        BytesToString(status.compressed_bytes())));
  line("chunks", StrCat(status.chunks(), " (", status.open_chunks(), " open, ",
                        status.parked_chunks(), " idle)"));
  line("replicas", StrCat("under-replicated: ", status.under_replicated_chunks(),
                          ", single replica: ", status.at_risk_chunks(), ", unavailable: ",
                          status.lost_chunks(), ", damaged: ", status.damaged_replicas()));
  // With three servers there is only one set, and nothing that an operator could improve.
  if (status.copysets().possible() > 1) line("copysets", DescribeExposure(status.copysets()));
  if (status.quarantined_replicas() > 0)
    line("unknown", StrCat(Counted(status.quarantined_replicas(), "replica"), " in quarantine, ",
                           BytesToString(status.quarantined_bytes())));
  line("recovery",
       StrCat(Counted(status.recovering_chunks(), "chunk"), ", ", status.stuck_recoveries(),
              " blocked by unavailable servers; re-replicating ",
              BytesToString(status.repair_byte_rate()), "/s"));
  line("appends", absl::StrFormat("%.0f ops/s, %s/s", status.append_rate(),
                                  BytesToString(status.append_byte_rate())));
  line("scrub", status.checked_ns()
                    ? StrCat("all disks verified since ", LocalTime(status.checked_ns()))
                    : "not all disks verified yet");
  if (status.spools().total() != status.spools().dismissed())
    line("spools", DescribeSpools(status.spools()));
  if (const v1::RotationStatus& rotation = status.rotation(); rotation.rules() != 0)
    line("rotation", StrCat(Counted(rotation.rules(), "rule"), "; ",
                            Counted(rotation.rotations(), "file"), " rotated by this leader"));
  if (const v1::ExpiryStatus& expiry = status.expiry(); expiry.rules() != 0)
    line("expiry", StrCat(Counted(expiry.rules(), "rule"), "; ",
                          Counted(expiry.files_by_age() + expiry.files_by_size(), "file"),
                          " removed by this leader"));
  if (status.has_archive()) line("archive", DescribeArchive(status.archive()));
  if (status.archive().has_usage()) line("tiers", DescribeArchiveUsage(status.archive().usage()));
  line("metadata",
       StrCat(Counted(status.inodes(), "inode"), ", ", Counted(status.sessions(), "session")));
  line("master", StrCat("up ", DurationToString(status.uptime_ms() / 1000 * 1000),
                        status.safe_mode() ? ", safe mode" : ""));
  if (status.versions_size() == 1) line("version", status.versions(0).program_version());
  if (status.versions_size() > 1) {
    line("version", "mixed");
    for (const v1::VersionCount& count : status.versions())
      line("",
           StrCat(PrintableName(count.program_version()), ": ", Counted(count.masters(), "master"),
                  ", ", Counted(count.chunkservers(), "chunkserver"), ", ",
                  Counted(count.clients(), "client")));
  }
  if (const v1::ClusterVersion& version = status.cluster_version(); version.held_back_by_size())
    line("upgrade", StrCat("the cluster version stays at ", version.current(), " until these run ",
                           "the leader's release, or are removed: ",
                           PrintableName(absl::StrJoin(version.held_back_by(), ", "))));
  // A cluster that never used authentication has no identities.
  if (status.identities() > 0)
    line("access",
         StrCat(status.closed() ? "closed; " : "open; ",
                Counted(status.identities(), "identity", "identities"),
                status.closed() ? ""
                                : StrCat(", ", status.open_programs(), " connected without one")));
  line("cluster", status.cluster_uuid());
}

void AddStatusVerbs(CLI::App& admin, Context& context) {
  AddVerb(admin, context, "servers", "List the chunkservers", [&context] {
    return RunAdminCommand(
        context, [](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
          APPENDFS_ASSIGN_OR_RETURN(auto servers, master.Call(v1::ListServersRequest()));
          PrintServers(servers, output);
          return ExitCode::kDone;
        });
  });

  AddVerb(admin, context, "status", "Show the cluster's health", [&context] {
    return RunAdminCommand(
        context,
        [&context](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
          const auto status = master.Call(v1::GetStatusRequest());
          if (!status.ok()) return ExplainMissingLeader(master, status.status());
          PrintStatus(*status, output, context.typed_cluster);
          return status->health() == "ok" ? ExitCode::kDone : ExitCode::kUnhealthy;
        });
  });
}

}  // namespace appendfs::cli
