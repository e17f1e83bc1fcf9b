#pragma once

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/security/subject.h"
#include "common/status.h"
#include "master/auth/ca_bootstrap.h"
#include "master/auth/ca_rotation.h"
#include "master/auth/enrollment.h"
#include "master/auth/exports.h"
#include "master/auth/grant_key_rotator.h"
#include "master/auth/host_retirer.h"
#include "master/auth/identity_binder.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"
#include "master/auth/invitations.h"
#include "master/auth/key_rotator.h"
#include "master/auth/refused_hosts.h"
#include "master/auth/tls_migration.h"
#include "proto/security.pb.h"

namespace appendfs {

// Manages authentication on the leader: creates invitations (join tokens), issues certificates to
// peers that join, revokes identities, and migrates an open cluster to mutual TLS. Each change is
// one operation in the metadata log, so a new leader continues where the old one stopped.
//
// Owned by `LeaderState`. The log must be stopped or abandoned before this is destroyed; callbacks
// that are pending then are dropped. Thread-safe. Only BeginClosed blocks. Callbacks run on this
// object's executor.
class Identities {
 public:
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;
  using Context = IdentityContext;

  // `executor` must be dedicated to this object.
  Identities(Context context, std::unique_ptr<Executor> executor);

  // --- for connections --------------------------------------------------------------------

  // Returns the current security state, which all peers must have. Its number is 0 if the cluster
  // has no CA.
  v1::SecurityState State() const { return log_.State(); }
  uint64_t state_number() const { return log_.state_number(); }
  // Returns the update for an authenticated peer: the security state for its role, and any
  // instruction about its key. `known_number` is the version of the state that the peer has;
  // `next_key` is the public half of its next key, if it sent one. The result's number is 0 if the
  // peer is up to date.
  v1::SecurityState UpdateFor(v1::Role role, const KeyRotator::CallerKey& caller,
                              uint64_t known_number, const std::string& next_key);
  // While the cluster is being closed, returns the join token for peers of this role that are
  // connected in plaintext. Otherwise returns an empty string.
  std::string InvitationFor(v1::Role role) const { return log_.InvitationFor(role); }
  // Enrolls the peer at `address`, which has no identity yet. The caller must send an error back as
  // the refusal in its response.
  void Join(const v1::JoinCall& call, std::string address, Done<v1::JoinAnswer> done);
  // Adds an identity issued by an external CA to the metadata, which may not have it yet. Call
  // before logging any operation on behalf of `subject`.
  void RegisterExternalIdentity(const Subject& subject);
  // Binds an identity to a chunkserver id. Call before an authenticated chunkserver registers if it
  // already has an id, or afterwards with its new id. Fails with ACCESS_DENIED if the identity
  // belongs to another server, or the server has another identity.
  void BindServer(const Subject& subject, ServerId server, Done<v1::SecurityState> done);

  // Returns the mapping between identities and chunkservers.
  ServerBindings& servers() { return log_.servers(); }
  // Returns the guests (restricted clients) and the keys that sign their grants.
  const Guests& guests() { return log_.guests(); }

  // --- for operators ----------------------------------------------------------------------

  void Invite(const v1::InviteRequest& request, Requester requester, Done<v1::InviteResponse> done);
  absl::StatusOr<v1::ListInvitationsResponse> ListInvitations() const;
  void RemoveInvitation(const v1::RemoveInvitationRequest& request, Requester requester,
                        Done<v1::RemoveInvitationResponse> done);
  // kServers lists only the valid masters and chunkservers, and does not read the other records.
  enum class Scope { kAll, kServers };
  absl::StatusOr<v1::ListIdentitiesResponse> List(Scope scope = Scope::kAll) const;
  size_t valid_count() const { return log_.index().valid_count(); }
  IdentityIndex::UnsafeGuests unsafe_guests() const { return log_.index().unsafe_guests(); }
  // Revokes an identity. Waits a few seconds for all chunkservers to acknowledge the revocation.
  void Revoke(const v1::EndIdentityRequest& request, Requester requester,
              Done<v1::EndIdentityResponse> done);
  // Changes a guest's rights or owner. Waits a few seconds for all chunkservers to acknowledge the
  // change, which matters if the guest loses rights.
  void ChangeExport(const v1::ChangeExportRequest& request, Requester requester,
                    Done<v1::ChangeExportResponse> done);
  void Close(const v1::CloseClusterRequest& request, Requester requester,
             Done<v1::CloseClusterResponse> done);
  // Rotates the key of an authenticated command that has no session. The command repeats the call
  // until the response contains no update.
  v1::RenewKeyResponse RenewKey(const Subject& caller, const v1::RenewKeyRequest& request);
  absl::StatusOr<v1::GetAuthorityResponse> GetAuthority() const { return ca_rotation_.Describe(); }
  void ReplaceAuthority(const v1::ReplaceAuthorityRequest& request, Requester requester,
                        Done<v1::GetAuthorityResponse> done);
  // Returns warnings for operators, one line each.
  std::vector<std::string> Warnings() const;
  std::vector<RefusedHosts::Host> ListRefusedHosts() const { return refused_hosts_.List(); }
  void DismissLockedOutHosts() {
    ca_rotation_.DismissWarnings();
    refused_hosts_.Dismiss();
  }
  void RecordReloadError(const Subject& peer, const std::string& error) {
    keys_.RecordReloadError(peer, error);
  }

  // --- for the process --------------------------------------------------------------------

  // Makes a new cluster require authentication. Call before serving any request. Blocks until the
  // change is in the log.
  absl::Status BeginClosed();
  // Records which master has which identity, and revokes those of removed masters. Every tick does
  // the same; this does it now.
  void SyncMasterIdentities(absl::AnyInvocable<void() &&> done);

 private:
  void Tick();
  void RevokeNow(const v1::EndIdentityRequest& request, const Requester& requester,
                 Done<v1::EndIdentityResponse> done);
  void InviteGuest(const v1::InviteRequest& request, const Requester& requester,
                   Done<v1::InviteResponse> done);
  // Waits until all chunkservers have acknowledged the latest security state. Those that time out
  // are listed in the response.
  template <class Response>
  void AwaitServerAcks(Response response, Done<Response> done);
  template <class Response>
  void AwaitServerAcks(uint64_t state_number, Duration until, Response response,
                       Done<Response> done);

  const Context context_;
  Executor& work_;
  IdentityLog log_;
  Invitations invitations_;
  Exports exports_;
  Enrollment enrollment_;
  CaBootstrap bootstrap_;
  IdentityBinder binder_;
  TlsMigration migration_;
  GrantKeyRotator grant_keys_;
  KeyRotator keys_;
  CaRotation ca_rotation_;
  HostRetirer retirer_;
  RefusedHosts refused_hosts_{context_, log_};
  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
