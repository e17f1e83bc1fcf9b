#include "fuse/keeper/restore_handles.h"

#include <memory>
#include <utility>
#include <vector>

#include "client/offline/deferred_file.h"
#include "fuse/files/handle_journal.h"

namespace appendfs::fuse {
namespace {

absl::Status RestoreFile(MountState& state, const HandleJournal::Opened& opened) {
  const auto access = static_cast<WriteAccess>(opened.access);
  APPENDFS_ASSIGN_OR_RETURN(
      const std::shared_ptr<File> file,
      state.offline != nullptr
          ? state.offline->Reopen(opened.file, opened.inode, access != WriteAccess::kNone)
      : access == WriteAccess::kNone ? state.client.OpenToRead(opened.inode)
                                     : state.client.OpenInode(opened.file));
  const HandleJournal journal(*state.journal, opened.id);
  const InodeId node = opened.is_sealed ? SealedNodeOf(opened.inode) : opened.inode;
  const auto handle =
      std::make_shared<FileHandle>(file, access,
                                   state.inodes.AddHandle(node, AsDeferred(*file) ? nullptr : file,
                                                          access == WriteAccess::kNone),
                                   journal);
  if (state.offline != nullptr) handle->SetOpenedOffline(opened.file, opened.is_read_unchecked);
  handle->SetOpener(opened.process, opened.is_append_only, opened.uid);
  if (opened.is_sealed) handle->SetSealed();
  if (opened.is_through_log) handle->SetOpenedThroughLog(opened.inode);
  state.inodes.Restore(node, opened.has_set_id, opened.cached_size);
  if (opened.cached_size) handle->UsePageCache(*opened.cached_size);
  if (access == WriteAccess::kNone)
    state.followers.OnOpen(opened.inode, opened.id, opened.process, journal.LoadFollower());
  if (state.kernel_names != nullptr) state.kernel_names->OnOpen(node);
  state.AddHandle(opened.id, handle);
  return absl::OkStatus();
}

}  // namespace

absl::Status RestoreHandles(MountState& state) {
  RestartJournal& journal = *state.journal;
  const std::vector<HandleJournal::Opened> files = HandleJournal::LoadAll(journal);
  for (const HandleJournal::Opened& opened : files)
    APPENDFS_RETURN_IF_ERROR(RestoreFile(state, opened));

  if (state.synced_lines != nullptr) state.synced_lines->Restore(state.files.All());

  // Errors come last, because all handles of a file must see them. A record that fails from now on
  // reaches the listener, and one that has failed already is in the journal.
  const auto report = [&state](uint64_t id, const absl::Status& error) {
    if (const std::shared_ptr<FileHandle> handle = state.files.Find(id)) handle->OnLost(error);
  };
  journal.queue.SetFailureListener(report);
  for (const HandleJournal::Opened& opened : files)
    if (const absl::Status error = journal.queue.GetWriteError(opened.id); !error.ok())
      report(opened.id, error);

  for (const SharedRecords::Record& saved : journal.records.List(RecordKind::kDirectoryHandle))
    state.directories.Add(saved.key.id, DirectoryHandle::Restore(state.client, saved));
  return absl::OkStatus();
}

}  // namespace appendfs::fuse
