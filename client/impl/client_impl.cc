#include "client/impl/client_impl.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/time/clock.h"
#include "client/impl/journaled_client.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/spool_diagnosis.h"
#include "common/agreed_clock.h"
#include "common/interruption.h"
#include "common/log_chain.h"
#include "common/open_file_refusal.h"
#include "common/os/boot_clock.h"
#include "common/os/umask.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/util/path_prefix.h"

namespace appendfs {
namespace {

// The master learns of a close 20 to 120 ms late (OpenFiles). Without these retries, 775 ms in all,
// `touch f; rm f` would fail in a directory under retention.
constexpr int kOpenFileAttempts = 6;
constexpr Duration kFirstOpenFilePause = std::chrono::milliseconds(25);
constexpr Duration kMaxOpenFilePause = std::chrono::milliseconds(400);

// Sends an unlink or a rename, and retries briefly if the file may just have been closed.
template <class Request>
auto MutateAfterClose(ClientComponents& components, const Request& request) {
  Backoff backoff(kFirstOpenFilePause, kMaxOpenFilePause);
  for (int attempt = 1;; ++attempt) {
    auto response = components.session().Mutate(Request(request), components.Deadline());
    if (!IsOpenFileRefusal(response.status()) || attempt == kOpenFileAttempts ||
        !backoff.Pause(kMaxOpenFilePause))
      return response;
  }
}

// A client without the option `offline` could not deliver the records of unresolved paths, and its
// own would overtake them.
absl::Status CheckNoUnresolvedPaths(ClientSpool* spool) {
  if (spool == nullptr || spool->spool().GetContents().provisional_files == 0)
    return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat("spool ", spool->directory(),
                                       " has records of files that were opened during an outage: "
                                       "mount it with the option offline until it is empty"));
}

// Returns the appenders of the open files. The files of a log share one.
std::set<std::shared_ptr<Appender>> AppendersOf(const OpenFiles& files) {
  std::set<std::shared_ptr<Appender>> appenders;
  for (const auto& state : files.States()) appenders.insert(state->appender);
  return appenders;
}

// Spans a request that may remove a name of `file`, so that the spool can tell this client's own
// removal from that of another host.
class RemovalScope {
 public:
  RemovalScope(ClientComponents& components, const v1::Attributes& file) : components_(components) {
    if (file.nlink() != 1) return;
    inode_ = InodeId(file.inode());
    if (!file.rotated()) appender_ = components.appender_registry().Find(LogIdOf(file));
    if (appender_ != nullptr) appended_ = appender_->BeginRemoval();
  }
  RemovalScope(const RemovalScope&) = delete;
  ~RemovalScope() {
    if (appender_ != nullptr)
      appender_->EndRemoval(is_confirmed_ ? std::optional(appended_) : std::nullopt);
    if (is_confirmed_) components_.ForgetName(inode_);
  }

  // `removed` is from the master's response. Another file may have taken the name meanwhile.
  void Confirm(InodeId removed) { is_confirmed_ = removed == inode_; }

