#include "master/monitoring/master_metrics.h"

#include <map>
#include <string>

#include "common/escape.h"
#include "common/http/families.h"

namespace appendfs {
namespace {

using prometheus::MetricFamily;
using Label = prometheus::ClientMetric::Label;

void AddCluster(const v1::GetStatusResponse& status, std::vector<MetricFamily>& all) {
  auto gauge = [&all](const char* name, const char* help, auto value) {
    all.push_back(GaugeFamily(name, help, static_cast<double>(value)));
  };
  auto health = GaugeFamily("appendfs_cluster_health",
                            "1 for the cluster's current health state, 0 for the others.");
  for (const char* word : {"ok", "degraded", "critical"})
    health.metric.push_back(GaugeValue(status.health() == word ? 1 : 0, {{"health", word}}));
  all.push_back(std::move(health));
  gauge("appendfs_cluster_safe_mode",
        "1 if the master is in safe mode, waiting for chunkserver reports.", status.safe_mode());
  gauge("appendfs_cluster_sessions", "Mounts and other clients with a session.", status.sessions());
  gauge("appendfs_cluster_inodes", "Number of files, directories and other inodes.",
        status.inodes());
  auto chunks = GaugeFamily("appendfs_cluster_chunks", "Number of chunks by state.");
  const uint64_t open = status.open_chunks(), recovering = status.recovering_chunks();
  const uint64_t parked = status.parked_chunks();
  chunks.metric.push_back(GaugeValue(static_cast<double>(open), {{"state", "open"}}));
  chunks.metric.push_back(GaugeValue(static_cast<double>(recovering), {{"state", "recovering"}}));
  chunks.metric.push_back(GaugeValue(static_cast<double>(parked), {{"state", "parked"}}));
  chunks.metric.push_back(GaugeValue(
      static_cast<double>(status.chunks() - open - recovering - parked), {{"state", "sealed"}}));
  all.push_back(std::move(chunks));
  gauge("appendfs_cluster_under_replicated_chunks", "Chunks with fewer than three good replicas.",
        status.under_replicated_chunks());
  gauge("appendfs_cluster_at_risk_chunks", "Chunks with one good replica on a live server.",
        status.at_risk_chunks());
  gauge("appendfs_cluster_lost_chunks", "Chunks without a good replica on a live server.",
        status.lost_chunks());
  gauge("appendfs_cluster_stuck_recoveries",
        "Chunk recoveries blocked by unavailable chunkservers.", status.stuck_recoveries());
  gauge("appendfs_cluster_repair_bytes_per_second", "Recent re-replication throughput.",
        status.repair_byte_rate());
  gauge("appendfs_cluster_damaged_replicas", "Replicas known to be damaged.",
        status.damaged_replicas());
  gauge("appendfs_cluster_copysets_planned",
        "Sets of three chunkservers on which chunks are placed; 0 if any set may be used.",
        status.copysets().planned());
  gauge("appendfs_cluster_copysets_in_use",
        "Distinct sets of three chunkservers that hold all replicas of a chunk.",
        status.copysets().in_use());
  gauge("appendfs_cluster_chunks_outside_copysets",
        "Chunks that have yet to migrate into a planned copyset.",
        status.copysets().chunks_outside());
  gauge("appendfs_cluster_triple_failure_loss_ratio",
        "Probability that the simultaneous loss of three random chunkservers loses data.",
        status.copysets().loss_probability());
  gauge("appendfs_cluster_rolled_back", "1 if the master runs on an old copy of its metadata.",
        status.rolled_back());
  gauge("appendfs_cluster_quarantined_replicas",
        "Quarantined replicas, which have no chunk in the metadata.",
        status.quarantined_replicas());
  gauge("appendfs_cluster_quarantined_bytes", "Bytes in quarantined replicas, uncompressed.",
        status.quarantined_bytes());
  gauge("appendfs_cluster_closed", "1 if the cluster requires authentication.", status.closed());
  gauge("appendfs_cluster_identities", "Valid identities of clients, servers and operators.",
        status.identities());
  gauge("appendfs_cluster_open_programs",
        "Unauthenticated clients and servers connected to a cluster that has a CA.",
        status.open_programs());
  gauge("appendfs_cluster_capacity_bytes", "Raw capacity of all live chunkservers.",
        status.capacity_bytes());
  gauge("appendfs_cluster_available_bytes", "Raw free space on all live chunkservers.",
        status.available_bytes());
  gauge("appendfs_cluster_usable_capacity_bytes",
        "File data that fits on the live chunkservers with full replication.",
        status.usable_capacity_bytes());
  gauge("appendfs_cluster_usable_available_bytes",
        "Free part of the usable capacity, by the scarcer of bytes and inodes.",
        status.usable_available_bytes());
}

void AddSpools(const v1::SpoolStatus& spools, std::vector<MetricFamily>& all) {
  auto states = GaugeFamily("appendfs_spools", "Number of the hosts' spools by state.");
  const auto add_state = [&states](const char* state, uint64_t count) {
    states.metric.push_back(GaugeValue(static_cast<double>(count), {{"state", state}}));
  };
  add_state("empty", spools.total() - spools.waiting() - spools.stuck() - spools.silent() -
                         spools.dismissed());
  add_state("waiting", spools.waiting());
  add_state("stuck", spools.stuck());
  add_state("silent", spools.silent());
  add_state("dismissed", spools.dismissed());
  all.push_back(std::move(states));
  all.push_back(
      GaugeFamily("appendfs_spools_bytes",
                  "Undelivered bytes, as last reported by the spools that are not dismissed.",
                  static_cast<double>(spools.bytes())));
  all.push_back(GaugeFamily("appendfs_spools_oldest_seconds",
                            "Age of the oldest undelivered record in these spools.",
                            static_cast<double>(spools.oldest_ms()) / 1e3));
  auto by_host =
      GaugeFamily("appendfs_spools_host_bytes",
                  "Undelivered bytes by host, for up to ten stuck and ten silent spools.");
  const auto add_hosts = [&by_host](const char* state, const auto& hosts) {
    std::map<std::string, uint64_t> sums;  // a host may have several spools
    for (const v1::SpoolStatus::Host& host : hosts)
      sums[EscapeControls(host.name())] += host.bytes();
    for (const auto& [host, bytes] : sums)
      by_host.metric.push_back(
          GaugeValue(static_cast<double>(bytes), {{"host", host}, {"state", state}}));
  };
  add_hosts("stuck", spools.stuck_hosts());
  add_hosts("silent", spools.silent_hosts());
  all.push_back(std::move(by_host));
}

void AddExpiry(const v1::ExpiryStatus& expiry, std::vector<MetricFamily>& all) {
  all.push_back(
      GaugeFamily("appendfs_expiry_rules", "Directories with an expiry rule.", expiry.rules()));
  all.push_back(GaugeFamily("appendfs_expiry_blocked_rules",
                            "Expiry rules with a size limit that cannot be met.",
                            expiry.blocked_rules()));
  all.push_back(
      GaugeFamily("appendfs_expiry_paused_rules",
                  "Expiry rules that wait for an operator after a restore or a clock jump.",
                  expiry.paused_rules()));
  const auto by_cause = [&all](const char* name, const char* help, uint64_t age, uint64_t size) {
    all.push_back({name,
                   help,
                   prometheus::MetricType::Counter,
                   {CounterValue(static_cast<double>(age), {{"cause", "age"}}),
                    CounterValue(static_cast<double>(size), {{"cause", "size"}})}});
  };
  by_cause("appendfs_expiry_removed_files_total", "Files that expiry has removed.",
           expiry.files_by_age(), expiry.files_by_size());
  by_cause("appendfs_expiry_removed_bytes_total", "Size of the files that expiry has removed.",
           expiry.bytes_by_age(), expiry.bytes_by_size());
}

void AddRotation(const v1::RotationStatus& rotation, std::vector<MetricFamily>& all) {
  all.push_back(GaugeFamily("appendfs_rotation_rules", "Directories with a rotation rule.",
                            rotation.rules()));
  all.push_back(GaugeFamily("appendfs_rotation_blocked_logs",
                            "Logs that are due and cannot be rotated.",
                            static_cast<double>(rotation.blocked_logs())));
  all.push_back(GaugeFamily("appendfs_rotation_paused_rules",
                            "Rotation rules that wait for an operator after a restore.",
                            rotation.paused_rules()));
  all.push_back(CounterFamily("appendfs_rotations_total", "Files that this leader has rotated.",
                              static_cast<double>(rotation.rotations())));
}

void AddArchive(const v1::ArchiveStatus& archive, std::vector<MetricFamily>& all) {
  all.push_back(
      GaugeFamily("appendfs_archive_metadata_timestamp_seconds",
                  "Time up to which the metadata can be restored from the bucket; 0 if unknown.",
                  static_cast<double>(archive.restorable_ns()) / 1e9));
  all.push_back(GaugeFamily("appendfs_archive_behind",
                            "1 if the archive has not been complete for three periods.",
                            archive.behind()));
  all.push_back(GaugeFamily("appendfs_archive_contested",
                            "1 if a copy of this cluster may use the same bucket prefix.",
                            archive.state() == "contested"));
  all.push_back(GaugeFamily("appendfs_archive_catalogue_bytes",
                            "Size of the metadata backups in the bucket.",
                            static_cast<double>(archive.catalogue_bytes())));
  all.push_back(CounterFamily("appendfs_archive_failures_total",
                              "Rounds of the archive that have failed.",
                              static_cast<double>(archive.failures())));
  all.push_back(
      GaugeFamily("appendfs_archive_data_timestamp_seconds",
                  "Time up to which archived files can be restored from the bucket; 0 if unknown.",
                  static_cast<double>(archive.data_ns()) / 1e9));
  all.push_back(GaugeFamily("appendfs_archive_lost_chunks",
                            "Chunks that have no replica, and a missing or damaged object.",
                            static_cast<double>(archive.lost_chunks())));
  all.push_back(CounterFamily("appendfs_archive_uploaded_bytes_total",
                              "Uncompressed file data that was uploaded.",
                              static_cast<double>(archive.uploaded_bytes())));
  all.push_back(GaugeFamily("appendfs_archive_damaged_catalogues",
                            "Metadata backups in the bucket that cannot be read.",
                            static_cast<double>(archive.damaged_catalogues())));
  const v1::ArchiveTraffic& traffic = archive.traffic();
  all.push_back(CounterFamily("appendfs_archive_write_requests_total",
                              "PUT, POST and LIST requests to the bucket.",
                              static_cast<double>(traffic.write_requests())));
  all.push_back(CounterFamily("appendfs_archive_received_bytes_total",
                              "Bytes downloaded from the bucket, except for the reads of clients.",
                              static_cast<double>(traffic.received_bytes())));
  const v1::ArchiveUsage& usage = archive.usage();
  all.push_back(GaugeFamily("appendfs_archive_object_bytes",
                            "Size of the objects that files refer to.",
                            static_cast<double>(usage.object_bytes())));
  auto bytes = GaugeFamily(
      "appendfs_archive_data_bytes",
      "Uncompressed file data by where it is stored; 0 until there is an archive rule.");
  for (const auto& [tier, value] :
       {std::pair("local", usage.local_bytes()), std::pair("pending", usage.pending_bytes()),
        std::pair("archived", usage.archived_bytes()), std::pair("cold", usage.cold_bytes()),
        std::pair("recalling", usage.recalling_bytes())})
    bytes.metric.push_back(GaugeValue(static_cast<double>(value), {{"tier", tier}}));
  all.push_back(std::move(bytes));
}

void AddServers(const v1::ListServersResponse& servers, std::vector<MetricFamily>& all) {
  auto up = GaugeFamily("appendfs_server_up", "1 if the chunkserver is sending heartbeats.");
  auto reached = GaugeFamily("appendfs_server_reached",
                             "0 if the chunkserver is up but the master cannot reach it.");
  auto slow = GaugeFamily("appendfs_server_slow",
                          "1 if the chunkserver is too slow to be used as a primary.");
  auto age = GaugeFamily("appendfs_server_heartbeat_age_seconds",
                         "Time since the chunkserver's last heartbeat.");
  auto replicas = GaugeFamily("appendfs_server_replicas", "Replicas that the chunkserver reports.");
  auto capacity =
      GaugeFamily("appendfs_server_capacity_bytes", "Capacity of the chunkserver's disks.");
  auto available =
      GaugeFamily("appendfs_server_available_bytes", "Free space on the chunkserver's disks.");
  for (const v1::ServerInfo& server : servers.servers()) {
    const std::vector<Label> labels = {{"server", std::to_string(server.server_id())},
                                       {"address", server.address()}};
    up.metric.push_back(GaugeValue(server.alive() ? 1 : 0, labels));
    reached.metric.push_back(GaugeValue(server.unreachable().empty() ? 1 : 0, labels));
    slow.metric.push_back(GaugeValue(server.slow().empty() ? 0 : 1, labels));
    age.metric.push_back(GaugeValue(static_cast<double>(server.heartbeat_age_ms()) / 1000, labels));
    replicas.metric.push_back(GaugeValue(static_cast<double>(server.chunks()), labels));
    capacity.metric.push_back(GaugeValue(static_cast<double>(server.capacity_bytes()), labels));
    available.metric.push_back(GaugeValue(static_cast<double>(server.available_bytes()), labels));
  }
  for (auto* family : {&up, &reached, &slow, &age, &replicas, &capacity, &available})
    all.push_back(std::move(*family));
}

// Adds the metrics of each master. Only the leader exports them, because followers know little
// about each other.
void AddMembers(const v1::ListMastersResponse& masters, std::vector<MetricFamily>& all) {
  auto up = GaugeFamily("appendfs_member_up", "1 if the leader can reach this master.");
  auto behind = GaugeFamily("appendfs_member_behind_changes",
                            "Raft log entries that this master has not acknowledged yet.");
  auto sync = GaugeFamily("appendfs_member_sync_seconds",
                          "Longest of this master's last 100 log syncs within the last minute.");
  auto differs = GaugeFamily("appendfs_member_tables_differ",
                             "1 if this master's metadata differs from the majority's.");
  auto full = GaugeFamily("appendfs_member_disk_full",
                          "1 if this master's disk has no space for more metadata.");
  auto rolled_back =
      GaugeFamily("appendfs_member_rolled_back",
                  "1 if this master is refused because its data directory is an old copy.");
  for (const v1::MasterState& master : masters.masters()) {
    const std::vector<Label> labels = {{"member", std::to_string(master.member().member_id())},
                                       {"address", master.member().address()}};
    up.metric.push_back(GaugeValue(master.reachable() || master.leads() ? 1 : 0, labels));
    behind.metric.push_back(GaugeValue(static_cast<double>(master.behind()), labels));
    sync.metric.push_back(GaugeValue(static_cast<double>(master.sync_us()) / 1e6, labels));
    differs.metric.push_back(GaugeValue(master.differs() ? 1 : 0, labels));
    full.metric.push_back(GaugeValue(master.disk_full() ? 1 : 0, labels));
    rolled_back.metric.push_back(GaugeValue(master.rolled_back() ? 1 : 0, labels));
  }
  for (auto* family : {&up, &behind, &sync, &differs, &full, &rolled_back})
    all.push_back(std::move(*family));
}

}  // namespace

std::vector<MetricFamily> MasterMetrics::Collect() const {
  std::vector<MetricFamily> all;
  const auto status = status_();
  if (status.ok()) AddCluster(*status, all);
  if (status.ok()) AddExpiry(status->expiry(), all);
  if (status.ok()) AddSpools(status->spools(), all);
  if (status.ok()) AddRotation(status->rotation(), all);
  if (status.ok()) AddArchive(status->archive(), all);
  AddServers(servers_(), all);
  const v1::ListMastersResponse masters = masters_();
  if (status.ok()) AddMembers(masters, all);
  all.push_back(
      GaugeFamily("appendfs_master_leads", "1 if this master is the leader.", status.ok() ? 1 : 0));
  all.push_back(GaugeFamily("appendfs_master_leader_changes",
                            "Number of leader changes in the last hour.",
                            static_cast<double>(masters.leader_changes())));
  return all;
}

}  // namespace appendfs
