#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "absl/strings/str_format.h"
#include "cli/admin/activity_report.h"
#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

using Server = v1::GetClusterPressureResponse::Server;

constexpr std::string_view kClearScreen = "\x1b[H\x1b[J";

struct Top {
  std::string interval = "2s";
  bool once = false;
  bool logs = false;
};

std::string Percent(double share) { return absl::StrFormat("%.0f%%", 100 * share); }

std::string UsedPercent(uint64_t all, uint64_t available) {
  return all == 0 ? "-"
                  : Percent(static_cast<double>(all - std::min(all, available)) /
                            static_cast<double>(all));
}

std::string Milliseconds(float ms) {
  if (ms <= 0) return "-";
  return ms < 9.95 ? absl::StrFormat("%.1fms", ms) : absl::StrFormat("%.0fms", ms);
}

Json ToJson(const Server& server) {
  Json json{{"server_id", server.server_id()},
            {"address", server.address()},
            {"alive", server.alive()},
            {"capacity_bytes", server.capacity_bytes()},
            {"available_bytes", server.available_bytes()}};
  if (!server.has_pressure()) return json;
  const v1::ServerPressure& now = server.pressure();
  json.update({{"cores", now.cores()},
               {"cpu", now.cpu()},
               {"memory_bytes", now.memory_bytes()},
               {"memory_available_bytes", now.memory_available_bytes()},
               {"disk_busy", now.disk_busy()},
               {"disk_read_bytes_per_second", now.disk_read_rate()},
               {"disk_write_bytes_per_second", now.disk_write_rate()},
               {"network_receive_bytes_per_second", now.network_receive_rate()},
               {"network_send_bytes_per_second", now.network_send_rate()},
               {"resident_bytes", now.resident_bytes()},
               {"appends_per_second", now.append_rate()},
               {"append_bytes_per_second", now.append_byte_rate()},
               {"sync_ms", now.sync_ms()},
               {"longest_sync_ms", now.longest_sync_ms()}});
  return json;
}

Json ToJson(const v1::GetClusterPressureResponse& cluster) {
  Json list = Json::array();
  for (const Server& server : cluster.servers()) list.push_back(ToJson(server));
  return list;
}

// Adds a server's row, with dashes if the server has not reported its load.
void AddRow(Table& table, const Server& server, std::vector<std::string> numbers) {
  if (!server.has_pressure()) std::fill(numbers.begin(), numbers.end(), "-");
  std::vector<std::string> row{StrCat(server.server_id()),
                               StrCat(server.address(), server.alive() ? "" : " dead")};
  row.insert(row.end(), numbers.begin(), numbers.end());
  table.Add(std::move(row));
}

absl::StatusOr<v1::GetClusterPressureResponse> FetchTop(const MasterAdminClient& master,
                                                        bool with_activity) {
  // In a large namespace, the leader needs several requests to find the paths. The limit is for
  // logs that come and go faster than that.
  constexpr int kMaxRequests = 100;
  v1::GetClusterPressureRequest request;
  request.set_with_activity(with_activity);
  for (int sent = 1;; ++sent) {
    APPENDFS_ASSIGN_OR_RETURN(v1::GetClusterPressureResponse cluster, master.Call(request));
    if (!cluster.activity().is_finding_paths() || sent == kMaxRequests) return cluster;
  }
}

void PrintTopSample(const Top& top, const v1::GetClusterPressureResponse& cluster, Output& output) {
  if (output.json) {
    output.out << ToText(top.logs ? ActivityJson(cluster.activity()) : ToJson(cluster)) << "\n";
    return;
  }
  if (!top.logs) {
    PrintTop(cluster, output);
    output.out << "\n";
  }
  output.out << ActivityTables(cluster.activity());
}

