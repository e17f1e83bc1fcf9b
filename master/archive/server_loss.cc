#include "master/archive/server_loss.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "common/planted.h"
#include "common/stamps.h"
#include "master/state/append_time.h"
#include "master/state/chunk_objects.h"
#include "master/state/format.h"
#include "master/state/quotas.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {
namespace {

constexpr size_t kCutBatchBytes = 4 << 20;

// Gets all chunks in the order of their table, and rewrites those that are not completely in the
// bucket, and their files.
class FileCutter {
 public:
  FileCutter(DurableTables& tables, uint64_t backup_ns, uint64_t retention_ms,
             const std::function<void(const CutFile&)>& on_cut)
      : tables_(tables),
        backup_ns_(backup_ns),
        retention_ms_(retention_ms),
        on_cut_(on_cut),
        changes_(std::in_place, &tables) {}

  absl::Status Add(v1::ChunkRecord record) {
    const v1::Chunk& chunk = record.chunk();
    if (InodeId(chunk.inode()) != file_.inode) {
      APPENDFS_RETURN_IF_ERROR(EndFile());
      file_ = {InodeId(chunk.inode())};
    }
    const bool follows_hole = chunk.base_offset() != file_.bytes && !PLANTED(kRestorePastHole);
    if (follows_hole || record.objects().empty()) {
      file_.has_changed = true;
      changes_->Delete(Table::kHandles, layout::IdKey(ChunkHandle(chunk.handle())));
      changes_->Delete(Table::kChunks, layout::ChunkKey(file_.inode, chunk.index()));
      return absl::OkStatus();
    }
    if (chunk.tier() == v1::TIER_LOCAL) {
      file_.has_changed = true;
      file_.was_unsealed = chunk.state() != v1::SEALED;
      SealAtArchivedLength(record);
      PutChunk(*changes_, record);
    }
    file_.bytes += chunk.length();
    file_.last = std::move(record);
    return absl::OkStatus();
  }

  absl::Status Finish() {
    APPENDFS_RETURN_IF_ERROR(EndFile());
    return changes_->empty() ? absl::OkStatus() : tables_.Commit(*changes_);
  }

 private:
  absl::Status EndFile() {
    if (!file_.has_changed) return absl::OkStatus();
    const std::string key = layout::IdKey(file_.inode);
    APPENDFS_ASSIGN_OR_RETURN(auto inode,
                              GetRecord<v1::InodeRecord>(*changes_, Table::kInodes, key));
    if (inode)
      APPENDFS_RETURN_IF_ERROR(Resize(*inode));
    else if (!file_.last)
      changes_->Delete(Table::kOrphans, key);  // its purge had only these chunks left
    if (changes_->bytes() < kCutBatchBytes) return absl::OkStatus();
    APPENDFS_RETURN_IF_ERROR(tables_.Commit(*changes_));
    changes_.emplace(&tables_);
    return absl::OkStatus();
  }

  absl::Status Resize(v1::InodeRecord& inode) {
    const uint64_t known_bytes = BytesCharged(inode);
    // Of an unsealed chunk without objects, the master may not have known any bytes.
    if (file_.bytes < known_bytes || (!inode.tail_sealed() && !file_.was_unsealed))
      on_cut_({file_.inode, file_.bytes, known_bytes});
    if (file_.bytes > known_bytes) {
      // The master had not learned of the last appends. Retention, expiry and the cold tier must
      // not take the file for older than it is.
      const uint64_t appended_ns = std::min(backup_ns_, file_.last->objects().rbegin()->round());
      file_.last->set_mtime_ns(std::max(file_.last->mtime_ns(), appended_ns));
      PutChunk(*changes_, *file_.last);
      AdvanceTimes(inode, appended_ns);
      inode.set_grew_ns(std::max(inode.grew_ns(), appended_ns));
      inode.set_rests_since_ms(retention_ms_);
    }
    // The master learns of a chunk's delay only when that is parked or sealed.
    if (file_.bytes > inode.attributes().sealed_bytes() && AllowsStamps(*changes_))
      RaiseDelay(inode, kUnknownDelay);
    inode.mutable_attributes()->set_sealed_bytes(file_.bytes);
    inode.set_chunk_count(file_.last ? file_.last->chunk().index() + 1 : 0);
    inode.set_tail_handle(file_.last ? file_.last->chunk().handle() : 0);
    inode.set_tail_sealed(file_.last.has_value());
    inode.clear_tail_bytes();
    inode.clear_memory();
    PutInode(*changes_, inode);
    return ChargeGrowth(*changes_, inode, known_bytes);
  }

  DurableTables& tables_;
  const uint64_t backup_ns_, retention_ms_;
  const std::function<void(const CutFile&)>& on_cut_;
  std::optional<Overlay> changes_;
  struct {
    InodeId inode;
    uint64_t bytes = 0;
    std::optional<v1::ChunkRecord> last;  // of the chunks that stay
    bool has_changed = false;
    bool was_unsealed = false;  // of `last`
  } file_;
};

}  // namespace

absl::Status ApplyServerLoss(DurableTables& tables, KeyValueTransaction& meta,
                             const std::function<void(const CutFile&)>& on_cut) {
  APPENDFS_ASSIGN_OR_RETURN(auto restore,
                            GetRecord<v1::RestoreRecord>(meta, Table::kMeta, kRestoredKey));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retention_ms, RetentionTime(meta));
  const std::unique_ptr<KeyValueReader> before = tables.Snapshot();
  FileCutter cutter(tables, restore->backup_made_ns(), retention_ms, on_cut);
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(*before, [&](const v1::ChunkRecord& record) {
    status = cutter.Add(record);
    return status.ok();
  }));
  APPENDFS_RETURN_IF_ERROR(status);
  APPENDFS_RETURN_IF_ERROR(cutter.Finish());

  // An old server that comes back must be refused, even if the backup does not know it. Its
  // replicas are longer than the cut chunks, and repair would truncate the only copy of those
  // bytes.
  restore->set_joined_from(restore->joined_below());
  PutRecord(meta, Table::kMeta, kRestoredKey, *restore);
  for (const Table table : {Table::kServers, Table::kGarbage})
    APPENDFS_RETURN_IF_ERROR(
        before->Scan(table, "", "", [&](std::string_view key, std::string_view) {
          meta.Delete(table, key);
          return true;
        }));
  APPENDFS_ASSIGN_OR_RETURN(
      auto fleet, GetRecord<v1::FleetSettings>(meta, Table::kMeta, layout::kFleetSettingsKey));
  if (!fleet) return absl::OkStatus();
  fleet->clear_copysets();
  PutRecord(meta, Table::kMeta, layout::kFleetSettingsKey, *fleet);
  return absl::OkStatus();
}

}  // namespace appendfs
