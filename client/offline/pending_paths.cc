#include "client/offline/pending_paths.h"

#include "client/spool/provisional_inode.h"
#include "common/planted.h"

namespace appendfs {

PendingPaths::PendingPaths(InodeId first_number, std::vector<PendingPath> saved, InodeId first_open)
    : first_open_(first_open ? first_open : first_number), next_number_(first_number) {
  for (PendingPath& entry : saved) {
    const InodeId number = entry.number;
    const auto [at, is_new] = entries_.emplace(number, std::move(entry));
    if (is_new && !at->second.resolved) Index(at->second);
  }
}

void PendingPaths::Index(const PendingPath& entry) {
  by_path_.emplace(entry.path.ToString(), entry.number);
  by_node_.emplace(entry.node, entry.number);
}

void PendingPaths::Unindex(const PendingPath& entry) {
  by_path_.erase({entry.path.ToString(), entry.number});
  by_node_.erase({entry.node, entry.number});
}

const PendingPath* PendingPaths::Add(PendingPath entry) {
  if (by_path_.size() >= kMaxPending) return nullptr;
  const InodeId number = entry.number = std::exchange(next_number_, next_number_.Next());
  if (!entry.node) entry.node = number;
  entry.path.steps.back().inode = entry.node;
  Index(entry);
  OnChanged(number);
  return &entries_.emplace(number, std::move(entry)).first->second;
}

void PendingPaths::SetAttributes(const PendingPath& entry, std::optional<uint32_t> mode,
                                 std::optional<uint32_t> uid, std::optional<uint32_t> gid) {
  OfflinePath::Step step = entry.path.steps.back();
  // `chmod o-r` sends back the other bits that stat(2) has guessed. They must not give the group or
  // others a right that an existing file denies them.
  if (mode) step.changed |= 07777 & ~(*mode & step.mode & 077);
  if (uid) step.changed |= OfflinePath::kChangedUid;
  if (gid) step.changed |= OfflinePath::kChangedGid;
  step.mode = mode.value_or(step.mode);
  step.uid = uid.value_or(step.uid);
  step.gid = gid.value_or(step.gid);
  const std::string path = entry.path.ToString();
  for (auto at = by_path_.lower_bound({path, InodeId()});
       at != by_path_.end() && at->first.starts_with(path); ++at)
    for (OfflinePath::Step& same : entries_.at(at->second).path.steps) {
      if (same.inode != step.inode) continue;
      same = step;
      OnChanged(at->second);
    }
}

void PendingPaths::OnResolved(InodeId number, InodeId inode) {
  PendingPath& entry = entries_.at(number);
  Unindex(entry);
  entry.resolved = inode;
  OnChanged(number);
}

void PendingPaths::OnRefused(InodeId number) {
  Unindex(entries_.at(number));
  entries_.erase(number);
  OnChanged(number);
}

void PendingPaths::Trim(absl::FunctionRef<bool(const PendingPath&)> in_use) {
  if (has_pending()) return;
  for (auto at = entries_.begin(); at != entries_.end();) {
    const auto entry = at++;
    if (in_use(entry->second)) continue;
    OnChanged(entry->first);
    entries_.erase(entry);
  }
}

const PendingPath* PendingPaths::Find(InodeId number) const {
  const auto found = entries_.find(number);
  return found == entries_.end() ? nullptr : &found->second;
}

const PendingPath* PendingPaths::PendingFor(InodeId node) const {
  const auto at = by_node_.lower_bound({node, InodeId()});
  const PendingPath* const entry =
      Find(at != by_node_.end() && at->first == node ? at->second : node);
  return entry != nullptr && !entry->resolved ? entry : nullptr;
}

const PendingPath* PendingPaths::PendingAt(const std::string& path) const {
  const auto at = by_path_.lower_bound({path, InodeId()});
  return at != by_path_.end() && at->first == path ? Find(at->second) : nullptr;
}

const PendingPath* PendingPaths::OpenAt(const std::string& path, uint32_t uid) const {
  for (auto at =
           by_path_.lower_bound({path, PLANTED(kContinueInherited) ? InodeId() : first_open_});
       at != by_path_.end() && at->first == path; ++at)
    if (const PendingPath* const entry = Find(at->second); entry->user.uid == uid) return entry;
  return nullptr;
}

bool PendingPaths::HasPendingOfUser(const std::string& path, uint32_t uid) const {
  for (auto at = by_path_.lower_bound({path, InodeId()}); at != by_path_.end() && at->first == path;
       ++at)
    if (Find(at->second)->user.uid == uid) return true;
  return false;
}

bool PendingPaths::HasPendingAtOrBelow(const std::string& path) const {
  const std::string prefix = path + "/";
  const auto below = by_path_.lower_bound({prefix, InodeId()});
  return PendingAt(path) != nullptr ||
         (below != by_path_.end() && below->first.starts_with(prefix));
}

bool PendingPaths::MustWait(const PendingPath& entry) const {
  for (OfflinePath path = entry.path; !path.steps.empty(); path.steps.pop_back()) {
    const PendingPath* const oldest = PendingAt(path.ToString());
    if (oldest != nullptr && oldest->number < entry.number) return true;
  }
  return false;
}

std::vector<InodeId> PendingPaths::PendingNumbers() const {
  std::vector<InodeId> numbers;
  if (!has_pending()) return numbers;
  for (const auto& [number, entry] : entries_)
    if (!entry.resolved) numbers.push_back(number);
  return numbers;
}

void PendingPaths::OnMoved(InodeId old, InodeId inode) {
  for (auto& [earlier, now] : moved_)
    if (now == old) now = inode;
  moved_.erase(inode);
  moved_[old] = inode;
}

std::optional<InodeId> PendingPaths::RealInode(InodeId node) const {
  if (IsProvisional(node)) {
    const PendingPath* const entry = Find(node);
    if (entry == nullptr || !entry->resolved) return std::nullopt;
    node = entry->resolved;
  }
  const auto moved = moved_.find(node);
  return moved == moved_.end() ? node : moved->second;
}

}  // namespace appendfs
