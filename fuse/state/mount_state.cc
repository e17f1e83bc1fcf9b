#include "fuse/state/mount_state.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "client/offline/deferred_file.h"
#include "client/spool/provisional_inode.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kSpoolPollInterval = std::chrono::seconds(1);
constexpr Duration kRootWait = std::chrono::seconds(1);
constexpr Duration kBriefRootWait = std::chrono::milliseconds(50);
constexpr Duration kBriefRootWaitsFor = std::chrono::seconds(5);

}  // namespace

SpoolMonitor::SpoolMonitor(Client& client, bool enabled)
    : client_(client),
      active_(enabled && client.Spool().active()),
      executor_(enabled ? MakeThreadExecutor("spool-watch") : nullptr) {
  if (executor_) executor_->Post([this] { Poll(); });
}

void SpoolMonitor::Poll() {
  const SpoolReport now = client_.Spool();
  active_.store(now.active(), std::memory_order_relaxed);
  for (const SpoolLogger::Line& line : logger_.OnReport(now)) {
    if (line.is_warning)
      LOG(WARNING) << line.text;
    else
      LOG(INFO) << line.text;
  }
  executor_->PostAfter(kSpoolPollInterval, [this] { Poll(); });
}

RootStatus::RootStatus(RestartJournal* journal) : journal_(journal) {
  const auto saved = journal ? journal->records.Get({RecordKind::kRootStatus}) : std::nullopt;
  if (!saved) return;
  const auto small = [&saved](size_t at) { return static_cast<uint32_t>(saved->number(at)); };
  const uint64_t time = saved->number(6);
  last_ = {InodeId(saved->number(0)), v1::DIRECTORY, small(1), small(2), small(3), small(4),
           saved->number(5),          time,          time,     time};
}

void RootStatus::Set(const FileStatus& status) {
  absl::MutexLock lock(&mutex_);
  if (journal_ != nullptr && (!last_ || last_->ctime_ns != status.ctime_ns))
    journal_->records.Put({RecordKind::kRootStatus},
                          {status.inode.value(), status.mode, status.nlink, status.uid, status.gid,
                           status.size, status.mtime_ns});
  last_ = status;
}

Duration RootStatus::MaxWait(Duration now) const {
  absl::MutexLock lock(&mutex_);
  return now < brief_until_ ? kBriefRootWait : kRootWait;
}

std::optional<FileStatus> RootStatus::Fallback(Duration now) {
  absl::MutexLock lock(&mutex_);
  if (now >= brief_until_) brief_until_ = now + kBriefRootWaitsFor;
  std::optional<FileStatus> status = last_;
  if (status) status->doubtful_size = true;  // keeps the kernel from caching it
  return status;
}

std::unique_ptr<LocalLocks> MountState::MakeLocalLocks() const {
  // Programs may still hold locks that an earlier daemon has got from the master.
  const bool has_used_master = journal != nullptr && journal->locks.last_call() != 0;
  if (!options.local_lock && (client.root_path().empty() || has_used_master)) return nullptr;
  return std::make_unique<LocalLocks>([this](InodeId number) { return offline->LogOf(number); },
                                      journal == nullptr ? nullptr : &journal->locks);
}

bool MountState::IsBlocked(pid_t thread) const {
  const Duration begun_before = calls->Now() - std::chrono::seconds(1);
  return std::ranges::any_of(calls->InFlight(), [&](const std::shared_ptr<Call>& call) {
    return call->caller == thread && call->begun < begun_before;
  });
}

FileStatus MountState::ObserveKnown(const FileStatus& status) {
  FileStatus reported = inodes.Observe(status);
  if (offline != nullptr && reported.type == v1::REGULAR && !reported.rotated)
    reported.doubtful_size |=
        offline->FindPendingBytes(status.inode, LogOf(status.inode)).bytes > 0;
  const std::shared_ptr<File> file = inodes.OpenFile(reported.inode);
  if (file == nullptr || reported.rotated) return reported;
  if (file->queued_bytes() == 0 && !(status.growing && inodes.HasInheritedSize(status.inode)))
    return reported;
  reported.size = std::max(reported.size, inodes.KernelSize(reported.inode));
  reported.doubtful_size = true;
  return reported;
}

