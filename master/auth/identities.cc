#include "master/auth/identities.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/notification.h"
#include "common/str_cat.h"
#include "master/auth/host_state.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_lists.h"
#include "master/auth/identity_log.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/root_only.h"

namespace appendfs {
namespace {

constexpr Duration kTick = std::chrono::seconds(1);
// How often elapsed time is deducted from invitations. A failover or restart extends them by at
// most this much.
constexpr Duration kAgeEvery = std::chrono::minutes(1);
constexpr Duration kAckPollInterval = std::chrono::milliseconds(100);
// How long to wait for chunkservers to acknowledge a change. They do so in their heartbeats, at
// least once a second.
constexpr Duration kAckTimeout = std::chrono::seconds(3);
// How many other identities a revocation lists. A whole fleet may share one host name.
constexpr size_t kMaxSameName = 20;

// IdentityBinder creates an identity for every connected master, so one that is revoked while
// connected would only be created again.
bool IsMasterConnected(const IdentityContext& context, const std::string& address) {
  return std::ranges::any_of(context.connected.List(), [&](const ConnectedPeer& peer) {
    return peer.role == v1::ROLE_MASTER && peer.description == address;
  });
}

// Returns the number of one valid identity that belongs to a removed master, if there is any.
absl::StatusOr<std::optional<uint64_t>> FindIdentityToRevoke(const IdentityContext& context,
                                                             const KeyValueReader& tables,
                                                             const IdentityIndex& index) {
  const std::shared_ptr<const Identity> own = context.credentials.identity();
  // A standalone master that has no identity yet may still adopt any master identity.
  if (own == nullptr) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList members, GetMasters(tables));
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities,
                            ReadIdentities(tables, index.servers()));
  const v1::ListMastersResponse live = context.masters.List();
  const std::vector<std::string> addresses =
      context.addresses();  // Unlike `members`, this list includes a standalone master.
  for (const auto& entry : identities) {
    const uint64_t number = entry.first;
    const v1::IdentityRecord& identity = entry.second;
    // An identity without an address belongs to a master that is still joining.
    if (identity.role() != v1::ROLE_MASTER || identity.ended() || identity.master().empty())
      continue;
    const bool is_member = std::ranges::count(addresses, identity.master()) > 0 ||
                           std::ranges::any_of(members.masters(), [&](const auto& member) {
                             return member.address() == identity.master();
                           });
    // The recorded address lags when a master that was standalone has moved.
    const bool is_in_use = number == own->subject().number ||
                           std::ranges::any_of(live.masters(), [&](const auto& master) {
                             return master.identity() == number;
                           });
    if (!is_member && !is_in_use && !IsMasterConnected(context, identity.master())) return number;
  }
  return std::nullopt;
}

// Revokes the identities of masters that are no longer members. The decision is derived from the
// tables, so a new leader finishes what a failover interrupted. Runs on the executor of Identities,
// and so does `done`, which is dropped if this master stops leading first.
void RevokeIdentitiesOfRemovedMasters(const IdentityContext& context, IdentityLog& log,
                                      absl::AnyInvocable<void() &&> done) {
  const auto number = FindIdentityToRevoke(context, *log.Snapshot(), log.index());
  // A read error needs no handling here: unreadable tables make the metadata log fail too.
  if (!number.ok() || !*number) return std::move(done)();
  v1::MetaOp op;
  op.mutable_end_identity()->set_number(**number);
  log.Propose(std::move(op), [&context, &log, done = std::move(done)](
                                 const absl::StatusOr<v1::MetaResult>& ended) mutable {
    if (!ended.ok()) {
      LOG(WARNING) << "cannot revoke the identity of a removed master: "
                   << ended.status().message();
      return std::move(done)();
    }
    log.EmitEvent(
        "identity-ended",
        StrCat(DescribeIdentity(ended->identity_number(), ended->identity()),
               " was revoked because master ", ended->identity().master(), " was removed"));
    RevokeIdentitiesOfRemovedMasters(context, log, std::move(done));
  });
}

bool IsLastOperator(const IdentityRecords& identities, uint64_t number) {
  return std::ranges::none_of(identities, [&](const auto& identity) {
    return identity.second.role() == v1::ROLE_OPERATOR && !identity.second.ended() &&
           identity.first != number;
  });
}

}  // namespace

