#include "client/offline/offline_namespace.h"

#include <algorithm>
#include <utility>

#include "client/offline/guest_view.h"
#include "common/interruption.h"
#include "common/log_chain.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr uint64_t kMinPendingRewriteBytes = 64 << 10;

FileStatus ToDoubtfulStatus(const KnownNode& node) {
  return {.inode = node.inode,
          .type = node.type,
          .mode = node.mode,
          .nlink = node.type == v1::DIRECTORY ? 2u : 1u,
          .uid = node.uid,
          .gid = node.gid,
          .size = node.size,
          .atime_ns = node.mtime_ns,
          .mtime_ns = node.mtime_ns,
          .ctime_ns = node.mtime_ns,
          .doubtful_size = true,
          .rotated = node.rotated,
          .log = node.log,
          .log_offset = node.file_begin()};
}

absl::Status UnknownPath(InodeId node) {
  return MakeError(v1::UNREACHABLE, StrCat("the master is not responding, and the path of inode=",
                                           node, " is not known on this host"));
}

}  // namespace

absl::StatusOr<KnownNode> FetchPermissions(ClientComponents& components, InodeId inode) {
  const MetaCache* const cache = components.CacheIfValid();
  std::optional<v1::Entry> entry = cache == nullptr ? std::nullopt : cache->FindEntry(inode);
  if (!entry) {
    APPENDFS_ASSIGN_OR_RETURN(entry, components.GetEntry(inode, components.Deadline()));
  }
  const v1::Attributes& real = entry->attributes();
  return KnownNode{inode, real.type(), real.mode(), real.uid(), real.gid()};
}

OfflineNamespace::OfflineNamespace(AppendComponents& components,
                                   std::unique_ptr<SpoolSideFiles> disk,
                                   offline_format::Names names, std::vector<PendingPath> pending,
                                   InodeId first_number)
    : components_(components),
      disk_(std::move(disk)),
      journal_(components.journal()),
      names_(std::move(names.base), std::move(names.root)),
      pending_(components.first_provisional_inode(), std::move(pending), first_number) {
  {
    absl::MutexLock lock(&mutex_);
    for (KnownName& entry : names.used) names_.Restore(std::move(entry));
    for (const KnownName& change : journal_.LoadNameChanges()) names_.Replay(change);
    names_.SetListener(std::bind_front(&PathJournal::SaveNameChange, &journal_));
    journal_.VisitSizes([this](InodeId inode, uint64_t size) ABSL_NO_THREAD_SAFETY_ANALYSIS {
      names_.RaiseSize(inode, size);
      return names_.IsUsed(inode);
    });
    // The kernel does not tell a new daemon which nodes it knows.
    for (const auto& [number, entry] : pending_.entries())
      if (journal_.is_successor() && IsProvisional(entry.node)) in_kernel_.insert(entry.node);
    for (const InodeId number : journal_.OpenNumbers()) to_reopen_.insert(number);
    journal_.ErasePaths([this](InodeId number) ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return pending_.Find(number) == nullptr && !to_reopen_.contains(number);
    });
    ApplyOutcomes();
    for (const InodeId number : pending_.PendingNumbers()) AddFile(*pending_.Find(number));
  }
  RestoreQueues();
}

// Completes the entries that an earlier daemon has resolved or refused.
void OfflineNamespace::ApplyOutcomes() {
  for (const auto& [number, entry] : pending_.entries())
    if (entry.resolved && journal_.LoadOutcome(number)) MarkResolved(number, entry.resolved);
  for (const InodeId number : pending_.PendingNumbers()) {
    const std::optional<InodeId> inode = journal_.LoadOutcome(number);
    if (!inode) continue;
    if (!*inode)
      pending_.OnRefused(number);
    else if (components_.appender_registry().Find(number) != nullptr && !PLANTED(kTrustLostMove))
      journal_.EraseOutcome(number);  // the spool still has the batches, so the move was lost
    else
      MarkResolved(number, *inode);
  }
}

