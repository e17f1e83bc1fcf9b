#pragma once

#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "cli/support/call_options.h"
#include "common/status.h"
#include "proto/admin.pb.h"
#include "proto/archive.pb.h"
#include "proto/backup.pb.h"
#include "proto/compression.pb.h"
#include "proto/console.pb.h"
#include "proto/events.pb.h"
#include "proto/expiry.pb.h"
#include "proto/fleet.pb.h"
#include "proto/fsck.pb.h"
#include "proto/masters.pb.h"
#include "proto/pressure.pb.h"
#include "proto/quota.pb.h"
#include "proto/retention.pb.h"
#include "proto/rotation.pb.h"
#include "proto/security.pb.h"
#include "proto/sessions.pb.h"
#include "proto/settings.pb.h"
#include "proto/trash.pb.h"

// The table of unary operator RPCs. Each row is X(gRPC service, method, request, response). The
// table is a macro so that only the source file has to include the gRPC headers.
// clang-format off
#define APPENDFS_FOR_EACH_ADMIN_RPC(X)                                                   \
  X(Admin, ListServers, ListServersRequest, ListServersResponse)                         \
  X(Admin, GetStatus, GetStatusRequest, GetStatusResponse)                               \
  X(Admin, GetFile, GetFileRequest, GetFileResponse)                                     \
  X(Admin, ForceSeal, ForceSealRequest, ForceSealResponse)                               \
  X(Admin, ListQuarantine, ListQuarantineRequest, ListQuarantineResponse)                \
  X(Fleet, Drain, DrainRequest, DrainResponse)                                           \
  X(Fleet, ForgetServer, ForgetServerRequest, ForgetServerResponse)                      \
  X(Fleet, Maintain, MaintainRequest, MaintainResponse)                                  \
  X(Fleet, Balance, BalanceRequest, BalanceResponse)                                     \
  X(Fleet, Repair, RepairRequest, RepairResponse)                                        \
  X(Fleet, SafeMode, SafeModeRequest, SafeModeResponse)                                  \
  X(Pressure, GetClusterPressure, GetClusterPressureRequest, GetClusterPressureResponse) \
  X(Events, ListEvents, ListEventsRequest, ListEventsResponse)                           \
  X(Settings, ListSettings, ListSettingsRequest, ListSettingsResponse)                   \
  X(Settings, ChangeSetting, ChangeSettingRequest, ChangeSettingResponse)                \
  X(Console, GetPage, GetPageRequest, GetPageResponse)                                   \
  X(Fsck, CheckTree, CheckTreeRequest, CheckTreeResponse)                                \
  X(Quotas, SetQuota, SetQuotaRequest, SetQuotaResponse)                                 \
  X(Quotas, ListQuotas, ListQuotasRequest, ListQuotasResponse)                           \
  X(Trash, SetTrash, SetTrashRequest, SetTrashResponse)                                  \
  X(Trash, ListTrash, ListTrashRequest, ListTrashResponse)                               \
  X(Trash, RestoreTrash, RestoreTrashRequest, RestoreTrashResponse)                      \
  X(Trash, PurgeTrash, PurgeTrashRequest, PurgeTrashResponse)                            \
  X(Backup, ListUnknown, ListUnknownRequest, ListUnknownResponse)                        \
  X(Masters, List, ListMastersRequest, ListMastersResponse)                              \
  X(Masters, Begin, BeginMastersRequest, BeginMastersResponse)                           \
  X(Masters, Remove, RemoveMasterRequest, RemoveMasterResponse)                          \
  X(Masters, Lead, LeadRequest, LeadResponse)                                            \
  X(Identities, Invite, InviteRequest, InviteResponse)                                   \
  X(Identities, ListInvitations, ListInvitationsRequest, ListInvitationsResponse)        \
  X(Identities, RemoveInvitation, RemoveInvitationRequest, RemoveInvitationResponse)     \
  X(Identities, ListIdentities, ListIdentitiesRequest, ListIdentitiesResponse)           \
  X(Identities, EndIdentity, EndIdentityRequest, EndIdentityResponse)                    \
  X(Identities, ChangeExport, ChangeExportRequest, ChangeExportResponse)                 \
  X(Identities, CloseCluster, CloseClusterRequest, CloseClusterResponse)                 \
  X(Identities, RenewKey, RenewKeyRequest, RenewKeyResponse)                             \
  X(Identities, GetAuthority, GetAuthorityRequest, GetAuthorityResponse)                 \
  X(Identities, ReplaceAuthority, ReplaceAuthorityRequest, GetAuthorityResponse)         \
  X(Retention, SetRetention, SetRetentionRequest, SetRetentionResponse)                  \
  X(Retention, GetRetention, GetRetentionRequest, GetRetentionResponse)                  \
  X(Retention, SealFile, SealFileRequest, SealFileResponse)                              \
  X(Compression, SetCompression, SetCompressionRequest, SetCompressionResponse)          \
  X(Compression, ListCompression, ListCompressionRequest, ListCompressionResponse)       \
  X(Expiry, SetExpiry, SetExpiryRequest, SetExpiryResponse)                              \
  X(Expiry, ListExpiry, ListExpiryRequest, ListExpiryResponse)                           \
  X(Rotation, SetRotation, SetRotationRequest, SetRotationResponse)                      \
  X(Rotation, ListRotation, ListRotationRequest, ListRotationResponse)                   \
  X(Rotation, RotateFile, RotateFileRequest, RotateFileResponse)                         \
  X(Archive, GetArchive, GetArchiveRequest, GetArchiveResponse)                          \
  X(Archive, CheckArchive, CheckArchiveRequest, CheckArchiveResponse)                    \
  X(Archive, TakeOverArchive, TakeOverArchiveRequest, GetArchiveResponse)                \
  X(Archive, ForgetArchive, ForgetArchiveRequest, GetArchiveResponse)                    \
  X(Archive, SetArchiveRule, SetArchiveRuleRequest, SetArchiveRuleResponse)              \
  X(Archive, ListArchiveRules, ListArchiveRulesRequest, ListArchiveRulesResponse)        \
  X(Archive, VerifyArchive, VerifyArchiveRequest, VerifyArchiveResponse) \
  X(Archive, AcceptArchiveLoss, AcceptArchiveLossRequest, AcceptArchiveLossResponse) \
  X(Archive, SyncArchive, SyncArchiveRequest, SyncArchiveResponse)                       \
  X(Sessions, ListSessions, ListSessionsRequest, ListSessionsResponse)                   \
  X(Sessions, DismissSpools, DismissSpoolsRequest, DismissSpoolsResponse) \
  X(Sessions, EndSpool, EndSpoolRequest, EndSpoolResponse)
