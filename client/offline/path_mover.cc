#include "client/offline/path_mover.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "client/append_errors.h"
#include "client/spool/run_in_parallel.h"
#include "common/escape.h"
#include "common/interruption.h"
#include "common/log_chain.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {

// Batches have no pending entry if an earlier client ended while it was refusing them, or if the
// spool directory is damaged.
PathMover::PathMover(Cluster& cluster, OfflineNamespace& local, Spool& spool,
                     const AppenderRegistry& appenders)
    : cluster_(cluster), local_(local), spool_(spool) {
  for (const std::shared_ptr<Appender>& appender : appenders.All())
    if (IsProvisional(appender->inode()) && local_.FileOf(appender->inode()) == nullptr)
      spool_.RefuseAll(
          appender->inode(),
          MakeError(v1::NO_ENTRY,
                    "the path was refused earlier, or its entry in the spool is lost"));
}

std::string PathMover::ResolveAll() {
  std::string trouble;
  std::vector<InodeId> numbers =
      cluster_.is_offline() ? std::vector<InodeId>() : local_.PendingNumbers();
  bool is_blocked = false;
  const absl::Cleanup publish = [&] { is_blocked_ = is_blocked; };
  if (numbers.empty()) return trouble;
  spool_.SetResolving(true);
  while (!cluster_.is_offline() && InterruptionStatus().ok()) {
    std::vector<Move> moves = TakeReady(numbers);
    if (moves.empty()) break;
    Deliver(moves);
    for (const auto& [entry, file, target, status] : moves) {
      if (status.ok() || !InterruptionStatus().ok()) continue;
      if (IsUndeliverable(status) && (file == nullptr || file->target() == nullptr))
        Refuse(entry, status);
      else if (trouble.empty())
        trouble =
            StrCat("not draining for ", entry.path.ToString(), ": ", FromAbsl(status.message()));
      is_blocked |= IsOutOfSpace(status);
      if (IsTransient(status)) numbers.clear();  // each of the others would take a timeout too
    }
  }
  spool_.SetResolving(false);
  return trouble;
}

std::vector<PathMover::Move> PathMover::TakeReady(std::vector<InodeId>& numbers) {
  std::vector<Move> moves;
  std::erase_if(numbers, [&](InodeId number) {
    if (moves.size() == kMaxParallelFiles) return false;
    std::optional<PendingPath> entry = local_.TakeEntry(number);
    if (entry && local_.MustWait(*entry) && !PLANTED(kResolveOutOfOrder)) return false;
    if (entry) moves.push_back({*std::move(entry), local_.FileOf(number)});
    return true;
  });
  return moves;
}

void PathMover::Deliver(std::vector<Move>& moves) {
  cluster_.RunAll(moves.size(), [&](size_t i) { moves[i].status = FindTarget(moves[i]); });
  // Several paths can lead to one log, which must get their records in order.
  std::map<InodeId, std::vector<Move*>> by_log;
  for (Move& move : moves)
    if (move.file != nullptr && move.status.ok())
      by_log[(move.target.file ? move.target.file : move.file->target())->log()].push_back(&move);
  cluster_.RunAll(by_log.size(), [&](size_t i) {
    for (Move* const move : std::next(by_log.begin(), static_cast<std::ptrdiff_t>(i))->second)
      move->status = MoveRecords(*move);
  });
}

void PathMover::OnResolved(InodeId number, InodeId inode) {
  cluster_.OnGuess();
  local_.OnResolved(number, inode);
}

absl::Status PathMover::FindTarget(Move& move) {
  const PendingPath& entry = move.entry;
  if (move.file != nullptr && move.file->target() != nullptr) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePendingPath(cluster_, entry));
  if (move.file == nullptr) {
    OnResolved(entry.number, inode);
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(move.target, cluster_.Open(inode));
  // If the file was rotated since its lookup, the next round finds the successor.
  if (IsRotatedError(move.target.file->CheckAppendable())) {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId now, ResolvePendingPath(cluster_, entry));
    if (now != inode) return MakeError(v1::STALE_COMMAND, "the file has just been rotated");
  }
  return move.target.file->CheckAppendable();
}

absl::Status PathMover::MoveRecords(const Move& move) {
  const PendingPath& entry = move.entry;
  const std::shared_ptr<OfflineFile>& file = move.file;
  if (const Cluster::Opened& target = move.target; target.file != nullptr) {
    // The claim comes last, because a reboot between it and the move makes this host look like a
    // copy of itself.
    APPENDFS_RETURN_IF_ERROR(ClaimRecords(entry, *file));
    APPENDFS_RETURN_IF_ERROR(file->Redirect(target.file, *target.appender, [&] {
      local_.journal().SaveOutcome(entry.number, target.file->inode());
    }));
  }
  // The entry must stay pending until the move is durable. Otherwise a crash would leave batches
  // without a path.
  if (!PLANTED(kResolveBeforeMove)) APPENDFS_RETURN_IF_ERROR(AwaitInSpool(*file));
  OnResolved(entry.number, file->target()->inode());
  return absl::OkStatus();
}

// Asks the master which of the file's batches this spool may append. Saves the others, which a copy
// of the spool has claimed first, in refused/.
absl::Status PathMover::ClaimRecords(const PendingPath& entry, OfflineFile& file) {
  const Sequence through =
      local_.TakesRecords(entry.number) ? Sequence(UINT64_MAX) : file.appender().NewestSpooled();
  if (!through) return absl::OkStatus();
  const absl::StatusOr<Sequence> taken = cluster_.Claim(entry, through);
  // No error here says anything about the path, so none may cause its records to be refused.
  if (!taken.ok()) return MakeError(v1::NOT_READY, FromAbsl(taken.status().message()));
  if (!*taken) return absl::OkStatus();

  APPENDFS_RETURN_IF_ERROR(AwaitInSpool(file));
  const Sequence refused = std::min(*taken, file.appender().NewestSpooled());
  const absl::Status why =
      MakeError(v1::NOT_PERMITTED, "another copy of this spool has claimed the same records");
  while (!spool_.RefuseThrough(entry.number, refused, why)) {
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (const absl::Status disk = spool_.GetContents().error; !disk.ok())
      return MakeError(v1::NOT_READY, FromAbsl(disk.message()));
  }
  return absl::OkStatus();
}

void PathMover::Refuse(const PendingPath& entry, const absl::Status& why) {
  local_.journal().SaveOutcome(entry.number, InodeId());
  LOG(ERROR) << "cannot use the path " << EscapeControls(entry.path.ToString())
             << " after the outage: " << why.message();
  if (const std::shared_ptr<OfflineFile> file = local_.FileOf(entry.number)) {
    file->Refuse(why);
    spool_.RefuseAll(entry.number, why);
  }
  cluster_.OnGuess();
  local_.OnRefused(entry.number);
}

}  // namespace appendfs
