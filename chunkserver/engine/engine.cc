#include "chunkserver/engine/engine.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {

Engine::Engine(ChunkStore& store, const Clock& clock, Executor& background, PeerLinks& links,
               EventSink& events, const EngineOptions& options)
    : store_(store),
      clock_(clock),
      options_(options),
      replicas_(store, background, events, *this),
      commands_(replicas_, store, links, options.sequencer),
      chain_policy_(options.chain),
      parking_(options.parking),
      trace_(clock) {
  constexpr size_t kPage = 1024;
  ChunkHandle after;
  while (true) {
    std::vector<ReplicaState> page = store_.List(after, kPage);
    absl::MutexLock lock(&replicas_.mutex);
    for (const ReplicaState& state : page)
      if (!state.sealed && !state.damaged) replicas_.Put(state);
    if (page.size() < kPage) break;
    after = page.back().identity.handle;
  }
}

Engine::~Engine() = default;

void Engine::SetSelf(ServerId self) {
  absl::MutexLock lock(&replicas_.mutex);
  replicas_.self = self;
}

StreamId Engine::AddClient(std::shared_ptr<ClientSink> sink) {
  absl::MutexLock lock(&replicas_.mutex);
  last_stream_ = last_stream_.Next();
  clients_.emplace(last_stream_, std::move(sink));
  return last_stream_;
}

void Engine::RemoveClient(StreamId stream) {
  std::shared_ptr<ClientSink> gone;  // destroys the sink after the lock is released
  absl::MutexLock lock(&replicas_.mutex);
  if (auto found = clients_.find(stream); found != clients_.end()) {
    gone = std::move(found->second);
    clients_.erase(found);
  }
}

std::shared_ptr<ClientSink> Engine::client(StreamId stream) {
  auto found = clients_.find(stream);
  return found == clients_.end() ? nullptr : found->second;
}

void Engine::AddPeer(const std::shared_ptr<VoteSink>& peer) {
  absl::MutexLock lock(&replicas_.mutex);
  peers_.insert(peer);
  newest_peers_[peer->peer()] = peer;
}

void Engine::RemovePeer(const std::shared_ptr<VoteSink>& peer) {
  absl::MutexLock lock(&replicas_.mutex);
  peers_.erase(peer);
  if (auto newest = newest_peers_.find(peer->peer());
      newest != newest_peers_.end() && newest->second == peer)
    newest_peers_.erase(newest);
  for (auto& [handle, chunk] : replicas_.all()) chunk->OnPrimaryGone(peer);
}

void Engine::Refuse(const ClientBatch& batch, absl::Status why) {
  std::shared_ptr<ClientSink> sink = client(batch.stream);
  if (sink == nullptr) return;
  sink->Queue({batch.handle, batch.epoch, batch.sequence, FileOffset(), 0, std::move(why),
               batch.payload.size()});
  replicas_.deferred().Flush(sink);
}

void Engine::Append(std::span<const ClientBatch> batches) {
  const Duration now = clock_.Monotonic();
  const uint64_t wall_ns = cluster_clock_.WallNanos(now);
  OpenReplicas::Pass pass(replicas_);
  for (const ClientBatch& batch : batches) {
    Chunk* chunk = replicas_.Find(batch.handle);
    if (replicas_.stopping) {
      Refuse(batch, MakeError(v1::SHUTTING_DOWN, "the server is about to exit"));
    } else if (chunk == nullptr) {
      Refuse(batch, replicas_.NotOpenError(batch.handle));
    } else {
      chunk->Append(batch, wall_ns, now);
      replicas_.TickIfNeeded(batch.handle, *chunk);
    }
  }
}

AppendTally Engine::TakeTally() {
  absl::MutexLock lock(&replicas_.mutex);
  return std::exchange(tally_, {});
}

