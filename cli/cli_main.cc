#include "cli/cli_main.h"

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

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
#include "cli/support/standard_output.h"
#include "common/config/program.h"

namespace appendfs {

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
      ->envname(cli::kClusterVariable);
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
  cli::AddExpireVerb(program.app(), context);
  cli::AddCompressVerb(program.app(), context);
  cli::AddMountVerbs(program.app(), context);
  cli::AddSpoolVerbs(program.app(), context);
  cli::AddConsoleVerb(program.app(), context);
  cli::AddJoinVerb(program.app(), context);
  cli::AddAdminVerbs(program.app(), context);
  cli::AddArchiveVerbs(program.app(), context);
  cli::AddClusterVerbs(program.app(), context);
  cli::AddClusterNameVerbs(program.app(), context);
  const std::vector<std::string> arguments =
      cli::WithLineCountAsOption(std::vector<std::string>(argv + 1, argv + argc));
  program.SetUsageErrorHandler([&](const std::string& why) {
    // Parsing may have failed before it reached --json.
    context.json |= std::ranges::find(arguments, "--json") != arguments.end();
    context.Report(MakeError(v1::INVALID, why));
  });
  int code = program.Parse(arguments);
  cli::SignalCleanup::RemoveOnSignals(
      [&context](const absl::Status& left) { context.Report(left); });
  if (code < 0) {
    const absl::Status chosen = cli::ChooseCluster(program.app(), arguments, context);
    code = static_cast<int>(chosen.ok() ? context.action() : context.Report(chosen));
  }
  const cli::ExitCode printed = context.Report(output.Finish());
  return code != 0 ? code : static_cast<int>(printed);
}

}  // namespace appendfs