 private:
  ClientComponents& components_;
  InodeId inode_;
  std::shared_ptr<Appender> appender_;
  Sequence appended_;
  bool is_confirmed_ = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Client>> Client::Connect(ClientOptions options) {
  APPENDFS_ASSIGN_OR_RETURN(auto components, ClientComponents::Connect(std::move(options)));
  APPENDFS_RETURN_IF_ERROR(CheckNoUnresolvedPaths(components->spool()));
  return std::make_unique<ClientImpl>(std::move(components));
}

absl::StatusOr<std::unique_ptr<Client>> ConnectWithJournal(
    ClientOptions options, RestartJournal& journal,
    std::vector<std::shared_ptr<File>>& open_files) {
  APPENDFS_ASSIGN_OR_RETURN(auto components,
                            ClientComponents::Connect(std::move(options), std::nullopt, &journal));
  if (journal.restarts == 0) APPENDFS_RETURN_IF_ERROR(CheckNoUnresolvedPaths(components->spool()));
  open_files = components->TakeRestoredFiles();
  return std::make_unique<ClientImpl>(std::move(components));
}

void ClientImpl::AfterFailure(const absl::Status& status) {
  if (meta_cache_ && (IsTransient(status) || HasReason(status, v1::IN_DOUBT)))
    meta_cache_->OnLost();
}

void ClientImpl::AfterChange(const absl::Status& status, const std::vector<InodeId>& inodes) {
  for (InodeId inode : inodes) components_->ForgetIfGone(inode, status);
  if (meta_cache_ && status.ok()) meta_cache_->OnLocalChange(inodes);
  if (!status.ok()) AfterFailure(status);
}

absl::StatusOr<v1::Entry> ClientImpl::Root() { return components_->GetEntry(root(), Deadline()); }

absl::StatusOr<v1::Entry> ClientImpl::LookupEntry(InodeId parent, std::string_view name) {
  v1::LookupRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  absl::StatusOr<v1::Entry> entry = session_.Call(std::move(request), Deadline());
  if (entry.ok()) components_->RecordName(parent, name, entry->attributes().inode());
  return entry;
}

absl::StatusOr<FileStatus> ClientImpl::Resolve(std::string_view path) {
  for (int attempt = 1;; ++attempt) {
    APPENDFS_ASSIGN_OR_RETURN(ResolvedPath found, ResolvePath(*this, path, /*follow_last=*/false));
    if (!found.entry)
      return MakeError(v1::NO_ENTRY, StrCat("'", path, "': no such file or directory"));
    absl::StatusOr<FileStatus> status = statuses_.Complete(*found.entry, Deadline());
    if (!HasReason(status.status(), v1::NO_ENTRY) || attempt == kMaxLookupAttempts) return status;
  }
}

absl::StatusOr<std::shared_ptr<File>> ClientImpl::Open(std::string_view path,
                                                       const OpenOptions& options) {
  // As in open(2), an exclusive create does not follow a symlink in the last component.
  const bool must_make = options.create && options.exclusive;
  for (int attempt = 1;; ++attempt) {
    APPENDFS_ASSIGN_OR_RETURN(const ResolvedPath found,
                              ResolvePath(*this, path, /*follow_last=*/!must_make));
    if (!found.entry && !options.create)
      return MakeError(v1::NO_ENTRY, StrCat("'", path, "': no such file or directory"));
    absl::StatusOr<std::shared_ptr<File>> file = OpenResolved(path, found, options);
    const bool was_rotated = found.entry && found.entry->attributes().rotated();
    const bool lost_race =
        HasReason(file.status(), v1::NO_ENTRY) ||
        (file.ok() && !was_rotated && IsRotatedError((*file)->CheckAppendable())) ||
        (!must_make && HasReason(file.status(), v1::ENTRY_EXISTS));
    if (!lost_race || attempt == kMaxLookupAttempts) return file;
  }
}

absl::StatusOr<std::shared_ptr<File>> ClientImpl::OpenResolved(std::string_view path,
                                                               const ResolvedPath& found,
                                                               const OpenOptions& options) {
  if (!found.entry) {
    if (found.requires_directory)
      return MakeError(v1::IS_DIRECTORY,
                       StrCat("'", path, "': a path that ends in a slash cannot name a new file"));
    NodeSpec spec;
    spec.mode = options.mode & ~Umask();
    spec.uid = geteuid();
    spec.gid = getegid();
    spec.exclusive = options.exclusive;
    spec.open = spec.appends = true;
    APPENDFS_ASSIGN_OR_RETURN(Made made, MakeNode(found.parent, found.name, spec));
    return OpenInode(made.status.inode, /*already_registered=*/true);
  }
  const v1::Attributes& attributes = found.entry->attributes();
  if (options.create && options.exclusive)
    return MakeError(v1::ENTRY_EXISTS, StrCat("'", path, "': file exists"));
  if (attributes.type() == v1::DIRECTORY)
    return MakeError(v1::IS_DIRECTORY, StrCat("'", path, "': is a directory"));
  if (attributes.type() != v1::REGULAR)
    return MakeError(v1::NOT_SUPPORTED, StrCat("'", path, "': is not a regular file"));
  return OpenInode(InodeId(attributes.inode()), /*already_registered=*/false);
}

absl::StatusOr<FileStatus> ClientImpl::Lookup(InodeId parent, std::string_view name) {
  return LookupToOpen(parent, name, [] { return false; });
}

std::optional<absl::StatusOr<FileStatus>> ClientImpl::LookupInCache(InodeId parent,
                                                                    std::string_view name) {
  const MetaCache* meta_cache = components_->CacheIfValid();
  if (meta_cache == nullptr) return std::nullopt;
  const std::optional<v1::Entry> entry = meta_cache->FindName(parent, name);
  if (!entry) return std::nullopt;
  if (!entry->has_attributes())
    return MakeError(v1::NO_ENTRY,
                     StrCat("'", name, "' in inode ", parent, ": no such file or directory"));
  components_->RecordName(parent, name, entry->attributes().inode());
  return statuses_.AsKnown(*entry);
}

// A listing without entries registers no watch. The lookups that made it due have done that, and
// `version` shows whether that watch has ended since.
absl::Status ClientImpl::ListIfDue(InodeId directory) {
  if (components_->CacheIfValid() == nullptr) return absl::OkStatus();
  const MetaCache::Version version = components_->CacheVersion();
  v1::ReadDirectoryRequest request;
  v1::ReadDirectoryResponse all;
  for (int64_t left = meta_cache_->TakeListingLimit(directory); left > 0 && !all.end();) {
    request.set_limit(static_cast<uint32_t>(left));
    const absl::StatusOr<v1::ReadDirectoryResponse> page = CallForInode(directory, request);
    if (IsTransient(page.status()) || HasReason(page.status(), v1::INTERRUPTED))
      return page.status();
    if (!page.ok()) break;
    all.MergeFrom(*page);
    if (page->entries().empty()) break;
    left -= page->entries_size();
    request.set_after(page->entries().rbegin()->name());
  }
  if (all.end()) meta_cache_->CachePage(version, directory, all, /*whole=*/true);
  return absl::OkStatus();
}

absl::StatusOr<FileStatus> ClientImpl::LookupToOpen(InodeId parent, std::string_view name,
                                                    absl::FunctionRef<bool()> opens) {
  if (auto cached = LookupInCache(parent, name)) return *std::move(cached);
  APPENDFS_RETURN_IF_ERROR(ListIfDue(parent));
  if (auto listed = LookupInCache(parent, name)) return *std::move(listed);
  const MetaCache::Version version = components_->CacheVersion();
  absl::StatusOr<v1::Entry> entry =
      opens() ? components_->LookupAndOpen(parent, name) : LookupEntry(parent, name);
  if (meta_cache_ && entry.ok()) meta_cache_->CacheName(version, parent, name, *entry);
  if (meta_cache_ && HasReason(entry.status(), v1::NO_ENTRY))
    meta_cache_->CacheNegativeEntry(version, parent, name);
  if (!entry.ok()) return entry.status();
  return statuses_.AsKnown(*entry);
}

absl::StatusOr<FileStatus> ClientImpl::Stat(InodeId inode) {
  std::shared_ptr<FileState> state = files_.Find(inode);
  return statuses_.Get(inode, state == nullptr ? std::nullopt : state->reader->Tail(), Deadline());
}

void ClientImpl::SetLeaseholder(Leaseholder* leaseholder) {
  if (meta_cache_) meta_cache_->SetLeaseholder(leaseholder);
}

Duration ClientImpl::LeaseOfStatus(uint64_t version, InodeId inode) const {
  const Duration until = master_.LeaseExpiry();
  if (!meta_cache_ || !meta_cache_->HasCurrentEntry({version}, inode)) return Duration::zero();
  return std::max(until - BootClock().Monotonic(), Duration::zero());
}

Duration ClientImpl::LeaseOfName(uint64_t version, InodeId parent, std::string_view name,
                                 InodeId inode) const {
  const Duration until = master_.LeaseExpiry();
  if (!meta_cache_ || !meta_cache_->HasCurrentName({version}, parent, name, inode))
    return Duration::zero();
  return std::max(until - BootClock().Monotonic(), Duration::zero());
}

absl::StatusOr<FileStatus> ClientImpl::SetAttributes(InodeId inode, const AttributeChange& change) {
  v1::SetAttributesRequest request;
  request.set_inode(inode.value());
  if (change.mode) request.set_mode(*change.mode);
  if (change.uid) request.set_uid(*change.uid);
  if (change.gid) request.set_gid(*change.gid);
  if (change.atime_ns) request.set_atime_ns(*change.atime_ns);
  if (change.mtime_ns) request.set_mtime_ns(*change.mtime_ns);
  request.set_atime_now(change.atime_now);
  request.set_mtime_now(change.mtime_now);
  absl::StatusOr<v1::Entry> entry = session_.Mutate(request, Deadline());
  AfterChange(entry.status(), {inode});
  // An append overrides the mtime if its time is later than the master's time of this request. If
  // the primary's clock is slightly ahead, the last append of a copy does so too.
  if (entry.ok() && change.mtime_ns && entry->tail().state() == v1::OPEN) {
    const absl::StatusOr<FileStatus> now = Stat(inode);
    const uint64_t set_ns = entry->attributes().mtime_set_ns();
    const Duration skew(now.ok() && now->mtime_ns != *change.mtime_ns ? now->mtime_ns - set_ns : 0);
    if (skew > Duration::zero() && skew <= 2 * AgreedClock::kMaxSkew) {
      absl::SleepFor(absl::FromChrono(skew));
      entry = session_.Mutate(std::move(request), Deadline());
      AfterChange(entry.status(), {inode});
    }
  }
  if (!entry.ok()) return entry.status();
  return statuses_.AsKnown(*entry);
}

absl::StatusOr<Client::Made> ClientImpl::MakeNode(InodeId parent, std::string_view name,
                                                  const NodeSpec& spec) {
  v1::MakeNodeRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  request.set_type(spec.type);
  request.set_mode(spec.mode);
  request.set_uid(spec.uid);
  request.set_gid(spec.gid);
  request.set_symlink_target(spec.symlink_target);
  request.set_exclusive(spec.exclusive);
  request.set_open(spec.open);
  request.set_appends(spec.appends && components_->append_predictor().Appends());
  request.set_unfinished(spec.unfinished);
  request.set_unnamed(spec.unnamed);
  const uint64_t begun = spec.open ? files_.BeginRegistering() : 0;
  const MetaCache::Version version = components_->CacheVersion();
  absl::StatusOr<v1::MakeNodeResponse> response = session_.Mutate(std::move(request), Deadline());
  // Record the name before EndRegistering, which creates the appender and looks up its path.
  if (response.ok()) components_->RecordName(parent, name, response->entry().attributes().inode());
  const bool planned = response.ok() && response->entry().has_opened();
  if (spec.open) {
    const InodeId inode(response.ok() ? response->entry().attributes().inode() : 0);
    // Only an Open tells where an existing file of a rotated log belongs.
    const bool needs_open = response.ok() && response->entry().attributes().log_id() != 0;
    files_.EndRegistering(begun, needs_open ? InodeId() : inode,
                          planned ? &response->entry().opened() : nullptr);
    if (needs_open) files_.EndUnknown(inode);
    if (const auto state = files_.Find(inode); state && planned && response->created())
      state->made_here = true;
    if (spec.exclusive && spec.mode == 0600) files_.SetTemporary(inode, true);  // as mkstemp(3)
    components_->ReleaseUnknown(response.status(), parent, name);
  }
  if (planned) response->mutable_entry()->clear_opened();
  components_->ForgetIfGone(parent, response.status());
  AfterFailure(response.status());
  if (!response.ok()) return response.status();
  if (meta_cache_ && response->created() && response->entry().attributes().nlink() != 0)
    meta_cache_->OnCreated(version, parent, name, response->entry(), response->after());
  return Made{statuses_.AsKnown(response->entry()), response->created()};
}

void ClientImpl::Abandon(InodeId inode) {
  v1::ReleaseRequest request;
  request.set_client_id(session_.id().value());
  request.add_inodes(inode.value());
  master_.Call(request, components_->clock().Monotonic() + std::chrono::seconds(2)).IgnoreError();
}

absl::StatusOr<std::string> ClientImpl::ReadLink(InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(v1::ReadLinkResponse response,
                            CallForInode(inode, v1::ReadLinkRequest()));
  return std::move(*response.mutable_target());
}

absl::StatusOr<FileStatus> ClientImpl::Link(InodeId inode, InodeId parent, std::string_view name) {
  APPENDFS_RETURN_IF_ERROR(components_->AwaitPassingRecords());
  v1::LinkRequest request;
  request.set_inode(inode.value());
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  absl::StatusOr<v1::Entry> entry = session_.Mutate(std::move(request), Deadline());
  AfterChange(entry.status(), {inode, parent});
  if (!entry.ok()) return entry.status();
  return statuses_.AsKnown(*entry);
}

absl::StatusOr<v1::Attributes> ClientImpl::ReportBeforeRemoval(InodeId parent,
                                                               std::string_view name) {
  const MetaCache* const cache = components_->CacheIfValid();
  std::optional<v1::Entry> entry = cache ? cache->FindName(parent, name) : std::nullopt;
  ClientSpool* const spool = components_->spool();
  // In the other cases only a warning depends on the entry, which is not worth a lookup.
  if (!entry && (components_->options().keep_removed || (spool && !spool->spool().empty()))) {
    absl::StatusOr<v1::Entry> found = LookupEntry(parent, name);
    if (IsTransient(found.status()) || HasReason(found.status(), v1::INTERRUPTED))
      return found.status();
    if (found.ok()) entry = *std::move(found);
  }
  if (!entry) return v1::Attributes();
  // Records that are only passing through the spool would otherwise end up in refused/.
  if (spool != nullptr && !spool->spool().empty() && !entry->attributes().rotated())
    APPENDFS_RETURN_IF_ERROR(AwaitDelivery(LogIdOf(entry->attributes())).status());
  files_.ReportBeforeRemoval(*entry);
  return entry->attributes();
}

absl::StatusOr<InodeId> ClientImpl::Remove(InodeId parent, std::string_view name, bool directory) {
  v1::UnlinkRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  request.set_directory(directory);
  const MetaCache::Version version = components_->CacheVersion();
  const auto response = MutateAfterClose(*components_, request);
  AfterFailure(response.status());
  if (!response.ok()) return response.status();
  const InodeId inode(response->inode());
  if (meta_cache_) meta_cache_->OnRemoved(version, parent, name, inode, response->after());
  return inode;
}
absl::Status ClientImpl::Unlink(InodeId parent, std::string_view name) {
  APPENDFS_RETURN_IF_ERROR(components_->AwaitPassingRecords());
  APPENDFS_ASSIGN_OR_RETURN(const v1::Attributes file, ReportBeforeRemoval(parent, name));
  RemovalScope removal(*components_, file);
  APPENDFS_ASSIGN_OR_RETURN(const InodeId removed, Remove(parent, name, false));
  removal.Confirm(removed);
  return absl::OkStatus();
}
absl::Status ClientImpl::RemoveDirectory(InodeId parent, std::string_view name) {
  APPENDFS_RETURN_IF_ERROR(components_->AwaitPassingRecords());
  APPENDFS_ASSIGN_OR_RETURN(const InodeId removed, Remove(parent, name, true));
  components_->ForgetName(removed);
  return absl::OkStatus();
}

absl::Status ClientImpl::Rename(InodeId parent, std::string_view name, InodeId new_parent,
                                std::string_view new_name, RenameFlags flags) {
  APPENDFS_RETURN_IF_ERROR(components_->AwaitPassingRecords());
  v1::Attributes replaced;
  if (!flags.no_replace && !flags.exchange) {
    APPENDFS_ASSIGN_OR_RETURN(replaced, ReportBeforeRemoval(new_parent, new_name));
  }
  RemovalScope removal(*components_, replaced);
  v1::RenameRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  request.set_new_parent(new_parent.value());
  request.set_new_name(std::string(new_name));
  request.set_no_replace(flags.no_replace);
  request.set_exchange(flags.exchange);
  const MetaCache::Version version = components_->CacheVersion();
  const auto response = MutateAfterClose(*components_, request);
  AfterFailure(response.status());
  if (response.ok() && response->replaced_inode() != response->inode())
    removal.Confirm(InodeId(response->replaced_inode()));
  if (response.ok()) components_->RecordName(new_parent, new_name, response->inode());
  if (response.ok()) files_.SetTemporary(InodeId(response->inode()), false);
  if (meta_cache_ && response.ok())
    meta_cache_->OnRenamed(version, parent, name, new_parent, new_name, InodeId(response->inode()),
                           InodeId(response->replaced_inode()), flags.exchange, response->after());
  return response.status();
}

absl::StatusOr<DirectoryPage> ClientImpl::ReadDirectory(InodeId inode, std::string_view after,
                                                        uint32_t limit, bool with_status) {
  v1::ReadDirectoryRequest request;
  request.set_after(std::string(after));
  request.set_limit(limit);
  request.set_inode(inode.value());
  request.set_with_entries(with_status);
  return ListEntries(std::move(request), /*with_lengths=*/true);
}

absl::StatusOr<DirectoryPage> ClientImpl::ListEntries(v1::ReadDirectoryRequest request,
                                                      bool with_lengths) {
  const InodeId inode(request.inode());
  const bool with_status = request.with_entries();
  const bool may_be_whole = request.after().empty() && !request.skips_rotated();
  // A listing is often followed by a stat of each entry, so fill the cache.
  request.set_with_entries(with_status || meta_cache_ != nullptr);
  const MetaCache::Version version = components_->CacheVersion();
  APPENDFS_ASSIGN_OR_RETURN(v1::ReadDirectoryResponse response,
                            CallForInode(inode, std::move(request)));
  if (meta_cache_) meta_cache_->CachePage(version, inode, response, may_be_whole && response.end());
  if (meta_cache_) components_->open_ahead().OnListed(response);
  DirectoryPage page;
  page.end = response.end();
  page.parent = InodeId(response.parent());
  std::vector<v1::Entry> entries;
  for (v1::DirectoryEntry& listed : *response.mutable_entries()) {
    components_->RecordName(inode, listed.name(), listed.inode());
    page.entries.push_back({std::move(*listed.mutable_name()),
                            InodeId(listed.inode()),
                            listed.type(),
                            {},
                            version.value});
    if (with_status) entries.push_back(std::move(*listed.mutable_entry()));
  }
  if (!with_status) return page;
  if (!with_lengths) {
    for (size_t i = 0; i < entries.size(); ++i) page.entries[i].status = StatusAtMaster(entries[i]);
    return page;
  }
  if (meta_cache_) {
    statuses_.Listed(entries);
    for (size_t i = 0; i < entries.size(); ++i)
      page.entries[i].status = statuses_.AsKnown(entries[i]);
    return page;
  }
  std::vector<absl::StatusOr<FileStatus>> all = statuses_.CompleteAll(entries, Deadline());
  for (size_t i = 0; i < all.size(); ++i)
    if (all[i].ok()) page.entries[i].status = *std::move(all[i]);
  return page;
}

absl::StatusOr<FileSystemStatus> ClientImpl::StatFs() {
  APPENDFS_ASSIGN_OR_RETURN(v1::StatFsResponse response,
                            session_.Call(v1::StatFsRequest(), Deadline()));
  return FileSystemStatus{response.total_bytes(), response.available_bytes(), response.files()};
}

absl::StatusOr<std::string> ClientImpl::GetXattr(InodeId inode, std::string_view name) {
  v1::GetXattrRequest request;
  request.set_name(std::string(name));
  APPENDFS_ASSIGN_OR_RETURN(v1::GetXattrResponse response, CallForInode(inode, std::move(request)));
  return std::move(*response.mutable_value());
}

absl::StatusOr<std::vector<std::string>> ClientImpl::ListXattrs(InodeId inode) {
  // The ls of coreutils 9.7 lists the attributes of every file, which must not cost a request each.
  if (const MetaCache* meta_cache = components_->CacheIfValid())
    if (const auto entry = meta_cache->FindEntry(inode); entry && entry->no_xattrs())
      return std::vector<std::string>();
  APPENDFS_ASSIGN_OR_RETURN(v1::ListXattrsResponse response,
                            CallForInode(inode, v1::ListXattrsRequest()));
  return std::vector<std::string>(response.names().begin(), response.names().end());
}

absl::Status ClientImpl::SetXattr(InodeId inode, std::string_view name, std::string_view value,
                                  XattrFlags flags) {
  v1::SetXattrRequest request;
  request.set_inode(inode.value());
  request.set_name(std::string(name));
  request.set_value(std::string(value));
  request.set_create(flags.create);
  request.set_replace(flags.replace);
  absl::Status status = session_.Mutate(std::move(request), Deadline()).status();
  AfterChange(status, {inode});
  return status;
}

absl::Status ClientImpl::RemoveXattr(InodeId inode, std::string_view name) {
  v1::RemoveXattrRequest request;
  request.set_inode(inode.value());
  request.set_name(std::string(name));
  absl::Status status = session_.Mutate(std::move(request), Deadline()).status();
  AfterChange(status, {inode});
  return status;
}

absl::StatusOr<std::vector<v1::Chunk>> ClientImpl::Chunks(InodeId inode) {
  std::vector<v1::Chunk> chunks;
  for (v1::ChunkPage page;;) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::FilePlan plan,
                              components_->GetPlan(inode, page, Deadline()));
    // After a merge, the page may start with a chunk that replaces some of the previous page.
    const uint64_t begin = plan.chunks().empty() ? 0 : plan.chunks(0).base_offset();
    while (!chunks.empty() && chunks.back().base_offset() >= begin) chunks.pop_back();
    chunks.insert(chunks.end(), plan.chunks().begin(), plan.chunks().end());
    if (!plan.has_last_chunk() || chunks.empty()) return chunks;
    page.set_offset(chunks.back().base_offset() + chunks.back().length());
  }
}

