#include "master/chunks/repair/garbage_collector.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

constexpr size_t kMaxConcurrentDeletes = 256;  // limit on the deletions in flight on one server
constexpr Duration kRetry = std::chrono::seconds(1);

}  // namespace

void GarbageCollector::Add(ChunkHandle handle, const std::vector<ServerId>& servers, bool logged,
                           Duration keep_until) {
  auto [at, is_new] = chunks_.try_emplace(handle);
  Garbage& garbage = at->second;
  garbage.logged |= logged;
  const bool keeps = keep_until != Duration::zero();
  if (is_new ? keeps : garbage.delayed && logged && !keeps) {
    garbage.delayed = true;
    delayed_.emplace(keep_until, handle);
  }
  for (ServerId server : servers) {
    if (std::find(garbage.servers.begin(), garbage.servers.end(), server) != garbage.servers.end())
      continue;
    garbage.servers.push_back(server);
    if (!garbage.delayed) servers_[server].waiting.insert(handle);
  }
  FinishIfNowhere(handle);
}

bool GarbageCollector::Covers(ChunkHandle handle, ServerId server) const {
  const auto at = chunks_.find(handle);
  return at != chunks_.end() &&
         (at->second.logged || std::ranges::count(at->second.servers, server) > 0);
}

std::vector<GarbageCollector::Delete> GarbageCollector::TakeDue(
    Duration now, absl::FunctionRef<bool(ServerId)> alive) {
  for (; !delayed_.empty() && delayed_.begin()->first <= now; delayed_.erase(delayed_.begin())) {
    const ChunkHandle handle = delayed_.begin()->second;
    const auto found = chunks_.find(handle);
    if (found == chunks_.end() || !found->second.delayed) continue;  // its time was ended early
    Garbage& garbage = found->second;
    garbage.delayed = false;
    for (ServerId server : garbage.servers) servers_[server].waiting.insert(handle);
    FinishIfNowhere(handle);
  }
  std::vector<Delete> due;
  for (auto& [server, at] : servers_) {
    if (at.waiting.empty() || now < at.retry || !alive(server)) continue;
    while (!at.waiting.empty() && at.running < kMaxConcurrentDeletes) {
      auto chunk = at.waiting.lower_bound(at.next);
      if (chunk == at.waiting.end()) chunk = at.waiting.begin();
      due.push_back({*chunk, server});
      at.next = chunk->Next();
      at.waiting.erase(chunk);
      ++at.running;
    }
  }
  return due;
}

void GarbageCollector::OnDeleted(const Delete& done, const absl::Status& status, Duration now) {
  AtServer& at = servers_[done.server];
  --at.running;
  if (!status.ok()) {
    at.waiting.insert(done.handle);
    at.retry = now + kRetry;
    return;
  }
  auto it = chunks_.find(done.handle);
  if (it == chunks_.end()) return;
  std::erase(it->second.servers, done.server);
  FinishIfNowhere(done.handle);
}

void GarbageCollector::ForgetServer(ServerId server) {
  std::vector<ChunkHandle> there;
  for (auto& [handle, garbage] : chunks_)
    if (std::erase(garbage.servers, server) > 0) there.push_back(handle);
  for (ChunkHandle handle : there) FinishIfNowhere(handle);
  if (auto at = servers_.find(server); at != servers_.end()) at->second.waiting.clear();
}

void GarbageCollector::FinishIfNowhere(ChunkHandle handle) {
  auto it = chunks_.find(handle);
  if (!it->second.servers.empty() || it->second.delayed) return;
  if (it->second.logged) finished_.push_back(handle);
  chunks_.erase(it);
}

std::vector<ChunkHandle> GarbageCollector::TakeFinished() { return std::exchange(finished_, {}); }

}  // namespace appendfs
