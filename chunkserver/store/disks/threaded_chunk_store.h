#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/store/auto_reset_event.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/core/store_core.h"
#include "chunkserver/store/scrub/scrubber.h"
#include "common/clock.h"

namespace appendfs {

// The production chunk store for one directory: a StoreCore driven by three threads. The commit
// thread commits groups and notifies the listener. The background thread moves data to chunk files,
// writes checkpoints and removes files. The segment thread preallocates journal segments. If
// scrubbing is enabled, a fourth thread runs it.
class ThreadedChunkStore final : public ChunkStore {
 public:
  ThreadedChunkStore(std::unique_ptr<StoreCore> core, const Clock& clock,
                     const StoreOptions& options);
  ~ThreadedChunkStore() override;
  static absl::StatusOr<std::unique_ptr<ThreadedChunkStore>> Open(FileSystem& fs,
                                                                  const Clock& clock,
                                                                  std::string directory,
                                                                  const StoreOptions& options);
  // Completes the submitted changes and stops the threads. Also called by the destructor.
  void Stop();

  StoreIdentity identity() const override { return core_->identity(); }
  absl::Status SetIdentity(const StoreIdentity& identity) override {
    return core_->SetIdentity(identity);
  }
  void Start(StoreListener& listener) override;
  void Submit(StoreChange change, uint64_t token) override;
  void Stage(StoreChange change, uint64_t token) override;
  void Dispatch() override;
  void SetCommitted(ChunkHandle handle, uint64_t length) override {
    core_->SetCommitted(handle, length);
  }
  absl::StatusOr<ReadResult> Read(ChunkHandle handle, uint64_t offset, uint32_t length) override;
  bool IsInMemory(ChunkHandle handle, uint64_t offset, uint32_t length) const override {
    return core_->IsInMemory(handle, offset, length);
  }
  absl::StatusOr<ReadResult> Fetch(ChunkHandle handle, uint64_t offset, uint32_t length) override;
  absl::StatusOr<ReadResult> Salvage(ChunkHandle handle, uint64_t offset,
                                     uint32_t length) override {
    return core_->Salvage(handle, offset, length);
  }
  TimeIndex SalvageTimeIndex(ChunkHandle handle) override {
    return core_->SalvageTimeIndex(handle);
  }
  void SkipTo(uint64_t disk_id, uint64_t position) override {
    if (disk_id == core_->disk_id()) core_->SkipTo(position);
  }
  uint64_t position() const { return core_->position(); }
  absl::StatusOr<ReplicaState> State(ChunkHandle handle) const override {
    return core_->State(handle);
  }
  std::vector<ReplicaState> List(ChunkHandle after, size_t limit) const override {
    return core_->List(after, limit);
  }
  absl::StatusOr<uint32_t> PrefixCrc32c(ChunkHandle handle, uint64_t length) override {
    return core_->PrefixCrc32c(handle, length);
  }
  absl::StatusOr<TimeIndex> ReadTimeIndex(ChunkHandle handle) override {
    return core_->ReadTimeIndex(handle);
  }
  absl::StatusOr<std::unique_ptr<Import>> BeginImport(const ReplicaIdentity& identity,
                                                      Epoch epoch) override;
  std::optional<ChunkHandle> TakeNewlySealed() override { return core_->TakeNewlySealed(); }
  absl::StatusOr<std::unique_ptr<Compression>> BeginCompression(ChunkHandle handle) override;
  std::unique_ptr<StoredFrames> OpenFrames(ChunkHandle handle) const override {
    return core_->OpenFrames(handle);
  }
  Usage usage() const override { return core_->usage(); }
  bool IsStalled(ChunkHandle /*handle*/) const override { return IsStalled(); }
  std::vector<DiskState> disks() const override;
  void ScrubNow() override;
  void SetScrubRate(Duration period, uint64_t bytes_per_second) override;
  absl::StatusOr<uint64_t> Verify(ChunkHandle handle) override;

  bool IsStalled() const { return PendingWriteTime() >= kStallThreshold; }
  // Returns how long the current journal write has been waiting for the disk, or zero if there is
  // none.
  Duration PendingWriteTime() const;
  uint64_t disk_id() const { return core_->disk_id(); }
  ScrubProgress scrub() const { return scrubber_ ? scrubber_->progress() : ScrubProgress(); }
  bool Holds(ChunkHandle handle) const { return core_->Holds(handle); }
  bool IsAtRest(ChunkHandle handle, Epoch epoch) { return core_->IsAtRest(handle, epoch); }
  bool WasDeleted(ChunkHandle handle) const { return core_->WasDeleted(handle); }
  std::optional<ReplicaState> StateWithoutDedupTable(ChunkHandle handle) const {
    return core_->StateWithoutDedupTable(handle);
  }
  // Reports that a whole replica was read successfully, which resets the disk's count of read
  // errors.
  void OnWholeRead() { core_->OnWholeRead(); }
  void Discard(ChunkHandle handle) {
    core_->Discard(handle);
    commit_wakeup_.Signal();
  }

  // Runs `task` on the background thread and waits for it. Before Start, runs it on the caller's
  // thread.
  absl::Status RunInBackground(absl::AnyInvocable<absl::Status()> task);

 private:
  // A disk counts as stalled when a journal write takes this long. A group commit normally takes
  // milliseconds, or a second or two on a saturated disk.
  static constexpr Duration kStallThreshold = std::chrono::seconds(5);

  struct Task {
    absl::AnyInvocable<absl::Status()> work;
    absl::Status* result;
    bool* done;
  };

  void CommitLoop();
  bool CommitOne();  // returns false if nothing can be committed now
  absl::Status CommitGroup(PendingGroup& group);
  void BackgroundLoop();
  absl::Status RemoveSome();
  void RunTasks();
  void SegmentLoop();
  void ScrubLoop();
  void ReportDamagedReplicas();
  void ReportFailure();

  const std::unique_ptr<StoreCore> core_;
  const Clock& clock_;
  StoreObserver* const observer_;       // receives commit statistics; may be null
  std::unique_ptr<Scrubber> scrubber_;  // null if scrubbing is disabled
  StoreListener* listener_ = nullptr;   // only the commit thread calls the listener
  bool failure_reported_ = false;       // OnStoreFailed was called; commit thread only
  // The start time of the current journal write, or max() if no write is in progress.
  std::atomic<Duration> committing_since_{Duration::max()};
  // Unapplied bytes left by the background thread's last pass. They are spread over many replicas,
  // each with too little to be worth a write yet.
  std::atomic<uint64_t> left_unapplied_{0};
  std::atomic<bool> staged_{false};  // staged changes are waiting for Dispatch
  std::thread commit_thread_, background_thread_, segment_thread_, scrub_thread_;
  AutoResetEvent commit_wakeup_, background_wakeup_, segment_wakeup_, scrub_wakeup_;

  absl::Mutex mutex_;
  std::deque<Task> tasks_ ABSL_GUARDED_BY(mutex_);
  bool started_ ABSL_GUARDED_BY(mutex_) = false;
  bool commit_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool background_stopping_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