absl::StatusOr<std::vector<v1::Chunk>> ClientImpl::ChunksAt(InodeId inode, FileOffset offset) {
  v1::ChunkPage page;
  page.set_offset(offset.bytes());
  page.set_limit(256);  // enough that parallel searches rarely wait at the end of a page
  APPENDFS_ASSIGN_OR_RETURN(const v1::FilePlan plan, components_->GetPlan(inode, page, Deadline()));
  return std::vector<v1::Chunk>(plan.chunks().begin(), plan.chunks().end());
}

absl::Status ClientImpl::SearchChunk(const std::string& address, const v1::SearchRequest& request,
                                     std::chrono::milliseconds timeout, v1::SearchResponse& answer,
                                     Buffer& found) {
  auto pending = std::make_shared<PendingAnswer<SearchReply>>();
  components_->chunks().Search(
      address, request, components_->clock().Monotonic() + timeout,
      [pending](absl::StatusOr<SearchReply> reply) { pending->Set(std::move(reply)); });
  APPENDFS_ASSIGN_OR_RETURN(SearchReply reply, pending->Take());
  answer = std::move(reply.header);
  found = std::move(reply.payload);
  return absl::OkStatus();
}

absl::StatusOr<v1::PlanSearchResponse> ClientImpl::PlanSearch(v1::PlanSearchRequest request) {
  const bool is_empty = request.directories().empty() && request.files().empty();
  absl::StatusOr<v1::PlanSearchResponse> plan = session_.Call(std::move(request), Deadline());
  APPENDFS_RETURN_IF_ERROR(plan.status());
  if (!is_empty && plan->directories().empty() && plan->files().empty())
    return MakeError(v1::INPUT_OUTPUT, "the master has sent an empty plan for a search");
  return plan;
}