Identities::Identities(Context context, std::unique_ptr<Executor> executor)
    : context_(std::move(context)),
      work_(*executor),
      log_(context_, work_),
      invitations_(context_, log_),
      exports_(context_, log_, work_),
      enrollment_(context_, log_, invitations_, exports_),
      bootstrap_(context_, log_, work_),
      binder_(context_, log_),
      migration_(context_, log_, bootstrap_, binder_),
      grant_keys_(context_, log_),
      keys_(context_, log_, binder_),
      ca_rotation_(context_, log_, binder_),
      retirer_(context_, log_),
      executor_(std::move(executor)) {
  log_.Refresh();
  work_.PostAfter(kTick, [this] { Tick(); });
}

void Identities::Tick() {
  log_.Refresh();
  if (state_number() != 0) {
    binder_.BindConnected([] {});
    RevokeIdentitiesOfRemovedMasters(context_, log_, [] {});
    if (invitations_.SinceAged() >= kAgeEvery) invitations_.Age();
    exports_.Tick();
    grant_keys_.Tick();
    keys_.Tick();
    ca_rotation_.Tick();
    retirer_.Tick();
    refused_hosts_.Tick();
  }
  work_.PostAfter(kTick, [this] { Tick(); });
}

absl::Status Identities::BeginClosed() {
  absl::Status status = MakeError(v1::NOT_LEADER, "this master is no longer the leader");
  absl::Notification done;
  // Wakes this thread even if the callback is dropped without running.
  absl::Cleanup gone = [&done] { done.Notify(); };
  work_.Post([this, &status, gone = std::move(gone)]() mutable {
    bootstrap_.BeginClosed(
        [&status, gone = std::move(gone)](absl::Status result) { status = std::move(result); });
  });
  done.WaitForNotification();
  return status;
}

void Identities::SyncMasterIdentities(absl::AnyInvocable<void() &&> done) {
  work_.Post([this, done = std::move(done)]() mutable {
    if (state_number() == 0) return std::move(done)();
    binder_.BindConnected([this, done = std::move(done)]() mutable {
      RevokeIdentitiesOfRemovedMasters(context_, log_, std::move(done));
    });
  });
}

v1::SecurityState Identities::UpdateFor(v1::Role role, const KeyRotator::CallerKey& caller,
                                        uint64_t known_number, const std::string& next_key) {
  v1::SecurityState update;
  if (state_number() != known_number) update = log_.StateFor(role);
  const v1::KeyAnswer key = keys_.Answer(caller, next_key);
  if (!key.due() && key.certificate().empty()) return update;
  if (update.number() == 0) update = log_.StateFor(role);
  *update.mutable_yours() = key;
  return update;
}

v1::RenewKeyResponse Identities::RenewKey(const Subject& caller,
                                          const v1::RenewKeyRequest& request) {
  const KeyRotator::CallerKey holder{caller.number, caller.key, caller.key_fingerprint};
  keys_.RecordSessionless(holder, request.security_number());
  v1::RenewKeyResponse response;
  *response.mutable_security() =
      UpdateFor(v1::ROLE_MOUNT, holder, request.security_number(), request.next_key());
  for (std::string& address : context_.addresses()) response.add_masters(std::move(address));
  return response;
}

std::vector<std::string> Identities::Warnings() const {
  std::vector<std::string> all = keys_.Warnings();
  for (const auto& more : {invitations_.Warnings(), enrollment_.Warnings(), ca_rotation_.Warnings(),
                           refused_hosts_.Warnings()})
    all.insert(all.end(), more.begin(), more.end());
  return all;
}

// --- joining --------------------------------------------------------------------------------

void Identities::Join(const v1::JoinCall& call, std::string address, Done<v1::JoinAnswer> done) {
  work_.Post([this, call, address = std::move(address), done = std::move(done)]() mutable {
    enrollment_.Join(call, address, std::move(done));
  });
}

void Identities::RegisterExternalIdentity(const Subject& subject) {
  if (IsExternalIdentity(subject.number)) log_.AddExternalIdentity(subject);
}

void Identities::BindServer(const Subject& subject, ServerId server, Done<v1::SecurityState> done) {
  RegisterExternalIdentity(subject);
  v1::MetaOp op;
  op.mutable_bind_identity()->set_number(subject.number);
  op.mutable_bind_identity()->set_server_id(server.value());
  log_.Propose(std::move(op),
               [this, done = std::move(done)](const absl::StatusOr<v1::MetaResult>& bound) mutable {
                 if (!bound.ok()) return std::move(done)(bound.status());
                 std::move(done)(log_.StateFor(v1::ROLE_SERVER));
               });
}

