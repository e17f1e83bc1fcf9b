#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/append/appender_registry.h"
#include "client/offline/offline_namespace.h"
#include "client/offline/path_resolver.h"
#include "client/spool/spool.h"

namespace appendfs {

// Resolves the pending paths, and moves their records to the real files or to refused/. It has no
// thread or clock: the Reconciler calls it from a thread, and the simulator from a fiber.
class PathMover {
 public:
  // The requests that a move needs. They may block.
  class Cluster : public ResolverNamespace {
   public:
    struct Opened {
      std::shared_ptr<File> file;
      std::shared_ptr<Appender> appender;
    };
    virtual absl::StatusOr<Opened> Open(InodeId inode) = 0;
    // See SpoolSession::ClaimPath.
    virtual absl::StatusOr<Sequence> Claim(const PendingPath& entry, Sequence through) = 0;
    virtual bool is_offline() const = 0;
    // Called before a path stops being pending; see OutageDetector::OnGuess.
    virtual void OnGuess() = 0;
    // Calls `task` for each index below `count`, possibly in parallel, and waits for all.
    virtual void RunAll(size_t count, absl::FunctionRef<void(size_t)> task) {
      for (size_t i = 0; i < count; ++i) task(i);
    }
  };

  // Refuses the batches of `appenders` that have no pending path.
  PathMover(Cluster& cluster, OfflineNamespace& local, Spool& spool,
            const AppenderRegistry& appenders);

  // Tries each pending path once, unless the thread is interrupted. Returns why some cannot be
  // resolved now, or an empty string.
  std::string ResolveAll();
  // Returns true if a quota or a full cluster has stopped a path in the last call. Thread-safe.
  bool is_blocked() const { return is_blocked_; }

 private:
  struct Move {
    PendingPath entry;
    std::shared_ptr<OfflineFile> file;  // null for a directory
    Cluster::Opened target = {};        // null unless the records have yet to be moved
    absl::Status status = {};
  };

  // Removes the first paths that need not wait for others from `numbers`, and returns them.
  std::vector<Move> TakeReady(std::vector<InodeId>& numbers);
  void Deliver(std::vector<Move>& moves);
  void OnResolved(InodeId number, InodeId inode);
  absl::Status FindTarget(Move& move);
  absl::Status MoveRecords(const Move& move);
  absl::Status ClaimRecords(const PendingPath& entry, OfflineFile& file);
  void Refuse(const PendingPath& entry, const absl::Status& why);

  Cluster& cluster_;
  OfflineNamespace& local_;
  Spool& spool_;
  std::atomic<bool> is_blocked_ = false;
};

}  // namespace appendfs
