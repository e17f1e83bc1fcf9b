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
    // A copy that has just been written is there already. Without its date it would count as the
    // newest file, and displace newer ones. So it gets the date, and the limit removes it.
    const bool dates_copy = op.has_set_attributes();
    log->Enqueue(std::move(op), std::move(done), /*only_reports=*/dates_copy);
  });
}

void ArrivalLog::Enqueue(v1::MetaOp op, Done done, bool only_reports) {
  executor_->Post([this, op = std::move(op), done = std::move(done), only_reports]() mutable {
    TryAndCommit(std::move(op), std::move(done), only_reports);
  });
}

void ArrivalLog::TryAndCommit(v1::MetaOp op, Done done, bool only_reports) {
  const absl::StatusOr<ArrivalTrial> trial =
      ArrivalTrial::Begin(log_.Snapshot(), op, clock_.WallNanos());
  const absl::Status fits = trial.ok() ? trial->Check(TailLengthsFrom(chunks_)) : trial.status();
  v1::MetaResult refusal;
  if (!fits.ok()) *refusal.mutable_error() = ToProto(fits);
  if (!fits.ok() && !only_reports) return std::move(done)(std::move(refusal));
  absl::Notification finished;
  // This also runs if the log drops the callback.
  absl::Cleanup finish = [&finished] { finished.Notify(); };
  log_.Propose(std::move(op), [done = std::move(done), finish = std::move(finish),
                               refusal](absl::StatusOr<v1::MetaResult> result) mutable {
    if (result.ok() && refusal.has_error()) result = std::move(refusal);
    std::move(done)(std::move(result));
    std::move(finish).Invoke();
  });
  finished.WaitForNotification();
}

}  // namespace appendfs