// Hands the records that an earlier daemon had queued for pending paths to the spool.
void OfflineNamespace::RestoreQueues() {
  if (components_.journal() == nullptr) return;
  for (const InodeId number : components_.journal()->queue.QueuedFiles()) {
    if (!IsProvisional(number)) continue;
    const std::shared_ptr<Appender> appender =
        components_.ProvisionalAppender(number, components_.appender_registry().PathOf(number));
    appender->Restore();
    appender->Spill();
  }
}

std::optional<Client::Made> OfflineNamespace::FindMade() {
  const std::optional<InodeId> number = journal_.FindCreated();
  absl::MutexLock lock(&mutex_);
  const PendingPath* const entry = number ? pending_.Find(*number) : nullptr;
  if (entry == nullptr) return std::nullopt;
  Client::Made made;
  made.status = StatusForKernel(*entry);
  made.created = true;
  return made;
}

absl::StatusOr<std::shared_ptr<File>> OfflineNamespace::Reopen(
    InodeId number, InodeId node,
    absl::FunctionRef<absl::StatusOr<std::shared_ptr<File>>(InodeId)> open) {
  if (std::shared_ptr<File> pending = FileOf(number)) {
    absl::MutexLock lock(&mutex_);
    to_reopen_.erase(number);
    return pending;
  }
  auto file = std::make_shared<OfflineFile>(
      node, components_.ProvisionalAppender(number, components_.appender_registry().PathOf(number)),
      components_.max_record_bytes());
  const absl::StatusOr<InodeId> inode = RealInode(number);
  if (!inode.ok()) {
    file->Refuse(MakeError(v1::NOT_PERMITTED, "the file's path was refused after an outage"));
    return file;
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> target, open(*inode));
  file->SetTarget(target);
  OnOpenedToWrite(target);
  absl::MutexLock lock(&mutex_);
  to_reopen_.erase(number);
  // All handles share one object, whose lifetime keeps the entry from being trimmed.
  if (std::shared_ptr<File> shared = resolved_[number].lock()) return shared;
  resolved_[number] = file;
  return file;
}

void OfflineNamespace::UpdateNames(absl::FunctionRef<void(KnownNames&)> change) {
  absl::MutexLock lock(&mutex_);
  change(names_);
}

void OfflineNamespace::OnLookup(InodeId parent, std::string_view name,
                                const absl::StatusOr<FileStatus>& status) {
  absl::MutexLock lock(&mutex_);
  if (HasReason(status.status(), v1::NO_ENTRY)) {
    names_.OnMissing(parent, name);
    missing_.Erase({parent, std::string(name)});
  }
  if (!status.ok()) return;
  missing_.OnExists({parent, std::string(name)});
  names_.OnSeen({parent, std::string(name), ToKnownNode(*status)});
  replaced_.Erase(status->inode);
}

void OfflineNamespace::OnOpenedToWrite(const std::shared_ptr<File>& file) {
  if (IsRotatedError(file->CheckAppendable())) return;
  absl::MutexLock lock(&mutex_);
  // The names that release 0.3.0 has saved have no log ids.
  if (const KnownNode* const known = names_.Find(file->inode());
      known != nullptr && known->log_id() != file->log()) {
    KnownNode with_log = *known;
    with_log.log = file->log();
    names_.OnCurrentFile(with_log);
  }
  names_.MarkUsed(file->inode());
  writers_[{file->log(), file->inode()}] = file;
  if (writers_.size() + resolved_.size() < prune_at_) return;
  const auto is_closed = [](const auto& one) { return one.second.expired(); };
  std::erase_if(writers_, is_closed);
  absl::erase_if(resolved_, is_closed);
  prune_at_ = 2 * (writers_.size() + resolved_.size()) + 100;
}

InodeId OfflineNamespace::KnownLogOf(InodeId inode) const {
  const KnownNode* const known = names_.Find(inode);
  return known == nullptr ? inode : known->log_id();
}