// --- invitations ------------------------------------------------------------------------------

void Identities::Invite(const v1::InviteRequest& request, Requester requester,
                        Done<v1::InviteResponse> done) {
  if (absl::Status valid = Invitations::Check(request); !valid.ok()) return std::move(done)(valid);
  work_.Post([this, request, requester = std::move(requester), done = std::move(done)]() mutable {
    if (request.role() == v1::ROLE_GUEST) return InviteGuest(request, requester, std::move(done));
    bootstrap_.EnsureCa(requester, [this, request, requester,
                                    done = std::move(done)](absl::Status bootstrapped) mutable {
      if (!bootstrapped.ok()) return std::move(done)(bootstrapped);
      // Bind this master's identity first, so that the joining peer connects to this master with
      // TLS.
      binder_.BindConnected([this, request, requester, done = std::move(done)]() mutable {
        invitations_.Add(request, requester, std::move(done));
      });
    });
  });
}

void Identities::InviteGuest(const v1::InviteRequest& request, const Requester& requester,
                             Done<v1::InviteResponse> done) {
  // Check the name before exporting the directory, so that a refusal leaves the directory
  // unchanged.
  const absl::Status free = log_.index().CheckNameIsFree(request.name());
  if (!free.ok()) return std::move(done)(free);
  exports_.Prepare(request, [this, request, requester,
                             done = std::move(done)](absl::StatusOr<Exports::Ready> ready) mutable {
    if (!ready.ok()) return std::move(done)(ready.status());
    v1::InviteRequest found = request;
    found.mutable_export_()->set_directory(ready->directory.value());
    invitations_.Add(found, requester,
                     [warning = std::move(ready->warning),
                      done = std::move(done)](absl::StatusOr<v1::InviteResponse> invited) mutable {
                       if (invited.ok()) invited->set_warning(std::move(warning));
                       std::move(done)(std::move(invited));
                     });
  });
}

absl::StatusOr<v1::ListInvitationsResponse> Identities::ListInvitations() const {
  return invitations_.List();
}

void Identities::RemoveInvitation(const v1::RemoveInvitationRequest& request, Requester requester,
                                  Done<v1::RemoveInvitationResponse> done) {
  invitations_.Remove(request, requester, std::move(done));
}

// --- identities ------------------------------------------------------------------------------

absl::StatusOr<v1::ListIdentitiesResponse> Identities::List(Scope scope) const {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const std::vector<ConnectedPeer> peers = binder_.ListAll();
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities,
                            scope == Scope::kAll ? ReadIdentities(*tables)
                                                 : ReadIdentities(*tables, log_.index().servers()));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::OpenConnection> open,
                            FindUnauthenticated(*tables, peers));
  v1::ListIdentitiesResponse response;
  for (const auto& [number, identity] : identities)
    *response.add_identities() = Describe(*tables, number, identity, peers);
  if (scope == Scope::kAll) {
    const HostStates hosts(context_.connected);
    for (v1::IdentityInfo& one : *response.mutable_identities())
      one.set_host_state(hosts.Of(one.number(), one.role(), one.ended()));
  }
  response.mutable_open()->Assign(open.begin(), open.end());
  response.set_refuses_open(log_.refuses_open());
  return response;
}

void Identities::Revoke(const v1::EndIdentityRequest& request, Requester requester,
                        Done<v1::EndIdentityResponse> done) {
  work_.Post([this, request, requester = std::move(requester), done = std::move(done)]() mutable {
    RevokeNow(request, requester, std::move(done));
  });
}

