// appendfs-sim: runs one seed, a range of seeds, or a search for each planted bug.

#include <sys/personality.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "common/planted.h"
#include "common/str_cat.h"
#include "tests/sim/planted.h"
#include "tests/sim/runs.h"
#include "tests/sim/scenarios.h"

namespace appendfs::sim {
namespace {

struct Options {
  uint64_t seed = 0, seeds = 0, from = 1, fresh = 0, catches = 3;
  uint64_t fresh_seeds = 0;
  double fresh_seconds = 0;
  bool planted = false, trace = false;
  std::string plant, scenario, junit;
  unsigned jobs = 0;
};

using SteadyClock = std::chrono::steady_clock;

double SecondsSince(SteadyClock::time_point begun) {
  return std::chrono::duration<double>(SteadyClock::now() - begun).count();
}

Batch MakeBatch(const Options& options, const std::string& plant) {
  Batch batch;
  batch.from = options.from;
  batch.seeds = options.seeds;
  if (!options.scenario.empty())
    batch.wanted = [scenario = options.scenario](uint64_t seed) {
      return ScenarioOf(seed).Is(scenario);
    };
  batch.jobs = options.jobs;
  batch.plant = plant;
  return batch;
}

// Prints a progress line if standard error is a terminal.
void ShowProgress(Batch& batch, const std::string& what) {
  if (isatty(2) == 0) return;
  batch.progress = [what, of = batch.seeds, begun = SteadyClock::now()](const Summary& summary) {
    std::fprintf(stderr, "\r%s: %llu of %llu seeds, %llu failed, %.0f s ", what.c_str(),
                 Long(summary.seeds), Long(of), Long(summary.failed()), SecondsSince(begun));
    if (summary.seeds == of) std::fprintf(stderr, "\n");
  };
}

void PrintFailures(const Summary& summary, const std::string& plant) {
  for (const auto* failed : {&summary.violated, &summary.crashed})
    for (const Failure& failure : *failed)
      std::printf("seed %llu: %s\n", Long(failure.seed), failure.what.c_str());
  for (const auto* failed : {&summary.violated, &summary.crashed})
    if (!failed->empty()) {
      std::printf("replay with ./dev sim --seed %llu%s\n", Long(failed->front().seed),
                  plant.empty() ? "" : StrCat(" --plant ", plant).c_str());
      return;
    }
}

struct Case {
  std::string name;
  double seconds;
  const Summary& summary;
};

void WriteJunit(const std::string& path, std::initializer_list<Case> cases) {
  auto escape = [](const std::string& text) {
    std::string escaped;
    for (char c : text) {
      if (c == '<')
        escaped += "&lt;";
      else if (c == '&')
        escaped += "&amp;";
      else if (c == '"')
        escaped += "&quot;";
      else
        escaped += c;
    }
    return escaped;
  };
  std::ofstream out(path);
  out << "<testsuites><testsuite name=\"simulation\">\n";
  for (const Case& one : cases) {
    if (one.summary.seeds == 0) continue;
    out << "<testcase classname=\"simulation\" name=\"" << escape(one.name) << "\" time=\""
        << one.seconds << "\">";
    for (const auto* failed : {&one.summary.violated, &one.summary.crashed})
      for (const Failure& failure : *failed)
        out << "<failure message=\"seed " << failure.seed << ": " << escape(failure.what) << "\"/>";
    out << "</testcase>\n";
  }
  out << "</testsuite></testsuites>\n";
}

int RunPlanted(const Options& options) {
  PlantedHunt hunt;
  hunt.only = options.plant;
  hunt.from = options.from;
  hunt.seeds = options.seeds;
  hunt.catches = options.catches;
  hunt.jobs = options.jobs;
  return HuntPlanted(hunt);
}

int RunMany(const Options& options) {
  auto begun = SteadyClock::now();
  Batch batch = MakeBatch(options, options.plant);
  ShowProgress(batch, "seeds");
  const Summary fixed = RunSeeds(batch);
  const double fixed_seconds = SecondsSince(begun);
  Summary fresh;
  begun = SteadyClock::now();
  if (options.fresh_seeds > 0 || options.fresh_seconds > 0) {
    batch.from =
        options.fresh != 0 ? options.fresh : 1'000'000 + std::random_device()() % 1'000'000'000ull;
    batch.seeds = options.fresh_seeds > 0 ? options.fresh_seeds : 1'000'000;
    if (options.fresh_seconds > 0) batch.seconds = options.fresh_seconds;
    std::printf("fresh seeds from %llu on\n", Long(batch.from));
    std::fflush(stdout);
    ShowProgress(batch, "fresh");
    fresh = RunSeeds(batch);
  }
  Summary summary = fixed;
  summary.Add(fresh);
  std::printf("%llu seeds, %llu failed, %.0f s; explored:\n", Long(summary.seeds),
              Long(summary.failed()), fixed_seconds + SecondsSince(begun));
  PrintCounts(summary.counts);
  PrintFailures(summary, options.plant);
  if (!options.junit.empty())
    WriteJunit(options.junit,
               {{StrCat(fixed.seeds, " seeds from ", options.from), fixed_seconds, fixed},
                {StrCat(fresh.seeds, " fresh seeds"), SecondsSince(begun), fresh}});
  return summary.passed() ? 0 : 1;
}

int RunOne(const Options& options) {
  const Outcome outcome = RunSeed(options.seed, options.plant);
  if (options.trace || outcome.end != Outcome::End::kPassed) PrintTrace(outcome, options.trace);
  std::printf("seed %llu: %s\n", Long(options.seed),
              outcome.failure.empty() ? "nothing violated" : outcome.failure.c_str());
  PrintCounts(outcome.counts);
  return outcome.end == Outcome::End::kPassed ? 0 : 1;
}

}  // namespace

int Main(int argc, char** argv) {
  if (argc == 4 && std::strcmp(argv[1], "--child") == 0) {
    std::string plant = argv[3];
    plant.erase(plant.find_last_not_of(' ') + 1);
    RunChild(std::strtoull(argv[2], nullptr, 10), plant);
  }
  // Disable ASLR, so that addresses are at least repeatable where FixAddresses (fixed_addresses.h)
  // does not work.
  if (personality(ADDR_NO_RANDOMIZE) == -1) std::perror("appendfs-sim: addresses stay random");
  Options options;
  options.jobs = std::max(1u, std::thread::hardware_concurrency());
  CLI::App app("Simulates whole clusters under faults, and checks their invariants.");
  app.add_option("--seed", options.seed, "run one seed and print its result");
  app.add_option("--seeds", options.seeds, "number of seeds to run");
  app.add_option("--from", options.from, "first seed to run");
  std::vector<std::string> scenarios;
  for (const auto* all : {&StandaloneScenarios(), &ReplicatedScenarios(), &MountScenarios()})
    for (const Scenario& scenario : *all) scenarios.push_back(scenario.name);
  app.add_option("--plot", options.scenario, "run only seeds of this fault scenario")
      ->check(CLI::IsMember(scenarios));
  app.add_option("--fresh-seeds", options.fresh_seeds, "then run this many new seeds");
  app.add_option("--fresh-seconds", options.fresh_seconds,
                 "then run new seeds for this many seconds");
  app.add_option("--fresh-from", options.fresh, "first of the new seeds (default: random)");
  app.add_option("--jobs", options.jobs, "number of seeds to run in parallel");
  app.add_option("--plant", options.plant, "enable this planted bug");
  app.add_flag("--planted", options.planted,
               "enable each planted bug in turn, and check that it is caught");
  app.add_option("--catches", options.catches,
                 "with --planted, move to the next bug after this many failing seeds");
  app.add_flag("--trace", options.trace, "print the full trace of --seed");
  app.add_option("--junit", options.junit, "also write the results to this file, as JUnit XML");
  CLI11_PARSE(app, argc, argv);
  if ((options.planted || !options.plant.empty()) && !kPlantedBuild) {
    std::fprintf(stderr, "this build has no planted bugs; configure with -Dplanted=true\n");
    return 2;
  }
  if (options.seeds == 0) options.seeds = options.planted ? 200 : 100;
  if (options.planted) return RunPlanted(options);
  return options.seed != 0 ? RunOne(options) : RunMany(options);
}

}  // namespace appendfs::sim

int main(int argc, char** argv) { return appendfs::sim::Main(argc, argv); }
