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
  EXPECT_EQ(cli::NextCommand("expiry of /web is paused", " --local"), "appendfs expire");
  EXPECT_EQ(cli::NextCommand("safe mode: 1 of 3", " --local"), "appendfs admin safe-mode --local");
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
  // Reasons that other components of the master add.
  for (const char* reason :
       {"a copy of chunkserver 3 (cs3:9410) was started at x:1, and was refused: start the copy "
        "...",
        "chunkserver 3 (cs3:9410) is unreachable from the master, although its heartbeats arrive",
        "this cluster is new and empty, but chunkservers of cluster x are trying to register",
        "the disk of master m2:9400 is full: make room there",
        "the master's disk is full (3 MiB left at /data): no names are added",
        "the metadata was restored from a backup: see appendfs admin restored"})
    status.add_reasons(reason);

  const std::string of_unknown = cli::NextCommand("what no release has said so far", "");
  std::set<std::string> commands;
  for (const std::string& reason : status.reasons()) {
    const std::string command = cli::NextCommand(reason, " --cluster prod");
    ExpectThatItParses(command);
    EXPECT_TRUE(command.ends_with(" --cluster prod"));
    EXPECT_TRUE(reason.find("recovered") != reason.npos ||
                cli::NextCommand(reason, "") != of_unknown)
        << reason;
    commands.insert(command);
  }
  EXPECT_GE(status.reasons_size(), 25) << status.ShortDebugString();
  EXPECT_GE(commands.size(), 12u);
  // Never suggest ending maintenance: an operator may still be working on the machine.
  EXPECT_FALSE(commands.contains("appendfs admin maintenance 4 --end --cluster prod"));
  ExpectThatItParses(of_unknown);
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

  status.clear_problems();  // as an older master responds
  const std::vector<v1::Problem> guessed = cli::ProblemsOf(status, "");
  ASSERT_EQ(std::ssize(guessed), status.reasons_size());
  EXPECT_EQ(guessed[0].kind(), "unknown");
  ExpectThatItParses(guessed[0].command());
}

TEST_F(NextCommandTest, WordingOfAnOlderMaster_GetsTheSameCommand) {
  const std::pair<const char*, const char*> reasons[] = {
      {"chunkserver 3 (cs3:9410) is away: start it again on its machine",
       "events --kind server-lost"},
      {"chunkserver 3 (cs3:9410) is away, in maintenance: 'appendfs admin maintenance 3",
       "servers"},
      {"chunkserver 3 (cs3:9410) has no room for another chunk: 1 MiB of 9 MiB are free", "disks"},
      {"2 chunkservers are alive, 3 are wanted: start those that are away", "servers"},
      {"1 chunk has no live replica: bring the chunkservers back that have them", "fsck"},
      {"2 chunks have fewer than 3 good replicas: they are copied by themselves", "repair"}};
  for (const auto& [reason, command] : reasons)
    EXPECT_EQ(cli::NextCommand(reason, ""), std::string("appendfs admin ") + command) << reason;
}

}  // namespace
}  // namespace appendfs
