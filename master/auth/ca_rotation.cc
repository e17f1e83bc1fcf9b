#include "master/auth/ca_rotation.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/security/certificate_authority.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/auth/identity_lists.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

using Step = v1::GetAuthorityResponse;

constexpr int kMaxExternalCas = 3;
// How long the rotation after a leak waits for connected peers. A peer that has no new certificate
// by then is not going to request one.
constexpr Duration kLeakedRotationTimeout = std::chrono::seconds(60);
constexpr Duration kLockedOutWarning = std::chrono::hours(24);

Step::Step StepOf(const v1::AuthorityRecord& authority) {
  if (!authority.next_certificate().empty()) return Step::INTRODUCED;
  return authority.former_certificate().empty() ? Step::IN_USE : Step::SIGNS;
}

// Returns true if the identity has completed the current step of the rotation.
bool IsDone(const v1::IdentityRecord& identity, const v1::AuthorityRecord& authority) {
  if (StepOf(authority) == Step::INTRODUCED) return identity.knows() > authority.number();
  return identity.signed_by() == authority.number() && identity.key_floor() == identity.key();
}

bool IsNewExternalCa(const std::string& external_ca, const v1::AuthorityRecord& authority) {
  return !external_ca.empty() && std::ranges::count(authority.outside(), external_ca) == 0;
}

std::string_view DescribeStep(Step::Step step) {
  switch (step) {
    case Step::INTRODUCED: return "all clients and servers are learning to trust the new CA";
    case Step::SIGNS:
      return "the new CA signs now, and all clients and servers are getting new certificates; "
             "existing join tokens are invalid: create new ones where they are still needed";
    default: return "the CA rotation is complete, and the old CA is no longer trusted";
  }
}

}  // namespace

absl::StatusOr<CaRotation::Answer> CaRotation::Describe() const {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::AuthorityRecord authority, GetAuthority(*tables));
  Answer answer;
  answer.set_step(StepOf(authority));
  APPENDFS_ASSIGN_OR_RETURN(*answer.mutable_hash(), KeyHash(authority.certificate()));
  if (answer.step() == Step::IN_USE) return answer;
  if (answer.step() == Step::INTRODUCED) {
    APPENDFS_ASSIGN_OR_RETURN(*answer.mutable_next_hash(), KeyHash(authority.next_certificate()));
  }
  const std::vector<ConnectedPeer> peers = binder_.ListAll();
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(*tables));
  for (const auto& [number, identity] : identities) {
    if (identity.ended() || IsExternalIdentity(number)) continue;
    if (IsDone(identity, authority))
      answer.set_done(answer.done() + 1);
    else
      *answer.add_waits_for() = appendfs::Describe(*tables, number, identity, peers);
  }
  return answer;
}

void CaRotation::Replace(const v1::ReplaceAuthorityRequest& request, const Requester& requester,
                         Done done) {
  const absl::StatusOr<Answer> now = Describe();
  if (!now.ok()) return std::move(done)(now);
  if (request.although() && now->step() != Step::IN_USE)
    return RevokeOffline(requester, std::move(done));
  // A planned rotation waits for a master that is down. This one distrusts its certificate at once.
  if (request.leaked())
    if (absl::Status safe = CheckLocksOutNoMaster(context_.masters, "distrusting the CA");
        !safe.ok())
      return std::move(done)(safe);
  Begin(request.leaked(), requester, std::move(done));
}

void CaRotation::Begin(bool is_leaked, const Requester& requester, Done done) {
  const absl::StatusOr<CertificateAuthority> next =
      CertificateAuthority::Make(context_.cluster_uuid);
  if (!next.ok()) return std::move(done)(next.status());
  v1::MetaOp op;
  v1::ReplaceAuthorityOp& replace = *op.mutable_replace_authority();
  replace.set_step(is_leaked ? Step::SIGNS : Step::INTRODUCED);
  replace.set_key(next->key());
  replace.set_certificate(next->certificate());
  log_.Propose(std::move(op), [this, is_leaked, by = requester.name, done = std::move(done)](
                                  const absl::StatusOr<v1::MetaResult>& begun) mutable {
    if (!begun.ok()) return std::move(done)(begun.status());
    log_.EmitEvent(
        "authority-replacing",
        StrCat(is_leaked ? "emergency CA rotation (leaked key)" : "CA rotation", " started by ", by,
               ": ", DescribeStep(is_leaked ? Step::SIGNS : Step::INTRODUCED)));
    std::move(done)(Describe());
  });
}

