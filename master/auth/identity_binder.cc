#include "master/auth/identity_binder.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "master/state/identity_table.h"

namespace appendfs {
namespace {

bool HasServer(const IdentityRecords& identities, uint64_t server_id) {
  return std::ranges::any_of(identities, [&](const auto& identity) {
    return !identity.second.ended() && identity.second.server_id() == server_id;
  });
}

bool HasMaster(const IdentityRecords& identities, const std::string& address) {
  return std::ranges::any_of(identities, [&](const auto& identity) {
    return !identity.second.ended() && identity.second.master() == address;
  });
}

bool IsBound(const IdentityRecords& identities, const v1::IdentityRecord& identity,
             const ConnectedPeer& peer) {
  if (peer.role == v1::ROLE_MASTER)  // a standalone master has no address
    return peer.description.empty() || (identity.seen() && identity.master() == peer.description);
  return peer.server_id == 0 || identity.server_id() != 0 || HasServer(identities, peer.server_id);
}

std::vector<v1::MetaOp> MakeBindOps(const IdentityRecords& identities,
                                    const std::vector<ConnectedPeer>& peers) {
  std::vector<v1::MetaOp> ops;
  for (const ConnectedPeer& peer : peers) {
    if (peer.identity == 0) {
      if (peer.role == v1::ROLE_MASTER && !HasMaster(identities, peer.description))
        ops.emplace_back().mutable_found_authority()->add_masters(peer.description);
      continue;
    }
    const auto identity = identities.find(peer.identity);
    // Skip revoked identities: their connections are about to be closed.
    if (identity == identities.end() || identity->second.ended() ||
        IsBound(identities, identity->second, peer))
      continue;
    v1::BindIdentityOp& bind = *ops.emplace_back().mutable_bind_identity();
    bind.set_number(peer.identity);
    if (peer.role == v1::ROLE_MASTER)
      bind.set_master(peer.description);
    else
      bind.set_server_id(peer.server_id);
  }
  return ops;
}

}  // namespace

std::vector<ConnectedPeer> IdentityBinder::ListAll() const {
  std::vector<ConnectedPeer> peers = context_.connected.List();
  const std::shared_ptr<const Identity> own = context_.credentials.identity();
  if (!own) return peers;
  ConnectedPeer& self = peers.emplace_back();
  self.role = v1::ROLE_MASTER;
  self.identity = own->subject().number;
  const v1::ListMastersResponse masters = context_.masters.List();
  for (const v1::MasterState& master : masters.masters())
    if (master.member().member_id() == masters.self()) self.description = master.member().address();
  return peers;
}

void IdentityBinder::BindConnected(absl::AnyInvocable<void() &&> then) {
  log_.Refresh();
  const absl::StatusOr<IdentityRecords> identities =
      ReadIdentities(*log_.Snapshot(), log_.index().servers());
  // If the tables cannot be read, the metadata log fails too, which stops this master.
  if (!identities.ok()) return;
  std::vector<v1::MetaOp> ops = MakeBindOps(*identities, ListAll());
  if (ops.empty()) return std::move(then)();
  const auto propose = [this](v1::MetaOp op, absl::AnyInvocable<void() &&> next) {
    log_.Propose(std::move(op),
                 [next = std::move(next)](const absl::StatusOr<v1::MetaResult>& result) mutable {
                   LOG_IF(WARNING, !result.ok()) << result.status().message();
                   std::move(next)();
                 });
  };
  v1::MetaOp last = std::move(ops.back());
  ops.pop_back();
  for (v1::MetaOp& op : ops) propose(std::move(op), [] {});
  propose(std::move(last), std::move(then));
}

}  // namespace appendfs
