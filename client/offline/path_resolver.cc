#include "client/offline/path_resolver.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "client/meta/path.h"
#include "client/spool/provisional_inode.h"
#include "common/guest_mode.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The owner always passes, as it could change the mode. It may even have done so during the outage,
// after it had opened the file, and the file is then created with that mode.
absl::Status CheckPermission(const UserCredentials& user, const KnownNode& node, uint32_t wanted) {
  if (user.uid == node.uid || MayAccess(user, node, wanted)) return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED, StrCat("the permissions of inode ", node.inode,
                                             " deny access to uid ", user.uid));
}

// Returns the attributes with which the entry's user makes a missing step. A step that the host has
// made keeps what the kernel allowed at the time. Any other is a replacement for a removed one.
KnownNode NodeToCreate(const PendingPath& entry, const OfflinePath::Step& step, v1::FileType type) {
  const UserCredentials& user = entry.user;
  const bool is_own = entry.is_new() && step.inode == entry.node;
  // Another user has made this step, and was refused. That user must gain nothing from this entry.
  if (!is_own && IsProvisional(step.inode) && step.uid != user.uid)
    return {.type = type,
            .mode = type == v1::DIRECTORY ? 0755u : 0600u,
            .uid = user.uid,
            .gid = user.gid};
  const bool keeps_owner = is_own || user.Has(UserCredentials::kChown);
  // A remembered setuid or setgid bit must not pass to a file with another owner.
  return {.type = type,
          .mode = step.mode & (type == v1::DIRECTORY ? 07777 : 0777),
          .uid = keeps_owner ? step.uid : user.uid,
          .gid = keeps_owner || user.IsInGroup(step.gid) ? step.gid : user.gid};
}

// Returns true if a new entry no longer has what it has inherited from its remembered directory.
bool IsChangedSinceMade(const PendingPath& entry) {
  const std::vector<OfflinePath::Step>& steps = entry.path.steps;
  if (steps.size() < 2) return steps.back().gid != entry.user.gid;
  const OfflinePath::Step &parent = steps[steps.size() - 2], &own = steps.back();
  if ((parent.mode & kSetGid) == 0) return own.gid != entry.user.gid;
  return own.gid != parent.gid || (entry.type == v1::DIRECTORY && (own.mode & kSetGid) == 0);
}

absl::StatusOr<KnownNode> LookupOrCreate(ResolverNamespace& cluster, const PendingPath& entry,
                                         const KnownNode& parent, const OfflinePath::Step& step,
                                         v1::FileType type) {
  APPENDFS_RETURN_IF_ERROR(CheckPermission(entry.user, parent, kMaySearch));
  absl::StatusOr<KnownNode> node = cluster.Lookup(parent.inode, step.name);
  if (!HasReason(node.status(), v1::NO_ENTRY)) return node;
  APPENDFS_RETURN_IF_ERROR(CheckPermission(entry.user, parent, kMayWrite | kMaySearch));
  KnownNode wanted = NodeToCreate(entry, step, type);
  // A guest remembers 0666 for its owner's files, and never sees the real bits of group and others.
  if (const std::optional<GuestOwner> owner = cluster.guest_owner();
      owner && step.uid == owner->uid && !IsProvisional(step.inode))
    wanted.mode &= kOwnersBits;
  node = cluster.Create(parent.inode, step.name, wanted);
  // A set-group-ID directory overrules the request, but not a later chown or chmod.
  if (node.ok() && entry.is_new() && step.inode == entry.node && IsChangedSinceMade(entry) &&
      (node->gid != wanted.gid || node->mode != wanted.mode))
    return cluster.SetAttributes(node->inode, {.mode = wanted.mode, .gid = wanted.gid});
  // Other hosts come back from the same outage, and create the same names.
  if (HasReason(node.status(), v1::ENTRY_EXISTS)) return cluster.Lookup(parent.inode, step.name);
  return node;
}

// Gives `node` what chmod and chown have set for `step` during the outage.
absl::StatusOr<KnownNode> ApplyChanges(ResolverNamespace& cluster, const PendingPath& entry,
                                       const OfflinePath::Step& step, const KnownNode& node) {
  AttributeChange change;
  if ((step.changed & OfflinePath::kChangedUid) != 0 && step.uid != node.uid) change.uid = step.uid;
  if ((step.changed & OfflinePath::kChangedGid) != 0 && step.gid != node.gid) change.gid = step.gid;
  uint32_t mode = (node.mode & ~step.changed) | (step.mode & step.changed);
  // As in chown(2), a file's set-ID bits do not pass to another owner.
  if (node.type == v1::REGULAR && (change.uid || change.gid)) mode &= ~(kSetUid | kSetGid);
  if (mode != node.mode) change.mode = mode;
  if (!change.mode && !change.uid && !change.gid) return node;
  // The kernel has checked the calls against the assumed owner. Only a guest assumes the real one.
  // Otherwise they came from the user who made the step, or from root, and get that user's rights.
  const std::optional<GuestOwner> owner = cluster.guest_owner();
  const bool is_allowed = owner ? node.uid == owner->uid
                                : entry.is_new() && step.inode == entry.node &&
                                      ActsAsOwner(entry.user, node) &&
                                      MayChangeOwner(entry.user, node, change.uid, change.gid);
  if (is_allowed) return cluster.SetAttributes(node.inode, change);
  return MakeError(
      v1::NOT_PERMITTED,
      StrCat("'", step.name, "' already exists and belongs to uid ", node.uid,
             ", so the chmod or chown of the outage cannot be applied; repeat it as root"));
}

