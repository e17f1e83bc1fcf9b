#include "master/auth/invitations.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/security/certificate_authority.h"
#include "common/security/join_token.h"
#include "common/security/secrets.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/auth/exports.h"
#include "master/auth/identity_lists.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

constexpr uint64_t kHourMs = 3'600'000, kDayMs = 24 * kHourMs;
// Tokens for guests may last longer: they serve many nodes that are added later, and each node only
// gets access to its directory.
constexpr uint64_t kMaxLifetimeMs = 7 * kDayMs, kMaxGuestLifetimeMs = 30 * kDayMs;
constexpr uint64_t kMaxRetireAfterMs = 3660 * kDayMs;
constexpr uint32_t kMaxUses = 10'000;

uint64_t Milliseconds(Duration time) {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
}

bool HasSuccessor(const v1::InvitationRecord& token, const InvitationRecords& all) {
  return std::ranges::any_of(all, [&token](const auto& numbered) {
    const v1::InvitationRecord& other = numbered.second;
    return other.left_ms() > token.left_ms() && other.uses_left() > 1 &&
           other.role() == token.role() && other.per_host() == token.per_host() &&
           other.export_().rights() == token.export_().rights() &&
           other.export_().directory() == token.export_().directory();
  });
}

}  // namespace

absl::Status Invitations::Check(const v1::InviteRequest& request) {
  if (request.role() == v1::ROLE_UNSPECIFIED || !v1::Role_IsValid(request.role()))
    return MakeError(
        v1::INVALID,
        "the role of a join token must be server, mount, guest, operator, viewer or master");
  if (request.uses() > kMaxUses)
    return MakeError(v1::INVALID, StrCat("a join token can have at most ", kMaxUses, " uses"));
  const bool is_guest = request.role() == v1::ROLE_GUEST;
  if (is_guest && request.lasts_ms() > kMaxGuestLifetimeMs)
    return MakeError(v1::INVALID, "a join token for a guest can be valid for at most 30 days");
  if (!is_guest && request.lasts_ms() > kMaxLifetimeMs)
    return MakeError(
        v1::INVALID,
        StrCat("a join token for the role ", RoleName(request.role()),
               " can be valid for at most 7 days (30 days for a guest, with '--directory')"));
  if (is_guest) APPENDFS_RETURN_IF_ERROR(Exports::Check(request));
  if (request.per_host() && !is_guest)
    return MakeError(v1::INVALID, "only a guest's join token can give a directory to each host");
  if (request.retire_after_ms() != 0 && !request.per_host())
    return MakeError(v1::INVALID, "only the hosts of a per-host join token can retire");
  if (request.retire_after_ms() > kMaxRetireAfterMs)
    return MakeError(v1::INVALID, "the time until a host retires can be at most ten years");
  if (request.name().empty()) return absl::OkStatus();
  if (request.uses() > 1)
    return MakeError(v1::INVALID, "a join token with a name can be used only once");
  return CheckSubjectName(request.name());
}

Duration Invitations::SinceAged() const {
  absl::MutexLock lock(&mutex_);
  return context_.clock.Monotonic() - aged_at_;
}

void Invitations::Age() {
  v1::MetaOp op;
  {
    absl::MutexLock lock(&mutex_);
    const uint64_t passed_ms = Milliseconds(context_.clock.Monotonic() - aged_at_);
    aged_at_ += std::chrono::milliseconds(passed_ms);
    op.mutable_age_invitations()->set_passed_ms(passed_ms);
  }
  log_.Propose(std::move(op), [](const auto&) {});
}