InodeId OfflineNamespace::LogOf(InodeId node) {
  std::shared_ptr<OfflineFile> file;  // destroyed after unlocking
  absl::MutexLock lock(&mutex_);
  if (const auto found = resolved_.find(node); found != resolved_.end())
    file = found->second.lock();
  return file != nullptr ? file->target()->log()
                         : KnownLogOf(pending_.RealInode(node).value_or(node));
}

std::shared_ptr<File> OfflineNamespace::WriterOf(InodeId node) {
  absl::MutexLock lock(&mutex_);
  return FindWriter(node);
}

void OfflineNamespace::OnSizeReported(InodeId node, uint64_t size) {
  absl::MutexLock lock(&mutex_);
  RaiseSize(pending_.RealInode(node).value_or(node), size);
}

void OfflineNamespace::RaiseSize(InodeId inode, uint64_t size) {
  names_.RaiseSize(inode, size);
  if (names_.IsUsed(inode)) journal_.SaveSize(inode, names_.Find(inode)->size);
}

void OfflineNamespace::OnStored(const StoredEnds::ByLog& ends) {
  if (ends.empty()) return;
  absl::MutexLock lock(&mutex_);
  for (const auto& [log, end] : ends) {
    const KnownName* const known = names_.FindLog(log);
    if (known != nullptr && known->node.file_begin() == end.file_begin)
      RaiseSize(known->node.inode, end.size);
  }
}

std::optional<uint64_t> OfflineNamespace::UnmovedBytes(InodeId node) {
  std::optional<uint64_t> bytes;
  absl::MutexLock lock(&mutex_);
  if (pending_.PendingFor(node) == nullptr) return bytes;
  for (auto at = numbers_.lower_bound({node, InodeId()}); at != numbers_.end() && at->first == node;
       ++at) {
    const std::shared_ptr<OfflineFile>& file = files_.at(at->second);
    // During the move, the log of a remembered file counts these bytes too.
    if (IsProvisional(node) || !file->appender().is_handed_over())
      bytes = bytes.value_or(0) + file->appender().FindPendingBytes().bytes;
  }
  return bytes;
}

void OfflineNamespace::OnForgotten(InodeId node) {
  absl::MutexLock lock(&mutex_);
  in_kernel_.erase(node);
  aliases_.Erase(node);
}

bool OfflineNamespace::IsOpen(InodeId number) const {
  const auto found = resolved_.find(number);
  return to_reopen_.contains(number) || (found != resolved_.end() && !found->second.expired());
}

InodeId OfflineNamespace::RedirectOf(InodeId node) {
  absl::MutexLock lock(&mutex_);
  for (auto at = redirects_.lower_bound({node, InodeId()});
       at != redirects_.end() && at->first == node; ++at)
    if (IsOpen(at->second)) return at->second;
  return InodeId();
}

absl::Status OfflineNamespace::GuessMissing(InodeId parent, std::string_view name) {
  if (missing_.Add({pending_.RealInode(parent).value_or(parent), std::string(name)}))
    return MakeError(v1::NO_ENTRY, StrCat("'", name, "' is not known on this host"));
  return MakeError(v1::UNREACHABLE, StrCat("the master is not responding, and ",
                                           MissingNames::kMaxNames, " names were already guessed"));
}

bool OfflineNamespace::WasReportedMissing(InodeId directory, std::string_view name) {
  absl::MutexLock lock(&mutex_);
  return missing_.Contains({directory, std::string(name)});
}

void OfflineNamespace::ForgetMissing(InodeId directory, std::string_view name) {
  absl::MutexLock lock(&mutex_);
  missing_.Erase({directory, std::string(name)});
}

std::optional<MissingNames::Name> OfflineNamespace::NextUnverifiedName() {
  absl::MutexLock lock(&mutex_);
  return missing_.NextUnverified();
}

