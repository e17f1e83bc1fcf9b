#pragma once

#include <memory>
#include <string>

#include "client/append/appender_registry.h"
#include "client/offline/offline_namespace.h"
#include "client/offline/path_resolver.h"
#include "client/spool/spool.h"

namespace appendfs {

// Resolves the pending paths, and moves their records to the real files or to refused/. It has no
// thread or clock: the Reconciler calls it from one thread, and the simulator from a fiber.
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
  };

  // Refuses the batches of `appenders` that have no pending path.
  PathMover(Cluster& cluster, OfflineNamespace& local, Spool& spool,
            const AppenderRegistry& appenders);

  // Tries each pending path once, unless the thread is interrupted. Returns why some cannot be
  // resolved now, or an empty string.
  std::string ResolveAll();

 private:
  void OnResolved(InodeId number, InodeId inode);
  absl::Status Deliver(const PendingPath& entry);
  absl::Status ClaimRecords(const PendingPath& entry, OfflineFile& file);
  void Refuse(const PendingPath& entry, const absl::Status& why);

  Cluster& cluster_;
  OfflineNamespace& local_;
  Spool& spool_;
};

}  // namespace appendfs