void Engine::OnReady(const Ready& batch, const std::shared_ptr<VoteSink>& from) {
  const auto refuse = [&](const std::shared_ptr<VoteSink>& to, absl::Status why) REPLICAS_LOCKED {
    to->Queue(Vote{batch.handle, batch.epoch, 0, std::move(why)});
    replicas_.deferred().Flush(to);
  };
  Chunk* chunk = replicas_.Find(batch.handle);
  if (chunk != nullptr)
    if (absl::Status allowed = chunk->CheckForwarding(batch, from->peer()); !allowed.ok())
      return refuse(from, std::move(allowed));
  const std::shared_ptr<VoteSink>* primary = &from;
  if (batch.forwarded_for) {
    const auto stream = newest_peers_.find(batch.forwarded_for);
    // No vote could reach the primary. It notices the broken stream, or times out and resends.
    if (stream == newest_peers_.end()) return;
    primary = &stream->second;
  }
  if (chunk == nullptr) return refuse(*primary, replicas_.NotOpenError(batch.handle));
  chunk->OnReady(batch, *primary);
}

ForwardingCounters Engine::forwarding_counters() const {
  absl::MutexLock lock(&replicas_.mutex);
  return forwarding_;
}

void Engine::OnReplicate(const std::shared_ptr<VoteSink>& from, std::span<const Ready> ready,
                         std::span<const Commit> commits, std::span<const Confirm> confirms) {
  OpenReplicas::Pass pass(replicas_);
  for (const Ready& batch : ready) OnReady(batch, from);
  for (const Commit& commit : commits)
    if (Chunk* chunk = replicas_.Find(commit.handle)) chunk->OnCommit(commit);
  for (const Confirm& confirm : confirms) {
    if (Chunk* chunk = replicas_.Find(confirm.handle)) {
      from->Queue(chunk->OnConfirm(confirm));
    } else {
      absl::StatusOr<ReplicaState> state = store_.State(confirm.handle);
      absl::Status status =
          state.ok() && !state->damaged ? absl::OkStatus() : replicas_.NotOpenError(confirm.handle);
      from->Queue(ConfirmAnswer{confirm.handle, confirm.round, status.ok() ? state->epoch : Epoch(),
                                status});
    }
    replicas_.deferred().Flush(from);
  }
}

void Engine::OnVotes(ServerId from, std::span<const Vote> votes,
                     std::span<const ConfirmAnswer> confirms) {
  const Duration now = clock_.Monotonic();
  OpenReplicas::Pass pass(replicas_);
  for (const Vote& vote : votes) {
    if (Chunk* chunk = replicas_.Find(vote.handle)) {
      chunk->OnVote(from, vote, now);
      replicas_.TickIfNeeded(vote.handle, *chunk);
    }
  }
  for (const ConfirmAnswer& answer : confirms)
    if (Chunk* chunk = replicas_.Find(answer.handle)) chunk->OnConfirm(from, answer);
}

void Engine::OnPeerBroken(ServerId peer) {
  OpenReplicas::Pass pass(replicas_);
  for (auto& [handle, chunk] : replicas_.all()) {
    chunk->OnPeerBroken(peer);
    replicas_.TickIfNeeded(handle, *chunk);
  }
}

void Engine::QueryLength(std::vector<LengthQuery> queries) {
  const Duration now = clock_.Monotonic();
  OpenReplicas::Pass pass(replicas_);
  for (LengthQuery& query : queries) {
    absl::StatusOr<ConfirmedLength> answer;
    if (Chunk* chunk = replicas_.Find(query.handle)) {
      const uint64_t token = ++last_query_token_;
      queries_.emplace(token, std::move(query.answer));
      absl::Status status = chunk->QueryLength(token, query.epoch, query.readable_here, now);
      if (!status.ok()) AnswerLengthQuery(token, status);
      replicas_.TickIfNeeded(query.handle, *chunk);
      continue;
    }
    absl::StatusOr<ReplicaState> state = store_.State(query.handle);
    if (state.ok() && state->sealed && !state->damaged)
      answer = ConfirmedLength{state->durable_length, state->mtime_ns, true};
    else
      answer = replicas_.NotOpenError(query.handle);
    replicas_.deferred().Call(
        [call = std::move(query.answer), answer]() mutable { std::move(call)(answer); });
  }
}

void Engine::AnswerLengthQuery(uint64_t token, const absl::StatusOr<ConfirmedLength>& answer) {
  auto found = queries_.find(token);
  if (found == queries_.end()) return;
  replicas_.DeferDiskRead(
      [call = std::move(found->second), answer]() mutable { std::move(call)(answer); });
  queries_.erase(found);
}

