#pragma once

#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "client/append/appender.h"
#include "client/queued_file.h"

namespace appendfs {

// A file that was opened by path while the cluster was unreachable. Its records go to the spool
// under a provisional inode. After Redirect it forwards everything to the real file. Thread-safe.
class OfflineFile final : public QueuedFile {
 public:
  // `node` is the inode that programs see. `appender` belongs to the provisional inode.
  OfflineFile(InodeId node, std::shared_ptr<Appender> appender, uint64_t max_record_bytes)
      : node_(node), appender_(std::move(appender)), max_record_bytes_(max_record_bytes) {}

  // Moves all records to the end of the real file's queue, and sends later ones there directly.
  // Blocks writers for two syncs of the local disk. Calls `before_move` when all records are in the
  // spool and no more can be added. Changes nothing if it fails.
  absl::Status Redirect(const std::shared_ptr<File>& target, Appender& target_appender,
                        absl::FunctionRef<void()> before_move);
  // Forwards to `target`, for a file without records of its own.
  void SetTarget(std::shared_ptr<File> target);
  // Makes all further writes and syncs fail with `why`.
  void Refuse(const absl::Status& why);
  // Returns the real file, or null before Redirect.
  std::shared_ptr<File> target() const;
  Appender& appender() const { return *appender_; }

  InodeId inode() const override { return node_; }
  void Queue(std::string_view record, std::optional<FileOffset> expected,
             const WriteContext& context, Appended done) override;
  void FlushAsync(absl::AnyInvocable<void() &&> done) override;
  void SyncAsync(Synced done) override;
  void SyncToSpoolAsync(Synced done) override;
  absl::StatusOr<FileOffset> Append(std::string_view record) override;
  absl::Status Flush() override;
  uint64_t spooled_bytes() const override;
  uint64_t max_record_bytes() const override { return max_record_bytes_; }
  uint64_t queued_bytes() const override;
  absl::Status CheckAppendable() const override;
  bool in_doubt() const override;
  absl::Status AwaitRoom(uint64_t bytes) override;
  // These fail with UNREACHABLE before Redirect.
  absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override;
  absl::StatusOr<uint64_t> Size() override;
  absl::StatusOr<FileStatus> Stat() override;
  absl::StatusOr<FileStatus> StatCurrent() override;

 private:
  absl::Status refusal() const;
  absl::StatusOr<std::shared_ptr<File>> TargetOrError() const;

  const InodeId node_;
  const std::shared_ptr<Appender> appender_;
  const uint64_t max_record_bytes_;

  mutable absl::Mutex mutex_;
  // Queue and Redirect exclude each other, so that no record reaches the provisional inode after
  // its batches have been moved. Both wait for the disk, so neither holds the mutex meanwhile.
  int queuing_ ABSL_GUARDED_BY(mutex_) = 0;
  bool takes_records_ ABSL_GUARDED_BY(mutex_) = true;
  std::shared_ptr<File> target_ ABSL_GUARDED_BY(mutex_);
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);
};

// Blocks until the records queued on `file` are on two servers or durable in the spool.
absl::Status AwaitInSpool(File& file);

}  // namespace appendfs
