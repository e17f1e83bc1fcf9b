#include "fuse/ops/outage_guard.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "common/str_cat.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"

namespace appendfs::fuse {
namespace {

absl::Status NotOwnerError(const KnownNode& real) {
  return MakeError(v1::NOT_PERMITTED, StrCat("inode=", real.inode, " belongs to uid ", real.uid));
}

// Implements OfflineAccess::Caller::holds_log. The descriptors of a caller in another PID namespace
// are unknown, so only its user counts.
bool HoldsLog(fuse_req_t request, InodeId node) {
  MountState& state = StateOf(request);
  const fuse_ctx& caller = *fuse_req_ctx(request);
  if (caller.uid == 0 || state.inherited == nullptr) return true;
  std::set<InodeId> files;
  for (const std::shared_ptr<FileHandle>& handle : state.HandlesOf(node)) {
    if (handle->access() == WriteAccess::kNone ||
        state.LogOf(handle->target()) != state.LogOf(node))
      continue;
    if (handle->opener_uid() == caller.uid) return true;
    files.insert({handle->inode(), state.offline->RealInodeOr(handle->inode())});
  }
  if (caller.pid == 0) return false;
  // A service manager opens the log as root. A thread in a writable open holds no exec lock.
  return std::ranges::any_of(files, [&](InodeId file) {
    return HasWritableDescriptor(caller.pid, state.inherited->device(), file.value());
  });
}

}  // namespace

OutageGuard::OutageGuard(fuse_req_t request)
    : request_(request),
      offline_(StateOf(request).offline),
      may_rest_on_guess_(offline_ != nullptr && offline_->MayHaveGuessed()) {}

const UserCredentials& OutageGuard::user() const {
  if (!user_) user_ = CredentialsOf(request_);
  return *user_;
}

OfflineAccess::Caller OutageGuard::caller() const {
  return {fuse_req_ctx(request_)->uid, [this] { return user(); },
          [this](InodeId node, uint32_t wanted) { return CheckAccess(node, wanted); },
          [this](InodeId node) { return HoldsLog(request_, node); }};
}

void OutageGuard::LimitWait() const {
  if (offline_ == nullptr) return;
  auto fail = [call = std::weak_ptr(CallScope::Current())] {
    if (const std::shared_ptr<Call> waiting = call.lock())
      waiting->interruption.Fire(WithErrnoOf(
          v1::INPUT_OUTPUT, MakeError(v1::INTERRUPTED, "the cluster is not responding")));
  };
  const Duration left = kMaxLockedWait - offline_->OutageAge();
  if (left <= Duration::zero()) return fail();
  StateOf(request_).call_timers->PostAfter(left, std::move(fail));
}

void OutageGuard::LimitWaitOfRotation() const {
  if (!StateOf(request_).options.has_own_timeout) LimitWait();
}

absl::Status OutageGuard::Require(InodeId node, const KnownNode& real, uint32_t wanted) const {
  if (MayAccess(user(), real, wanted)) return absl::OkStatus();
  // Only the kernel knows the groups of a caller in another PID namespace. Unless it has just seen
  // an invented mode, its verdict on them stands.
  UserCredentials member = user();
  member.groups.push_back(real.gid);
  if (fuse_req_ctx(request_)->pid == 0 && !(may_rest_on_guess_ && IsProvisional(node)) &&
      MayAccess(member, real, wanted))
    return absl::OkStatus();
  return MakeError(v1::ACCESS_DENIED, StrCat("inode=", real.inode, ": permission denied"));
}

absl::Status OutageGuard::CheckAccess(InodeId node, uint32_t wanted) const {
  if (!may_rest_on_guess_) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode real, offline_->FindReal(node));
  return Require(node, real, wanted);
}

absl::Status OutageGuard::CheckLateRead(InodeId node) const {
  if (offline_ == nullptr) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode real, offline_->FindReal(node));
  // The owner may have changed the mode since the open.
  return real.uid == user().uid ? absl::OkStatus() : Require(node, real, kMayRead);
}

absl::Status OutageGuard::CheckLateRead(FileHandle& handle) const {
  if (!handle.is_read_unchecked()) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(CheckLateRead(handle.target()));
  handle.OnReadChecked();
  return absl::OkStatus();
}

absl::Status OutageGuard::CheckRemove(InodeId parent, std::string_view name) const {
  if (!may_rest_on_guess_) return absl::OkStatus();
  const absl::StatusOr<KnownNode> entry = offline_->FindReal(parent, name);
  if (!entry.ok() && !HasReason(entry.status(), v1::NO_ENTRY)) return entry.status();
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode directory, offline_->FindReal(parent));
  APPENDFS_RETURN_IF_ERROR(Require(parent, directory, kMayWrite | kMaySearch));
  if (entry.ok() && IsProtectedBySticky(user(), directory, *entry)) return NotOwnerError(*entry);
  return absl::OkStatus();
}

