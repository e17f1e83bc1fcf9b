#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

// Tracks this server's cluster and id, the newest master that it has seen, and the deletions that
// it has accepted. Every hello and every command is checked against this state. Thread-safe.
class Membership {
 public:
  struct Self {
    std::string cluster_uuid;  // empty if the directories are new and not yet registered
    ServerId server;
    uint64_t incarnation = 0;   // incarnation of the master that registered this server
    uint64_t registration = 0;  // registration number of this process; 0 if not registered yet
    uint64_t generation = 0;    // generation of the masters
  };

  // The arguments are the values stored in the data directories.
  Membership(std::string cluster_uuid, ServerId server, uint64_t generation = 0);

  // Returns a random id for this process, by which the master distinguishes a restart from a
  // reconnection.
  uint64_t start_id() const { return start_id_; }
  Self self() const;
  // Returns the highest master generation that this server has seen.
  uint64_t generation() const;
  // Records a registration. Fails with NOT_LEADER, and changes nothing, if a newer master has been
  // seen.
  absl::Status Registered(const Self& self);
  // Returns true if this server has not yet registered with the newest master that it has seen.
  bool HasNewMaster() const;
  // Returns true if the master has sent commands under a later registration than the current one.
  bool HasNewRegistration() const;
  // Forgets the newest master, if it is of this generation. It ran on an old copy of the metadata,
  // so its incarnation says nothing about the master that leads now.
  void ForgetNewestMaster(uint64_t generation);

  // Returns the latest metadata position that a master has sent, in a command or in a response.
  v1::MetadataPosition position() const;
  // Records a metadata position, unless it is no later than the current one.
  void UpdatePosition(const v1::MetadataPosition& position);
  // Sets a function, or null, that is called whenever the position has advanced. It runs with this
  // object's mutex held.
  void SetPositionCallback(std::function<void()> callback);

  // How a leader announcement relates to earlier ones. kOutdated means that it comes from a master
  // of a lower generation.
  enum class Announcement { kFirst, kRepeated, kOutdated };
  // Handles a master's announcement that it is the leader. Commands of older masters are rejected
  // from then on. Returns the same errors as CheckCommand.
  absl::StatusOr<Announcement> OnLeaderAnnouncement(const v1::CommandOrigin& origin);

  // Checks the first message of a link. Fails with NOT_READY before a new server has first
  // registered, with WRONG_CLUSTER, or with VERSION_MISMATCH.
  absl::Status CheckHello(const v1::ClientHello& hello) const;
  absl::Status CheckHello(const v1::DataHello& hello) const;
  absl::Status CheckHello(const v1::PeerHello& hello) const;  // can also fail with WRONG_SERVER
  // Checks the origin of a command, and records it if it is the newest so far. Fails with
  // NOT_READY, WRONG_CLUSTER or WRONG_SERVER like CheckHello, with NOT_READY if the command is for
  // another process, and with STALE_COMMAND if a newer origin has been seen.
  absl::Status CheckCommand(const v1::CommandOrigin& origin);
  // Like CheckCommand, for commands that must not run both before and after a restart. Fails with
  // NOT_READY until this process has registered with the sending master; after that, commands of
  // earlier registrations are stale.
  absl::Status CheckRegisteredCommand(const v1::CommandOrigin& origin);

  // Like CheckRegisteredCommand, and marks the replicas as being deleted. They are left out of the
  // report to the next master, which would otherwise rely on replicas that are about to disappear.
  absl::Status AgreeToDelete(const v1::CommandOrigin& origin, std::span<const uint64_t> handles);
  void Deleted(uint64_t handle);  // call when a deletion has finished, even if it failed
  // Returns the replicas with an accepted deletion that may still exist.
  absl::flat_hash_set<uint64_t> deleting() const;
  bool IsDeleting(uint64_t handle) const;

 private:
  // One master's period as the leader of its cluster.
  struct Term {
    uint64_t generation = 0;
    uint64_t incarnation = 0;
    auto operator<=>(const Term&) const = default;
  };
  // The origin of a command. Once an origin has been seen, commands with an older one are rejected.
  struct Origin {
    Term master;
    uint64_t registration = 0;
    auto operator<=>(const Origin&) const = default;
  };

  absl::Status CheckCluster(const std::string& cluster_uuid) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Checks that the command is addressed to this cluster and server.
  absl::Status CheckAddressee(const v1::CommandOrigin& origin) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckNewest(const v1::CommandOrigin& origin) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckRegistered(const v1::CommandOrigin& origin)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RaisePosition(const v1::MetadataPosition& position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint64_t start_id_;
  mutable absl::Mutex mutex_;
  Self self_ ABSL_GUARDED_BY(mutex_);
  // The newest origin seen. It can be newer than `self_` if the response to a registration was
  // lost. It must not be adopted as this process's registration, because the server would then send
  // a report under it that the master never requested.
  Origin newest_ ABSL_GUARDED_BY(mutex_);
  // The term of the master that last registered this process; nullopt if none has.
  std::optional<Term> registered_at_ ABSL_GUARDED_BY(mutex_);
  v1::MetadataPosition position_ ABSL_GUARDED_BY(mutex_);
  std::function<void()> on_position_ ABSL_GUARDED_BY(mutex_);
  // The number of unfinished deletions of each replica.
  absl::flat_hash_map<uint64_t, int> deleting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
