#include "chunkserver/store/core/store_core.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/hash/hash.h"
#include "chunkserver/store/core/store_state.h"
#include "chunkserver/store/layout.h"
#include "common/clock.h"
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

// Locks the data directory, creating it if needed, and loads `store` from its files and journal.
// Returns true if damage was found, which the caller must persist with a checkpoint.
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
      if (replica->applied() == 0) store.inodes.ExpectChunkFile(handle);
      if (!replica->has_sidecar()) store.inodes.ExpectSidecar(handle);
      if (replica->has_sidecar() && !replica->sealed() && !replica->damaged())
        store.manifest[handle] = replica->checkpointed();
    }
  }
  return !found.problems.empty();
}

}  // namespace

absl::StatusOr<std::unique_ptr<StoreCore>> StoreCore::Open(FileSystem& fs, const Clock& clock,
                                                           std::string directory,
                                                           const StoreOptions& options) {
  std::unique_ptr<StoreCore> core(new StoreCore(fs, std::move(directory), options));
  APPENDFS_ASSIGN_OR_RETURN(core->found_damage_, OpenStore(core->store_, clock));
  // Open a full disk anyway: it can serve reads, and deletions free space.
  const auto ignore_full_disk = [&core](const absl::Status& status) {
    if (!HasReason(status, v1::NO_SPACE)) return status;
    LOG(WARNING) << core->directory() << " is full: " << status.message();
    return absl::OkStatus();
  };
  if (core->WantsSegment())
    APPENDFS_RETURN_IF_ERROR(ignore_full_disk(core->store_.journal->MakeSegment()));
  APPENDFS_RETURN_IF_ERROR(core->RefreshSpace());
  // Persist any damage now, so that it outlives the journal records that revealed it. This also
  // replaces an unreadable checkpoint file before any change is acknowledged.
  if (core->found_damage_) APPENDFS_RETURN_IF_ERROR(ignore_full_disk(core->Checkpoint()));
  LOG_IF(WARNING, core->found_damage_)
      << "the journal may still hold data of deleted files: " << core->directory()
      << " was damaged; restart after the repair";
  return core;
}

StoreIdentity StoreCore::identity() const {
  absl::MutexLock lock(&store_.mutex);
  return store_.identity.identity;
}

uint64_t StoreCore::disk_id() const {
  absl::MutexLock lock(&store_.mutex);
  return store_.identity.journal_id;
}

void StoreCore::SetCommitted(ChunkHandle handle, uint64_t length) {
  absl::MutexLock lock(&store_.mutex);
  if (auto replica = store_.Find(handle)) replica->SetCommitted(length);
}

absl::StatusOr<ReplicaState> StoreCore::State(ChunkHandle handle) const {
  absl::MutexLock lock(&store_.mutex);
  auto replica = store_.Find(handle);
  if (!replica) return UnknownReplica(handle);
  return replica->State(/*with_dedup_table=*/true);
}

std::optional<ReplicaState> StoreCore::StateWithoutDedupTable(ChunkHandle handle) const {
  absl::MutexLock lock(&store_.mutex);
  auto replica = store_.Find(handle);
  if (!replica) return std::nullopt;
  return replica->State(/*with_dedup_table=*/false);
}

bool StoreCore::Holds(ChunkHandle handle) const {
  absl::MutexLock lock(&store_.mutex);
  return store_.replicas.contains(handle);
}

bool StoreCore::IsAtRest(ChunkHandle handle, Epoch epoch) {
  absl::MutexLock lock(&store_.mutex);
  const auto replica = store_.Find(handle);
  if (!replica || replica->damaged() || replica->epoch() != epoch) return false;
  const bool waits = std::any_of(store_.queue.begin(), store_.queue.end(), [&](const auto& queued) {
    return HandleOf(queued.second.record) == handle;
  });
  return !waits && !(store_.group_pending && store_.in_flight.contains(handle));
}

bool StoreCore::WasDeleted(ChunkHandle handle) const {
  absl::MutexLock lock(&store_.mutex);
  return store_.deleted.Contains(handle);
}

