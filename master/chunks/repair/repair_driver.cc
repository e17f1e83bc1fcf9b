#include "master/chunks/repair/repair_driver.h"

#include <glog/logging.h>

#include <string_view>
#include <utility>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/chunks/recovery/recovery_steps.h"
#include "master/chunks/repair/replica_command.h"
#include "master/state/reads.h"

namespace appendfs {
namespace {

std::string_view Name(RepairTask::Kind kind) {
  switch (kind) {
    case RepairTask::Kind::kConform: return "conform";
    case RepairTask::Kind::kCopy: return "copy";
    case RepairTask::Kind::kDelete: return "delete";
    case RepairTask::Kind::kSeal: return "seal";
  }
  return "";
}

}  // namespace

void RepairDriver::OnSettled(const RecoveryResult& chunk) {
  if (!cluster_.chunks.FindSealed(chunk.handle())) return;
  const Duration now = cluster_.Now();
  // The chunk may have only two replicas, so check whether it needs a copy.
  planner_.Recheck(chunk.handle(), now);
  if (chunk.outcome == RecoveryResult::Outcome::kSealed) RunDue(now);
}

void RepairDriver::OnTick(Duration now) {
  RunDue(now, /*is_tick=*/true);
  ReportIfDone();
}

void RepairDriver::RunDue(Duration now, bool is_tick) {
  const bool may_delete = cluster_.MayDelete();
  // The leader lease has lapsed for a moment. Leave the due tasks for later.
  if (!may_delete && !cluster_.safe_mode) return;
  const std::vector<RepairTask> tasks =
      is_tick ? planner_.Plan(now, !may_delete) : planner_.PlanBriefly(now, !may_delete);
  for (const RepairTask& task : tasks) Run(task);
}

void RepairDriver::Run(const RepairTask& task) {
  if (task.kind != RepairTask::Kind::kConform || task.salvage)
    LOG(INFO) << "repair: " << (task.salvage ? "salvage" : Name(task.kind))
              << " chunk=" << task.handle << " server=" << task.server;
  if (task.kind == RepairTask::Kind::kDelete)
    return cluster_.Send(task.server, DeleteChunk{task.handle},
                         [this, task](const absl::StatusOr<v1::DeleteChunksResponse::Item>& deleted)
                             CLUSTER_LOCKED { Finish(task, deleted.status()); });
  cluster_.Post([this, task] {
    Record record = GetChunk(*cluster_.Snapshot(), task.handle);
    absl::MutexLock lock(&cluster_.mutex);
    if (task.kind == RepairTask::Kind::kSeal)
      Seal(task, std::move(record));
    else
      Conform(task, std::move(record));
  });
}

// A parked chunk has no primary, and every member has promised its epoch. So it can be sealed with
// its logged length, without contacting any server.
void RepairDriver::Seal(const RepairTask& task, Record record) {
  if (!record.ok()) return Finish(task, record.status());
  if (!record->has_value() || (*record)->chunk().state() != v1::PARKED)
    return Finish(task,
                  MakeError(v1::NO_ENTRY, StrCat("chunk ", task.handle, " is no longer parked")));
  const v1::Chunk& chunk = (*record)->chunk();
  v1::MetaOp op;
  v1::SealChunkOp& seal = *op.mutable_seal_chunk();
  seal.set_handle(chunk.handle());
  seal.set_epoch(chunk.epoch());
  seal.set_length(chunk.length());
  seal.set_crc32c(chunk.crc32c());
  *seal.mutable_memory() =
      LiveDedupTable(cluster_.sessions(), std::move(*(*record)->mutable_memory()));
  seal.set_mtime_ns((*record)->mtime_ns());
  cluster_.Propose(std::move(op), [this, task, file = InodeId(chunk.inode())](
                                      const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED {
    Finish(task, result.status());
    if (result.ok()) on_sealed_(file);
  });
}

void RepairDriver::Conform(const RepairTask& task, Record record) {
  if (!record.ok()) return Finish(task, record.status());
  if (!record->has_value() || (*record)->chunk().state() != v1::SEALED)
    return Finish(task, MakeError(v1::NO_ENTRY, StrCat("chunk ", task.handle, " is gone")));
  v1::ConformRequest::Item item = ReplicaCommand(**record);
  for (v1::ServerAddress& source : cluster_.servers.SourcesFor(task.server, task.sources))
    *item.add_sources() = std::move(source);
  item.set_salvage(task.salvage);
  item.set_rescues(true);
  SendConform(task, std::move(item));
}

// Most replicas have nothing to save, so a handle is allocated only when the server asks for one.
void RepairDriver::SendConform(const RepairTask& task, v1::ConformRequest::Item item) {
  cluster_.Send(task.server, item,
                [this, task, item](const absl::StatusOr<v1::ConformResponse::Item>& conformed)
                    CLUSTER_LOCKED mutable {
                      if (item.rescue_handle() != 0) {
                        OnRescued(task, item);
                      } else if (HasReason(conformed.status(), v1::NOT_PERMITTED)) {
                        item.set_rescue_handle(handle_allocator_.Take().value());
                        if (item.rescue_handle() != 0) return SendConform(task, std::move(item));
                      }
                      Finish(task, conformed.status());
                    });
}

// The bytes may have been saved even if the command has failed or timed out.
void RepairDriver::OnRescued(const RepairTask& task, const v1::ConformRequest::Item& item) {
  const ChunkHandle saved(item.rescue_handle());
  handle_allocator_.Release(saved);
  quarantine_.LookFor(task.server, saved, InodeId(item.inode()));
}

void RepairDriver::Finish(const RepairTask& task, const absl::Status& status) {
  const Duration now = cluster_.Now();
  if (!status.ok())
    LOG(WARNING) << "repair failed: " << Name(task.kind) << " chunk=" << task.handle
                 << " server=" << task.server << ": " << status.message();
  if (const SealedChunk* made = cluster_.chunks.FindSealed(task.handle);
      made && status.ok() && task.kind == RepairTask::Kind::kCopy) {
    rate_.Add(made->length(), now);
    replicas_made_ += 1;
    bytes_made_ += made->length();
  }
  planner_.OnDone(task, status, now);
  // The file was removed in the meantime, and this task may just have created a replica.
  if (task.server && !cluster_.chunks.Contains(task.handle))
    gc_driver_.Discard(task.handle, {task.server});
  RunDue(now);
}

void RepairDriver::ReportIfDone() {
  if (replicas_made_ == 0 || planner_.waiting() > 0 || planner_.rechecking_all()) return;
  cluster_.events().Emit(
      {"repair-done", ClusterEvent::Level::kInfo,
       StrCat("re-replicated ", Counted(std::exchange(replicas_made_, 0), "replica"), ", ",
              BytesToString(std::exchange(bytes_made_, 0)), ": the repair queue is empty")});
}

}  // namespace appendfs