absl::StatusOr<ExitCode> ShowTop(const Top& top, const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const auto interval, ParseDuration(top.interval));
  if (interval < std::chrono::milliseconds(100))
    return MakeError(v1::INVALID, "--interval must be at least 100ms");
  const bool screen = !top.once && !output.json && ::isatty(STDOUT_FILENO);
  while (true) {
    absl::StatusOr<v1::GetClusterPressureResponse> cluster =
        FetchTop(master, top.logs || !output.json);
    if (!cluster.ok() && (top.once || !IsTransient(cluster.status()))) return cluster.status();
    // Clear the screen without the output stream, which would escape the control sequence. The
    // previous screen has been flushed.
    if (screen) APPENDFS_RETURN_IF_ERROR(WriteAll(STDOUT_FILENO, kClearScreen, "standard output"));
    if (!cluster.ok())
      output.out << FromAbsl(cluster.status().message()) << "\n";
    else
      PrintTopSample(top, *cluster, output);
    if (top.once || !output.out.flush()) return ExitCode::kDone;
    std::this_thread::sleep_for(interval);
  }
}

}  // namespace

void PrintTop(v1::GetClusterPressureResponse cluster, Output& output) {
  double appends = 0;
  uint64_t bytes = 0;
  int alive = 0;
  for (const Server& server : cluster.servers()) {
    appends += server.pressure().append_rate();
    bytes += server.pressure().append_byte_rate();
    alive += server.alive();
  }
  output.out << absl::StrFormat("%d of %d servers alive, %.0f appends/s, %s/s\n", alive,
                                cluster.servers_size(), appends, BytesToString(bytes));
  std::stable_sort(cluster.mutable_servers()->begin(), cluster.mutable_servers()->end(),
                   [](const Server& a, const Server& b) {
                     return a.pressure().append_byte_rate() > b.pressure().append_byte_rate();
                   });
  Table table("rlrrrrrrrr");
  table.Add({"ID", "ADDRESS", "APPENDS", "BYTES", "SYNC", "WORST", "CPU", "MEM", "BUSY", "FULL"});
  for (const Server& server : cluster.servers()) {
    const v1::ServerPressure& now = server.pressure();
    AddRow(table, server,
           {absl::StrFormat("%.0f", now.append_rate()), HumanBytes(now.append_byte_rate()),
            Milliseconds(now.sync_ms()), Milliseconds(now.longest_sync_ms()), Percent(now.cpu()),
            UsedPercent(now.memory_bytes(), now.memory_available_bytes()), Percent(now.disk_busy()),
            UsedPercent(server.capacity_bytes(), server.available_bytes())});
  }
  output.out << table.Render();
}

void PrintPressure(const v1::GetClusterPressureResponse& cluster, Output& output) {
  if (output.json) {
    output.out << ToPrettyText(ToJson(cluster)) << "\n";
    return;
  }
  Table table("rlrrrrrrrrr");
  table.Add({"ID", "ADDRESS", "CORES", "CPU", "MEM", "USED", "BUSY", "READ", "WRITE", "IN", "OUT"});
  for (const Server& server : cluster.servers()) {
    const v1::ServerPressure& now = server.pressure();
    AddRow(table, server,
           {StrCat(now.cores()), Percent(now.cpu()), HumanBytes(now.memory_bytes()),
            UsedPercent(now.memory_bytes(), now.memory_available_bytes()), Percent(now.disk_busy()),
            HumanBytes(now.disk_read_rate()), HumanBytes(now.disk_write_rate()),
            HumanBytes(now.network_receive_rate()), HumanBytes(now.network_send_rate())});
  }
  output.out << table.Render();
}

void AddPressureVerbs(CLI::App& admin, Context& context) {
  AddVerb(admin, context, "pressure",
          "Show the CPU, memory, disk and network load of the chunkservers", [&context] {
            return RunAdminCommand(
                context,
                [](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
                  APPENDFS_ASSIGN_OR_RETURN(const auto cluster,
                                            master.Call(v1::GetClusterPressureRequest()));
                  PrintPressure(cluster, output);
                  return ExitCode::kDone;
                });
          });

  auto top = std::make_shared<Top>();
  CLI::App* verb = AddVerb(
      admin, context, "top", "Show the busiest chunkservers, logs and hosts", [&context, top] {
        return RunAdminCommand(context, [top](const MasterAdminClient& master, Output& output) {
          return ShowTop(*top, master, output);
        });
      });
  verb->add_flag("--logs", top->logs, "Show only logs and hosts; needed to get them with --json");
  verb->add_flag("--once", top->once, "Print once and exit");
  verb->add_option("--interval", top->interval, "Refresh interval (default: 2s)")
      ->type_name("DURATION");
}

}  // namespace appendfs::cli