std::vector<ReplicaState> StoreCore::List(ChunkHandle after, size_t limit) const {
  std::vector<ReplicaState> states;
  absl::MutexLock lock(&store_.mutex);
  states.reserve(std::min<size_t>(limit, store_.replicas.size()));
  for (auto at = store_.replicas.upper_bound(after);
       at != store_.replicas.end() && states.size() < limit; ++at)
    states.push_back(at->second->State(/*with_dedup_table=*/false));
  return states;
}

std::optional<ChunkHandle> StoreCore::TakeNewlySealed() {
  absl::MutexLock lock(&store_.mutex);
  if (store_.newly_sealed.empty()) return std::nullopt;
  const ChunkHandle handle = store_.newly_sealed.front();
  store_.newly_sealed.pop_front();
  return handle;
}

ChunkStore::Usage StoreCore::usage() const {
  absl::MutexLock lock(&store_.mutex);
  ChunkStore::Usage usage;
  usage.total_bytes = store_.space.total_bytes;
  const uint64_t reserved = store_.options.reserved_bytes + store_.accepted_since_refresh;
  usage.available_bytes = store_.space.available_bytes > reserved && !store_.out_of_space
                              ? store_.space.available_bytes - reserved
                              : 0;
  usage.total_inodes = store_.inodes.total();
  usage.available_inodes = store_.inodes.available();
  // Placement and the choice of a disk go by free bytes.
  if (store_.inodes.is_exhausted()) usage.available_bytes = 0;
  usage.chunks = store_.replicas.size();
  usage.highest_handle = store_.highest_handle;
  usage.unapplied_bytes = store_.unapplied_bytes;
  usage.compressed_bytes = store_.compressed_bytes;
  usage.plain_bytes = store_.plain_bytes;
  usage.uses = uses();
  return usage;
}

std::vector<StoreCore::DamageFound> StoreCore::TakeDamageFound() {
  absl::MutexLock lock(&store_.mutex);
  return std::exchange(store_.damage_found, {});
}

bool StoreCore::HasDamageFound() const {
  absl::MutexLock lock(&store_.mutex);
  return !store_.damage_found.empty();
}

uint64_t StoreCore::unapplied_bytes() const {
  absl::MutexLock lock(&store_.mutex);
  return store_.unapplied_bytes;
}

absl::Status StoreCore::MakeSegment() {
  APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  absl::Status status = store_.journal->MakeSegment();
  if (status.ok()) return status;
  // A full disk has not failed: the existing segments can be reused.
  status = store_.FailUnlessFull(status);
  absl::MutexLock lock(&store_.mutex);
  store_.out_of_space = store_.out_of_space || HasReason(status, v1::NO_SPACE);
  return status;
}

void StoreCore::BeginErasure() {
  // Groups that could not be replayed may have this disk's only copy of acknowledged appends.
  if (!found_damage_) store_.journal->BeginErasure();
}

absl::StatusOr<bool> StoreCore::ContinueErasure() {
  {
    // An overwrite takes new blocks while a snapshot has the old ones. The store needs its reserve
    // for checkpoints and deletions.
    absl::MutexLock lock(&store_.mutex);
    APPENDFS_RETURN_IF_ERROR(store_.failed);
    if (store_.out_of_space || store_.space.available_bytes <= store_.options.reserved_bytes)
      return false;
  }
  const absl::StatusOr<bool> has_erased = store_.journal->EraseSegment();
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(has_erased.status()));
  if (*has_erased || !store_.journal->ErasureAwaitsTrim()) return *has_erased;
  APPENDFS_RETURN_IF_ERROR(Checkpoint());
  return !store_.journal->ErasureAwaitsTrim();
}

absl::Status StoreCore::RefreshSpace() {
  // Open files keep working after the directory is removed or mounted over, so check by path.
  APPENDFS_RETURN_IF_ERROR(store_.CheckIsOurs());
  uint64_t created_files = 0;
  {
    absl::MutexLock lock(&store_.mutex);
    created_files = store_.inodes.created();
  }
  auto found = store_.fs.GetSpace(store_.directory);
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(found.status()));
  const FileSystem::Space space = *found;
  absl::MutexLock lock(&store_.mutex);
  store_.space = space;
  store_.inodes.OnMeasured(space, created_files);
  // Data in the journal will need space again when it is written to chunk files.
  store_.accepted_since_refresh = store_.unapplied_bytes;
  return absl::OkStatus();
}

}  // namespace appendfs