// clang-format on

namespace appendfs::cli {

// RPC client for the masters, used by admin subcommands. Thread-safe.
//
// Fills in each request's `version`. Requests go to the leader, even if its address was not given.
// Errors: those documented in the proto file; UNREACHABLE or TIMED_OUT, naming the master;
// NOT_LEADER if no leader is elected soon; VERSION_MISMATCH.
class MasterAdminClient {
 public:
  // Does not connect until the first call. `addresses` is a comma-separated list of host:port, or
  // of unix:PATH for a master's local socket, which requires no identity.
  MasterAdminClient(const std::string& addresses, CallOptions options);
  ~MasterAdminClient();
  const CallOptions& options() const;
  // Returns a copy with new connections. After a server has shut down, gRPC may keep using the old
  // connection for a long time.
  MasterAdminClient WithNewConnections() const;
  // Returns a copy for calls that are known to take long.
  MasterAdminClient WithTimeoutOfAtLeast(std::chrono::milliseconds timeout) const;

  // One overload of Call for each row of the table above. Any master serves ListMastersRequest.
#define APPENDFS_DECLARE_CALL(Service, Method, Request, Response) \
  absl::StatusOr<v1::Response> Call(v1::Request request) const;
  APPENDFS_FOR_EACH_ADMIN_RPC(APPENDFS_DECLARE_CALL)
#undef APPENDFS_DECLARE_CALL

  // Streams a backup to `consume`, stopping if that returns an error. The usual timeout does not
  // apply; a backup may take up to six hours.
  absl::Status Call(v1::SaveBackupRequest,
                    absl::FunctionRef<absl::Status(const v1::SaveBackupPiece&)> consume) const;

 private:
  class Connection;
  const std::unique_ptr<Connection> connection_;
};

}  // namespace appendfs::cli
