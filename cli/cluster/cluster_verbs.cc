#include <signal.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <iostream>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "cli/cluster/directory_check.h"
#include "cli/cluster/identities.h"
#include "cli/cluster/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr std::chrono::seconds kOperatorJoinTimeout{5};

struct Arguments {
  std::string dir, name, signal = "KILL", wait = "60s", chunk_bytes;
  int chunkservers = 0, masters = 0;
  StartOptions start;
};

std::string AbsoluteDir(const std::string& dir) {
  std::error_code error;
  std::filesystem::path canonical = std::filesystem::canonical(dir, error);
  return error ? dir : canonical.string();
}

std::string InQuotes(const std::string& text) {
  return StrCat("'", absl::StrReplaceAll(text, {{"'", "'\\''"}}), "'");
}

// Quotes `path` for the shell if necessary.
std::string ForShell(const std::string& path) {
  const bool is_plain = std::ranges::all_of(path, [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("/._-+,:@%").find(c) != std::string_view::npos;
  });
  return is_plain ? path : InQuotes(path);
}

// Prints the cluster after a change. The exit code reflects the change, not the state of the
// processes.
ExitCode Show(const Context& context, const std::string& dir, absl::Status changed) {
  absl::StatusOr<std::vector<ProcessReport>> reports = ReportCluster(dir);
  if (!changed.ok() || !reports.ok())
    return context.Report(changed.ok() ? reports.status() : changed);
  Output output = context.Stdout();
  PrintCluster(dir, *reports, output);
  output.out.flush();
  return ExitCode::kDone;
}

// Locks the directory, applies `change`, and prints the result.
ExitCode Change(const Context& context, const Arguments& arguments, bool create,
                const std::function<absl::Status(Cluster&)>& change) {
  absl::StatusOr<std::chrono::milliseconds> wait = ParseDuration(arguments.wait);
  if (!wait.ok()) return context.Report(wait.status());
  absl::StatusOr<Cluster> cluster = Cluster::Lock(arguments.dir, create, *wait);
  if (!cluster.ok()) return context.Report(cluster.status());
  const ExitCode code = Show(context, cluster->dir(), change(*cluster));
  if (!cluster->warning().empty()) std::cerr << "appendfs: warning: " << cluster->warning() << "\n";
  if (!create || code != ExitCode::kDone || context.json) return code;
  if (const absl::Status parents = CheckClusterParents(cluster->dir()); !parents.ok())
    std::cerr << "appendfs: warning: " << parents.message() << "\n";
  const std::string master = cluster->MasterAddress();
  const std::string shell =
      StrCat("eval \"$(appendfs cluster env --dir ", ForShell(cluster->dir()), ")\"");
  if (master != StrCat("127.0.0.1:", kMasterPort))  // no hint for the default address
    std::cout << "\nTo use this cluster, pass --master " << ForShell(master) << " or run: " << shell
              << "\n";
  return code;
}

absl::StatusOr<StartOptions> ToStartOptions(const Arguments& arguments) {
  StartOptions options = arguments.start;
  if (arguments.chunkservers > 0) options.chunkservers = arguments.chunkservers;
  if (arguments.masters > 0) options.masters = arguments.masters;
  if (!arguments.chunk_bytes.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(options.chunk_bytes, ParseBytes(arguments.chunk_bytes));
  }
  return options;
}

void AddStart(CLI::App& cluster, Context& context) {
  auto start = std::make_shared<Arguments>();
  CLI::App* verb = AddVerb(
      cluster, context, "start", "Create a cluster, or start an existing one", [&context, start] {
        absl::StatusOr<StartOptions> options = ToStartOptions(*start);
        if (!options.ok()) return context.Report(options.status());
        return Change(context, *start, true,
                      [&options](Cluster& locked) { return locked.Start(*options); });
      });
  verb->add_option("--dir", start->dir, "Directory for the cluster's data and logs")->required();
  verb->add_option("--masters", start->masters,
                   "Number of masters; 3 tolerate one failure (default: 1, or the existing number)")
      ->check(CLI::Range(1, 7));
  verb->add_option("--chunkservers", start->chunkservers,
                   "Number of chunkservers (default: 3, or the existing number)")
      ->check(CLI::Range(1, 100));
  verb->add_option("--disks", start->start.disks,
                   "Number of data directories for each new chunkserver")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  verb->add_option("--racks", start->start.racks, "Spread new chunkservers over this many racks")
      ->check(CLI::Range(1, 100));
  verb->add_option("--mount", start->start.mounts, "Mount the cluster here; may be repeated")
      ->take_all()
      ->allow_extra_args(false);
  verb->add_option("-o,--mount-options", start->start.mount_options,
                   "Options for new mounts, as for mount.appendfs -o");
  verb->add_option("--port", start->start.port, "First port of a new cluster; 0 picks free ports")
      ->check(CLI::Range(0, 65535))
      ->capture_default_str();
  verb->add_option("--chunk-bytes", start->chunk_bytes, "Chunk size of a new cluster, such as 64M");
  verb->add_flag_function(
      "--closed", [start](int64_t count) { start->start.closed = count > 0; },
      "A new cluster requires authentication (mutual TLS). This is the default; --closed=false "
      "creates an open cluster, in which every user of this machine can read and remove all files");
  verb->add_option("--wait", start->wait, "Timeout for each process to become ready")
      ->capture_default_str();
}

