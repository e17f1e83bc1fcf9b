#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "master/archive/archive_cluster.h"
#include "master/archive/object_signer.h"
#include "master/base/events.h"
#include "master/base/leader_lease.h"
#include "master/tables/meta_log.h"

namespace appendfs {

class Credentials;
class S3Bucket;

// The leader's components that the archive uses. All must outlive it.
struct ArchiveContext {
  std::string file;  // the archive file; empty if this master has none
  std::string cluster;
  MetaLog& log;
  const LeaderLease& lease;
  const Clock& clock;
  ClusterEvents& events;
  ChunkTiers* tiers = nullptr;  // may be null only if the cluster never gets an archive rule
  uint64_t incarnation = 0;
  std::shared_ptr<Credentials> credentials;  // may be null
  // Fails while the metadata is, or may be, an old copy. That must not become the newest catalogue.
  std::function<absl::Status()> check_is_current = absl::OkStatus;
};

// The ArchiveCluster of a real leader. Owned by the Archiver. Thread-safe.
class LeaderCluster final : public ArchiveCluster {
 public:
  explicit LeaderCluster(const ArchiveContext& context)
      : context_(context), signer_(context.file, context.cluster, context.clock) {}

  // Cancels all calls, including those to a bucket from OpenBucket.
  void Stop() { stopping_ = true; }
  // Reads the archive file, so each job uses the current keys.
  absl::StatusOr<std::unique_ptr<S3Bucket>> OpenBucket() const;
  ArchiveJobContext JobContext(Bucket& bucket) {
    return {*this, bucket, context_.cluster, context_.clock};
  }
  ObjectSigner& signer() { return signer_; }

  std::unique_ptr<KeyValueReader> Snapshot() const override { return context_.log.Snapshot(); }
  absl::StatusOr<v1::MetaResult> Commit(v1::MetaOp op) override;
  ChunkTiers& tiers() override { return *context_.tiers; }
  void RunTransfers(std::span<const ArchiveTransfer> transfers,
                    const OnTransferDone& on_done) override;
  void Pause(Duration time) override;
  bool IsCancelled() const override { return stopping_ || !context_.lease.Leads(); }

 private:
  const ArchiveContext& context_;
  ObjectSigner signer_;
  std::atomic<bool> stopping_ = false;
};

}  // namespace appendfs
