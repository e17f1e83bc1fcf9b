#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/security.pb.h"

namespace appendfs {

// A client, chunkserver or master of the cluster, as the leader sees it.
struct ConnectedPeer {
  v1::Role role = v1::ROLE_UNSPECIFIED;
  std::string description;    // a client's description, or a server's or master's address
  uint64_t server_id = 0;     // set only for a chunkserver
  uint64_t identity = 0;      // identity number; 0 on a plaintext connection
  uint64_t key = 0;           // number of the key that the peer presented; not set for masters
  uint64_t state_number = 0;  // version of the SecurityState that the peer has
  uint64_t grant_key = 0;     // number of the newest grant key that a chunkserver has
  // For a peer without an identity: the reason why it cannot enroll with a join token sent over its
  // connection. Empty if it can.
  std::string join_blocker;
};

// Lists the peers that are connected to the leader: clients with a session, chunkservers and the
// other masters. Thread-safe; never blocks.
class ConnectedPeers {
 public:
  virtual ~ConnectedPeers() = default;
  // Returns the connected peers. A client that opened its session under an earlier leader and has
  // not called this one yet is listed without an identity, because the leader cannot know whether
  // it has one.
  virtual std::vector<ConnectedPeer> List() const = 0;
  // Returns the identities that own a silent spool.
  virtual std::vector<uint64_t> ListSilent() const { return {}; }
};

}  // namespace appendfs
