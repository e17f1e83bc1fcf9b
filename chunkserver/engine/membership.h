#pragma once

#include <compare>
#include <cstdint>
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

// Who this server is in which cluster, and the newest master it has heard of: what every greeting
// and every command is checked against, and what it has agreed to with whom. Thread-safe.
class Membership {
 public:
  struct Self {
    std::string cluster_uuid;  // empty: not registered yet, and a new directory
    ServerId server;
    uint64_t incarnation = 0;   // of the master
    uint64_t registration = 0;  // this process's own; 0: not registered yet
    uint64_t generation = 0;    // of the masters
  };

  // As found in the data directory.
  Membership(std::string cluster_uuid, ServerId server, uint64_t generation = 0);

  // Drawn by each process: tells a restart from a new connection.
  uint64_t start_id() const { return start_id_; }
  Self self() const;
  // The highest heard of.
  uint64_t generation() const;
  // NOT_LEADER, and nothing has changed: a newer master has been heard of.
  absl::Status Registered(const Self& self);
  // A newer master has been heard of than the one it is registered at.
  bool HasNewMaster() const;
  // The master has sent commands under a later registration than the present one.
  bool HasNewRegistration() const;
  // Forgets the newest master, if it is of this generation. It ran on an old copy of the metadata,
  // so its incarnation says nothing about the master that leads now.
  void ForgetNewestMaster(uint64_t generation);

  // The latest position of the metadata that a master has sent, with a command or otherwise.
  v1::MetadataPosition position() const;
  // Ignores a position that is not later.
  void NotePosition(const v1::MetadataPosition& position);

  enum class Greeting { kFirst, kRepeated, kOutdated };  // kOutdated: of a lower generation
  // A master says that it leads: older ones are refused from now on. Errors: as of CheckCommand.
  absl::StatusOr<Greeting> Greet(const v1::CommandOrigin& origin);

  // Errors: NOT_READY before the first registration of a new directory,
  // WRONG_CLUSTER, VERSION_MISMATCH.
  absl::Status CheckHello(const v1::ClientHello& hello) const;
  absl::Status CheckHello(const v1::DataHello& hello) const;
  absl::Status CheckHello(const v1::PeerHello& hello) const;  // also WRONG_SERVER
  // Raises the newest origin seen. Also STALE_COMMAND.
  absl::Status CheckCommand(const v1::CommandOrigin& origin);
  // The same for commands that must not come twice, before and after a restart: NOT_READY until
  // this process has registered at the master they come from, after which older ones are stale.
  absl::Status CheckOrder(const v1::CommandOrigin& origin);

  // As CheckOrder. What is agreed on is not reported to the next master, or that one would count
  // on what is about to go.
  absl::Status AgreeToDelete(const v1::CommandOrigin& origin, std::span<const uint64_t> handles);
  void Deleted(uint64_t handle);  // or not, and that was answered
  // Agreed on, and perhaps still there.
  absl::flat_hash_set<uint64_t> deleting() const;
  bool IsDeleting(uint64_t handle) const;

 private:
  // A master's time at the head of its cluster.
  struct Term {
    uint64_t generation = 0;
    uint64_t incarnation = 0;
    auto operator<=>(const Term&) const = default;
  };
  // What a command comes from: the newer refuses the older.
  struct Origin {
    Term master;
    uint64_t registration = 0;
    auto operator<=>(const Origin&) const = default;
  };

  absl::Status CheckCluster(const std::string& cluster_uuid) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Whether it is for this server.
  absl::Status CheckAddressee(const v1::CommandOrigin& origin) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckNewest(const v1::CommandOrigin& origin) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckRegistered(const v1::CommandOrigin& origin)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RaisePosition(const v1::MetadataPosition& position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint64_t start_id_;
  mutable absl::Mutex mutex_;
  Self self_ ABSL_GUARDED_BY(mutex_);
  // May be newer than our own registration, whose answer was lost then: to
  // take it for ours would be to report under it what the master never asked.
  Origin newest_ ABSL_GUARDED_BY(mutex_);
  std::optional<Term> registered_at_ ABSL_GUARDED_BY(mutex_);  // in this process's life
  v1::MetadataPosition position_ ABSL_GUARDED_BY(mutex_);
  // How many times each was agreed on.
  absl::flat_hash_map<uint64_t, int> deleting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
