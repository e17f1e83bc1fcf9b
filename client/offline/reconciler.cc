#include "client/offline/reconciler.h"

#include <glog/logging.h>

#include <functional>
#include <utility>

#include "client/offline/root_move.h"
#include "client/spool/run_in_parallel.h"
#include "common/escape.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kResolveInterval = std::chrono::milliseconds(200);
constexpr Duration kIdleResolveInterval = std::chrono::seconds(1);
constexpr Duration kSaveInterval = std::chrono::seconds(1);
constexpr int kMaxVerifiedPerRound = 200;
constexpr Duration kRefreshInterval = std::chrono::seconds(5);

}  // namespace

Reconciler::Reconciler(Client& cluster, ClientComponents& components, OfflineNamespace& local,
                       OutageDetector& outage)
    : cluster_(cluster),
      components_(components),
      local_(local),
      outage_(outage),
      mover_(*this, local, components.spool()->spool(), components.appender_registry()),
      resolving_(MakeThreadExecutor("afs-reconcile")),
      saving_(MakeThreadExecutor("afs-names")) {
  components_.spool()->spool().KeepReserve();
  // A successor must not wait for the cluster, and neither must a mount that starts in an outage.
  if (!outage_.is_offline() && !local_.journal().is_successor())
    FollowRoot(/*is_mounted=*/false).IgnoreError();
  if (const InodeId root = local_.KnownRoot(); root && root != cluster_.root()) outage_.Hold();
  components_.session().SetRootFollower(std::bind_front(&Reconciler::MayFollowRoot, this));
  ResolveLater(*resolving_);
  SaveLater(*saving_);
}

Reconciler::~Reconciler() {
  components_.session().SetRootFollower(nullptr);
  stop_.Fire(MakeError(v1::INTERRUPTED, "the client was closed"));
  resolving_.reset();
  saving_.reset();
  // A failure here loses no record: the next client resolves the same paths again.
  local_.ForgetResolved();
  local_.OnStored(components_.stored_ends().Take());
  local_.SavePending().IgnoreError();
  local_.SaveNames(/*with_sizes=*/true).IgnoreError();
}

std::string Reconciler::trouble() const {
  absl::MutexLock lock(&mutex_);
  return trouble_;
}

// The records of logs that are open in the old root go to refused/, so a mere join with another
// token must not move a running mount. A retired host's name may have gone to another host.
bool Reconciler::MayFollowRoot(const std::string& root_path) {
  const bool follows = local_.KnownRoot() && !root_path.empty() &&
                       (root_path == cluster_.root_path() || components_.identity().was_retired());
  if (follows) outage_.Hold();
  return follows;
}

absl::Status Reconciler::FollowRoot(bool is_mounted) {
  const InodeId old_root = local_.KnownRoot();
  if (!old_root || old_root == cluster_.root()) return absl::OkStatus();
  std::vector<KnownName> used;
  local_.UpdateNames(
      [&](KnownNames& names) { used.assign(names.used().begin(), names.used().end()); });
  APPENDFS_ASSIGN_OR_RETURN(const RootMove move,
                            RebuildDirectories(cluster_, guest_owner(), old_root, used));
  LOG(WARNING) << "this host has a new directory, " << EscapeControls(cluster_.root_path())
               << ": restart the services that have kept a log of the old one open";
  local_.OnRootMoved(move, is_mounted);
  components_.spool()->session().SetRoot(move.root.inode);
  components_.spool()->OnExpired();
  outage_.Release();
  return absl::OkStatus();
}