Epoch Engine::PromisedEpoch(ChunkHandle handle) const {
  absl::MutexLock lock(&replicas_.mutex);
  const Chunk* chunk = replicas_.Find(handle);
  return chunk == nullptr ? Epoch() : chunk->epoch();
}

void Engine::AddRole(ReplicaSummary& summary) const {
  const Chunk* chunk = replicas_.Find(summary.state.identity.handle);
  if (chunk == nullptr) return;
  summary.primary = chunk->primary();
  summary.degraded = chunk->degraded();
}

std::vector<ReplicaSummary> Engine::List(ChunkHandle after, size_t limit) const {
  std::vector<ReplicaSummary> summaries;
  for (ReplicaState& state : store_.List(after, limit)) summaries.push_back({std::move(state)});
  absl::MutexLock lock(&replicas_.mutex);
  for (ReplicaSummary& summary : summaries) AddRole(summary);
  return summaries;
}

absl::StatusOr<ReplicaSummary> Engine::Inspect(ChunkHandle handle) const {
  APPENDFS_ASSIGN_OR_RETURN(ReplicaState state, store_.State(handle));
  ReplicaSummary summary{std::move(state)};
  absl::MutexLock lock(&replicas_.mutex);
  AddRole(summary);
  return summary;
}

void Engine::StopAppends() {
  OpenReplicas::Pass pass(replicas_);
  replicas_.stopping = true;
  for (auto& [handle, chunk] : replicas_.all())
    chunk->ResignPrimary(MakeError(v1::SHUTTING_DOWN, "the server is about to exit"));
}

void Engine::OnDurable(std::span<const StoreCompletion> completions) {
  struct Stored {
    uint64_t durable_length = 0;
    absl::Status status;
  };
  const Duration now = clock_.Monotonic();
  OpenReplicas::Pass pass(replicas_, OpenReplicas::Thread::kStore);
  // Cast one vote per chunk, however many of its batches were in the group commit.
  absl::flat_hash_map<ChunkHandle, Stored> stored;
  for (const StoreCompletion& completion : completions) {
    if (completion.token != 0) continue;
    Stored& chunk = stored[completion.handle];
    if (completion.status.ok())
      chunk.durable_length = std::max(chunk.durable_length, completion.durable_length);
    else if (chunk.status.ok())
      chunk.status = completion.status;
  }
  for (const auto& [handle, change] : stored) {
    if (Chunk* chunk = replicas_.Find(handle)) {
      if (!change.status.ok())
        replicas_.deferred().Call([handle = handle, status = change.status] {
          LOG(WARNING) << "chunk=" << handle << " cannot store: " << status;
        });
      chunk->OnStored(change.durable_length, change.status, now);
      replicas_.TickIfNeeded(handle, *chunk);
    }
  }
  for (const StoreCompletion& completion : completions)
    if (completion.token != 0) replicas_.OnStored(completion);
}

void Engine::OnStoreFailed(const absl::Status& why) {
  store_failed_.store(true, std::memory_order_release);
  LOG(ERROR) << "the store has failed and accepts no more writes: " << why;
}

// Open replicas are reported to the master immediately, because their chunks need recovery. The
// master learns of the others from the next full report.
void Engine::OnReplicasLost(std::span<const ChunkHandle> handles, const absl::Status& why) {
  {
    OpenReplicas::Pass pass(replicas_, OpenReplicas::Thread::kStore);
    for (ChunkHandle handle : handles) {
      Chunk* chunk = replicas_.Find(handle);
      if (chunk == nullptr) continue;
      replicas_.deferred().Report(
          {ChunkEvent::Kind::kReplicaGone, handle, chunk->epoch(), replicas_.self});
      chunk->OnDiskLost(why);
      replicas_.Drop(handle, why);
    }
  }
  losses_.fetch_add(1, std::memory_order_acq_rel);
}

