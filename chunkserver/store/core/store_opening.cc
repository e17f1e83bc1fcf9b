#include "chunkserver/store/core/store_opening.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/hash/hash.h"
#include "chunkserver/store/layout.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Returns an id that distinguishes this journal's data from that of any other journal. It is unique
// but not secret.
uint64_t GenerateJournalId(const Clock& clock, const std::string& directory) {
  static const int kAddressEntropy = 0;  // this variable's address differs between processes
  return absl::HashOf(clock.WallNanos(), clock.Monotonic().count(), directory, &kAddressEntropy) |
         1;
}

absl::StatusOr<bool> HoldsChunks(FileSystem& fs, const std::string& directory) {
  for (uint32_t i = 0; i < layout::kFanOut; ++i) {
    const std::string path = layout::FanOutDirectory(directory, i);
    APPENDFS_ASSIGN_OR_RETURN(bool exists, fs.Exists(path));
    if (!exists) continue;
    APPENDFS_ASSIGN_OR_RETURN(auto names, fs.List(path));
    if (!names.empty()) return true;
  }
  return false;
}

// A journal never shrinks, so limit it to 1 % of the disk, but allow at least twice the checkpoint
// threshold.
uint64_t MaxJournalBytes(const StoreState& store) {
  const absl::StatusOr<FileSystem::Space> space = store.fs.GetSpace(store.directory);
  const uint64_t share = space.ok() ? space->total_bytes / 100 : 0;
  return std::min(store.options.max_journal_bytes,
                  std::max(share, 2 * store.options.checkpoint_bytes));
}

// Rejects a master's data directory before anything is written to it.
absl::Status CheckNotMasterDirectory(FileSystem& fs, const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_ours, fs.Exists(layout::IdentityPath(directory)));
  if (is_ours) return absl::OkStatus();
  for (const char* name : {"CURRENT", "master.lock"}) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_there, fs.Exists(StrCat(directory, "/", name)));
    if (is_there)
      return MakeError(v1::WRONG_SERVER,
                       StrCat(directory, " is the data directory of a master (it has ", name,
                              "): a chunkserver needs one of its own (--data-dir)"));
  }
  return absl::OkStatus();
}

absl::Status MakeStoreDirectory(StoreState& store, const Clock& clock) {
  APPENDFS_ASSIGN_OR_RETURN(bool holds_chunks, HoldsChunks(store.fs, store.directory));
  if (holds_chunks)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat(layout::IdentityPath(store.directory),
                            " is missing, but the directory holds chunks; restore it or start "
                            "this server on an empty directory, and keep this one"));
  APPENDFS_RETURN_IF_ERROR(store.fs.MakeDirectory(layout::JournalDirectory(store.directory)));
  APPENDFS_RETURN_IF_ERROR(store.fs.MakeDirectory(layout::ChunksDirectory(store.directory)));
  for (uint32_t i = 0; i < layout::kFanOut; ++i)
    APPENDFS_RETURN_IF_ERROR(store.fs.MakeDirectory(layout::FanOutDirectory(store.directory, i)));
  APPENDFS_RETURN_IF_ERROR(store.fs.SyncDirectory(layout::ChunksDirectory(store.directory)));
  APPENDFS_RETURN_IF_ERROR(ReplaceFile(store.fs, layout::CheckpointPath(store.directory),
                                       EncodeCheckpoint(CheckpointFile())));
  const size_t slash = store.directory.rfind('/');
  APPENDFS_RETURN_IF_ERROR(store.fs.SyncDirectory(slash == std::string::npos ? "."
                                                  : slash == 0               ? "/"
                                                               : store.directory.substr(0, slash)));
  // Write the identity file last, because a directory that has one counts as complete.
  IdentityFile file{.journal_id = GenerateJournalId(clock, store.directory)};
  return ReplaceFile(store.fs, layout::IdentityPath(store.directory), EncodeIdentity(file));
}

}  // namespace

absl::StatusOr<bool> OpenStore(StoreState& store, const Clock& clock) {
  APPENDFS_RETURN_IF_ERROR(CheckNotMasterDirectory(store.fs, store.directory));
  APPENDFS_RETURN_IF_ERROR(store.fs.MakeDirectory(store.directory));
  APPENDFS_ASSIGN_OR_RETURN(store.directory_lock,
                            store.fs.LockFile(layout::LockPath(store.directory)));
  // An earlier process may have renamed a file and crashed before it synced the directory. This
  // process relies on the new file, so it must not revert to the old one.
  APPENDFS_RETURN_IF_ERROR(store.fs.SyncDirectory(store.directory));
  const std::string identity_path = layout::IdentityPath(store.directory);
  APPENDFS_ASSIGN_OR_RETURN(bool exists, store.fs.Exists(identity_path));
  if (!exists) APPENDFS_RETURN_IF_ERROR(MakeStoreDirectory(store, clock));
  APPENDFS_ASSIGN_OR_RETURN(std::string content, ReadWholeFile(store.fs, identity_path));
  APPENDFS_ASSIGN_OR_RETURN(IdentityFile identity, DecodeIdentity(content, identity_path));

  Journal::Options journal_options;
  journal_options.segment_bytes = store.options.segment_bytes;
  journal_options.max_bytes = MaxJournalBytes(store);
  APPENDFS_ASSIGN_OR_RETURN(store.journal,
                            Journal::Open(store.fs, layout::JournalDirectory(store.directory),
                                          identity.journal_id, journal_options));
  RecoverStoreOptions recovery{.cluster_uuid = identity.identity.cluster_uuid,
                               .max_unapplied_bytes = store.options.max_unapplied_bytes / 2,
                               .threads = store.options.open_threads,
                               .progress = store.options.opening};
  APPENDFS_ASSIGN_OR_RETURN(RecoveredStore found,
                            RecoverStore(store.fs, store.directory, *store.journal, recovery));
  for (const std::string& problem : found.problems)
    LOG(WARNING) << store.directory << ": " << problem;
  if (found.torn_tail)
    LOG(INFO) << store.directory << ": cut a torn journal group that was never synced";
  LOG(INFO) << store.directory << ": " << found.replicas.size() << " replicas, "
            << found.groups_replayed << " journal groups replayed";
  store.journal->StartAt(found.next_sequence, found.previous_sequence);
  {
    absl::MutexLock lock(&store.mutex);
    store.identity = std::move(identity);
    store.replicas = std::move(found.replicas);
    store.deleted = std::move(found.checkpoint.deleted);
    store.highest_handle = found.checkpoint.highest_handle;
    store.removals = std::move(found.removals);
    store.completed = found.previous_sequence;
    store.checkpointed =
        found.checkpoint_known ? found.checkpoint.first_live_group - 1 : StoreState::kNone;
    for (const auto& [handle, replica] : store.replicas) {
      store.unapplied_bytes += replica->unapplied();
      store.CountCompressed(*replica);
      if (replica->unapplied() > 0 || replica->file_too_long()) store.to_apply.insert(handle);
      if (replica->dirty()) store.dirty.insert(handle);
      if (replica->has_sidecar() && !replica->sealed() && !replica->damaged())
        store.manifest[handle] = replica->checkpointed();
    }
  }
  return !found.problems.empty();
}

}  // namespace appendfs
