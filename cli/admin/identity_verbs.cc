// `appendfs admin identities`: lists, changes and revokes the identities of a closed cluster.
#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "cli/admin/exports.h"
#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/run_command.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

std::string_view StateOf(const v1::IdentityInfo& identity) {
  if (identity.ended()) return "ended";
  return identity.connected() ? "connected" : "away";
}

std::string_view HostStateName(v1::HostState state) {
  switch (state) {
    case v1::HOST_RUNNING: return "running";
    case v1::HOST_STOPPED: return "stopped";
    case v1::HOST_SILENT: return "silent";
    case v1::HOST_RETIRED: return "retired";
    default: return "";
  }
}

Json ToJson(const v1::IdentityInfo& identity) {
  Json json{{"number", identity.number()},
            {"role", RoleName(identity.role())},
            {"name", identity.name()},
            {"state", StateOf(identity)},
            {"joined", IsoTime(identity.joined_ns())},
            {"invited_by", identity.invited_by()}};
  if (identity.host_state() != v1::HOST_STATE_UNSPECIFIED)
    json["host_state"] = HostStateName(identity.host_state());
  AddExport(json, identity.role(), identity.path(), identity.export_());
  return json;
}

// Builds a request for the identity that the user gave by name or by number.
template <class Request>
Request RequestFor(const std::string& name_or_number) {
  Request request;
  uint64_t number = 0;
  if (absl::SimpleAtoi(name_or_number, &number))
    request.set_number(number);
  else
    request.set_name(name_or_number);
  return request;
}

// Continues after a name that cannot be revoked, as rm(1) does.
absl::StatusOr<ExitCode> RevokeIdentities(const MasterAdminClient& master,
                                          const std::vector<std::string>& names_or_numbers,
                                          const Context& context, Output& output) {
  ExitCode code = ExitCode::kDone;
  for (const std::string& name_or_number : names_or_numbers) {
    const auto request = RequestFor<v1::EndIdentityRequest>(name_or_number);
    const absl::StatusOr<v1::EndIdentityResponse> answer = master.Call(request);
    if (IsTransient(answer.status())) return answer.status();
    if (!answer.ok()) {
      code = context.Report(answer.status());
      continue;
    }
    PrintRevoked(*answer, output);
    // A name may stand for a host, which is not locked out while it has another identity.
    const bool may_have_access = !request.name().empty() && !answer->same_name().empty();
    if (code == ExitCode::kDone && (may_have_access || !answer->unconfirmed().empty()))
      code = ExitCode::kUnhealthy;
  }
  return code;
}

void PrintGuest(const v1::IdentityInfo& guest, Output& output) {
  if (output.json) {
    output.out << ToPrettyText(ToJson(guest)) << "\n";
    return;
  }
  GuestTable table("rl", {"N", "NAME"}, true);
  table.Add(guest, {StrCat(guest.number()), guest.name()});
  output.out << table.Render();
}

struct ExportChange {
  std::string name_or_number;
  std::optional<std::string> rights, owner;
};

absl::StatusOr<v1::ChangeExportRequest> ToChangeRequest(const ExportChange& change) {
  if (!change.rights && !change.owner)
    return MakeError(v1::INVALID, "nothing to change: give --rights, --owner, or both");
  auto request = RequestFor<v1::ChangeExportRequest>(change.name_or_number);
  if (change.rights) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::Rights rights, ParseRights(*change.rights));
    request.set_rights(rights);
  }
  if (change.owner == "none") {
    request.set_no_owner(true);
  } else if (change.owner) {
    APPENDFS_ASSIGN_OR_RETURN(*request.mutable_owner(), ParseOwner(*change.owner));
  }
  return request;
}

void AddChange(CLI::App& identities, Context& context) {
  auto change = std::make_shared<ExportChange>();
  CLI::App* verb =
      AddVerb(identities, context, "change",
              "Change the rights or owner of a guest (restricted client), with immediate effect",
              [&context, change] {
                const absl::StatusOr<v1::ChangeExportRequest> request = ToChangeRequest(*change);
                if (!request.ok()) return context.Report(request.status());
                return RunMutatingCommand(context,
                                          [&request](const MasterAdminClient& master,
                                                     Output& output) -> absl::StatusOr<ExitCode> {
                                            APPENDFS_ASSIGN_OR_RETURN(const auto changed,
                                                                      master.Call(*request));
                                            PrintGuest(changed.identity(), output);
                                            return ExitCode::kDone;
                                          });
              });
  verb->add_option("NAME|N", change->name_or_number,
                   "Name or number of the identity, from 'admin identities'")
      ->required();
  verb->add_option("--rights", change->rights, "Access level in the guest's directory")
      ->check(CLI::IsMember({"read", "append", "write"}));
  verb->add_option("--owner", change->owner,
                   "Map all users of the guest to this UID:GID, or 'none' to keep their own IDs");
}

void PrintOpen(const v1::ListIdentitiesResponse& all, Output& output) {
  if (all.open().empty()) {
    output.out << "no unauthenticated connections"
               << (all.refuses_open() ? "; the cluster requires authentication\n" : "\n");
    return;
  }
  Table table("lll");
  table.Add({"ROLE", "CLIENT", "STATUS"});
  for (const v1::OpenConnection& one : all.open())
    table.Add({std::string(RoleName(one.role())), PrintableName(one.description()),
               one.obstacle().empty() ? "can join automatically" : one.obstacle()});
  output.out << table.Render();
}

}  // namespace

