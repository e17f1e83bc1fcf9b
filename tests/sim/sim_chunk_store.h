#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "chunkserver/store/chunk_store.h"
#include "tests/sim/kernel.h"

namespace appendfs {
class StoreCore;
}

namespace appendfs::sim {

// Callbacks through which the checker observes changes of the store's replicas.
struct StoreHooks {
  std::function<void(ChunkHandle)> changed;
  std::function<void(ChunkHandle)> deleting, deleted, conformed;
  std::function<void()> wrote;  // after each write, during which the power may have failed
};

// A ChunkStore over StoreCore, like ThreadedChunkStore, but driven by simulated time instead of
// threads.
class SimChunkStore final : public ChunkStore {
 public:
  SimChunkStore(Kernel& kernel, Host& host, std::unique_ptr<StoreCore> core, StoreHooks hooks);
  ~SimChunkStore() override;

  StoreIdentity identity() const override;
  absl::Status SetIdentity(const StoreIdentity& identity) override;
  std::vector<DiskState> disks() const override;
  void Start(StoreListener& listener) override;
  void Submit(StoreChange change, uint64_t token) override;
  void SetCommitted(ChunkHandle handle, uint64_t length) override;
  absl::StatusOr<ReadResult> Read(ChunkHandle handle, uint64_t offset, uint32_t length) override;
  absl::StatusOr<ReadResult> Fetch(ChunkHandle handle, uint64_t offset, uint32_t length) override;
  absl::StatusOr<ReadResult> Salvage(ChunkHandle handle, uint64_t offset, uint32_t length) override;
  TimeIndex SalvageTimeIndex(ChunkHandle handle) override;
  void SkipTo(uint64_t disk_id, uint64_t position) override;
  absl::StatusOr<ReplicaState> State(ChunkHandle handle) const override;
  std::vector<ReplicaState> List(ChunkHandle after, size_t limit) const override;
  absl::StatusOr<uint32_t> PrefixCrc32c(ChunkHandle handle, uint64_t length) override;
  absl::StatusOr<TimeIndex> ReadTimeIndex(ChunkHandle handle) override;
  absl::StatusOr<std::unique_ptr<Import>> BeginImport(const ReplicaIdentity& identity,
                                                      Epoch epoch) override;
  Usage usage() const override;

  // Returns the number of journal groups synced so far.
  uint64_t groups() const { return groups_; }

 private:
  void Schedule(Duration delay);
  void Commit();
  void Background();
  void ReportFailures();

  Kernel& kernel_;
  Host& host_;
  const std::unique_ptr<StoreCore> core_;
  const StoreHooks hooks_;
  StoreListener* listener_ = nullptr;
  std::set<uint64_t> deletions_, conforms_;  // tokens of such pending changes
  bool scheduled_ = false;
  bool failure_reported_ = false;
  bool idle_marked_ = false;
  uint64_t groups_ = 0;
};

}  // namespace appendfs::sim