std::set<MissingNames::Name> OfflineNamespace::TakeWronglyMissing() {
  absl::MutexLock lock(&mutex_);
  return missing_.TakeWrong();
}

bool OfflineNamespace::has_pending() {
  absl::MutexLock lock(&mutex_);
  return pending_.has_pending();
}

std::optional<OfflinePath> OfflineNamespace::PathOf(InodeId node) const {
  if (const PendingPath* const entry = pending_.PendingFor(node)) return entry->path;
  const std::optional<InodeId> inode = pending_.RealInode(node);
  if (!inode) return std::nullopt;
  std::optional<OfflinePath> path = names_.PathOf(*inode);
  if (!path && IsProvisional(node)) path = pending_.Find(node)->path;
  return path;
}

std::optional<OfflinePath> OfflineNamespace::PathOf(InodeId parent, std::string_view name) const {
  std::optional<OfflinePath> path = PathOf(parent);
  if (path) path->steps.push_back({.name = std::string(name)});
  return path;
}

FileStatus OfflineNamespace::StatusOf(const PendingPath& entry) const {
  if (const KnownNode* const known = names_.Find(entry.node)) return ToDoubtfulStatus(*known);
  const OfflinePath::Step& last = entry.path.steps.back();
  KnownNode node{entry.node, entry.type, last.mode, last.uid, last.gid, 0, entry.created_ns, ""};
  if (const auto owner = components_.session().guest_owner(); owner && IsProvisional(entry.node))
    ShowAsGuest(*owner, node);
  return ToDoubtfulStatus(node);
}

FileStatus OfflineNamespace::StatusForKernel(const PendingPath& entry) {
  if (IsProvisional(entry.node)) in_kernel_.insert(entry.node);
  return StatusOf(entry);
}

std::optional<absl::StatusOr<FileStatus>> OfflineNamespace::LookupPending(InodeId parent,
                                                                          std::string_view name) {
  absl::MutexLock lock(&mutex_);
  if (!pending_.has_pending()) return std::nullopt;
  const std::optional<OfflinePath> path = PathOf(parent, name);
  if (const PendingPath* const entry = path ? pending_.PendingAt(path->ToString()) : nullptr)
    return StatusForKernel(*entry);
  if (pending_.PendingFor(parent) != nullptr) return GuessMissing(parent, name);
  return std::nullopt;
}

std::optional<FileStatus> OfflineNamespace::StatPending(InodeId node) {
  absl::MutexLock lock(&mutex_);
  const PendingPath* const entry = pending_.PendingFor(node);
  return entry == nullptr ? std::nullopt : std::optional(StatusOf(*entry));
}

absl::StatusOr<FileStatus> OfflineNamespace::LookupKnown(InodeId parent, std::string_view name) {
  absl::MutexLock lock(&mutex_);
  const KnownNode* const node = names_.Find(pending_.RealInode(parent).value_or(parent), name);
  if (node == nullptr) return GuessMissing(parent, name);
  FileStatus status = ToDoubtfulStatus(*node);
  status.inode = aliases_.NodeOf(status.inode);
  return status;
}

std::optional<KnownNode> OfflineNamespace::FindKnown(InodeId node) {
  absl::MutexLock lock(&mutex_);
  const KnownNode* const known = names_.Find(pending_.RealInode(node).value_or(node));
  return known == nullptr ? std::nullopt : std::optional(*known);
}

std::optional<FileStatus> OfflineNamespace::StatKnown(InodeId node) {
  const std::optional<KnownNode> known = FindKnown(node);
  if (!known) return std::nullopt;
  FileStatus status = ToDoubtfulStatus(*known);
  status.inode = node;
  return status;
}

std::optional<FileStatus> OfflineNamespace::StatKnownLog(InodeId log) {
  absl::MutexLock lock(&mutex_);
  const KnownName* const known = names_.FindLog(log);
  return known == nullptr ? std::nullopt : std::optional(ToDoubtfulStatus(known->node));
}

