#include "client/offline/offline_client.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "client/meta/space_usage.h"
#include "client/offline/deferred_file.h"
#include "client/signal_error.h"
#include "common/escape.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// A request falls back to the remembered names after this time. A failover is normally shorter.
constexpr Duration kOutageAfter = std::chrono::seconds(2);
constexpr Duration kStatBackoff = std::chrono::seconds(5);

}  // namespace

OfflineClient::OfflineClient(StartedClient started, std::unique_ptr<OfflineNamespace> local)
    : cluster_(std::move(started.client)),
      components_(*started.components),
      clock_(started.components->clock()),
      local_(std::move(local)),
      outage_(clock_, std::min<Duration>(kOutageAfter, cluster_->options().timeout),
              !started.connected),
      locks_(cluster_->locks(), *local_),
      reconciler_(std::make_unique<Reconciler>(*cluster_, *started.components, *local_, outage_)) {
  if (local_->journal().is_successor()) outage_.OnGuess();
  components_.stored_ends().Enable();
}

OfflineClient::~OfflineClient() {
  reconciler_.reset();
  for (const std::shared_ptr<OfflineFile>& file : local_->PendingFiles()) {
    file->appender().Flush([] {});  // hands the queued records to the spool immediately
    file->appender().Fail(MakeError(v1::SHUTTING_DOWN, "the client was closed"));
  }
}

void OfflineClient::SetLeaseholder(Leaseholder* leaseholder) {
  cluster_->SetLeaseholder(nullptr);
  local_->aliases().ForwardTo(leaseholder);
  if (leaseholder != nullptr) cluster_->SetLeaseholder(&local_->aliases());
}

Duration OfflineClient::LeaseOfStatus(uint64_t ticket, InodeId node) const {
  // The kernel has one set of attributes for the two files behind a redirected node.
  if (local_->RedirectOf(node)) return Duration::zero();
  return cluster_->LeaseOfStatus(ticket, local_->aliases().InodeOf(node));
}

Duration OfflineClient::LeaseOfName(uint64_t ticket, InodeId parent, std::string_view name,
                                    InodeId node) const {
  const DirectoryAliases& aliases = local_->aliases();
  return cluster_->LeaseOfName(ticket, aliases.InodeOf(parent), name, aliases.InodeOf(node));
}

absl::StatusOr<InodeId> OfflineClient::AwaitNode(InodeId node) {
  APPENDFS_RETURN_IF_ERROR(outage_.AwaitOnline(options().timeout));
  return local_->AwaitRealInode(node);
}

absl::StatusOr<InodeId> OfflineClient::AwaitName(InodeId parent, std::string_view name) {
  APPENDFS_RETURN_IF_ERROR(outage_.AwaitOnline(options().timeout));
  return local_->AwaitName(parent, name);
}

absl::StatusOr<KnownNode> OfflineClient::FindReal(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, AwaitNode(node));
  return FetchPermissions(components_, inode);
}

absl::StatusOr<KnownNode> OfflineClient::FindReal(InodeId parent, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, AwaitName(parent, name));
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, cluster_->Lookup(directory, name));
  return ToKnownNode(status);
}

absl::StatusOr<FileStatus> OfflineClient::Resolve(std::string_view path) {
  if (const std::optional<FileStatus> base = local_->StatBase(path)) return *base;
  return cluster_->Resolve(path);
}

absl::StatusOr<FileStatus> OfflineClient::Lookup(InodeId parent, std::string_view name) {
  return LookupToOpen(parent, name, [] { return false; });
}

absl::StatusOr<FileStatus> OfflineClient::LookupInCluster(InodeId parent, std::string_view name,
                                                          absl::FunctionRef<bool()> opens) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, local_->RealInode(parent));
  absl::StatusOr<FileStatus> status = cluster_->LookupToOpen(directory, name, opens);
  local_->OnLookup(directory, name, status);
  if (status.ok()) status->inode = local_->aliases().NodeOf(status->inode);
  return status;
}

absl::StatusOr<FileStatus> OfflineClient::LookupToOpen(InodeId parent, std::string_view name,
                                                       absl::FunctionRef<bool()> opens) {
  if (auto pending = local_->LookupPending(parent, name)) return *std::move(pending);
  const auto lookup = [&] { return LookupInCluster(parent, name, opens); };
  if (!local_->HasPath(parent)) return lookup();
  if (auto status = outage_.TryMaster(lookup)) return *std::move(status);
  // Another thread may have created the name while this one was waiting.
  if (auto pending = local_->LookupPending(parent, name)) return *std::move(pending);
  return local_->LookupKnown(parent, name);
}

