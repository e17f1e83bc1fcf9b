#include "fuse/ops/page_fills.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "common/interruption.h"
#include "fuse/files/page_cache_read.h"
#include "fuse/ops/outage_guard.h"

namespace appendfs::fuse {
namespace {

// How long a fill may keep a writer waiting. A host with the option `offline` takes as long to
// notice an outage.
constexpr Duration kBriefWait = std::chrono::seconds(2);
// Each of them occupies a request thread.
constexpr int kMaxLongFills = 32;

absl::Status SlowFillError() {
  return WithErrnoOf(v1::INPUT_OUTPUT, MakeError(v1::INTERRUPTED, "the cluster is not responding"));
}

// Fires `limit` unless its read has ended, or `may_go_on` allows another kBriefWait.
void CheckLater(Executor& timers, std::weak_ptr<Interruption> limit,
                std::function<bool()> may_go_on) {
  timers.PostAfter(kBriefWait,
                   [&timers, limit = std::move(limit), may_go_on = std::move(may_go_on)]() mutable {
                     const std::shared_ptr<Interruption> running = limit.lock();
                     if (running == nullptr) return;
                     if (!may_go_on()) return running->Fire(SlowFillError());
                     CheckLater(timers, std::move(limit), std::move(may_go_on));
                   });
}

absl::StatusOr<Buffer> ReadWithinLimit(MountState& state, std::function<bool()> may_go_on,
                                       absl::FunctionRef<absl::StatusOr<Buffer>()> read) {
  const auto limit = std::make_shared<Interruption>();
  CheckLater(*state.call_timers, limit, std::move(may_go_on));
  // A caught signal must not end the fill, because a mapping would turn that into SIGBUS.
  const OnInterruption forward([limit, call = CallScope::Current()] {
    if (GetCallerSignalState(call->caller) != CallerSignalState::kSignaled)
      limit->Fire(call->interruption.status());
  });
  const InterruptionScope scope(limit.get());
  absl::StatusOr<Buffer> bytes = read();
  return bytes.ok() || !limit->fired() ? bytes : limit->status();
}

// Returns when the cluster delivers these bytes, or after the mount's timeout.
absl::Status AwaitBytes(MountState& state, const std::shared_ptr<FileHandle>& handle,
                        uint64_t offset, size_t size) {
  if (const std::optional<uint64_t> final_size = handle->cached_size())
    return ReadForPageCache(handle->file(), *final_size, offset, size).status();
  APPENDFS_ASSIGN_OR_RETURN(const auto file, state.FileToRead(handle->node(), handle));
  return ReadAfterQueue(*file, FileOffset(offset), size).status();
}

absl::Status GrowingFileError() {
  return MakeError(v1::INVALID, "the file can still grow: use read(2)");
}

}  // namespace

void ServeFill(fuse_req_t request, const std::shared_ptr<FileHandle>& handle, uint64_t offset,
               size_t size, absl::FunctionRef<absl::StatusOr<Buffer>()> read) {
  MountState& state = StateOf(request);
  std::atomic<int>& stalled_fills = handle->write_state().stalled_fills;
  if (stalled_fills > 0) return ReplyRead(request, SlowFillError());
  ++state.running_fills;
  const Duration begun = state.clock.Monotonic();
  const auto may_go_on = [&state, begun, node = handle->node()] {
    const Duration progressed =
        std::max(begun, state.logs == nullptr ? begun : state.logs->LastDataReceived());
    const Duration limit =
        state.running_fills > kMaxLongFills ? kBriefWait : OutageGuard::kMaxLockedWait;
    return !state.inodes.HasWriter(node) && state.clock.Monotonic() - progressed < limit;
  };
  const absl::StatusOr<Buffer> bytes = ReadWithinLimit(state, may_go_on, read);
  const bool stays = !bytes.ok() && state.clock.Monotonic() - begun >= kBriefWait &&
                     state.running_fills <= kMaxLongFills;
  stalled_fills += stays;
  if (bytes.ok()) handle->write_state().filled_bytes += bytes->size();
  ReplyRead(request, bytes);
  if (stays) AwaitBytes(state, handle, offset, size).IgnoreError();
  stalled_fills -= stays;
  --state.running_fills;
}

bool CanFillPromptly(MountState& state, const FileHandle& handle, uint64_t final_size) {
  InodeWriteState& file = handle.write_state();
  const auto read = [&]() -> absl::StatusOr<Buffer> {
    // A bucket can be slow at any offset, and the first chunk gets there first.
    APPENDFS_ASSIGN_OR_RETURN(const bool is_hot, handle.file().HasReplicaAt(FileOffset(0)));
    // Another reader's read-ahead is least likely to have the last byte.
    return is_hot ? ReadForPageCache(handle.file(), final_size, final_size - 1, 1)
                  : SlowFillError();
  };
  const auto never = [] { return false; };
  if (file.stalled_fills == 0 &&
      (file.filled_bytes >= final_size || ReadWithinLimit(state, never, read).ok()))
    return true;
  file.filled_bytes = 0;  // an open with direct I/O drops the pages
  return false;
}

absl::Status CheckIsForMapping(FileHandle& handle, int open_flags) {
  const bool may_be_copy = !IsOpenForExec(open_flags) && CurrentCaller().MayBeCopying();
  handle.SetTriesToCopy(may_be_copy);
  return may_be_copy ? GrowingFileError() : absl::OkStatus();
}

absl::Status CheckNoCopyCanFindPages(MountState& state, InodeId node) {
  const auto is_at_risk = [node](const FileHandle& one) {
    return one.node() == node && one.tries_to_copy() && one.has_grown_since_open();
  };
  return state.HandlesOf(node, is_at_risk).empty() ? absl::OkStatus() : GrowingFileError();
}

}  // namespace appendfs::fuse