void Invitations::Add(const v1::InviteRequest& request, const Requester& requester,
                      Done<v1::InviteResponse> done) {
  log_.Refresh();  // the removal of a chunkserver may have just freed the name
  if (absl::Status free = log_.index().CheckNameIsFree(request.name()); !free.ok())
    return std::move(done)(free);
  const absl::StatusOr<std::optional<v1::AuthorityRecord>> authority =
      FindAuthority(*log_.Snapshot());
  if (!authority.ok()) return std::move(done)(authority.status());
  const absl::StatusOr<std::string> hash = KeyHash((*authority)->certificate());
  if (!hash.ok()) return std::move(done)(hash.status());
  JoinToken token{absl::StrJoin(context_.addresses(), ","), *hash,
                  NewInvitationSecret(request.role())};

  // Deduct the elapsed time first, so that it does not count against the new invitation.
  Age();
  v1::MetaOp op;
  v1::InvitationRecord& invitation = *op.mutable_add_invitation()->mutable_invitation();
  invitation.set_role(request.role());
  invitation.set_uses_left(std::max(request.uses(), 1u));
  invitation.set_left_ms(request.lasts_ms() != 0 ? request.lasts_ms() : kHourMs);
  invitation.set_made_by(requester.name);
  invitation.set_inviter(requester.number);
  invitation.set_lasts_ms(invitation.left_ms());
  invitation.set_per_host(request.per_host());
  invitation.set_retire_after_ms(request.retire_after_ms());
  const std::string secret_hash = Sha256(token.secret);
  invitation.set_secret_hash(request.per_host() ? PerHostSecretHash(secret_hash) : secret_hash);
  invitation.set_name(request.name());
  if (request.role() == v1::ROLE_GUEST) *invitation.mutable_export_() = request.export_();
  log_.Propose(std::move(op), [this, invitation, token, done = std::move(done)](
                                  const absl::StatusOr<v1::MetaResult>& added) mutable {
    if (!added.ok()) return std::move(done)(added.status());
    log_.EmitEvent("invitation-made",
                   StrCat("invitation ", added->id(), " for ", invitation.uses_left(), " ",
                          RoleName(invitation.role()), invitation.uses_left() == 1 ? "" : "s",
                          " was created by ", invitation.made_by()));
    v1::InviteResponse response;
    response.set_line(ToText(token));
    response.set_invitation(added->id());
    response.set_per_host(invitation.per_host());
    response.set_retire_after_ms(invitation.retire_after_ms());
    response.set_has_read_as(invitation.export_().has_read_as());
    response.set_until_ns(context_.clock.WallNanos() + invitation.left_ms() * 1'000'000);
    std::move(done)(std::move(response));
  });
}

absl::StatusOr<v1::ListInvitationsResponse> Invitations::List() const {
  const uint64_t passed_ms = Milliseconds(SinceAged());
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(*tables));
  v1::ListInvitationsResponse response;
  for (const auto& [number, record] : invitations) {
    if (record.for_connected() || record.left_ms() <= passed_ms) continue;
    v1::Invitation& invitation = *response.add_invitations();
    invitation.set_number(number);
    invitation.set_role(record.role());
    invitation.set_uses_left(record.uses_left());
    invitation.set_until_ns(context_.clock.WallNanos() +
                            (record.left_ms() - passed_ms) * uint64_t{1'000'000});
    invitation.set_made_by(record.made_by());
    invitation.set_name(record.name());
    invitation.set_per_host(record.per_host());
    invitation.set_retire_after_ms(record.retire_after_ms());
    if (!record.has_export_()) continue;
    invitation.set_path(PathOf(*tables, record.export_()));
    *invitation.mutable_export_() = record.export_();
  }
  return response;
}

std::vector<std::string> Invitations::Warnings() const {
  const uint64_t passed_ms = Milliseconds(SinceAged());
  const InvitationRecords all = ReadInvitations(*log_.Snapshot()).value_or(InvitationRecords());
  std::vector<std::string> warnings;
  for (const auto& [number, token] : all) {
    // A token for one day or one host serves a setup, and is meant to expire.
    if (token.lasts_ms() <= kDayMs || token.uses_left() <= 1 || token.left_ms() <= passed_ms)
      continue;
    const uint64_t left_ms = token.left_ms() - passed_ms;
    if (left_ms > token.lasts_ms() / 10 || HasSuccessor(token, all)) continue;
    warnings.push_back(StrCat(
        "join token ", number, " expires in ", Counted(left_ms / kHourMs + 1, "hour"),
        ", and new hosts cannot join then: create the next one with the same options, or run "
        "'appendfs admin invites rm ",
        number, "'"));
  }
  return warnings;
}

void Invitations::Remove(const v1::RemoveInvitationRequest& request, const Requester& requester,
                         Done<v1::RemoveInvitationResponse> done) {
  v1::MetaOp op;
  op.mutable_remove_invitation()->set_number(request.number());
  log_.Propose(
      std::move(op), [this, number = request.number(), by = requester.name, done = std::move(done)](
                         const absl::StatusOr<v1::MetaResult>& removed) mutable {
        if (!removed.ok()) return std::move(done)(removed.status());
        log_.EmitEvent("invitation-removed", StrCat("invitation ", number, " was removed by ", by));
        std::move(done)(v1::RemoveInvitationResponse());
      });
}

}  // namespace appendfs
