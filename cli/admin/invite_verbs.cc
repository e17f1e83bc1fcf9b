// `appendfs admin invite` and `invites`: manage the invitations (join tokens) of a closed cluster.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <optional>
#include <utility>

#include "cli/admin/exports.h"
#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/parse.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "client/follow/path_pattern.h"
#include "client/meta/path.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr std::string_view kVariable = "APPENDFS_JOIN=";
constexpr char kUnprivilegedUser[] = "65534:65534";

struct InviteOptions {
  std::string role, lifetime = "1h", name;
  uint32_t uses = 1;
  // The export of a guest. An omitted option has a default, but an empty value is an error.
  std::optional<std::string> directory, rights, owner, read_as;
  bool per_host = false;
  std::optional<std::string> retire_after;

  bool HasExport() const { return directory || rights || owner || read_as; }
};

// Fills in the guest's export.
absl::Status SetExport(const InviteOptions& options, v1::InviteRequest& request) {
  // The directory may not exist yet, so ".." cannot be checked, and it would widen the grant.
  if (options.directory && HasDotDot(*options.directory))
    return WithPath(*options.directory, MakeError(v1::INVALID, "write --directory without '..'"));
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(),
                            NormalizePath(options.directory.value_or("/")));
  request.set_per_host(options.per_host);
  if (const auto& text = options.retire_after) {
    APPENDFS_ASSIGN_OR_RETURN(const auto time, ParseDurationWithUnit("--retire-after", *text));
    if (time < std::chrono::seconds(1))
      return MakeError(v1::INVALID, "--retire-after must be at least 1s");
    request.set_retire_after_ms(static_cast<uint64_t>(time.count()));
  }
  v1::Export& terms = *request.mutable_export_();
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::Rights rights,
      ParseRights(options.rights.value_or(options.per_host ? "append" : "write")));
  terms.set_rights(rights);
  std::optional<std::string> owner = options.owner, read_as = options.read_as;
  // The master checks modes for every reader. An owner alone would leave that to the reader's host.
  if (rights == v1::RIGHTS_READ && !read_as)
    read_as = std::exchange(owner, std::nullopt).value_or(kUnprivilegedUser);
  if (read_as) {
    APPENDFS_ASSIGN_OR_RETURN(*terms.mutable_read_as(), ParseOwner(*read_as));
  }
  if (!owner) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(*terms.mutable_owner(), ParseOwner(*owner));
  return absl::OkStatus();
}

absl::StatusOr<v1::Role> RoleOf(const InviteOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::Role role, ParseRole(options.role));
  if (!options.HasExport()) {
    if (role != v1::ROLE_GUEST) return role;
    return MakeError(v1::INVALID,
                     "a guest needs a restriction: give --directory, --rights or --owner, or "
                     "invite a 'mount' for full access");
  }
  if (role == v1::ROLE_MOUNT || role == v1::ROLE_GUEST) return v1::ROLE_GUEST;
  return MakeError(
      v1::INVALID,
      StrCat("--directory, --rights, --owner and --read-as apply only to mounts, not to the role ",
             RoleName(role)));
}

absl::StatusOr<v1::InviteRequest> ToRequest(const InviteOptions& options) {
  v1::InviteRequest request;
  APPENDFS_ASSIGN_OR_RETURN(const v1::Role role, RoleOf(options));
  request.set_role(role);
  if (role == v1::ROLE_GUEST) APPENDFS_RETURN_IF_ERROR(SetExport(options, request));
  request.set_uses(options.uses);
  APPENDFS_ASSIGN_OR_RETURN(const auto lifetime, ParseDurationWithUnit("--for", options.lifetime));
  if (lifetime.count() <= 0)
    return MakeError(v1::INVALID, StrCat("--for ", options.lifetime,
                                         ": expected a positive duration such as 1h or 7d"));
  request.set_lasts_ms(static_cast<uint64_t>(lifetime.count()));
  if (options.name.empty()) return request;
  APPENDFS_RETURN_IF_ERROR(CheckSubjectName(options.name));
  if (options.uses > 1)
    return MakeError(v1::INVALID, "--name requires a single-use invitation: omit --name or --uses");
  request.set_name(options.name);
  return request;
}

std::string JoinInstructions(v1::Role role) {
  const bool is_server = role == v1::ROLE_SERVER || role == v1::ROLE_MASTER;
  return StrCat("run 'appendfs join", is_server ? " --start" : "",
                "' on that host with the token on standard input");
}

// Prints the invitation. Standard output gets only the token line, so that it can be piped to
// another command.
void PrintInvitation(const v1::InviteRequest& request, const v1::InviteResponse& made,
                     Output& output) {
  const v1::Role role = request.role();
  const std::string line =
      made.line().starts_with(kVariable) ? made.line() : StrCat(kVariable, made.line());
  if (output.json) {
    Json json{{"invitation", made.invitation()},
              {"role", RoleName(role)},
              {"uses", request.uses()},
              {"until", IsoTime(made.until_ns())},
              {"line", line}};
    AddExport(json, role, request.path(), request.export_());
    json["per_host"] = request.per_host();
    json["retire_after_seconds"] = request.retire_after_ms() / 1000;
    json["warning"] = made.warning();
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  output.out << line << std::endl;
  if (!made.warning().empty()) std::cerr << "appendfs: " << made.warning() << std::endl;
  if (isatty(STDERR_FILENO) == 0) return;
  std::cerr << "\nThis join token allows joining as " << RoleName(role) << ", "
            << (request.uses() == 1 ? "once" : StrCat(request.uses(), " times")) << ", until "
            << LocalTime(made.until_ns()) << ". Keep it as secret as a password. To use it,\n"
            << JoinInstructions(role) << ".\n";
}

// Refuses an invitation before it exists, and keeps its token from the other users of this machine.
absl::Status PrepareInvitation(const Context& context, const v1::InviteRequest& request) {
  if (HasWildcard(request.path())) {
    APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, context.Connect());
    APPENDFS_RETURN_IF_ERROR(CheckNewDirectory(*client, request.path()));
  }
  return MakeOutputPrivate();
}

