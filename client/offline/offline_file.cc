#include "client/offline/offline_file.h"

#include "absl/cleanup/cleanup.h"
#include "common/interruption.h"
#include "common/planted.h"
#include "common/wait.h"

namespace appendfs {

absl::Status AwaitInSpool(File& file) {
  const auto stored = std::make_shared<PendingAnswer<bool>>();
  file.SyncToSpoolAsync([stored](const absl::Status& status) {
    stored->Set(status.ok() ? absl::StatusOr<bool>(true) : status);
  });
  return stored->Take().status();
}

absl::Status OfflineFile::Redirect(const std::shared_ptr<File>& target, Appender& target_appender,
                                   absl::FunctionRef<void()> before_move) {
  // The first wait keeps a failing disk from blocking the writers.
  APPENDFS_RETURN_IF_ERROR(AwaitInSpool(*this));
  {
    const absl::Cleanup resume = [this] {
      absl::MutexLock lock(&mutex_);
      takes_records_ = true;
    };
    {
      absl::MutexLock lock(&mutex_);
      takes_records_ = PLANTED(kWriteDuringMove);
      Await(mutex_,
            absl::Condition(
                +[](int* calls) { return *calls == 0; }, &queuing_),
            Duration::max());
    }
    APPENDFS_RETURN_IF_ERROR(AwaitInSpool(*this));
    before_move();
    target_appender.TakeOver(*appender_);
    // A record in a keeper's shared memory would survive a move that is not durable yet, and then
    // overtake the batches. The move cannot be undone, so a failing disk must not stop the writers.
    if (!PLANTED(kResolveBeforeMove)) AwaitInSpool(*target).IgnoreError();
    SetTarget(target);
  }
  // If this times out, the waiters of the provisional inode time out by themselves.
  target->SyncAsync([appender = appender_](const absl::Status& stored) {
    if (stored.ok()) appender->CompleteProvisional(stored);
  });
  return absl::OkStatus();
}

void OfflineFile::SetTarget(std::shared_ptr<File> target) {
  absl::MutexLock lock(&mutex_);
  target_ = std::move(target);
}

void OfflineFile::Refuse(const absl::Status& why) {
  {
    absl::MutexLock lock(&mutex_);
    refusal_ = why;
  }
  appender_->CompleteProvisional(why);
}

std::shared_ptr<File> OfflineFile::target() const {
  absl::MutexLock lock(&mutex_);
  return target_;
}

absl::Status OfflineFile::refusal() const {
  absl::MutexLock lock(&mutex_);
  return refusal_;
}

absl::StatusOr<std::shared_ptr<File>> OfflineFile::TargetOrError() const {
  APPENDFS_RETURN_IF_ERROR(refusal());
  if (std::shared_ptr<File> file = target()) return file;
  return MakeError(v1::UNREACHABLE, "the file was opened during an outage that has not ended");
}

// A record that races with Refuse is still accepted, and the spool saves it in refused/.
void OfflineFile::Queue(std::string_view record, std::optional<FileOffset> expected,
                        const WriteContext& context, Appended done) {
  {
    absl::MutexLock lock(&mutex_);
    Await(mutex_, absl::Condition(&takes_records_), Duration::max());
    ++queuing_;
  }
  const absl::Cleanup end = [this] {
    absl::MutexLock lock(&mutex_);
    --queuing_;
  };
  if (const auto file = target())
    return dynamic_cast<QueuedFile&>(*file).Queue(record, expected, context, std::move(done));
  appender_->Append(record, expected, std::move(done), context);
}

void OfflineFile::FlushAsync(absl::AnyInvocable<void() &&> done) {
  if (const auto file = target()) return file->FlushAsync(std::move(done));
  if (!refusal().ok()) return std::move(done)();
  appender_->Flush(std::move(done));
}

void OfflineFile::SyncAsync(Synced done) {
  if (const auto file = target()) return file->SyncAsync(std::move(done));
  if (absl::Status refused = refusal(); !refused.ok()) return std::move(done)(std::move(refused));
  appender_->Sync(/*to_spool=*/false, std::move(done));
}

void OfflineFile::SyncToSpoolAsync(Synced done) {
  if (const auto file = target()) return file->SyncToSpoolAsync(std::move(done));
  if (absl::Status refused = refusal(); !refused.ok()) return std::move(done)(std::move(refused));
  appender_->Sync(/*to_spool=*/true, std::move(done));
}

absl::StatusOr<FileOffset> OfflineFile::Append(std::string_view record) {
  const auto offset = std::make_shared<PendingAnswer<FileOffset>>();
  AppendAsync(record, [offset](absl::StatusOr<FileOffset> at) { offset->Set(std::move(at)); });
  FlushAsync([] {});
  // An interruption completes the record, with an error that says whether it may be stored.
  const InterruptionScope uninterrupted(nullptr);
  return offset->Take();
}

absl::Status OfflineFile::Flush() {
  const auto flushed = std::make_shared<PendingAnswer<bool>>();
  FlushAsync([flushed] { flushed->Set(true); });
  APPENDFS_RETURN_IF_ERROR(flushed->Take().status());
  APPENDFS_RETURN_IF_ERROR(appender_->TakeFailure());
  const auto file = target();
  return file == nullptr ? refusal() : file->Flush();
}

uint64_t OfflineFile::spooled_bytes() const {
  if (const auto file = target()) return file->spooled_bytes();
  return refusal().ok() ? appender_->spooled_bytes() : 0;
}

uint64_t OfflineFile::queued_bytes() const {
  const auto file = target();
  return file == nullptr ? appender_->queued_bytes() : file->queued_bytes();
}

absl::Status OfflineFile::CheckAppendable() const {
  APPENDFS_RETURN_IF_ERROR(refusal());
  const auto file = target();
  return file == nullptr ? appender_->CheckAppendable() : file->CheckAppendable();
}

bool OfflineFile::in_doubt() const {
  const auto file = target();
  return file == nullptr ? appender_->in_doubt() : file->in_doubt();
}

absl::Status OfflineFile::AwaitRoom(uint64_t bytes) {
  APPENDFS_RETURN_IF_ERROR(refusal());
  const auto file = target();
  return file == nullptr ? appender_->AwaitRoom(bytes) : file->AwaitRoom(bytes);
}

absl::StatusOr<Buffer> OfflineFile::Read(FileOffset offset, uint64_t length) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, TargetOrError());
  return file->Read(offset, length);
}

absl::StatusOr<uint64_t> OfflineFile::Size() {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, TargetOrError());
  return file->Size();
}

absl::StatusOr<FileStatus> OfflineFile::Stat() {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, TargetOrError());
  return file->Stat();
}

absl::StatusOr<FileStatus> OfflineFile::StatCurrent() {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, TargetOrError());
  return file->StatCurrent();
}

}  // namespace appendfs