bool OfflineNamespace::HasPath(InodeId node) {
  absl::MutexLock lock(&mutex_);
  return PathOf(node).has_value();
}

InodeId OfflineNamespace::KnownRoot() {
  absl::MutexLock lock(&mutex_);
  return names_.base() == "/" ? names_.root().inode : InodeId();
}

std::optional<FileStatus> OfflineNamespace::StatBase(std::string_view path) {
  absl::MutexLock lock(&mutex_);
  return path == names_.base() ? std::optional(ToDoubtfulStatus(names_.root())) : std::nullopt;
}

bool OfflineNamespace::EraseFile(InodeId number) {
  const auto erased = files_.extract(number);
  return erased && numbers_.erase({erased.mapped()->inode(), number}) > 0;
}

void OfflineNamespace::AddFile(const PendingPath& entry) {
  if (entry.type != v1::REGULAR) return;
  numbers_.emplace(entry.node, entry.number);
  files_[entry.number] = std::make_shared<OfflineFile>(
      entry.node, components_.ProvisionalAppender(entry.number, entry.path.ToString()),
      components_.max_record_bytes());
}

absl::StatusOr<const PendingPath*> OfflineNamespace::AddEntry(InodeId node, v1::FileType type,
                                                              OfflinePath path,
                                                              const OfflineAccess::Caller& caller) {
  const PendingPath* const entry = pending_.Add({.node = node,
                                                 .type = type,
                                                 .path = std::move(path),
                                                 .user = caller.credentials(),
                                                 .created_ns = components_.clock().WallNanos(),
                                                 .id = components_.RandomPathId()});
  if (entry == nullptr)
    return MakeError(v1::NO_SPACE, StrCat(PendingPaths::kMaxPending,
                                          " paths are already waiting for the cluster"));
  AddFile(*entry);
  return entry;
}

absl::StatusOr<Client::Made> OfflineNamespace::MakePending(InodeId parent, std::string_view name,
                                                           const NodeSpec& spec,
                                                           const OfflineAccess::Caller& caller) {
  Client::Made made;
  {
    absl::MutexLock lock(&mutex_);
    std::optional<OfflinePath> path = PathOf(parent);
    if (!path) return UnknownPath(parent);
    const bool is_directory = spec.type == v1::DIRECTORY;
    // The resolver gives a file no set-id bits.
    OfflinePath::Step step{std::string(name), spec.mode & (is_directory ? 07777 : 0777), spec.uid,
                           spec.gid};
    if (path->steps.empty())
      InheritGroup(names_.root().mode, names_.root().gid, is_directory, step.mode, step.gid);
    else
      InheritGroup(path->steps.back().mode, path->steps.back().gid, is_directory, step.mode,
                   step.gid);
    path->steps.push_back(std::move(step));
    const PendingPath* entry = pending_.PendingAt(path->ToString());
    made.created = entry == nullptr;
    if (made.created) {
      APPENDFS_ASSIGN_OR_RETURN(entry, AddEntry(InodeId(), spec.type, *std::move(path), caller));
      journal_.NoteCreated(entry->number);
    } else if (spec.exclusive || entry->type != spec.type) {
      return MakeError(v1::ENTRY_EXISTS, StrCat("'", name, "': file exists"));
    }
    made.status = StatusForKernel(*entry);
    const InodeId directory = pending_.RealInode(parent).value_or(parent);
    names_.MarkUsed(directory);
    missing_.Erase({directory, std::string(name)});
  }
  APPENDFS_RETURN_IF_ERROR(SavePending());
  return made;
}

std::shared_ptr<File> OfflineNamespace::FindWriter(InodeId node) const {
  const std::optional<InodeId> inode = pending_.RealInode(node);
  if (!inode) return nullptr;
  const InodeId log = KnownLogOf(*inode);
  if (const auto own = writers_.find({log, *inode}); own != writers_.end())
    if (std::shared_ptr<File> file = own->second.lock()) return file;
  for (auto at = writers_.lower_bound({log, InodeId()});
       at != writers_.end() && at->first.first == log; ++at)
    if (std::shared_ptr<File> file = at->second.lock()) return file;
  return nullptr;
}

