#include "master/chunks/cluster/chunk_table.h"

#include <algorithm>

#include "master/chunks/cluster/sealed_chunk_map.h"

namespace appendfs {

static_assert(sizeof(std::pair<ChunkHandle, SealedChunk>) <= 48, "many of them are kept in memory");

bool SealedChunk::Set(const ServerState& server, ReplicaHealth health, bool confirmed) {
  const Replica replica{server.slot, health, confirmed ? server.mark : uint8_t{0}};
  for (size_t i = 0; i < count_; ++i) {
    if (replicas_[i].server != server.slot) continue;
    replicas_[i] = replica;
    return true;
  }
  if (count_ == kMaxReplicas) return false;
  replicas_[count_++] = replica;
  return true;
}

void SealedChunk::Seal() {
  parked_ = false;
  for (size_t i = 0; i < count_; ++i)
    if (replicas_[i].health == ReplicaHealth::kGood) replicas_[i].health = ReplicaHealth::kHolder;
}

bool SealedChunk::Drop(ServerSlot server) {
  for (size_t i = 0; i < count_; ++i) {
    if (replicas_[i].server != server) continue;
    replicas_[i] = replicas_[--count_];
    replicas_[count_] = {};
    return true;
  }
  return false;
}

const SealedChunk::Replica* SealedChunk::Find(ServerSlot server) const {
  for (const Replica& replica : replicas())
    if (replica.server == server) return &replica;
  return nullptr;
}

void SealedChunk::Unconfirm(ServerSlot server) {
  for (size_t i = 0; i < count_; ++i)
    if (replicas_[i].server == server) replicas_[i].mark = 0;
}

SealedChunk SealedChunk::GroupKey() const {
  SealedChunk key(0, 0, Epoch(), parked_, tier());
  key.count_ = count_;
  for (const Replica& replica : replicas()) {
    size_t rank = 0;
    for (const Replica& other : replicas()) rank += other.server < replica.server;
    key.replicas_[rank] = replica;
  }
  return key;
}

bool OpenChunk::HasMember(ServerId server) const {
  return std::any_of(members.begin(), members.end(),
                     [&](const Member& member) { return member.server == server; });
}

bool OpenChunk::IsLagging(ServerId server) const {
  return std::any_of(members.begin(), members.end(), [&](const Member& member) {
    return member.server == server && member.lagging;
  });
}

ReplicaHealth ClassifyReport(const SealedChunk& chunk, const v1::ReplicaReport& report) {
  if (report.damaged()) return ReplicaHealth::kDamaged;
  if (!report.sealed() && report.length() > chunk.length()) return ReplicaHealth::kOverlong;
  if (chunk.parked()) {
    bool still = !report.sealed() && report.length() == chunk.length() &&
                 Epoch(report.epoch()) == chunk.epoch();
    return still ? ReplicaHealth::kGood : ReplicaHealth::kStray;
  }
  if (!report.sealed()) return ReplicaHealth::kStray;
  bool same = report.length() == chunk.length() && report.crc32c() == chunk.crc32c();
  return same ? ReplicaHealth::kGood : ReplicaHealth::kDamaged;
}

OpenChunk& ChunkTable::AddOpen(const v1::Chunk& record, Duration now) {
  auto chunk = std::make_unique<OpenChunk>();
  chunk->record = record;
  chunk->since = now;
  for (const v1::ServerAddress& replica : record.replicas())
    chunk->members.push_back({ServerId(replica.server_id()), true});
  for (const OpenChunk::Member& member : chunk->members)
    open_by_server_[member.server].insert(chunk->handle());
  open_by_inode_[chunk->inode()] = chunk->handle();
  auto& entry = open_[chunk->handle()];
  entry = std::move(chunk);
  return *entry;
}

SealedChunk& ChunkTable::AddSealed(const v1::Chunk& record) {
  return sealed_map_->Put(ChunkHandle(record.handle()), SealedChunk(record));
}

void ChunkTable::LoadSealed(SealedChunks chunks) {
  UseSealed(std::make_shared<SealedChunkMap>(std::move(chunks), /*follows_log=*/false));
}

void ChunkTable::UseSealed(std::shared_ptr<SealedChunkMap> map) {
  sealed_map_ = std::move(map);
  sealed_ = &sealed_map_->chunks();
}

void ChunkTable::SealParked(ChunkHandle handle) {
  const SealedChunk* parked = FindSealed(handle);
  if (!parked) return;
  SealedChunk sealed = *parked;
  sealed.Seal();
  sealed_map_->Put(handle, sealed);
}

bool ChunkTable::SetTier(ChunkHandle handle, v1::ChunkTier tier) {
  const SealedChunk* before = FindSealed(handle);
  if (!before || before->tier() == tier) return false;
  SealedChunk changed = *before;
  changed.set_tier(tier);
  sealed_map_->Put(handle, changed);
  return true;
}

void ChunkTable::RemoveSealed(ChunkHandle handle) { sealed_map_->Erase(handle); }

void ChunkTable::RemoveOpen(ChunkHandle handle) {
  auto it = open_.find(handle);
  if (it == open_.end()) return;
  auto by_inode = open_by_inode_.find(it->second->inode());
  if (by_inode != open_by_inode_.end() && by_inode->second == handle)
    open_by_inode_.erase(by_inode);
  for (const OpenChunk::Member& member : it->second->members)
    open_by_server_[member.server].erase(handle);
  open_.erase(it);
}

OpenChunk* ChunkTable::FindOpen(ChunkHandle handle) {
  auto it = open_.find(handle);
  return it == open_.end() ? nullptr : it->second.get();
}

const OpenChunk* ChunkTable::FindOpen(ChunkHandle handle) const {
  auto it = open_.find(handle);
  return it == open_.end() ? nullptr : it->second.get();
}

OpenChunk* ChunkTable::OpenOf(InodeId inode) {
  auto it = open_by_inode_.find(inode);
  return it == open_by_inode_.end() ? nullptr : FindOpen(it->second);
}

SealedChunk* ChunkTable::FindSealed(ChunkHandle handle) {
  auto it = sealed_->find(handle);
  return it == sealed_->end() ? nullptr : &sealed_map_->TrackChanges(it->second);
}

const SealedChunk* ChunkTable::FindSealed(ChunkHandle handle) const {
  auto it = sealed_->find(handle);
  return it == sealed_->end() ? nullptr : &it->second;
}

void ChunkTable::ForEachOpen(absl::FunctionRef<void(const OpenChunk&)> visit) const {
  for (const auto& [handle, chunk] : open_) visit(*chunk);
}

void ChunkTable::ForEachOpen(absl::FunctionRef<void(OpenChunk&)> visit) {
  for (auto& [handle, chunk] : open_) visit(*chunk);
}

void ChunkTable::ForEachOpenOn(ServerId server, absl::FunctionRef<void(OpenChunk&)> visit) {
  for (ChunkHandle handle : open_by_server_[server])
    if (OpenChunk* chunk = FindOpen(handle)) visit(*chunk);
}

void ChunkTable::ForEachSealed(absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit) {
  sealed_map_->ChangeSome(ChunkHandle(), sealed_count(), visit);
}

std::optional<ChunkHandle> ChunkTable::ForSomeSealed(
    ChunkHandle from, size_t count, absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit) {
  return sealed_map_->ChangeSome(from, count, visit);
}

std::optional<ChunkHandle> ChunkTable::ForSomeSealed(
    ChunkHandle from, size_t count,
    absl::FunctionRef<void(ChunkHandle, const SealedChunk&)> visit) const {
  auto it = sealed_->lower_bound(from);
  for (; it != sealed_->end() && count > 0; ++it, --count) visit(it->first, it->second);
  return it == sealed_->end() ? std::nullopt : std::optional(it->first);
}

void ChunkTable::ForEachSealed(
    absl::FunctionRef<void(ChunkHandle, const SealedChunk&)> visit) const {
  for (const auto& [handle, chunk] : *sealed_) visit(handle, chunk);
}

const ChunkSummary& ChunkTable::UpdateSummary() { return sealed_map_->UpdateSummary(); }

}  // namespace appendfs