void ClientImpl::ScanChunks(std::vector<Scan>& scans) {
  std::vector<std::shared_ptr<PendingAnswer<ScanReply>>> replies;
  for (const Scan& scan : scans) {
    auto pending = replies.emplace_back(std::make_shared<PendingAnswer<ScanReply>>());
    components_->chunks().Scan(
        scan.address, scan.request, components_->clock().Monotonic() + scan.timeout,
        [pending](absl::StatusOr<ScanReply> reply) { pending->Set(std::move(reply)); });
  }
  for (size_t i = 0; i < scans.size(); ++i) {
    absl::StatusOr<ScanReply> reply = replies[i]->Take();
    scans[i].status = reply.status();
    if (!reply.ok()) continue;
    scans[i].response = std::move(reply->header);
    scans[i].payload = std::move(reply->payload);
  }
}

absl::StatusOr<std::shared_ptr<File>> ClientImpl::OpenInode(InodeId inode,
                                                            bool already_registered) {
  return files_.Open(inode, already_registered);
}

std::vector<AppendQueueReport> ClientImpl::AppendQueues() const {
  std::vector<AppendQueueReport> reports;
  for (const auto& appender : AppendersOf(files_)) {
    AppendQueueReport report = appender->Report();
    if (report.records > 0) reports.push_back(std::move(report));
  }
  std::sort(reports.begin(), reports.end(),
            [](const auto& a, const auto& b) { return a.waiting > b.waiting; });
  return reports;
}

