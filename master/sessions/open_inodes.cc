#include "master/sessions/open_inodes.h"

#include <algorithm>

#include "common/str_cat.h"
#include "master/state/ops/removal.h"

namespace appendfs {
namespace {

// How long a name stays contended. Covers the commit that the refused client waits for and its next
// lookup, also on a slow disk.
constexpr uint64_t kContendedForNs = 5'000'000'000;

// Operations carry wall time, and not strictly in order. A step of the clock in either direction
// expires the name, which costs a client one more attempt.
bool IsContentionOver(uint64_t since_ns, uint64_t now_ns) {
  return std::max(since_ns, now_ns) - std::min(since_ns, now_ns) > kContendedForNs;
}

// Returns true if the operation removed the last link of `inode`. A retried mutation gets its
// original result, and does not affect the inode that has the name now.
bool RemovedLastLink(const v1::MetaOp& op, const v1::MetaResult& result, InodeId inode) {
  if (result.has_error()) return false;
  if (op.has_unlink()) return InodeId(result.unlink().inode()) == inode;
  if (op.has_rename()) return InodeId(result.rename().replaced_inode()) == inode;
  if (op.has_expire()) return std::ranges::count(result.expired().unlinked(), inode.value()) != 0;
  return true;
}

}  // namespace

std::optional<ContendedNames::Name> ContendedNames::RemovedName(const v1::MetaOp& op) {
  if (op.has_unlink()) return Name(op.unlink().parent(), op.unlink().name());
  if (op.has_rename()) return Name(op.rename().new_parent(), op.rename().new_name());
  return std::nullopt;
}

bool ContendedNames::IsContended(const v1::MetaOp& op) const {
  if (contended_since_ns_.empty()) return false;
  const std::optional<Name> name = RemovedName(op);
  if (!name) return false;
  const auto found = contended_since_ns_.find(*name);
  return found != contended_since_ns_.end() && !IsContentionOver(found->second, op.now_ns());
}

void ContendedNames::OnPurged(InodeId inode, const v1::MetaOp& op) {
  if (std::optional<Name> name = RemovedName(op))
    uncommitted_[inode] = {*std::move(name), op.now_ns()};
}

void ContendedNames::OnOpenRefused(InodeId inode) {
  const auto found = uncommitted_.find(inode);
  if (found == uncommitted_.end()) return;
  const Removal& removal = found->second;
  absl::erase_if(contended_since_ns_, [&](const auto& contended) {
    return IsContentionOver(contended.second, removal.time_ns);
  });
  contended_since_ns_[removal.name] = removal.time_ns;
}

void OpenInodes::ExpectReclaim(ClientId client) {
  absl::MutexLock lock(&mutex_);
  to_reclaim_.insert(client);
}

void OpenInodes::AddOrphan(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  AddOrphanLocked(inode);
}

absl::Status OpenInodes::Register(ClientId client, InodeId inode, bool is_appendable) {
  absl::MutexLock lock(&mutex_);
  auto decided = [this, inode]()
                     ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return !deciding_.contains(inode); };
  mutex_.Await(absl::Condition(&decided));
  if (gone_.contains(inode)) {
    contended_.OnOpenRefused(inode);
    return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file or directory"));
  }
  OpenLocked(client, inode, is_appendable);
  return absl::OkStatus();
}

void OpenInodes::Reclaim(ClientId client, const std::vector<InodeId>& inodes) {
  absl::MutexLock lock(&mutex_);
  for (InodeId inode : inodes) OpenLocked(client, inode);
  to_reclaim_.erase(client);
}

void OpenInodes::Close(ClientId client, InodeId inode) {
  absl::MutexLock lock(&mutex_);
  CloseLocked(client, inode);
}

void OpenInodes::SetAppendable(ClientId client, InodeId inode, bool is_appendable) {
  absl::MutexLock lock(&mutex_);
  if (const auto found = by_client_.find(client);
      found != by_client_.end() && found->second.contains(inode))
    OpenLocked(client, inode, is_appendable);
}

void OpenInodes::CloseAll(ClientId client) {
  absl::MutexLock lock(&mutex_);
  to_reclaim_.erase(client);
  auto found = by_client_.find(client);
  if (found == by_client_.end()) return;
  std::vector<InodeId> inodes;
  for (const auto& [inode, is_appendable] : found->second) inodes.push_back(inode);
  for (InodeId inode : inodes) CloseLocked(client, inode);
}

std::vector<InodeId> OpenInodes::TakeOrphans(size_t limit) {
  absl::MutexLock lock(&mutex_);
  std::vector<InodeId> taken;
  if (!to_reclaim_.empty()) return taken;
  for (InodeId inode : closed_orphans_) {
    if (taken.size() >= limit) break;
    taken.push_back(inode);
  }
  for (InodeId inode : taken) closed_orphans_.erase(inode);
  std::sort(taken.begin(), taken.end());
  return taken;
}

bool OpenInodes::IsOpen(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  return IsOpenLocked(inode);
}

