#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <vector>

#include "absl/strings/str_split.h"
#include "cli/admin/host_setup.h"
#include "cli/admin/repeated_join.h"
#include "cli/admin/verbs.h"
#include "cli/support/json.h"
#include "cli/support/read_secret.h"
#include "client/local_host.h"
#include "client/rpc/load_credentials.h"
#include "common/link/address_probe.h"
#include "common/link/join.h"
#include "common/os/unique_fd.h"
#include "common/security/saved_identities.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

struct JoinArguments {
  std::string name;
  std::string mount_point;  // empty without --mount
  bool starts_server = false;
  bool replaces = false;
  // A join token given on the command line; accepted by the parser only to be rejected with a hint.
  std::vector<std::string> typed_line;
};

struct Joined {
  StoredIdentity stored;
  std::string masters;  // the addresses that the masters advertise
  std::string file;
  std::string mount_point;  // canonical; empty without --mount
  bool is_new = true;       // false if the saved identity was kept
};

// Returns "localhost:PORT" for each master on this machine, because commands there use that address
// by default.
std::string LocalNames(const std::string& masters) {
  std::string local;
  for (absl::string_view master : absl::StrSplit(masters, ','))
    if (IsThisHost(FromAbsl(master)))
      local += StrCat(local.empty() ? "" : ",", "localhost", master.substr(master.rfind(':')));
  return local;
}

// Checks that the identity can be saved by writing a scratch file in its directory. Otherwise
// joining would use up the invitation for nothing. `file` is the value of --identity, or empty for
// the default location.
absl::Status CheckCanSave(const std::string& file, v1::Role role) {
  std::string scratch = file;
  if (file.empty()) {
    // Without a role the default identity directory is unknown, so it cannot be checked.
    if (role == v1::ROLE_UNSPECIFIED) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(scratch, SavedIdentities::OfThisUser().MakeDirectoryFor(role));
    scratch += "/identity";
  } else {
    std::error_code reported_below;
    if (std::filesystem::is_directory(file, reported_below))
      return ErrnoError("create", file, EISDIR);
    std::filesystem::create_directories(std::filesystem::path(file).parent_path(), reported_below);
  }
  const std::string display_path = scratch;
  scratch += ".XXXXXX";
  const UniqueFd created(mkostemp(scratch.data(), O_CLOEXEC));
  if (created.get() < 0) return ErrnoError("create", display_path, errno);
  unlink(scratch.c_str());
  return write(created.get(), "\n", 1) == 1 ? absl::OkStatus()
                                            : ErrnoError("write", display_path, errno);
}

absl::StatusOr<JoinToken> ReadJoinToken(const JoinArguments& arguments) {
  if (!arguments.typed_line.empty())
    return MakeError(v1::INVALID,
                     "the join token must come from standard input, because other users can read "
                     "command lines: run 'appendfs join' and paste it at the prompt");
  APPENDFS_ASSIGN_OR_RETURN(
      const std::string text,
      ReadSecretLine("Join token (the invitation printed by 'appendfs admin invite'): "));
  return ParseJoinToken(text);
}

// A new name means that the host's earlier identity may still be valid, and then keeps its
// sessions.
void WarnOfEarlierIdentity(const Context& context, const Subject& joined) {
  if (!IsMountRole(joined.role)) return;
  const std::optional<StoredIdentity> saved =
      FindIdentityInCluster(joined.cluster_uuid, context.identity, joined.role)
          .value_or(std::nullopt);
  if (!saved) return;
  const Subject& earlier = saved->identity->subject();
  if (earlier.role != joined.role || earlier.name == joined.name) return;
  context.Warn(StrCat("this host had already joined as ", earlier.name,
                      ": unless that identity was revoked, its spool is reported as silent, and "
                      "lines that were in flight may be appended twice"));
}

absl::StatusOr<Joined> JoinByInvitation(const Context& context, const JoinArguments& arguments) {
  if (!arguments.mount_point.empty() && !context.identity.empty())
    return MakeError(
        v1::INVALID,
        "--mount uses the host's saved identity: omit --identity and unset APPENDFS_IDENTITY");
  const std::string name = arguments.name.empty() ? DefaultIdentityName() : arguments.name;
  APPENDFS_RETURN_IF_ERROR(CheckSubjectName(name));
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, context.Options());
  APPENDFS_ASSIGN_OR_RETURN(JoinToken line, ReadJoinToken(arguments));
  // The token's masters may have been replaced. Only a master with its CA receives the secret.
  if (!context.typed_cluster.empty() && !options.master.starts_with("unix:") &&
      !IsAnyListening(SplitAddressList(line.masters)))
    line.masters = StrCat(options.master, ",", line.masters);
  std::string mount_point;
  if (!arguments.mount_point.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(mount_point,
                              PrepareLoggerMount(arguments.mount_point, InvitedRole(line)));
  }
  APPENDFS_ASSIGN_OR_RETURN(JoinPlan plan, PlanJoin(line, name, arguments.replaces, options));
  if (plan.kept) {
    std::string file = context.identity.empty()
                           ? SavedIdentities::OfThisUser().PathFor(plan.kept->identity->subject())
                           : context.identity;
    return Joined{*std::move(plan.kept), line.masters, std::move(file), std::move(mount_point),
                  false};
  }
  if (const absl::Status can = CheckCanSave(context.identity, InvitedRole(line)); !can.ok())
    return MakeError(ReasonOf(can), StrCat("the identity could not be saved, so the invitation "
                                           "was not used: ",
                                           can.message()));
  APPENDFS_ASSIGN_OR_RETURN(StoredIdentity stored, Join(line, plan.name, options.timeout));
  if (!plan.mount_point.empty())
    context.Warn(
        StrCat("if the new identity has another directory, ", plan.mount_point,
               " may deliver nothing until it is mounted again, and the waiting lines of its "
               "open logs go to the spool's refused/: check 'appendfs mount-stats'"));
  WarnOfEarlierIdentity(context, stored.identity->subject());
  std::string masters = stored.masters;
  AddMasters(LocalNames(masters), stored);
  if (!context.typed_cluster.empty()) AddMasters(options.master, stored);
  absl::StatusOr<std::string> file = SaveIdentityTo(stored, context.identity);
  if (!file.ok())
    return MakeError(
        ReasonOf(file.status()),
        StrCat("joined as ", stored.identity->subject().name,
               ", but the identity could not be saved, so a new invitation is needed: ",
               file.status().message()));
  return Joined{std::move(stored), std::move(masters), *std::move(file), std::move(mount_point)};
}

