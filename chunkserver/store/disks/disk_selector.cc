#include "chunkserver/store/disks/disk_selector.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "common/str_cat.h"

namespace appendfs {
namespace {

ChunkHandle HandleOf(const StoreChange& change) {
  struct Visitor {
    ChunkHandle operator()(const CreateReplica& c) { return c.identity.handle; }
    ChunkHandle operator()(const AppendBatch& c) { return c.handle; }
    ChunkHandle operator()(const FenceReplica& c) { return c.handle; }
    ChunkHandle operator()(const ConformReplica& c) { return c.handle; }
    ChunkHandle operator()(const DeleteReplica& c) { return c.handle; }
  };
  return std::visit(Visitor(), change);
}

// Returns true if `a` should be kept rather than `b`. Duplicates arise when a failed disk returns
// after the master has re-replicated its chunks. The age of a damaged replica is unknown, so only a
// sealed replica, which is final, takes precedence over it.
bool IsPreferred(const ReplicaState& a, const ReplicaState& b) {
  if (a.damaged || b.damaged) return a.damaged ? !(b.sealed && !b.damaged) : a.sealed;
  if (a.epoch != b.epoch) return a.epoch > b.epoch;
  if (a.sealed != b.sealed) return a.sealed;
  return a.durable_length > b.durable_length;
}

}  // namespace

DiskSelector::DiskSelector(StoreDisks disks) : disks_(std::move(disks)) {
  constexpr size_t kPage = 1024;
  absl::MutexLock lock(&mutex);
  for (const auto& disk : disks_) {
    if (!disk->store) continue;
    ChunkHandle after;
    std::vector<ReplicaState> page;
    do {
      page = disk->store->List(after, kPage);
      for (const ReplicaState& state : page) {
        after = state.identity.handle;
        if (StoreDisk* known = Find(after))
          ChooseBetween(after, *known, *disk);
        else
          Set(after, *disk);
      }
    } while (page.size() == kPage);
  }
}

void DiskSelector::ChooseBetween(ChunkHandle handle, StoreDisk& known, StoreDisk& other) {
  const bool known_first = IsPreferred(*known.store->StateWithoutDedupTable(handle),
                                       *other.store->StateWithoutDedupTable(handle));
  StoreDisk& kept = known_first ? known : other;
  StoreDisk& old = known_first ? other : known;
  LOG(WARNING) << "chunk=" << handle << " exists in both " << kept.directory << " and "
               << old.directory << "; deleting the older replica in the latter";
  Set(handle, kept);
  old.store->Discard(handle);
}

void DiskSelector::Set(ChunkHandle handle, StoreDisk& disk) {
  // A new handle is usually the highest, so the hint saves the search.
  StoreDisk*& route = routes_.try_emplace(routes_.end(), handle, nullptr)->second;
  if (route != nullptr) --route->chunks;
  route = &disk;
  ++disk.chunks;
}

void DiskSelector::Erase(ChunkHandle handle) {
  auto found = routes_.find(handle);
  if (found == routes_.end()) return;
  --found->second->chunks;
  routes_.erase(found);
}

StoreDisk* DiskSelector::Find(ChunkHandle handle) const {
  auto found = routes_.find(handle);
  return found == routes_.end() ? nullptr : found->second;
}

std::vector<ReplicaState> DiskSelector::List(ChunkHandle after, size_t limit) const {
  std::vector<ReplicaState> states;
  states.reserve(std::min(limit, size()));
  for (auto at = routes_.upper_bound(after); at != routes_.end() && states.size() < limit; ++at)
    if (auto state = at->second->store->StateWithoutDedupTable(at->first))
      states.push_back(*std::move(state));
  return states;
}

std::vector<ChunkHandle> DiskSelector::HandlesOf(const StoreDisk& disk) const {
  std::vector<ChunkHandle> handles;
  for (const auto& [handle, holder] : routes_)
    if (holder == &disk) handles.push_back(handle);
  return handles;
}

StoreDisk* DiskSelector::Emptiest(bool draining) const {
  StoreDisk* best = nullptr;
  uint64_t best_available = 0;
  bool best_stalls = false;
  for (const auto& disk : disks_) {
    if (!disk->healthy() || disk->draining != draining) continue;
    const bool stalls = disk->store->IsStalled();
    if (best != nullptr && stalls && !best_stalls) continue;
    if (best_stalls && !stalls) best = nullptr;
    const ChunkStore::Usage usage = disk->store->usage();
    // If the free space is about equal, prefer the directory with fewer chunks, so that similar
    // disks share the load. A full directory never counts as equal to one with free space.
    const uint64_t available = usage.available_bytes;
    const uint64_t difference = std::min(usage.total_bytes / 50, available / 2);
    if (best == nullptr || available > best_available + difference ||
        (available + difference >= best_available && disk->chunks < best->chunks)) {
      best = disk.get();
      best_available = available;
      best_stalls = stalls;
    }
  }
  return best;
}

StoreDisk* DiskSelector::ForNew() const {
  StoreDisk* disk = Emptiest(/*draining=*/false);
  return disk ? disk : Emptiest(/*draining=*/true);
}

StoreDisk& DiskSelector::Any() const {
  StoreDisk* any = nullptr;
  for (const auto& disk : disks_)
    if (disk->healthy() && !disk->store->IsStalled()) return *disk;
  for (const auto& disk : disks_) {
    if (disk->healthy()) return *disk;
    if (disk->store) any = disk.get();  // a failed store rejects every change
  }
  return *any;  // at least one directory was opened
}

StoreDisk& DiskSelector::For(const StoreChange& change) {
  const ChunkHandle handle = HandleOf(change);
  if (StoreDisk* disk = Find(handle)) return *disk;
  if (!std::holds_alternative<CreateReplica>(change)) return Any();
  for (const auto& disk : disks_)
    if (disk->store && disk->store->WasDeleted(handle)) return *disk;
  StoreDisk* disk = ForNew();
  if (disk == nullptr) return Any();
  Set(handle, *disk);
  return *disk;
}

void DiskSelector::UpdateRoute(ChunkHandle handle, StoreDisk& disk) {
  StoreDisk* known = Find(handle);
  if (known != nullptr && known != &disk) return;
  const bool holds = disk.healthy() && disk.store->Holds(handle);
  if (holds && known == nullptr) Set(handle, disk);
  if (!holds) Erase(handle);
}

absl::StatusOr<StoreDisk*> DiskSelector::Holder(ChunkHandle handle) const {
  absl::MutexLock lock(&mutex);
  if (StoreDisk* disk = Find(handle)) return disk;
  return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", handle, " is not held here"));
}

}  // namespace appendfs
