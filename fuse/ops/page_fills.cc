#include "fuse/ops/page_fills.h"

#include <algorithm>
#include <chrono>

#include "common/interruption.h"
#include "fuse/files/page_cache_read.h"

namespace appendfs::fuse {
namespace {

// A program that opens its log for each line counts as a writer for this long after each close.
constexpr Duration kReopenTime = std::chrono::milliseconds(100);
// The kernel releases a handle shortly after close(2) has returned.
constexpr Duration kMaxReleaseDelay = std::chrono::milliseconds(200);
constexpr Duration kReleasePollInterval = std::chrono::milliseconds(1);
// The kernel does not report when a request that it has begun is queued, or when a copy has
// compared a page with the file's size. Each takes microseconds, unless its thread is preempted.
constexpr Duration kKernelStepTime = std::chrono::milliseconds(50);

OpenLogs::Handles OtherWriters(MountState& state, const FileHandle& reader) {
  return state.HandlesOf(reader.node(), [&](const FileHandle& other) {
    return &other != &reader && other.node() == reader.node() &&
           other.access() != WriteAccess::kNone;
  });
}

bool HasNoWriter(MountState& state, const FileHandle& reader, Duration idle_time) {
  return OtherWriters(state, reader).empty() &&
         reader.write_state().last_append_release.load() <= state.clock.Monotonic() - idle_time;
}

// Waits only for handles that are being released, because the kernel makes a writer that is in use
// wait for the page.
bool AwaitNoWriter(MountState& state, const FileHandle& reader, Duration idle_time) {
  const Duration start = state.clock.Monotonic();
  while (!HasNoWriter(state, reader, idle_time)) {
    const Duration now = state.clock.Monotonic();
    const auto is_in_use = [&](const std::shared_ptr<FileHandle>& writer) {
      return writer->closed_at() < now - kMaxReleaseDelay;
    };
    if (now >= start + idle_time + kMaxReleaseDelay ||
        std::ranges::any_of(OtherWriters(state, reader), is_in_use) ||
        !SleepUnlessInterrupted(kReleasePollInterval))
      return false;
  }
  return true;
}

absl::Status WrittenHereError() {
  return MakeError(v1::INVALID, "the file is being written on this host: use read(2)");
}

absl::Status AdmitCopy(MountState& state, FileHandle& handle, Duration idle_time) {
  const bool is_allowed = AwaitNoWriter(state, handle, idle_time);
  handle.SetCopying(is_allowed ? FileHandle::Copying::kAllowed : FileHandle::Copying::kRefused);
  return is_allowed ? absl::OkStatus() : WrittenHereError();
}

// A mapping cannot fall back, and needs no refusal: mmap(2) drops the cached pages, so it gets all
// bytes below the size that its program has seen. The exceptions are a size that has counted lines
// which a rotation took, and a copy that could find the padded page.
absl::Status AdmitPaddedMapping(MountState& state, const FileHandle& handle, uint64_t end) {
  const auto is_copying = [&](const FileHandle& other) {
    return other.node() == handle.node() && other.copying() == FileHandle::Copying::kRefused;
  };
  const bool is_safe = end >= state.inodes.PromisedSize(handle.node()) &&
                       state.HandlesOf(handle.node(), is_copying).empty();
  return is_safe ? absl::OkStatus() : WrittenHereError();
}

// Reads the last page for a copy that was admitted before a writer came. The kernel lets no write
// begin while this fill has the page locked, and drops the page before the next one.
absl::StatusOr<Buffer> FillBesideWriter(FileHandle& handle, File& file, uint64_t offset,
                                        size_t size, Duration begun) {
  if (!SleepUnlessInterrupted(kKernelStepTime)) return InterruptionStatus();
  InodeWriteState& writes = handle.write_state();
  writes.has_padded_page = true;
  APPENDFS_ASSIGN_OR_RETURN(Buffer bytes, ReadToEndForPageCache(file, offset, size));
  // The kernel's size may count an unfinished line. A short reply lowers it, unless a write has
  // ended since the kernel made this request.
  if (bytes.size() == size || writes.kernel_size() <= offset + bytes.size() ||
      writes.last_write.load() < begun - kKernelStepTime)
    return bytes;
  return WrittenHereError();
}

}  // namespace

absl::Status CheckMayBeginCopy(MountState& state, const FileHandle& handle) {
  if (state.offline == nullptr || handle.copying() == FileHandle::Copying::kAllowed ||
      state.offline->OutageAge() == Duration::zero() || !CurrentCaller().MayBeCopying())
    return absl::OkStatus();
  return MakeError(v1::INVALID, "the cluster is unreachable: use read(2)");
}

void AwaitPaddedPage(MountState& state, InodeWriteState& file) {
  file.last_write = state.clock.Monotonic();
  if (file.has_padded_page.exchange(false)) SleepUnlessInterrupted(kKernelStepTime);
}

absl::StatusOr<Buffer> FillGrowingPages(MountState& state, FileHandle& handle, File& file,
                                        uint64_t offset, size_t size, int open_flags) {
  // The kernel lets no program write to a file that is being executed.
  if (IsOpenForExec(open_flags)) return ReadToEndForPageCache(file, offset, size);
  const Duration begun = state.clock.Monotonic();
  if (HasNoWriter(state, handle, kReopenTime)) handle.SetCopying(FileHandle::Copying::kAllowed);
  if (handle.copying() != FileHandle::Copying::kAllowed && CurrentCaller().MayBeCopying())
    APPENDFS_RETURN_IF_ERROR(AdmitCopy(state, handle, kReopenTime));
  APPENDFS_ASSIGN_OR_RETURN(Buffer bytes, ReadToEndForPageCache(file, offset, size));
  if (bytes.size() == size || HasNoWriter(state, handle, Duration::zero())) return bytes;
  if (CurrentCaller().MayBeCopying()) return FillBesideWriter(handle, file, offset, size, begun);
  APPENDFS_RETURN_IF_ERROR(AdmitPaddedMapping(state, handle, offset + bytes.size()));
  return bytes;
}

}  // namespace appendfs::fuse