absl::Status MountState::AwaitOwnRecords(InodeId node, File* file) {
  // A size lacks spooled records, and a wait for the spool moves them there within 50 ms. So a slow
  // cluster first gets the time that any append has.
  if (logs != nullptr && !options.spool.empty()) {
    const InodeId number = file != nullptr && offline != nullptr ? offline->NumberOf(*file) : node;
    const InodeId log = file != nullptr && !IsProvisional(number) ? file->log() : LogOf(number);
    APPENDFS_ASSIGN_OR_RETURN(const bool is_delivered, logs->AwaitDelivery(log));
    if (is_delivered && !IsProvisional(log)) return absl::OkStatus();
  }
  return file == nullptr ? absl::OkStatus() : WaitForQueue(*file, DurabilityLevel::kInSpool);
}

absl::StatusOr<FileStatus> MountState::Stat(InodeId node) {
  const InodeId inode = InodeOfNode(node);
  const bool was_log_node = inodes.FindLogNode(node).has_value();
  // No queued record can reach a rotated file.
  const bool is_rotated = node != inode || was_log_node;
  const std::shared_ptr<File> file = is_rotated ? nullptr : inodes.OpenFile(node);
  const bool counts_pending = offline != nullptr && !is_rotated;
  const InodeId log = LogOf(node);
  if (counts_pending) APPENDFS_RETURN_IF_ERROR(logs->AwaitDelivery(log).status());
  if (!counts_pending && !is_rotated) APPENDFS_RETURN_IF_ERROR(AwaitOwnRecords(node, file.get()));
  // If nothing is pending before the size is fetched, that size has all that was promised so far.
  const uint64_t promised = inodes.PromisedSize(node);
  const bool is_settled = counts_pending && promised > inodes.LargestSize(node) &&
                          offline->FindPendingBytes(node, log).bytes == 0;
  const bool is_own_file = file != nullptr && file->inode() == inode;
  absl::StatusOr<FileStatus> status = offline != nullptr
                                          ? offline->StatOr(inode, inodes.LastStatus(node))
                                      : is_own_file ? file->Stat()
                                                    : client.Stat(inode);
  if (node == inode && HasReason(status.status(), v1::NO_ENTRY)) return StatLogNode(node, status);
  if (!status.ok() || status->type != v1::REGULAR) return status;
  status->inode = node;
  if (node != inode) return status;
  const bool may_be_guess = offline != nullptr && status->doubtful_size;
  if (may_be_guess) {
    // A follower would take a remembered size that is too small for a truncation.
    status->size =
        std::max({status->size, is_own_file ? file->known_size() : 0, inodes.LargestSize(node)});
  } else {
    inodes.OnSizeFetched(node);
    if (was_log_node && !status->rotated && !inodes.HasWriter(node)) inodes.UndoRotation(node);
  }
  if (offline != nullptr) offline->OnSizeReported(inode, status->size);
  // The records were refused, and the larger size would add zeros to copies.
  if (is_settled && status->size < promised && !status->rotated && !may_be_guess &&
      offline->FindPendingBytes(node, log).bytes == 0)
    inodes.ForgetPromisedSize(node, promised);
  if (counts_pending) PromisePending(*status);
  return status->rotated || may_be_guess ? StatLogNode(node, status) : status;
}

void MountState::PromisePending(const FileStatus& status) {
  if (offline == nullptr) return;
  const PendingBytes pending = offline->FindPendingBytes(status.inode, LogOf(status.inode));
  if (!MayPromisePending(status, pending, inodes.HasReader(status.inode)))
    return inodes.ForgetPromisedSize(status.inode, UINT64_MAX);
  if (const uint64_t size = ChooseSize(status, pending); size > status.size)
    inodes.RaisePromisedSize(status.inode, size);
}

