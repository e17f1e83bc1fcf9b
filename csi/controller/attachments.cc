#include "csi/controller/attachments.h"

#include <glog/logging.h>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "csi/base/names.h"
#include "csi/base/volume_parameters.h"
#include "csi/controller/admin_connection.h"

// A node can exchange its token for an identity at any moment. All functions here therefore handle
// tokens before identities; in the other order they could miss both. The usual attach and detach
// go by name, because the list of identities grows with the fleet.
namespace appendfs::csi {
namespace {

// Kubernetes does not attach again when a token has expired, so allow for a node that is slow to
// start.
constexpr std::chrono::milliseconds kTokenLifetime = std::chrono::hours(24);
constexpr size_t kMaxNodeNameBytes = 29;  // with this, an identity's name fits in 100 bytes

// Without a node, returns the prefix that the names of all nodes share.
std::string GuestName(const std::string& volume, const std::string& node) {
  return StrCat("csi.", VolumeKey(volume), ".",
                node.empty() ? "" : HashedName(node, kMaxNodeNameBytes));
}

absl::Status RevokeToken(const cli::MasterAdminClient& admin, const v1::Invitation& token) {
  v1::RemoveInvitationRequest request;
  request.set_number(token.number());
  return IgnoreMissing(admin.Call(request).status());
}

absl::Status RevokeIdentity(const cli::MasterAdminClient& admin, const std::string& name) {
  v1::EndIdentityRequest request;
  request.set_name(name);
  const absl::StatusOr<v1::EndIdentityResponse> revoked = admin.Call(request);
  // The lost node may have run a chunkserver too, so waiting for all of them could block forever.
  LOG_IF(WARNING, revoked.ok() && !revoked->unconfirmed().empty())
      << "these chunkservers have not received the revocation of " << name
      << " yet: " << absl::StrJoin(revoked->unconfirmed(), ", ");
  return IgnoreMissing(revoked.status());
}

}  // namespace

absl::StatusOr<std::string> Attach(const cli::MasterAdminClient& admin, const std::string& volume,
                                   const std::string& node, const v1::Export& access) {
  const std::string name = GuestName(volume, node);
  const auto check_access = [&](const v1::Export& existing) {
    if (existing.rights() == access.rights() && OwnerText(existing) == OwnerText(access))
      return absl::OkStatus();
    return absl::AlreadyExistsError(
        StrCat(volume, " is attached to ", node,
               " with different rights or another owner: detach it first"));
  };
  // The master stores only the hash of a token, so a retry cannot return the same one.
  APPENDFS_ASSIGN_OR_RETURN(const auto tokens, admin.Call(v1::ListInvitationsRequest()));
  for (const v1::Invitation& token : tokens.invitations()) {
    if (token.name() != name) continue;
    APPENDFS_RETURN_IF_ERROR(check_access(token.export_()));
    APPENDFS_RETURN_IF_ERROR(RevokeToken(admin, token));
  }
  v1::InviteRequest request;
  request.set_role(v1::ROLE_GUEST);
  request.set_name(name);
  request.set_lasts_ms(kTokenLifetime.count());
  request.set_path(DirectoryOfVolume(volume));
  *request.mutable_export_() = access;
  const absl::StatusOr<v1::InviteResponse> invited = admin.Call(request);
  if (invited.ok()) {
    LOG_IF(WARNING, !invited->warning().empty()) << invited->warning();
    return invited->line();
  }
  if (!HasReason(invited.status(), v1::ENTRY_EXISTS)) return invited.status();
  APPENDFS_ASSIGN_OR_RETURN(const auto identities, admin.Call(v1::ListIdentitiesRequest()));
  for (const v1::IdentityInfo& identity : identities.identities()) {
    if (identity.ended() || identity.name() != name) continue;
    APPENDFS_RETURN_IF_ERROR(check_access(identity.export_()));
    return std::string();
  }
  return absl::AbortedError(StrCat(invited.status().message(), "; retry"));
}

absl::Status Detach(const cli::MasterAdminClient& admin, const std::string& volume,
                    const std::string& node) {
  const std::string prefix = GuestName(volume, node);
  APPENDFS_ASSIGN_OR_RETURN(const auto tokens, admin.Call(v1::ListInvitationsRequest()));
  for (const v1::Invitation& token : tokens.invitations())
    if (token.name().starts_with(prefix)) APPENDFS_RETURN_IF_ERROR(RevokeToken(admin, token));
  if (!node.empty()) return RevokeIdentity(admin, prefix);
  APPENDFS_ASSIGN_OR_RETURN(const auto identities, admin.Call(v1::ListIdentitiesRequest()));
  for (const v1::IdentityInfo& identity : identities.identities())
    if (!identity.ended() && identity.name().starts_with(prefix))
      APPENDFS_RETURN_IF_ERROR(RevokeIdentity(admin, identity.name()));
  return absl::OkStatus();
}

absl::Status CheckDetached(const cli::MasterAdminClient& admin, const std::string& volume) {
  APPENDFS_ASSIGN_OR_RETURN(const auto tokens, admin.Call(v1::ListInvitationsRequest()));
  for (const v1::Invitation& token : tokens.invitations())
    if (IsAtOrBelow(token.path(), volume))
      return absl::FailedPreconditionError(
          StrCat(volume, " still has a join token: detach the volume, or run ",
                 "'appendfs admin invites rm ", token.number(), "'"));
  APPENDFS_ASSIGN_OR_RETURN(const auto identities, admin.Call(v1::ListIdentitiesRequest()));
  for (const v1::IdentityInfo& identity : identities.identities())
    if (!identity.ended() && IsAtOrBelow(identity.path(), volume))
      return absl::FailedPreconditionError(
          StrCat(volume, " still has a guest: detach the volume, or run ",
                 "'appendfs admin identities rm ", identity.name(), "'"));
  return absl::OkStatus();
}

}  // namespace appendfs::csi
