#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/auth/connected_peers.h"
#include "master/base/known_masters.h"
#include "master/chunks/chunk_manager.h"
#include "master/sessions/open_inodes.h"
#include "master/sessions/sessions.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// What the master knows about a caller from its connection.
struct Caller {
  uint64_t identity = 0;           // authenticated identity number; 0 on a plaintext connection
  bool is_guest = false;           // a guest's requests are filtered; see call_authorizer.h
  uint64_t key = 0, key_mark = 0;  // the key that the caller presented; see `Subject`
};

// Tracks the connected peers and the identities that they have presented to this master since it
// became leader. Owned by `LeaderState`. Thread-safe.
class PeerRegistry final : public ConnectedPeers {
 public:
  // The registry's dependencies. All of them must outlive the registry.
  struct Context {
    const MetaLog& log;
    const Sessions& sessions;
    const OpenInodes& open_inodes;
    const ChunkManager& chunks;
    const KnownMasters& masters;
    const Clock& clock;
  };
  explicit PeerRegistry(const Context& context) : context_(context) {}

  // Records a request from a client that has version `state_number` of the SecurityState.
  void Record(ClientId client, const Caller& caller, uint64_t state_number);
  // Records a request from a chunkserver. `grant_key` is the newest grant key that it has.
  void Record(ServerId server, const Caller& caller, uint64_t state_number, uint64_t grant_key);
  void Remove(ClientId client);

  std::vector<ConnectedPeer> List() const override;
  std::vector<uint64_t> ListSilent() const override;

 private:
  struct Seen {
    Caller caller;
    uint64_t state_number = 0;
    uint64_t grant_key = 0;
    // Cached from a client's session record, because the peers are listed every second.
    mutable std::optional<std::string> description{};
  };
  // Returns nullopt if the session has ended.
  std::optional<std::string> DescriptionOf(ClientId client) const;
  void AddClients(std::vector<ConnectedPeer>& all) const;
  void AddServers(std::vector<ConnectedPeer>& all) const;
  void AddMasters(std::vector<ConnectedPeer>& all) const;

  const Context context_;
  const Duration leader_since_ = context_.clock.Monotonic();
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<ClientId, Seen> clients_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<ServerId, Seen> servers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
