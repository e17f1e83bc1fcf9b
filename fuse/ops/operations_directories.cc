#include <memory>
#include <utility>
#include <vector>

#include "client/spool/provisional_inode.h"
#include "fuse/kernel/attributes.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

absl::Status ReadEntries(fuse_req_t request, const fuse_file_info* info, off_t offset,
                         DirectoryHandle::Emit emit) {
  MountState& state = StateOf(request);
  const std::shared_ptr<DirectoryHandle> handle = state.directories.Find(info->fh);
  const OutageGuard guard(request);
  guard.LimitWait();
  if (IsProvisional(handle->inode()) || !handle->has_fetched())
    APPENDFS_RETURN_IF_ERROR(guard.CheckLateRead(handle->inode()));
  absl::Status status = handle->Read(static_cast<uint64_t>(offset), emit);
  if (state.journal != nullptr) handle->Save(state.journal->records, info->fh);
  return status;
}

void RemoveDirectoryHandle(MountState& state, uint64_t id) {
  const std::shared_ptr<DirectoryHandle> handle = state.directories.Remove(id);
  if (handle != nullptr && state.journal != nullptr)
    state.journal->records.Erase({RecordKind::kDirectoryHandle, id, handle->inode().value()});
}

void OpenDirectory(fuse_req_t request, fuse_ino_t node, fuse_file_info* info) {
  MountState& state = StateOf(request);
  auto handle = std::make_unique<DirectoryHandle>(state.client, state.inodes.ToInode(node),
                                                  state.ReadDirectoryPlus());
  // `mkdir -p` opens each directory that it has made, in order to enter it. Only a listing of a
  // directory that was made during an outage may therefore wait for the cluster.
  if (state.offline == nullptr || !IsProvisional(handle->inode())) {
    absl::Status opened = OutageGuard(request).CheckAccess(handle->inode(), kMayRead);
    if (opened.ok()) opened = handle->Open();
    // The wait comes first, because a listing would hold a kernel lock that loggers need. But a
    // stat has just succeeded, and imfile never watches a directory that it has failed to open.
    const bool is_deferred = state.offline != nullptr && IsTransient(opened);
    if (!opened.ok() && !is_deferred) return ReplyInodeStatus(request, opened);
  }
  info->fh = state.next_handle++;
  if (state.journal != nullptr)
    handle->Save(state.journal->records, info->fh, RequestJournal::Current());
  state.directories.Add(info->fh, std::move(handle));
  if (fuse_reply_open(request, info) == -ENOENT) RemoveDirectoryHandle(state, info->fh);
}

void ReadDirectory(fuse_req_t request, fuse_ino_t, size_t size, off_t offset,
                   fuse_file_info* info) {
  std::vector<char> reply(size);
  size_t used = 0;
  const absl::Status status =
      ReadEntries(request, info, offset, [&](const DirectoryEntry& entry, uint64_t next) {
        struct stat attributes = {};
        attributes.st_ino = entry.inode.value();
        attributes.st_mode = EncodeType(entry.type);
        const size_t needed =
            fuse_add_direntry(request, reply.data() + used, size - used, entry.name.c_str(),
                              &attributes, static_cast<off_t>(next));
        if (needed > size - used) return false;
        used += needed;
        return true;
      });
  // Return the entries read so far. The next call gets the error again.
  if (!status.ok() && used == 0) return ReplyStatus(request, status);
  fuse_reply_buf(request, reply.data(), used);
}

void ReadDirectoryPlus(fuse_req_t request, fuse_ino_t node, size_t size, off_t offset,
                       fuse_file_info* info) {
  MountState& state = StateOf(request);
  struct Listed {
    DirectoryEntry entry;
    off_t next;
    bool with_status;
  };
  std::vector<Listed> listed;
  size_t used = 0;
  const absl::Status status =
      ReadEntries(request, info, offset, [&](const DirectoryEntry& entry, uint64_t next) {
        const size_t needed =
            fuse_add_direntry_plus(request, nullptr, 0, entry.name.c_str(), nullptr, 0);
        if (needed > size - used) return false;
        used += needed;
        const bool with_status = entry.status.has_value() && !IsDots(entry.name);
        listed.push_back({entry, static_cast<off_t>(next), with_status});
        return true;
      });
  // Return the entries read so far. The next call gets the error again.
  if (!status.ok() && used == 0) return ReplyStatus(request, status);

  const InodeId parent = state.inodes.ToInode(node);
  std::vector<char> reply(used);
  used = 0;
  int sent = 0;
  {
    KernelLeases::ReplyScope reply_scope(state.leases);
    for (Listed& each : listed) {
      DirectoryEntry& entry = each.entry;
      if (each.with_status) entry.status = state.inodes.ForEntry(*entry.status);
      fuse_entry_param param = {};  // node 0 means an entry without attributes
      const double name_seconds =
          each.with_status && !IsLogNode(*entry.status)
              ? state.LeaseName(reply_scope, entry.ticket, parent, entry.name, entry.inode)
              : 0;
      // Without a lease, send no attributes. The kernel would treat the entry as current, however
      // short its timeout, and move a renamed directory back to this name.
      each.with_status = name_seconds > 0;
      if (each.with_status) {
        state.inodes.AddLookups(entry.status->inode);  // each entry with attributes is a lookup
        if (state.kernel_names != nullptr)
          state.kernel_names->OnLookup({parent, entry.name}, *entry.status);
        const FileStatus status = state.ObserveKnown(*entry.status);
        param = MakeEntry(state, status);
        param.attr_timeout =
            state.LeaseAttributes(reply_scope, entry.ticket, status, /*with_name=*/true);
        param.entry_timeout = name_seconds;
      } else {
        param.attr.st_ino = entry.inode.value();
        param.attr.st_mode = EncodeType(entry.type);
      }
      used += fuse_add_direntry_plus(request, reply.data() + used, reply.size() - used,
                                     entry.name.c_str(), &param, each.next);
    }
    sent = fuse_reply_buf(request, reply.data(), used);
  }
  if (sent != -ENOENT) return;
  for (const Listed& each : listed)
    if (each.with_status) state.inodes.Forget(each.entry.status->inode, 1);
}

void ReleaseDirectory(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  RemoveDirectoryHandle(StateOf(request), info->fh);
  fuse_reply_err(request, 0);
}

// Namespace changes are durable before they are acknowledged, so there is nothing to do.
void FsyncDirectory(fuse_req_t request, fuse_ino_t, int, fuse_file_info*) {
  fuse_reply_err(request, 0);
}

}  // namespace

void AddDirectoryOperations(fuse_lowlevel_ops& operations) {
  operations.opendir = OpenDirectory;
  operations.readdir = ReadDirectory;
  operations.readdirplus = ReadDirectoryPlus;
  operations.releasedir = ReleaseDirectory;
  operations.fsyncdir = FsyncDirectory;
}

}  // namespace appendfs::fuse
