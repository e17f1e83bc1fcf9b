#include "master/services/backup_sender.h"

#include <glog/logging.h>

#include <utility>

#include "common/protocol.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/storage/backup_file.h"
#include "master/storage/check_tables.h"

namespace appendfs {

BackupSender::BackupSender(const Clock& clock, ClusterEvents& events, WithTables with_tables)
    : clock_(clock),
      events_(events),
      with_tables_(std::move(with_tables)),
      thread_(MakeThreadExecutor("backup")) {}

grpc::ServerWriteReactor<v1::SaveBackupPiece>* BackupSender::Send(
    grpc::CallbackServerContext* context, const v1::SaveBackupRequest& request) {
  auto* stream = new StreamWriter<v1::SaveBackupPiece>(context);
  absl::Status allowed = CheckProtocol(request.version(), "the client");
  if (allowed.ok() && is_busy_.exchange(true))
    allowed = MakeError(v1::NOT_READY, "another backup is in progress: retry when it has finished");
  if (!allowed.ok()) {
    stream->End(allowed);
    return stream;
  }
  thread_->Post([this, stream, caller = CallerOf(*context)] {
    const absl::Status sent =
        with_tables_([&](const KeyValueReader& tables) { return SendTo(*stream, caller, tables); });
    is_busy_ = false;
    stream->End(sent);
  });
  return stream;
}

absl::Status BackupSender::SendTo(StreamWriter<v1::SaveBackupPiece>& stream,
                                  const std::string& caller, const KeyValueReader& tables) {
  // The empty pieces keep the client from timing out.
  const absl::Status restorable =
      CheckRestorable(tables, [&] { return stream.Write(v1::SaveBackupPiece()); });
  absl::StatusOr<v1::BackupTotals> totals =
      !restorable.ok() ? restorable
                       : WriteBackup(tables, clock_.WallNanos(), [&](std::string_view bytes) {
                           v1::SaveBackupPiece piece;
                           piece.set_data(bytes.data(), bytes.size());
                           return stream.Write(std::move(piece));
                         });
  if (!totals.ok()) {
    LOG(WARNING) << "backup for " << caller << " failed: " << totals.status().message();
    events_.Emit({"backup-failed", ClusterEvent::Level::kWarning,
                  StrCat("the backup for ", caller,
                         " is incomplete: ", FromAbsl(totals.status().message()))});
    return totals.status();
  }
  LOG(INFO) << "backup for " << caller << ": bytes=" << totals->bytes()
            << " inodes=" << totals->inodes() << " index=" << totals->head().applied_index();
  const std::string event_text = StrCat("a backup was made for ", caller, ": ", totals->inodes(),
                                        " inodes, ", totals->bytes(), " bytes");
  v1::SaveBackupPiece last;
  *last.mutable_totals() = *std::move(totals);
  APPENDFS_RETURN_IF_ERROR(stream.Write(std::move(last)));
  events_.Emit({"backup-made", ClusterEvent::Level::kInfo, event_text});
  return absl::OkStatus();
}

}  // namespace appendfs
