#include "common/security/access.h"

#include <algorithm>
#include <string>

#include "common/str_cat.h"

namespace appendfs {
namespace {

using Roles = unsigned;  // a set of roles, with one bit per role

constexpr Roles kMaster = 1 << v1::ROLE_MASTER;
constexpr Roles kServer = 1 << v1::ROLE_SERVER;
constexpr Roles kMount = 1 << v1::ROLE_MOUNT;
constexpr Roles kOperator = 1 << v1::ROLE_OPERATOR;
constexpr Roles kViewer = 1 << v1::ROLE_VIEWER;
// A guest's access to individual files is checked elsewhere: at the master
// (master/calls/call_authorizer.h), and by grants at the chunkservers (common/security/grant.h).
constexpr Roles kGuest = 1 << v1::ROLE_GUEST;
constexpr Roles kInspector = kOperator | kViewer;  // roles that may inspect the cluster
constexpr Roles kUser = kMount | kOperator;        // roles that may access files
constexpr Roles kAnyRole = kMaster | kServer | kMount | kGuest | kOperator | kViewer;
constexpr Roles kNoRole = 0;
// Not a role: marks methods that need an audit record.
constexpr Roles kAudited = 1u << 31;
constexpr Roles kAuditedOperator = kOperator | kAudited;
// For calls that only read unless the request asks for a change. Changes need an operator
// (MayChange).
constexpr Roles kAuditedInspector = kInspector | kAudited;

constexpr v1::Role kAllRoles[] = {v1::ROLE_MASTER, v1::ROLE_SERVER,   v1::ROLE_MOUNT,
                                  v1::ROLE_GUEST,  v1::ROLE_OPERATOR, v1::ROLE_VIEWER};

struct Method {
  std::string_view name;
  Roles roles;
};

constexpr std::string_view kOurs = "/appendfs.v1.";
// The roles that may call each gRPC method, sorted by name. The prefix "/appendfs.v1." is omitted.
constexpr Method kMethods[] = {
    {"/grpc.health.v1.Health/Check", kAnyRole},
    {"/grpc.health.v1.Health/Watch", kAnyRole},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", kInspector},
    {"Admin/ForceSeal", kAuditedOperator},
    {"Admin/GetFile", kInspector},
    {"Admin/GetStatus", kInspector},
    {"Admin/ListQuarantine", kInspector},
    {"Admin/ListServers", kInspector},
    {"Archive/AcceptArchiveLoss", kAuditedOperator},
    {"Archive/CheckArchive", kAuditedOperator},
    {"Archive/ForgetArchive", kAuditedOperator},
    {"Archive/GetArchive", kInspector},
    {"Archive/ListArchiveRules", kInspector},
    {"Archive/SetArchiveRule", kAuditedOperator},
    {"Archive/SyncArchive", kAuditedOperator},
    {"Archive/TakeOverArchive", kAuditedOperator},
    {"Archive/VerifyArchive", kAuditedOperator},
    {"ArchiveAccess/LocateChunk", kServer},
    {"ArchiveAccess/ReportFailedRead", kServer},
    {"ArchiveAccess/SignUpload", kServer},
    {"ArchiveTransfer/Transfer", kMaster},
    {"Backup/ListUnknown", kInspector},
    {"Backup/Save", kAuditedOperator},  // a backup exposes all metadata
    {"ChunkControl/Conform", kMaster},
    {"ChunkControl/CreateChunks", kMaster},
    {"ChunkControl/DeleteChunks", kMaster},
    {"ChunkControl/Fence", kMaster},
    {"ChunkControl/Greet", kMaster},
    {"ChunkControl/Inspect", kMaster | kInspector},
    {"ChunkControl/OpenChunks", kMaster},
    {"Compression/ListCompression", kMount | kInspector},
    {"Compression/SetCompression", kAuditedOperator},
    {"Console/GetPage", kInspector},
    {"Events/ListEvents", kInspector},
    {"Expiry/ListExpiry", kMount | kInspector},
    {"Expiry/SetExpiry", kAuditedOperator},
    {"FileLocks/Reclaim", kUser | kGuest},
    {"FileLocks/Set", kUser | kGuest},
    {"FileLocks/Test", kUser | kGuest},
    {"FileLocks/Withdraw", kUser | kGuest},
    {"Fleet/Balance", kAuditedInspector},
    {"Fleet/Drain", kAuditedInspector},
    {"Fleet/ForgetServer", kAuditedOperator},
    {"Fleet/Maintain", kAuditedOperator},
    {"Fleet/Repair", kAuditedInspector},
    {"Fleet/SafeMode", kAuditedInspector},
    {"Fsck/CheckTree", kInspector},
    {"Identities/ChangeExport", kAuditedOperator},
    {"Identities/CloseCluster", kAuditedOperator},
    {"Identities/EndIdentity", kAuditedOperator},
    {"Identities/GetAuthority", kInspector},
    {"Identities/Invite", kAuditedOperator},
    {"Identities/ListIdentities", kInspector},
    {"Identities/ListInvitations", kInspector},
    {"Identities/RemoveInvitation", kAuditedOperator},
    {"Identities/RenewKey", kInspector},
    {"Identities/ReplaceAuthority", kAuditedOperator},
    {"Masters/Begin", kAuditedOperator},
    {"Masters/CopyTables", kMaster},  // the tables include the CA's private key
    {"Masters/Join", kMaster | kAudited},
    {"Masters/Lead", kAuditedOperator},
    {"Masters/List", kMaster | kInspector},
    {"Masters/Remove", kAuditedOperator},
    {"MountControl/Abort", kNoRole},  // MountControl is served only on the mount's local socket.
    {"MountControl/DropBacklog", kNoRole},
    {"MountControl/GetStats", kNoRole},
    {"MountControl/ReportSpool", kNoRole},
    {"Presence/Ask", kMaster},
    {"Pressure/GetClusterPressure", kInspector},
    {"Quotas/ListQuotas", kMount | kInspector},
    {"Quotas/SetQuota", kAuditedOperator},
    {"ReplicaOwners/List", kMaster},
    {"Retention/GetRetention", kMount | kInspector},
    {"Retention/SealFile", kUser | kAudited},
    {"Retention/SetRetention", kAuditedOperator},
    {"Rotation/ListRotation", kMount | kInspector},
    {"Rotation/RotateFile", kAuditedOperator},
    {"Rotation/SetRotation", kAuditedOperator},
    {"Scrub/GetScrub", kInspector},
    {"Scrub/StartScrub", kAuditedOperator},
    {"Scrub/VerifyChunk", kInspector},
    {"ServerRegistry/Heartbeat", kServer},
    {"ServerRegistry/Register", kServer},
    {"ServerRegistry/ReportChunks", kServer},
    {"Sessions/DismissSpools", kAuditedOperator},
    {"Sessions/EndSpool", kAuditedOperator},
    {"Sessions/ListSessions", kInspector},
    {"Settings/ChangeSetting", kAuditedOperator},
    {"Settings/ListSettings", kInspector},
    {"Trace/TraceAppends", kInspector},
    {"Trash/ListTrash", kMount | kInspector},
    {"Trash/PurgeTrash", kAuditedOperator},
    {"Trash/RestoreTrash", kUser | kAudited},
    {"Trash/SetTrash", kAuditedOperator},
};
static_assert(std::ranges::is_sorted(kMethods, {}, &Method::name));

Roles RolesOf(std::string_view method) {
  if (method.starts_with(kOurs)) method.remove_prefix(kOurs.size());
  const auto* const found = std::ranges::lower_bound(kMethods, method, {}, &Method::name);
  return found != std::end(kMethods) && found->name == method ? found->roles : kNoRole;
}

Roles RolesOf(LinkKind kind) {
  switch (kind) {
    case LinkKind::kAppend: return kUser | kGuest;
    case LinkKind::kReplicate: return kServer;
    case LinkKind::kCalls:
      return kMaster | kServer | kUser | kGuest;  // all these roles need to read chunks
    case LinkKind::kMaster: return kUser | kGuest;
    case LinkKind::kLeader:
    case LinkKind::kJoin: return kAnyRole;
    case LinkKind::kConsensus:
    case LinkKind::kCommands: return kMaster;
  }
  return kNoRole;
}

std::string_view NameOf(LinkKind kind) {
  switch (kind) {
    case LinkKind::kAppend: return "append to files";
    case LinkKind::kReplicate: return "replicate appends";
    case LinkKind::kCalls: return "read chunks";
    case LinkKind::kMaster: return "access file metadata";
    case LinkKind::kLeader: return "look up the leader";
    case LinkKind::kConsensus: return "take part in Raft consensus";
    case LinkKind::kJoin: return "join";
    case LinkKind::kCommands: return "send commands to chunkservers";
  }
  return "open this kind of connection";
}

absl::Status Check(Roles needed, const Subject& caller, std::string_view what) {
  if (caller.role != v1::ROLE_UNSPECIFIED && (needed & (1u << caller.role)) != 0)
    return absl::OkStatus();
  std::string roles;
  for (const v1::Role role : kAllRoles)
    if ((needed & (1u << role)) != 0) roles += StrCat(roles.empty() ? "" : " or ", RoleName(role));
  return MakeError(
      v1::ACCESS_DENIED,
      StrCat(RoleName(caller.role), " ", caller.name, " may not ", what, ": ",
             roles.empty() ? "no role is allowed to" : StrCat("that requires the role ", roles)));
}

}  // namespace

absl::Status MayOpen(LinkKind kind, const Subject& caller) {
  return Check(RolesOf(kind), caller, NameOf(kind));
}

absl::Status MayCall(std::string_view method, const Subject& caller) {
  return Check(RolesOf(method), caller, StrCat("call ", method.substr(method.rfind('.') + 1)));
}

absl::Status MayChange(const Subject& caller) { return Check(kOperator, caller, "change this"); }

bool IsAudited(std::string_view method) { return (RolesOf(method) & kAudited) != 0; }

absl::Status ClusterClosedError() {
  return MakeError(
      v1::ACCESS_DENIED,
      "the cluster is closed (mutual TLS), and you connected without an identity: ask an operator "
      "for a join token from 'appendfs admin invite', and pass it to 'appendfs join'");
}

}  // namespace appendfs