SpoolReport ClientImpl::Spool() const {
  SpoolReport report;
  ClientSpool* const spool = components_->spool();
  if (spool == nullptr) return report;
  if (!spool->unavailable().ok()) {
    report.unavailable = std::string(spool->unavailable().message());
    return report;
  }
  const SpoolContents contents = spool->spool().GetContents();
  const auto shipped = spool->spool().GetShipped();
  report.directory = spool->directory();
  if (const ClientId id = spool->session().id(); id != SpoolSession::kNoSessionYet)
    report.client = id;
  report.bytes = contents.bytes;
  report.limit_bytes = spool->limit_bytes();
  report.batches = contents.batches;
  report.files = contents.files;
  const uint64_t now = components_->clock().WallNanos();
  if (contents.oldest_ns > 0 && now > contents.oldest_ns)
    report.oldest = std::chrono::milliseconds((now - contents.oldest_ns) / 1'000'000);
  report.shipped_bytes = shipped.bytes;
  report.shipped_per_second = shipped.per_second;
  report.refused_files = contents.refused_files;
  report.refused_records = contents.refused_records;
  report.refused_bytes = contents.refused_bytes;
  report.usable_bytes = contents.usable_bytes;
  report.room_bytes = contents.room_bytes;
  // A lease shows the end of an outage before the spool's next report does.
  report.offline = !report.client || (spool->session().report_failed() && !master_.HasLease());
  report.disk_failing = !contents.error.ok();
  report.perhaps_twice = spool->perhaps_twice();
  report.trouble = DiagnoseSpool(contents, components_->appender_registry().Blocked(),
                                 spool->verifier().last_error());
  std::string refusal(components_->identity().JoinAdvice());
  if (refusal.empty()) refusal = std::string(spool->session().refusal().message());
  report.offline |= !refusal.empty();
  if (!refusal.empty() && report.trouble.find(refusal) == std::string::npos)
    report.trouble = StrCat(refusal, report.trouble.empty() ? "" : "; ", report.trouble);
  return report;
}