bool OpenInodes::IsOpenToAppend(InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  return IsOpenToAppendLocked(inode);
}

bool OpenInodes::IsComplete() const {
  absl::MutexLock lock(&mutex_);
  return to_reclaim_.empty();
}

size_t OpenInodes::CountOpen(ClientId client) const {
  absl::MutexLock lock(&mutex_);
  const auto found = by_client_.find(client);
  return found == by_client_.end() ? 0 : found->second.size();
}

// Expiry skips open files. But a size limit would remove a younger file in place of one that is
// being read, so such a file becomes an orphan.
void OpenInodes::PrepareExpiry(v1::MetaOp& op) {
  absl::MutexLock lock(&mutex_);
  for (v1::ExpireOp::File& file : *op.mutable_expire()->mutable_files()) {
    const InodeId inode(file.inode());
    file.set_has_reader(IsOpenLocked(inode) && file.by_size() && !IsOpenToAppendLocked(inode));
    if (file.has_reader())
      AddOrphanLocked(inode);
    else if (IsOpenLocked(inode))
      op.add_open_inodes(file.inode());
    else
      deciding_.insert(inode);
  }
}

absl::Status OpenInodes::Prepare(v1::MetaOp& op, const KeyValueReader& tables) {
  op.clear_open_inodes();
  if (op.has_expire()) {
    PrepareExpiry(op);
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(std::vector<InodeId> losing, InodesLosingLastName(op, tables));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<InodeId> checked, FilesCheckedByRetention(op, tables));
  if (losing.empty() && checked.empty()) return absl::OkStatus();
  absl::MutexLock lock(&mutex_);
  for (InodeId inode : checked)
    if (IsOpenLocked(inode) && std::ranges::find(losing, inode) == losing.end())
      op.add_open_inodes(inode.value());
  for (InodeId inode : losing) {
    if (IsOpenLocked(inode) || contended_.IsContended(op)) {
      op.add_open_inodes(inode.value());
      AddOrphanLocked(inode);
    } else {
      deciding_.insert(inode);
    }
  }
  return absl::OkStatus();
}

void OpenInodes::Applied(const v1::MetaOp& op, const v1::MetaResult& result) {
  absl::MutexLock lock(&mutex_);
  // The inodes that the purge did not reach are still orphans.
  const auto& orphans = op.purge_orphans().inodes();
  // For other operations, the id can be any 64-bit number.
  const auto purged = static_cast<int>(std::min<uint64_t>(result.id(), orphans.size()));
  for (int i = purged; i < orphans.size() && !result.has_error(); ++i) {
    AddOrphanLocked(InodeId(orphans[i]));
    deciding_.erase(InodeId(orphans[i]));
  }
  for (InodeId inode : deciding_) {
    if (!RemovedLastLink(op, result, inode)) continue;
    gone_.insert(inode);
    contended_.OnPurged(inode, op);
  }
  // The operation hit its chunk limit, so any of its inodes may be only partly purged.
  if (result.garbage_size() >= kMaxDiscardedChunks) {
    for (InodeId inode : deciding_) AddOrphanLocked(inode);
    for (uint64_t inode : op.purge_trash().inodes()) AddOrphanLocked(InodeId(inode));
  }
  deciding_.clear();
  if (op.make_node().open() && !result.has_error())
    OpenLocked(ClientId(op.make_node().mutation().client_id()),
               InodeId(result.make_node().entry().attributes().inode()));
}

void OpenInodes::Committed() {
  absl::MutexLock lock(&mutex_);
  gone_.clear();
  contended_.OnCommitted();
}

bool OpenInodes::IsOpenLocked(InodeId inode) const {
  return !to_reclaim_.empty() || clients_.contains(inode);
}

bool OpenInodes::IsOpenToAppendLocked(InodeId inode) const {
  const auto found = clients_.find(inode);
  return !to_reclaim_.empty() || (found != clients_.end() && found->second.appending > 0);
}

void OpenInodes::OpenLocked(ClientId client, InodeId inode, bool is_appendable) {
  const auto [open, is_new] = by_client_[client].try_emplace(inode, false);
  Clients& clients = clients_[inode];
  clients.appending += int{is_appendable} - int{std::exchange(open->second, is_appendable)};
  if (is_new && ++clients.all == 1 && closed_orphans_.erase(inode) != 0)
    open_orphans_.insert(inode);
}

void OpenInodes::CloseLocked(ClientId client, InodeId inode) {
  auto found = by_client_.find(client);
  if (found == by_client_.end()) return;
  const auto open = found->second.extract(inode);
  if (open.empty()) return;
  if (found->second.empty()) by_client_.erase(found);
  Clients& clients = clients_[inode];
  clients.appending -= int{open.mapped()};
  if (--clients.all != 0) return;
  clients_.erase(inode);
  if (open_orphans_.erase(inode) != 0) closed_orphans_.insert(inode);
}

void OpenInodes::AddOrphanLocked(InodeId inode) {
  (clients_.contains(inode) ? open_orphans_ : closed_orphans_).insert(inode);
}

}  // namespace appendfs
