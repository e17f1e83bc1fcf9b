#include "chunkserver/store/disks/disk_set.h"

#include <glog/logging.h>
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "chunkserver/store/disks/disk_selector.h"
#include "chunkserver/store/layout.h"
#include "common/str_cat.h"
#include "common/util/parallel.h"

namespace appendfs {
namespace {

// A disk that stalls for this long is reported to operators.
constexpr Duration kStallReportThreshold = std::chrono::seconds(30);

// Returns true for a disk error, and false for a configuration error by the operator.
bool IsDiskError(const absl::Status& status) {
  constexpr Reason kConfigurationErrors[] = {v1::WRONG_CLUSTER, v1::WRONG_SERVER,
                                             v1::VERSION_MISMATCH, v1::NOT_READY};
  return std::none_of(std::begin(kConfigurationErrors), std::end(kConfigurationErrors),
                      [&](Reason reason) { return HasReason(status, reason); });
}

// Returns the size of each directory's open-file cache. Together the caches use a third of the
// descriptor limit, since a file written with direct I/O takes two descriptors. They should be no
// smaller, because a file that is closed before its sync has to be read back.
size_t MaxOpenFiles(size_t directories, size_t wanted) {
  constexpr size_t kMinOpenFiles = 16;
  rlimit descriptors = {};
  if (getrlimit(RLIMIT_NOFILE, &descriptors) != 0) return wanted;
  const size_t share = descriptors.rlim_cur / 3 / directories;
  return std::min(wanted, std::max(share, kMinOpenFiles));
}

absl::Status CheckNames(const std::vector<std::string>& directories) {
  if (directories.empty()) return MakeError(v1::INVALID, "a chunk store needs a data directory");
  std::set<std::string> names;
  for (const std::string& directory : directories)
    if (!names.insert((std::filesystem::path(directory) / "").lexically_normal()).second)
      return MakeError(v1::INVALID, StrCat("data directory ", directory, " is named twice"));
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<ThreadedChunkStore>> OpenOne(FileSystem& fs, const Clock& clock,
                                                            const std::string& directory,
                                                            bool may_make,
                                                            const StoreOptions& options) {
  if (!may_make) {
    APPENDFS_ASSIGN_OR_RETURN(bool exists, fs.Exists(directory));
    if (!exists)
      return MakeError(v1::NO_ENTRY, StrCat(directory,
                                            " is missing; mount its disk, or make an "
                                            "empty directory for a new one"));
  }
  return ThreadedChunkStore::Open(fs, clock, directory, options);
}

absl::Status AgreeOnIdentity(const StoreDisks& disks) {
  const StoreDisk* first = nullptr;
  for (const auto& disk : disks)
    if (disk->store && disk->store->identity().server && first == nullptr) first = disk.get();
  if (first == nullptr) return absl::OkStatus();
  const StoreIdentity ours = first->store->identity();
  for (const auto& disk : disks) {
    if (!disk->store) continue;
    const StoreIdentity identity = disk->store->identity();
    if (!identity.server && identity.cluster_uuid.empty()) {
      APPENDFS_RETURN_IF_ERROR(disk->store->SetIdentity(ours));
      LOG(INFO) << "disk " << disk->directory << " is new to server " << ours.server;
    } else if (identity.cluster_uuid != ours.cluster_uuid) {
      return MakeError(v1::WRONG_CLUSTER,
                       StrCat(first->directory, " belongs to cluster ", ours.cluster_uuid, ", ",
                              disk->directory, " to cluster ", identity.cluster_uuid,
                              "; a server's directories are all of one cluster"));
    } else if (identity.server != ours.server) {
      return MakeError(v1::WRONG_SERVER, StrCat(first->directory, " belongs to server ",
                                                ours.server, ", ", disk->directory, " to server ",
                                                identity.server, "; start each server on its own"));
    }
  }
  return absl::OkStatus();
}

// Opens the directories of a DiskSet in parallel, and gives new directories the server identity of
// the existing ones. See DiskSet::Open for the errors and for what counts as a failed directory.
absl::StatusOr<StoreDisks> OpenDisks(FileSystem& fs, const Clock& clock,
                                     const std::vector<std::string>& directories,
                                     const StoreOptions& options) {
  APPENDFS_RETURN_IF_ERROR(CheckNames(directories));
  // If any directory is already initialized, do not create missing ones: they are probably on
  // unmounted disks. An empty directory is a new disk.
  bool established = false;
  for (const std::string& directory : directories) {
    absl::StatusOr<bool> exists = fs.Exists(layout::IdentityPath(directory));
    established = established || !exists.ok() || *exists;
  }
  const bool may_make = !established || directories.size() == 1;
  StoreOptions each = options;
  each.max_open_files = MaxOpenFiles(directories.size(), options.max_open_files);
  StoreDisks disks;
  std::vector<absl::Status> outcomes(directories.size());
  for (const std::string& directory : directories)
    disks.push_back(std::make_unique<StoreDisk>(directory));
  ForEachIndex(directories.size(), static_cast<int>(directories.size()), [&](size_t i) {
    auto store = OpenOne(fs, clock, directories[i], may_make, each);
    outcomes[i] = store.status();
    if (store.ok()) disks[i]->store = *std::move(store);
  });
  absl::Status first_failure;
  bool any = false;
  for (size_t i = 0; i < directories.size(); ++i) {
    const absl::Status& outcome = outcomes[i];
    any = any || outcome.ok();
    if (outcome.ok()) continue;
    if (!IsDiskError(outcome)) return outcome;
    LOG(ERROR) << "disk " << directories[i] << " is not used: " << outcome.message();
    if (first_failure.ok()) first_failure = outcome;
    disks[i]->failure = std::string(outcome.message());
  }
  if (!any) return first_failure;
  APPENDFS_RETURN_IF_ERROR(AgreeOnIdentity(disks));
  return disks;
}

}  // namespace

// Receives the events of one directory's store, updates the routes, and forwards the events that
// are still relevant. Called by that store's commit thread.
class DiskSet::DirectoryListener final : public StoreListener {
 public:
  DirectoryListener(DiskSet& owner, StoreDisk& disk) : owner_(owner), disk_(disk) {}

