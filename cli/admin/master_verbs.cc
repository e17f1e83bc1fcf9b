// `appendfs admin masters`: lists the masters, adds and removes them, and transfers leadership.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <iostream>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "cli/admin/masters_list.h"
#include "cli/admin/verbs.h"
#include "cli/support/confirm.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/run_command.h"
#include "common/clock.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr Duration kChangeTimeout = std::chrono::seconds(15);
constexpr absl::Duration kRetryInterval = absl::Milliseconds(100);

bool IsKnown(const v1::ListMastersResponse& list, const v1::MasterState& master) {
  // A follower knows only itself and the leader. Without a leader, all masters contact each other.
  return master.leads() || master.member().member_id() == list.self() || IsFromLeader(list) ||
         std::ranges::none_of(list.masters(), &v1::MasterState::leads);
}

std::string RoleOf(const v1::ListMastersResponse& list, const v1::MasterState& master) {
  if (master.leads()) return "leads";
  if (master.rolled_back()) return "refused";
  if (!IsKnown(list, master)) return "unknown";
  if (!master.reachable()) return "away";
  return master.member().votes() ? "follows" : "learns";
}

Json ToJson(const v1::ListMastersResponse& list, const v1::MasterState& master) {
  return {{"member_id", master.member().member_id()},
          {"address", master.member().address()},
          {"role", RoleOf(list, master)},
          {"leads", master.leads()},
          {"votes", master.member().votes()},
          {"reachable", master.reachable()},
          {"entries_behind", master.behind()},
          {"silent_ms", master.silent_ms()},
          {"log_sync_us", master.sync_us()},
          {"tables_differ", master.differs()},
          {"rolled_back", master.rolled_back()},
          {"disk_full", master.disk_full()},
          {"version", master.program_version()},
          {"identity", master.identity() ? Json(master.identity()) : Json()}};
}

bool IsRetryable(const absl::Status& status) {
  return IsTransient(status) || HasReason(status, v1::INTERRUPTED);
}

// Retries a request on new connections. For idempotent requests that may restart the master's RPC
// server before it has responded.
template <class Request>
auto CallWithRetry(const MasterAdminClient& master, const Request& request) {
  const SystemClock clock;
  const Duration end = clock.Monotonic() + kChangeTimeout;
  auto answer = master.Call(request);
  while (IsRetryable(answer.status()) && clock.Monotonic() < end) {
    absl::SleepFor(kRetryInterval);
    answer = master.WithNewConnections().Call(request);
  }
  return answer;
}

// Returns the master that has this address, or NO_ENTRY.
absl::StatusOr<v1::MasterMember> FindMaster(const v1::ListMastersResponse& list,
                                            const std::string& address) {
  for (const v1::MasterState& one : list.masters())
    if (IsSameAddress(one.member().address(), address)) return one.member();
  return MakeError(v1::NO_ENTRY, StrCat("there is no master with the address ", address,
                                        ": 'appendfs admin masters' lists them"));
}

// Warns before a removal that leaves two masters, and asks for confirmation. Two masters tolerate
// no failure, which is worse than one: either of two machines stops the cluster. A script cannot
// answer, so it only gets the warning.
absl::Status ConfirmLeavingTwo(const std::string& name, const Output& output) {
  const bool is_interactive = IsInteractive();
  // Skip the warning with --json, because standard error must then be JSON too.
  if (!is_interactive && output.json) return absl::OkStatus();
  std::cerr << "warning: removing " << name
            << " leaves two masters, and metadata operations stop if either of them fails. To "
               "replace a master, add the new one first.\n";
  if (!is_interactive) return absl::OkStatus();
  return Ask("Remove it anyway?", StrCat("master ", name, " was not removed"));
}