// These take the executor as an argument, because the last run may overlap the reset of its member.
void Reconciler::ResolveLater(Executor& thread) {
  const bool has_work = outage_.HasGuessedLately() || local_.has_pending() || !to_refresh_.empty();
  const bool is_busy = has_work && trouble().empty();
  thread.PostAfter(is_busy ? kResolveInterval : kIdleResolveInterval, [this, &thread] {
    const InterruptionScope interruption(&stop_);
    const absl::Status moved = FollowRoot(/*is_mounted=*/true);
    // StatFs is never answered from a cache, and retries until a master responds.
    if (moved.ok() && outage_.is_offline() && !IsTransient(cluster_.StatFs().status()) &&
        !stop_.fired()) {
      LOG(INFO) << "the master is responding again";
      outage_.OnMasterResponded();
    }
    std::string trouble = mover_.ResolveAll();
    if (!moved.ok() && !IsTransient(moved))
      trouble = StrCat("cannot prepare this host's new directory: ", moved.message());
    {
      absl::MutexLock lock(&mutex_);
      trouble_ = std::move(trouble);
    }
    VerifyMissingNames();
    RefreshNames();
    ResolveLater(thread);
  });
}

void Reconciler::SaveLater(Executor& thread) {
  thread.PostAfter(kSaveInterval, [this, &thread] {
    local_.Trim();
    local_.OnStored(components_.stored_ends().Take());
    absl::Status saved = local_.SavePending();
    saved.Update(local_.SaveNames(/*with_sizes=*/false));
    if (!saved.ok()) {
      LOG_EVERY_N(WARNING, 600) << "cannot save the names for the next outage: " << saved.message();
    }
    SaveLater(thread);
  });
}

// During an outage, an open of a log that is already open shares its queue and is not checked
// again. A service never looks its log up, so the name and the mode could be arbitrarily old.
void Reconciler::RefreshNames() {
  if (outage_.is_offline() || local_.has_pending()) return;
  if (const Duration now = components_.clock().Monotonic();
      to_refresh_.empty() && now >= next_refresh_) {
    next_refresh_ = now + kRefreshInterval;
    to_refresh_ = local_.NamesToRefresh();
  }
  for (int count = 0; count < kMaxVerifiedPerRound && !to_refresh_.empty(); ++count) {
    const KnownName& known = to_refresh_.back();
    const auto remembered = [&known](const KnownNames& names) {
      const KnownNode* const node = names.Find(known.parent, known.name);
      return node == nullptr ? InodeId() : node->inode;
    };
    InodeId before;
    local_.UpdateNames([&](KnownNames& names) { before = remembered(names); });
    const auto status = outage_.Try([&] { return cluster_.Lookup(known.parent, known.name); });
    if (!status || stop_.fired()) return;
    local_.UpdateNames([&](KnownNames& names) {
      if (remembered(names) != before) return;  // a program's request has brought a newer answer
      if (status->ok()) names.OnSeen({known.parent, known.name, ToKnownNode(**status)});
      if (HasReason(status->status(), v1::NO_ENTRY)) names.OnMissing(known.parent, known.name);
    });
    to_refresh_.pop_back();
  }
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

void Reconciler::RunAll(size_t count, absl::FunctionRef<void(size_t)> task) {
  RunInParallel(count, [&](size_t i) {
    const InterruptionScope interruption(&stop_);
    task(i);
  });
}

absl::StatusOr<Reconciler::Opened> Reconciler::Open(InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, cluster_.OpenInode(inode));
  return Opened{file, components_.files().Find(inode)->appender};
}

absl::StatusOr<Sequence> Reconciler::Claim(const PendingPath& entry, Sequence through) {
  ClientSpool& spool = *components_.spool();
  absl::StatusOr<Sequence> taken =
      spool.session().ClaimPath(entry.id, through, components_.Deadline());
  if (HasReason(taken.status(), v1::SESSION_EXPIRED)) spool.OnExpired();
  return taken;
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

absl::StatusOr<KnownNode> Reconciler::SetAttributes(InodeId inode, const AttributeChange& change) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, cluster_.SetAttributes(inode, change));
  local_.UpdateNames([&](KnownNames& names) { names.OnAttributes(ToKnownNode(status)); });
  return ToKnownNode(status);
}

}  // namespace appendfs
