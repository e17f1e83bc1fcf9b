#include <sys/statvfs.h>

#include <algorithm>

#include "client/meta/space_usage.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

// The maximum request size that both the kernel and libfuse support.
constexpr unsigned kMaxRequestBytes = 1 << 20;
constexpr unsigned kBackgroundRequests = 128;
constexpr uint64_t kBlockBytes = 4096;
// What statfs reports in place of a figure that does not exist. Programs such as Exim refuse to log
// to a full disk, and keep the number of inodes and of KiB in an int.
constexpr uint64_t kFreeInodes = 1 << 30;
constexpr uint64_t kUnknownCapacityBytes = 1ull << 40;

void Init(void* user_data, fuse_conn_info* connection) {
  auto& state = *static_cast<MountState*>(user_data);
  // Never enable WRITEBACK_CACHE, with which the kernel merges, splits and reorders writes, or
  // ASYNC_DIO, with which it sends concurrent writes for one file. Without HANDLE_KILLPRIV, the
  // kernel clears the setuid and setgid bits on chown, and the daemon clears them on writes.
  connection->want &= ~static_cast<unsigned>(FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_ASYNC_DIO |
                                             FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_SPLICE_READ |
                                             FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE);
  // With AUTO_INVAL_DATA, each read from the page cache needs current attributes, so it would block
  // while the master is down. Contents change only together with the size, and the kernel drops a
  // file's pages on a size change in any case.
  connection->want &= ~static_cast<unsigned>(FUSE_CAP_AUTO_INVAL_DATA);
  // With ASYNC_READ, a read-ahead outlives a killed reader, and takes the background slots that
  // releases need. Nor could the mount see which call it is for. The client has its own read-ahead.
  connection->want &= ~static_cast<unsigned>(FUSE_CAP_ASYNC_READ);
  // O_TRUNC must reach open and create, so that they can reject it.
  connection->want |= connection->capable &
                      static_cast<unsigned>(FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_PARALLEL_DIROPS);
  if (state.can_invalidate_entries && state.client.GivesLeases() &&
      (connection->capable & FUSE_CAP_EXPIRE_ONLY) != 0)
    state.leases.EnableEntryLeases();
  if (!state.ReadDirectoryPlus())
    connection->want &= ~static_cast<unsigned>(FUSE_CAP_READDIRPLUS | FUSE_CAP_READDIRPLUS_AUTO);
  connection->max_write = std::min(connection->max_write, kMaxRequestBytes);
  connection->max_readahead = std::max(connection->max_readahead, kMaxRequestBytes);
  connection->max_background = kBackgroundRequests;
  connection->congestion_threshold = kBackgroundRequests * 3 / 4;
  connection->time_gran = 1;
  if (state.on_serving) state.on_serving();
}

void StatFs(fuse_req_t request, fuse_ino_t node) {
  MountState& state = StateOf(request);
  const absl::StatusOr<SpaceUsage> space =
      GetSpaceUsage(state.client, state.inodes.ToInode(node), kUnknownCapacityBytes);
  if (!space.ok()) return ReplyStatus(request, space.status());
  const uint64_t free_files = space->free_files.value_or(kFreeInodes);
  struct statvfs answer = {};
  answer.f_bsize = answer.f_frsize = kBlockBytes;
  answer.f_blocks = space->total_bytes / kBlockBytes;
  answer.f_bfree = space->free_bytes / kBlockBytes;
  answer.f_bavail = space->available_bytes / kBlockBytes;
  answer.f_files = space->files + free_files;
  answer.f_ffree = answer.f_favail = free_files;
  answer.f_namemax = 255;
  fuse_reply_statfs(request, &answer);
}

}  // namespace

void AddSystemOperations(fuse_lowlevel_ops& operations) {
  operations.init = Init;
  operations.statfs = StatFs;
}

}  // namespace appendfs::fuse