  void OnDurable(std::span<const StoreCompletion> completions) override {
    // Creates and deletes always have a token. Appends without a token are frequent and never
    // change a route, so they skip the lock.
    if (std::any_of(completions.begin(), completions.end(),
                    [](const StoreCompletion& completion) { return completion.token != 0; })) {
      absl::MutexLock lock(&owner_.selector_.mutex);
      for (const StoreCompletion& completion : completions)
        if (completion.token != 0) owner_.selector_.UpdateRoute(completion.handle, disk_);
    }
    owner_.listener_->OnDurable(completions);
  }
  void OnStoreFailed(const absl::Status& why) override { owner_.Retire(disk_, why); }
  void OnReplicaDamaged(ChunkHandle handle, const std::string& why) override {
    {
      absl::MutexLock lock(&owner_.selector_.mutex);
      if (owner_.selector_.Find(handle) != &disk_) return;
    }
    owner_.listener_->OnReplicaDamaged(handle, why);
  }
  void OnReplicasLost(std::span<const ChunkHandle>, const absl::Status&) override {}

 private:
  DiskSet& owner_;
  StoreDisk& disk_;
};

absl::StatusOr<std::unique_ptr<ChunkStore>> DiskSet::Open(
    FileSystem& fs, const Clock& clock, const std::vector<std::string>& directories,
    const StoreOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(StoreDisks disks, OpenDisks(fs, clock, directories, options));
  return std::unique_ptr<ChunkStore>(new DiskSet(std::move(disks)));
}

DiskSet::DiskSet(StoreDisks disks) : selector_(std::move(disks)), drain_(selector_) {}

// Stop all stores before destroying any, because the threads of one store can call into another.
DiskSet::~DiskSet() {
  drain_.Stop();
  for (const auto& disk : selector_.disks())
    if (disk->store) disk->store->Stop();
}

void DiskSet::Submit(StoreChange change, uint64_t token) {
  Stage(std::move(change), token);
  Dispatch();
}

void DiskSet::Stage(StoreChange change, uint64_t token) {
  // Holding the lock keeps the replica from moving to another disk before the change is queued.
  absl::MutexLock lock(&selector_.mutex);
  StoreDisk& disk = selector_.For(change);
  disk.store->Stage(std::move(change), token);
}

void DiskSet::Dispatch() {
  for (const auto& disk : selector_.disks())
    if (disk->store) disk->store->Dispatch();
}

void DiskSet::Retire(StoreDisk& disk, const absl::Status& why) {
  std::vector<ChunkHandle> lost;
  size_t left = 0;
  {
    absl::MutexLock lock(&selector_.mutex);
    disk.failure = std::string(why.message());
    lost = selector_.HandlesOf(disk);
    for (ChunkHandle handle : lost) selector_.Erase(handle);
    for (const auto& other : selector_.disks()) left += other->healthy();
  }
  LOG(ERROR) << "disk " << disk.directory << " is retired, with " << lost.size()
             << " replicas: " << why.message() << "; " << left << " of " << selector_.disks().size()
             << " disks are left";
  listener_->OnReplicasLost(lost, why);
  if (left == 0)
    listener_->OnStoreFailed(MakeError(
        v1::INPUT_OUTPUT, StrCat("no data directory is left; the last: ", why.message())));
}

StoreIdentity DiskSet::identity() const {
  absl::MutexLock lock(&selector_.mutex);
  StoreIdentity identity = selector_.Any().store->identity();
  for (const auto& disk : selector_.disks()) {  // a full disk may have missed the latest update
    if (!disk->store) continue;
    const StoreIdentity other = disk->store->identity();
    identity.generation = std::max(identity.generation, other.generation);
    identity.is_closed = identity.is_closed || other.is_closed;
  }
  return identity;
}

absl::Status DiskSet::SetIdentity(const StoreIdentity& identity) {
  absl::Status first_failure;
  for (const auto& disk : selector_.disks()) {
    {
      absl::MutexLock lock(&selector_.mutex);
      if (!disk->healthy()) continue;
    }
    first_failure.Update(disk->store->SetIdentity(identity));
  }
  return first_failure;
}

void DiskSet::Start(StoreListener& listener) {
  listener_ = &listener;
  for (const auto& disk : selector_.disks())
    if (disk->store)
      disk->store->Start(
          *listeners_.emplace_back(std::make_unique<DirectoryListener>(*this, *disk)));
  if (selector_.disks().size() > 1) drain_.Start(listener);
}

void DiskSet::SetCommitted(ChunkHandle handle, uint64_t length) {
  auto disk = selector_.Holder(handle);
  if (disk.ok()) (*disk)->store->SetCommitted(handle, length);
}

absl::StatusOr<ReadResult> DiskSet::Read(ChunkHandle handle, uint64_t offset, uint32_t length) {
  return selector_.CallHolder(handle,
                              [&](auto& store) { return store.Read(handle, offset, length); });
}

bool DiskSet::IsInMemory(ChunkHandle handle, uint64_t offset, uint32_t length) const {
  const absl::StatusOr<StoreDisk*> disk = selector_.Holder(handle);
  return !disk.ok() || (*disk)->store->IsInMemory(handle, offset, length);
}

absl::StatusOr<ReadResult> DiskSet::Fetch(ChunkHandle handle, uint64_t offset, uint32_t length) {
  return selector_.CallHolder(handle,
                              [&](auto& store) { return store.Fetch(handle, offset, length); });
}

absl::StatusOr<ReadResult> DiskSet::Salvage(ChunkHandle handle, uint64_t offset, uint32_t length) {
  return selector_.CallHolder(handle,
                              [&](auto& store) { return store.Salvage(handle, offset, length); });
}

TimeIndex DiskSet::SalvageTimeIndex(ChunkHandle handle) {
  const auto read = [&](auto& store) -> absl::StatusOr<TimeIndex> {
    return store.SalvageTimeIndex(handle);
  };
  return selector_.CallHolder(handle, read).value_or(TimeIndex());
}

absl::StatusOr<ReplicaState> DiskSet::State(ChunkHandle handle) const {
  return selector_.CallHolder(handle, [&](auto& store) { return store.State(handle); });
}

std::vector<ReplicaState> DiskSet::List(ChunkHandle after, size_t limit) const {
  absl::MutexLock lock(&selector_.mutex);
  return selector_.List(after, limit);
}

absl::StatusOr<uint32_t> DiskSet::PrefixCrc32c(ChunkHandle handle, uint64_t length) {
  return selector_.CallHolder(handle,
                              [&](auto& store) { return store.PrefixCrc32c(handle, length); });
}

absl::StatusOr<TimeIndex> DiskSet::ReadTimeIndex(ChunkHandle handle) {
  return selector_.CallHolder(handle, [&](auto& store) { return store.ReadTimeIndex(handle); });
}

// An import that reserves the handle's route until the import has finished or been abandoned.
class DiskSet::RoutedImport final : public Import {
 public:
  RoutedImport(DiskSet& owner, StoreDisk& disk, ChunkHandle handle, std::unique_ptr<Import> import)
      : owner_(owner), disk_(disk), handle_(handle), import_(std::move(import)) {}
  ~RoutedImport() override {
    import_.reset();
    absl::MutexLock lock(&owner_.selector_.mutex);
    owner_.selector_.UpdateRoute(handle_, disk_);
  }
  absl::Status Write(std::string_view bytes) override { return import_->Write(bytes); }
  void SetTimeIndex(TimeIndex index) override { import_->SetTimeIndex(std::move(index)); }
  absl::Status Finish(uint64_t length, uint32_t crc32c, uint64_t mtime_ns,
                      const v1::DedupMemory& dedup_table, bool seal) override {
    APPENDFS_RETURN_IF_ERROR(import_->Finish(length, crc32c, mtime_ns, dedup_table, seal));
    absl::MutexLock lock(&owner_.selector_.mutex);
    if (!disk_.healthy()) return MakeError(v1::INPUT_OUTPUT, disk_.failure);
    return absl::OkStatus();
  }

