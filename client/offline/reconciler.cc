#include "client/offline/reconciler.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/escape.h"
#include "common/log_chain.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kResolveInterval = std::chrono::milliseconds(200);
constexpr Duration kResolveRetryInterval = std::chrono::seconds(1);
constexpr Duration kSaveInterval = std::chrono::seconds(1);
constexpr int kMaxVerifiedPerRound = 200;

}  // namespace

Reconciler::Reconciler(Client& cluster, ClientComponents& components, OfflineNamespace& local,
                       OutageDetector& outage)
    : cluster_(cluster),
      components_(components),
      local_(local),
      outage_(outage),
      resolving_(MakeThreadExecutor("afs-reconcile")),
      saving_(MakeThreadExecutor("afs-names")) {
  RefuseOrphans();
  components_.spool()->spool().KeepReserve();
  ResolveLater(*resolving_);
  SaveLater(*saving_);
}

Reconciler::~Reconciler() {
  stop_.Fire(MakeError(v1::INTERRUPTED, "the client was closed"));
  resolving_.reset();
  saving_.reset();
  // A failure here loses no record: the next client resolves the same paths again.
  local_.ForgetResolved();
  local_.SavePending().IgnoreError();
  local_.SaveNames(/*with_sizes=*/true).IgnoreError();
}

std::string Reconciler::trouble() const {
  absl::MutexLock lock(&mutex_);
  return trouble_;
}

// Batches have no pending entry if an earlier client ended while it was refusing them, or if the
// spool directory is damaged.
void Reconciler::RefuseOrphans() {
  for (const std::shared_ptr<Appender>& appender : components_.appender_registry().All())
    if (IsProvisional(appender->inode()) && local_.FileOf(appender->inode()) == nullptr)
      components_.spool()->spool().RefuseAll(
          appender->inode(),
          MakeError(v1::NO_ENTRY,
                    "the path was refused earlier, or its entry in the spool is lost"));
}

// These take the executor as an argument, because the last run may overlap the reset of its member.
void Reconciler::ResolveLater(Executor& thread) {
  thread.PostAfter(trouble().empty() ? kResolveInterval : kResolveRetryInterval, [this, &thread] {
    const InterruptionScope interruption(&stop_);
    // StatFs is never answered from a cache, and retries until a master responds.
    if (outage_.is_offline() && !IsTransient(cluster_.StatFs().status()) && !stop_.fired()) {
      LOG(INFO) << "the master is responding again";
      outage_.OnMasterResponded();
    }
    ResolveAll();
    VerifyMissingNames();
    ResolveLater(thread);
  });
}

void Reconciler::SaveLater(Executor& thread) {
  thread.PostAfter(kSaveInterval, [this, &thread] {
    local_.Trim();
    absl::Status saved = local_.SavePending();
    saved.Update(local_.SaveNames(/*with_sizes=*/false));
    if (!saved.ok()) {
      LOG_EVERY_N(WARNING, 600) << "cannot save the names for the next outage: " << saved.message();
    }
    SaveLater(thread);
  });
}

void Reconciler::ResolveAll() {
  std::string trouble;
  const std::vector<InodeId> numbers =
      outage_.is_offline() ? std::vector<InodeId>() : local_.PendingNumbers();
  Spool& spool = components_.spool()->spool();
  if (!numbers.empty()) spool.SetResolving(true);
  for (const InodeId number : numbers) {
    if (outage_.is_offline() || stop_.fired()) break;
    const std::optional<PendingPath> entry = local_.FindEntry(number);
    if (!entry || local_.MustWait(*entry)) continue;
    const absl::Status delivered = Deliver(*entry);
    if (delivered.ok() || stop_.fired()) continue;
    const std::shared_ptr<OfflineFile> file = local_.FileOf(number);
    if (IsUndeliverable(delivered) && (file == nullptr || file->target() == nullptr))
      Refuse(*entry, delivered);
    else if (trouble.empty())
      trouble =
          StrCat("not draining for ", entry->path.ToString(), ": ", FromAbsl(delivered.message()));
    if (IsTransient(delivered)) break;  // each of the others would take a timeout too
  }
  if (!numbers.empty()) spool.SetResolving(false);
  absl::MutexLock lock(&mutex_);
  trouble_ = std::move(trouble);
}

void Reconciler::VerifyMissingNames() {
  for (int count = 0; count < kMaxVerifiedPerRound && !outage_.is_offline(); ++count) {
    const std::optional<MissingNames::Name> name = local_.NextUnverifiedName();
    if (!name) return;
    const absl::StatusOr<FileStatus> status = cluster_.Lookup(name->first, name->second);
    local_.OnLookup(name->first, name->second, status);
    if (!status.ok() && !HasReason(status.status(), v1::NO_ENTRY)) return;
  }
}

void Reconciler::OnResolved(InodeId number, InodeId inode) {
  outage_.OnGuess();
  local_.OnResolved(number, inode);
}

