#include "tests/sim/planted.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>

#include "common/planted.h"
#include "common/planted_bugs.h"
#include "common/str_cat.h"
#include "tests/sim/runs.h"
#include "tests/sim/scenarios.h"

namespace appendfs::sim {
namespace {

// The scenario that is most likely to expose a bug, and is tried first. Bugs that are not listed
// show up in any scenario.
struct BestScenario {
  const char* bug;
  const char* scenario;
  bool needs_rotation = false;
  bool needs_dormant_clients = false;
};
constexpr BestScenario kBestScenarios[] = {
    {"kOldConfirm", "cut-off primaries"},
    {"kOldVote", "cut-off primaries"},
    {"kAcceptOldEpoch", "cut-off primaries"},
    {"kResumePrimary", "unnoticed restarts"},
    {"kMergeMemories", "lone holders"},
    {"kForgetTooEarly", "asleep across a session"},
    {"kForgetOnPark", "asleep across a park"},
    {"kForgetOlder", "unanswered sleepers"},
    {"kTailWhileDormant", "unanswered sleepers", false, true},
    {"kOpenTwice", "echoed commands"},
    {"kReviveDeleted", "late commands"},
    {"kTruncateInMiddle", "rotting disk"},
    {"kTrustLostWrites", "lost writes"},
    {"kTrustLagReports", "broken links"},
    {"kIgnoreClientLinks", "broken links"},
    {"kIgnoreReplayCrc", "rotting disk"},
    {"kIgnoreFailedSync", "failing disk"},
    {"kNoDirectorySync", "power storm"},
    {"kCheckpointUnsynced", "power storm"},
    {"kReplayStaleTail", "power storm"},
    {"kVoteBeforeSync", "power storm"},
    {"kTakeOutOfOrder", "sluggish host"},
    {"kTooFewAnswers", "two in a row"},
    {"kBelieveNextSync", "failing disk"},
    {"kMakeUpForTicks", "leaders heard by one"},
    {"kLeaseAfterHandOver", "hand-overs"},
    {"kHandOverWithLease", "hand-overs"},
    {"kForgetVote", "masters struck at work"},
    {"kAnswerUnsynced", "masters struck at work"},
    {"kReadWithoutLease", "hung masters"},
    {"kTrimTooFar", "masters left behind"},
    {"kImageLacksMerges", "several masters"},
    {"kVoteAfterStart", "leaders heard by one"},
    {"kGrantPastLease", "hung masters"},
    {"kAnyIncarnation", "late changes"},
    {"kDeleteUngreeted", "hand-overs"},
    {"kTrimUnderCopy", "masters left behind"},
    {"kRenumberRefused", kChangingKeys},
    {"kJoinSpooled", kSpools},
    {"kMarkUnanswered", kSpools},
    {"kSpoolUnderNewName", kSpools},
    {"kForgetRemainder", kLoggers},
    {"kReplayOnRemainder", kLoggers},
    {"kRemainderTwice", kLoggers},
    {"kSyncSkipsRemainder", kLoggers},
    {"kForgetPosition", kLoggers, true},
    {"kRequeueResumed", kLoggers},
    {"kRenumberRestored", kLoggers},
    {"kReleaseUnspooled", kLoggers},
    {"kWriteDuringMove", kLoggers},
    {"kResolveBeforeMove", kLoggers},
    {"kMoveKeepsSequences", kLoggers},
    {"kResolveOutOfOrder", kLoggers},
    {"kBypassPending", kLoggers},
    {"kUnsavedEntry", kLoggers},
    {"kContinueInherited", kLoggers},
    {"kTrustLostMove", kLoggers},
    {"kIgnoreRollback", "rolled-back master"},
    {"kGrantUnfenced", "locks"},
    {"kTailAfterLockLost", "locks"},
    {"kRetakePassedLock", "locks"},
    {"kUnlockUndelivered", kLocksAndSpools},
    {"kRotateForgetsBatches", "lost replies", true},
    {"kRotateCopiesOffsets", "lost replies", true},
    {"kPreparedSuccessor", "lost replies", true},
    {"kAppenderPerFile", "lost replies", true},
    {"kRotateBeforeSeal", "lost replies", true},
};

const BestScenario* BestScenarioFor(const PlantedBug& bug) {
  for (const BestScenario& best : kBestScenarios)
    if (std::strcmp(best.bug, bug.name) == 0) return &best;
  return nullptr;
}

// Returns the lowest number of recoveries of the affected file that had started when the bug
// showed.
uint64_t FewestRecoveries(const Summary& summary) {
  uint64_t fewest = ~uint64_t{0};
  for (const Failure& failure : summary.violated) fewest = std::min(fewest, failure.recoveries);
  return fewest;
}

Summary Hunt(const PlantedHunt& hunt, const PlantedBug& bug) {
  Batch batch;
  batch.plant = bug.name;
  batch.jobs = hunt.jobs;
  batch.stop_after = hunt.catches;
  Summary summary;
  batch.from = hunt.from;
  if (const BestScenario* best = BestScenarioFor(bug)) {
    batch.wanted = [best](uint64_t seed) {
      return ScenarioOf(seed).Is(best->scenario) && (!best->needs_rotation || RotatesFiles(seed)) &&
             (!best->needs_dormant_clients || HasDormantClients(seed));
    };
    batch.seeds = (hunt.seeds + 1) / 2;
    summary = RunSeeds(batch);
    if (summary.failed() >= hunt.catches) return summary;
  }
  batch.wanted = nullptr;
  batch.seeds = hunt.seeds - summary.seeds;
  batch.stop_after -= summary.failed();
  summary.Add(RunSeeds(batch));
  return summary;
}

// Prints the result for one bug. Returns true if the bug was caught, and only after the number of
// recoveries that it should need.
bool Report(const PlantedBug& bug, const Summary& summary) {
  // A crash without a violated invariant does not count as a catch.
  const bool caught = !summary.violated.empty();
  const uint64_t fewest = FewestRecoveries(summary);
  std::printf("%-21s %-57s ", bug.name, bug.what);
  if (caught)
    std::printf("%2llu of %3llu seeds  %4llu", Long(summary.violated.size()), Long(summary.seeds),
                Long(fewest));
  else
    std::printf("NONE of %3llu seeds", Long(summary.seeds));
  if (bug.recoveries > 0) std::printf(" (%u at least)", bug.recoveries);
  if (!summary.crashed.empty())
    std::printf(", %llu died: seed %llu %s", Long(summary.crashed.size()),
                Long(summary.crashed.front().seed), summary.crashed.front().what.c_str());
  std::printf("\n");
  if (caught)
    std::printf("    seed %llu: %s\n", Long(summary.violated.front().seed),
                summary.violated.front().what.substr(0, 150).c_str());
  std::fflush(stdout);
  return caught && fewest >= bug.recoveries;
}

}  // namespace

int HuntPlanted(const PlantedHunt& hunt) {
  const auto begun = std::chrono::steady_clock::now();
  int bugs = 0, late = 0;
  std::string missed;
  Summary all;
  std::printf("%-21s %-57s %-16s recoveries before\n", "planted bug", "what it does", "caught by");
  for (const PlantedBug& bug : kPlantedBugs) {
    if (!bug.simulated || (!hunt.only.empty() && hunt.only != bug.name)) continue;
    const Summary summary = Hunt(hunt, bug);
    ++bugs;
    if (!Report(bug, summary))
      missed += StrCat(" ", bug.name);
    else if (bug.recoveries >= 2)
      ++late;
    all.Add(summary);
  }
  if (bugs == 0) {
    std::fprintf(stderr, "the simulator has no planted bug %s (common/planted.h)\n",
                 hunt.only.c_str());
    return 2;
  }
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  const auto missing = static_cast<int>(std::count(missed.begin(), missed.end(), ' '));
  std::printf("%d of %d planted bugs caught, %d of which need two recoveries%s%s\n", bugs - missing,
              bugs, late, missed.empty() ? "" : "; missed:", missed.c_str());
  std::printf("%llu seeds in %.0f s explored:\n", Long(all.seeds), took.count());
  PrintCounts(all.counts);
  return missed.empty() ? 0 : 1;
}

}  // namespace appendfs::sim
