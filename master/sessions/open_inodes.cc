#include "master/sessions/open_inodes.h"

#include <algorithm>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/ops/mutations.h"
#include "master/state/ops/removal.h"
#include "master/tables/records.h"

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

// Returns the log of each of `inodes`, or no id for a rotated file, which takes no appends.
absl::StatusOr<std::vector<InodeId>> LogsContinuingIn(const KeyValueReader& tables,
                                                      const std::vector<InodeId>& inodes) {
  std::vector<InodeId> logs;
  for (const InodeId inode : inodes) {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> file, FindInode(tables, inode));
    logs.push_back(!file                          ? inode
                   : file->attributes().rotated() ? InodeId()
                                                  : LogIdOf(file->attributes()));
  }
  return logs;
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

void OpenInodes::SetKeepsRemoved(ClientId client) {
  absl::MutexLock lock(&mutex_);
  keeping_.insert(client);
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

void OpenInodes::OpenSuccessor(ClientId client, InodeId inode, InodeId log) {
  absl::MutexLock lock(&mutex_);
  OpenLocked(client, inode, /*is_appendable=*/true, log);
}

void OpenInodes::Close(ClientId client, InodeId inode) {
  absl::MutexLock lock(&mutex_);
  CloseLocked(client, inode);
}

void OpenInodes::SetAppendable(ClientId client, InodeId inode, bool is_appendable) {
  absl::MutexLock lock(&mutex_);
  if (const auto found = by_client_.find(client);
      found != by_client_.end() && found->second.contains(inode))
    OpenLocked(client, inode, is_appendable, InodeId(), /*is_reported=*/true);
}

void OpenInodes::SetLogOnly(ClientId client, InodeId inode) {
  absl::MutexLock lock(&mutex_);
  const auto found = by_client_.find(client);
  if (found == by_client_.end() || !found->second.contains(inode) || !open_orphans_.contains(inode))
    return;
  log_only_[inode].insert(client);
  if (HasHolder(inode)) return;
  open_orphans_.erase(inode);
  closed_orphans_.insert(inode);
}

void OpenInodes::CloseAll(ClientId client) {
  absl::MutexLock lock(&mutex_);
  to_reclaim_.erase(client);
  keeping_.erase(client);
  auto found = by_client_.find(client);
  if (found == by_client_.end()) return;
  std::vector<InodeId> inodes;
  for (const auto& [inode, file] : found->second) inodes.push_back(inode);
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

bool OpenInodes::IsOpenToAppend(InodeId log) const {
  absl::MutexLock lock(&mutex_);
  return IsOpenToAppendLocked(log);
}

bool OpenInodes::HasReportedWriter(InodeId log) const {
  absl::MutexLock lock(&mutex_);
  return reported_writers_.contains(log);
}

std::map<ClientId, bool> OpenInodes::Openers(InodeId inode, InodeId log) const {
  absl::MutexLock lock(&mutex_);
  std::map<ClientId, bool> openers;
  for (const auto& [client, files] : by_client_)
    if (client != kMasterItself && files.contains(inode) && !IsLogOnly(client, inode))
      openers[client] = false;
  if (const auto found = writers_.find(log); found != writers_.end())
    for (const auto& [client, count] : found->second) openers[client] = true;
  return openers;
}

std::vector<InodeId> OpenInodes::OrphanedLogs(ClientId client) const {
  absl::MutexLock lock(&mutex_);
  std::vector<InodeId> logs;
  const auto found = by_client_.find(client);
  if (open_orphans_.empty() || found == by_client_.end()) return logs;
  for (const auto& [inode, file] : found->second)
    if (file.is_appendable && (open_orphans_.contains(inode) || orphans_by_log_.contains(file.log)))
      logs.push_back(file.log);
  std::sort(logs.begin(), logs.end());
  logs.erase(std::unique(logs.begin(), logs.end()), logs.end());
  return logs;
}

std::vector<InodeId> OpenInodes::OrphansHeldBy(ClientId client) const {
  absl::MutexLock lock(&mutex_);
  std::vector<InodeId> orphans;
  const auto found = by_client_.find(client);
  if (open_orphans_.empty() || found == by_client_.end()) return orphans;
  for (const auto& [inode, file] : found->second)
    if (file.is_appendable && open_orphans_.contains(inode) && !IsLogOnly(client, inode))
      orphans.push_back(inode);
  std::sort(orphans.begin(), orphans.end());
  return orphans;
}

bool OpenInodes::WasRemovedByWriter(InodeId log) const {
  absl::MutexLock lock(&mutex_);
  return removed_by_writer_.contains(log);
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
// being read, so such a file becomes an orphan. Clients' opens of a rotated file do not count,
// because a service may never close it.
absl::Status OpenInodes::PrepareExpiry(v1::MetaOp& op, const KeyValueReader& tables) {
  std::vector<InodeId> inodes;
  for (const v1::ExpireOp::File& file : op.expire().files()) inodes.emplace_back(file.inode());
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> logs, LogsContinuingIn(tables, inodes));
  absl::MutexLock lock(&mutex_);
  for (size_t i = 0; i < inodes.size(); ++i) {
    v1::ExpireOp::File& file = *op.mutable_expire()->mutable_files(static_cast<int>(i));
    const InodeId inode = inodes[i], log = logs[i];
    // A successor that is being opened is briefly registered as a log of its own.
    const bool has_writer = log && (IsOpenToAppendLocked(log) || IsOpenToAppendLocked(inode));
    const bool is_open = log ? has_writer || IsOpenLocked(inode) : IsHeldByMaster(inode);
    file.set_has_reader(is_open && file.by_size() && !has_writer);
    if (file.has_reader())
      AddOrphanLocked(inode);
    else if (is_open)
      op.add_open_inodes(file.inode());
    else
      deciding_.insert(inode);
  }
  return absl::OkStatus();
}

// As for expiry, clients' opens of a rotated file do not count: an operator who needs its space or
// must destroy its contents cannot wait for every host.
absl::Status OpenInodes::PreparePurge(v1::MetaOp& op, const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> orphans, InodesLosingLastName(op, tables));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> logs, LogsContinuingIn(tables, orphans));
  absl::MutexLock lock(&mutex_);
  for (size_t i = 0; i < orphans.size(); ++i) {
    const InodeId inode = orphans[i], log = logs[i];
    if (log ? IsOpenLocked(inode) || writers_.contains(log) : IsHeldByMaster(inode))
      op.add_open_inodes(inode.value());
    else
      deciding_.insert(inode);
  }
  return absl::OkStatus();
}

