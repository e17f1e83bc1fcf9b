#pragma once

#include <functional>
#include <memory>

#include "client/impl/open_files.h"
#include "client/meta/file_status.h"
#include "client/queued_file.h"
#include "client/read/time_range.h"
#include "common/clock.h"

namespace appendfs {

// The File that users get: a thin wrapper around a FileState.
class FileImpl final : public QueuedFile, public TimeSelector {
 public:
  struct Shared {
    const Clock& clock;
    OpenFiles& files;
    StatusResolver& statuses;
    Duration timeout;
    uint64_t max_record_bytes;
    std::function<absl::StatusOr<v1::Entry>(InodeId log)> get_current;
  };

  FileImpl(std::shared_ptr<FileState> state, Shared& shared)
      : state_(std::move(state)), shared_(shared) {}
  ~FileImpl() override { shared_.files.OnFileGone(state_->inode); }

  InodeId inode() const override { return state_->inode; }
  InodeId log() const override { return state_->log; }
  uint64_t log_offset() const override { return state_->log_offset; }

  void Queue(std::string_view record, std::optional<FileOffset> expected,
             const WriteContext& context, Appended done) override;
  void FlushAsync(absl::AnyInvocable<void() &&> done) override {
    state_->appender->Flush(std::move(done));
  }
  void SyncAsync(Synced done) override {
    state_->appender->Sync(/*to_spool=*/false, std::move(done));
  }
  void SyncToSpoolAsync(Synced done) override {
    state_->appender->Sync(/*to_spool=*/true, std::move(done));
  }
  uint64_t spooled_bytes() const override { return state_->appender->spooled_bytes(); }
  absl::StatusOr<FileOffset> Append(std::string_view record) override;
  absl::Status Flush() override;
  uint64_t max_record_bytes() const override { return shared_.max_record_bytes; }
  uint64_t queued_bytes() const override { return state_->appender->queued_bytes(); }
  uint64_t RoomInChunk() const override { return state_->appender->RoomInChunk(); }
  uint64_t SecuredRoom() const override { return state_->appender->SecuredRoom(); }
  absl::Status CheckAppendable() const override;
  std::optional<uint64_t> final_size() const override { return state_->final_size; }
  bool in_doubt() const override { return state_->appender->in_doubt(); }
  absl::Status AwaitRoom(uint64_t bytes) override { return state_->appender->AwaitRoom(bytes); }

  absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override {
    return state_->reader->Read(offset.bytes(), length, Deadline());
  }
  absl::StatusOr<uint64_t> Size() override { return state_->reader->Size(Deadline()); }
  uint64_t known_size() const override { return state_->known->get(); }
  absl::StatusOr<uint64_t> SizeAtLeast() override { return state_->reader->SizeAtLeast(); }
  absl::StatusOr<FileStatus> Stat() override {
    return shared_.statuses.Get(state_->inode, state_->reader->Tail(), Deadline());
  }
  absl::StatusOr<FileStatus> StatCurrent() override;
  absl::StatusOr<bool> HasReplicaAt(FileOffset offset) override;
  absl::StatusOr<OffsetBounds> OffsetAtTime(uint64_t time_ns) override;
  absl::StatusOr<std::vector<AppendTime>> AppendTimes(FileOffset begin, FileOffset end) override;
  absl::StatusOr<TimedRanges> SelectByTime(uint64_t size, const FileStatus& status,
                                           const TimeRange& times, bool with_times) override;

 private:
  // Returns a callback that takes an offset in the log, and passes `done` the one in this file.
  Appended FromThisFile(Appended done) const;
  Duration Deadline() const { return shared_.clock.Monotonic() + shared_.timeout; }

  const std::shared_ptr<FileState> state_;
  Shared& shared_;
};

}  // namespace appendfs