std::optional<FileStatus> MountState::StatFromLeases(InodeId node) {
  // Without a lease on the length, the request would only add to the wait.
  if (offline == nullptr || client.AllButSize(node) || offline->RedirectOf(node))
    return std::nullopt;
  // Without a fallback, the call would wait through an outage if the file's name is not remembered.
  std::optional<FileStatus> fallback = inodes.LastStatus(node);
  if (!fallback || fallback->rotated) return std::nullopt;
  fallback->growing = false;
  const absl::StatusOr<FileStatus> status = offline->StatOr(node, fallback);
  if (!status.ok() || !status->growing || status->rotated) return std::nullopt;
  return *status;
}

std::optional<FileStatus> MountState::StatAtOnce(InodeId node) {
  const InodeId log = LogOf(node);
  if (offline == nullptr || !MayCountPending(UsageOf(node), offline->FindPendingBytes(node, log)))
    return std::nullopt;
  const std::optional<FileStatus> status = StatFromLeases(node);
  const PendingBytes pending = offline->FindPendingBytes(node, log);
  if (!status || !EndsBefore(*status, pending)) return std::nullopt;
  offline->OnSizeReported(node, status->size);
  inodes.RaisePromisedSize(node, ChooseSize(*status, pending));
  return status;
}

absl::StatusOr<FileStatus> MountState::StatLogNode(InodeId node, absl::StatusOr<FileStatus> own) {
  if (own.ok() && own->rotated) inodes.Observe(*own);
  const absl::StatusOr<FileStatus> current = StatLog(node);
  // An outage has begun between the two requests.
  if (!own.ok() && offline != nullptr && offline->OutageAge() > Duration::zero())
    if (const auto last = inodes.LastStatus(node)) own = offline->StatOr(node, last);
  if (!current.ok()) {
    // The log has been removed, or the permissions from before an outage still apply.
    const bool has_answer = HasReason(current.status(), v1::NO_ENTRY) ||
                            (own.ok() && offline != nullptr && IsTransient(current.status()));
    return has_answer ? own : current;
  }
  // Inode numbers grow. The file that a host remembers of a log can be older than the node's.
  if (current->inode <= (offline == nullptr ? node : offline->RealInodeOr(node))) return own;
  if (!own.ok()) {
    own = inodes.LastStatus(node).value_or(*current);
    own->inode = node;
    own->nlink = 0;
    own->size = inodes.LargestSize(node);
  }
  own->growing = false;
  own->rotated = true;
  own->log = current->log;
  inodes.Observe(*own);
  return own;
}

absl::StatusOr<FileStatus> MountState::StatLog(InodeId node) {
  const InodeId log = LogOf(node);
  if (logs == nullptr || IsProvisional(log))
    return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " has no log in the cluster"));
  absl::StatusOr<FileStatus> current = logs->StatLog(log);
  if (current.ok() && IsOtherFile(node, current->inode))
    inodes.SetLogPermissions(node, Permissions::Of(*current));
  if (HasReason(current.status(), v1::NO_ENTRY)) inodes.SetLogPermissions(node, std::nullopt);
  return current;
}

absl::Status MountState::CheckForRotation(InodeId node) {
  if (IsSealedNode(node) || inodes.FindLogNode(node)) return absl::OkStatus();
  const absl::StatusOr<FileStatus> current = StatLog(node);
  if (current.ok() && IsOtherFile(node, current->inode)) return Stat(node).status();
  // With the option `offline`, the caller's own request waits for the cluster.
  const bool may_go_on = HasReason(current.status(), v1::NO_ENTRY) || offline != nullptr;
  return may_go_on ? absl::OkStatus() : current.status();
}

void MountState::AddHandle(uint64_t id, const std::shared_ptr<FileHandle>& handle) {
  if (local_locks)
    handle->SetLockTarget(!IsProvisional(handle->target()) ? handle->file().log()
                          : IsProvisional(handle->node())  ? handle->node()
                                                           : LogOf(handle->node()));
  files.Add(id, handle);
  open_logs.Add(LogOf(handle->node()), handle);
  if (!IsProvisional(handle->target())) return open_logs.Add(LogOf(*handle), handle);
  absl::MutexLock lock(&unresolved_mutex_);
  unresolved_.push_back(handle);
  open_logs.Add(LogOf(*handle), handle);
}

