#include "master/auth/ca_bootstrap.h"

#include <chrono>
#include <string>
#include <utility>

#include "common/security/certificate_authority.h"
#include "common/str_cat.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

constexpr Duration kLocalIdentityTimeout = std::chrono::seconds(5);
constexpr Duration kPollInterval = std::chrono::milliseconds(20);

}  // namespace

absl::StatusOr<v1::MetaOp> CaBootstrap::MakeAuthority() const {
  // Once there is a CA, a master without an identity is refused the snapshot that it needs after a
  // long absence, and it gets its identity only from the metadata.
  APPENDFS_RETURN_IF_ERROR(CheckLocksOutNoMaster(context_.masters, "creating the cluster's CA"));
  APPENDFS_ASSIGN_OR_RETURN(const CertificateAuthority authority,
                            CertificateAuthority::Make(context_.cluster_uuid));
  v1::MetaOp op;
  v1::FoundAuthorityOp& found = *op.mutable_found_authority();
  found.set_key(authority.key());
  found.set_certificate(authority.certificate());
  for (std::string& address : context_.addresses()) found.add_masters(std::move(address));
  // A standalone master that has just started does not know its advertised address yet.
  if (found.masters().empty()) found.add_masters();
  return op;
}

void CaBootstrap::EnsureCa(const Requester& requester, Then then) {
  const Duration until = context_.clock.Monotonic() + kLocalIdentityTimeout;
  if (log_.state_number() != 0) return AwaitLocalIdentity(until, std::move(then));
  absl::StatusOr<v1::MetaOp> op = MakeAuthority();
  if (!op.ok()) return std::move(then)(op.status());
  const std::string certificate = op->found_authority().certificate();
  log_.Propose(
      *std::move(op), [this, until, certificate, by = requester.name, then = std::move(then)](
                          const absl::StatusOr<v1::MetaResult>& created) mutable {
        if (!created.ok()) return std::move(then)(created.status());
        const auto authority = FindAuthority(*log_.Snapshot());
        // Emit the event only if no concurrent request created the CA first.
        if (authority.ok() && *authority && (*authority)->certificate() == certificate)
          log_.EmitEvent("authority-founded",
                         StrCat("the cluster's certificate authority (CA) was created by ", by));
        AwaitLocalIdentity(until, std::move(then));
      });
}

void CaBootstrap::AwaitLocalIdentity(Duration until, Then then) {
  if (context_.credentials.identity()) return std::move(then)(absl::OkStatus());
  if (context_.clock.Monotonic() >= until)
    return std::move(then)(MakeError(
        v1::NOT_READY, "this master has no identity yet: try again, or see its log for the cause"));
  context_.on_state_changed();
  work_.PostAfter(kPollInterval, [this, until, then = std::move(then)]() mutable {
    AwaitLocalIdentity(until, std::move(then));
  });
}

void CaBootstrap::BeginClosed(Then then) {
  absl::StatusOr<v1::MetaOp> op = MakeAuthority();
  if (!op.ok()) return std::move(then)(op.status());
  op->mutable_found_authority()->set_refuse(true);
  log_.Propose(*std::move(op),
               [then = std::move(then)](const absl::StatusOr<v1::MetaResult>& created) mutable {
                 std::move(then)(created.status());
               });
}

}  // namespace appendfs