// Removes a master. If only one is left, it becomes a standalone master.
absl::StatusOr<ExitCode> Remove(const MasterAdminClient& master, const std::string& name,
                                bool is_confirmed, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const auto list, master.Call(v1::ListMastersRequest()));
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterMember member, FindMaster(list, name));
  if (list.masters_size() == 3 && !is_confirmed)
    APPENDFS_RETURN_IF_ERROR(ConfirmLeavingTwo(name, output));
  v1::RemoveMasterRequest request;
  request.set_member_id(member.member_id());
  APPENDFS_RETURN_IF_ERROR(CallWithRetry(master, request).status());
  APPENDFS_ASSIGN_OR_RETURN(const auto left, CallWithRetry(master, v1::ListMastersRequest()));
  if (output.json) {
    Json names = Json::array();
    for (const v1::MasterState& one : left.masters()) names.push_back(one.member().address());
    const Json removed = list.masters_size() == 1 ? Json() : Json(name);
    output.out << ToPrettyText(Json{{"removed", removed}, {"left", names}}) << "\n";
    return ExitCode::kDone;
  }
  if (list.masters_size() == 1) {
    output.out << name << " now runs as a standalone master\n";
    return ExitCode::kDone;
  }
  output.out << "Removed " << name << ". Its data directory cannot be reused.\n";
  if (left.masters_size() == 2)
    output.out
        << "Two masters are left, and a quorum needs both. Add a third, or remove one more.\n";
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> TransferLeadership(const MasterAdminClient& master,
                                            const std::string& name, Output& output) {
  v1::LeadRequest request;
  request.set_address(name);
  if (name.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const auto list, ListMasters(master));
    request.set_address(NextLeader(list));
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::LeadResponse answer, CallWithRetry(master, request));
  if (output.json)
    output.out << ToPrettyText(Json{{"leader", answer.leader()}}) << "\n";
  else
    output.out << answer.leader() << " is now the leader\n";
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> EnableReplication(const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const auto status, master.Call(v1::GetStatusRequest()));
  APPENDFS_RETURN_IF_ERROR(CallWithRetry(master, v1::BeginMastersRequest()).status());
  APPENDFS_ASSIGN_OR_RETURN(const auto masters, CallWithRetry(master, v1::ListMastersRequest()));
  std::string addresses;
  for (const v1::MasterState& one : masters.masters())
    addresses += (addresses.empty() ? "" : ",") + one.member().address();
  const std::string command =
      StrCat("appendfs-master --join ", status.closed() ? "/PATH/FILE" : addresses,
             " --data-dir DIRECTORY --listen HOST:9400");
  if (output.json)
    output.out << ToPrettyText(Json{{"masters", addresses}, {"command", command}}) << "\n";
  else
    output.out << "Run on each new machine, with an empty data directory:\n  " << command
               << (status.closed()
                       ? "\nThe file must contain a join token from 'appendfs admin invite master'"
                       : "")
               << "\nNew masters start as learners, and become voters two at a time once they have "
                  "caught up\n";
  return ExitCode::kDone;
}

}  // namespace

void PrintMasters(const v1::ListMastersResponse& masters, Output& output) {
  if (output.json) {
    Json list = Json::array();
    for (const v1::MasterState& master : masters.masters()) list.push_back(ToJson(masters, master));
    output.out << ToPrettyText(Json{{"incarnation", masters.incarnation()},
                                    {"generation", masters.generation()},
                                    {"leader_changes_last_hour", masters.leader_changes()},
                                    {"masters", list}})
               << "\n";
    return;
  }
  if (masters.self() == 0) {
    output.out << "This cluster has one standalone master. To add more, run 'appendfs admin "
                  "masters add'\n";
    return;
  }
  Table table("rllrrrll");
  table.Add({"ID", "ADDRESS", "ROLE", "BEHIND", "LAST CONTACT", "SYNC", "VERSION", "DISK"});
  for (const v1::MasterState& master : masters.masters())
    table.Add({StrCat(master.member().member_id()), master.member().address(),
               RoleOf(masters, master), StrCat(master.behind()),
               DurationToString(master.silent_ms()),
               master.sync_us() == 0
                   ? "-"
                   : absl::StrFormat("%.1fms", static_cast<double>(master.sync_us()) / 1000),
               master.program_version(), master.disk_full() ? "full" : ""});
  output.out << table.Render();
}

void AddMasterVerbs(CLI::App& admin, Context& context) {
  CLI::App* const masters =
      admin.add_subcommand("masters", "List, add or remove masters, or transfer leadership");
  masters->fallthrough();
  masters->require_subcommand(0, 1);
  masters->callback([masters, &context] {
    if (!masters->get_subcommands().empty()) return;
    context.action = [&context] {
      return RunAdminCommand(
          context,
          [&](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
            APPENDFS_ASSIGN_OR_RETURN(const auto list, ListMasters(master));
            PrintMasters(list, output);
            return ExitCode::kDone;
          });
    };
  });
  const auto address = std::make_shared<std::string>();
  const auto add = [&](const char* verb, const char* help, auto run) {
    return AddVerb(*masters, context, verb, help, [&context, address, run] {
      return RunMutatingCommand(context, [&](const MasterAdminClient& master, Output& output) {
        return run(master, *address, output);
      });
    });
  };
  add("add", "Enable replication on a standalone master, and print the command for new masters",
      [](const MasterAdminClient& master, const std::string&, Output& output) {
        return EnableReplication(master, output);
      });
  const auto is_confirmed = std::make_shared<bool>(false);
  CLI::App* const remove =
      add("remove", "Remove a master permanently and revoke its identity",
          [is_confirmed](const MasterAdminClient& master, const std::string& name, Output& output) {
            return Remove(master, name, *is_confirmed, output);
          });
  remove->add_flag("-y,--yes", *is_confirmed, "Do not ask before going from three masters to two");
  remove->add_option("ADDRESS", *address, "Address of the master, from 'appendfs admin masters'")
      ->required();
  add("lead", "Transfer leadership to another master", TransferLeadership)
      ->add_option("ADDRESS", *address, "The new leader (default: the most up-to-date follower)");
}

}  // namespace appendfs::cli
