#include "master/chunks/recovery/recovery_steps.h"

#include <glog/logging.h>

#include <utility>
#include <vector>

#include "common/planted.h"
#include "master/chunks/recovery/planted_memory.h"
#include "master/state/chunk_objects.h"

namespace appendfs {

v1::DedupMemory LiveDedupTable(const SessionTable& sessions, v1::DedupMemory memory) {
  v1::DedupMemory live;
  for (v1::ClientMemory& client : *memory.mutable_clients())
    if (sessions.IsLive(ClientId(client.client_id()))) live.add_clients()->Swap(&client);
  return live;
}

// --- the log ------------------------------------------------------------------------

void RecoverySteps::Log(const OpenChunk& chunk, v1::MetaOp op, OnLogged on_logged) {
  cluster_.Propose(std::move(op), [this, handle = chunk.handle(),
                                   on_logged](absl::StatusOr<v1::MetaResult> result) {
    with_recovery_(handle, [&](OpenChunk& chunk, ChunkRecovery& recovery) CLUSTER_LOCKED {
      if (result.ok()) cluster_.UpdateOpen(chunk, result->chunk().chunk());
      (recovery.*on_logged)(result.status(), cluster_.Now());
    });
  });
}

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::LogBegin& step) {
  v1::MetaOp op;
  op.mutable_begin_recovery()->set_handle(chunk.handle().value());
  op.mutable_begin_recovery()->set_epoch(step.epoch.value());
  cluster_.Propose(
      std::move(op), [this, handle = chunk.handle()](const absl::StatusOr<v1::MetaResult>& result) {
        with_recovery_(handle, [&](OpenChunk& chunk, ChunkRecovery& recovery) CLUSTER_LOCKED {
          ChunkRecovery::LoggedLength logged;
          if (result.ok()) {
            cluster_.UpdateOpen(chunk, result->chunk().chunk());
            chunk.history = result->chunk().history();
            logged.at_least = chunk.history.min_length();
            logged.archived = ArchivedLength(result->chunk());
            logged.may_be_cold = result->chunk().is_from_backup();
            logged.is_archive_final = result->chunk().has_final_objects();
            if (chunk.history.parked_through_epoch() == chunk.record.epoch())
              logged.final_crc32c = chunk.history.parked_crc32c();
          }
          recovery.OnBeginLogged(result.status(), logged, cluster_.Now());
        });
      });
}

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::LogSeal& step,
                       const std::string& forced_by) {
  v1::MetaOp op;
  v1::SealChunkOp& seal = *op.mutable_seal_chunk();
  seal.set_handle(chunk.handle().value());
  seal.set_epoch(step.epoch.value());
  seal.set_length(step.length);
  seal.set_crc32c(step.crc32c);
  if (!PLANTED(kForgetOnRoll))
    *seal.mutable_memory() = LiveDedupTable(cluster_.sessions(), std::move(step.memory));
  if (PLANTED(kForgetOlder)) ForgetBefore(chunk.record.base_offset(), *seal.mutable_memory());
  seal.set_mtime_ns(step.mtime_ns);
  seal.set_delay_seconds(step.delay_seconds);
  if (step.length == 0)
    for (ServerId server : step.unconfirmed) seal.add_unconfirmed(server.value());
  if (step.forced) {
    v1::ForcedSeal& forced = *seal.mutable_forced();
    forced.set_operator_host(forced_by);
    for (ServerId server : step.answered) forced.add_answered(server.value());
    for (ServerId server : step.missing) forced.add_missing(server.value());
  }
  Log(chunk, std::move(op), &ChunkRecovery::OnSealLogged);
}

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::LogPark& step) {
  v1::MetaOp op;
  v1::ParkChunkOp& park = *op.mutable_park_chunk();
  park.set_handle(chunk.handle().value());
  park.set_epoch(step.epoch.value());
  park.set_length(step.length);
  park.set_crc32c(step.crc32c);
  if (!PLANTED(kForgetOnPark))
    *park.mutable_memory() = LiveDedupTable(cluster_.sessions(), std::move(step.memory));
  park.set_mtime_ns(step.mtime_ns);
  park.set_delay_seconds(step.delay_seconds);
  Log(chunk, std::move(op), &ChunkRecovery::OnParkLogged);
}

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::LogReopen& step) {
  std::vector<ServerId> members;
  for (const OpenChunk::Member& member : chunk.members) members.push_back(member.server);
  const ServerId primary = cluster_.servers.ChoosePrimary(members, cluster_.Now(), chunk.writer);
  v1::MetaOp op;
  v1::ReopenChunkOp& reopen = *op.mutable_reopen_chunk();
  reopen.set_handle(chunk.handle().value());
  reopen.set_epoch(step.epoch.value());
  reopen.set_primary_id(primary.value());
  reopen.set_length(step.length);
  reopen.set_mtime_ns(step.mtime_ns);
  cluster_.Propose(std::move(op), [this, handle = chunk.handle(),
                                   primary](absl::StatusOr<v1::MetaResult> result) {
    with_recovery_(handle, [&](OpenChunk& chunk, ChunkRecovery& recovery) CLUSTER_LOCKED {
      if (result.ok()) cluster_.UpdateOpen(chunk, result->chunk().chunk());
      recovery.OnReopenLogged(result.status(), primary, cluster_.Now());
    });
  });
}

