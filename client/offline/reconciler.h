#pragma once

#include <memory>
#include <string>

#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/impl/client_components.h"
#include "client/offline/offline_namespace.h"
#include "client/offline/outage_detector.h"
#include "client/offline/path_mover.h"
#include "common/executor.h"
#include "common/interruption.h"

namespace appendfs {

// The background work of an OfflineClient. It detects the end of an outage, runs the PathMover,
// checks the names that were guessed to be missing, and refreshes and saves the remembered names.
// Thread-safe.
class Reconciler final : PathMover::Cluster {
 public:
  // `cluster` is the regular client that owns `components`.
  Reconciler(Client& cluster, ClientComponents& components, OfflineNamespace& local,
             OutageDetector& outage);
  ~Reconciler() override;

  // Returns why pending paths cannot be resolved now, or an empty string.
  std::string trouble() const;
  bool is_blocked() const { return mover_.is_blocked(); }

 private:
  // Implementation of PathMover::Cluster.
  absl::StatusOr<KnownNode> Resolve(const std::string& path) override;
  absl::StatusOr<KnownNode> Find(InodeId node) override;
  absl::StatusOr<KnownNode> Lookup(InodeId parent, const std::string& name) override;
  absl::StatusOr<KnownNode> Create(InodeId parent, const std::string& name,
                                   const KnownNode& node) override;
  absl::StatusOr<KnownNode> SetAttributes(InodeId inode, const AttributeChange& change) override;
  std::optional<GuestOwner> guest_owner() const override {
    return components_.session().guest_owner();
  }
  absl::StatusOr<Opened> Open(InodeId inode) override;
  absl::StatusOr<Sequence> Claim(const PendingPath& entry, Sequence through) override;
  bool is_offline() const override { return outage_.is_offline(); }
  void OnGuess() override { outage_.OnGuess(); }
  void RunAll(size_t count, absl::FunctionRef<void(size_t)> task) override;

  bool MayFollowRoot(const std::string& root_path);
  // Moves the remembered names to the session's root, if that is another one.
  absl::Status FollowRoot(bool is_mounted);
  void ResolveLater(Executor& thread);
  void SaveLater(Executor& thread);
  void VerifyMissingNames();
  void RefreshNames();

  Client& cluster_;
  ClientComponents& components_;
  OfflineNamespace& local_;
  OutageDetector& outage_;
  PathMover mover_;
  Interruption stop_;
  // These two are used only on the resolving thread.
  std::vector<KnownName> to_refresh_;
  Duration next_refresh_{};

  mutable absl::Mutex mutex_;
  std::string trouble_ ABSL_GUARDED_BY(mutex_);

  // Saving has its own thread, because resolving blocks for as long as the cluster is unreachable.
  std::unique_ptr<Executor> resolving_, saving_;
};

}  // namespace appendfs