absl::StatusOr<std::shared_ptr<File>> OfflineNamespace::OpenLocally(
    InodeId node, const OfflineAccess::Caller& caller, bool is_offline) {
  std::shared_ptr<File> file;
  const bool may_share = !caller.holds_log || ((is_offline || has_pending()) &&
                                               WriterOf(node) != nullptr && caller.holds_log(node));
  {
    absl::MutexLock lock(&mutex_);
    // The path was resolved between the caller's lookup and this open. A record in the rotated file
    // would come before the earlier records, which are now in the new file.
    if (replaced_.Find(node) != nullptr && pending_.PendingFor(node) == nullptr &&
        !(is_offline && names_.Find(node) != nullptr))
      return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " was replaced during an outage"));
    if (!is_offline && (!pending_.has_pending() || PLANTED(kBypassPending))) return file;
    std::optional<OfflinePath> path = PathOf(node);
    if (!path || path->steps.empty()) return file;
    // While a path is pending, records that bypassed its entry would overtake those in it.
    if (!is_offline && pending_.PendingAt(path->ToString()) == nullptr) return file;
    // A writer may use an old descriptor and a new one in turn, so both need the same queue. Other
    // users get an entry, so that the resolver checks their permissions.
    if (may_share && !pending_.HasPendingOfUser(path->ToString(), caller.uid))
      file = FindWriter(node);
    if (file != nullptr) return file;
    const PendingPath* entry = pending_.OpenAt(path->ToString(), caller.uid);
    if (entry == nullptr) {
      APPENDFS_ASSIGN_OR_RETURN(entry, AddEntry(node, v1::REGULAR, *std::move(path), caller));
    }
    if (entry->type != v1::REGULAR) return MakeError(v1::NO_ENTRY, "the path is now a directory");
    file = files_.at(entry->number);
    names_.MarkUsed(pending_.RealInode(node).value_or(node));
  }
  // Records without their entry could not be delivered after a crash.
  if (PLANTED(kUnsavedEntry)) return file;
  APPENDFS_RETURN_IF_ERROR(SavePending());
  return file;
}

std::optional<absl::StatusOr<FileStatus>> OfflineNamespace::ChangePending(
    InodeId node, const AttributeChange& change) {
  if (!IsProvisional(node) || change.atime_ns || change.mtime_ns || change.atime_now ||
      change.mtime_now)
    return std::nullopt;
  FileStatus status;
  {
    absl::MutexLock lock(&mutex_);
    const PendingPath* const entry = pending_.PendingFor(node);
    if (entry == nullptr || entry->is_taken || pending_.RealInode(node) ||
        (entry->type == v1::REGULAR && change.mode > 0777))
      return std::nullopt;
    const auto allowed = LimitGuestChange(components_.session().guest_owner(), *entry, change);
    pending_.SetAttributes(*entry, allowed.mode, allowed.uid, allowed.gid);
    status = StatusOf(*entry);
  }
  if (absl::Status saved = SavePending(); !saved.ok()) return saved;
  return status;
}

absl::StatusOr<InodeId> OfflineNamespace::RealInode(InodeId node) {
  absl::MutexLock lock(&mutex_);
  if (const std::optional<InodeId> inode = pending_.RealInode(node)) return *inode;
  return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " has no file in the cluster"));
}

absl::Status OfflineNamespace::AwaitResolved(absl::FunctionRef<bool()> is_resolved) {
  if (!pending_.has_pending()) return absl::OkStatus();
  auto condition = [is_resolved] { return is_resolved(); };
  if (AwaitUnlessInterrupted(mutex_, absl::Condition(&condition), components_.options().timeout))
    return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  return MakeError(v1::TIMED_OUT, "the path was used during an outage and is not resolved yet");
}