// --- the servers ---------------------------------------------------------------------

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::SendFence& step) {
  v1::FenceRequest::Item item;
  item.set_handle(chunk.handle().value());
  item.set_epoch(step.epoch.value());
  cluster_.Send(
      step.server, std::move(item),
      [this, handle = chunk.handle(), server = step.server,
       epoch = step.epoch](absl::StatusOr<v1::FenceResponse::Item> result) CLUSTER_LOCKED {
        const absl::Status status = result.status();
        absl::StatusOr<FenceAnswer> answer = FenceAnswer{};
        if (result.ok())
          answer = FenceAnswer{result->durable_length(),
                               result->crc32c(),
                               result->mtime_ns(),
                               result->sealed(),
                               std::move(*result->mutable_memory()),
                               /*in_doubt=*/false,
                               result->delay_seconds()};
        else
          answer = status;
        with_recovery_(handle, [&](OpenChunk& chunk, ChunkRecovery& recovery) CLUSTER_LOCKED {
          if (answer.ok())
            answer->in_doubt =
                cluster_.servers.Find(server)->last_loss > chunk.history.losses_when_opened();
          const bool first_failure =
              recovery.OnFenceAnswer(server, epoch, std::move(answer), cluster_.Now());
          if (!status.ok() && first_failure)
            LOG(WARNING) << "fence failed: chunk=" << handle << " epoch=" << epoch
                         << " server=" << server << ": " << status.message();
        });
      });
}

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::SendConform& step) {
  v1::ConformRequest::Item item;
  item.set_handle(chunk.handle().value());
  item.set_inode(chunk.inode().value());
  item.set_epoch(step.epoch.value());
  item.set_base_offset(chunk.record.base_offset());
  item.set_length(step.length);
  for (v1::ServerAddress& source : cluster_.servers.SourcesFor(step.server, step.sources))
    *item.add_sources() = std::move(source);
  // A replica with excess bytes refuses, and is repaired later. Of two members, both are needed.
  item.set_rescues(chunk.members.size() > size_t{kWriteQuorum});
  *item.mutable_memory() = std::move(step.memory);
  item.set_mtime_ns(step.mtime_ns);
  item.set_check_crc(true);
  item.set_crc32c(step.crc32c);
  cluster_.Send(step.server, std::move(item),
                [this, handle = chunk.handle(), server = step.server, epoch = step.epoch](
                    absl::StatusOr<v1::ConformResponse::Item> result) CLUSTER_LOCKED {
                  with_recovery_(handle, [&](OpenChunk&, ChunkRecovery& recovery) {
                    const bool first_failure =
                        recovery.OnConformAnswer(server, epoch, result.status(), cluster_.Now());
                    if (!result.ok() && first_failure)
                      LOG(WARNING) << "copy failed: chunk=" << handle << " epoch=" << epoch
                                   << " server=" << server << ": " << result.status().message();
                  });
                });
}

void RecoverySteps::Do(const OpenChunk& chunk, ChunkRecovery::SendOpen& step) {
  v1::OpenChunksRequest::Item item;
  item.set_handle(chunk.handle().value());
  item.set_epoch(step.epoch.value());
  item.set_length(step.length);
  item.set_mtime_ns(step.mtime_ns);
  item.set_primary_id(step.primary.value());
  for (const OpenChunk::Member& member : chunk.members)
    *item.add_members() = cluster_.servers.AddressOf(member.server);
  cluster_.Send(step.server, std::move(item),
                [this, handle = chunk.handle(), server = step.server,
                 epoch = step.epoch](absl::StatusOr<v1::OpenChunksResponse::Item> result) {
                  if (!result.ok())
                    LOG(WARNING) << "open failed: chunk=" << handle << " epoch=" << epoch
                                 << " server=" << server << ": " << result.status().message();
                  with_recovery_(handle, [&](OpenChunk&, ChunkRecovery& recovery) {
                    recovery.OnOpenAnswer(server, epoch, result.status(), cluster_.Now());
                  });
                });
}

}  // namespace appendfs