// Revokes the offline identities that the rotation waits for; they must join again. The state
// machine refuses to revoke a master that is still a member, so a master that is down needs `admin
// masters remove`.
void CaRotation::RevokeOffline(const Requester& requester, Done done) {
  const absl::StatusOr<Answer> now = Describe();
  if (!now.ok()) return std::move(done)(now);
  for (const v1::IdentityInfo& identity : now->waits_for()) {
    if (identity.connected() || identity.number() == requester.number) continue;
    v1::MetaOp op;
    op.mutable_end_identity()->set_number(identity.number());
    log_.Propose(std::move(op), [this, identity,
                                 by = requester.name](const absl::StatusOr<v1::MetaResult>& ended) {
      if (!ended.ok()) return;
      log_.EmitEvent("identity-ended",
                     StrCat(identity.name(), " was revoked by ", by,
                            " because it was offline during the CA rotation; it must join again"));
      OnLockedOut(identity);
    });
  }
  // An empty operation as a barrier: it completes after the revocations above.
  v1::MetaOp last;
  last.mutable_note_keys();
  log_.Propose(std::move(last), [this, done = std::move(done)](const auto&) mutable {
    std::move(done)(Describe());
  });
}

void CaRotation::OnLockedOut(const v1::IdentityInfo& identity) {
  if (!IsMountRole(identity.role())) return;
  context_.events.Emit({"host-locked-out", ClusterEvent::Level::kWarning,
                        StrCat("the CA rotation has locked out ", identity.name(),
                               ": if it boots, its lines stay in its spool until it joins again")});
  absl::MutexLock lock(&mutex_);
  const Duration now = context_.clock.Monotonic();
  if (now - std::exchange(locked_out_at_, now) > kLockedOutWarning) locked_out_.clear();
  locked_out_.insert(identity.name());
}

void CaRotation::DismissWarnings() {
  absl::MutexLock lock(&mutex_);
  locked_out_.clear();
}

std::vector<std::string> CaRotation::Warnings() const {
  std::vector<std::string> warnings = LockedOutWarnings();
  const auto authority = FindAuthority(*log_.Snapshot());
  if (!authority.ok() || !*authority) return warnings;
  const auto warn_if_waiting = [&](std::string_view change) {
    if (const absl::Status safe = CheckLocksOutNoMaster(context_.masters, change); !safe.ok())
      warnings.emplace_back(safe.message());
  };
  if (StepOf(**authority) != Step::IN_USE && !(*authority)->leaked())
    warn_if_waiting("the CA rotation is waiting, because finishing it");
  if (IsNewExternalCa(context_.credentials.external_ca(), **authority))
    warn_if_waiting("the external CA is not in use yet, because switching to it");
  return warnings;
}

std::vector<std::string> CaRotation::LockedOutWarnings() const {
  constexpr size_t kMaxNamedHosts = 10;
  absl::MutexLock lock(&mutex_);
  if (context_.clock.Monotonic() - locked_out_at_ > kLockedOutWarning) return {};
  std::string names;
  size_t count = 0;
  for (const std::string& name : locked_out_)
    if (log_.index().CheckNameIsFree(name).ok() && ++count <= kMaxNamedHosts)
      names += StrCat(count == 1 ? "" : ", ", name);
  if (count == 0) return {};
  return {StrCat("the CA rotation has locked out ", Counted(count, "host"), " (", names,
                 count > kMaxNamedHosts ? ", ..." : "",
                 "): those that return must join again to deliver their lines; if they are gone, "
                 "run 'appendfs admin sessions dismiss --all'")};
}

