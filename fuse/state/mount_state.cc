#include "fuse/state/mount_state.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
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

bool MountState::IsBlocked(pid_t thread) const {
  const Duration begun_before = calls->Now() - std::chrono::seconds(1);
  return std::ranges::any_of(calls->InFlight(), [&](const std::shared_ptr<Call>& call) {
    return call->caller == thread && call->begun < begun_before;
  });
}

FileStatus MountState::ObserveKnown(const FileStatus& status) {
  FileStatus reported = inodes.Observe(status);
  const std::shared_ptr<File> file = inodes.OpenFile(reported.inode);
  if (file == nullptr || file->queued_bytes() == 0 || status.rotated) return reported;
  reported.size = std::max(reported.size, inodes.KernelSize(reported.inode));
  reported.doubtful_size = true;
  return reported;
}

absl::StatusOr<FileStatus> MountState::Stat(InodeId inode) {
  const std::shared_ptr<File> file = inodes.OpenFile(inode);
  if (file != nullptr) APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file, DurabilityLevel::kInSpool));
  absl::StatusOr<FileStatus> found =
      offline == nullptr && file != nullptr ? file->Stat() : client.Stat(inode);
  if (file != nullptr && HasReason(found.status(), v1::NO_ENTRY)) return StatExpired(inode, *file);
  if (offline == nullptr) return found;
  APPENDFS_ASSIGN_OR_RETURN(FileStatus status, std::move(found));
  // A follower would take a remembered size that is too small for a truncation.
  if (status.doubtful_size && file != nullptr && file->inode() == inode)
    status.size = std::max(status.size, file->known_size());
  if (status.doubtful_size) status.size = std::max(status.size, inodes.LargestSize(inode));
  if (status.type == v1::REGULAR) offline->OnSizeReported(inode, status.size);
  return status;
}

absl::StatusOr<FileStatus> MountState::StatExpired(InodeId inode, File& file) const {
  APPENDFS_ASSIGN_OR_RETURN(FileStatus status, file.StatCurrent());
  if (!status.log) return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file"));
  status.inode = inode;
  status.nlink = 0;
  status.size = inodes.LargestSize(inode);
  status.growing = false;
  status.rotated = true;
  return status;
}

void MountState::WaitToUnlock(File& file, DurabilityLevel durability, bool killed) {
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