absl::Status CheckResolvedNode(const PendingPath& entry, const KnownNode& node) {
  if (node.type != entry.type)
    return entry.type == v1::DIRECTORY ? MakeError(v1::NOT_DIRECTORY, "it is not a directory")
                                       : MakeError(v1::NOT_PERMITTED, "it is not a regular file");
  // Root may have given the new file to another user while its creator had it open.
  const OfflinePath::Step& last = entry.path.steps.back();
  if (node.type == v1::DIRECTORY || (entry.is_new() && last.uid != entry.user.uid &&
                                     node.uid == last.uid && node.mode == last.mode))
    return absl::OkStatus();
  return CheckPermission(entry.user, node, kMayWrite);
}

// Returns the step at which the entry's user must have started, or nullopt for the base.
std::optional<size_t> FirstReachedStep(const PendingPath& entry, const KnownNode& base) {
  const std::vector<OfflinePath::Step>& steps = entry.path.steps;
  for (size_t at = steps.size() - (entry.is_new() ? 1 : 0); at-- > 0;)
    if (steps[at].inode && !(at == 0 ? MayAccess(entry.user, base, kMaySearch)
                                     : MayAccess(entry.user, steps[at - 1], kMaySearch)))
      return at;
  return std::nullopt;
}

// Walks a pending path, and creates the components that are missing.
class CreatingWalker final : public PathWalker<KnownNode> {
 public:
  CreatingWalker(ResolverNamespace& cluster, const PendingPath& entry)
      : cluster_(cluster), entry_(entry), steps_left_(entry.path.steps.size()) {}

  // Walks the steps from `first` on.
  absl::StatusOr<KnownNode> Resolve(KnownNode start, size_t first) {
    std::deque<std::string> names;
    for (size_t at = first; at < entry_.path.steps.size(); ++at)
      names.push_back(entry_.path.steps[at].name);
    APPENDFS_RETURN_IF_ERROR(WalkFrom(std::move(start), std::move(names), /*follow_last=*/true));
    return steps().back().node;
  }

 private:
  v1::FileType TypeOf(const KnownNode& node) const override { return node.type; }
  // The components of a symlink's target get the owner of the step that it replaces, and the last
  // one also gets its mode.
  absl::StatusOr<KnownNode> Lookup(const KnownNode& directory, const std::string& name,
                                   size_t left) override {
    steps_left_ = std::min(steps_left_, left);
    const OfflinePath::Step& step = entry_.path.steps[entry_.path.steps.size() - 1 - steps_left_];
    const v1::FileType type = left == 0 ? entry_.type : v1::DIRECTORY;
    APPENDFS_ASSIGN_OR_RETURN(
        KnownNode node,
        LookupOrCreate(
            cluster_, entry_, directory,
            {name, left == steps_left_ ? step.mode : 0755, step.uid, step.gid, step.inode}, type));
    if (left == steps_left_ && node.type == type) return ApplyChanges(cluster_, entry_, step, node);
    // As with fs.protected_symlinks, which distributions turn on.
    constexpr uint32_t kShared = kSticky | kMayWrite;
    if (node.type == v1::SYMLINK && (directory.mode & kShared) == kShared &&
        node.uid != entry_.user.uid && node.uid != directory.uid)
      return MakeError(v1::NOT_PERMITTED,
                       "a symlink in a sticky directory belongs to another user");
    return node;
  }
  absl::StatusOr<std::string> ReadSymlink(const KnownNode& symlink) override {
    // The type of the entry, not a trailing slash, decides what is created.
    const std::string& target = symlink.symlink_target;
    return target.substr(0, std::max<size_t>(target.find_last_not_of('/') + 1, 1));
  }
  absl::Status CheckLeavingRoot() const override {
    return MakeError(v1::NOT_PERMITTED, "a symlink in the path is absolute or leaves the mount");
  }
  absl::Status NotDirectoryError(const std::string&) const override {
    return MakeError(v1::NOT_DIRECTORY, "a component of the path is not a directory");
  }
  absl::Status SymlinkLoopError() const override { return TooManySymlinks(entry_.path.ToString()); }

  ResolverNamespace& cluster_;
  const PendingPath& entry_;
  size_t steps_left_;  // the steps of the pending path after the current one
};

}  // namespace

absl::StatusOr<InodeId> ResolvePendingPath(ResolverNamespace& cluster, const PendingPath& entry) {
  absl::StatusOr<KnownNode> base = cluster.Resolve(entry.path.base);
  if (HasReason(base.status(), v1::NO_ENTRY))
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat("the mounted directory ", entry.path.base, " no longer exists"));
  APPENDFS_RETURN_IF_ERROR(base.status());
  const std::optional<size_t> start = FirstReachedStep(entry, *base);
  if (start) base = cluster.Find(entry.path.steps[*start].inode);
  if (HasReason(base.status(), v1::NO_ENTRY))
    return MakeError(v1::NOT_DIRECTORY, "the directory in which the program worked is gone");
  APPENDFS_RETURN_IF_ERROR(base.status());
  APPENDFS_ASSIGN_OR_RETURN(
      const KnownNode node,
      CreatingWalker(cluster, entry).Resolve(*std::move(base), start ? *start + 1 : 0));
  APPENDFS_RETURN_IF_ERROR(CheckResolvedNode(entry, node));
  return node.inode;
}

bool IsUndeliverable(const absl::Status& error) {
  switch (ReasonOf(error)) {
    case v1::NOT_PERMITTED:
    case v1::NOT_DIRECTORY:
    case v1::IS_DIRECTORY:
    case v1::NAME_TOO_LONG:
    case v1::SYMLINK_LOOP:
    case v1::TOO_MANY_LINKS:
    case v1::INVALID: return true;
    default: return false;
  }
}

}  // namespace appendfs