void Engine::OnReplicaDamaged(ChunkHandle handle, const std::string& why) {
  LOG(ERROR) << "chunk=" << handle << " is damaged here: " << why;
  OpenReplicas::Pass pass(replicas_);
  Chunk* chunk = replicas_.Find(handle);
  replicas_.deferred().Report(
      {ChunkEvent::Kind::kReplicaBad, handle, chunk ? chunk->epoch() : Epoch(), replicas_.self});
  replicas_.Drop(handle, MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", handle, ": ", why)));
}

void Engine::OnReplicaMustMove(ChunkHandle handle, Epoch epoch) {
  OpenReplicas::Pass pass(replicas_);
  replicas_.deferred().Report({ChunkEvent::Kind::kReplicaMustMove, handle, epoch, replicas_.self});
}

bool Engine::Tick() {
  UpdateBackpressure();
  const Duration now = clock_.Monotonic();
  OpenReplicas::Pass pass(replicas_, OpenReplicas::Thread::kTicker);
  replicas_.Tick(now);
  if (now >= next_idle_check_) CheckIdleChunks(now);
  return replicas_.needs_tick() || now >= next_idle_check_ || !admits_clients_ || !admits_peers_;
}

std::shared_ptr<AdaptiveTicker> Engine::StartTicks(Executor& executor) {
  // An idle server's ticks only look for chunks to park.
  constexpr Duration kIdleTickInterval = std::chrono::milliseconds(250);
  absl::MutexLock lock(&replicas_.mutex);
  replicas_.ticker = AdaptiveTicker::Start(
      executor, {.busy = kTickInterval, .idle = kIdleTickInterval}, [this] { return Tick(); });
  return replicas_.ticker;
}

void Engine::CheckIdleChunks(Duration now) {
  constexpr int kMaxChecksPerTick = 1000;  // bounds the time for which appends wait for the mutex
  for (int i = 0; i < kMaxChecksPerTick; ++i) {
    const std::optional<ChunkHandle> handle = replicas_.idle_checks.TakeDue(now);
    if (!handle) {
      // Checking only this often lets the master park many chunks with one command.
      next_idle_check_ = now + std::min<Duration>(std::chrono::seconds(1), parking_.park_after / 4);
      return;
    }
    Chunk* chunk = replicas_.Find(*handle);
    if (chunk == nullptr || !chunk->primary()) continue;
    replicas_.idle_checks.Schedule(*handle, chunk->ReportIfIdle(parking_, now));
    replicas_.TickIfNeeded(*handle, *chunk);
  }
}

void Engine::EndSoon(std::span<const uint64_t> handles) {
  if (handles.empty()) return;
  absl::MutexLock lock(&replicas_.mutex);
  for (uint64_t handle : handles) {
    Chunk* chunk = replicas_.Find(ChunkHandle(handle));
    if (chunk == nullptr) continue;
    chunk->EndSoon();
    replicas_.idle_checks.Schedule(ChunkHandle(handle), Duration::zero());
  }
}

void Engine::SetParkPolicy(const ParkPolicy& policy) {
  absl::MutexLock lock(&replicas_.mutex);
  parking_ = policy;
  replicas_.idle_checks.ExpireAll();
}

void Engine::UpdateBackpressure() {
  const uint64_t unapplied = store_.usage().unapplied_bytes;
  const bool clients = unapplied <= options_.client_unapplied_bytes;
  const bool peers = unapplied <= options_.peer_unapplied_bytes;
  const bool clients_again = clients && !admits_clients_.exchange(clients);
  const bool peers_again = peers && !admits_peers_.exchange(peers);
  if (!clients) admits_clients_.store(false);
  if (!peers) admits_peers_.store(false);
  std::vector<std::shared_ptr<ClientSink>> client_sinks;
  std::vector<std::shared_ptr<VoteSink>> peer_sinks;
  {
    absl::MutexLock lock(&replicas_.mutex);
    if (clients_again)
      for (const auto& [stream, sink] : clients_) client_sinks.push_back(sink);
    if (peers_again) peer_sinks.assign(peers_.begin(), peers_.end());
  }
  for (const auto& sink : client_sinks) sink->ResumeReading();
  for (const auto& sink : peer_sinks) sink->ResumeReading();
}

}  // namespace appendfs