absl::StatusOr<FileStatus> OfflineClient::StatInCluster(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->RealInode(node));
  APPENDFS_ASSIGN_OR_RETURN(FileStatus status, cluster_->Stat(inode));
  local_->UpdateNames([&](KnownNames& names) { names.OnAttributes(ToKnownNode(status)); });
  status.inode = node;
  // A new file has shown the size of its spooled records, which the cluster may not have yet.
  if (const std::shared_ptr<File> writer = node == inode ? nullptr : local_->WriterOf(node))
    status.doubtful_size |= writer->spooled_bytes() > 0;
  return status;
}

std::optional<absl::StatusOr<FileStatus>> OfflineClient::TryStatFile(InodeId node) {
  if (outage_.is_offline()) return std::nullopt;
  {
    absl::MutexLock lock(&mutex_);
    const Duration* const until = stat_backoff_.Find(node);
    if (until != nullptr && clock_.Monotonic() < *until) return std::nullopt;
  }
  auto status = outage_.Try([&] { return StatInCluster(node); });
  if (status) return status;
  absl::MutexLock lock(&mutex_);
  stat_backoff_[node] = clock_.Monotonic() + kStatBackoff;
  return std::nullopt;
}

absl::StatusOr<FileStatus> OfflineClient::Stat(InodeId node) {
  APPENDFS_RETURN_IF_ERROR(AwaitDelivery(LogOf(node)).status());
  return StatOr(node, std::nullopt);
}

absl::StatusOr<FileStatus> OfflineClient::StatOr(InodeId node,
                                                 const std::optional<FileStatus>& last) {
  std::optional<FileStatus> known;
  local_->OnStored(components_.stored_ends().Take());
  if (!last || !last->rotated) {
    if (const std::optional<FileStatus> pending = local_->StatPending(node)) return *pending;
    known = local_->StatKnown(node);
  }
  if (!known) known = last;
  if (!known) return StatInCluster(node);
  if (auto status = known->type == v1::REGULAR ? TryStatFile(node) : outage_.TryMaster([&] {
        return StatInCluster(node);
      }))
    return *std::move(status);
  outage_.OnGuess();
  // The chunkservers may have acknowledged records while the master was silent.
  local_->OnStored(components_.stored_ends().Take());
  known->size = std::max(known->size, local_->FindKnown(node).value_or(KnownNode()).size);
  known->doubtful_size = true;
  return *known;
}

absl::StatusOr<FileStatus> OfflineClient::StatLog(InodeId log) {
  if (auto status = outage_.TryMaster([&] { return components_.StatLog(log); })) {
    if (status->ok())
      local_->UpdateNames([&](KnownNames& names) { names.OnCurrentFile(ToKnownNode(**status)); });
    return *std::move(status);
  }
  if (const std::optional<FileStatus> known = local_->StatKnownLog(log)) return *known;
  return MakeError(v1::UNREACHABLE, StrCat("the master is not responding, and the name of log ",
                                           log, " is not known on this host"));
}

PendingBytes OfflineClient::FindPendingBytes(InodeId node, InodeId log) {
  // A move between the two counts may leave its records out, but must never count them twice.
  if (IsProvisional(node))
    if (const std::optional<uint64_t> unmoved = local_->UnmovedBytes(node))
      return {.bytes = *unmoved, .is_blocked = reconciler_->is_blocked()};
  const std::shared_ptr<Appender> appender =
      components_.appender_registry().Find(IsProvisional(log) ? LogOf(log) : log);
  PendingBytes pending = appender == nullptr ? PendingBytes() : appender->FindPendingBytes();
  if (const std::optional<uint64_t> unmoved = local_->UnmovedBytes(node)) {
    pending.bytes += *unmoved;
    pending.is_timely = false;
  }
  return pending;
}

absl::StatusOr<bool> OfflineClient::AwaitDelivery(InodeId log) {
  if (outage_.is_offline()) return false;
  const absl::StatusOr<bool> is_delivered = components_.AwaitDelivery(log);
  return is_delivered.status() == SignalError() ? false : is_delivered;
}