absl::Status Reconciler::Deliver(const PendingPath& entry) {
  const std::shared_ptr<OfflineFile> file = local_.FileOf(entry.number);
  if (file == nullptr) {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, ResolvePendingPath(*this, entry));
    OnResolved(entry.number, directory);
    return absl::OkStatus();
  }
  if (file->target() == nullptr) {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePendingPath(*this, entry));
    APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> target, cluster_.OpenInode(inode));
    // If the file was rotated since its lookup, the next round finds the successor.
    if (IsRotatedError(target->CheckAppendable())) {
      APPENDFS_ASSIGN_OR_RETURN(const InodeId now, ResolvePendingPath(*this, entry));
      if (now != inode) return MakeError(v1::STALE_COMMAND, "the file has just been rotated");
    }
    APPENDFS_RETURN_IF_ERROR(target->CheckAppendable());
    // The claim comes last, because a reboot between it and the move makes this host look like a
    // copy of itself.
    APPENDFS_RETURN_IF_ERROR(ClaimRecords(entry, *file));
    APPENDFS_RETURN_IF_ERROR(
        file->Redirect(target, *components_.files().Find(inode)->appender,
                       [&] { local_.journal().SaveOutcome(entry.number, inode); }));
  }
  // The entry must stay pending until the move is durable. Otherwise a crash would leave batches
  // without a path.
  APPENDFS_RETURN_IF_ERROR(AwaitInSpool(*file));
  OnResolved(entry.number, file->target()->inode());
  return absl::OkStatus();
}

// Asks the master which of the file's batches this spool may append. Saves the others, which a copy
// of the spool has claimed first, in refused/.
absl::Status Reconciler::ClaimRecords(const PendingPath& entry, OfflineFile& file) {
  ClientSpool& spool = *components_.spool();
  const Sequence through =
      local_.TakesRecords(entry.number) ? Sequence(UINT64_MAX) : file.appender().NewestSpooled();
  if (!through) return absl::OkStatus();
  const absl::StatusOr<Sequence> taken =
      spool.session().ClaimPath(entry.id, through, components_.Deadline());
  if (HasReason(taken.status(), v1::SESSION_EXPIRED)) spool.OnExpired();
  // No error here says anything about the path, so none may cause its records to be refused.
  if (!taken.ok()) return MakeError(v1::NOT_READY, FromAbsl(taken.status().message()));
  if (!*taken) return absl::OkStatus();

  APPENDFS_RETURN_IF_ERROR(AwaitInSpool(file));
  const Sequence refused = std::min(*taken, file.appender().NewestSpooled());
  const absl::Status why =
      MakeError(v1::NOT_PERMITTED, "another copy of this spool has claimed the same records");
  while (!spool.spool().RefuseThrough(entry.number, refused, why)) {
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (const absl::Status disk = spool.spool().GetContents().error; !disk.ok())
      return MakeError(v1::NOT_READY, FromAbsl(disk.message()));
  }
  return absl::OkStatus();
}

void Reconciler::Refuse(const PendingPath& entry, const absl::Status& why) {
  local_.journal().SaveOutcome(entry.number, InodeId());
  LOG(ERROR) << "cannot use the path " << EscapeControls(entry.path.ToString())
             << " after the outage: " << why.message();
  if (const std::shared_ptr<OfflineFile> file = local_.FileOf(entry.number)) {
    file->Refuse(why);
    components_.spool()->spool().RefuseAll(entry.number, why);
  }
  outage_.OnGuess();
  local_.OnRefused(entry.number);
}

absl::StatusOr<KnownNode> Reconciler::Resolve(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, cluster_.Resolve(path));
  return ToKnownNode(status);
}

absl::StatusOr<KnownNode> Reconciler::Find(InodeId node) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_.RealInode(node));
  return FetchPermissions(components_, inode);
}

absl::StatusOr<KnownNode> Reconciler::Lookup(InodeId parent, const std::string& name) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, cluster_.Lookup(parent, name));
  KnownNode node = ToKnownNode(status);
  local_.UpdateNames([&](KnownNames& names) { names.OnSeen({parent, name, node}); });
  if (node.type == v1::SYMLINK) {
    APPENDFS_ASSIGN_OR_RETURN(node.symlink_target, cluster_.ReadLink(node.inode));
    local_.UpdateNames(
        [&](KnownNames& names) { names.OnSymlinkRead(node.inode, node.symlink_target); });
  }
  return node;
}

absl::StatusOr<KnownNode> Reconciler::Create(InodeId parent, const std::string& name,
                                             const KnownNode& node) {
  APPENDFS_ASSIGN_OR_RETURN(
      const Client::Made made,
      cluster_.MakeNode(parent, name,
                        {.type = node.type, .mode = node.mode, .uid = node.uid, .gid = node.gid}));
  KnownNode created = ToKnownNode(made.status);
  local_.UpdateNames([&](KnownNames& names) { names.OnSeen({parent, name, created}); });
  return created;
}

absl::StatusOr<KnownNode> Reconciler::SetModeAndGroup(const KnownNode& node) {
  APPENDFS_ASSIGN_OR_RETURN(
      const FileStatus status,
      cluster_.SetAttributes(node.inode, {.mode = node.mode, .gid = node.gid}));
  local_.UpdateNames([&](KnownNames& names) { names.OnAttributes(ToKnownNode(status)); });
  return ToKnownNode(status);
}

}  // namespace appendfs
