#include "master/auth/identity_log.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "common/security/certificate_authority.h"
#include "common/security/join_token.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "master/state/format.h"
#include "master/state/grant_key_table.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

absl::Status Refuse(const Subject& caller, std::string_view why) {
  return MakeError(v1::ACCESS_DENIED,
                   StrCat("identity ", caller.number, " (", caller.name, ") belongs to ", why));
}

v1::SecurityState WithoutClients(v1::SecurityState state, const IdentityRecords& identities) {
  const auto is_client = [&](const v1::KeyFloor& floor) {
    const v1::Role role = identities.at(floor.number()).role();
    return role != v1::ROLE_MASTER && role != v1::ROLE_SERVER;
  };
  auto& keys = *state.mutable_keys();
  keys.erase(std::remove_if(keys.begin(), keys.end(), is_client), keys.end());
  state.clear_ended_ranges();
  return state;
}

// A master sends no security state over a plaintext connection, so a peer that called the leader in
// plaintext would never switch to TLS. Every leader has the CA, and thus an identity.
v1::SecurityState WithoutPlaintextMasters(v1::SecurityState state, const v1::MasterList& masters) {
  auto& open = *state.mutable_open_servers();
  for (const v1::MasterMember& master : masters.masters())
    open.erase(std::remove(open.begin(), open.end(), master.address()), open.end());
  return state;
}

}  // namespace

void ServerBindings::Set(const IdentityRecords& identities) {
  absl::MutexLock lock(&mutex_);
  servers_.clear();
  identities_.clear();
  for (const auto& [number, identity] : identities) {
    if (identity.ended() || identity.server_id() == 0) continue;
    servers_[number] = ServerId(identity.server_id());
    identities_[ServerId(identity.server_id())] = number;
  }
}

absl::Status ServerBindings::Check(const Subject& caller, ServerId server) const {
  absl::MutexLock lock(&mutex_);
  if (const auto own = servers_.find(caller.number); own != servers_.end()) {
    if (own->second == server) return absl::OkStatus();
    return Refuse(caller, StrCat("server ", own->second, " and cannot be used by server ", server,
                                 ": each chunkserver needs its own identity"));
  }
  if (!identities_.contains(server)) return absl::OkStatus();
  return Refuse(caller, StrCat("no server yet, and server ", server, " has a different identity"));
}

absl::Status ServerBindings::BeginNew(const Subject& caller, uint64_t start) {
  absl::MutexLock lock(&mutex_);
  const auto own = servers_.find(caller.number);
  const auto unbound = unbound_.find(caller.number);
  const bool is_free = unbound == unbound_.end() && own == servers_.end();
  if (!is_free && (unbound == unbound_.end() || unbound->second.start != start))
    return Refuse(caller,
                  StrCat(own == servers_.end() ? "another server" : StrCat("server ", own->second),
                         ", but this server has empty data directories: start it without that "
                         "identity, with --join and a token from 'appendfs admin invite server'"));
  UnboundServer& one = unbound_[caller.number];
  one.start = start;
  ++one.calls;
  return absl::OkStatus();
}

void ServerBindings::EndNew(const Subject& caller) {
  absl::MutexLock lock(&mutex_);
  const auto unbound = unbound_.find(caller.number);
  if (--unbound->second.calls == 0 && !servers_.contains(caller.number)) unbound_.erase(unbound);
}

std::string SecretForConnected(v1::Role role, std::string_view authority_key) {
  return absl::WebSafeBase64Escape(
      Sha256(StrCat("for who is connected as ", RoleName(role), "\n", authority_key)));
}

void IdentityLog::Propose(v1::MetaOp op, Done done) {
  context_.log.Propose(
      std::move(op), [this, done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
        if (result.ok() && result->has_error()) result = FromProto(result->error());
        work_.Post([this, done = std::move(done), result = std::move(result)]() mutable {
          if (result.ok()) Refresh();
          std::move(done)(std::move(result));
        });
      });
}

void IdentityLog::EmitEvent(std::string_view kind, std::string text) const {
  LOG(INFO) << text;
  context_.events.Emit({std::string(kind), ClusterEvent::Level::kInfo, std::move(text)});
}

v1::SecurityState IdentityLog::State() const {
  absl::MutexLock lock(&mutex_);
  return state_;
}

uint64_t IdentityLog::state_number() const {
  absl::MutexLock lock(&mutex_);
  return state_.number();
}

bool IdentityLog::refuses_open() const {
  absl::MutexLock lock(&mutex_);
  return state_.refuses_open();
}

v1::SecurityState IdentityLog::StateFor(v1::Role role) const {
  absl::MutexLock lock(&mutex_);
  if (role == v1::ROLE_MASTER) return state_;
  return role == v1::ROLE_SERVER ? server_state_ : client_state_;
}

void IdentityLog::AddExternalIdentity(const Subject& subject) {
  v1::MetaOp op;
  op.mutable_note_outsider()->set_number(subject.number);
  v1::IdentityRecord& identity = *op.mutable_note_outsider()->mutable_identity();
  identity.set_role(subject.role);
  identity.set_name(subject.name);
  identity.set_joined_ns(context_.clock.WallNanos());
  identity.set_invited_by("an authority of your own");
  Propose(std::move(op),
          [this, number = subject.number](const absl::StatusOr<v1::MetaResult>& result) {
            LOG_IF(WARNING, !result.ok()) << result.status().message();
            if (const auto stored = FindIdentity(*Snapshot(), number); stored.ok() && *stored)
              index_.AddExternal(number, **stored);
          });
}

std::string IdentityLog::InvitationFor(v1::Role role) const {
  JoinToken token;
  std::string key;
  {
    absl::MutexLock lock(&mutex_);
    if (inviting_key_.empty()) return "";
    token.authority = inviting_hash_;
    key = inviting_key_;
  }
  if (!context_.credentials.identity()) return "";  // this master cannot serve a join yet
  token.masters = absl::StrJoin(context_.addresses(), ",");
  token.secret = SecretForConnected(role, key);
  return ToText(token);
}

void IdentityLog::Refresh() {
  const auto read = [this]() -> absl::Status {
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::AuthorityRecord> authority,
                              FindAuthority(*tables));
    if (!authority) return absl::OkStatus();
    if (authority->state_number() == state_number()) return index_.AddNew(*tables);
    APPENDFS_ASSIGN_OR_RETURN(v1::SecurityState state, ReadSecurityState(*tables));
    APPENDFS_ASSIGN_OR_RETURN(std::string hash, KeyHash(authority->certificate()));
    APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(*tables));
    APPENDFS_ASSIGN_OR_RETURN(v1::GrantKeys grant_keys, ReadGrantKeys(*tables));
    APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(*tables));
    APPENDFS_RETURN_IF_ERROR(index_.Rebuild(*tables, identities));
    servers_.Set(identities);
    guests_.Set(identities, std::move(grant_keys));
    {
      absl::MutexLock lock(&mutex_);
      server_state_ = WithoutPlaintextMasters(state, masters);
      server_state_.clear_retired();
      client_state_ = WithoutClients(server_state_, identities);
      state_ = std::move(state);
      inviting_hash_ = std::move(hash);
      inviting_key_ = authority->inviting() ? authority->key() : "";
    }
    context_.on_state_changed();
    return absl::OkStatus();
  };
  if (const absl::Status status = read(); !status.ok())
    LOG(ERROR) << "cannot read the cluster's identities: " << status.message();
}

}  // namespace appendfs
