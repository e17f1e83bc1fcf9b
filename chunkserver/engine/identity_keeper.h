#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/identity_copies.h"
#include "common/executor.h"
#include "common/security/credentials.h"
#include "common/security/grant.h"
#include "common/security/join_line.h"
#include "common/security/key_renewal.h"
#include "common/status.h"

namespace appendfs {

// Who this server is in a closed cluster, from the invitation on: joins, gives the process's
// credentials and the keys of grants what they need, and keeps that on the disks, so that a restart
// lets in and refuses the same callers before any master can be asked, and finds the masters. In a
// cluster that was never closed it does nothing.
//
// Owned by the process. Load and Settle come first, in this order; all else is for the heartbeat's
// thread, which it holds up only in JoinFirst.
class IdentityKeeper {
 public:
  // Blocks for a bounded time. Errors: as of Join (common/link/join.h).
  using Joining = std::function<absl::StatusOr<KeptIdentity>(const JoinLine&)>;
  IdentityKeeper(IdentityCopies copies, std::shared_ptr<Credentials> credentials,
                 GrantKeyring& grant_keys, Joining join);
  ~IdentityKeeper();
  // Before Load: runs after the server has joined while it was running, on a thread of the
  // keeper's.
  void OnJoined(std::function<void()> act) { on_joined_ = std::move(act); }

  // Takes what is kept. `invitation` is for whoever has nothing, or is not let in with it. Errors:
  // IdentityCopies::Read.
  absl::Status Load(std::optional<JoinLine> invitation);
  // Those it knows, or is about to join at; empty: none. Before others run.
  std::string masters() const;
  // The directories are open, of this cluster (empty: of none yet): mends the copies in them.
  // WRONG_CLUSTER: the identity is of another one. ACCESS_DENIED: the cluster is closed, and there
  // is no way in.
  absl::Status Settle(const std::string& cluster_uuid, bool is_closed);

  bool must_join() const { return invitation_.has_value() && credentials_->identity() == nullptr; }
  // With the invitation it was started with. An error that is not transient is final. Blocks.
  absl::Status JoinFirst();
  // After the server was refused under its identity: that has been ended, or the masters were
  // restored from a backup and have another authority. False: it has no invitation for that, or it
  // was in vain.
  bool JoinAnew(const absl::Status& why);
  // An invitation that came with a master's answer: taken beside what runs, and once at a time.
  void OnInvitation(const std::string& line);
  // What a master has told: over TLS, or one that has no identity yet, as others have told.
  void OnState(const v1::SecurityState& state);
  // For the next call, which asks for another key by that; empty: it needs none.
  std::string next_key() const { return renewal_.next_key(); }
  void OnGrantKeys(const v1::GrantKeys& keys);
  // The addresses of all, with commas; empty: nothing new.
  void OnMasters(const std::string& masters);
  // Of the newest state that is on the disks, and the newest grant key.
  uint64_t kept_number() const { return kept_number_.load(); }
  uint64_t kept_grant_key() const { return kept_grant_key_.load(); }
  bool is_closed() const { return credentials_->refuses_open(); }

  // Of the data directories, as given to Settle; empty if they are new.
  const std::string& cluster_uuid() const { return cluster_uuid_; }

 private:
  absl::Status Join(const JoinLine& invitation);
  void TakeInvitation(const std::string& line);  // in the background, like Keep once it runs
  void OnKey(const v1::KeyAnswer& answer);
  void UseKey(const std::shared_ptr<const Identity>& renewed);  // in the background
  // In the background, again and again: somebody may have replaced the file that it comes from.
  void LookAtFile();
  void KeepSoon();
  void Keep();
  absl::Status Write(std::shared_ptr<const Identity> identity);
  Executor& Background();

  const IdentityCopies copies_;
  const std::shared_ptr<Credentials> credentials_;
  GrantKeyring& grant_keys_;
  const Joining join_;
  std::function<void()> on_joined_;

  std::optional<JoinLine> invitation_;  // none: not needed, or not any more
  std::string cluster_uuid_;            // of the directories; set before others run
  mutable absl::Mutex mutex_;
  std::string masters_ ABSL_GUARDED_BY(mutex_);  // of the identity, once there is one
  std::atomic<uint64_t> kept_number_{0}, kept_grant_key_{0};
  std::atomic<bool> is_joining_{false}, is_keeping_{false};
  KeyRenewal renewal_;
  std::unique_ptr<Executor> background_;  // null: not needed yet
};

}  // namespace appendfs