absl::Status OutageGuard::CheckRename(InodeId parent, std::string_view name, InodeId new_parent,
                                      std::string_view new_name, bool exchange) const {
  APPENDFS_RETURN_IF_ERROR(CheckRemove(parent, name));
  APPENDFS_RETURN_IF_ERROR(CheckRemove(new_parent, new_name));
  if (!may_rest_on_guess_ || parent == new_parent) return absl::OkStatus();
  // A directory that gets another parent must be writable itself.
  const auto check_moved = [this](InodeId from, std::string_view entry) {
    const absl::StatusOr<KnownNode> moved = offline_->FindReal(from, entry);
    if (!moved.ok())
      return HasReason(moved.status(), v1::NO_ENTRY) ? absl::OkStatus() : moved.status();
    return moved->type == v1::DIRECTORY ? Require(moved->inode, *moved, kMayWrite)
                                        : absl::OkStatus();
  };
  if (exchange) APPENDFS_RETURN_IF_ERROR(check_moved(new_parent, new_name));
  return check_moved(parent, name);
}

// The rule of fs.protected_hardlinks, which distributions turn on.
absl::Status OutageGuard::CheckLink(InodeId node) const {
  if (!may_rest_on_guess_) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode real, offline_->FindReal(node));
  if (ActsAsOwner(user(), real) || Require(node, real, kMayRead | kMayWrite).ok())
    return absl::OkStatus();
  return NotOwnerError(real);
}

absl::Status OutageGuard::CheckChange(InodeId node, const AttributeChange& change) const {
  // For a call on a descriptor, the kernel uses the last owner that it has seen, however old.
  if (offline_ == nullptr ||
      !(may_rest_on_guess_ || IsProvisional(node) || offline_->RedirectOf(node)))
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode real, offline_->FindReal(node));
  return RequireChange(node, real, change);
}

absl::Status OutageGuard::RequireChange(InodeId node, const KnownNode& real,
                                        const AttributeChange& change) const {
  if (!MayChangeOwner(user(), real, change.uid, change.gid)) return NotOwnerError(real);
  if (ActsAsOwner(user(), real) || change.uid || change.gid) return absl::OkStatus();
  // The kernel clears the set-id bits for any writer.
  const bool changes_mode = change.mode && *change.mode != real.mode;
  if (change.atime_ns || change.mtime_ns ||
      (changes_mode && *change.mode != ModeAfterWrite(real.mode)))
    return NotOwnerError(real);
  return Require(node, real, kMayWrite);
}

absl::Status OutageGuard::CheckXattrChange(InodeId node) const {
  if (!may_rest_on_guess_) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const KnownNode real, offline_->FindReal(node));
  if (real.type == v1::DIRECTORY && (real.mode & kSticky) != 0 && !ActsAsOwner(user(), real))
    return NotOwnerError(real);
  return Require(node, real, kMayWrite);
}

InodeId MeantNode(fuse_req_t request, fuse_ino_t kernel_id, const fuse_file_info* info) {
  MountState& state = StateOf(request);
  InodeId node = state.inodes.ToId(kernel_id);
  const InodeId redirect = state.offline == nullptr ? InodeId() : state.offline->RedirectOf(node);
  if (redirect && (info == nullptr || !FileOf(request, info)->is_through_log())) {
    if (info != nullptr)
      node = FileOf(request, info)->target();
    else if (CurrentCaller().descriptor() == Caller::Descriptor::kWritable)
      node = redirect;
  }
  if (kernel_id != InodeMap::kRootNode) state.inodes.Adopt(node);
  return node;
}

absl::StatusOr<InodeId> MeantInode(fuse_req_t request, InodeId node) {
  MountState& state = StateOf(request);
  if (!state.inodes.FindLogNode(node)) return InodeOfNode(node);
  const absl::StatusOr<FileStatus> current = state.StatLog(node);
  if (HasReason(current.status(), v1::NO_ENTRY)) return node;
  APPENDFS_RETURN_IF_ERROR(current.status());
  return current->inode;
}

absl::StatusOr<InodeId> InodeToChange(fuse_req_t request, InodeId node) {
  MountState& state = StateOf(request);
  if (const std::optional<InodeMap::LogNode> log_node = state.inodes.FindLogNode(node)) {
    const Caller::Descriptor descriptor = CurrentCaller().descriptor();
    if (descriptor == Caller::Descriptor::kReadOnly) return node;
    // Only the kernel's retry can tell the rotated name from a bind mount.
    if (log_node->has_name && descriptor == Caller::Descriptor::kNone) {
      state.inodes.SetHasName(node, false);
      return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " has a new node"));
    }
  }
  return MeantInode(request, node);
}

}  // namespace appendfs::fuse