absl::Status OfflineClient::AwaitDurable(InodeId log) {
  const std::shared_ptr<Appender> appender = components_.appender_registry().Find(log);
  if (appender == nullptr) return absl::OkStatus();
  const auto stored = std::make_shared<PendingAnswer<bool>>();
  appender->Sync(/*to_spool=*/true, [stored](const absl::Status& status) {
    stored->Set(status.ok() ? absl::StatusOr<bool>(true) : status);
  });
  return stored->Take().status();
}

absl::StatusOr<std::string> OfflineClient::ReadLinkInCluster(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(std::string target, cluster_->ReadLink(node));
  local_->UpdateNames([&](KnownNames& names) { names.OnSymlinkRead(node, target); });
  return target;
}

absl::StatusOr<std::string> OfflineClient::ReadLink(InodeId node) {
  const std::optional<KnownNode> known = local_->FindKnown(node);
  if (!known || known->symlink_target.empty()) return ReadLinkInCluster(node);
  return outage_.TryMaster([&] { return ReadLinkInCluster(node); }).value_or(known->symlink_target);
}

absl::StatusOr<Client::Made> OfflineClient::MakeInCluster(InodeId parent, std::string_view name,
                                                          const NodeSpec& spec) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, local_->RealInode(parent));
  APPENDFS_ASSIGN_OR_RETURN(Made made, cluster_->MakeNode(directory, name, spec));
  local_->UpdateNames([&](KnownNames& names) {
    names.OnSeen({directory, std::string(name), ToKnownNode(made.status)});
    if (spec.type == v1::DIRECTORY) names.MarkUsed(made.status.inode);
    if (spec.type == v1::SYMLINK) names.OnSymlinkRead(made.status.inode, spec.symlink_target);
  });
  return made;
}

absl::StatusOr<Client::Made> OfflineClient::MakeNode(InodeId parent, std::string_view name,
                                                     const NodeSpec& spec) {
  APPENDFS_RETURN_IF_ERROR(AwaitName(parent, name).status());
  return MakeInCluster(parent, name, spec);
}

absl::StatusOr<Client::Made> OfflineClient::MakeNodeAs(InodeId parent, std::string_view name,
                                                       const NodeSpec& spec, const Caller& caller) {
  if (std::optional<Made> repeated = local_->FindMade()) return *repeated;
  const auto make = [&]() -> absl::StatusOr<Made> {
    APPENDFS_RETURN_IF_ERROR(local_->RealInode(parent).status());
    APPENDFS_RETURN_IF_ERROR(caller.recheck(parent, kMayWrite | kMaySearch));
    return MakeInCluster(parent, name, spec);
  };
  if (!local_->HasPath(parent)) return make();
  if (!local_->LookupPending(parent, name))
    if (auto made = outage_.TryMaster(make)) return *std::move(made);
  return local_->MakePending(parent, name, spec, caller);
}

absl::StatusOr<std::shared_ptr<File>> OfflineClient::OpenInCluster(InodeId node,
                                                                   bool already_registered) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->RealInode(node));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file,
                            cluster_->OpenInode(inode, already_registered && inode == node));
  local_->OnOpenedToWrite(file);
  return file;
}

absl::StatusOr<std::shared_ptr<File>> OfflineClient::OpenToAppendAs(InodeId node,
                                                                    const Caller& caller,
                                                                    bool already_registered) {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file,
                            local_->OpenLocally(node, caller, outage_.is_offline()));
  // The kernel may have checked the invented owner of a new file, which has turned out to exist.
  const auto recheck = [&]() -> absl::StatusOr<bool> {
    if (IsProvisional(node) && !already_registered)
      APPENDFS_RETURN_IF_ERROR(caller.recheck(node, kMayWrite));
    return true;
  };
  if (file != nullptr && IsProvisional(node) && !IsProvisional(NumberOf(*file)))
    APPENDFS_RETURN_IF_ERROR(outage_.TryMaster(recheck).value_or(true).status());
  if (file != nullptr) return file;
  const auto open = [&]() -> absl::StatusOr<std::shared_ptr<File>> {
    APPENDFS_RETURN_IF_ERROR(recheck().status());
    return OpenInCluster(node, already_registered);
  };
  if (!local_->HasPath(node)) return open();
  if (auto opened = outage_.TryMaster(open)) return *std::move(opened);
  APPENDFS_ASSIGN_OR_RETURN(file, local_->OpenLocally(node, caller, /*is_offline=*/true));
  return file != nullptr ? file : open();
}

