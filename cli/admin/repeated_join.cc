#include "cli/admin/repeated_join.h"

#include <filesystem>
#include <utility>
#include <vector>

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

}  // namespace

absl::StatusOr<std::optional<StoredIdentity>> FindServingIdentity(const JoinToken& token,
                                                                  const std::string& name,
                                                                  ClientOptions options) {
  // Without a file, each role has a place of its own. A join also repairs a damaged file.
  if (options.identity.empty() && !IsMountRole(InvitedRole(token))) return std::nullopt;
  std::optional<StoredIdentity> saved =
      FindOwnIdentity(token.masters, options.identity, v1::ROLE_MOUNT).value_or(std::nullopt);
  if (!saved || !IsMountRole(saved->identity->subject().role)) return std::nullopt;
  const Subject subject = saved->identity->subject();
  APPENDFS_ASSIGN_OR_RETURN(const v1::JoinAnswer::Change change,
                            PreviewJoin(token, name, subject.number, options.timeout));
  if (change != v1::JoinAnswer::NOTHING && change != v1::JoinAnswer::LOSS) return std::nullopt;
  options.master = token.masters;
  options.connect_timeout = options.timeout;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_accepted, IsAccepted(options));
  if (!is_accepted) return std::nullopt;
  if (change == v1::JoinAnswer::NOTHING) return saved;
  APPENDFS_ASSIGN_OR_RETURN(const std::string mount,
                            FindMountUsing(options.identity, subject.cluster_uuid));
  if (mount.empty()) return std::nullopt;
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat("the mount ", mount, " uses the identity ", subject.name,
                          ", and this token gives other or less access, so it was not used: save "
                          "the new identity with --identity FILE, or give --replace"));
}

}  // namespace appendfs::cli