absl::Status OpenInodes::Prepare(v1::MetaOp& op, const KeyValueReader& tables) {
  op.clear_open_inodes();
  op.clear_kept_inodes();
  if (op.has_expire()) return PrepareExpiry(op, tables);
  if (op.has_purge_trash()) return PreparePurge(op, tables);
  APPENDFS_ASSIGN_OR_RETURN(std::vector<InodeId> losing, InodesLosingLastName(op, tables));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<InodeId> checked, FilesCheckedByRetention(op, tables));
  if (losing.empty() && checked.empty()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto losing_logs, LogsContinuingIn(tables, losing));
  APPENDFS_ASSIGN_OR_RETURN(const auto checked_logs, LogsContinuingIn(tables, checked));
  const v1::MutationId* const mutation = MutationOf(op);
  absl::MutexLock lock(&mutex_);
  for (size_t i = 0; i < checked.size(); ++i)
    if ((IsOpenLocked(checked[i]) || writers_.contains(checked_logs[i])) &&
        std::ranges::find(losing, checked[i]) == losing.end())
      op.add_open_inodes(checked[i].value());
  for (size_t i = 0; i < losing.size(); ++i) {
    const InodeId inode = losing[i], log = losing_logs[i];
    if (mutation != nullptr) log_only_.erase(inode);  // a restored file may have new readers
    if (IsOpenLocked(inode) || writers_.contains(log) || contended_.IsContended(op)) {
      op.add_open_inodes(inode.value());
      if (mutation != nullptr && log && OnLogRemoved(log, ClientId(mutation->client_id())))
        op.add_kept_inodes(inode.value());
      AddOrphanLocked(inode, log);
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
  if (result.has_error()) return;
  const v1::Attributes& made = result.make_node().entry().attributes();
  if (op.make_node().open())
    OpenLocked(ClientId(op.make_node().mutation().client_id()), InodeId(made.inode()),
               /*is_appendable=*/true, LogIdOf(made));
  if (op.make_node().unnamed()) AddOrphanLocked(InodeId(made.inode()));
  if (op.has_link()) open_orphans_.erase(InodeId(op.link().inode()));
}

void OpenInodes::Committed() {
  absl::MutexLock lock(&mutex_);
  gone_.clear();
  contended_.OnCommitted();
}

bool OpenInodes::IsOpenLocked(InodeId inode) const {
  return !to_reclaim_.empty() || HasHolder(inode);
}

bool OpenInodes::HasHolder(InodeId inode) const {
  const auto open = clients_.find(inode);
  if (open == clients_.end()) return false;
  const auto log_only = log_only_.find(inode);
  return log_only == log_only_.end() || open->second > std::ssize(log_only->second);
}

bool OpenInodes::IsHeldByMaster(InodeId inode) const {
  const auto held = by_client_.find(kMasterItself);
  return held != by_client_.end() && held->second.contains(inode);
}

bool OpenInodes::IsLogOnly(ClientId client, InodeId inode) const {
  const auto found = log_only_.find(inode);
  return found != log_only_.end() && found->second.contains(client);
}

bool OpenInodes::IsOpenToAppendLocked(InodeId log) const {
  return !to_reclaim_.empty() || writers_.contains(log);
}

bool OpenInodes::HasKeepingWriter(InodeId log, ClientId except) const {
  const auto found = writers_.find(log);
  return std::any_of(
      keeping_.begin(), keeping_.end(), [&](ClientId client) ABSL_NO_THREAD_SAFETY_ANALYSIS {
        return client != except && (to_reclaim_.contains(client) ||
                                    (found != writers_.end() && found->second.contains(client)));
      });
}

bool OpenInodes::IsReportedWriter(ClientId client, InodeId log) const {
  if (to_reclaim_.contains(client)) return true;
  const auto files = by_client_.find(client);
  return reported_writers_.contains(log) && files != by_client_.end() &&
         std::any_of(files->second.begin(), files->second.end(), [log](const auto& file) {
           return file.second.log == log && file.second.is_reported;
         });
}

// The remover's own open counts only if it has reported a writer. Otherwise the file is a temporary
// one, or was closed a moment ago.
bool OpenInodes::OnLogRemoved(InodeId log, ClientId remover) {
  const bool is_writer = IsReportedWriter(remover, log);
  if (is_writer && writers_.contains(log))
    removed_by_writer_.insert(log);
  else
    removed_by_writer_.erase(log);
  return HasKeepingWriter(log, /*except=*/is_writer ? ClientId() : remover);
}

void OpenInodes::OpenLocked(ClientId client, InodeId inode, bool is_appendable, InodeId log,
                            bool is_reported) {
  const auto [open, is_new] = by_client_[client].try_emplace(inode, OpenFile{.log = inode});
  const OpenFile before = open->second, now{log ? log : before.log, is_appendable,
                                            is_appendable && (is_reported || before.is_reported)};
  open->second = now;
  CountWriter(client, now, 1);
  CountWriter(client, before, -1);
  if (is_new && ++clients_[inode] == 1 && closed_orphans_.erase(inode) != 0)
    open_orphans_.insert(inode);
}

void OpenInodes::CloseLocked(ClientId client, InodeId inode) {
  auto found = by_client_.find(client);
  if (found == by_client_.end()) return;
  const auto open = found->second.extract(inode);
  if (open.empty()) return;
  if (found->second.empty()) by_client_.erase(found);
  CountWriter(client, open.mapped(), -1);
  if (IsLogOnly(client, inode)) log_only_[inode].erase(client);
  if (--clients_[inode] == 0) {
    clients_.erase(inode);
    log_only_.erase(inode);
  }
  if (HasHolder(inode)) return;
  // If the orphan's log still has writers, Prepare finds that out and adds it again.
  if (open_orphans_.erase(inode) != 0) closed_orphans_.insert(inode);
}

void OpenInodes::CountWriter(ClientId client, const OpenFile& file, int change) {
  if (!file.is_appendable) return;
  if (file.is_reported && (reported_writers_[file.log] += change) == 0)
    reported_writers_.erase(file.log);
  absl::flat_hash_map<ClientId, int>& writers = writers_[file.log];
  if ((writers[client] += change) == 0) writers.erase(client);
  if (!writers.empty()) return;
  writers_.erase(file.log);
  removed_by_writer_.erase(file.log);
  const auto orphan = orphans_by_log_.extract(file.log);
  if (!orphan.empty() && !clients_.contains(orphan.mapped()) &&
      open_orphans_.erase(orphan.mapped()) != 0)
    closed_orphans_.insert(orphan.mapped());
}

void OpenInodes::AddOrphanLocked(InodeId inode, InodeId log) {
  const bool has_writers = writers_.contains(log);
  if (has_writers) orphans_by_log_[log] = inode;
  (has_writers || HasHolder(inode) ? open_orphans_ : closed_orphans_).insert(inode);
}

}  // namespace appendfs
