#include "cli/admin/verbs.h"

#include <CLI/CLI.hpp>

namespace appendfs::cli {

void AddAdminVerbs(CLI::App& app, Context& context) {
  CLI::App* admin = app.add_subcommand("admin", "Administer the cluster");
  admin->fallthrough();
  admin->require_subcommand(1);
  admin->add_flag("--local", context.local,
                  "Use the local socket of the master on this machine, which must be the leader; "
                  "root needs no identity");
  AddStatusVerbs(*admin, context);
  AddFileVerbs(*admin, context);
  AddEventVerbs(*admin, context);
  AddPressureVerbs(*admin, context);
  AddScrubVerbs(*admin, context);
  AddFsckVerbs(*admin, context);
  AddMasterVerbs(*admin, context);
  AddServerVerbs(*admin, context);
  AddInviteVerbs(*admin, context);
  AddIdentityVerbs(*admin, context);
  AddCloseVerb(*admin, context);
  AddAuthorityVerb(*admin, context);
  AddPlacementVerbs(*admin, context);
  AddBackupVerbs(*admin, context);
  AddRestoredVerb(*admin, context);
  AddQuarantineVerb(*admin, context);
  AddSettingVerbs(*admin, context);
  AddSessionVerbs(*admin, context);
  AddTraceVerbs(*admin, context);
}

}  // namespace appendfs::cli
