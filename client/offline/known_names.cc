#include "client/offline/known_names.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

// Bounds the walks towards the root, because outdated entries can form a cycle.
constexpr size_t kMaxKnownDepth = 128;

// Copies `from` into `to`, and returns true if the permissions have changed.
bool UpdateAttributes(KnownNode& to, const KnownNode& from) {
  const bool changed = to.mode != from.mode || to.uid != from.uid || to.gid != from.gid;
  // The master's size of a growing file lags behind what this host has seen.
  to = {from.inode,
        from.type,
        from.mode,
        from.uid,
        from.gid,
        std::max(from.size, to.size),
        from.mtime_ns,
        to.symlink_target,
        to.log,
        to.rotated,
        from.log_offset ? from.log_offset : to.log_offset};
  return changed;
}

}  // namespace

KnownName* NameTable::Find(InodeId inode) const {
  const auto found = by_inode_.find(inode);
  return found == by_inode_.end() ? nullptr : &*found->second;
}

KnownName* NameTable::Find(InodeId parent, std::string_view name) const {
  const auto found = by_name_.find(std::pair(parent, std::string(name)));
  return found == by_name_.end() ? nullptr : &*found->second;
}

KnownName* NameTable::FindLog(InodeId log) const {
  const auto found = by_log_.find(log);
  return found == by_log_.end() ? nullptr : &*found->second;
}

void NameTable::Put(KnownName entry) {
  Erase(entry.parent, entry.name);
  if (const auto same = by_inode_.find(entry.node.inode); same != by_inode_.end())
    Erase(same->second);
  if (const auto same = by_log_.find(entry.node.log_id()); same != by_log_.end())
    Erase(same->second);
  if (entries_.size() >= capacity_) Erase(entries_.begin());
  const Position position = entries_.insert(entries_.end(), std::move(entry));
  by_inode_[position->node.inode] = position;
  if (!position->node.rotated) by_log_[position->node.log_id()] = position;
  by_name_[std::pair(position->parent, position->name)] = position;
}

bool NameTable::Erase(InodeId parent, std::string_view name) {
  const auto found = by_name_.find(std::pair(parent, std::string(name)));
  if (found == by_name_.end()) return false;
  Erase(found->second);
  return true;
}

void NameTable::Erase(Position position) {
  by_inode_.erase(position->node.inode);
  by_log_.erase(position->node.log_id());
  by_name_.erase(std::pair(position->parent, position->name));
  entries_.erase(position);
}

KnownNames::KnownNames(std::string base, KnownNode root, size_t max_used, size_t max_seen)
    : base_(std::move(base)),
      root_(std::move(root)),
      used_(max_used),
      seen_(max_seen),
      rotated_(max_seen) {}

void KnownNames::Reset(KnownNode root, const std::vector<KnownName>& used) {
  root_ = std::move(root);
  for (NameTable* const table : {&used_, &seen_, &rotated_}) table->Clear();
  for (const KnownName& entry : used) used_.Put(entry);
  ++version_;
}

void KnownNames::OnChanged(const KnownName& used) {
  ++version_;
  if (listener_) listener_(version_, used);
}

void KnownNames::Replay(const KnownName& change) {
  if (!change.node.inode) return OnMissing(change.parent, change.name);
  used_.Put(change);
  OnChanged(change);
}

void KnownNames::OnSeen(KnownName entry) {
  const InodeId inode = entry.node.inode;
  if (inode == root_.inode) return;
  if (entry.node.rotated) {
    OnMissing(entry.parent, entry.name);
    return rotated_.Put(std::move(entry));
  }
  rotated_.Erase(entry.parent, entry.name);
  if (const KnownNode* const known = Find(inode)) {
    entry.node.size = std::max(entry.node.size, known->size);
    entry.node.symlink_target = known->symlink_target;
  }
  KnownName* const by_name = used_.Find(entry.parent, entry.name);
  seen_.Put(entry);
  if (by_name == nullptr && !IsUsed(inode) && used_.FindLog(entry.node.log_id()) == nullptr) return;
  if (by_name != nullptr && by_name->node.inode == inode && by_name->node.log == entry.node.log) {
    if (UpdateAttributes(by_name->node, entry.node)) OnChanged(*by_name);
    return;
  }
  // A used file has a new name, or a used name has a new file.
  OnChanged(entry);
  used_.Put(std::move(entry));
  MarkUsed(inode);
}

