// Subcommands for individual chunkservers: `drain`, `forget`, `maintenance` and `disks`.
#include <CLI/CLI.hpp>
#include <thread>

#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/parse.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr auto kDrainPollInterval = std::chrono::milliseconds(500);
constexpr auto kDrainProgressInterval = std::chrono::seconds(5);
constexpr int kMaxFailedPolls = 120;

std::string DescribeServer(const auto& answer) {
  return StrCat("chunkserver ", answer.server_id(), " (", answer.address(), ")");
}

std::string DescribeDrainTarget(const v1::DrainResponse& drain) {
  return drain.disk().empty() ? DescribeServer(drain)
                              : StrCat(drain.disk(), " of ", DescribeServer(drain));
}

std::string DescribeDrain(const v1::DrainResponse& drain) {
  return StrCat(DescribeDrainTarget(drain), ": ", Counted(drain.chunks_left(), "chunk"),
                drain.disk().empty() ? StrCat(" (", BytesToString(drain.bytes_left()), ")") : "",
                " left", drain.obstacle().empty() ? "" : StrCat("; ", drain.obstacle()));
}

std::string NextStepHint(const v1::DrainResponse& drain) {
  return drain.disk().empty()
             ? StrCat("stop it, then run 'appendfs admin forget ", drain.server_id(), "'")
             : "restart the chunkserver without that --data-dir";
}

void PrintDrain(const v1::DrainResponse& drain, Output& output) {
  if (output.json) {
    output.out << ToPrettyText(Json{{"server_id", drain.server_id()},
                                    {"address", drain.address()},
                                    {"disk", drain.disk()},
                                    {"draining", drain.draining()},
                                    {"chunks_left", drain.chunks_left()},
                                    {"bytes_left", drain.bytes_left()},
                                    {"removable", drain.removable()},
                                    {"obstacle", drain.obstacle()}})
               << "\n";
  } else if (drain.removable()) {
    output.out << DescribeDrainTarget(drain) << " is safe to remove: " << NextStepHint(drain)
               << "\n";
  } else if (!drain.draining()) {
    output.out << DescribeDrainTarget(drain) << " is not being drained\n";
  } else {
    output.out << DescribeDrain(drain) << "\n";
  }
}

// Polls until the drain is complete or cancelled. Keeps waiting across a master restart.
absl::StatusOr<v1::DrainResponse> WaitForDrain(const MasterAdminClient& master,
                                               v1::DrainResponse drain, Output& output) {
  v1::DrainRequest poll_request;
  poll_request.set_server(StrCat(drain.server_id()));
  poll_request.set_disk(drain.disk());
  auto printed = std::chrono::steady_clock::time_point();
  for (int unanswered = 0; !drain.removable() && drain.draining();) {
    if (!output.json && std::chrono::steady_clock::now() - printed >= kDrainProgressInterval) {
      output.out << DescribeDrain(drain) << std::endl;
      printed = std::chrono::steady_clock::now();
    }
    std::this_thread::sleep_for(kDrainPollInterval);
    absl::StatusOr<v1::DrainResponse> now = master.Call(poll_request);
    if (!now.ok() && (!IsTransient(now.status()) || ++unanswered >= kMaxFailedPolls))
      return now.status();
    if (!now.ok()) continue;
    unanswered = 0;
    drain = *std::move(now);
  }
  return drain;
}

void AddDrain(CLI::App& admin, Context& context) {
  struct Options {
    std::string server, disk;
    bool cancel = false, status = false, wait = false;
  };
  auto options = std::make_shared<Options>();
  CLI::App* drain = AddVerb(
      admin, context, "drain",
      "Move all replicas off a chunkserver or disk so that it can be removed", [&context, options] {
        return RunMutatingCommand(
            context,
            [options](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::DrainRequest request;
              request.set_server(options->server);
              request.set_disk(options->disk);
              request.set_action(options->cancel   ? v1::DrainRequest::CANCEL
                                 : options->status ? v1::DrainRequest::LOOK
                                                   : v1::DrainRequest::BEGIN);
              APPENDFS_ASSIGN_OR_RETURN(v1::DrainResponse state, master.Call(std::move(request)));
              if (options->wait) {
                APPENDFS_ASSIGN_OR_RETURN(state, WaitForDrain(master, std::move(state), output));
              }
              PrintDrain(state, output);
              const bool is_query = options->status || options->wait;
              return is_query && !state.removable() ? ExitCode::kUnhealthy : ExitCode::kDone;
            });
      });
  drain
      ->add_option("SERVER", options->server,
                   "Chunkserver ID, address or host, from 'admin servers'")
      ->required();
  drain->add_option(
      "--disk", options->disk,
      "Drain only this data directory (see 'admin disks'), onto the server's other disks");
  CLI::Option* cancel = drain->add_flag(
      "--cancel", options->cancel, "Cancel the drain and return the server or disk to service");
  drain->add_flag("--status", options->status, "Only show the progress")->excludes(cancel);
  drain->add_flag("--wait", options->wait, "Wait until it is safe to remove")->excludes(cancel);
}

