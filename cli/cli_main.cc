#include "cli/cli_main.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <initializer_list>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_replace.h"
#include "cli/admin/archive_verbs.h"
#include "cli/admin/verbs.h"
#include "cli/cluster/verbs.h"
#include "cli/console/verbs.h"
#include "cli/copy/signal_cleanup.h"
#include "cli/copy/verbs.h"
#include "cli/files/verbs.h"
#include "cli/mounts/verbs.h"
#include "cli/policy/verbs.h"
#include "cli/support/cluster_choice.h"
#include "cli/support/context.h"
#include "cli/support/host_paths.h"
#include "cli/support/mounted_paths.h"
#include "cli/support/standard_output.h"
#include "common/config/program.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Lists the named subcommands under a heading of their own in the output of --help.
void GroupSubcommands(CLI::App& app, std::string_view topic,
                      std::initializer_list<const char*> names) {
  for (const char* name : names) app.get_subcommand(name)->group(StrCat("Subcommands for ", topic));
}

void GroupAllSubcommands(CLI::App& app) {
  GroupSubcommands(app, "files",
                   {"ls", "stat", "df", "du", "put", "get", "getrange", "cat", "append", "tail",
                    "grep", "rm", "mv", "mkdir"});
  GroupSubcommands(app, "the rules of directories",
                   {"trash", "quota", "retain", "seal", "rotate", "expire", "compress", "archive"});
  GroupSubcommands(
      app, "this machine's mounts",
      {"mounts", "mount-stats", "abort", "mount-restart", "umount", "spool", "copy-journal"});
  GroupSubcommands(app, "clusters", {"console", "join", "admin", "cluster", "cluster-name"});
  CLI::App& admin = *app.get_subcommand("admin");
  GroupSubcommands(
      admin, "monitoring",
      {"status", "servers", "disks", "sessions", "events", "pressure", "top", "trace"});
  GroupSubcommands(admin, "checking and recovering data",
                   {"file", "fsck", "scrub", "force-seal", "backup", "restored", "quarantine"});
  GroupSubcommands(
      admin, "servers and settings",
      {"masters", "drain", "forget", "maintenance", "balance", "repair", "safe-mode", "config"});
  GroupSubcommands(admin, "authentication",
                   {"invite", "invites", "identities", "close", "authority"});
}

}  // namespace

int CliMain(int argc, char** argv) {
  std::ios::sync_with_stdio(false);
  cli::StandardOutput output;
  Program program(
      "appendfs",
      "Access files in an AppendFS cluster, administer it, or run a test cluster on this machine",
      ProgramKind::kTool);
  cli::Context context;
  program.Add("--master", context.master,
              "Address of the master as HOST:PORT; separate several with commas");
  program
      .Add("--cluster", context.cluster,
           "Cluster alias to use instead of --master; see 'appendfs cluster-name'")
      .Variable(cli::kClusterVariable);
  program.Add("--identity", context.identity,
              "Identity file (TLS key and certificate) for a closed cluster, or 'none' (default: "
              "the one saved by 'appendfs join')");
  program.Add("--timeout", context.timeout, "Timeout for each request, such as 30s, 500ms or 2m");
  program.AddFlag("--json", context.json, "Print JSON");
  program.app().require_subcommand(1);
  cli::AddListVerbs(program.app(), context);
  cli::AddUsageVerb(program.app(), context);
  cli::AddTransferVerbs(program.app(), context);
  cli::AddPrintVerbs(program.app(), context);
  cli::AddAppendVerb(program.app(), context);
  cli::AddTailVerb(program.app(), context);
  cli::AddGrepVerb(program.app(), context);
  cli::AddNameVerbs(program.app(), context);
  cli::AddTrashVerbs(program.app(), context);
  cli::AddQuotaVerbs(program.app(), context);
  cli::AddRetentionVerbs(program.app(), context);
  cli::AddRotateVerb(program.app(), context);
  cli::AddExpireVerb(program.app(), context);
  cli::AddCompressVerb(program.app(), context);
  cli::AddMountVerbs(program.app(), context);
  cli::AddSpoolVerbs(program.app(), context);
  cli::AddJournalVerb(program.app(), context);
  cli::AddConsoleVerb(program.app(), context);
  cli::AddJoinVerb(program.app(), context);
  cli::AddAdminVerbs(program.app(), context);
  cli::AddArchiveVerbs(program.app(), context);
  cli::AddClusterVerbs(program.app(), context);
  cli::AddClusterNameVerbs(program.app(), context);
  GroupAllSubcommands(program.app());
  const std::vector<std::string> arguments = cli::WithContextAsOption(
      cli::WithLineCountAsOption(std::vector<std::string>(argv + 1, argv + argc)), program.app());
  program.SetUsageErrorHandler([&](const std::string& why) {
    // Parsing may have failed before it reached --json.
    context.json |= std::ranges::find(arguments, "--json") != arguments.end();
    // Other products call the deletion of old logs "retention".
    context.Report(MakeError(
        v1::INVALID, absl::StrReplaceAll(why, {{"did you mean 'retain'?",
                                                "did you mean 'expire', which deletes old files, "
                                                "or 'retain', which forbids deleting them?"}})));
  });
  int code = program.Parse(arguments);
  cli::SignalCleanup::RemoveOnSignals(
      [&context](const absl::Status& left) { context.Report(left); });
  if (code < 0) {
    absl::Status valid = cli::ChooseCluster(program.app(), arguments, context);
    if (valid.ok()) valid = cli::CheckPathsAreUnambiguous(context);
    if (valid.ok()) cli::ConvertToHostPaths(context);
    code = static_cast<int>(valid.ok() ? context.action() : context.Report(valid));
  }
  const cli::ExitCode printed = context.Report(output.Finish());
  return code != 0 ? code : static_cast<int>(printed);
}

}  // namespace appendfs