// Prints the shell commands that select this cluster.
ExitCode PrintEnvironment(const Context& context, const std::string& dir) {
  if (const absl::Status safe = CheckClusterDirectory(dir); !safe.ok()) return context.Report(safe);
  const absl::StatusOr<ClusterLayout> layout = LoadLayout(dir);
  if (!layout.ok()) return context.Report(layout.status());
  std::cout << "export APPENDFS_MASTER=" << layout->Masters() << "\n";
  ClusterIdentities identities(AbsoluteDir(dir));
  // An identity left over from another cluster would be refused.
  if (!HasIdentities(*layout)) {
    std::cout << "unset APPENDFS_IDENTITY\n";
    return ExitCode::kDone;
  }
  const absl::Status joined = identities.Calls(*layout, kOperatorJoinTimeout).status();
  if (!joined.ok()) return context.Report(joined);
  std::cout << "export APPENDFS_IDENTITY=" << InQuotes(identities.OperatorFile()) << "\n";
  return ExitCode::kDone;
}

}  // namespace

absl::StatusOr<int> ParseSignal(std::string_view text) {
  std::string name(text);
  if (name.rfind("SIG", 0) == 0) name.erase(0, 3);
  for (int number = 1; number < NSIG; ++number) {
    const char* known = sigabbrev_np(number);
    if ((known && name == known) || name == std::to_string(number)) return number;
  }
  return MakeError(v1::INVALID, StrCat("'", text,
                                       "' is not a signal: write KILL, TERM, STOP, CONT "
                                       "or a number"));
}

ExitCode PrintCluster(const std::string& dir, const std::vector<ProcessReport>& reports,
                      Output& output) {
  bool all_running = true;
  Json json{{"dir", dir}, {"processes", Json::array()}};
  Table table("lrlll");
  table.Add({"NAME", "PID", "ADDRESS", "STATE", "DIRECTORY"});
  for (const auto& [process, state] : reports) {
    all_running = all_running && state == "running";
    bool there = state != "dead" && state != "stopped";
    if (process.role == "master")
      json["master"] = json.contains("master")
                           ? StrCat(json["master"].get<std::string>(), ",", process.address)
                           : process.address;
    json["processes"].push_back({{"name", process.name},
                                 {"role", process.role},
                                 {"pid", there ? Json(process.pid) : Json(nullptr)},
                                 {"address", process.address},
                                 {"data_dir", process.data_dir},
                                 {"log", LogPath(dir, process.name)},
                                 {"state", state}});
    table.Add({process.name, there ? StrCat(process.pid) : "-",
               process.address.empty() ? "-" : process.address, state,
               PrintableName(process.data_dir)});
  }
  json["running"] = all_running;
  output.out << (output.json ? ToPrettyText(json) + "\n" : table.Render());
  return all_running ? ExitCode::kDone : ExitCode::kUnhealthy;
}

void AddClusterVerbs(CLI::App& app, Context& context) {
  CLI::App* cluster = app.add_subcommand("cluster", "Run a complete test cluster on this machine");
  cluster->fallthrough();
  cluster->require_subcommand(1);
  AddStart(*cluster, context);

  auto add_dir = [](CLI::App* verb, std::shared_ptr<Arguments> arguments) {
    verb->add_option("--dir", arguments->dir, "Directory for the cluster's data and logs")
        ->required();
  };
  auto add_name = [](CLI::App* verb, std::shared_ptr<Arguments> arguments) {
    verb->add_option("NAME", arguments->name,
                     "Process name, such as master, master2, cs1 or mount1")
        ->required();
  };

  auto stop = std::make_shared<Arguments>();
  add_dir(AddVerb(*cluster, context, "stop", "Unmount and stop everything",
                  [&context, stop] {
                    return Change(context, *stop, false,
                                  [](Cluster& locked) { return locked.Stop(); });
                  }),
          stop);

  auto status = std::make_shared<Arguments>();
  add_dir(AddVerb(*cluster, context, "status", "Show the state of each process",
                  [&context, status] {
                    std::string dir = AbsoluteDir(status->dir);
                    absl::StatusOr<std::vector<ProcessReport>> reports = ReportCluster(dir);
                    if (!reports.ok()) return context.Report(reports.status());
                    Output output = context.Stdout();
                    ExitCode code = PrintCluster(dir, *reports, output);
                    output.out.flush();
                    return code;
                  }),
          status);

  auto env = std::make_shared<Arguments>();
  add_dir(AddVerb(*cluster, context, "env", "Print the shell variables that select this cluster",
                  [&context, env] { return PrintEnvironment(context, env->dir); }),
          env);

  auto kill = std::make_shared<Arguments>();
  CLI::App* verb =
      AddVerb(*cluster, context, "kill", "Send a signal to a process", [&context, kill] {
        absl::StatusOr<int> signal_number = ParseSignal(kill->signal);
        if (!signal_number.ok()) return context.Report(signal_number.status());
        return Change(context, *kill, false,
                      [&](Cluster& locked) { return locked.Signal(kill->name, *signal_number); });
      });
  add_dir(verb, kill);
  add_name(verb, kill);
  verb->add_option("--signal", kill->signal, "Signal to send, such as KILL, TERM, STOP or CONT")
      ->capture_default_str();

  auto restart = std::make_shared<Arguments>();
  verb = AddVerb(*cluster, context, "restart", "Restart a process, or start it if it is stopped",
                 [&context, restart] {
                   return Change(context, *restart, false, [restart](Cluster& locked) {
                     return locked.Restart(restart->name);
                   });
                 });
  add_dir(verb, restart);
  add_name(verb, restart);
  verb->add_option("--wait", restart->wait, "Timeout for the process to become ready")
      ->capture_default_str();
}

}  // namespace appendfs::cli
