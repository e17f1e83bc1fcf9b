#include "fuse/ops/writers_size.h"

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "common/interruption.h"
#include "common/str_cat.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"

namespace appendfs::fuse {
namespace {

// Enough for the failover of a primary. In a longer outage, readers of older data must proceed.
constexpr Duration kMaxPredictionWait = std::chrono::seconds(10);
constexpr Duration kPredictionPollInterval = std::chrono::milliseconds(50);

}  // namespace

WritersSize::WritersSize(fuse_req_t request, InodeId node, const fuse_file_info* info)
    : request_(request),
      state_(StateOf(request)),
      node_(node),
      seeker_(info == nullptr ? nullptr : FileOf(request, info)) {}

// A writer keeps its descriptor through a rotation, so its handle can be of another node.
WritersSize::Usage WritersSize::FindUsage() const {
  const pid_t process = ProcessOf(fuse_req_ctx(request_)->pid);
  const InodeId log = state_.LogOf(node_);
  const auto is_held = [this](const FileLock& lock) { return state_.client.locks().HasAny(lock); };
  Usage usage;
  state_.files.ForEach([&](const FileHandle& handle) {
    const bool is_of_log = state_.LogOf(handle) == log;
    const bool is_own = &handle == seeker_.get() || (process != 0 && handle.opener() == process);
    usage.has_writer |= is_of_log && handle.is_append_only();
    usage.is_writer |= is_of_log && handle.is_append_only() && is_own;
    usage.has_reader |= handle.node() == node_ && !handle.is_append_only();
    usage.has_other_writer |=
        handle.node() == node_ && !handle.is_append_only() && handle.access() != WriteAccess::kNone;
    usage.is_cached |= handle.node() == node_ && handle.cached_size();
    usage.is_locked |= is_of_log && std::ranges::any_of(handle.TrackedLocks(), is_held);
  });
  return usage;
}

std::optional<FileStatus> WritersSize::StatFromLeases() const {
  // Without a lease on the length, the request would only add to the wait.
  if (state_.client.AllButSize(node_)) return std::nullopt;
  // Without a fallback, the call would wait through an outage if the file's name is not remembered.
  std::optional<FileStatus> fallback = state_.inodes.LastStatus(node_);
  if (!fallback) return std::nullopt;
  fallback->growing = false;
  const absl::StatusOr<FileStatus> status = state_.offline->StatOr(node_, fallback);
  if (!status.ok() || !status->growing || status->rotated) return std::nullopt;
  return *status;
}

bool WritersSize::ReplyWithoutWaiting() const {
  OfflineAccess* const offline = state_.offline;
  if (offline == nullptr || IsSealedNode(node_)) return false;
  const InodeId log = state_.LogOf(node_);
  if (!offline->FindPendingBytes(log).begin || !state_.inodes.Knows(node_) ||
      state_.inodes.FindLogNode(node_) || offline->RedirectOf(node_))
    return false;
  if (const Usage usage = FindUsage(); !usage.is_writer || usage.has_reader || usage.is_locked) {
    if (seeker_ != nullptr || !IsInAppendOnlyOpen(fuse_req_ctx(request_)->pid)) return false;
    const std::optional<FileStatus> status = StatFromLeases();
    if (status) ReplyAttributes(request_, *status);  // an open needs only the permissions
    return status.has_value();
  }
  const std::optional<FileStatus> status = StatFromLeases();
  if (!status) return false;
  const PendingBytes pending = offline->FindPendingBytes(log);
  // Bytes beyond the last acknowledgement may be another host's, or the pending ones themselves.
  if (!pending.begin || pending.file_begin != status->log_offset || status->size > *pending.begin)
    return false;
  offline->OnSizeReported(node_, status->size);
  if (!state_.inodes.RaisePredictedSize(node_, *pending.begin + pending.bytes)) return false;
  Reply(*status);
  return true;
}

bool WritersSize::ReplyIfBelowPrediction(const FileStatus& status) const {
  if (state_.offline == nullptr) return false;
  const uint64_t predicted = state_.inodes.PredictedSize(node_);
  if (status.size >= predicted || (status.rotated && !state_.inodes.HasWriter(node_))) return false;
  if (!status.rotated && !status.doubtful_size &&
      state_.offline->FindPendingBytes(state_.LogOf(node_)).bytes == 0) {
    // The records have either arrived since `status` was fetched, or were refused. In that case the
    // larger size would add zeros to other programs' copies.
    const absl::StatusOr<FileStatus> newer = state_.Stat(node_);
    if (newer.ok() && !newer->rotated && !newer->doubtful_size && newer->size < predicted) {
      state_.inodes.ForgetPredictedSize(node_, predicted);
      return false;
    }
    if (newer.ok()) state_.inodes.Observe(*newer);
  }
  const Usage usage = FindUsage();
  if (!usage.has_writer || usage.is_cached) return false;
  if (seeker_ != nullptr && seeker_->access() == WriteAccess::kNone) {
    if (state_.inodes.LargestSize(node_) >= predicted) return false;
    // A copy of the file's last page fails in the same ways.
    fuse_reply_err(request_, status.rotated ? ESTALE : EIO);
    return true;
  }
  if (seeker_ != nullptr && !seeker_->is_append_only()) return false;
  const pid_t caller = fuse_req_ctx(request_)->pid;
  // A forked worker has not opened its descriptor, but gets the larger size from SEEK_END.
  if (!usage.is_writer && (usage.has_other_writer || !UsesWritableDescriptor(caller))) return false;
  if (usage.has_reader && UsesReadOnlyDescriptor(caller)) return false;
  Reply(status);
  return true;
}

void WritersSize::Reply(const FileStatus& status) const {
  const FileStatus reported = state_.inodes.ObserveForWriter(status);
  if (seeker_ != nullptr) seeker_->OnEndReported(reported.size);
  struct stat attributes = ToStat(reported);
  attributes.st_ino = state_.offline->RealInodeOr(node_).value();
  fuse_reply_attr(request_, &attributes, 0);
}

absl::Status AwaitPredictedSize(fuse_req_t request, InodeId node) {
  MountState& state = StateOf(request);
  if (state.offline == nullptr) return absl::OkStatus();
  const Duration deadline = state.clock.Monotonic() + kMaxPredictionWait;
  while (state.inodes.LargestSize(node) < state.inodes.PredictedSize(node)) {
    const bool has_pending = state.offline->FindPendingBytes(state.LogOf(node)).bytes > 0;
    const absl::StatusOr<FileStatus> status = state.Stat(node);
    if (!status.ok() || status->size >= state.inodes.PredictedSize(node)) break;
    if (status->rotated) {
      if (!state.inodes.HasWriter(node) || state.pins.IsRetrying(fuse_req_ctx(request)->pid)) break;
      state.inodes.SetHasName(node, false);
      return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " has a new node"));
    }
    const bool is_refused = !has_pending && !status->doubtful_size;
    if (state.clock.Monotonic() >= deadline) state.inodes.SetPredictionOverdue(node);
    if (is_refused || state.inodes.IsPredictionOverdue(node) ||
        !SleepUnlessInterrupted(kPredictionPollInterval))
      break;
  }
  return absl::OkStatus();
}

}  // namespace appendfs::fuse
