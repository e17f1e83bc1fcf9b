// Runs each form of selection once for each of its requests, and rotates the log just before that
// request. The rule: each line that the log had at the start is printed once, without an error or a
// gap.

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "cli/console/grep_stream.h"
#include "cli/files/grep.h"
#include "cli/files/log_reader.h"
#include "cli/files/tail_files.h"
#include "tests/client/follow/model_logs.h"

namespace appendfs::cli {
namespace {

constexpr char kRacedLog[] = "/a/app.log";
constexpr TimeRange kSinceTheStart{.since_ns = 1'000'000'000};
constexpr TimeRange kUntilTheEnd{.until_ns = uint64_t{4'000'000'000} * 1'000'000'000};

using Paths = std::vector<std::string>;
// Returns what a command prints, with its warnings.
using RacedCommand = std::function<std::string(Client&, const Paths&)>;

struct RacedCluster {
  bool has_plans = true, has_lengths = true;
  int earlier_rotations = 0, rotations = 0;
};

// Returns false if the command needs fewer requests than `request`.
bool CheckRace(const RacedCommand& command, const Paths& paths, const RacedCluster& cluster,
               int request) {
  ModelLogs logs(/*seed=*/1);
  logs.client().has_plans = cluster.has_plans;
  logs.client().has_lengths = cluster.has_lengths;
  const auto rotate = [&logs](int times) {
    for (; times > 0; --times) {
      logs.RotateLater(kRacedLog);
      logs.AppendLine(kRacedLog);
    }
  };
  logs.AppendLine(kRacedLog);
  rotate(cluster.earlier_rotations);
  const size_t lines = logs.writes().size();
  int requests = 0;
  logs.client().before_request = [&] {
    if (++requests == request) rotate(cluster.rotations);
    return absl::OkStatus();
  };
  const std::string output = command(logs.client(), paths);
  SCOPED_TRACE(StrCat(paths.front(), ", before request ", request, ", plans ", cluster.has_plans,
                      ", lengths ", cluster.has_lengths, "\n", logs.trace(), output));
  for (size_t number = 0; number < lines; ++number) {
    const std::string line = StrCat("<", number, ">");
    EXPECT_NE(output.find(line), output.npos) << line << " is lost";
    EXPECT_EQ(output.find(line), output.rfind(line)) << line << " is repeated";
  }
  EXPECT_EQ(output.find("missing"), output.npos);
  return requests >= request;
}

void CheckEachRace(const RacedCommand& command, const std::vector<Paths>& selections) {
  constexpr RacedCluster kClusters[] = {
      {.earlier_rotations = 2, .rotations = 1},
      {.earlier_rotations = 0, .rotations = 2},
      {.has_lengths = false, .earlier_rotations = 1, .rotations = 2},
      {.has_plans = false, .has_lengths = false, .earlier_rotations = 1, .rotations = 1}};
  for (const Paths& paths : selections)
    for (const RacedCluster& cluster : kClusters)
      for (int request = 1; !testing::Test::HasFailure(); ++request)
        if (!CheckRace(command, paths, cluster, request)) break;
}

// With a time range, each of these stands for the whole log.
std::vector<Paths> PathsOfTheLog() { return {{kRacedLog}, {"/[ab]/*.log"}, {"/a/app.log*"}}; }

// A search for the newest lines selects again for each widening of its range, from the real time
// backwards. A range that starts here needs the fewest.
uint64_t RecentStartNanos() {
  return std::min(SystemClock().WallNanos(), ModelLogs(1).WallNanos());
}

RacedCommand CatWith(const TimeRange& times, bool recursive = false) {
  return [=](Client& client, const Paths& paths) {
    std::string output;
    const auto print = [&output](std::string_view text) {
      output += text;
      return absl::OkStatus();
    };
    const SelectOptions options{.files = {.recursive = recursive},
                                .times = times,
                                .fail = [](const absl::Status& why) { ADD_FAILURE() << why; }};
    const Selection selection = SelectLogs(client, paths, options).value();
    EXPECT_TRUE(selection.gaps.logs.empty());
    for (const SelectedLog& log : selection.logs) {
      LogReader reader(client, log, times, LogReader::Unit::kRecords,
                       [](const std::string&, FileWarning) {});
      while (const auto part = reader.Next())
        EXPECT_EQ(CopyRange(part->value().source, part->value().range, print), absl::OkStatus());
    }
    return output;
  };
}

// The model's client is not thread-safe. These searches select one log, which one thread reads.
void CheckGrepRaces(GrepOptions options) {
  options.search.patterns = {"<"};
  options.search.positions = true;
  const RacedCommand grep = [&options](Client& client, const Paths& paths) {
    std::string output;
    const auto result = Grep(
        client, paths, options,
        [&output](std::string_view text) {
          output += text;
          return absl::OkStatus();
        },
        [&output](const absl::Status& warning) { output += StrCat(warning.message(), "\n"); },
        /*stop=*/[] { return true; });
    EXPECT_TRUE(result.ok() && !result->failed) << result.status() << output;
    return output;
  };
  CheckEachRace(grep, PathsOfTheLog());
  options.files.recursive = true;
  CheckEachRace(grep, {{"/a"}});
}

TEST(RotationRace, CatWithATimeRange_PrintsTheWholeLog) {
  CheckEachRace(CatWith(kSinceTheStart), PathsOfTheLog());
  CheckEachRace(CatWith(kUntilTheEnd), PathsOfTheLog());
  CheckEachRace(CatWith(kSinceTheStart),
                {{"/link/app.log"}, {"/[ab]/app.log"}, {"/a/**/*.log"}, {"/a/*.log", kRacedLog}});
}

TEST(RotationRace, AllFilesByName_AreEachSelectedOnce) {
  CheckEachRace(CatWith({}), {{"/a/app.log*"}, {"/[ab]/app*"}});
  CheckEachRace(CatWith({}, /*recursive=*/true), {{"/a"}});
}

TEST(RotationRace, GrepSince_SearchesTheWholeLog) {
  CheckGrepRaces({.search = {.since_ns = kSinceTheStart.since_ns}});
}

TEST(RotationRace, GrepUntil_SearchesTheWholeLog) {
  CheckGrepRaces({.search = {.until_ns = kUntilTheEnd.until_ns}});
}

TEST(RotationRace, GrepMerge_SearchesTheWholeLog) {
  CheckGrepRaces({.search = {.since_ns = kSinceTheStart.since_ns}, .merge = true});
}

TEST(RotationRace, GrepLast_SearchesTheWholeLog) {
  CheckGrepRaces({.search = {.since_ns = RecentStartNanos()}, .merge = true, .last = 100});
}

TEST(RotationRace, GrepFollow_StartsWithTheWholeLog) {
  CheckGrepRaces({.search = {.since_ns = kSinceTheStart.since_ns}, .merge = true, .follow = true});
}

TEST(RotationRace, TailSince_StartsWithTheWholeLog) {
  for (const bool follows : {false, true}) {
    const RacedCommand tail = [follows](Client& client, const Paths& paths) {
      std::string output;
      const TailOptions options{.from_line = 1,
                                .follow = follows,
                                .by_name = follows,
                                .warn = [&output](const std::string& text) { output += text; },
                                .times = kSinceTheStart};
      const auto print = [&output](std::string_view text) {
        output += text;
        return absl::OkStatus();
      };
      EXPECT_EQ(TailFiles(
                    client, paths, options, /*json=*/false, print, /*stop=*/[] { return true; },
                    [](const absl::Status& why) { ADD_FAILURE() << why; }),
                absl::OkStatus());
      return output;
    };
    CheckEachRace(tail, PathsOfTheLog());
  }
}

TEST(RotationRace, Console_SearchesTheWholeLog) {
  const RacedCommand console = [](Client& client, const Paths& paths) {
    GrepRequest request = GrepForm{.path = paths.front()}.ToRequest(0).value();
    request.search.since_ns = RecentStartNanos();
    GrepStream stream(client, request);
    std::string events;
    while (const std::optional<std::string> more = stream.Next()) events += *more;
    return events;
  };
  CheckEachRace(console, {{kRacedLog}, {"/a/*.log"}, {"/a"}});
}

}  // namespace
}  // namespace appendfs::cli
