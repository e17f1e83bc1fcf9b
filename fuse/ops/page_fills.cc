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

// Returns true if no other handle can raise the node's size. It must not wait for one that is in
// use, because the kernel makes that writer wait for the page.
bool AwaitNoWriter(MountState& state, const FileHandle& reader, Duration idle_time) {
  const Duration deadline = state.clock.Monotonic() + idle_time + kMaxReleaseDelay;
  for (Duration now = state.clock.Monotonic(); now < deadline; now = state.clock.Monotonic()) {
    const OpenLogs::Handles writers = state.HandlesOf(reader.node(), [&](const FileHandle& other) {
      return &other != &reader && other.node() == reader.node() &&
             other.access() != WriteAccess::kNone;
    });
    if (writers.empty() && reader.write_state().last_append_release.load() <= now - idle_time)
      return true;
    if (!std::ranges::all_of(writers, &FileHandle::is_closing) ||
        !SleepUnlessInterrupted(kReleasePollInterval))
      break;
  }
  return false;
}

// A mapping cannot fall back, and needs no refusal: mmap(2) drops the cached pages, so it gets all
// bytes below the size that its program has seen. But a copy could find its padded page.
bool MayMap(MountState& state, const FileHandle& mapped, bool is_padded) {
  const auto is_copying = [&](const FileHandle& other) {
    return other.node() == mapped.node() && other.copying() == FileHandle::Copying::kRefused;
  };
  return CurrentCaller().IsInPageFault() &&
         (!is_padded || state.HandlesOf(mapped.node(), is_copying).empty());
}

absl::Status RefuseCopy(FileHandle& handle) {
  if (!CurrentCaller().IsInPageFault()) handle.SetCopying(FileHandle::Copying::kRefused);
  return MakeError(v1::INVALID, "the file is being written on this host: use read(2)");
}

}  // namespace

absl::StatusOr<Buffer> FillGrowingPages(MountState& state, FileHandle& handle, File& file,
                                        uint64_t offset, size_t size, int open_flags) {
  // The kernel lets no program write to a file that is being executed.
  if (IsOpenForExec(open_flags)) return ReadToEndForPageCache(file, offset, size);
  if (handle.copying() != FileHandle::Copying::kAllowed) {
    if (AwaitNoWriter(state, handle, kReopenTime))
      handle.SetCopying(FileHandle::Copying::kAllowed);
    else if (!MayMap(state, handle, /*is_padded=*/false))
      return RefuseCopy(handle);
  }
  APPENDFS_ASSIGN_OR_RETURN(Buffer bytes, ReadToEndForPageCache(file, offset, size));
  if (bytes.size() == size || AwaitNoWriter(state, handle, Duration::zero()) ||
      MayMap(state, handle, /*is_padded=*/true))
    return bytes;
  return RefuseCopy(handle);
}

}  // namespace appendfs::fuse
