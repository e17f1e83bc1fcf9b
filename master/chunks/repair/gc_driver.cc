#include "master/chunks/repair/gc_driver.h"

#include <glog/logging.h>

#include <algorithm>

#include "common/planted.h"
#include "common/str_cat.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {
namespace {

constexpr size_t kMaxHandlesPerForget = 1000;
// Covers a deletion and the next heartbeat. The pause lets writers learn of a cluster that stays
// full although files are purged all the time.
constexpr Duration kFreeingTime = std::chrono::seconds(2), kFreeingPause = std::chrono::seconds(1);

// Returns whether the chunk may have been created after the backup that the tables were restored
// from, so that it may have the only copy of some data. A chunk that has belonged to a file since
// the restore is in the garbage table, and returns false.
bool MayPostdateBackup(const KeyValueReader& tables, ChunkHandle handle) {
  auto restored = GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey);
  if (restored.ok() && (!*restored || handle.value() >= (*restored)->kept_below())) return false;
  auto garbage = tables.Get(Table::kGarbage, layout::IdKey(handle));
  return !restored.ok() || !garbage.ok() || !*garbage;
}

}  // namespace

absl::Status GcDriver::Load(const KeyValueReader& tables) {
  absl::Status damaged;
  APPENDFS_RETURN_IF_ERROR(tables.Scan(
      Table::kGarbage, "", "", [&](std::string_view key, std::string_view value) CLUSTER_LOCKED {
        v1::GarbageRecord record;
        const auto handle = layout::DecodeIdKey<ChunkHandle>(key);
        if (!handle || !record.ParseFromString(std::string(value))) {
          damaged = MakeError(v1::INPUT_OUTPUT, "the table of garbage is damaged");
          return false;
        }
        std::vector<ServerId> holders;
        for (uint64_t server : record.servers())
          if (cluster_.servers.Find(ServerId(server))) holders.push_back(ServerId(server));
        collector_.Add(*handle, holders, true, DeletableAt(record));
        return true;
      }));
  return damaged;
}

// --- adding garbage ---------------------------------------------------------------------

void GcDriver::Add(std::vector<ChunkHandle> handles) {
  if (handles.empty()) return;
  cluster_.Post([this, handles = std::move(handles)] {
    const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
    for (ChunkHandle handle : handles) {
      const absl::StatusOr<std::optional<v1::GarbageRecord>> record =
          GetRecord<v1::GarbageRecord>(*tables, Table::kGarbage, layout::IdKey(handle));
      const bool logged = record.ok() && record->has_value();
      absl::MutexLock lock(&cluster_.mutex);
      std::vector<ServerId> servers;
      if (logged)
        for (uint64_t id : (*record)->servers())
          if (const ServerState* server = cluster_.servers.Find(ServerId(id));
              server && server->known)
            servers.push_back(server->id);
      Drop(handle, std::move(servers), logged, logged ? DeletableAt(**record) : Duration::zero());
    }
  });
}

Duration GcDriver::DeletableAt(const v1::GarbageRecord& record) const {
  const uint64_t now_ns = cluster_.WallNanos();
  if (record.keep_until_ns() <= now_ns) return Duration::zero();
  return cluster_.Now() + Duration(record.keep_until_ns() - now_ns);
}

void GcDriver::Drop(ChunkHandle handle, std::vector<ServerId> servers, bool logged,
                    Duration keep_until) {
  if (const SealedChunk* sealed = cluster_.chunks.FindSealed(handle))
    for (const SealedChunk::Replica& replica : sealed->replicas())
      servers.push_back(cluster_.servers.AtSlot(replica.server).id);
  OpenChunk* open = cluster_.chunks.FindOpen(handle);
  if (open)
    for (const OpenChunk::Member& member : open->members) servers.push_back(member.server);
  cluster_.chunks.RemoveSealed(handle);
  collector_.Add(handle, servers, logged, keep_until);
  if (keep_until == Duration::zero() && cluster_.Now() >= freeing_until_ + kFreeingPause)
    freeing_until_ = cluster_.Now() + kFreeingTime;
  if (open)
    recovery_driver_.Drop(
        *open, MakeError(v1::NO_ENTRY, StrCat("chunk ", handle, ": its file is removed")));
}