absl::StatusOr<InodeId> OfflineNamespace::AwaitRealInode(InodeId node) {
  {
    absl::MutexLock lock(&mutex_);
    const auto is_resolved = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      return pending_.PendingFor(node) == nullptr;
    };
    APPENDFS_RETURN_IF_ERROR(AwaitResolved(is_resolved));
  }
  return RealInode(node);
}

absl::StatusOr<InodeId> OfflineNamespace::AwaitName(InodeId parent, std::string_view name) {
  {
    absl::MutexLock lock(&mutex_);
    if (const std::optional<OfflinePath> path = PathOf(parent, name)) {
      const std::string text = path->ToString();
      const auto is_resolved = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return !pending_.HasPendingAtOrBelow(text);
      };
      APPENDFS_RETURN_IF_ERROR(AwaitResolved(is_resolved));
    }
  }
  return AwaitRealInode(parent);
}

std::vector<KnownName> OfflineNamespace::NamesToRefresh() {
  std::vector<KnownName> names;
  absl::MutexLock lock(&mutex_);
  for (const auto& [key, file] : writers_)
    if (const KnownName* const known = file.expired() ? nullptr : names_.FindLog(key.first))
      names.push_back(*known);
  return names;
}

std::vector<InodeId> OfflineNamespace::PendingNumbers() {
  absl::MutexLock lock(&mutex_);
  return pending_.PendingNumbers();
}

std::optional<PendingPath> OfflineNamespace::TakeEntry(InodeId number) {
  absl::MutexLock lock(&mutex_);
  const PendingPath* const entry = pending_.Find(number);
  if (entry == nullptr) return std::nullopt;
  pending_.OnTaken(number);
  return *entry;
}

bool OfflineNamespace::MustWait(const PendingPath& entry) {
  absl::MutexLock lock(&mutex_);
  return pending_.MustWait(entry);
}

bool OfflineNamespace::TakesRecords(InodeId number) {
  absl::MutexLock lock(&mutex_);
  return pending_.TakesRecords(number);
}

std::shared_ptr<OfflineFile> OfflineNamespace::FileOf(InodeId number) {
  absl::MutexLock lock(&mutex_);
  const auto found = files_.find(number);
  return found == files_.end() ? nullptr : found->second;
}

std::vector<std::shared_ptr<OfflineFile>> OfflineNamespace::PendingFiles() {
  std::vector<std::shared_ptr<OfflineFile>> files;
  absl::MutexLock lock(&mutex_);
  for (const auto& [number, file] : files_) files.push_back(file);
  return files;
}

void OfflineNamespace::MarkResolved(InodeId number, InodeId inode) {
  const PendingPath& entry = *pending_.Find(number);
  if (!IsProvisional(entry.node) && entry.node != inode) {
    replaced_[entry.node] = true;
    redirects_.emplace(entry.node, number);
  }
  if (entry.type == v1::DIRECTORY) {
    if (in_kernel_.contains(number)) aliases_.Add(number, inode);
    missing_.OnResolved(number, inode);
  }
  pending_.OnResolved(number, inode);
  ++resolved_paths_;
}

void OfflineNamespace::OnResolved(InodeId number, InodeId inode) {
  journal_.SaveOutcome(number, inode);
  const std::shared_ptr<OfflineFile> file = FileOf(number);  // destroyed after unlocking
  if (file != nullptr) OnOpenedToWrite(file->target());
  absl::MutexLock lock(&mutex_);
  names_.MarkUsed(inode);
  if (EraseFile(number)) resolved_[number] = file;
  MarkResolved(number, inode);
}

void OfflineNamespace::OnRefused(InodeId number) {
  absl::MutexLock lock(&mutex_);
  EraseFile(number);
  missing_.OnResolved(number, InodeId());
  pending_.OnRefused(number);
}