absl::StatusOr<std::shared_ptr<File>> OfflineClient::OpenToReadAs(InodeId node,
                                                                  const Caller& caller) {
  const auto open = [&]() -> absl::StatusOr<std::shared_ptr<File>> {
    APPENDFS_RETURN_IF_ERROR(caller.recheck(node, kMayRead));
    return OpenToRead(node);
  };
  if (!local_->StatPending(node))
    if (auto opened = outage_.TryMaster(open)) return *std::move(opened);
  return std::make_shared<DeferredFile>(node, LogOf(node));
}

InodeId OfflineClient::NumberOf(const File& file) const {
  const auto* const offline = dynamic_cast<const OfflineFile*>(&file);
  return offline == nullptr ? file.inode() : offline->appender().inode();
}

absl::StatusOr<std::shared_ptr<File>> OfflineClient::Reopen(InodeId number, InodeId node,
                                                            bool is_writable) {
  if (!is_writable && components_.files().Find(number) == nullptr)
    return std::make_shared<DeferredFile>(number, LogOf(number));
  if (IsProvisional(number))
    return local_->Reopen(number, node,
                          [this](InodeId inode) { return cluster_->OpenInode(inode); });
  return is_writable ? OpenInCluster(number, /*already_registered=*/false)
                     : cluster_->OpenToRead(number);
}

absl::StatusOr<std::shared_ptr<File>> OfflineClient::OpenInode(InodeId node,
                                                               bool already_registered) {
  APPENDFS_RETURN_IF_ERROR(local_->AwaitRealInode(node).status());
  return OpenInCluster(node, already_registered);
}

absl::StatusOr<std::shared_ptr<File>> OfflineClient::OpenToRead(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->AwaitRealInode(node));
  return cluster_->OpenToRead(inode);
}

absl::StatusOr<FileStatus> OfflineClient::SetAttributes(InodeId node,
                                                        const AttributeChange& change) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, AwaitNode(node));
  APPENDFS_ASSIGN_OR_RETURN(FileStatus status, cluster_->SetAttributes(inode, change));
  local_->UpdateNames([&](KnownNames& names) { names.OnAttributes(ToKnownNode(status)); });
  status.inode = node;
  return status;
}

absl::StatusOr<FileStatus> OfflineClient::Link(InodeId node, InodeId parent,
                                               std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, AwaitNode(node));
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, AwaitName(parent, name));
  return cluster_->Link(inode, directory, name);
}

void OfflineClient::OnRemoved(InodeId directory, std::string_view name) {
  local_->UpdateNames([&](KnownNames& names) { names.OnMissing(directory, name); });
  local_->ForgetMissing(directory, name);
}

absl::Status OfflineClient::Unlink(InodeId parent, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, AwaitName(parent, name));
  // A rotation that the end of the outage has interrupted removes the name in order to reuse it.
  if (MayHaveGuessed() && local_->WasReportedMissing(directory, name)) {
    LOG(WARNING) << "not removing " << EscapeControls(name) << " in inode=" << directory
                 << ", which this host has just reported as missing; try again in a minute";
    return MakeError(v1::INPUT_OUTPUT, StrCat("'", name, "' was reported as missing"));
  }
  APPENDFS_RETURN_IF_ERROR(cluster_->Unlink(directory, name));
  OnRemoved(directory, name);
  return absl::OkStatus();
}

absl::Status OfflineClient::RemoveDirectory(InodeId parent, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, AwaitName(parent, name));
  APPENDFS_RETURN_IF_ERROR(cluster_->RemoveDirectory(directory, name));
  OnRemoved(directory, name);
  return absl::OkStatus();
}

absl::Status OfflineClient::Rename(InodeId parent, std::string_view name, InodeId new_parent,
                                   std::string_view new_name, RenameFlags flags) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId from, AwaitName(parent, name));
  APPENDFS_ASSIGN_OR_RETURN(const InodeId to, AwaitName(new_parent, new_name));
  const bool is_protected =
      !flags.exchange && !flags.no_replace && local_->WasReportedMissing(to, new_name);
  flags.no_replace |= is_protected;
  const absl::Status renamed = cluster_->Rename(from, name, to, new_name, flags);
  const bool is_refused = is_protected && HasReason(renamed, v1::ENTRY_EXISTS);
  LOG_IF(WARNING, is_refused) << "not replacing " << EscapeControls(new_name) << " in inode=" << to
                              << ", which this host has reported as missing during an outage";
  if (renamed.ok() || is_refused) local_->ForgetMissing(to, new_name);
  APPENDFS_RETURN_IF_ERROR(renamed);
  if (!flags.exchange) local_->ForgetMissing(from, name);
  local_->UpdateNames(
      [&](KnownNames& names) { names.OnRenamed(from, name, to, new_name, flags.exchange); });
  return absl::OkStatus();
}

