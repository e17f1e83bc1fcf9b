#include "fuse/ops/reply.h"

#include <cerrno>

#include "common/str_cat.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"

namespace appendfs::fuse {
namespace {

constexpr size_t kMaxNameBytes = 255;

// A file that was made during an outage shows the same number by descriptor and by name.
struct stat ToReportedStat(const MountState& state, const FileStatus& status) {
  struct stat attributes = ToStat(status);
  if (state.offline != nullptr && status.type == v1::REGULAR)
    attributes.st_ino = state.offline->RealInodeOr(InodeOfNode(status.inode)).value();
  return attributes;
}

}  // namespace

std::shared_ptr<FileHandle> FileOf(fuse_req_t request, const fuse_file_info* info) {
  return StateOf(request).files.Find(info->fh);
}

UserCredentials CredentialsOf(fuse_req_t request) {
  const fuse_ctx& caller = *fuse_req_ctx(request);
  return CredentialsOf(caller.pid, caller.uid, caller.gid);
}

void ReplyStatus(fuse_req_t request, const absl::Status& status) {
  fuse_reply_err(request, ToErrno(status));
}

void ReplyRead(fuse_req_t request, const absl::StatusOr<Buffer>& bytes) {
  if (bytes.ok())
    fuse_reply_buf(request, bytes->data(), bytes->size());
  else
    fuse_reply_err(request,
                   HasReason(bytes.status(), v1::NO_ENTRY) ? ESTALE : ToErrno(bytes.status()));
}

void ReplyStale(fuse_req_t request) {
  StateOf(request).pins.BeginRetry(fuse_req_ctx(request)->pid);
  fuse_reply_err(request, ESTALE);
}

void ReplyInodeStatus(fuse_req_t request, const absl::Status& status) {
  if (HasReason(status, v1::NO_ENTRY)) return ReplyStale(request);
  ReplyStatus(request, status);
}

fuse_entry_param MakeEntry(const MountState& state, const FileStatus& status) {
  fuse_entry_param entry = {};
  entry.ino = state.inodes.ToNode(status.inode);
  entry.attr = ToStat(status);
  entry.attr_timeout = state.KnownTimeout(status);
  // A directory that is only remembered (option `offline`) may have been replaced.
  const bool is_remembered = status.type == v1::DIRECTORY && status.doubtful_size;
  entry.entry_timeout = is_remembered || IsLogNode(status) ? 0 : state.EntryTimeout(status.type);
  return entry;
}

void ReplyEntry(fuse_req_t request, const FileStatus& status,
                std::optional<uint64_t> cache_version) {
  MountState& state = StateOf(request);
  state.inodes.AddLookups(status.inode);
  const FileStatus reported = state.ObserveKnown(status);
  fuse_entry_param entry = MakeEntry(state, reported);
  int sent = 0;
  {
    KernelLeases::ReplyScope reply_scope(state.leases);
    if (cache_version)
      entry.attr_timeout =
          state.LeaseAttributes(reply_scope, *cache_version, reported, /*with_name=*/true);
    sent = fuse_reply_entry(request, &entry);
  }
  if (sent == -ENOENT) state.inodes.Forget(status.inode, 1);
}

void ReplyAttributes(fuse_req_t request, const FileStatus& status,
                     std::optional<uint64_t> cache_version, uint64_t seen) {
  MountState& state = StateOf(request);
  const FileStatus reported =
      cache_version ? state.inodes.Observe(status, seen) : state.ObserveKnown(status);
  const struct stat attributes = ToReportedStat(state, reported);
  KernelLeases::ReplyScope reply_scope(state.leases);
  const double seconds = cache_version ? state.LeaseAttributes(reply_scope, *cache_version,
                                                               reported, /*with_name=*/false)
                                       : state.KnownTimeout(reported);
  fuse_reply_attr(request, &attributes, seconds);
}

void ReplyUncached(fuse_req_t request, const FileStatus& reported) {
  const struct stat attributes = ToReportedStat(StateOf(request), reported);
  fuse_reply_attr(request, &attributes, 0);
}

absl::Status CheckName(std::string_view name) {
  if (name.size() <= kMaxNameBytes) return absl::OkStatus();
  return MakeError(v1::NAME_TOO_LONG, StrCat("a name of ", name.size(), " bytes"));
}

}  // namespace appendfs::fuse
