#include "master/chunks/repair/repair_planner.h"

#include <algorithm>
#include <utility>

#include "common/util/backoff.h"
#include "master/chunks/cluster/chunk_summary.h"
#include "master/chunks/cluster/placement.h"

namespace appendfs {
namespace {

constexpr size_t kRechecksPerPlan = 2000;
constexpr size_t kRechecksPerBriefPlan = 8;
// Checking this many chunks takes about a millisecond.
constexpr size_t kQuickRechecksPerPlan = 20'000;
// Recheck interval for a chunk that cannot be helped now, for example for lack of servers. Events
// trigger an earlier check.
constexpr Duration kIdleRecheckInterval = std::chrono::seconds(3);
// How long a copy may take before it is tried on another server. This is more than a slow link
// needs for a chunk.
constexpr Duration kMaxCopyTime = std::chrono::minutes(3);
// A salvage that fails has read much of the chunk, so the delay before the next doubles each time.
constexpr Duration kFirstSalvageDelay = std::chrono::seconds(3);
constexpr int kMaxSalvageDoublings = 10;

// Returns the damaged replicas that could be rebuilt from the blocks of several bad replicas.
std::vector<ServerId> SalvageTargets(const ReplicaCounts& counts) {
  std::vector<ServerId> targets;
  if (!counts.sources.empty() || counts.live.size() < 2) return targets;
  for (const ReplicaCounts::Live& at : counts.live)
    if (at.damaged()) targets.push_back(at.server->id);
  return targets;
}

// Returns true if the copy may still be running: the call timed out, or a retry was refused.
bool MayBeInFlight(const absl::Status& status) {
  return HasReason(status, v1::TIMED_OUT) || HasReason(status, v1::NOT_READY);
}

}  // namespace

std::span<const ServerId> RunningTasks::ServersOf(ChunkHandle handle) const {
  const auto found = servers_.find(handle);
  return found == servers_.end() ? std::span<const ServerId>() : found->second;
}

bool RunningTasks::Runs(ChunkHandle handle, ServerId server) const {
  return std::ranges::find(ServersOf(handle), server) != ServersOf(handle).end();
}

bool RunningTasks::Begin(const RepairTask& task) {
  const bool copy = task.kind == RepairTask::Kind::kCopy;
  if ((!copy && count_ >= max_concurrent_) || Runs(task.handle, task.server)) return false;
  servers_[task.handle].push_back(task.server);
  count_ += !copy;
  if (task.kind == RepairTask::Kind::kDelete) deleting_.insert({task.handle, task.server});
  return true;
}

bool RunningTasks::End(const RepairTask& task, bool has_reported) {
  const auto found = servers_.find(task.handle);
  if (found == servers_.end() || std::erase(found->second, task.server) == 0) return false;
  if (found->second.empty()) servers_.erase(found);
  count_ -= task.kind != RepairTask::Kind::kCopy;
  if (has_reported) deleting_.erase({task.handle, task.server});
  return true;
}

void RunningTasks::OnReported(ServerId server) {
  absl::erase_if(deleting_,
                 [&](const auto& one) { return one.second == server && !Runs(one.first, server); });
}

void RepairPlanner::Schedule(ChunkHandle handle, Duration when, Duration since) {
  auto [it, is_new] = waiting_.try_emplace(handle, Waiting{since, when, {}});
  if (!is_new && when >= it->second.next) return;
  it->second.next = when;
  due_.emplace(when, handle);
}

void RepairPlanner::Recheck(ChunkHandle handle, Duration now) { Schedule(handle, now, now); }

void RepairPlanner::Seal(ChunkHandle handle, Duration now) {
  const SealedChunk* chunk = chunks_.FindSealed(handle);
  if (!chunk || !chunk->parked()) return;
  Recheck(handle, now);
  waiting_.at(handle).must_seal = true;
}

void RepairPlanner::SetGrace(Duration grace, Duration now) {
  if (std::exchange(options_.grace, grace) == grace) return;
  for (auto& [handle, waiting] : waiting_) {
    waiting.next = now;
    due_.emplace(now, handle);
  }
}

void RepairPlanner::RecheckIfUnhealthy(ChunkHandle handle, Duration now, bool safe_mode) {
  if (const SealedChunk* chunk = chunks_.FindSealed(handle))
    RecheckIfUnhealthy(handle, *chunk, now, safe_mode);
}

void RepairPlanner::RecheckIfUnhealthy(ChunkHandle handle, const SealedChunk& chunk, Duration now,
                                       bool safe_mode) {
  const bool unhealthy =
      safe_mode ? std::any_of(chunk.replicas().begin(), chunk.replicas().end(),
                              [](const auto& r) { return r.health != ReplicaHealth::kGood; })
                : !IsFullyReplicated(handle, chunk);
  if (unhealthy || waiting_.contains(handle)) Recheck(handle, now);
}

bool RepairPlanner::IsFullyReplicated(ChunkHandle handle, const SealedChunk& chunk) const {
  if (chunk.cold() || chunk.only_in_bucket()) return chunk.only_in_bucket();
  const auto as_it_should_be = [this](const SealedChunk::Replica& replica) {
    const ServerState& server = servers_.AtSlot(replica.server);
    return replica.health == ReplicaHealth::kGood && server.alive && !server.draining;
  };
  return chunk.replicas().size() == kReplicationFactor &&
         std::all_of(chunk.replicas().begin(), chunk.replicas().end(), as_it_should_be) &&
         SpreadOfStaying(chunk, servers_) >= best_spread_ && !possible_strays_.contains(handle);
}

void RepairPlanner::RecheckAll(Duration now) {
  if (!round_)
    round_ = Round{now, {}};
  else if (!next_round_)
    next_round_ = Round{now, {}};
}

bool RepairPlanner::AreAllFullyReplicated() {
  if (!waiting_.empty() || !possible_strays_.empty()) return false;
  const ChunkSummary::Groups& groups = chunks_.UpdateSummary().groups();
  return groups.size() <= kQuickRechecksPerPlan &&
         std::ranges::all_of(groups, [this](const auto& group) {
           return IsFullyReplicated(ChunkHandle(), group.first);
         });
}

void RepairPlanner::RecheckSome(Duration now) {
  if (!round_) return;
  if (AreAllFullyReplicated()) {
    round_ = next_round_ = std::nullopt;
    return;
  }
  const auto recheck = [&](ChunkHandle handle, const SealedChunk& chunk) {
    if (!IsFullyReplicated(handle, chunk) || waiting_.contains(handle))
      Schedule(handle, now, round_->since);
  };
  if (auto next =
          std::as_const(chunks_).ForSomeSealed(round_->next, kQuickRechecksPerPlan, recheck))
    round_->next = *next;
  else
    round_ = std::exchange(next_round_, std::nullopt);
}

void RepairPlanner::UpdateBestSpread(Duration now) {
  const Spread best = servers_.best_spread();
  // The best spread has improved, so some chunks may now span more failure domains.
  if (best > std::exchange(best_spread_, best)) RecheckAll(now);
}

std::vector<RepairTask> RepairPlanner::Plan(Duration now, bool safe_mode) {
  UpdateBestSpread(now);
  if (!safe_mode) RecheckSome(now);
  return PlanDue(/*briefly=*/false, now, safe_mode);
}

std::vector<RepairTask> RepairPlanner::PlanBriefly(Duration now, bool safe_mode) {
  UpdateBestSpread(now);
  return PlanDue(/*briefly=*/true, now, safe_mode);
}

std::vector<RepairTask> RepairPlanner::PlanDue(bool briefly, Duration now, bool safe_mode) {
  const size_t max_checks = briefly ? kRechecksPerBriefPlan : kRechecksPerPlan;
  std::vector<RepairTask> tasks;
  for (size_t checks = 0; checks < max_checks && !due_.empty(); ++checks) {
    auto [when, handle] = *due_.begin();
    if (when > now) break;
    due_.erase(due_.begin());
    auto it = waiting_.find(handle);
    if (it == waiting_.end() || it->second.next != when) continue;
    SealedChunk* chunk = chunks_.FindSealed(handle);
    std::optional<Duration> again;
    if (chunk) again = Decide(handle, *chunk, it->second, now, safe_mode, tasks);
    if (!again) {
      Forget(handle);
      continue;
    }
    it->second.next = *again;
    if (*again != kNever) due_.emplace(*again, handle);
  }
  if (!safe_mode) LaunchCopies(briefly, now, tasks);
  return tasks;
}

void RepairPlanner::Forget(ChunkHandle handle) {
  queue_.Put(handle, std::nullopt);
  waiting_.erase(handle);
  lost_.erase(handle);
  moves_.Remove(handle);
  if (!chunks_.FindSealed(handle)) possible_strays_.erase(handle);
}

ReplicaCounts RepairPlanner::CountReplicas(ChunkHandle handle, const SealedChunk& chunk,
                                           Duration now) const {
  return ReplicaCounts(chunk, servers_, running_.ServersOf(handle), now);
}

std::optional<Duration> RepairPlanner::Decide(ChunkHandle handle, SealedChunk& chunk,
                                              Waiting& waiting, Duration now, bool safe_mode,
                                              std::vector<RepairTask>& tasks) {
  const ReplicaCounts counts = CountReplicas(handle, chunk, now);
  // The archive recalls the first replica, if the chunk needs one.
  if (chunk.only_in_bucket() && counts.running == 0) return std::nullopt;
  if (chunk.cold()) return DecideCold(handle, chunk, counts, now, safe_mode, tasks);
  if (counts.IsLost())
    lost_.insert(handle);
  else
    lost_.erase(handle);
  if (chunk.parked()) return DecideParked(handle, chunk, counts, waiting, now, safe_mode, tasks);
  if (counts.IsComplete()) {
    if (safe_mode) return std::nullopt;
    if (DeletePossibleStrays(handle, chunk, tasks)) return now + options_.retry;
    if (!moves_.WantsToMove(handle, chunk, counts, best_spread_, now)) {
      DropOfflineReplicas(chunk);
      return std::nullopt;
    }
    queue_.Put(handle, ReplicationPriority::kMove);
    return kNever;
  }
  Duration again = kNever;
  if (FixReplicas(handle, counts, now, safe_mode, tasks)) again = now + options_.retry;
  if (safe_mode) return std::min(again, NextRecheck(waiting.since, now));

  if (!chunk.in_bucket()) Salvage(handle, counts, waiting, now, tasks);
  // A chunk that was sealed for a move keeps the move while its replicas confirm the seal.
  const bool only_unconfirmed = !servers_.copysets().empty() &&
                                counts.sources.size() == kReplicationFactor &&
                                counts.staying == kReplicationFactor;
  if (counts.good < kReplicationFactor && !only_unconfirmed) moves_.Remove(handle);
  if (auto surplus = DeleteExcessReplica(handle, counts, waiting, now, tasks))
    again = std::min(again, *surplus);
  const std::optional<DueCopy> need = NeedsCopy(counts, waiting.since, options_);
  const bool queued = need && need->from <= now;
  queue_.Put(handle, queued ? std::optional(need->priority) : std::nullopt);
  if (need && !queued) again = std::min(again, need->from);
  return again != kNever || queued ? again : now + kIdleRecheckInterval;
}

Duration RepairPlanner::DecideCold(ChunkHandle handle, SealedChunk& chunk,
                                   const ReplicaCounts& counts, Duration now, bool safe_mode,
                                   std::vector<RepairTask>& tasks) {
  queue_.Put(handle, std::nullopt);
  moves_.Remove(handle);
  if (safe_mode) return now + kIdleRecheckInterval;
  for (const ReplicaCounts::Live& at : counts.live) {
    if (at.running) continue;
    if (at.overlong()) {
      Launch({RepairTask::Kind::kConform, handle, at.server->id, {}}, tasks);
      continue;
    }
    // If the chunk is recalled while the deletion is in flight, the replica must not count as good.
    chunk.Set(*at.server, ReplicaHealth::kStray);
    Launch({RepairTask::Kind::kDelete, handle, at.server->id, {}}, tasks);
  }
  DeletePossibleStrays(handle, chunk, tasks);
  DropOfflineReplicas(chunk);
  return now + options_.retry;
}

// Conforms are allowed even in safe mode: the log, or the recovery that just sealed the chunk,
// determines what the replicas must contain.
bool RepairPlanner::FixReplicas(ChunkHandle handle, const ReplicaCounts& counts, Duration now,
                                bool safe_mode, std::vector<RepairTask>& tasks) {
  bool any = false;
  for (const ReplicaCounts::Live& at : counts.live) {
    const bool enough = counts.good >= kReplicationFactor;
    if (at.good() || (enough && !at.stays() && !at.overlong())) continue;
    any = true;
    // A suspect server is unlikely to respond now.
    if (at.running || now < at.server->suspect_until) continue;
    RepairTask task{RepairTask::Kind::kConform, handle, at.server->id, {}};
    for (ServerId source : counts.sources)
      if (source != at.server->id) task.sources.push_back(source);
    // A replica that is too long is conformed even if it is not needed, which saves its excess
    // bytes.
    if (enough && !at.overlong()) {
      if (safe_mode || counts.running > 0) continue;
      task.kind = RepairTask::Kind::kDelete;
    } else if (at.damaged()) {
      continue;  // a damaged replica is queued for a copy instead
    }
    Launch(std::move(task), tasks);
  }
  return any;
}

void RepairPlanner::Salvage(ChunkHandle handle, const ReplicaCounts& counts, Waiting& waiting,
                            Duration now, std::vector<RepairTask>& tasks) {
  const std::vector<ServerId> targets = SalvageTargets(counts);
  if (targets.empty()) return;
  const auto replicas = static_cast<uint8_t>(counts.live.size());
  if (replicas > std::exchange(waiting.salvaged_replicas, replicas)) {
    waiting.salvages = 0;
    waiting.next_salvage = now;
  }
  const bool is_running = std::ranges::any_of(
      counts.live, [](const ReplicaCounts::Live& at) { return at.damaged() && at.running; });
  if (is_running || now < waiting.next_salvage) return;
  RepairTask task{RepairTask::Kind::kConform,
                  handle,
                  targets[waiting.salvages % targets.size()],
                  {},
                  /*salvage=*/true};
  for (const ReplicaCounts::Live& at : counts.live)
    if (at.server->id != task.server) task.sources.push_back(at.server->id);
  if (!running_.Begin(task)) return;
  tasks.push_back(std::move(task));
  waiting.next_salvage =
      now + ExponentialBackoff(kFirstSalvageDelay,
                               std::min<int>(waiting.salvages++, kMaxSalvageDoublings));
}

void RepairPlanner::SetReplica(ChunkHandle handle, ServerSlot server, ReplicaHealth health) {
  if (SealedChunk* chunk = chunks_.FindSealed(handle)) SetReplica(handle, *chunk, server, health);
}

void RepairPlanner::SetReplica(ChunkHandle handle, SealedChunk& chunk, ServerSlot server,
                               ReplicaHealth health) {
  const ServerState& state = servers_.AtSlot(server);
  if (chunk.Set(state, health)) return;
  DropOfflineReplicas(chunk);
  if (!chunk.Set(state, health)) RecordPossibleStray(handle, state.id, /*failed=*/true, Duration());
}

void RepairPlanner::RecordPossibleStray(ChunkHandle handle, ServerId server, bool failed,
                                        Duration now) {
  std::vector<PossibleStray>& strays = possible_strays_[handle];
  PossibleStray stray{server, now, failed};
  const auto before = std::ranges::find(strays, server, &PossibleStray::server);
  if (before != strays.end()) {
    stray.since = before->since;
    stray.failed |= before->failed;
    strays.erase(before);
  }
  strays.push_back(stray);
}

void RepairPlanner::DropOfflineReplicas(SealedChunk& chunk) {
  std::vector<ServerSlot> offline;
  for (const SealedChunk::Replica& replica : chunk.replicas())
    if (!servers_.AtSlot(replica.server).alive) offline.push_back(replica.server);
  for (ServerSlot server : offline) chunk.Drop(server);
}

bool RepairPlanner::DeletePossibleStrays(ChunkHandle handle, const SealedChunk& chunk,
                                         std::vector<RepairTask>& tasks) {
  auto strays = possible_strays_.find(handle);
  if (strays == possible_strays_.end()) return false;
  // A server that is down reports its replicas when it returns.
  std::erase_if(strays->second, [&](const PossibleStray& one) {
    const ServerState* state = servers_.Find(one.server);
    return !state || !state->alive || chunk.Find(state->slot);
  });
  for (const PossibleStray& one : strays->second)
    Launch({RepairTask::Kind::kDelete, handle, one.server, {}}, tasks);
  if (!strays->second.empty()) return true;
  possible_strays_.erase(strays);
  return false;
}

std::optional<Duration> RepairPlanner::DeleteExcessReplica(ChunkHandle handle,
                                                           const ReplicaCounts& counts,
                                                           Waiting& waiting, Duration now,
                                                           std::vector<RepairTask>& tasks) {
  if (counts.good <= kReplicationFactor) {
    waiting.surplus_since.reset();
    return std::nullopt;
  }
  if (!waiting.surplus_since) waiting.surplus_since = now;
  // Delete only if all replicas are confirmed, and no task is about to change them.
  if (counts.confirmed != counts.good || counts.staying != counts.good || counts.running > 0)
    return now + options_.retry;
  const MoveTracker::Move* move = moves_.Find(handle);
  const Duration when = *waiting.surplus_since + (move ? Duration::zero() : options_.surplus_after);
  if (when > now) return when;

  // Delete the most expendable replica. The first criterion is the spread of the remaining ones,
  // then the source of a move, then how close the others are to a copyset, then the fullest server.
  const ReplicaCounts::Live* victim = nullptr;
  auto expendability = [&](const ReplicaCounts::Live& at) {
    return std::tuple(SpreadOf(counts.DomainsWithout(at)), move && move->from == at.server->id,
                      servers_.copysets().MaxOverlap(counts.HoldersWithout(at)),
                      ~at.server->available_bytes);
  };
  for (const ReplicaCounts::Live& at : counts.live)
    if (at.good() && at.stays() && (!victim || expendability(at) > expendability(*victim)))
      victim = &at;
  Launch({RepairTask::Kind::kDelete, handle, victim->server->id, {}}, tasks);
  return now + options_.retry;
}

std::optional<Duration> RepairPlanner::DecideParked(ChunkHandle handle, const SealedChunk& chunk,
                                                    const ReplicaCounts& counts,
                                                    const Waiting& waiting, Duration now,
                                                    bool safe_mode,
                                                    std::vector<RepairTask>& tasks) {
  const auto bad = std::count_if(counts.live.begin(), counts.live.end(),
                                 [](const ReplicaCounts::Live& at) { return !at.good(); });
  const bool whole = counts.good >= kReplicationFactor && bad == 0;
  if (!whole) moves_.Remove(handle);
  if (whole && !waiting.must_seal && !moves_.CanMove(handle, chunk) &&
      !moves_.BetterSpread(chunk, counts, best_spread_, now))
    return std::nullopt;
  const std::optional<DueCopy> need = NeedsCopy(counts, waiting.since, options_);
  const Duration from = whole  ? now
                        : need ? need->from
                               : waiting.since + std::min(options_.grace, options_.urgent_grace);
  if (from > now) return from;
  // While there is no server for another replica, waiting for the one that is down costs nothing
  // and keeps the chunk appendable.
  const bool helps =
      whole || bad > 0 ||
      !CopysetTargets(servers_, counts.holders, counts.taken, chunk.length(), now).empty() ||
      PlaceCopy(servers_.Candidates(now), chunk.length(), counts.taken);
  // A lost chunk can be recalled from the archive, or salvaged, once it is sealed.
  const bool is_wanted = (waiting.must_seal && counts.IsLost()) || !SalvageTargets(counts).empty();
  if (!safe_mode && (counts.sources.empty() ? is_wanted : helps))
    Launch({RepairTask::Kind::kSeal, handle, ServerId(), {}}, tasks);
  return now + kIdleRecheckInterval;
}

Duration RepairPlanner::NextRecheck(Duration since, Duration now) const {
  const Duration due = since + options_.grace;
  return due > now ? due : now + kIdleRecheckInterval;
}

void RepairPlanner::Launch(RepairTask task, std::vector<RepairTask>& tasks) {
  if (running_.Begin(task)) tasks.push_back(std::move(task));
}

void RepairPlanner::LaunchCopies(bool briefly, Duration now, std::vector<RepairTask>& tasks) {
  const auto launch = [&](ChunkHandle handle, ReplicationPriority priority) {
    if (!chunks_.FindSealed(handle)) {
      Forget(handle);
      return ReplicationQueue::Decision::kNotNeeded;
    }
    const ReplicationQueue::Decision decision = LaunchCopy(handle, priority, now, tasks);
    if (decision == ReplicationQueue::Decision::kNoTarget)
      Schedule(handle, now + kIdleRecheckInterval, now);
    if (decision == ReplicationQueue::Decision::kNotNeeded)
      Schedule(handle, now + options_.retry, now);
    return decision;
  };
  queue_.Serve(launch, briefly);
}

ReplicationQueue::Decision RepairPlanner::LaunchCopy(ChunkHandle handle,
                                                     ReplicationPriority priority, Duration now,
                                                     std::vector<RepairTask>& tasks) {
  const SealedChunk& chunk = *chunks_.FindSealed(handle);
  const ReplicaCounts counts = CountReplicas(handle, chunk, now);
  const std::optional<DueCopy> need = NeedsCopy(counts, waiting_.at(handle).since, options_);
  const bool moves = priority == ReplicationPriority::kMove;
  const bool still = !chunk.parked() && !chunk.cold() &&
                     (moves ? counts.IsComplete() && moves_.CanMove(handle, chunk)
                            : need && need->priority == priority && need->from <= now);
  if (!still) return ReplicationQueue::Decision::kNotNeeded;
  RepairTask task{RepairTask::Kind::kCopy, handle, {}, {}};
  const ServerId to = moves ? moves_.Find(handle)->to : ServerId();
  std::vector<ServerId> failed;
  if (const auto strays = possible_strays_.find(handle); strays != possible_strays_.end())
    for (const PossibleStray& one : strays->second)
      if (one.failed || now - one.since >= kMaxCopyTime) failed.push_back(one.server);
  const ReplicationQueue::Decision decision =
      queue_.Choose(task, chunk, counts, priority, to, failed, now);
  if (decision != ReplicationQueue::Decision::kStart) return decision;
  if (!running_.Begin(task)) return ReplicationQueue::Decision::kBusy;
  queue_.throttle().Begin(task.server, task.sources.front(), chunk.length(), now);
  if (moves) moves_.Begin(handle);
  tasks.push_back(std::move(task));
  return decision;
}

bool RepairPlanner::Move(ChunkHandle handle, ServerId from, ServerId to, Duration now,
                         std::vector<ReplicaMove> then) {
  if (!moves_.Add(handle, from, to, std::move(then))) return false;
  Recheck(handle, now);
  return true;
}

void RepairPlanner::ForgetMoves(Duration now) {
  for (ChunkHandle handle : moves_.RemoveWaiting()) {
    queue_.Put(handle, std::nullopt);
    Recheck(handle, now);
  }
}

void RepairPlanner::OnDone(const RepairTask& task, const absl::Status& status, Duration now) {
  const ServerState* state = servers_.Find(task.server);
  if (!running_.End(task, state && state->reported)) return;
  if (task.kind == RepairTask::Kind::kCopy)
    queue_.throttle().End(task.server, task.sources.front());
  SealedChunk* chunk = chunks_.FindSealed(task.handle);
  if (!chunk) return Forget(task.handle);
  if (task.kind == RepairTask::Kind::kSeal) {
    if (status.ok()) chunks_.SealParked(task.handle);
    return Schedule(task.handle, status.ok() ? now : now + options_.retry, now);
  }
  ServerSlot slot = servers_.SlotOf(task.server);
  if (task.kind == RepairTask::Kind::kDelete) {
    const MoveTracker::Move* move = moves_.Find(task.handle);
    if (status.ok() && move && move->from == task.server) {
      ++totals_.moved_chunks;
      totals_.moved_bytes += chunk->length();
      moves_.Advance(task.handle);
    }
    if (status.ok())
      chunk->Drop(slot);
    else if (chunk->Find(slot))
      // The replica may be gone. If it still counted as good, another one might be deleted as
      // excess.
      chunk->Set(servers_.AtSlot(slot), ReplicaHealth::kStray);
  } else if (status.ok()) {
    SetReplica(task.handle, slot, ReplicaHealth::kGood);
    if (task.kind == RepairTask::Kind::kCopy) {
      ++totals_.copied_chunks;
      totals_.copied_bytes += chunk->length();
    }
  } else if (HasReason(status, v1::UNKNOWN_CHUNK)) {
    chunk->Drop(slot);
  } else if (HasReason(status, v1::REPLICA_DAMAGED) && chunk->Find(slot)) {
    chunk->Set(servers_.AtSlot(slot), ReplicaHealth::kDamaged);
  }
  if (!status.ok()) moves_.Remove(task.handle);
  if (task.kind != RepairTask::Kind::kDelete && !status.ok() && !chunk->Find(slot))
    RecordPossibleStray(task.handle, task.server, !MayBeInFlight(status), now);
  if (task.kind == RepairTask::Kind::kDelete && status.ok())
    if (auto strays = possible_strays_.find(task.handle); strays != possible_strays_.end())
      std::erase_if(strays->second,
                    [&](const PossibleStray& one) { return one.server == task.server; });
  // After a success, recheck immediately: there may be more to do, or the chunk may be done.
  Schedule(task.handle, status.ok() ? now : now + options_.retry, now);
}

}  // namespace appendfs