absl::Status ClientImpl::CheckNotRenamed(ClientSpool& spool, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<SpoolBacklog> logs, spool.spool().FindBacklogs(path));
  const auto is_waiting = [](const SpoolBacklog& log) {
    return log.records != 0 && !IsProvisional(log.inode);
  };
  const auto waiting = std::ranges::find_if(logs, is_waiting);
  // A drop must not wait for the end of an outage, but a busy leader must not make it fail.
  const std::chrono::seconds timeout(waiting == logs.end() ? 2 : 10);
  const auto get_attributes = [&](InodeId inode) {
    v1::GetAttributesRequest request;
    request.set_client_id(spool.session().id().value());
    request.set_inode(inode.value());
    request.set_of_log(inode != root());
    return master_.Call(request, components_->clock().Monotonic() + timeout);
  };
  if (const absl::Status reached = get_attributes(root()).status(); !reached.ok()) {
    if (waiting == logs.end()) return absl::OkStatus();
    return MakeError(v1::INVALID,
                     StrCat("no master has confirmed that the file that was opened as '", path,
                            "' still has that name: check its records with `appendfs spool cat`, "
                            "and name it by its inode, ",
                            waiting->inode, " (", FromAbsl(reached.message()), ")"));
  }
  const absl::StatusOr<ResolvedPath> now = ResolvePath(*this, path, /*follow_last=*/true);
  if (IsTransient(now.status())) return now.status();
  const InodeId current = now.ok() && now->entry ? LogIdOf(now->entry->attributes()) : InodeId();
  for (const SpoolBacklog& log : logs) {
    if (!is_waiting(log) || log.inode == current) continue;
    const absl::StatusOr<v1::Entry> file = get_attributes(log.inode);
    if (!file.ok() && !HasReason(file.status(), v1::NO_ENTRY)) return file.status();
    if (!file.ok() || file->attributes().nlink() == 0) continue;
    return MakeError(
        v1::INVALID,
        StrCat("the file that was opened as '", path, "' has been renamed: name it by its inode, ",
               log.inode, ", or a newer file by the inode that `appendfs spool ls` shows"));
  }
  if (!current || std::ranges::count(logs, current, &SpoolBacklog::inode) != 0)
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<SpoolBacklog> others,
                            spool.spool().FindBacklogs(StrCat(current)));
  if (others.empty()) return absl::OkStatus();
  return MakeError(v1::INVALID,
                   StrCat("the spool has the records of '", path,
                          "' under another path: name the file by its inode, ", current));
}

