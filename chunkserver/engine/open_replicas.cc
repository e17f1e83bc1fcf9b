#include "chunkserver/engine/open_replicas.h"

#include <utility>

#include "common/str_cat.h"

namespace appendfs {

void IdleCheckQueue::Schedule(ChunkHandle handle, Duration time) {
  Cancel(handle);
  times_.emplace(handle, time);
  order_.emplace(time, handle);
}

void IdleCheckQueue::Cancel(ChunkHandle handle) {
  if (const auto scheduled = times_.extract(handle)) order_.erase({scheduled.mapped(), handle});
}

void IdleCheckQueue::ExpireAll() {
  order_.clear();
  for (auto& [handle, time] : times_) {
    time = Duration::zero();
    order_.emplace(time, handle);
  }
}

std::optional<ChunkHandle> IdleCheckQueue::TakeDue(Duration now) {
  if (order_.empty() || order_.begin()->first >= now) return std::nullopt;
  const ChunkHandle handle = order_.begin()->second;
  Cancel(handle);
  return handle;
}

Chunk* OpenReplicas::Find(ChunkHandle handle) const {
  auto found = chunks_.find(handle);
  return found == chunks_.end() ? nullptr : found->second.get();
}

absl::Status OpenReplicas::NotOpenError(ChunkHandle handle) const {
  absl::StatusOr<ReplicaState> state = store_.State(handle);
  if (!state.ok()) return state.status();
  if (state->damaged)
    return MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", handle, ": ", state->damage));
  if (state->sealed)
    return MakeError(v1::CHUNK_SEALED,
                     StrCat("chunk=", handle, " is sealed at ", state->durable_length, " bytes"));
  return MakeError(v1::NOT_READY, StrCat("chunk=", handle, " is being created"));
}

Chunk& OpenReplicas::Put(const ReplicaState& state) {
  std::unique_ptr<Chunk>& chunk = chunks_[state.identity.handle];
  chunk = std::make_unique<Chunk>(host_, state);
  return *chunk;
}

void OpenReplicas::Drop(ChunkHandle handle, const absl::Status& why) {
  auto found = chunks_.find(handle);
  if (found == chunks_.end()) return;
  found->second->ResignPrimary(why);
  chunks_.erase(found);
  needs_tick_.erase(handle);
  idle_checks.Cancel(handle);
}

void OpenReplicas::Tick(Duration now) {
  for (const auto& sink : flush_later_) deferred_->Flush(sink);
  flush_later_.clear();
  absl::erase_if(needs_tick_, [&](ChunkHandle handle) {
    mutex.AssertHeld();
    Chunk* chunk = Find(handle);
    if (chunk != nullptr) chunk->Tick(now);
    return chunk == nullptr || !chunk->needs_tick();
  });
}

void OpenReplicas::Submit(StoreChange change, Stored done) {
  const uint64_t token = ++last_token_;
  stored_calls_.emplace(token, std::move(done));
  store_.Submit(std::move(change), token);
}

void OpenReplicas::OnStored(const StoreCompletion& completion) {
  auto call = stored_calls_.extract(completion.token);
  if (!call.empty()) std::move(call.mapped())(completion);
}

void OpenReplicas::DeferDiskRead(absl::AnyInvocable<void() &&> call) {
  if (thread_ == Thread::kStore)
    deferred_->Call(
        [this, call = std::move(call)]() mutable { background_.Post(std::move(call)); });
  else
    deferred_->Call(std::move(call));
}

void OpenReplicas::AddLingering(std::shared_ptr<MessageSink> sink) {
  if (lingering_.empty()) background_.PostAfter(kLinger, [this] { FlushLingering(); });
  for (const auto& known : lingering_)
    if (known == sink) return;
  lingering_.push_back(std::move(sink));
}

void OpenReplicas::FlushLingering() {
  std::vector<std::shared_ptr<MessageSink>> sinks;
  {
    absl::MutexLock lock(&mutex);
    sinks.swap(lingering_);
  }
  for (const auto& sink : sinks) sink->Flush();
}

}  // namespace appendfs