void MountState::RemoveHandle(uint64_t id) {
  const std::shared_ptr<FileHandle> handle = files.Remove(id);
  if (handle == nullptr) return;
  if (IsProvisional(handle->target())) {
    absl::MutexLock lock(&unresolved_mutex_);
    std::erase(unresolved_, handle);
  }
  open_logs.Remove(*handle);
}

void MountState::AddResolvedHandles() {
  if (offline == nullptr || offline->resolved_paths() == resolved_paths_) return;
  absl::MutexLock lock(&unresolved_mutex_);
  const uint64_t resolved = offline->resolved_paths();
  std::erase_if(unresolved_, [this](const std::shared_ptr<FileHandle>& handle) {
    const InodeId log = LogOf(*handle);
    open_logs.Add(log, handle);
    return !IsProvisional(log);
  });
  resolved_paths_ = resolved;
}

OpenLogs::Handles MountState::HandlesOfLog(InodeId log,
                                           absl::FunctionRef<bool(const FileHandle&)> matches) {
  AddResolvedHandles();
  return open_logs.Select(log, matches);
}

LogUsage MountState::UsageOf(InodeId node) {
  // The holder of a local lock has no other host's lines to wait for.
  const auto is_held = [this](const FileLock& lock) { return client.locks().HasAny(lock); };
  LogUsage usage;
  for (const auto& handle : HandlesOf(node)) {
    usage.has_appender |= handle->is_append_only();
    usage.has_reader |= handle->node() == node && !handle->is_append_only();
    usage.is_locked |= std::ranges::any_of(handle->TrackedLocks(), is_held);
  }
  return usage;
}

InodeId MountState::LogOf(InodeId node) const {
  if (const InodeId log = inodes.LogOf(node)) return log;
  return offline == nullptr ? InodeOfNode(node) : offline->LogOf(InodeOfNode(node));
}

InodeId MountState::LogOf(const FileHandle& handle) const {
  return IsProvisional(handle.target()) ? offline->LogOf(handle.target()) : handle.file().log();
}

bool MountState::IsOtherFile(InodeId node, InodeId other) const {
  node = InodeOfNode(node);
  return node != other &&
         (offline == nullptr || offline->RealInodeOr(node) != offline->RealInodeOr(other));
}

absl::StatusOr<std::shared_ptr<File>> MountState::FileToRead(
    InodeId node, const std::shared_ptr<FileHandle>& handle) {
  if (DeferredFile* const deferred = AsDeferred(handle->file())) return deferred->Open(client);
  if (handle->is_through_log()) return client.OpenToRead(node);
  return std::shared_ptr<File>(handle, &handle->file());
}

void MountState::WaitToUnlock(File& file, DurabilityLevel durability, bool killed) const {
  if (local_locks) return;
  if (!killed && !HasReason(WaitForQueue(file, durability), v1::INTERRUPTED)) return;
  const auto answered = std::make_shared<absl::Notification>();
  file.FlushAsync([answered] { answered->Notify(); });
  answered->WaitForNotificationWithTimeout(absl::FromChrono(InterruptMonitor::kGrace));
}

bool MountState::FlushAll(std::chrono::milliseconds timeout) {
  const Duration deadline = clock.Monotonic() + timeout;
  for (const std::shared_ptr<FileHandle>& handle : files.All()) handle->QueueRemainder();
  // Skip the linger time. Files that were last used by a killed program are not in this list.
  for (const std::shared_ptr<File>& file : inodes.OpenFiles()) file->FlushAsync([] {});
  while (!client.AppendQueues().empty()) {
    if (clock.Monotonic() >= deadline) return false;
    absl::SleepFor(absl::Milliseconds(5));
  }
  return true;
}

}  // namespace appendfs::fuse