absl::Status ClientImpl::ReportSpool() {
  ClientSpool* const spool = components_->spool();
  return spool == nullptr || !spool->unavailable().ok() ? absl::OkStatus() : spool->ReportNow();
}

absl::StatusOr<BacklogDropped> ClientImpl::DropBacklog(const BacklogToDrop& request) {
  ClientSpool* const spool = components_->spool();
  if (spool == nullptr) return Client::DropBacklog(request);
  APPENDFS_RETURN_IF_ERROR(spool->unavailable());
  // Queued records belong to the backlog too, and only the spool knows the paths of all logs.
  for (const auto& appender : components_->appender_registry().All()) appender->Spill();
  // The spool has paths below the host's root, and the operator sees those in the cluster.
  BacklogToDrop own = request;
  APPENDFS_ASSIGN_OR_RETURN(const auto as_typed, spool->spool().FindBacklogs(own.file));
  if (as_typed.empty()) own.file = PathInRoot(own.file, root_path()).value_or(own.file);
  if (own.file.starts_with('/')) APPENDFS_RETURN_IF_ERROR(CheckNotRenamed(*spool, own.file));
  return spool->Drop(own);
}

AppendsGivenUp ClientImpl::GiveUpAppends(const absl::Status& why) {
  AppendsGivenUp all;
  for (const auto& appender : AppendersOf(files_)) {
    const AppendQueueReport had = appender->Fail(why);
    if (had.records > 0) ++all.files;
    all.records += had.records;
    all.bytes += had.bytes;
  }
  return all;
}

}  // namespace appendfs