void KnownNames::OnAttributes(const KnownNode& node) {
  if (node.rotated) {
    if (KnownName* const rotated = rotated_.Find(node.inode)) UpdateAttributes(rotated->node, node);
    return;
  }
  if (node.inode == root_.inode && UpdateAttributes(root_, node)) ++version_;
  if (KnownName* const seen = seen_.Find(node.inode)) UpdateAttributes(seen->node, node);
  if (KnownName* const used = used_.Find(node.inode); used && UpdateAttributes(used->node, node))
    OnChanged(*used);
}

void KnownNames::OnCurrentFile(const KnownNode& node) {
  const KnownName* entry = FindEntry(node.inode);
  if (entry == nullptr) entry = FindLog(node.log_id());
  if (entry != nullptr) OnSeen({entry->parent, entry->name, node});
}

void KnownNames::OnMissing(InodeId parent, std::string_view name) {
  rotated_.Erase(parent, name);
  seen_.Erase(parent, name);
  if (used_.Erase(parent, name)) OnChanged({parent, std::string(name), {}});
}

void KnownNames::OnRenamed(InodeId parent, std::string_view name, InodeId new_parent,
                           std::string_view new_name, bool exchange) {
  const auto copy = [](const KnownNode* node) {
    return node ? std::optional(*node) : std::nullopt;
  };
  const std::optional<KnownNode> moved = copy(Find(parent, name));
  const std::optional<KnownNode> replaced = copy(Find(new_parent, new_name));
  if (moved)
    OnSeen({new_parent, std::string(new_name), *moved});
  else
    OnMissing(new_parent, new_name);
  if (exchange && replaced) OnSeen({parent, std::string(name), *replaced});
}

void KnownNames::OnSymlinkRead(InodeId inode, const std::string& target) {
  MarkUsed(inode);
  if (KnownName* const seen = seen_.Find(inode)) seen->node.symlink_target = target;
  KnownName* const used = used_.Find(inode);
  if (used != nullptr && std::exchange(used->node.symlink_target, target) != target)
    OnChanged(*used);
}

void KnownNames::RaiseSize(InodeId inode, uint64_t size) {
  if (KnownName* const seen = seen_.Find(inode)) seen->node.size = std::max(seen->node.size, size);
  KnownName* const used = used_.Find(inode);
  if (used == nullptr || used->node.size >= size) return;
  // Sizes are saved only along with other changes, but programs remove a log that looks empty.
  if (std::exchange(used->node.size, size) == 0) ++version_;
}

// Ancestors are inserted last, so that a directory is never evicted before its entries.
void KnownNames::MarkUsed(InodeId inode) {
  for (size_t depth = 0; depth < kMaxKnownDepth; ++depth) {
    const KnownName* const entry = FindEntry(inode);
    if (entry == nullptr) return;
    if (used_.Find(inode) == nullptr) OnChanged(*entry);
    inode = entry->parent;
    used_.Put(*entry);
  }
}

const KnownName* KnownNames::FindEntry(InodeId inode) const {
  const KnownName* const used = used_.Find(inode);
  return used != nullptr ? used : seen_.Find(inode);
}

const KnownNode* KnownNames::Find(InodeId inode) const {
  if (inode == root_.inode) return &root_;
  const KnownName* const entry = FindEntry(inode);
  return entry == nullptr ? nullptr : &entry->node;
}

const KnownNode* KnownNames::Find(InodeId parent, std::string_view name) const {
  const KnownName* entry = used_.Find(parent, name);
  if (entry == nullptr) entry = seen_.Find(parent, name);
  if (entry == nullptr) entry = rotated_.Find(parent, name);
  return entry == nullptr ? nullptr : &entry->node;
}

const KnownName* KnownNames::FindLog(InodeId log) const {
  const KnownName* const used = used_.FindLog(log);
  return used != nullptr ? used : seen_.FindLog(log);
}

std::optional<OfflinePath> KnownNames::PathOf(InodeId inode) const {
  OfflinePath path{.base = base_};
  while (inode != root_.inode) {
    const KnownName* const entry = FindEntry(inode);
    if (entry == nullptr || path.steps.size() == kMaxKnownDepth) return std::nullopt;
    path.steps.push_back({entry->name, entry->node.mode, entry->node.uid, entry->node.gid, inode});
    inode = entry->parent;
  }
  std::ranges::reverse(path.steps);
  return path;
}

}  // namespace appendfs