void OfflineNamespace::OnRootMoved(const RootMove& move, bool is_mounted) {
  {
    absl::MutexLock lock(&mutex_);
    names_.Reset(move.root, move.names);
    for (const auto& [old, inode] : move.directories) {
      pending_.OnMoved(old, inode);
      const InodeId node = aliases_.NodeOf(old);
      aliases_.Erase(node);
      if (is_mounted) aliases_.Add(node, inode);
    }
  }
  SaveNames(/*with_sizes=*/true).IgnoreError();  // the Reconciler tries again, and reports it
  if (std::optional<PathJournal::Root> first = journal_.LoadRoot()) {
    first->names.facts = components_.session().facts();
    first->names.root = move.root;
    journal_.SaveRoot(*first);
  }
}

void OfflineNamespace::Trim() {
  absl::MutexLock lock(&mutex_);
  pending_.Trim([this](const PendingPath& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (in_kernel_.contains(entry.number) || IsOpen(entry.number)) return true;
    redirects_.erase({entry.node, entry.number});
    return false;
  });
}

void OfflineNamespace::ForgetResolved() {
  absl::MutexLock lock(&mutex_);
  pending_.Trim([](const PendingPath&) { return false; });
}

absl::Status OfflineNamespace::SavePending() {
  absl::MutexLock saving(&saving_pending_);
  std::vector<PendingPath> changed;
  {
    absl::MutexLock lock(&mutex_);
    unsaved_.merge(pending_.TakeChanged());
    for (const InodeId number : unsaved_) {
      const PendingPath* const entry = pending_.Find(number);
      changed.push_back(entry != nullptr ? *entry : PendingPath{.number = number});
    }
  }
  if (changed.empty()) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(WritePending(changed));
  unsaved_.clear();
  // While the file has an entry, the next daemon needs the entry's outcome.
  for (const PendingPath& entry : changed)
    if (!entry.node) journal_.ErasePath(entry.number);
  return absl::OkStatus();
}

// Appends an update. Writing the file again only after it has doubled keeps the cost linear.
absl::Status OfflineNamespace::WritePending(const std::vector<PendingPath>& changed) {
  std::optional<std::vector<PendingPath>> all;
  {
    absl::MutexLock lock(&mutex_);
    if (pending_bytes_ >= rewrite_pending_at_ || pending_.entries().empty()) {
      all.emplace();
      for (const auto& [number, entry] : pending_.entries()) all->push_back(entry);
    }
  }
  const std::string text =
      all ? offline_format::Encode(*all) : offline_format::EncodeUpdate(changed);
  const absl::Status written =
      all ? disk_->Write(offline_format::kPendingFile, text)
          : disk_->WriteTail(offline_format::kPendingFile, pending_bytes_, text);
  // After an error, the state of the file is unknown.
  if (!written.ok() || (all && all->empty())) {
    pending_bytes_ = rewrite_pending_at_ = 0;
  } else if (all) {
    pending_bytes_ = text.size();
    rewrite_pending_at_ = 2 * pending_bytes_ + kMinPendingRewriteBytes;
  } else {
    pending_bytes_ += text.size();
  }
  return written;
}

absl::Status OfflineNamespace::SaveNames(bool with_sizes) {
  absl::MutexLock saving(&saving_names_);
  offline_format::Names names{.facts = components_.session().facts()};
  uint64_t version = 0;
  {
    absl::MutexLock lock(&mutex_);
    version = names_.version();
    if (version == saved_names_ && names.facts == saved_facts_ && !with_sizes)
      return absl::OkStatus();
    names.base = names_.base();
    names.root = names_.root();
    names.used.assign(names_.used().begin(), names_.used().end());
    journal_.VisitSizes([this](InodeId inode, uint64_t)
                            ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return names_.IsUsed(inode); });
  }
  APPENDFS_RETURN_IF_ERROR(disk_->Write(offline_format::kNamesFile, offline_format::Encode(names)));
  journal_.EraseNameChanges(version);
  saved_names_ = version;
  saved_facts_ = names.facts;
  return absl::OkStatus();
}

}  // namespace appendfs
