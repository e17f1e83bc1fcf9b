#include "master/chunks/cluster/cluster_state.h"

#include <algorithm>

#include "absl/time/clock.h"
#include "common/str_cat.h"
#include "master/state/incarnations.h"
#include "master/tables/layout.h"

namespace appendfs {
namespace {

// A server counts as unresponsive after missing this many heartbeats.
constexpr int kHeartbeatsMissed = 3;

ServerTableOptions ServerOptions(const ChunkManagerOptions& options) {
  ServerTableOptions servers;
  servers.dead_after = options.dead_after;
  servers.unseen_after = options.safe_mode;
  servers.responsive_within = kHeartbeatsMissed * options.heartbeat_interval;
  return servers;
}

// Returns the end of the server's maintenance in monotonic time, if it is still in maintenance. The
// result is capped because the wall clock may have been wrong when the end was logged.
std::optional<Duration> MaintenanceLeft(const v1::ServerRecord& record, Duration now,
                                        uint64_t wall_ns) {
  if (record.maintenance_until_ns() <= wall_ns) return std::nullopt;
  return now + std::min(Duration(record.maintenance_until_ns() - wall_ns), kMaxMaintenance);
}

}  // namespace

ClusterState::ClusterState(const ChunkManagerOptions& options, MetaLog& log,
                           const SessionTable& sessions, const Clock& clock, uint64_t incarnation,
                           std::string uuid, Dependencies dependencies)
    : servers(ServerOptions(options), clock.Monotonic()),
      options_(options),
      uuid_(std::move(uuid)),
      incarnation_(incarnation),
      log_(log),
      sessions_(sessions),
      clock_(clock),
      started_(clock.Monotonic()),
      client_(std::move(dependencies.client)),
      sender_(
          *client_,
          [this] {
            v1::CommandOrigin with_position = origin();
            AddPosition(with_position);
            return with_position;
          },
          [this](ServerId server) {
            absl::MutexLock lock(&mutex);
            servers.Suspect(server, Now(), false);
          }),
      executor_(std::move(dependencies.executor)) {}

v1::CommandOrigin ClusterState::origin() const {
  v1::CommandOrigin origin;
  origin.set_cluster_uuid(uuid_);
  origin.set_incarnation(incarnation_);
  origin.set_generation(options_.generation);
  return origin;
}

std::optional<v1::MetadataPosition> ClusterState::SharedPosition() const {
  if (!shares_position_) return std::nullopt;
  return ReadPosition(*Snapshot(), options_.generation).value_or(std::nullopt);
}

void ClusterState::HaltForRollback(std::string why) {
  rollback_ = std::move(why);
  safe_mode = true;
  shares_position_ = false;
  sender_.Stop();
}

void ClusterState::Stop() {
  sender_.Stop();
  {
    absl::MutexLock lock(&posting_);
    stopped_ = true;
  }
  // Work on the executor may still call the client, so the client is destroyed last.
  executor_.reset();
  client_.reset();
}

void ClusterState::Post(absl::AnyInvocable<void() &&> work) {
  absl::MutexLock lock(&posting_);
  if (!stopped_) executor_->Post(std::move(work));
}

void ClusterState::PostAfter(Duration delay, absl::AnyInvocable<void() &&> work) {
  absl::MutexLock lock(&posting_);
  if (!stopped_) executor_->PostAfter(delay, std::move(work));
}

absl::Status ClusterState::Load(const KeyValueReader& tables, LoadedChunks loaded) {
  const Duration now = Now();
  absl::Status damaged;
  APPENDFS_RETURN_IF_ERROR(tables.Scan(
      Table::kServers, "", "", [&](std::string_view key, std::string_view value) CLUSTER_LOCKED {
        v1::ServerRecord record;
        if (auto id = layout::DecodeIdKey<ServerId>(key);
            id && record.ParseFromString(std::string(value)))
          servers.Load(*id, record, MaintenanceLeft(record, now, WallNanos()));
        else
          damaged = MakeError(v1::INPUT_OUTPUT, "the table of chunkservers is damaged");
        return damaged.ok();
      }));
  APPENDFS_RETURN_IF_ERROR(damaged);
  for (const v1::Chunk& chunk : loaded.open) AddOpen(chunk);
  if (loaded.lent)
    chunks.UseSealed(std::move(loaded.lent));
  else
    chunks.LoadSealed(std::move(loaded.at_rest));
  return absl::OkStatus();
}

void ClusterState::CountReplicas(const OpenChunk& chunk, int difference) {
  for (const OpenChunk::Member& member : chunk.members)
    servers.AddOpenReplica(member.server, member.server == chunk.primary(), difference);
}

OpenChunk& ClusterState::AddOpen(const v1::Chunk& record) {
  OpenChunk& chunk = chunks.AddOpen(record, Now());
  CountReplicas(chunk, 1);
  return chunk;
}

void ClusterState::UpdateOpen(OpenChunk& chunk, const v1::Chunk& record) {
  CountReplicas(chunk, -1);
  if (chunk.record.epoch() != record.epoch())
    for (OpenChunk::Member& member : chunk.members) member.lagging = false;
  chunk.record = record;
  CountReplicas(chunk, 1);
}

void ClusterState::RemoveOpen(OpenChunk& chunk) {
  CountReplicas(chunk, -1);
  chunks.RemoveOpen(chunk.handle());
}

void ClusterState::Propose(v1::MetaOp op, ProposeCallback done) {
  Post([this, op = std::move(op), done = std::move(done)]() mutable {
    log_.Propose(std::move(op),
                 [this, done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
                   if (result.ok() && result->has_error()) result = FromProto(result->error());
                   absl::MutexLock lock(&mutex);
                   std::move(done)(std::move(result));
                 });
  });
}

void ClusterState::Reconnect(ServerId server, std::string address, bool restarted) {
  Post([this, server, address = std::move(address), restarted] {
    client_->Reconnect(address);
    if (restarted) sender_.Restarted(server);
  });
}

void ClusterState::OnSuperseded(const absl::Status& why) {
  if (std::exchange(superseded_, true) || !options_.on_superseded) return;
  Post([this, why] { options_.on_superseded(why); });
}

void ClusterState::EmitServerEvent(std::string_view kind, ClusterEvent::Level level,
                                   ServerId server, std::string_view what) const {
  events().Emit(
      {std::string(kind), level,
       StrCat("chunkserver ", server, " (", servers.AddressOf(server).address(), ") ", what),
       server});
}

void ClusterState::YieldMutex() { absl::SleepFor(absl::Microseconds(200)); }

}  // namespace appendfs
