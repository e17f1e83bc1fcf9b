#include "fuse/files/kernel_names.h"

#include "client/restart/restart_journal.h"

namespace appendfs::fuse {

KernelNames::KernelNames(const InodeMap& inodes, const Clock& clock, RestartJournal* journal)
    : inodes_(inodes), clock_(clock), journal_(journal) {
  if (journal == nullptr) return;
  for (const SharedRecords::Record& saved : journal->records.List(RecordKind::kKernelName)) {
    const InodeId inode(saved.key.id);
    const auto type = static_cast<v1::FileType>(saved.number(1));
    const EntryName name{InodeId(saved.number(0)), saved.bytes};
    const InodeId node = saved.number(2) != 0 ? SealedNodeOf(inode) : inode;
    latest_[inode] = {{inode, type, name, node}};
    entries_[name] = {inode, node, type};  // the newest of several inodes wins
  }
}

KernelNames::Entry& KernelNames::Put(const EntryName& name, InodeId node, v1::FileType type) {
  const InodeId inode = InodeOfNode(node);
  Latest& latest = latest_[inode];
  if (journal_ != nullptr && (latest.known.name != name || latest.known.node != node))
    journal_->records.Put(
        {RecordKind::kKernelName, inode.value()},
        {name.directory.value(), static_cast<uint64_t>(type), uint64_t{node != inode}}, name.name);
  latest = {{inode, type, name, node, latest.known.found_at}};
  Entry& entry = entries_[name];
  if (!entry.node) ++added_;
  if (entry.node != node) entry = {inode, node, type};
  return entry;
}

void KernelNames::OnLookup(const EntryName& name, const FileStatus& status) {
  absl::MutexLock lock(&mutex_);
  const Duration now = clock_.Monotonic();
  if (const auto [latest, is_new] = latest_.try_emplace(InodeOfNode(status.inode)); is_new)
    latest->second.known.found_at = now;
  Put(name, status.inode, status.type).looked_up = now;
}

void KernelNames::Set(const EntryName& name, const FileStatus& status) {
  absl::MutexLock lock(&mutex_);
  Put(name, status.inode, status.type);
}

void KernelNames::Erase(const EntryName& name) {
  absl::MutexLock lock(&mutex_);
  entries_.erase(name);
}

void KernelNames::Move(const EntryName& from, const EntryName& to, bool exchange) {
  absl::MutexLock lock(&mutex_);
  const auto source = entries_.extract(from);
  const auto target = entries_.extract(to);
  if (source) Put(to, source.mapped().node, source.mapped().type) = source.mapped();
  if (target && exchange) Put(from, target.mapped().node, target.mapped().type) = target.mapped();
}

void KernelNames::OnOpen(InodeId node) {
  absl::MutexLock lock(&mutex_);
  const auto latest = latest_.find(InodeOfNode(node));
  if (latest == latest_.end()) return;
  const auto entry = entries_.find(latest->second.known.name);
  if (entry != entries_.end() && entry->second.node == node) entry->second.opened = true;
}

std::optional<KernelNames::Known> KernelNames::Find(const EntryName& name) const {
  absl::MutexLock lock(&mutex_);
  const auto entry = entries_.find(name);
  if (entry == entries_.end()) return std::nullopt;
  const auto latest = latest_.find(entry->second.inode);
  return Known{entry->second.inode, entry->second.type, name, entry->second.node,
               latest == latest_.end() ? std::nullopt : latest->second.known.found_at};
}

std::optional<KernelNames::Known> KernelNames::Find(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto latest = latest_.find(inode);
  if (latest == latest_.end()) return std::nullopt;
  return latest->second.known;
}

KernelNames::Use KernelNames::UseOf(const EntryName& name, InodeId answer) const {
  Entry entry;
  {
    absl::MutexLock lock(&mutex_);
    const auto found = entries_.find(name);
    if (found == entries_.end() || found->second.inode == answer) return Use::kNone;
    entry = found->second;
  }
  if (entry.type == v1::DIRECTORY ? inodes_.Knows(entry.inode)
                                  : entry.opened && inodes_.IsOpen(entry.node))
    return Use::kInUse;
  const bool is_recent = entry.looked_up && clock_.Monotonic() - *entry.looked_up < kLookupToOpen;
  return is_recent ? Use::kJustLookedUp : Use::kNone;
}

void KernelNames::Keep(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  if (const auto latest = latest_.find(inode); latest != latest_.end())
    latest->second.is_new = true;
}

bool KernelNames::IsInKernel(InodeId inode) const {
  return inodes_.Knows(inode) || inodes_.Knows(SealedNodeOf(inode));
}

void KernelNames::EraseLatest(InodeId inode) {
  if (journal_ != nullptr) journal_->records.Erase({RecordKind::kKernelName, inode.value()});
  latest_.erase(inode);
}

void KernelNames::Prune() {
  absl::MutexLock lock(&mutex_);
  for (auto at = latest_.begin(); at != latest_.end();) {
    const auto latest = at++;
    if (!std::exchange(latest->second.is_new, false) && !IsInKernel(latest->first))
      EraseLatest(latest->first);
  }
  for (auto at = entries_.begin(); at != entries_.end();) {
    const auto entry = at++;
    if (!latest_.contains(entry->second.inode)) entries_.erase(entry);
  }
}

void KernelNames::MarkRemoved(const EntryName& name) {
  absl::MutexLock lock(&mutex_);
  const auto entry = entries_.find(name);
  if (entry == entries_.end()) return;
  if (const auto latest = latest_.find(entry->second.inode); latest != latest_.end())
    latest->second.is_removed = true;
}

void KernelNames::OnForget(InodeId node) {
  const InodeId inode = InodeOfNode(node);
  absl::MutexLock lock(&mutex_);
  const auto latest = latest_.find(inode);
  if (latest == latest_.end() || !latest->second.is_removed || IsInKernel(inode)) return;
  const auto entry = entries_.find(latest->second.known.name);
  if (entry == entries_.end() || entry->second.inode != inode) EraseLatest(inode);
}

size_t KernelNames::size() const {
  absl::MutexLock lock(&mutex_);
  return entries_.size();
}

size_t KernelNames::TakeAddedCount() {
  absl::MutexLock lock(&mutex_);
  return std::exchange(added_, 0);
}

std::vector<KernelNames::Known> KernelNames::NextSample(size_t count) {
  std::vector<Known> sample;
  absl::MutexLock lock(&mutex_);
  auto at = entries_.find(next_sample_);
  for (; sample.size() < count && sample.size() < entries_.size(); ++at) {
    if (at == entries_.end()) at = entries_.begin();
    sample.push_back({at->second.inode, at->second.type, at->first, at->second.node});
  }
  next_sample_ = at == entries_.end() ? EntryName() : at->first;
  return sample;
}

}  // namespace appendfs::fuse