// Returns a hint about what the user can do after joining.
std::string NextStep(const Joined& joined) {
  const std::string& masters = joined.masters;
  switch (joined.stored.identity->subject().role) {
    case v1::ROLE_OPERATOR:
    case v1::ROLE_VIEWER: return StrCat("'appendfs --master ", masters, " admin status' works now");
    case v1::ROLE_MOUNT:
    case v1::ROLE_GUEST: return StrCat("'mount.appendfs ", masters, " DIRECTORY' works now");
    default: return "move it to identity.pem in the server's data directory";
  }
}

// Overrides the usage line, in which CLI11 would show the hidden argument as "[]".
class Usage final : public CLI::Formatter {
 public:
  std::string make_usage(const CLI::App*, std::string name) const override {
    return StrCat("Usage: ", name, " [OPTIONS] < FILE\n");
  }
};

absl::Status StartServerAndPrint(const Context& context, const JoinArguments& arguments) {
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, context.Options());
  APPENDFS_ASSIGN_OR_RETURN(const JoinToken token, ReadJoinToken(arguments));
  APPENDFS_ASSIGN_OR_RETURN(const StartedServer server, StartInvitedServer(token, options.timeout));
  if (context.json)
    std::cout << ToText({{"cluster", server.cluster_uuid}, {"unit", server.unit}}) << "\n";
  else
    std::cout << server.unit
              << " is enabled and started: 'appendfs admin status' shows when it has joined\n";
  return absl::OkStatus();
}

// A missing protection is no error, because an unprivileged container cannot set the flag.
absl::StatusOr<std::string> ProtectAndMount(const Context& context, const Joined& joined) {
  if (const absl::Status status = ProtectMountPoint(joined.mount_point); !status.ok())
    context.Warn(StrCat("while ", joined.mount_point,
                        " is not mounted, root can write logs to the local disk there (",
                        status.message(), "): see MOUNT POINT in mount.appendfs(8)"));
  APPENDFS_ASSIGN_OR_RETURN(const InstalledMount installed,
                            InstallLoggerMount(joined.stored.identity->subject().cluster_uuid,
                                               joined.masters, joined.mount_point));
  if (!installed.missing_options.empty())
    context.Warn(StrCat("the line for ", joined.mount_point, " in /etc/fstab lacks options that a ",
                        "host which logs needs: add ", installed.missing_options));
  return installed.description;
}

ExitCode JoinAndPrint(Context context, const JoinArguments& arguments) {
  context.default_master = nullptr;  // the token names the cluster
  if (arguments.starts_server) {
    const absl::Status started = StartServerAndPrint(context, arguments);
    return started.ok() ? ExitCode::kDone : context.Report(started);
  }
  const absl::StatusOr<Joined> joined = JoinByInvitation(context, arguments);
  if (!joined.ok()) return context.Report(joined.status());
  const absl::StatusOr<std::string> outcome =
      joined->mount_point.empty() ? NextStep(*joined) : ProtectAndMount(context, *joined);
  if (!outcome.ok()) return context.Report(outcome.status());
  const Subject& subject = joined->stored.identity->subject();
  if (context.json)
    std::cout << ToText({{"cluster", subject.cluster_uuid},
                         {"role", RoleName(subject.role)},
                         {"name", subject.name},
                         {"masters", joined->masters},
                         {"file", joined->file},
                         {"changed", joined->is_new}})
              << "\n";
  else
    std::cout << (joined->is_new ? "joined as " : "already joined as ") << RoleName(subject.role)
              << " " << subject.name << " (" << joined->file << "): " << *outcome << "\n";
  return ExitCode::kDone;
}

}  // namespace

void AddJoinVerb(CLI::App& app, Context& context) {
  auto arguments = std::make_shared<JoinArguments>();
  CLI::App* verb =
      AddVerb(app, context, "join",
              "Join a closed cluster with an invitation (join token) from standard input",
              [&context, arguments] { return JoinAndPrint(context, *arguments); });
  verb->add_option("--name", arguments->name,
                   "Name of the new identity (default: the user or host name)");
  verb->add_option(
      "--mount", arguments->mount_point,
      "Also mount the cluster on this directory with -o logger, and add it to /etc/fstab");
  verb->add_flag("--replace", arguments->replaces,
                 "Get a new identity even if the saved one works, or a mount would lose access");
  verb->add_flag("--start", arguments->starts_server,
                 "Enable and start this machine's master or chunkserver with the token")
      ->excludes("--name", "--mount", "--replace");
  verb->add_option("LINE", arguments->typed_line)->group("");  // the empty group hides LINE
  verb->formatter(std::make_shared<Usage>());
}

}  // namespace appendfs::cli
