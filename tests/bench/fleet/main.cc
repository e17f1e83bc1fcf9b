// appendfs-fleet-bench: measures three real masters with hundreds of simulated chunkservers and
// thousands of simulated clients. It runs at one tenth of the size first, so that a figure which
// grows faster than its work stands out.

#include <glog/logging.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/str_cat.h"
#include "tests/bench/fleet/fleet_run.h"
#include "tests/bench/frame.h"

namespace appendfs::bench {
namespace {

// With fewer, the servers that are left after the losses could not hold three replicas.
constexpr uint64_t kMinServers = 10;
// The memory that a chunk takes in all three masters together, rounded up.
constexpr uint64_t kBytesPerChunk = 200;

struct Figure {
  std::string name;
  double value = 0;
};

[[noreturn]] void RunInChild(const FleetOptions& options, const std::filesystem::path& directory) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::ofstream figures(directory / "figures");
  std::optional<FleetRun> run;  // never destroyed, because _exit does not return
  int code = 0;
  try {
    run.emplace(options, directory, figures).Run();
  } catch (const std::exception& failure) {
    std::cerr << "appendfs-fleet-bench: " << failure.what() << "\n";
    code = 1;
  }
  if (run) run->StopMasters();
  ::_exit(code);
}

std::vector<Figure> Measure(const FleetOptions& options, const std::filesystem::path& directory) {
  std::cerr << "running with " << options.servers << " servers, " << options.clients
            << " clients and " << options.chunks << " chunks in " << directory.string() << "\n";
  if (!std::filesystem::create_directories(directory))
    throw std::runtime_error(directory.string() + " exists: remove it, or set another --scratch");
  const pid_t child = ::fork();
  if (child == 0) RunInChild(options, directory);
  int status = 0;
  if (child < 0 || ::waitpid(child, &status, 0) != child || status != 0)
    throw std::runtime_error("the run failed: see the masters' logs in " + directory.string());
  std::vector<Figure> figures;
  std::ifstream lines(directory / "figures");
  for (Figure figure; lines >> figure.value >> std::ws && std::getline(lines, figure.name);)
    figures.push_back(figure);
  return figures;
}

double ValueOf(const std::vector<Figure>& figures, const std::string& name) {
  const auto found = std::ranges::find(figures, name, &Figure::name);
  return found == figures.end() ? 0 : found->value;
}

void PrintComparison(const std::vector<Figure>& tenth, const std::vector<Figure>& full) {
  std::printf("%-56s %12s %12s %8s\n", "", "one tenth", "full size", "ratio");
  for (const Figure& figure : full) {
    const double small = ValueOf(tenth, figure.name);
    std::printf("%-56s %12.6g %12.6g", figure.name.c_str(), small, figure.value);
    if (small > 0) std::printf(" %8.1f", figure.value / small);
    std::printf("\n");
  }
  // The difference between the runs leaves out the memory that every master needs.
  const auto growth = [&](const std::string& name) {
    return ValueOf(full, name) - ValueOf(tenth, name);
  };
  const double chunks = 1000 * growth("chunks, in thousands");
  for (const char* master : {"a follower", "the leader"})
    std::printf("%-56s %25.0f\n", StrCat("memory of ", master, " per added chunk, bytes").c_str(),
                growth(StrCat("memory of ", master, " without clients, MiB")) * (1 << 20) / chunks);
}

void RaiseDescriptorLimit(const FleetOptions& options) {
  const uint64_t needed = 3 * options.clients + 8 * options.servers + 100;
  rlimit files = {};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur < needed)
    throw std::runtime_error(StrCat("this size needs ", needed, " file descriptors, the limit is ",
                                    files.rlim_max, ": raise it, or use fewer --clients"));
}

int Main(int argc, char** argv) {
  FleetOptions options;
  std::string scratch_directory;
  uint64_t memory_gib = 0;
  bool without_tenth = false;
  CLI::App app("Measures three masters with simulated chunkservers and clients.");
  app.option_defaults()->always_capture_default();
  app.add_option("--stage", options.stage, "Install tree with the master to run");
  app.add_option("--scratch", scratch_directory, "Directory for the masters' data and logs");
  app.add_option("--servers", options.servers, "Number of chunkservers")
      ->check(CLI::Range(kMinServers, uint64_t{10'000}));
  app.add_option("--clients", options.clients, "Number of clients, each with one open log")
      ->check(CLI::PositiveNumber);
  app.add_option("--chunks", options.chunks, "Number of sealed chunks of 64 MiB")
      ->check(CLI::Range(uint64_t{1000}, uint64_t{1} << 32));
  app.add_option("--memory-gib", memory_gib, "As many chunks as three masters hold in this memory")
      ->check(CLI::Range(1, 512))
      ->excludes("--chunks");
  app.add_option("--racks", options.racks, "Number of racks: 0, or 3 to 10")
      ->check(CLI::Range(3, 10) | CLI::IsMember({0}));
  app.add_option("--scatter-width", options.scatter_width, "The setting scatter-width")
      ->check(CLI::Range(kMinScatterWidth, kMaxScatterWidth));
  app.add_option("--repair-rate", options.repair_mib_per_second,
                 "Each server's bandwidth for copies in MiB/s; by default the master is the limit")
      ->check(CLI::Range(1, 1 << 20));
  app.add_flag("--random-placement", options.random_placement,
               "Start with the chunks on random sets of servers instead of in copysets");
  app.add_flag("--only-healing", options.only_healing, "Skip the takeover and the lost rack");
  app.add_option("--max-healing-seconds", options.max_healing_seconds,
                 "If healing takes longer, project its time from the rate and continue")
      ->check(CLI::Range(1, 3 * 3600));
  app.add_flag("--replace-master", options.replace_master, "Also measure the join of a new master");
  app.add_flag("--no-takeover", options.no_takeover, "Skip the takeover");
  app.add_flag("--no-tenth", without_tenth, "Skip the run at one tenth of the size");
  CLI11_PARSE(app, argc, argv);
  google::InitGoogleLogging(argv[0]);
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);  // as in production
  FLAGS_logtostderr = true;
  FLAGS_minloglevel = google::GLOG_ERROR;
  if (memory_gib > 0) options.chunks = (memory_gib << 30) / kBytesPerChunk;
  RaiseDescriptorLimit(options);

  const Scratch scratch(scratch_directory);
  if (without_tenth) {
    for (const Figure& figure : Measure(options, scratch.path() / "full"))
      std::printf("%-56s %12.6g\n", figure.name.c_str(), figure.value);
    return 0;
  }
  FleetOptions tenth = options;
  tenth.servers = std::max(options.servers / 10, kMinServers);
  tenth.clients = std::max<uint64_t>(options.clients / 10, 1);
  tenth.chunks = options.chunks / 10;
  const std::vector<Figure> small = Measure(tenth, scratch.path() / "tenth");
  PrintComparison(small, Measure(options, scratch.path() / "full"));
  return 0;
}

}  // namespace
}  // namespace appendfs::bench

int main(int argc, char** argv) {
  return appendfs::bench::RunBench("appendfs-fleet-bench", appendfs::bench::Main, argc, argv);
}