void AddForget(CLI::App& admin, Context& context) {
  struct Options {
    std::string server;
    bool lose_data = false;
  };
  auto options = std::make_shared<Options>();
  CLI::App* forget = AddVerb(
      admin, context, "forget", "Permanently remove a drained or dead chunkserver from the cluster",
      [&context, options] {
        return RunMutatingCommand(
            context,
            [options](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::ForgetServerRequest request;
              request.set_server(options->server);
              request.set_lose_data(options->lose_data);
              APPENDFS_ASSIGN_OR_RETURN(v1::ForgetServerResponse answer,
                                        master.Call(std::move(request)));
              if (output.json)
                output.out << ToPrettyText(Json{{"server_id", answer.server_id()},
                                                {"address", answer.address()}})
                           << "\n";
              else
                output.out << DescribeServer(answer) << " is removed from the cluster\n";
              return ExitCode::kDone;
            });
      });
  forget
      ->add_option("SERVER", options->server,
                   "Chunkserver ID, address or host, from 'admin servers'")
      ->required();
  forget->add_flag("--yes-lose-data", options->lose_data,
                   "Remove it even if it may have the last replica of a chunk");
}

void AddMaintenance(CLI::App& admin, Context& context) {
  struct Options {
    std::string server, duration;
    bool end = false;
  };
  auto options = std::make_shared<Options>();
  CLI::App* maintenance = AddVerb(
      admin, context, "maintenance",
      "Suspend re-replication for a chunkserver during planned downtime", [&context, options] {
        return RunMutatingCommand(
            context,
            [options](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::MaintainRequest request;
              request.set_server(options->server);
              if (!options->end) {
                APPENDFS_ASSIGN_OR_RETURN(std::chrono::milliseconds duration,
                                          ParseDurationWithUnit("--for", options->duration));
                if (duration.count() <= 0)
                  return MakeError(v1::INVALID, "--for needs a positive duration such as 30m");
                request.set_duration_ms(static_cast<uint64_t>(duration.count()));
              }
              APPENDFS_ASSIGN_OR_RETURN(v1::MaintainResponse answer,
                                        master.Call(std::move(request)));
              if (output.json)
                output.out << ToPrettyText(Json{{"server_id", answer.server_id()},
                                                {"address", answer.address()},
                                                {"left_ms", answer.left_ms()}})
                           << "\n";
              else
                output.out << DescribeServer(answer)
                           << (answer.left_ms()
                                   ? StrCat(" is in maintenance for ",
                                            DurationToString(answer.left_ms() / 1000 * 1000))
                                   : std::string(" is in service"))
                           << "\n";
              return ExitCode::kDone;
            });
      });
  maintenance
      ->add_option("SERVER", options->server,
                   "Chunkserver ID, address or host, from 'admin servers'")
      ->required();
  CLI::Option_group* how = maintenance->add_option_group("how long");
  how->add_option("--for", options->duration,
                  "Length of the maintenance, such as 30m or 2h; at most 7d");
  how->add_flag("--end", options->end, "End the maintenance now");
  how->require_option(1);
}

std::string UsedInodes(const v1::DiskInfo& disk) {
  const uint64_t total = disk.total_inodes();
  if (total == 0 || !disk.failure().empty()) return "-";
  return StrCat(100 * (total - std::min(total, disk.available_inodes())) / total, "%");
}

void PrintDisks(const v1::ListServersResponse& servers, Output& output) {
  Json list = Json::array();
  Table table("rllrrrlr");
  table.Add({"SERVER", "DIRECTORY", "STATE", "CHUNKS", "SIZE", "AVAILABLE", "USED", "IUSED"});
  for (const v1::ServerInfo& server : servers.servers()) {
    for (const v1::DiskInfo& disk : server.disks()) {
      const std::string state = !server.alive()           ? "away"
                                : !disk.failure().empty() ? "failed"
                                : !disk.draining()        ? "in use"
                                : disk.chunks() > 0       ? "draining"
                                                          : "drained";
      const uint64_t capacity = disk.capacity_bytes();
      const uint64_t used = capacity - std::min(capacity, disk.available_bytes());
      list.push_back({{"server_id", server.server_id()},
                      {"address", server.address()},
                      {"directory", disk.directory()},
                      {"state", state},
                      {"failure", disk.failure()},
                      {"obstacle", disk.obstacle()},
                      {"chunks", disk.chunks()},
                      {"capacity_bytes", capacity},
                      {"available_bytes", disk.available_bytes()},
                      {"total_inodes", disk.total_inodes()},
                      {"available_inodes", disk.available_inodes()},
                      {"compressed_bytes", disk.compressed_bytes()},
                      {"plain_bytes", disk.plain_bytes()}});
      table.Add({StrCat(server.server_id()), PrintableName(disk.directory()), state,
                 StrCat(disk.chunks()), HumanBytes(capacity), HumanBytes(disk.available_bytes()),
                 capacity
                     ? StrCat(100 * (used / 1024) / std::max<uint64_t>(capacity / 1024, 1), "%")
                     : disk.failure(),
                 UsedInodes(disk)});
    }
  }
  output.out << (output.json ? ToPrettyText(list) + "\n" : table.Render());
}

}  // namespace

void AddServerVerbs(CLI::App& admin, Context& context) {
  AddDrain(admin, context);
  AddForget(admin, context);
  AddMaintenance(admin, context);
  AddVerb(admin, context, "disks", "List the data directories of all chunkservers", [&context] {
    return RunAdminCommand(
        context, [](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
          APPENDFS_ASSIGN_OR_RETURN(auto servers, master.Call(v1::ListServersRequest()));
          PrintDisks(servers, output);
          return ExitCode::kDone;
        });
  });
}

}  // namespace appendfs::cli
