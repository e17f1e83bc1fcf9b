// `appendfs admin authority`: shows or rotates the certificate authority (CA) of a closed cluster.
#include <CLI/CLI.hpp>

#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/run_command.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

using Answer = v1::GetAuthorityResponse;

std::string_view StepName(Answer::Step step) {
  switch (step) {
    case Answer::INTRODUCED: return "introduced";
    case Answer::SIGNS: return "signs";
    default: return "in-use";
  }
}

Json ToJson(const Answer& answer) {
  Json json{{"step", StepName(answer.step())},
            {"authority", answer.hash()},
            {"next", answer.next_hash()},
            {"done", answer.done()},
            {"waits_for", Json::array()}};
  for (const v1::IdentityInfo& one : answer.waits_for())
    json["waits_for"].push_back({{"number", one.number()},
                                 {"role", RoleName(one.role())},
                                 {"name", one.name()},
                                 {"connected", one.connected()}});
  return json;
}

}  // namespace

void PrintAuthority(const Answer& answer, Output& output) {
  if (output.json) {
    output.out << ToPrettyText(ToJson(answer)) << "\n";
    return;
  }
  output.out << "Certificate authority (CA): " << answer.hash() << "\n";
  if (answer.step() == Answer::IN_USE) return;
  output.out << (answer.step() == Answer::INTRODUCED
                     ? "CA rotation in progress, distributing the new CA: "
                     : "CA rotation in progress, issuing new certificates: ")
             << Counted(answer.done(), "identity", "identities") << " done";
  if (answer.waits_for().empty()) {
    output.out << "\n";
    return;
  }
  output.out << ", waiting for:\n";
  Table table("rlll");
  bool any_disconnected = false, any_master_disconnected = false;
  for (const v1::IdentityInfo& one : answer.waits_for()) {
    table.Add({StrCat(one.number()), std::string(RoleName(one.role())), one.name(),
               one.connected() ? "connected" : "disconnected"});
    any_disconnected |= !one.connected();
    any_master_disconnected |= !one.connected() && one.role() == v1::ROLE_MASTER;
  }
  output.out << table.Render();
  if (any_disconnected)
    output.out << "Disconnected identities are updated when they reconnect, operators with their "
                  "next command, unless the CA was replaced with --leaked. To finish without them, "
                  "run 'appendfs admin authority replace "
                  "--yes'; they must then join again\n";
  if (any_master_disconnected)
    output.out << "If a master is permanently lost, remove it with 'appendfs admin masters "
                  "remove'\n";
}

void AddAuthorityVerb(CLI::App& admin, Context& context) {
  CLI::App* const authority =
      admin.add_subcommand("authority", "Show or rotate the cluster's certificate authority (CA)");
  authority->fallthrough();
  authority->require_subcommand(0, 1);
  authority->callback([authority, &context] {
    if (!authority->get_subcommands().empty()) return;
    context.action = [&context] {
      return RunAdminCommand(
          context, [](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
            APPENDFS_ASSIGN_OR_RETURN(const auto answer, master.Call(v1::GetAuthorityRequest()));
            PrintAuthority(answer, output);
            return ExitCode::kDone;
          });
    };
  });
  auto leaked = std::make_shared<bool>(false), force = std::make_shared<bool>(false);
  CLI::App* replace = AddVerb(
      *authority, context, "replace", "Rotate the CA without downtime", [&context, leaked, force] {
        return RunMutatingCommand(
            context,
            [&](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::ReplaceAuthorityRequest request;
              request.set_leaked(*leaked);
              request.set_although(*force);
              APPENDFS_ASSIGN_OR_RETURN(const auto answer, master.Call(request));
              PrintAuthority(answer, output);
              return ExitCode::kDone;
            });
      });
  replace->add_flag("--leaked", *leaked,
                    "The CA key may be compromised: stop trusting it now; disconnected clients and "
                    "servers must join again");
  replace->add_flag("--yes", *force,
                    "Finish a running rotation without waiting for disconnected clients and "
                    "servers; they must join again");
}

}  // namespace appendfs::cli