// Revokes the identities of masters that were removed, or dropped when another master was forced to
// run standalone. They will never fetch a new certificate, so the rotation would wait forever.
void CaRotation::RevokeFormerMasters() {
  const absl::StatusOr<IdentityRecords> identities =
      ReadIdentities(*log_.Snapshot(), log_.index().servers());
  const std::vector<std::string> masters = context_.addresses();
  const std::shared_ptr<const Identity> own = context_.credentials.identity();
  if (!identities.ok() || masters.empty() || !own) return;
  for (const auto& [number, identity] : *identities) {
    if (identity.ended() || identity.master().empty() || IsExternalIdentity(number) ||
        number == own->subject().number || std::ranges::count(masters, identity.master()) > 0)
      continue;
    v1::MetaOp op;
    op.mutable_end_identity()->set_number(number);
    log_.Propose(std::move(op), [this, description = DescribeIdentity(number, identity)](
                                    const absl::StatusOr<v1::MetaResult>& ended) {
      if (ended.ok())
        log_.EmitEvent("identity-ended",
                       StrCat(description, " was revoked: it is no longer one of the masters"));
    });
  }
}

// A lost host holds up a rotation until an operator acts, so a tick must not read all identities.
bool CaRotation::IsStillBlocked(const v1::AuthorityRecord& authority) const {
  if (blocker_ == 0 || authority.leaked()) return false;
  const auto identity = FindIdentity(*log_.Snapshot(), blocker_);
  return identity.ok() && *identity && !(*identity)->ended() && !IsDone(**identity, authority);
}

void CaRotation::Tick() {
  const auto authority = FindAuthority(*log_.Snapshot());
  if (!authority.ok() || !*authority || step_in_flight_) return;
  TrustExternalCa(**authority);
  const Step::Step step = StepOf(**authority);
  if (!(*authority)->leaked()) leaked_since_ = {};
  if (step == Step::IN_USE) return;
  RevokeFormerMasters();
  if (IsStillBlocked(**authority)) return;
  const absl::StatusOr<Answer> now = Describe();
  if (!now.ok()) return;
  bool is_over = now->waits_for().empty();
  blocker_ = is_over ? 0 : now->waits_for(0).number();
  if ((*authority)->leaked()) {
    const Duration time = context_.clock.Monotonic();
    if (leaked_since_ == Duration::zero()) leaked_since_ = time;
    is_over = time - leaked_since_ > kLeakedRotationTimeout ||
              std::ranges::none_of(now->waits_for(), &v1::IdentityInfo::connected);
  }
  if (is_over) AdvanceTo(step == Step::INTRODUCED ? Step::SIGNS : Step::IN_USE, *now);
}

// Adds this master's external CA to the trusted CAs. An external CA can be rotated too, so the most
// recent previous ones stay trusted.
void CaRotation::TrustExternalCa(const v1::AuthorityRecord& authority) {
  const std::string external_ca = context_.credentials.external_ca();
  // The masters present external certificates soon after this change, and one that has missed it
  // would refuse them.
  if (!IsNewExternalCa(external_ca, authority) ||
      !CheckLocksOutNoMaster(context_.masters, "the external CA").ok())
    return;
  v1::MetaOp op;
  v1::ReplaceAuthorityOp& change = *op.mutable_replace_authority();
  change.set_set_outside(true);
  change.add_outside(external_ca);
  for (const std::string& before : authority.outside())
    if (change.outside_size() < kMaxExternalCas) change.add_outside(before);
  log_.Propose(std::move(op), [this](const absl::StatusOr<v1::MetaResult>& result) {
    if (result.ok())
      log_.EmitEvent("authority-added",
                     "the cluster now also trusts certificates from an external CA");
  });
}

void CaRotation::AdvanceTo(Answer::Step step, Answer unfinished) {
  step_in_flight_ = true;
  v1::MetaOp op;
  op.mutable_replace_authority()->set_step(step);
  log_.Propose(std::move(op), [this, step, unfinished = std::move(unfinished)](
                                  const absl::StatusOr<v1::MetaResult>& taken) {
    step_in_flight_ = false;
    for (const v1::IdentityInfo& identity : unfinished.waits_for())
      if (taken.ok() && log_.index().CheckNameIsFree(identity.name()).ok()) OnLockedOut(identity);
    if (taken.ok())
      log_.EmitEvent(step == Step::IN_USE ? "authority-replaced" : "authority-replacing",
                     std::string(DescribeStep(step)));
    else
      LOG(WARNING) << "cannot advance the CA rotation: " << taken.status().message();
  });
}

}  // namespace appendfs
