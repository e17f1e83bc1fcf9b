#include "client/rpc/tail_length_cache.h"

#include <algorithm>

#include "common/planted.h"

namespace appendfs {

auto TailLengthCache::Find(const Tail& tail, Duration now) const -> Found {
  const Known* const found = known_.Find(tail.handle);
  if (found == nullptr || found->epoch != tail.epoch) return {};
  const Known& known = *found;
  if (PLANTED(kOldLength) && known.sent != Duration::zero()) return {known.length};
  if (known.until <= now) return {{}, false, known.pending_request != 0};
  const bool aging = known.until - now < (known.until - known.sent) / 2;
  return {known.length, aging, known.pending_request != 0};
}

bool TailLengthCache::IsBusy(ChunkHandle handle, Duration now) const {
  const Known* const known = known_.Find(handle);
  return known != nullptr && known->busy_until > now;
}

uint64_t TailLengthCache::OnRequest(const std::vector<Tail>& tails) {
  ++requests_;
  for (const Tail& tail : tails) {
    const auto [known, added] = known_.FindOrMake(tail.handle);
    if (added || known->epoch != tail.epoch) {
      *known = Known{.epoch = tail.epoch, .base_offset = tail.base_offset};
      known->stale_through = requests_ - 1;
    }
    known->pending_request = requests_;
  }
  return requests_;
}

void TailLengthCache::OnAnswer(uint64_t request, const Tail& tail,
                               const std::optional<TailLength>& length, Duration sent,
                               Duration until) {
  if (known_.size() >= prune_at_) PruneExpired(sent);
  Known* const found = known_.Find(tail.handle);
  if (found == nullptr || found->epoch != tail.epoch) return;
  Known& known = *found;
  if (known.pending_request == request) known.pending_request = 0;
  if (request <= known.stale_through || !length || length->sealed || until <= sent) return;
  // Notifications of later appends may have arrived before this response.
  known.length.length = std::max(known.length.length, length->length);
  known.length.mtime_ns = std::max(known.length.mtime_ns, length->mtime_ns);
  known.sent = std::max(known.sent, sent);
  known.until = std::max(known.until, until);
}

void TailLengthCache::OnAppended(const LengthChange& change) {
  Known* const found = known_.Find(change.handle);
  if (found == nullptr || found->epoch != change.epoch) return;
  Known& known = *found;
  if (change.end.bytes() < known.base_offset) return;
  known.length.length = std::max(known.length.length, change.end - FileOffset(known.base_offset));
  known.length.mtime_ns = std::max(known.length.mtime_ns, change.mtime_ns);
}

void TailLengthCache::PruneExpired(Duration now) {
  known_.EraseIf([now](ChunkHandle, const Known& known) {
    return known.pending_request == 0 && std::max(known.until, known.busy_until) <= now;
  });
  prune_at_ = 2 * known_.size() + kMinPruned;
}

void TailLengthCache::Drop(Known& known) {
  known.until = Duration::min();
  known.stale_through = requests_;
  known.pending_request = 0;
}

void TailLengthCache::OnChanged(ChunkHandle handle, Duration now) {
  Known* const found = known_.Find(handle);
  if (found == nullptr) return;
  Drop(*found);
  found->busy_until = now + kBusy;
}

void TailLengthCache::OnSeen(ChunkHandle handle, uint64_t length) {
  Known* const found = known_.Find(handle);
  if (found != nullptr && found->length.length < length) Drop(*found);
}

}  // namespace appendfs