absl::StatusOr<DirectoryPage> OfflineClient::ReadDirectory(InodeId node, std::string_view after,
                                                           uint32_t limit, bool with_status) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->AwaitRealInode(node));
  APPENDFS_ASSIGN_OR_RETURN(DirectoryPage page,
                            cluster_->ReadDirectory(inode, after, limit, with_status));
  // The kernel caches these entries, and then opens them without a lookup.
  local_->UpdateNames([&](KnownNames& names) {
    for (const DirectoryEntry& entry : page.entries)
      if (entry.status) names.OnSeen({inode, entry.name, ToKnownNode(*entry.status)});
  });
  const DirectoryAliases& aliases = local_->aliases();
  page.parent = aliases.NodeOf(page.parent);
  for (DirectoryEntry& entry : page.entries) {
    if (entry.type != v1::DIRECTORY) continue;
    entry.inode = aliases.NodeOf(entry.inode);
    if (entry.status) entry.status->inode = entry.inode;
  }
  return page;
}

// umount(8) calls statfs(2), so this must not wait for the end of an outage.
absl::StatusOr<FileSystemStatus> OfflineClient::StatFs() {
  const auto space = outage_.TryMaster([this] { return cluster_->StatFs(); });
  absl::MutexLock lock(&mutex_);
  if (space && space->ok()) last_space_ = **space;
  return space.value_or(last_space_);
}

absl::StatusOr<std::string> OfflineClient::GetXattr(InodeId node, std::string_view name) {
  // statfs(2) also asks for the quota.
  if (name == kQuotaAttribute && outage_.is_offline())
    return MakeError(v1::NO_ATTRIBUTE, "the quota is unknown during an outage");
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->AwaitRealInode(node));
  return cluster_->GetXattr(inode, name);
}

absl::StatusOr<std::vector<std::string>> OfflineClient::ListXattrs(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->AwaitRealInode(node));
  return cluster_->ListXattrs(inode);
}

absl::Status OfflineClient::SetXattr(InodeId node, std::string_view name, std::string_view value,
                                     XattrFlags flags) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, AwaitNode(node));
  return cluster_->SetXattr(inode, name, value, flags);
}

absl::Status OfflineClient::RemoveXattr(InodeId node, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, AwaitNode(node));
  return cluster_->RemoveXattr(inode, name);
}

absl::StatusOr<std::vector<v1::Chunk>> OfflineClient::Chunks(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_->AwaitRealInode(node));
  return cluster_->Chunks(inode);
}

std::vector<AppendQueueReport> OfflineClient::AppendQueues() const {
  std::vector<AppendQueueReport> reports = cluster_->AppendQueues();
  // These queues wait only briefly for the spool, so they belong at the end.
  for (const std::shared_ptr<OfflineFile>& file : local_->PendingFiles())
    if (AppendQueueReport report = file->appender().Report(); report.records > 0)
      reports.push_back(std::move(report));
  return reports;
}

SpoolReport OfflineClient::Spool() const {
  SpoolReport report = cluster_->Spool();
  report.offline |= outage_.is_offline();
  std::string trouble = reconciler_->trouble();
  if (outage_.is_offline() && !outage_.is_held() && components_.identity().JoinAdvice().empty())
    trouble = "offline: the master is not responding (see `appendfs admin status`)";
  if (!trouble.empty()) report.trouble += StrCat(report.trouble.empty() ? "" : "; ", trouble);
  return report;
}

AppendsGivenUp OfflineClient::GiveUpAppends(const absl::Status& why) {
  AppendsGivenUp all = cluster_->GiveUpAppends(why);
  for (const std::shared_ptr<OfflineFile>& file : local_->PendingFiles()) {
    const AppendQueueReport had = file->appender().Fail(why);
    all.files += had.records > 0 ? 1 : 0;
    all.records += had.records;
    all.bytes += had.bytes;
  }
  return all;
}

}  // namespace appendfs