void AddInvite(CLI::App& admin, Context& context) {
  auto options = std::make_shared<InviteOptions>();
  CLI::App* invite =
      AddVerb(admin, context, "invite",
              "Create an invitation (join token) for a new client or server", [&context, options] {
                const absl::StatusOr<v1::InviteRequest> request = ToRequest(*options);
                if (!request.ok()) return context.Report(request.status());
                if (const absl::Status ready = PrepareInvitation(context, *request); !ready.ok())
                  return context.Report(ready);
                return RunMutatingCommand(context,
                                          [&request](const MasterAdminClient& master,
                                                     Output& output) -> absl::StatusOr<ExitCode> {
                                            APPENDFS_ASSIGN_OR_RETURN(const v1::InviteResponse made,
                                                                      master.Call(*request));
                                            PrintInvitation(*request, made, output);
                                            return ExitCode::kDone;
                                          });
              });
  invite
      ->add_option("ROLE", options->role,
                   "Role of the new identity: server (chunkserver), mount (also for programs that "
                   "use the library), operator, viewer or master")
      ->required();
  invite->add_option("--uses", options->uses, "Number of times the token can be used")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  invite->add_option("--for", options->lifetime, "Time until the token expires, such as 1h or 7d")
      ->capture_default_str();
  invite->add_option("--name", options->name,
                     "Name of the new identity (default: its host name, or the name it requests)");
  CLI::Option* const directory = context.ChangesPath(
      invite->add_option("--directory", options->directory,
                         "Restrict a mount to this directory, which becomes its root"));
  CLI::Option* const per_host =
      invite
          ->add_flag("--per-host", options->per_host,
                     "Give each host its own subdirectory of --directory, named after the host")
          ->needs(directory);
  invite
      ->add_option("--retire-after", options->retire_after,
                   "Retire a host that has been stopped with nothing waiting, or dismissed, for "
                   "this long, such as 7d")
      ->needs(per_host);
  invite
      ->add_option("--rights", options->rights,
                   "Restrict a mount to read (read-only), append (also create and append) or write "
                   "(everything). Default: append with --per-host, otherwise write")
      ->check(CLI::IsMember({"read", "append", "write"}));
  invite->add_option("--owner", options->owner,
                     "Map all users of a mount to this UID:GID, like all_squash in NFS");
  invite->add_option(
      "--read-as", options->read_as,
      "With --rights read: allow only what the modes allow this UID:GID (default: 65534:65534)");
}

void AddInvites(CLI::App& admin, Context& context) {
  CLI::App* const invites =
      admin.add_subcommand("invites", "List or revoke active invitations (join tokens)");
  invites->fallthrough();
  invites->require_subcommand(0, 1);
  invites->callback([invites, &context] {
    if (!invites->get_subcommands().empty()) return;
    context.action = [&context] {
      return RunAdminCommand(
          context, [](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
            APPENDFS_ASSIGN_OR_RETURN(const auto all, master.Call(v1::ListInvitationsRequest()));
            PrintInvitations(all, output);
            return ExitCode::kDone;
          });
    };
  });
  auto number = std::make_shared<uint64_t>(0);
  AddVerb(
      *invites, context, "rm", "Revoke an invitation; identities that joined with it remain valid",
      [&context, number] {
        return RunMutatingCommand(
            context,
            [number](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
              v1::RemoveInvitationRequest request;
              request.set_number(*number);
              APPENDFS_RETURN_IF_ERROR(master.Call(request).status());
              if (output.json)
                output.out << ToText(Json{{"invitation", *number}}) << "\n";
              else
                output.out << "invitation " << *number << " is revoked\n";
              return ExitCode::kDone;
            });
      })
      ->add_option("N", *number, "Number of the invitation, from 'admin invites'")
      ->required();
}

}  // namespace

void PrintInvitations(const v1::ListInvitationsResponse& invitations, Output& output) {
  Json list = Json::array();
  GuestTable table("rlrll", {"N", "ROLE", "USES LEFT", "EXPIRES", "CREATED BY"},
                   HasGuests(invitations.invitations()));
  for (v1::Invitation one : invitations.invitations()) {
    list.push_back({{"invitation", one.number()},
                    {"role", RoleName(one.role())},
                    {"uses_left", one.uses_left()},
                    {"until", IsoTime(one.until_ns())},
                    {"made_by", one.made_by()}});
    AddExport(list.back(), one.role(), one.path(), one.export_());
    list.back()["per_host"] = one.per_host();
    list.back()["retire_after_seconds"] = one.retire_after_ms() / 1000;
    if (one.per_host()) one.set_path(StrCat(one.path(), one.path() == "/" ? "" : "/", "HOST"));
    table.Add(one,
              {StrCat(one.number()), std::string(RoleName(one.role())), StrCat(one.uses_left()),
               LocalTime(one.until_ns()), PrintableName(one.made_by())});
  }
  if (output.json)
    output.out << ToPrettyText(list) << "\n";
  else if (list.empty())
    output.out << "no active invitations; create one with 'appendfs admin invite ROLE'\n";
  else
    output.out << table.Render();
}

void AddInviteVerbs(CLI::App& admin, Context& context) {
  AddInvite(admin, context);
  AddInvites(admin, context);
}

}  // namespace appendfs::cli
