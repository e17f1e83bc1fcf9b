// Every health problem that a master can report must map to a valid command.
#include "cli/admin/next_command.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <set>

#include "absl/strings/str_split.h"
#include "cli/admin/verbs.h"
#include "common/status.h"
#include "master/chunks/status/health.h"

namespace appendfs {
namespace {

using std::chrono::seconds;

class NextCommandTest : public ::testing::Test {
 protected:
  void Register(uint64_t id) {
    v1::RegisterRequest request;
    request.set_address("cs" + std::to_string(id) + ":9410");
    request.set_start_id(id);
    v1::HeartbeatRequest beat;
    beat.set_server_id(id);
    beat.set_registration(servers_.Register(ServerId(id), request, now_).number);
    beat.set_capacity_bytes(1 << 30);
    beat.set_available_bytes(id == 1 ? 0 : 1 << 29);
    v1::DiskInfo& disk = *beat.add_disks();
    disk.set_directory("/data");
    if (id == 2) beat.add_disks()->set_failure("Input/output error");
    servers_.Heartbeat(beat, now_);
  }

  Duration now_ = seconds(1000);
  ServerTable servers_{{.dead_after = seconds(2), .unseen_after = seconds(3)}, now_};
};

// Checks that the command line parser accepts `command`.
void ExpectThatItParses(const std::string& command) {
  std::vector<std::string> words = absl::StrSplit(command, ' ');
  ASSERT_EQ(words.front(), "appendfs");
  words.erase(words.begin());
  CLI::App app;
  cli::Context context;
  app.add_option("--cluster", context.cluster);
  cli::AddAdminVerbs(app, context);
  try {
    app.parse(std::vector<std::string>(words.rbegin(), words.rend()));
  } catch (const CLI::Error& error) {
    ADD_FAILURE() << command << ": " << error.what();
  }
  EXPECT_TRUE(context.action != nullptr) << command;
}

TEST_F(NextCommandTest, LocalSocket_IsSuggestedOnlyForAdminCommands) {
  v1::GetStatusResponse status;
  status.add_problems()->set_command("expire");
  status.add_problems()->set_command("admin safe-mode");
  const std::vector<v1::Problem> problems = cli::ProblemsOf(status, " --local");
  EXPECT_EQ(problems.at(0).command(), "appendfs expire");
  EXPECT_EQ(problems.at(1).command(), "appendfs admin safe-mode --local");
}

TEST_F(NextCommandTest, EveryReason_HasOneThatParses) {
  for (uint64_t id = 1; id <= 3; ++id) Register(id);
  for (uint64_t id = 4; id <= 6; ++id) servers_.Load(ServerId(id), {});
  servers_.SetMaintenance(ServerId(4), now_ + seconds(60));
  v1::StartProgress progress;
  progress.set_chunks(9);
  servers_.SetStarting(ServerId(5), progress, now_);

  const UnhealthyChunkCounts all{.under_replicated = 1,
                                 .single_replica = 1,
                                 .unavailable = 1,
                                 .recovering = 1,
                                 .stuck = 1,
                                 .damaged = 1,
                                 .misplaced = 1};
  v1::GetStatusResponse status;
  EvaluateHealth(servers_, all, 64 << 20, /*safe_mode=*/true, now_, status);
  UnhealthyChunkCounts many;
  many.under_replicated = many.single_replica = many.unavailable = many.recovering = many.stuck =
      many.damaged = many.misplaced = 2;
  EvaluateHealth(ServerTable({}, now_), many, 64 << 20, /*safe_mode=*/false, now_, status);

  for (const v1::Problem& problem : cli::ProblemsOf(status, " --cluster prod")) {
    ExpectThatItParses(problem.command());
    EXPECT_TRUE(problem.command().ends_with(" --cluster prod"));
    // Never suggest ending maintenance: an operator may still be working on the machine.
    EXPECT_EQ(problem.command().find("--end"), std::string::npos) << problem.command();
  }
  EXPECT_GE(status.problems_size(), 19) << status.ShortDebugString();
}

TEST_F(NextCommandTest, Problems_KeepTheirKindAndGetACompleteCommand) {
  for (uint64_t id = 1; id <= 3; ++id) Register(id);
  servers_.Load(ServerId(4), {});
  v1::GetStatusResponse status;
  EvaluateHealth(servers_, {.unavailable = 1}, 64 << 20, /*safe_mode=*/false, now_, status);
  std::set<std::string> kinds;
  for (const v1::Problem& problem : cli::ProblemsOf(status, " --cluster prod")) {
    ExpectThatItParses(problem.command());
    EXPECT_TRUE(problem.command().ends_with(" --cluster prod"));
    kinds.insert(problem.kind());
  }
  for (const char* kind : {"server-down", "server-full", "disk-failed", "chunks-unavailable"})
    EXPECT_TRUE(kinds.contains(kind)) << kind;
}

}  // namespace
}  // namespace appendfs