void Identities::RevokeNow(const v1::EndIdentityRequest& request, const Requester& requester,
                           Done<v1::EndIdentityResponse> done) {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const absl::StatusOr<IdentityRecords> identities = ReadIdentities(*tables);
  const absl::StatusOr<InvitationRecords> invitations = ReadInvitations(*tables);
  if (!identities.ok()) return std::move(done)(identities.status());
  if (!invitations.ok()) return std::move(done)(invitations.status());
  const absl::StatusOr<uint64_t> target =
      ResolveIdentity(*identities, request.number(), request.name());
  if (!target.ok()) return std::move(done)(target.status());
  const std::shared_ptr<const Identity> own = context_.credentials.identity();
  if (own && own->subject().number == *target)
    return std::move(done)(
        MakeError(v1::INVALID, "cannot revoke the identity of the leading master"));

  const std::vector<ConnectedPeer> peers = context_.connected.List();
  v1::EndIdentityResponse response;
  for (const auto& [number, identity] : *identities)
    if (identity.inviter() == *target && !identity.ended())
      *response.add_invited() = Describe(*tables, number, identity, peers);
  if (const v1::IdentityRecord& revoked = identities->at(*target);
      !StoresClusterData(revoked.role())) {
    std::vector<uint64_t> others = FindClientsJoinedAs(*identities, RequestedName(revoked));
    std::erase(others, *target);
    response.set_same_name_count(static_cast<uint32_t>(others.size()));
    others.resize(std::min(others.size(), kMaxSameName));
    for (const uint64_t number : others)
      *response.add_same_name() = Describe(*tables, number, identities->at(number), peers);
  }
  response.set_ended_invitations(static_cast<uint32_t>(std::ranges::count_if(
      *invitations, [&](const auto& one) { return one.second.inviter() == *target; })));
  std::string rejoin_hint;
  for (const auto& [number, one] : *invitations)
    if (!one.for_connected() && Redeems(identities->at(*target).secret_hash(), one))
      rejoin_hint =
          StrCat("; its join token is still valid: revoke that with 'appendfs admin invites rm ",
                 number, "'");
  response.set_was_last_operator(identities->at(*target).role() == v1::ROLE_OPERATOR &&
                                 IsLastOperator(*identities, *target));

  v1::MetaOp op;
  op.mutable_end_identity()->set_number(*target);
  op.mutable_end_identity()->set_keep_revoked(kKeepRevoked);
  log_.Propose(std::move(op), [this, by = requester.name, rejoin_hint,
                               response = std::move(response), done = std::move(done)](
                                  const absl::StatusOr<v1::MetaResult>& ended) mutable {
    if (!ended.ok()) return std::move(done)(ended.status());
    log_.EmitEvent(
        "identity-ended",
        StrCat(DescribeIdentity(ended->identity_number(), ended->identity()), " was revoked by ",
               by, response.was_last_operator() ? ", and no operator is left" : "", rejoin_hint));
    *response.mutable_identity() =
        Describe(*log_.Snapshot(), ended->identity_number(), ended->identity(), {});
    AwaitServerAcks(std::move(response), std::move(done));
  });
}

void Identities::ChangeExport(const v1::ChangeExportRequest& request, Requester requester,
                              Done<v1::ChangeExportResponse> done) {
  work_.Post([this, request, requester = std::move(requester), done = std::move(done)]() mutable {
    exports_.Change(
        request, requester,
        [this, done = std::move(done)](absl::StatusOr<v1::ChangeExportResponse> changed) mutable {
          if (!changed.ok()) return std::move(done)(std::move(changed));
          AwaitServerAcks(*std::move(changed), std::move(done));
        });
  });
}

template <class Response>
void Identities::AwaitServerAcks(Response response, Done<Response> done) {
  AwaitServerAcks(state_number(), context_.clock.Monotonic() + kAckTimeout, std::move(response),
                  std::move(done));
}

template <class Response>
void Identities::AwaitServerAcks(uint64_t state_number, Duration until, Response response,
                                 Done<Response> done) {
  const absl::StatusOr<std::vector<std::string>> unacked =
      FindUnackedServers(*log_.Snapshot(), context_.connected.List(), state_number,
                         ServerId(response.identity().server_id()));
  if (!unacked.ok()) return std::move(done)(unacked.status());
  if (unacked->empty() || context_.clock.Monotonic() >= until) {
    response.mutable_unconfirmed()->Assign(unacked->begin(), unacked->end());
    return std::move(done)(std::move(response));
  }
  work_.PostAfter(kAckPollInterval, [this, state_number, until, response = std::move(response),
                                     done = std::move(done)]() mutable {
    AwaitServerAcks(state_number, until, std::move(response), std::move(done));
  });
}

void Identities::ReplaceAuthority(const v1::ReplaceAuthorityRequest& request, Requester requester,
                                  Done<v1::GetAuthorityResponse> done) {
  work_.Post([this, request, requester = std::move(requester), done = std::move(done)]() mutable {
    ca_rotation_.Replace(request, requester, std::move(done));
  });
}

void Identities::Close(const v1::CloseClusterRequest& request, Requester requester,
                       Done<v1::CloseClusterResponse> done) {
  work_.Post([this, request, requester = std::move(requester), done = std::move(done)]() mutable {
    migration_.Close(request, requester, std::move(done));
  });
}

}  // namespace appendfs