void PrintIdentities(const v1::ListIdentitiesResponse& identities, bool open_only, Output& output) {
  if (output.json) {
    Json json{{"refuses_open", identities.refuses_open()},
              {"identities", Json::array()},
              {"open", Json::array()}};
    for (const v1::IdentityInfo& one : identities.identities())
      if (!open_only) json["identities"].push_back(ToJson(one));
    for (const v1::OpenConnection& one : identities.open())
      json["open"].push_back({{"role", RoleName(one.role())},
                              {"description", one.description()},
                              {"obstacle", one.obstacle()}});
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  if (open_only) return PrintOpen(identities, output);
  if (!identities.identities().empty()) {
    GuestTable table("rllllll", {"N", "ROLE", "NAME", "STATE", "JOINED", "INVITED BY", "HOST"},
                     HasGuests(identities.identities()));
    for (const v1::IdentityInfo& one : identities.identities())
      table.Add(one,
                {StrCat(one.number()), std::string(RoleName(one.role())), one.name(),
                 std::string(StateOf(one)), LocalTime(one.joined_ns()),
                 PrintableName(one.invited_by()), std::string(HostStateName(one.host_state()))});
    output.out << table.Render();
  }
  if (identities.refuses_open()) return;
  output.out << "This cluster is open: clients and servers need no identity";
  if (!identities.open().empty())
    output.out << ", and "
               << Counted(static_cast<uint64_t>(identities.open_size()), "program has",
                          "programs have")
               << " none";
  output.out << ".\nTo require authentication, run 'appendfs admin close'\n";
}

void PrintRevoked(const v1::EndIdentityResponse& answer, Output& output) {
  const v1::IdentityInfo& ended = answer.identity();
  if (output.json) {
    Json json = ToJson(ended);
    json["unconfirmed"] =
        std::vector<std::string>(answer.unconfirmed().begin(), answer.unconfirmed().end());
    json["invited"] = Json::array();
    for (const v1::IdentityInfo& one : answer.invited()) json["invited"].push_back(ToJson(one));
    json["same_name"] = Json::array();
    for (const v1::IdentityInfo& one : answer.same_name()) json["same_name"].push_back(ToJson(one));
    json["same_name_count"] = answer.same_name_count();
    json["was_last_operator"] = answer.was_last_operator();
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << RoleName(ended.role()) << " " << ended.name()
             << (answer.same_name().empty() ? " is revoked and can no longer connect\n"
                                            : " is revoked, but its host may still have access\n");
  for (const v1::IdentityInfo& one : answer.same_name())
    output.out << RoleName(one.role()) << " " << one.name() << " (" << StateOf(one)
               << ") joined under the same name on " << LocalTime(one.joined_ns())
               << " and remains valid: revoke it with 'appendfs admin identities rm "
               << one.number() << "'\n";
  if (const int64_t more = int64_t{answer.same_name_count()} - answer.same_name_size(); more > 0)
    output.out << "and " << more << " more: 'appendfs admin identities' lists them\n";
  for (const std::string& server : answer.unconfirmed())
    output.out << server << " has not received the revocation yet: block " << ended.name()
               << " from it with a firewall\n";
  for (const v1::IdentityInfo& one : answer.invited())
    output.out << RoleName(one.role()) << " " << one.name() << " was invited by " << ended.name()
               << " and remains valid: revoke it with 'appendfs admin identities rm "
               << one.number() << "'\n";
  if (answer.was_last_operator())
    output.out << "No operator is left. To invite one, run 'appendfs admin --local invite "
                  "operator' as root on the leader's machine\n";
}

void AddIdentityVerbs(CLI::App& admin, Context& context) {
  CLI::App* const identities = admin.add_subcommand(
      "identities", "List, change or revoke the identities of clients and servers");
  identities->fallthrough();
  identities->require_subcommand(0, 1);
  auto open_only = std::make_shared<bool>(false);
  identities->add_flag("--open", *open_only, "List unauthenticated connections instead");
  identities->callback([identities, open_only, &context] {
    if (!identities->get_subcommands().empty()) return;
    context.action = [&context, open_only] {
      return RunAdminCommand(
          context,
          [open_only](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
            APPENDFS_ASSIGN_OR_RETURN(const auto all, master.Call(v1::ListIdentitiesRequest()));
            PrintIdentities(all, *open_only, output);
            return ExitCode::kDone;
          });
    };
  });
  auto names = std::make_shared<std::vector<std::string>>();
  AddVerb(*identities, context, "rm", "Revoke identities permanently",
          [&context, names] {
            return RunMutatingCommand(context,
                                      [&](const MasterAdminClient& master, Output& output) {
                                        return RevokeIdentities(master, *names, context, output);
                                      });
          })
      ->add_option("NAME|N", *names, "Names or numbers of identities, from 'admin identities'")
      ->required();
  AddChange(*identities, context);
}

}  // namespace appendfs::cli
