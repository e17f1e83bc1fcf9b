#include "csi/bootstrap/token_publisher.h"

#include <glog/logging.h>

#include <chrono>

#include "common/security/join_token.h"
#include "common/str_cat.h"
#include "csi/base/volume_parameters.h"

namespace appendfs::csi {
namespace {

// A token is replaced after half of this. The old one stays valid, because kubelet takes a minute
// or two to update the files of a Secret.
constexpr std::chrono::milliseconds kPublishedTokenLifetime = std::chrono::hours(24);
// A token that is used up is replaced too, so this only has to cover pods that start together.
constexpr uint32_t kPublishedTokenUses = 1000;

bool GrantsTheSame(const v1::Invitation& invitation, const v1::InviteRequest& wanted) {
  return invitation.role() == wanted.role() && invitation.path() == wanted.path() &&
         invitation.export_().rights() == wanted.export_().rights() &&
         OwnerText(invitation.export_()) == OwnerText(wanted.export_());
}

}  // namespace

absl::Status TokenPublisher::Refresh(const std::string& secret_name, v1::InviteRequest wanted) {
  APPENDFS_ASSIGN_OR_RETURN(const auto identities, admin_.Call(v1::ListIdentitiesRequest()));
  APPENDFS_ASSIGN_OR_RETURN(SecretClient::Secret secret, secrets_.Get(secret_name));
  // The first invitation would give an open cluster a CA, which is the operator's decision.
  if (!identities.refuses_open()) {
    if (secret.data["line"] == "none") return absl::OkStatus();
    secret.data = {{"line", "none"}};
    return secrets_.Update(std::move(secret));
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::Invitation> published, FindInvitation(secret));
  if (published && !GrantsTheSame(*published, wanted)) {
    v1::RemoveInvitationRequest removal;
    removal.set_number(published->number());
    APPENDFS_RETURN_IF_ERROR(admin_.Call(removal).status());
  } else if (published && secret.data["line"].starts_with(masters_ + "/") &&
             published->until_ns() >
                 SystemClock().WallNanos() + Duration(kPublishedTokenLifetime / 2).count()) {
    return absl::OkStatus();
  }

  // Check the permission first, or a missing one would create a token in every round.
  APPENDFS_RETURN_IF_ERROR(secrets_.Update(secret));
  APPENDFS_ASSIGN_OR_RETURN(secret, secrets_.Get(secret_name));
  wanted.set_lasts_ms(kPublishedTokenLifetime.count());
  wanted.set_uses(kPublishedTokenUses);
  APPENDFS_ASSIGN_OR_RETURN(const v1::InviteResponse invited, admin_.Call(wanted));
  LOG_IF(WARNING, !invited.warning().empty()) << invited.warning();
  APPENDFS_ASSIGN_OR_RETURN(JoinToken token, ParseJoinToken(invited.line()));
  token.masters = masters_;  // the first tokens would list only the first master
  secret.data = {{"line", ToText(token)}, {"invitation", StrCat(invited.invitation())}};
  APPENDFS_RETURN_IF_ERROR(secrets_.Update(std::move(secret)));
  LOG(INFO) << "the Secret " << secret_name << " now has join token " << invited.invitation();
  return absl::OkStatus();
}

absl::StatusOr<std::optional<v1::Invitation>> TokenPublisher::FindInvitation(
    const SecretClient::Secret& secret) {
  if (!secret.data.contains("line") || !secret.data.contains("invitation")) return std::nullopt;
  const absl::StatusOr<JoinToken> token = ParseJoinToken(secret.data.at("line"));
  // A restored cluster has a new CA, and may use the same numbers again.
  APPENDFS_ASSIGN_OR_RETURN(const auto authority, admin_.Call(v1::GetAuthorityRequest()));
  if (!token.ok() || token->authority != authority.hash()) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(const auto listed, admin_.Call(v1::ListInvitationsRequest()));
  for (const v1::Invitation& one : listed.invitations())
    if (StrCat(one.number()) == secret.data.at("invitation")) return std::optional(one);
  return std::nullopt;
}

}  // namespace appendfs::csi
