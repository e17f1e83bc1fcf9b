#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "master/archive/archive_cluster.h"
#include "master/archive/object_signer.h"
#include "master/archive/traffic_meter.h"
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
  std::function<void(InodeId)> hold_file;  // these three are as in ArchiveCluster
  std::function<void()> release_files;
  SettledFiles* settled_files = nullptr;
};

// The ArchiveCluster of a real leader. Owned by the Archiver. Thread-safe.
class LeaderCluster final : public ArchiveCluster {
 public:
  explicit LeaderCluster(const ArchiveContext& context)
      : context_(context),
        credentials_(context.clock),
        signer_(context.file, context.cluster, context.clock, credentials_),
        traffic_(context.clock) {}

  // Cancels all calls, including those to a bucket from OpenBucket.
  void Stop() { stopping_ = true; }
  // Reads the archive file, so each job uses the current keys.
  absl::StatusOr<std::unique_ptr<S3Bucket>> OpenBucket();
  // Runs the credential-process if new keys are due, because the signer does not wait for it.
  void RefreshKeys();
  ArchiveJobContext JobContext(Bucket& bucket) {
    return {*this, bucket, context_.cluster, context_.clock};
  }
  ObjectSigner& signer() { return signer_; }
  const TrafficMeter& traffic() const { return traffic_; }
  // Returns true once after each discovery of damage.
  bool TakeNewDamage() { return has_new_damage_.exchange(false); }

  std::unique_ptr<KeyValueReader> Snapshot() const override { return context_.log.Snapshot(); }
  absl::StatusOr<v1::MetaResult> Commit(v1::MetaOp op) override;
  ChunkTiers& tiers() override { return *context_.tiers; }
  SettledFiles* settled_files() override { return context_.settled_files; }
  void RunTransfers(std::span<const ArchiveTransfer> transfers,
                    const OnTransferDone& on_done) override;
  void Pause(Duration time) override;
  bool IsCancelled() const override { return stopping_ || !context_.lease.Leads(); }
  void HoldFile(InodeId inode) override { context_.hold_file(inode); }
  void ReleaseFiles() override { context_.release_files(); }
  void OnDamage(const NewDamage& damage) override;

 private:
  const ArchiveContext& context_;
  CredentialProcess credentials_;
  ObjectSigner signer_;
  TrafficMeter traffic_;
  std::atomic<bool> stopping_ = false, has_new_damage_ = false;
};

}  // namespace appendfs
