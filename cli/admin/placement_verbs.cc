// Subcommands for replica placement: `balance`, `repair` and `safe-mode`.
#include <CLI/CLI.hpp>

#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/run_command.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

void PrintBalance(const v1::BalanceResponse& balance, Output& output) {
  if (output.json) {
    output.out << ToPrettyText(Json{{"on", balance.on()},
                                    {"threshold_percent", balance.threshold_percent()},
                                    {"difference_percent", balance.difference_percent()},
                                    {"moving_chunks", balance.moving_chunks()},
                                    {"moved_chunks", balance.moved_chunks()},
                                    {"moved_bytes", balance.moved_bytes()}})
               << "\n";
    return;
  }
  output.out << "balancing is " << (balance.on() ? "on" : "off") << "\n"
             << "difference: " << balance.difference_percent()
             << "% of space between the fullest and the emptiest chunkserver, "
             << balance.threshold_percent() << "% allowed\n"
             << "    moving: " << Counted(balance.moving_chunks(), "chunk") << "\n"
             << "     moved: " << Counted(balance.moved_chunks(), "chunk") << ", "
             << BytesToString(balance.moved_bytes()) << ", since the master started\n";
}

void PrintRepair(const v1::RepairResponse& repair, Output& output) {
  if (output.json) {
    output.out << ToPrettyText(Json{{"last_copy", repair.last_copy()},
                                    {"missing", repair.missing()},
                                    {"leaving", repair.leaving()},
                                    {"moving", repair.moving()},
                                    {"running", repair.running()},
                                    {"bytes_per_second", repair.bytes_per_second()},
                                    {"copied_chunks", repair.copied_chunks()},
                                    {"copied_bytes", repair.copied_bytes()}})
               << "\n";
    return;
  }
  output.out << "waiting: " << Counted(repair.last_copy(), "chunk")
             << " with a single replica left, " << repair.missing() << " with two, "
             << repair.leaving() << " on draining servers, " << repair.moving() << " to be moved\n"
             << "running: " << repair.running() << " copies, limited to "
             << BytesToString(repair.bytes_per_second()) << "/s per server\n"
             << " copied: " << Counted(repair.copied_chunks(), "chunk") << ", "
             << BytesToString(repair.copied_bytes()) << ", since the master started\n";
}

void PrintSafeMode(const v1::SafeModeResponse& mode, Output& output) {
  if (output.json) {
    Json json{{"active", mode.active()},
              {"rolled_back", !mode.rollback().empty()},
              {"missing", Json::array()}};
    for (const v1::ServerAddress& server : mode.missing())
      json["missing"].push_back({{"server_id", server.server_id()}, {"address", server.address()}});
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << "safe mode is " << (mode.active() ? "on: nothing is repaired or deleted" : "off")
             << "\n";
  if (!mode.rollback().empty()) {
    output.out << "cannot leave safe mode: " << mode.rollback() << "\n";
    return;
  }
  for (const v1::ServerAddress& server : mode.missing())
    output.out << "chunkserver " << server.server_id() << " (" << server.address()
               << ") has not reported\n";
}

void AddBalance(CLI::App& admin, Context& context) {
  struct BalanceOptions {
    bool on = false, off = false;
    uint32_t threshold = 0;
  };
  auto balancing = std::make_shared<BalanceOptions>();
  CLI::App* balance = AddVerb(
      admin, context, "balance",
      "Show or configure the rebalancing of replicas across chunkservers", [&context, balancing] {
        return RunMutatingCommand(
            context,
            [balancing](const MasterAdminClient& master,
                        Output& output) -> absl::StatusOr<ExitCode> {
              v1::BalanceRequest request;
              if (balancing->on) request.set_balancing(v1::BalanceRequest::ON);
              if (balancing->off) request.set_balancing(v1::BalanceRequest::OFF);
              request.set_threshold_percent(balancing->threshold);
              APPENDFS_ASSIGN_OR_RETURN(auto answer, master.Call(std::move(request)));
              PrintBalance(answer, output);
              return ExitCode::kDone;
            },
            balancing->on || balancing->off || balancing->threshold > 0);
      });
  CLI::Option* on = balance->add_flag("--on", balancing->on, "Enable rebalancing (the default)");
  balance->add_flag("--off", balancing->off, "Disable rebalancing; running moves finish")
      ->excludes(on);
  balance
      ->add_option(
          "--threshold", balancing->threshold,
          "Tolerated difference in disk utilization between chunkservers, in percent (default: 10)")
      ->check(CLI::Range(1, 100));
}

void AddRepair(CLI::App& admin, Context& context) {
  auto rate = std::make_shared<std::string>();
  CLI::App* repair = AddVerb(
      admin, context, "repair", "Show the re-replication queue, or set its rate limit",
      [&context, rate] {
        return RunMutatingCommand(
            context,
            [rate](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::RepairRequest request;
              if (!rate->empty()) {
                APPENDFS_ASSIGN_OR_RETURN(uint64_t bytes, ParseBytes(*rate));
                if (bytes == 0) return MakeError(v1::INVALID, "--rate must be at least 1M");
                request.set_bytes_per_second(bytes);
              }
              APPENDFS_ASSIGN_OR_RETURN(auto answer, master.Call(std::move(request)));
              PrintRepair(answer, output);
              return ExitCode::kDone;
            },
            !rate->empty());
      });
  repair->add_option("--rate", *rate,
                     "Rate limit per chunkserver in bytes per second, such as 50M");
}

void AddSafeMode(CLI::App& admin, Context& context) {
  auto leave = std::make_shared<bool>(false);
  CLI::App* safe_mode = AddVerb(
      admin, context, "safe-mode",
      "Show or leave safe mode, in which the master waits for chunkserver reports",
      [&context, leave] {
        return RunMutatingCommand(
            context,
            [leave](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::SafeModeRequest request;
              request.set_leave(*leave);
              APPENDFS_ASSIGN_OR_RETURN(auto answer, master.Call(std::move(request)));
              PrintSafeMode(answer, output);
              return answer.active() ? ExitCode::kUnhealthy : ExitCode::kDone;
            },
            *leave);
      });
  safe_mode->add_flag("--leave", *leave,
                      "Leave safe mode now, even if chunkservers have not reported");
}

}  // namespace

void AddPlacementVerbs(CLI::App& admin, Context& context) {
  AddBalance(admin, context);
  AddRepair(admin, context);
  AddSafeMode(admin, context);
}

}  // namespace appendfs::cli