void GcDriver::OnSettled(const RecoveryResult& chunk) {
  if (chunk.outcome == RecoveryResult::Outcome::kSealed && chunk.record.length() == 0)
    collector_.Add(chunk.handle(), chunk.servers, true);
}

// --- deleting garbage --------------------------------------------------------------------

void GcDriver::OnTick(Duration now) {
  if (!cluster_.MayDelete() && !PLANTED(kDeleteUngreeted)) return;
  // Wait for the server's full report. A replica that is deleted during the report could still
  // appear in it, and would be quarantined.
  const auto has_reported = [&](ServerId id) CLUSTER_LOCKED {
    const ServerState* server = cluster_.servers.Find(id);
    return server && server->reported;
  };
  for (const GarbageCollector::Delete& due : collector_.TakeDue(now, has_reported)) Delete(due);
  ForgetFinished();
}

void GcDriver::Delete(const GarbageCollector::Delete& due) {
  cluster_.Post([this, due] {
    const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
    const bool preserve = MayPostdateBackup(*tables, due.handle);
    const absl::StatusOr<std::optional<v1::ChunkRecord>> used = FindChunk(*tables, due.handle);
    absl::MutexLock lock(&cluster_.mutex);
    if (!used.ok() || *used) return CancelDeletion(due, used);
    const auto done = [this, due](const absl::Status& status)
                          CLUSTER_LOCKED { collector_.OnDeleted(due, status, cluster_.Now()); };
    if (!preserve)
      return cluster_.Send(due.server, DeleteChunk{due.handle},
                           [done](const absl::StatusOr<v1::DeleteChunksResponse::Item>& deleted)
                               CLUSTER_LOCKED { done(deleted.status()); });
    LOG(INFO) << "kept: chunk=" << due.handle << " server=" << due.server
              << ": no file refers to it, but it may have been created after the backup";
    // Fence the replica, so that it accepts no more appends.
    v1::FenceRequest::Item fence;
    fence.set_handle(due.handle.value());
    fence.set_epoch(kLastEpoch);
    cluster_.Send(due.server, std::move(fence),
                  [done](const absl::StatusOr<v1::FenceResponse::Item>& fenced) CLUSTER_LOCKED {
                    done(IsTransient(fenced.status()) ? fenced.status() : absl::OkStatus());
                  });
  });
}

// The in-memory state was wrong. That must not cause data loss.
void GcDriver::CancelDeletion(const GarbageCollector::Delete& due,
                              const absl::StatusOr<std::optional<v1::ChunkRecord>>& used) {
  collector_.OnDeleted(due, used.status(), cluster_.Now());
  if (!used.ok()) return;
  LOG(ERROR) << "not deleted: chunk=" << due.handle << " server=" << due.server
             << ": a file refers to it, but it was missing from the in-memory chunk table";
  const v1::Chunk& chunk = (*used)->chunk();
  if (chunk.state() != v1::SEALED) return;
  SealedChunk* known = cluster_.chunks.FindSealed(due.handle);
  if (!known) known = &cluster_.chunks.AddSealed(chunk);
  known->Set(*cluster_.servers.Find(due.server), ReplicaHealth::kHolder);
}

void GcDriver::ForgetFinished() {
  const std::vector<ChunkHandle> finished = collector_.TakeFinished();
  for (size_t i = 0; i < finished.size(); i += kMaxHandlesPerForget) {
    v1::MetaOp op;
    for (size_t j = i; j < std::min(finished.size(), i + kMaxHandlesPerForget); ++j)
      op.mutable_forget_garbage()->add_handles(finished[j].value());
    cluster_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>& result) {
      if (!result.ok())
        LOG(ERROR) << "cannot remove deleted chunks from the garbage table: "
                   << result.status().message();
    });
  }
}

}  // namespace appendfs
