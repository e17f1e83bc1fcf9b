#include "cli/admin/repeated_join.h"

#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "cli/mounts/local_mounts.h"
#include "client/rpc/load_credentials.h"
#include "common/link/join.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// A valid record at the leader does not show that the saved key and CA are still accepted.
absl::StatusOr<bool> IsAccepted(const ClientOptions& options) {
  const absl::Status connected = Client::Connect(options).status();
  if (HasReason(connected, v1::ACCESS_DENIED) || HasReason(connected, v1::WRONG_CLUSTER))
    return false;
  APPENDFS_RETURN_IF_ERROR(connected);
  return true;
}

// Returns the mount point of a mount that reloads this identity file, or an empty string.
absl::StatusOr<std::string> FindMountUsing(const std::string& file, const std::string& cluster) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountReport> mounts, ReportMounts(kDaemonTimeout));
  for (const MountReport& one : mounts) {
    std::error_code missing;
    if (one.stats && one.stats->cluster_uuid() == cluster &&
        (one.stats->identity() == file ||
         std::filesystem::equivalent(one.stats->identity(), file, missing)))
      return one.mount.mountpoint;
  }
  return std::string();
}

// Returns true for the names that the leader gives to later hosts called `name`.
bool IsNumbered(std::string_view identity, const std::string& name) {
  int number = 0;
  return identity.starts_with(name + "-") &&
         absl::SimpleAtoi(ToAbsl(identity.substr(name.size() + 1)), &number);
}

}  // namespace

absl::StatusOr<JoinPlan> PlanJoin(const JoinToken& token, const std::string& name, bool replaces,
                                  ClientOptions options) {
  JoinPlan plan{.name = name};
  // Without a file, each role has a place of its own. A join also repairs a damaged file.
  if (options.identity.empty() && !IsMountRole(InvitedRole(token))) return plan;
  std::optional<StoredIdentity> saved =
      FindOwnIdentity(token.masters, options.identity, v1::ROLE_MOUNT).value_or(std::nullopt);
  if (!saved || !IsMountRole(saved->identity->subject().role)) return plan;
  const Subject subject = saved->identity->subject();
  APPENDFS_ASSIGN_OR_RETURN(plan.mount_point,
                            FindMountUsing(options.identity, subject.cluster_uuid));
  if (replaces) return plan;
  APPENDFS_ASSIGN_OR_RETURN(const v1::JoinAnswer::Change change,
                            PreviewJoin(token, name, subject.number, options.timeout));
  options.master = token.masters;
  options.connect_timeout = options.timeout;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_accepted, IsAccepted(options));
  // After a restore or a CA rotation, hosts of one name must not swap their directories.
  if (!is_accepted && IsNumbered(subject.name, name)) plan.name = subject.name;
  if (is_accepted && change == v1::JoinAnswer::NOTHING) plan.kept = std::move(saved);
  if (!is_accepted || change != v1::JoinAnswer::LOSS || plan.mount_point.empty()) return plan;
  return MakeError(
      v1::ENTRY_EXISTS,
      StrCat("the mount ", plan.mount_point, " uses the identity ", subject.name,
             ", and this token gives other or less access, so it was not used: run "
             "'appendfs umount --wait 5m ",
             plan.mount_point, "' first, or save the new identity with --identity FILE"));
}

}  // namespace appendfs::cli
