#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "chunkserver/store/disks/disk_drain.h"
#include "chunkserver/store/disks/disk_selector.h"

namespace appendfs {

// Combines several data directories, one per disk, into one chunk store. Each directory is an
// independent store with its own journal and threads. A replica is stored entirely in one directory
// (DiskSelector), and new replicas go to the one with the most free space.
//
// A failed directory is retired without affecting the others: its replicas become unknown and are
// reported to the listener. A directory that cannot be opened is retired from the start. A retired
// directory returns at the next start if it can be opened then.
//
// A draining directory keeps serving each replica until it has been moved (DiskDrain).
//
// Thread-safe. The commit threads of all directories call the listener, possibly concurrently.
class DiskSet final : public ChunkStore {
 public:
  // Opens the directories, of which at least one must succeed. In addition to the errors of
  // ChunkStore::Open, returns WRONG_SERVER or WRONG_CLUSTER if the directories belong to different
  // servers or clusters, and INVALID if one is listed twice. A configuration error in any directory
  // (these errors, VERSION_MISMATCH, or a directory in use) fails the whole call.
  static absl::StatusOr<std::unique_ptr<ChunkStore>> Open(
      FileSystem& fs, const Clock& clock, const std::vector<std::string>& directories,
      const StoreOptions& options);
  ~DiskSet() override;

  StoreIdentity identity() const override;
  absl::Status SetIdentity(const StoreIdentity& identity) override;
  void Start(StoreListener& listener) override;
  void Submit(StoreChange change, uint64_t token) override;
  void Stage(StoreChange change, uint64_t token) override;
  void Dispatch() override;
  void SetCommitted(ChunkHandle handle, uint64_t length) override;
  absl::StatusOr<ReadResult> Read(ChunkHandle handle, uint64_t offset, uint32_t length) override;
  bool IsInMemory(ChunkHandle handle, uint64_t offset, uint32_t length) const override;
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
  std::optional<ChunkHandle> TakeNewlySealed() override;
  absl::StatusOr<std::unique_ptr<Compression>> BeginCompression(ChunkHandle handle) override;
  std::unique_ptr<StoredFrames> OpenFrames(ChunkHandle handle) const override;
  Usage usage() const override;
  bool IsStalled(ChunkHandle handle) const override;
  uint64_t DiskOf(ChunkHandle handle) const override;
  std::vector<DiskState> disks() const override;
  void DrainDisks(std::span<const uint64_t> ids) override;
  void ScrubNow() override;
  void SetScrubRate(Duration period, uint64_t bytes_per_second) override;
  absl::StatusOr<uint64_t> Verify(ChunkHandle handle) override;

 private:
  class DirectoryListener;
  class RoutedImport;

  explicit DiskSet(StoreDisks disks);
  void Retire(StoreDisk& disk, const absl::Status& why);

  DiskSelector selector_;
  DiskDrain drain_;                    // the drain thread runs only with several directories
  StoreListener* listener_ = nullptr;  // null until Start is called
  // One listener for each opened data directory.
  std::vector<std::unique_ptr<DirectoryListener>> listeners_;
};

}  // namespace appendfs
