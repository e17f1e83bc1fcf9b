// The function table that the client library exports to the shim.

#include "client/c/calls.h"
#include "client/c/errors.h"
#include "client/c/functions.h"
#include "client/c/handles.h"

namespace appendfs::c {
namespace {

constexpr Calls kCalls = {
    .size = sizeof(Calls),
    .connect = Exported<Connect>::Call,
    .disconnect = [](appendfs_client* client) { delete client; },
    .open = Exported<Open>::Call,
    .close = Exported<Close>::Call,
    .append = Exported<Append>::Call,
    .append_async = Exported<AppendAsync>::Call,
    .flush = Exported<Flush>::Call,
    .record_limit = [](appendfs_file* file) { return file->file->max_record_bytes(); },
    .read = Exported<Read>::Call,
    .size_of = Exported<Size>::Call,
    .lock = Exported<Lock>::Call,
    .follow = Exported<Follow>::Call,
    .next = Exported<Next>::Call,
    .position = Position,
    .unfollow = [](appendfs_follower* follower) { delete follower; },
    .stat = Exported<Stat>::Call,
    .lstat = Exported<LinkStat>::Call,
    .opendir = Exported<OpenDirectory>::Call,
    .readdir = Exported<ReadDirectory>::Call,
    .closedir = [](appendfs_directory* directory) { delete directory; },
    .mkdir = Exported<MakeDirectory>::Call,
    .rmdir = Exported<RemoveDirectory>::Call,
    .unlink = Exported<Unlink>::Call,
    .rename = Exported<Rename>::Call,
    .symlink = Exported<MakeSymlink>::Call,
    .readlink = Exported<ReadSymlink>::Call,
    .getxattr = Exported<GetXattr>::Call,
    .setxattr = Exported<SetXattr>::Call,
    .removexattr = Exported<RemoveXattr>::Call,
    .listxattr = Exported<ListXattrs>::Call,
    .statfs = Exported<StatFs>::Call,
    .new_interruption = [] { return new (std::nothrow) appendfs_interruption; },
    .interruptible = SetThreadInterruption,
    .interrupt = Fire,
    .free_interruption = [](appendfs_interruption* interruption) { delete interruption; },
    .follow_name = Exported<FollowName>::Call,
    .offset_at_time = Exported<OffsetAtTime>::Call,
    .append_at = Exported<AppendAt>::Call,
    .follow_logs = Exported<FollowLogs>::Call,
    .record_path = RecordPath,
    .gaps = Gaps,
    .cursor = Exported<Cursor>::Call,
    .gap_message = GapMessage,
    .append_parts = Exported<AppendParts>::Call,
};

}  // namespace
}  // namespace appendfs::c

extern "C" __attribute__((visibility("default"))) const appendfs::c::Calls* appendfs_client_calls(
    appendfs::c::StoreError* keep_error) {
  appendfs::c::SetErrorSink(keep_error);
  return &appendfs::c::kCalls;
}
