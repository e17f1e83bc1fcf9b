#include "master/chunks/recovery/recovery_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/util/batch_scope.h"
#include "master/base/problems.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/placement.h"
#include "master/state/reads.h"

namespace appendfs {
namespace {

// A chunk is reopened only if at least 1/16 of its capacity is free.
constexpr uint64_t kMinFreeDivisor = 16;
constexpr Duration kReloadDelay = std::chrono::seconds(1);
// A recovery counts as stuck after waiting this long for servers. A server restart is much quicker.
constexpr Duration kStuckAfter = std::chrono::seconds(10);
// How long no server must have registered before a chunk counts as being on none of them.
constexpr Duration kWaitForOtherServers = std::chrono::seconds(5);
// After this long, a recovery no longer counts against the limit for background recoveries. It is
// waiting for a server or a copy, and must not hold up the chunks of other servers.
constexpr Duration kSlotTimeout = std::chrono::seconds(2);

// Unparking takes two log writes and two rounds of commands, which cost about the same for one
// chunk as for ten. So while other recoveries are running, new ones are collected for a moment.
constexpr size_t kMinRunningToHold = 2;
constexpr Duration kUnparkWindow = std::chrono::milliseconds(8);

constexpr Duration kFlapWindow = std::chrono::seconds(10);
constexpr int kFlapThreshold = 3;
constexpr Duration kFirstFlapBackoff = std::chrono::milliseconds(250);
constexpr Duration kMaxFlapBackoff = std::chrono::seconds(30);

// Returns true if some member reaches another, so that a reopened chunk would have a write quorum.
bool HasLinkedPair(const std::vector<ChunkRecovery::MemberInit>& members) {
  for (const ChunkRecovery::MemberInit& one : members)
    for (const ChunkRecovery::MemberInit& other : members)
      if (one.server != other.server && std::ranges::count(one.cut_from, other.server) == 0)
        return true;
  return false;
}

}  // namespace

RecoveryDriver::RecoveryDriver(ClusterState& cluster,
                               std::function<void(const RecoveryResult&)> on_settled)
    : cluster_(cluster),
      on_settled_(std::move(on_settled)),
      steps_(cluster, [this](ChunkHandle handle, auto action)
                          CLUSTER_LOCKED { WithRecovery(handle, action); }) {}

bool RecoveryDriver::Running::IsStuck(Duration now) const {
  const bool lacks_servers = recovery.stuck() || recovery.lacks_copy_target();
  return recovery.lacks_data() || (lacks_servers && now - since >= kStuckAfter);
}

const ChunkRecovery* RecoveryDriver::Find(ChunkHandle handle) const {
  const auto running = running_.find(handle);
  return running == running_.end() ? nullptr : &running->second->recovery;
}

size_t RecoveryDriver::CountStuck(Duration now) const {
  return queue_.CountBlockedSince(now - kStuckAfter) +
         static_cast<size_t>(
             std::count_if(running_.begin(), running_.end(),
                           [now](const auto& one) { return one.second->IsStuck(now); }));
}

// --- starting -------------------------------------------------------------------------

size_t RecoveryDriver::Load() {
  std::vector<ChunkHandle> unfinished;
  cluster_.chunks.ForEachOpen([&](const OpenChunk& chunk) {
    if (chunk.record.state() == v1::RECOVERING) unfinished.push_back(chunk.handle());
  });
  for (ChunkHandle handle : unfinished)
    Recover(*cluster_.chunks.FindOpen(handle),
            "its recovery was in progress when the master stopped", ChunkUse::kNone);
  return unfinished.size();
}

ChunkRecovery::Setup RecoveryDriver::SetupOf(const OpenChunk& chunk, ChunkUse use,
                                             Duration now) const {
  ChunkRecovery::Setup setup;
  setup.primary = chunk.primary();
  setup.epoch = chunk.epoch();
  setup.has_waiter = use != ChunkUse::kNone;
  const uint64_t capacity = chunk.record.capacity();
  bool has_space = true;
  for (const OpenChunk::Member& member : chunk.members) {
    const ServerState* server = cluster_.servers.Find(member.server);
    const bool up = server && server->alive;
    setup.members.push_back({member.server, up,
                             cluster_.servers.HasRecentHeartbeat(member.server, now),
                             server ? server->links.cut_from : std::vector<ServerId>()});
    if (up && server->available_bytes <= capacity) has_space = false;
  }
  const bool needs_other_servers =
      !HasLinkedPair(setup.members) && cluster_.servers.alive_count() > chunk.members.size();
  if (use != ChunkUse::kFinished && has_space && !needs_other_servers)
    setup.max_reopen_length = capacity - capacity / kMinFreeDivisor;
  return setup;
}

void RecoveryDriver::Recover(OpenChunk& chunk, std::string_view why, ChunkUse use,
                             std::optional<ChunkRecovery::Ended> ended) {
  const Duration now = cluster_.Now();
  if (const auto running = running_.find(chunk.handle()); running != running_.end()) {
    if (use == ChunkUse::kFinished) running->second->recovery.MustSeal(now);
    if (use != ChunkUse::kNone) running->second->recovery.OnClientWaiting(now);
    return Drive(chunk.handle());
  }
  if (use == ChunkUse::kNone) return StartOrQueue(chunk, why, /*is_idle=*/false);
  ChunkRecovery::Setup setup = SetupOf(chunk, use, now);
  setup.ended = std::move(ended);
  Start(chunk, setup, why, /*is_routine=*/false);
}

void RecoveryDriver::Start(OpenChunk& chunk, const ChunkRecovery::Setup& setup,
                           std::string_view why, bool is_routine) {
  const Duration now = cluster_.Now();
  const ChunkHandle handle = chunk.handle();
  LOG_IF(INFO, !is_routine || VLOG_IS_ON(1))
      << "recovery starts: chunk=" << handle << " epoch=" << chunk.epoch()
      << " inode=" << chunk.inode() << ": " << why;
  queue_.Remove(handle);  // after the log line, because `why` may belong to the entry
  Running& running = *(running_[handle] = std::make_unique<Running>(setup, now));
  running.is_routine = is_routine;
  running.recovery.Start(now);
  Drive(handle);
}

void RecoveryDriver::StartOrQueue(OpenChunk& chunk, std::string_view why, bool is_idle) {
  const Duration now = cluster_.Now();
  if (queue_.empty() && running_.size() < cluster_.options().max_background_recoveries)
    return Start(chunk, SetupOf(chunk, ChunkUse::kNone, now), why, is_idle);
  queue_.Add(chunk.handle(), why, is_idle, now);
  may_expedite_ = queue_.unusable() > 0;
}

bool RecoveryDriver::HasEnoughLiveMembers(const OpenChunk& chunk) const {
  size_t down = 0;
  for (const OpenChunk::Member& member : chunk.members)
    down += !cluster_.servers.IsAlive(member.server);
  return down < kWriteQuorum;
}

void RecoveryDriver::StartQueued(Duration now) {
  may_expedite_ = queue_.unusable() > 0;
  if (queue_.empty() || PLANTED(kDropQueuedRecovery)) return;
  auto active = static_cast<size_t>(std::ranges::count_if(
      running_, [now](const auto& one) { return now - one.second->since < kSlotTimeout; }));
  const auto can_start = [this](ChunkHandle handle) CLUSTER_LOCKED {
    return HasEnoughLiveMembers(*cluster_.chunks.FindOpen(handle));
  };
  for (; active < cluster_.options().max_background_recoveries; ++active) {
    const std::optional<RecoveryQueue::Entry> next = queue_.TakeNext(can_start);
    if (!next) return;
    OpenChunk& chunk = *cluster_.chunks.FindOpen(next->handle);
    ChunkRecovery::Setup setup = SetupOf(chunk, ChunkUse::kNone, now);
    // While servers are registering, the missing member is probably about to return as well.
    setup.has_waited = now - std::max(next->since, last_server_up_) >= RecoveryOptions().idle_grace;
    Start(chunk, setup, next->why, next->is_idle);
  }
}

void RecoveryDriver::Park(OpenChunk& chunk) {
  if (!running_.contains(chunk.handle())) StartOrQueue(chunk, "it is idle", /*is_idle=*/true);
}

void RecoveryDriver::Expedite(ChunkHandle handle) {
  const RecoveryQueue::Entry* queued = queue_.Find(handle);
  if (queued == nullptr || queued->is_idle) return;
  OpenChunk& chunk = *cluster_.chunks.FindOpen(handle);
  Start(chunk, SetupOf(chunk, ChunkUse::kNone, cluster_.Now()), queued->why, /*is_routine=*/false);
}

void RecoveryDriver::OnRequested(ChunkHandle handle) {
  Expedite(handle);
  queue_.Remove(handle);
}

void RecoveryDriver::RecoverForClient(OpenChunk& chunk, std::string_view why, bool full) {
  // Back off for a chunk that fails repeatedly. The waiting client's request is retried on every
  // tick.
  const auto flap = flapping_.find(chunk.handle());
  if (!full && flap != flapping_.end() && cluster_.Now() < flap->second.not_before &&
      !running_.contains(chunk.handle()))
    return;
  Recover(chunk, why, full ? ChunkUse::kFinished : ChunkUse::kAppended);
}

bool RecoveryDriver::HasWriteQuorum(const OpenChunk& chunk) const {
  int keeping_up = 0;
  bool has_primary = false;
  for (const OpenChunk::Member& member : chunk.members) {
    if (member.lagging || !cluster_.servers.IsAlive(member.server)) continue;
    ++keeping_up;
    has_primary |= member.server == chunk.primary();
  }
  return has_primary && keeping_up >= kWriteQuorum;
}

void RecoveryDriver::OnReplicaLost(OpenChunk& chunk, ServerId server, std::string_view why,
                                   ChunkUse use) {
  for (OpenChunk::Member& member : chunk.members)
    if (member.server == server) member.lagging = true;
  if (const auto running = running_.find(chunk.handle()); running != running_.end())
    running->second->recovery.OnReplicaLost(server, cluster_.Now());
  if (running_.contains(chunk.handle()) || !HasWriteQuorum(chunk)) return Recover(chunk, why, use);
  LOG(INFO) << "appends continue without server=" << server << ": chunk=" << chunk.handle()
            << " epoch=" << chunk.epoch() << " inode=" << chunk.inode() << ": " << why;
}

void RecoveryDriver::RecoverAllWithout(ServerId server, std::string_view why) {
  std::vector<ChunkHandle> handles;
  cluster_.chunks.ForEachOpen([&](const OpenChunk& chunk) CLUSTER_LOCKED {
    if (chunk.HasMember(server) && !running_.contains(chunk.handle()) && !HasWriteQuorum(chunk))
      handles.push_back(chunk.handle());
  });
  for (ChunkHandle handle : handles)
    Recover(*cluster_.chunks.FindOpen(handle), why, ChunkUse::kNone);
}

void RecoveryDriver::Unpark(const v1::ChunkRecord& record) {
  const ChunkHandle handle(record.chunk().handle());
  const SealedChunk* parked = cluster_.chunks.FindSealed(handle);
  if (record.chunk().state() != v1::PARKED || !parked || !parked->parked()) return;
  cluster_.chunks.RemoveSealed(handle);
  OpenChunk& chunk = cluster_.AddOpen(record.chunk());
  if (!held_.empty() || running_.size() >= kMinRunningToHold) {
    if (held_.empty()) cluster_.PostAfter(kUnparkWindow, [this] { ReleaseHeld(); });
    held_.insert(handle);
  }
  Start(chunk, SetupOf(chunk, ChunkUse::kAppended, cluster_.Now()),
        "it is parked, and a client appends", /*is_routine=*/true);
}

void RecoveryDriver::ReleaseHeld() {
  const BatchScope batch;
  absl::MutexLock lock(&cluster_.mutex);
  for (const ChunkHandle handle : std::exchange(held_, {})) Drive(handle);
}

void RecoveryDriver::Force(OpenChunk& chunk, const std::string& host) {
  const auto running = running_.find(chunk.handle());
  if (running == running_.end()) return;
  running->second->forced_by = host;
  running->second->recovery.Force(cluster_.Now());
  Drive(chunk.handle());
}

void RecoveryDriver::Resume(const OpenChunk& chunk, uint64_t length) {
  ChunkRecovery::SendOpen again{chunk.primary(), chunk.epoch(), chunk.primary(), length, 0};
  steps_.Do(chunk, again);
}

// --- inputs -------------------------------------------------------------------------------

void RecoveryDriver::WithRecovery(ChunkHandle handle,
                                  absl::FunctionRef<void(OpenChunk&, ChunkRecovery&)> action) {
  const auto running = running_.find(handle);
  if (running == running_.end()) return;
  action(*cluster_.chunks.FindOpen(handle), running->second->recovery);
  Drive(handle);
}

void RecoveryDriver::ForEachRecovery(absl::FunctionRef<void(ChunkRecovery&)> action) {
  std::vector<ChunkHandle> handles;
  for (const auto& [handle, running] : running_) handles.push_back(handle);
  for (ChunkHandle handle : handles)
    WithRecovery(handle, [&](OpenChunk&, ChunkRecovery& recovery) { action(recovery); });
}

void RecoveryDriver::OnSealedElsewhere(ChunkHandle handle, ServerId server) {
  Expedite(handle);  // only a running recovery can remember the server
  WithRecovery(handle, [&, now = cluster_.Now()](OpenChunk&, ChunkRecovery& recovery) {
    recovery.OnSealedElsewhere(server, now);
  });
}

void RecoveryDriver::OnServerUp(ServerId server, bool restarted) {
  last_server_up_ = cluster_.Now();
  queue_.Unblock();
  ForEachRecovery([&, now = cluster_.Now()](ChunkRecovery& recovery) {
    recovery.OnServerUp(server, restarted, now);
  });
}

void RecoveryDriver::OnServerDown(ServerId server) {
  ForEachRecovery(
      [&, now = cluster_.Now()](ChunkRecovery& recovery) { recovery.OnServerDown(server, now); });
}

void RecoveryDriver::OnLinksChanged(const ServerState& server) {
  ForEachRecovery([id = server.id, cut_from = server.links.cut_from, now = cluster_.Now()](
                      ChunkRecovery& recovery) { recovery.OnLinksChanged(id, cut_from, now); });
}

void RecoveryDriver::OnTick(Duration now) {
  ForEachRecovery([now](ChunkRecovery& recovery) { recovery.OnTick(now); });
  SealColdChunks(now);
  for (auto& [handle, running] : running_)
    ReportIfStuck(*cluster_.chunks.FindOpen(handle), *running, now);
  StartQueued(now);
}

void RecoveryDriver::SealColdChunks(Duration now) {
  std::vector<ChunkHandle> cold;
  for (const auto& [handle, running] : running_)
    if (running->recovery.has_become_cold() && !running->recovery.forced()) cold.push_back(handle);
  // The chunk may instead have moved since the backup, to any server.
  if (cold.empty() || cluster_.safe_mode || now - last_server_up_ < kWaitForOtherServers ||
      !cluster_.servers.LiveReported())
    return;
  for (const ServerState& server : cluster_.servers.all())
    if (!server.alive)
      std::erase_if(cold, [this](ChunkHandle handle)
                              CLUSTER_LOCKED { return !Find(handle)->is_archive_final(); });
  for (const ChunkHandle handle : cold)
    if (OpenChunk* chunk = cluster_.chunks.FindOpen(handle))
      Force(*chunk, "the master, because the chunk has become cold since the backup");
}

void RecoveryDriver::AddProblems(v1::GetStatusResponse& status) const {
  std::set<ServerId> in_doubt;
  for (const auto& [handle, running] : running_)
    if (running->recovery.stuck())
      for (ServerId server : running->recovery.ServersInDoubt()) in_doubt.insert(server);
  for (ServerId server : in_doubt)
    problems::Add(status, problems::kWritesLost,
                  StrCat(Describe(*cluster_.servers.Find(server)),
                         " has lost synced writes, so recoveries need the other servers of its "
                         "chunks: bring those back, and do not remove them"),
                  server);
}

void RecoveryDriver::ReportIfStuck(const OpenChunk& chunk, Running& running, Duration now) {
  if (running.stuck_reported || !running.IsStuck(now)) return;
  if (running.recovery.has_become_cold() && now - running.since < kStuckAfter) return;
  running.stuck_reported = true;
  cluster_.events().Emit(
      {"recovery-stuck", ClusterEvent::Level::kError,
       StrCat("cannot be appended to: chunk ", chunk.handle(), ": ", running.recovery.Describe()),
       ServerId(), chunk.handle(), chunk.inode()});
}

// --- actions --------------------------------------------------------------------------------

void RecoveryDriver::Drive(ChunkHandle handle) {
  if (held_.contains(handle)) return;
  for (;;) {
    const auto running = running_.find(handle);
    if (running == running_.end()) return;
    std::vector<ChunkRecovery::Action> actions = running->second->recovery.TakeActions();
    if (actions.empty()) return;
    OpenChunk& chunk = *cluster_.chunks.FindOpen(handle);
    // A final action always comes last, because it may destroy `chunk`.
    for (ChunkRecovery::Action& action : actions)
      std::visit([&](auto& what) CLUSTER_LOCKED { Act(chunk, what); }, action);
  }
}

void RecoveryDriver::Act(OpenChunk& chunk, ChunkRecovery::LogSeal& step) {
  steps_.Do(chunk, step, running_.at(chunk.handle())->forced_by);
}

void RecoveryDriver::Act(OpenChunk& chunk, ChunkRecovery::PickTarget& step) {
  const Duration now = cluster_.Now();
  std::vector<Domain> beside;
  for (ServerId holder : step.exclude)
    if (cluster_.servers.IsAlive(holder))
      beside.push_back(cluster_.servers.Find(holder)->domain_ids);
  std::vector<ServerId> holders = step.exclude;
  std::erase_if(holders, [&](ServerId id) CLUSTER_LOCKED { return !cluster_.servers.IsAlive(id); });
  const std::vector<ServerId> in_copyset =
      CopysetTargets(cluster_.servers, holders, step.exclude, step.bytes, now);
  const ServerId target = !in_copyset.empty() ? in_copyset.front()
                                              : PlaceCopy(cluster_.servers.Candidates(now),
                                                          step.bytes, step.exclude, beside);
  running_.at(chunk.handle())->recovery.OnTarget(target, now);
}

// --- final actions --------------------------------------------------------------------------

void RecoveryDriver::Act(OpenChunk& chunk, ChunkRecovery::Reopened&) {
  const Duration now = cluster_.Now();
  LOG_IF(INFO, !running_.at(chunk.handle())->is_routine || VLOG_IS_ON(1))
      << "reopened: chunk=" << chunk.handle() << " epoch=" << chunk.epoch()
      << " inode=" << chunk.inode() << " primary=" << chunk.primary();
  running_.erase(chunk.handle());
  if (now - chunk.since >= kFlapWindow) {
    flapping_.erase(chunk.handle());
  } else if (FlapState& flap = flapping_[chunk.handle()]; ++flap.in_a_row >= kFlapThreshold) {
    flap.not_before = now + ExponentialBackoff(kFirstFlapBackoff, flap.in_a_row - kFlapThreshold,
                                               kMaxFlapBackoff);
  }
  chunk.since = now;
  on_settled_({chunk.record, RecoveryResult::Outcome::kReopened, {}, {}});
}

void RecoveryDriver::Act(OpenChunk& chunk, ChunkRecovery::Parked&) {
  const RecoveryResult settled{chunk.record, RecoveryResult::Outcome::kParked, {}, {}};
  LOG_IF(INFO, !running_.at(chunk.handle())->is_routine || VLOG_IS_ON(1))
      << "parked: chunk=" << chunk.handle() << " epoch=" << chunk.epoch()
      << " inode=" << chunk.inode() << " length=" << chunk.record.length();
  SealedChunk& parked = cluster_.chunks.AddSealed(chunk.record);
  for (const OpenChunk::Member& member : chunk.members)
    parked.Set(*cluster_.servers.Find(member.server), ReplicaHealth::kGood, member.confirmed);
  Close(chunk);
  on_settled_(settled);
}

void RecoveryDriver::Act(OpenChunk& chunk, ChunkRecovery::Sealed& end) {
  RecoveryResult settled{chunk.record, RecoveryResult::Outcome::kSealed, {}, {}};
  LOG(INFO) << "sealed: chunk=" << chunk.handle() << " epoch=" << chunk.epoch()
            << " inode=" << chunk.inode() << " length=" << chunk.record.length();
  if (chunk.record.length() == 0) {
    settled.servers = end.holders;
    settled.unconfirmed = end.strays;
  } else {
    SealedChunk& sealed = cluster_.chunks.AddSealed(chunk.record);
    // A seal takes the bytes of the archive if the replicas have fewer.
    if (sealed.in_bucket()) {
      const bool is_whole = running_.at(chunk.handle())->recovery.is_archive_final();
      const std::string outcome =
          is_whole ? StrCat("it was sealed after the backup, and the archive has all its ",
                            chunk.record.length(), " bytes")
                   : StrCat("its replicas lack committed data; the ", chunk.record.length(),
                            " archived bytes are kept, but later ones may be lost");
      cluster_.events().Emit({"recovered-from-archive",
                              is_whole ? ClusterEvent::Level::kInfo : ClusterEvent::Level::kError,
                              StrCat("chunk ", chunk.handle(), ": ", outcome), ServerId(),
                              chunk.handle(), chunk.inode()});
    }
    const ReplicaHealth health =
        sealed.in_bucket() ? ReplicaHealth::kDamaged : ReplicaHealth::kHolder;
    for (ServerId server : end.holders) sealed.Set(*cluster_.servers.Find(server), health);
    for (ServerId server : end.strays)
      sealed.Set(*cluster_.servers.Find(server), ReplicaHealth::kStray);
  }
  Close(chunk);
  on_settled_(settled);
}

void RecoveryDriver::Act(OpenChunk& chunk, ChunkRecovery::Abandoned& end) {
  LOG(WARNING) << "recovery abandoned: chunk=" << chunk.handle() << " epoch=" << chunk.epoch()
               << " inode=" << chunk.inode() << ": " << end.why.message();
  if (HasReason(end.why, v1::UNKNOWN_CHUNK) || HasReason(end.why, v1::NO_ENTRY))
    return Drop(chunk, end.why);
  if (HasReason(end.why, v1::REPLICA_DAMAGED)) {
    running_.erase(chunk.handle());
    return Recover(chunk, "the archive has bytes that its replicas lack", ChunkUse::kFinished);
  }
  cluster_.PostAfter(kReloadDelay, [this, handle = chunk.handle()] { Reload(handle); });
  on_settled_({chunk.record, RecoveryResult::Outcome::kDisputed, {}, end.why});
}

void RecoveryDriver::Reload(ChunkHandle handle) {
  const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
  const absl::StatusOr<std::optional<v1::ChunkRecord>> record = GetChunk(*tables, handle);
  ChunkUse use = ChunkUse::kNone;
  if (record.ok() && *record) {
    const auto file = FindInode(*tables, InodeId((*record)->chunk().inode()));
    if (file.ok() && *file && (*file)->sealed()) use = ChunkUse::kFinished;
  }
  absl::MutexLock lock(&cluster_.mutex);
  OpenChunk* chunk = cluster_.chunks.FindOpen(handle);
  if (!chunk) return;
  if (!record.ok()) return cluster_.PostAfter(kReloadDelay, [this, handle] { Reload(handle); });
  if (!record->has_value())
    return Drop(*chunk,
                MakeError(v1::NO_ENTRY, StrCat("chunk ", handle, ": no file refers to it")));
  running_.erase(handle);
  cluster_.UpdateOpen(*chunk, (*record)->chunk());
  if (chunk->record.state() != v1::SEALED)
    return Recover(*chunk, "retrying from the state in the log", use);
  ChunkRecovery::Sealed sealed;
  for (const OpenChunk::Member& member : chunk->members) sealed.strays.push_back(member.server);
  Act(*chunk, sealed);
}

void RecoveryDriver::Drop(OpenChunk& chunk, const absl::Status& why) {
  const RecoveryResult settled{chunk.record, RecoveryResult::Outcome::kRemoved, {}, why};
  Close(chunk);
  on_settled_(settled);
}

void RecoveryDriver::Close(OpenChunk& chunk) {
  running_.erase(chunk.handle());
  queue_.Remove(chunk.handle());
  flapping_.erase(chunk.handle());
  cluster_.RemoveOpen(chunk);
}

}  // namespace appendfs