 private:
  DiskSet& owner_;
  StoreDisk& disk_;
  const ChunkHandle handle_;
  std::unique_ptr<Import> import_;
};

absl::StatusOr<std::unique_ptr<ChunkStore::Import>> DiskSet::BeginImport(
    const ReplicaIdentity& identity, Epoch epoch) {
  StoreDisk* disk;
  {
    absl::MutexLock lock(&selector_.mutex);
    disk = selector_.Find(identity.handle);
    if (disk == nullptr) {
      disk = selector_.ForNew();
      if (disk == nullptr) return MakeError(v1::INPUT_OUTPUT, "no data directory is left");
      selector_.Set(identity.handle, *disk);
    }
  }
  auto import = disk->store->BeginImport(identity, epoch);
  if (import.ok())
    return std::make_unique<RoutedImport>(*this, *disk, identity.handle, *std::move(import));
  absl::MutexLock lock(&selector_.mutex);
  selector_.UpdateRoute(identity.handle, *disk);
  return import.status();
}

std::optional<ChunkHandle> DiskSet::TakeNewlySealed() {
  for (const auto& disk : selector_.disks())
    if (const auto handle = disk->store ? disk->store->TakeNewlySealed() : std::nullopt)
      return handle;
  return std::nullopt;
}

absl::StatusOr<std::unique_ptr<ChunkStore::Compression>> DiskSet::BeginCompression(
    ChunkHandle handle) {
  return selector_.CallHolder(handle, [&](auto& store) { return store.BeginCompression(handle); });
}

std::unique_ptr<StoredFrames> DiskSet::OpenFrames(ChunkHandle handle) const {
  const absl::StatusOr<StoreDisk*> disk = selector_.Holder(handle);
  return disk.ok() ? (*disk)->store->OpenFrames(handle) : nullptr;
}

ChunkStore::Usage DiskSet::usage() const {
  Usage sum;
  absl::MutexLock lock(&selector_.mutex);
  sum.chunks = selector_.size();
  for (const auto& disk : selector_.disks()) {
    if (!disk->store) continue;
    const Usage usage = disk->store->usage();
    sum.highest_handle = std::max(sum.highest_handle, usage.highest_handle);
    sum.uses += usage.uses;
    if (!disk->healthy() || disk->draining) continue;
    sum.total_bytes += usage.total_bytes;
    sum.available_bytes += usage.available_bytes;
    sum.unapplied_bytes = std::max(sum.unapplied_bytes, usage.unapplied_bytes);
    sum.compressed_bytes += usage.compressed_bytes;
    sum.plain_bytes += usage.plain_bytes;
  }
  return sum;
}

bool DiskSet::IsStalled(ChunkHandle handle) const {
  absl::MutexLock lock(&selector_.mutex);
  const StoreDisk* disk = selector_.Find(handle);
  return (disk != nullptr ? *disk : selector_.Any()).store->IsStalled();
}

uint64_t DiskSet::DiskOf(ChunkHandle handle) const {
  if (selector_.disks().size() == 1) return 0;
  const absl::StatusOr<StoreDisk*> disk = selector_.Holder(handle);
  return disk.ok() ? (*disk)->store->disk_id() : 0;
}

void DiskSet::DrainDisks(std::span<const uint64_t> ids) { drain_.SetDrained(ids); }

void DiskSet::SkipTo(uint64_t disk_id, uint64_t position) {
  for (const auto& disk : selector_.disks())
    if (disk->store) disk->store->SkipTo(disk_id, position);
}

void DiskSet::ScrubNow() {
  for (const auto& disk : selector_.disks())
    if (disk->store) disk->store->ScrubNow();
}

void DiskSet::SetScrubRate(Duration period, uint64_t bytes_per_second) {
  for (const auto& disk : selector_.disks())
    if (disk->store) disk->store->SetScrubRate(period, bytes_per_second);
}

absl::StatusOr<uint64_t> DiskSet::Verify(ChunkHandle handle) {
  return selector_.CallHolder(handle, [&](auto& store) { return store.Verify(handle); });
}

std::vector<DiskState> DiskSet::disks() const {
  std::vector<DiskState> states;
  absl::MutexLock lock(&selector_.mutex);
  for (const auto& disk : selector_.disks()) {
    DiskState state{.directory = disk->directory,
                    .failure = disk->failure,
                    .draining = disk->draining,
                    .drain_blocker = disk->drain_blocker};
    if (disk->store) {
      if (disk->healthy() && disk->store->PendingWriteTime() >= kStallReportThreshold)
        state.failure = "it has not responded for half a minute";
      const Usage usage = disk->store->usage();
      state.id = disk->store->disk_id();
      state.total_bytes = usage.total_bytes;
      state.available_bytes = disk->healthy() ? usage.available_bytes : 0;
      state.total_inodes = usage.total_inodes;
      state.available_inodes = usage.available_inodes;
      state.chunks = disk->chunks;
      state.compressed_bytes = usage.compressed_bytes;
      state.plain_bytes = usage.plain_bytes;
      state.scrub = disk->store->scrub();
      state.position = disk->store->position();
    }
    states.push_back(std::move(state));
  }
  return states;
}

}  // namespace appendfs
