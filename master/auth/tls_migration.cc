#include "master/auth/tls_migration.h"

#include <optional>
#include <utility>
#include <vector>

#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "master/auth/identity_lists.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

// The roles that enroll automatically. Operators must be invited one by one.
constexpr v1::Role kInvitedRoles[] = {v1::ROLE_SERVER, v1::ROLE_MOUNT};

}  // namespace

void TlsMigration::Close(const v1::CloseClusterRequest& request, const Requester& requester,
                         Done done) {
  if (log_.refuses_open()) {
    v1::CloseClusterResponse response;
    response.set_closed(true);
    return std::move(done)(std::move(response));
  }
  bootstrap_.EnsureCa(requester, [this, request, requester,
                                  done = std::move(done)](absl::Status bootstrapped) mutable {
    if (!bootstrapped.ok()) return std::move(done)(bootstrapped);
    InviteConnected(requester, [this, request, requester,
                                done = std::move(done)](absl::Status invited) mutable {
      if (!invited.ok()) return std::move(done)(invited);
      binder_.BindConnected([this, request, requester, done = std::move(done)]() mutable {
        RefusePlaintext(request, requester, std::move(done));
      });
    });
  });
}

void TlsMigration::InviteConnected(const Requester& requester, CaBootstrap::Then then) {
  const absl::StatusOr<std::optional<v1::AuthorityRecord>> authority =
      FindAuthority(*log_.Snapshot());
  if (!authority.ok()) return std::move(then)(authority.status());
  if (!*authority || (*authority)->inviting()) return std::move(then)(absl::OkStatus());
  v1::MetaOp op;
  op.mutable_refuse_open()->set_inviting(true);
  for (v1::Role role : kInvitedRoles) {
    v1::InvitationRecord& invitation = *op.mutable_refuse_open()->add_invitations();
    invitation.set_role(role);
    invitation.set_made_by(requester.name);
    invitation.set_secret_hash(Sha256(SecretForConnected(role, (*authority)->key())));
    invitation.set_for_connected(true);
  }
  log_.Propose(std::move(op), [this, by = requester.name, then = std::move(then)](
                                  const absl::StatusOr<v1::MetaResult>& result) mutable {
    if (result.ok())
      log_.EmitEvent(
          "cluster-closing",
          StrCat(
              "join tokens are sent to all connected clients and servers without an identity, by ",
              by));
    std::move(then)(result.status());
  });
}

void TlsMigration::RefusePlaintext(const v1::CloseClusterRequest& request,
                                   const Requester& requester, Done done) {
  absl::StatusOr<std::vector<v1::OpenConnection>> open =
      FindUnauthenticated(*log_.Snapshot(), context_.connected.List());
  if (!open.ok()) return std::move(done)(open.status());
  v1::CloseClusterResponse response;
  response.mutable_open()->Assign(open->begin(), open->end());
  if (!request.refuse() || (!open->empty() && !request.although()))
    return std::move(done)(std::move(response));
  v1::MetaOp op;
  op.mutable_refuse_open()->set_refuse(true);
  log_.Propose(std::move(op), [this, by = requester.name, response = std::move(response),
                               done = std::move(done)](
                                  const absl::StatusOr<v1::MetaResult>& result) mutable {
    if (!result.ok()) return std::move(done)(result.status());
    log_.EmitEvent("cluster-closed",
                   StrCat("the cluster is closed: connections without an identity are refused",
                          response.open().empty() ? ""
                                                  : StrCat(", including ", response.open_size(),
                                                           " that were still in use"),
                          ", by ", by));
    response.set_closed(true);
    std::move(done)(std::move(response));
  });
}

}  // namespace appendfs
