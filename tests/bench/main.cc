// appendfs-bench: compares AppendFS with a local directory on the same disk, a closed (mutual
// TLS) cluster with an open one, or many chunkservers with three, in the same run. It starts and
// stops its own single-machine clusters.

#include <sys/resource.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/bench/cluster.h"
#include "tests/bench/frame.h"
#include "tests/bench/library.h"
#include "tests/bench/workloads.h"

namespace fs = std::filesystem;

namespace appendfs::bench {
namespace {

struct Options {
  std::string stage = "build/stage";
  std::string scratch;  // default: a new directory below the temporary one
  std::string mount, mount2;
  std::vector<std::string> only;
  double scale = 1;
  int rounds = 1;
  bool closed = false;
  bool json = false;
  bool drain = false;
  int chunkservers = 0;  // if not 0, a cluster of this size is compared with one of three
};

// One of the two targets that the workloads run on. The second is compared with the first.
struct Side {
  const char* name;
  WorkloadDirs dirs;
};

void PrintHeader() {
  std::printf("%-28s %-9s %11s %9s %10s %10s %10s %9s\n", "workload", "where", "ops/s", "MB/s",
              "p50 us", "p99 us", "max us", "cpu us/op");
}

// Ratios of one side to the other; 0 if not available.
struct Ratios {
  double ops = 0, p50 = 0, cpu = 0;
};
using Rounds = std::vector<std::vector<Result>>;

// Returns the median of the per-round ratios. The two sides of one round ran under similar machine
// load.
double MedianRatio(const std::array<Rounds, 2>& sides, size_t phase, auto figure) {
  std::vector<double> ratios;
  for (size_t round = 0; round < sides[0].size(); ++round)
    if (const double base = std::invoke(figure, sides[0][round][phase]); base > 0)
      ratios.push_back(std::invoke(figure, sides[1][round][phase]) / base);
  std::ranges::sort(ratios);
  return ratios.empty() ? 0 : ratios[ratios.size() / 2];
}

void Print(const Result& result, const char* where, Ratios ratios = {}, const char* than = "") {
  std::printf("%-28s %-9s %11.0f ", result.phase.c_str(), where, result.ops_per_second());
  result.bytes ? std::printf("%9.1f", result.megabytes_per_second()) : std::printf("%9s", "-");
  std::printf(" %10.0f %10.0f %10.0f %9.1f", result.p50_us, result.p99_us, result.max_us,
              result.cpu_us);
  if (ratios.ops > 0) std::printf("   %.2f x %s ops/s", ratios.ops, than);
  if (ratios.p50 > 0) std::printf(", %.2f x its p50", ratios.p50);
  if (ratios.cpu > 0) std::printf(", %.2f x its cpu", ratios.cpu);
  if (!result.remark.empty()) std::printf("   %s", result.remark.c_str());
  std::printf("\n");
  std::fflush(stdout);
}

bool IsWanted(const Options& options, const std::string& workload) {
  return options.only.empty() ||
         std::find(options.only.begin(), options.only.end(), workload) != options.only.end();
}

void RunLibrary(const Options& options, const std::string& master, const fs::path& mount) {
  if (!IsWanted(options, "library")) return;
  const fs::path directory = mount / "library";
  fs::create_directory(directory);
  for (const ResultPair& one : CompareLibraryWithMount(master, directory, Scale{options.scale})) {
    Print(one.mount, "mount");
    Print(one.library, "library", {one.library.ops_per_second() / one.mount.ops_per_second()},
          "the mount's");
  }
  fs::remove_all(directory);
}

std::vector<Result> RunIn(const WorkloadDirs& dirs, const std::string& name,
                          const Workload& workload, const Scale& scale) {
  fs::create_directories(dirs.directory / name);
  ::sync();  // flush earlier writes, so that they do not count as load
  WorkloadDirs own = dirs;
  own.directory /= name;
  own.other_view /= name;
  std::vector<Result> results = workload.run(own, scale);
  fs::remove_all(dirs.directory / name);
  return results;
}

// Alternates between the sides in every round, so that background load affects both equally.
void RunEverything(const Options& options, const std::array<Side, 2>& sides) {
  PrintHeader();
  for (const Workload& workload : Workloads()) {
    if (!IsWanted(options, workload.name)) continue;
    std::array<Rounds, 2> rounds;
    for (int round = 0; round < options.rounds; ++round)
      for (const size_t side : {round % 2, 1 - round % 2})
        rounds[side].push_back(RunIn(sides[side].dirs, workload.name + "-" + std::to_string(round),
                                     workload, Scale{options.scale}));
    const std::vector<Result> base = Medians(rounds[0]), measured = Medians(rounds[1]);
    for (size_t i = 0; i < base.size(); ++i) {
      Print(base[i], sides[0].name);
      Print(measured[i], sides[1].name,
            {.ops = MedianRatio(rounds, i, &Result::ops_per_second),
             .p50 = MedianRatio(rounds, i, &Result::p50_us),
             .cpu = MedianRatio(rounds, i, &Result::cpu_us)},
            sides[0].name);
    }
  }
}

// The parent process has made the mounts, so it knows how to watch their spools.
void AskParentToAwaitDrain() {
  std::puts("drain");
  std::fflush(stdout);
  if (std::getchar() != '\n') throw std::runtime_error("--drain expects an empty line on stdin");
}

// For `./dev bench peers`, which measures one filesystem at a time.
void PrintJson(const Options& options, const WorkloadDirs& dirs) {
  for (const Workload& workload : Workloads()) {
    if (!IsWanted(options, workload.name)) continue;
    for (const Result& result : RunIn(dirs, workload.name, workload, Scale{options.scale}))
      std::printf(
          "{\"phase\": \"%s\", \"ops_per_second\": %f, \"p99_us\": %f, \"remark\": \"%s\"}\n",
          result.phase.c_str(), result.ops_per_second(), result.p99_us, result.remark.c_str());
  }
}

// CPU time counts only a cluster's own processes and this one, not other work on the machine.
Side SideOf(const char* name, const Cluster& cluster) {
  return {name, {cluster.mount, cluster.mount2, [&cluster] { return cluster.CpuSeconds(); }}};
}

void CompareWithClosed(const Options& options, const fs::path& scratch) {
  const Cluster open(options.stage, scratch / "open", "--closed=false");
  const Cluster closed(options.stage, scratch / "closed", "--closed");
  RunEverything(options, {SideOf("open", open), SideOf("closed", closed)});
}

void CompareWithManyServers(const Options& options, const fs::path& scratch) {
  const Cluster three(options.stage, scratch / "three", "--closed=false");
  const Cluster many(options.stage, scratch / "many", "--closed=false --wait 3m",
                     options.chunkservers);
  const std::string name = std::to_string(options.chunkservers) + " cs";
  RunEverything(options, {SideOf("3 cs", three), SideOf(name.c_str(), many)});
}

int Main(int argc, char** argv) {
  Options options;
  CLI::App app("Measures AppendFS next to a local directory on the same disk.");
  app.add_option("--stage", options.stage, "Install tree to run")->capture_default_str();
  app.add_option("--scratch", options.scratch, "Directory for the cluster and the local files");
  app.add_option("--mount", options.mount, "Measure this mount instead of a new cluster");
  app.add_option("--mount2", options.mount2, "The same filesystem, mounted again");
  app.add_flag("--json", options.json, "Measure only the mounts, and print a line for each phase")
      ->needs("--mount", "--mount2");
  app.add_flag("--drain", options.drain,
               "Before a phase that writes ends, print 'drain' and wait for an empty line on stdin")
      ->needs("--json");
  std::vector<std::string> names = {"library"};
  for (const Workload& workload : Workloads()) names.push_back(workload.name);
  app.add_option("--only", options.only, "Run these workloads only, separated by commas")
      ->delimiter(',')
      ->check(CLI::IsMember(names));
  app.add_option("--scale", options.scale, "Fraction of the full size")->capture_default_str();
  app.add_option("--rounds", options.rounds, "Run everything so often, and print medians")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  app.add_flag("--closed", options.closed,
               "Measure a closed cluster beside an open one (all but 'library')")
      ->excludes("--mount");
  app.add_option("--chunkservers", options.chunkservers,
                 "Measure a cluster of this size beside one of three (all but 'library')")
      ->check(CLI::Range(3, 100))
      ->excludes("--mount")
      ->excludes("--closed");
  std::string about = "Workloads:\n";
  for (const Workload& workload : Workloads())
    about += "  " + workload.name + ": " + workload.about + "\n";
  about += "  library: 200-byte lines through libappendfs, beside the mount\n";
  app.footer(about);
  CLI11_PARSE(app, argc, argv);

  rlimit files;  // the fan-in keeps a thousand files open
  if (::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }

  if (options.json) {
    WorkloadDirs dirs{.directory = options.mount, .other_view = options.mount2, .rereads = true};
    if (options.drain) dirs.await_drained = AskParentToAwaitDrain;
    PrintJson(options, dirs);
    return 0;
  }
  const Scratch scratch(options.scratch);
  if (options.closed) {
    CompareWithClosed(options, scratch.path());
    return 0;
  }
  if (options.chunkservers > 0) {
    CompareWithManyServers(options, scratch.path());
    return 0;
  }
  const fs::path local = scratch.path() / "local";
  fs::create_directories(local);
  const Side here{"local", {local, local}};
  if (options.mount.empty()) {
    const Cluster cluster(options.stage, scratch.path() / "cluster", "--closed=false");
    RunEverything(options, {here, Side{"appendfs", {cluster.mount, cluster.mount2}}});
    RunLibrary(options, cluster.Master(), cluster.mount);
  } else {
    const fs::path& other = options.mount2.empty() ? options.mount : options.mount2;
    RunEverything(options, {here, Side{"appendfs", {options.mount, other}}});
    if (const char* master = std::getenv("APPENDFS_MASTER"))
      RunLibrary(options, master, options.mount);
  }
  return 0;
}

}  // namespace
}  // namespace appendfs::bench

int main(int argc, char** argv) {
  return appendfs::bench::RunBench("appendfs-bench", appendfs::bench::Main, argc, argv);
}
