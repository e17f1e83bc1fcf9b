#include "master/expiry/arrival_log.h"

#include "absl/cleanup/cleanup.h"
#include "absl/synchronization/notification.h"
#include "master/chunks/tail_lengths.h"
#include "master/expiry/arrival_trial.h"

namespace appendfs {

void ArrivalLog::Propose(v1::MetaOp op, Done done) {
  if (!ArrivalTrial::IsNeededFor(op)) return log_.Propose(std::move(op), std::move(done));
  const absl::StatusOr<ArrivalTrial> trial =
      ArrivalTrial::Begin(log_.Snapshot(), op, clock_.WallNanos());
  if (!trial.ok()) return Enqueue(std::move(op), std::move(done));  // which reports the error
  if (trial->arrivals().empty()) return log_.Propose(std::move(op), std::move(done));
  const ArrivalTrial::Arrival& first = trial->arrivals().front();
  if (!first.is_growing || op.has_restore_trash()) return Enqueue(std::move(op), std::move(done));
  // Sealing the last chunk makes the file's size count for the trials of the next files. If that
  // fails, the trial asks the chunkservers.
  const InodeId inode(first.record.attributes().inode());
  chunks_.HoldTail(inode, [running = running_, inode, op = std::move(op),
                           done = std::move(done)](const absl::StatusOr<v1::Chunk>& held) mutable {
    const auto log = running->Acquire();
    if (!log) return;
    if (held.ok()) log->chunks_.ReleaseTail(inode);
    log->Enqueue(std::move(op), std::move(done));
  });
}

void ArrivalLog::Enqueue(v1::MetaOp op, Done done) {
  executor_->Post([this, op = std::move(op), done = std::move(done)]() mutable {
    TryAndCommit(std::move(op), std::move(done));
  });
}

void ArrivalLog::TryAndCommit(v1::MetaOp op, Done done) {
  const absl::StatusOr<ArrivalTrial> trial =
      ArrivalTrial::Begin(log_.Snapshot(), op, clock_.WallNanos());
  const auto tail_lengths = [this](const auto& tails) { return QueryTailLengths(chunks_, tails); };
  if (const absl::Status fits = trial.ok() ? trial->Check(tail_lengths) : trial.status();
      !fits.ok()) {
    v1::MetaResult refusal;
    *refusal.mutable_error() = ToProto(fits);
    return std::move(done)(std::move(refusal));
  }
  absl::Notification finished;
  // This also runs if the log drops the callback.
  absl::Cleanup finish = [&finished] { finished.Notify(); };
  log_.Propose(std::move(op), [done = std::move(done), finish = std::move(finish)](
                                  absl::StatusOr<v1::MetaResult> result) mutable {
    std::move(done)(std::move(result));
    std::move(finish).Invoke();
  });
  finished.WaitForNotification();
}

}  // namespace appendfs
