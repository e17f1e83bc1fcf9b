#pragma once

#include <string_view>

#include "cli/support/context.h"
#include "proto/admin.pb.h"
#include "proto/backup.pb.h"
#include "proto/events.pb.h"
#include "proto/masters.pb.h"
#include "proto/pressure.pb.h"
#include "proto/retention.pb.h"
#include "proto/security.pb.h"
#include "proto/sessions.pb.h"

namespace appendfs::cli {

// Adds `join`, which enrolls this user or host in a closed cluster with a join token from standard
// input.
void AddJoinVerb(CLI::App& app, Context& context);

// Adds `cluster-name add`, `list` and `remove`, which manage the aliases that --cluster accepts.
void AddClusterNameVerbs(CLI::App& app, Context& context);

// Adds `appendfs admin` and its subcommands. Each group of subcommands has its own file.
void AddAdminVerbs(CLI::App& app, Context& context);

void AddStatusVerbs(CLI::App& admin, Context& context);  // Adds `admin servers` and `admin status`.
void AddFileVerbs(CLI::App& admin, Context& context);  // Adds `admin file` and `admin force-seal`.
void AddEventVerbs(CLI::App& admin, Context& context);
void AddPressureVerbs(CLI::App& admin, Context& context);  // Adds `admin pressure` and `admin top`.
void AddMasterVerbs(CLI::App& admin, Context& context);
// Adds `admin drain`, `admin forget`, `admin maintenance` and `admin disks`.
void AddServerVerbs(CLI::App& admin, Context& context);
void AddInviteVerbs(CLI::App& admin, Context& context);
void AddIdentityVerbs(CLI::App& admin, Context& context);
void AddCloseVerb(CLI::App& admin, Context& context);
void AddAuthorityVerb(CLI::App& admin, Context& context);
// Adds `admin balance`, `admin repair` and `admin safe-mode`.
void AddPlacementVerbs(CLI::App& admin, Context& context);
void AddScrubVerbs(CLI::App& admin, Context& context);
void AddSettingVerbs(CLI::App& admin, Context& context);  // adds `admin config`
void AddSessionVerbs(CLI::App& admin, Context& context);
void AddTraceVerbs(CLI::App& admin, Context& context);
void AddFsckVerbs(CLI::App& admin, Context& context);
void AddBackupVerbs(CLI::App& admin, Context& context);
void AddRestoredVerb(CLI::App& admin, Context& context);
void AddQuarantineVerb(CLI::App& admin, Context& context);

void PrintInvitations(const v1::ListInvitationsResponse& invitations, Output& output);
void PrintIdentities(const v1::ListIdentitiesResponse& identities, bool open_only, Output& output);
void PrintAuthority(const v1::GetAuthorityResponse& answer, Output& output);
void PrintRevoked(const v1::EndIdentityResponse& answer, Output& output);
void PrintMasters(const v1::ListMastersResponse& masters, Output& output);
void PrintSessions(const v1::ListSessionsResponse& sessions, Output& output);
void PrintEndedSpool(const v1::EndSpoolResponse& answer, Output& output);
void PrintServers(const v1::ListServersResponse& servers, Output& output);
// Prints a file's chunks, replicas and retention state.
void PrintFile(const std::string& path, const v1::GetFileResponse& file,
               const v1::FileRetention& retention, Output& output);
void PrintForcedSeal(const v1::ForceSealResponse& seal, Output& output);
void PrintEvents(const v1::ListEventsResponse& events, Output& output);
void PrintTop(v1::GetClusterPressureResponse cluster, Output& output);
void PrintPressure(const v1::GetClusterPressureResponse& cluster, Output& output);
// Prints the status, with a suggested command for each problem. For `typed`, see `ProblemsOf`.
void PrintStatus(const v1::GetStatusResponse& status, Output& output, std::string_view typed = "");
void PrintBackup(const std::string& path, const v1::BackupTotals& backup, Output& output);
void PrintUnknown(const v1::ListUnknownResponse& unknown, Output& output);

}  // namespace appendfs::cli
