#include "chunkserver/store/journal/replica_loader.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <queue>
#include <utility>
#include <vector>

#include "chunkserver/store/layout.h"
#include "common/os/directory_reader.h"
#include "common/str_cat.h"
#include "common/util/parallel.h"

namespace appendfs {
namespace {

// Loads each fan-out directory on one thread. A server may have millions of replicas, so an intact
// one costs four system calls, and no entry in any hash table.
class ReplicaLoader {
 public:
  ReplicaLoader(FileSystem& fs, const std::string& directory, const RecoverStoreOptions& options)
      : fs_(fs), directory_(directory), options_(options) {}

  absl::StatusOr<LoadedReplicas> Run();

 private:
  // What a fan-out directory has for one handle.
  struct Entry {
    ChunkHandle handle;
    bool has_data = false, has_compressed = false, has_sidecar = false;
    bool is_checked = false;
    std::shared_ptr<StoredReplica> replica;
  };
  struct FanOut {
    uint32_t index = 0;
    std::string path;
    std::vector<Entry> entries;  // sorted by handle
    size_t merged = 0;           // entries that Merge has taken
    uint64_t highest_sequence = 0;
  };

  absl::Status List(FanOut& fan_out);
  absl::Status Load(FanOut& fan_out);
  absl::StatusOr<Sidecar> ReadSidecar(DirectoryReader* reader, ChunkHandle handle) const;
  std::shared_ptr<StoredReplica> MakeReplica(ChunkHandle handle,
                                             const absl::StatusOr<Sidecar>& sidecar) const;
  bool HasExpectedFile(DirectoryReader* reader, const Entry& entry) const;
  static LoadedReplicas Merge(std::vector<FanOut> fan_outs);

  FileSystem& fs_;
  const std::string& directory_;
  const RecoverStoreOptions& options_;
  std::atomic<uint64_t> steps_done_{0}, total_steps_{0};
};

absl::StatusOr<LoadedReplicas> ReplicaLoader::Run() {
  std::vector<FanOut> fan_outs;
  for (uint32_t i = 0; i < layout::kFanOut; ++i)
    fan_outs.push_back({.index = i, .path = layout::FanOutDirectory(directory_, i)});
  APPENDFS_RETURN_IF_ERROR(
      TryEachIndex(fan_outs.size(), options_.threads, [&](size_t i) { return List(fan_outs[i]); }));
  APPENDFS_RETURN_IF_ERROR(
      TryEachIndex(fan_outs.size(), options_.threads, [&](size_t i) { return Load(fan_outs[i]); }));
  return Merge(std::move(fan_outs));
}

absl::Status ReplicaLoader::List(FanOut& fan_out) {
  using Kind = layout::ChunkFileName::Kind;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs_.List(fan_out.path));
  // An earlier process may have renamed files and crashed before it synced the directory. Make
  // those renames durable, because this process relies on them.
  if (!options_.read_only && !names.empty())
    APPENDFS_RETURN_IF_ERROR(fs_.SyncDirectory(fan_out.path));
  std::vector<layout::ChunkFileName> files;
  for (const std::string& name : names) {
    const auto parsed = layout::ParseChunkFileName(name);
    if (!parsed) continue;
    if (parsed->kind != Kind::kUnfinished)
      files.push_back(*parsed);
    else if (!options_.read_only)
      APPENDFS_RETURN_IF_ERROR(fs_.Remove(StrCat(fan_out.path, "/", name)));
  }
  // The order of handles is that of creation, and so roughly that of the inodes on the disk.
  std::ranges::sort(files, {}, &layout::ChunkFileName::handle);
  std::vector<Entry>& entries = fan_out.entries;
  entries.reserve(files.size() / 2);
  for (const auto& [handle, kind] : files) {
    if (entries.empty() || entries.back().handle != handle) entries.push_back({.handle = handle});
    entries.back().has_data |= kind == Kind::kData;
    entries.back().has_compressed |= kind == Kind::kCompressed;
    entries.back().has_sidecar |= kind == Kind::kSidecar;
  }
  total_steps_ += 2 * std::ranges::count_if(entries, &Entry::has_sidecar);
  return absl::OkStatus();
}

absl::Status ReplicaLoader::Load(FanOut& fan_out) {
  if (fan_out.entries.empty()) return absl::OkStatus();
  const std::unique_ptr<DirectoryReader> fast_path = OpenDirectoryReader(fs_, fan_out.path);
  for (Entry& entry : fan_out.entries) {
    if (!entry.has_sidecar) continue;
    // Files that an operator has put into the wrong directory must not pass for the replica's.
    DirectoryReader* reader =
        layout::FanOutOf(entry.handle) == fan_out.index ? fast_path.get() : nullptr;
    const absl::StatusOr<Sidecar> sidecar = ReadSidecar(reader, entry.handle);
    if (IsOutOfDescriptors(sidecar.status())) return sidecar.status();
    entry.replica = MakeReplica(entry.handle, sidecar);
    entry.is_checked = HasExpectedFile(reader, entry);
    fan_out.highest_sequence = std::max(fan_out.highest_sequence, entry.replica->checkpointed());
    const uint64_t done = steps_done_ += entry.is_checked ? 2 : 1;
    if (options_.progress) options_.progress(directory_, done, total_steps_);
  }
  return absl::OkStatus();
}

absl::StatusOr<Sidecar> ReplicaLoader::ReadSidecar(DirectoryReader* reader,
                                                   ChunkHandle handle) const {
  if (const auto content =
          reader ? reader->ReadSmallFile(layout::SidecarName(handle).data()) : std::nullopt) {
    absl::StatusOr<Sidecar> sidecar = DecodeSidecar(*content, "", handle, SidecarParts::kResident);
    if (sidecar.ok()) return sidecar;
  }
  const std::string path = layout::SidecarPath(directory_, handle);
  APPENDFS_ASSIGN_OR_RETURN(const std::string content, ReadWholeFile(fs_, path));
  return DecodeSidecar(content, path, handle, SidecarParts::kResident);
}

std::shared_ptr<StoredReplica> ReplicaLoader::MakeReplica(
    ChunkHandle handle, const absl::StatusOr<Sidecar>& sidecar) const {
  if (!sidecar.ok()) {
    auto replica = std::make_shared<StoredReplica>();
    replica->Apply(CreateReplica{.identity = {.handle = handle}}, 0);
    replica->Damage(std::string(FromAbsl(sidecar.status().message())));
    return replica;
  }
  auto replica = std::make_shared<StoredReplica>(*sidecar);
  if (!options_.cluster_uuid.empty() && !sidecar->cluster_uuid.empty() &&
      sidecar->cluster_uuid != options_.cluster_uuid)
    replica->Damage(StrCat(layout::SidecarPath(directory_, handle), ": sidecar of cluster ",
                           sidecar->cluster_uuid));
  return replica;
}

bool ReplicaLoader::HasExpectedFile(DirectoryReader* reader, const Entry& entry) const {
  const StoredReplica& replica = *entry.replica;
  const bool compressed = replica.compressed();
  if (replica.damaged() || entry.has_compressed != compressed || entry.has_data == compressed)
    return false;
  const uint64_t expected = compressed ? replica.stored_bytes() : replica.length();
  if (reader != nullptr) {
    const layout::FileName name =
        compressed ? layout::CompressedName(entry.handle) : layout::DataName(entry.handle);
    return reader->SizeOf(name.data()) == expected;
  }
  const auto file = fs_.Open(compressed ? layout::CompressedPath(directory_, entry.handle)
                                        : layout::DataPath(directory_, entry.handle),
                             FileSystem::OpenMode::kRead);
  const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  return size.ok() && *size == expected;
}

LoadedReplicas ReplicaLoader::Merge(std::vector<FanOut> fan_outs) {
  LoadedReplicas loaded;
  // Inserting in ascending order needs no search, and leaves the nodes of the B-tree full.
  using Cursor = std::pair<ChunkHandle, FanOut*>;
  std::priority_queue<Cursor, std::vector<Cursor>, std::greater<>> next;
  for (FanOut& fan_out : fan_outs) {
    loaded.highest_sequence = std::max(loaded.highest_sequence, fan_out.highest_sequence);
    if (!fan_out.entries.empty()) next.emplace(fan_out.entries.front().handle, &fan_out);
  }
  while (!next.empty()) {
    FanOut& fan_out = *next.top().second;
    next.pop();
    Entry& entry = fan_out.entries[fan_out.merged++];
    if (fan_out.merged < fan_out.entries.size())
      next.emplace(fan_out.entries[fan_out.merged].handle, &fan_out);
    if (entry.has_sidecar)
      loaded.replicas.emplace_hint(loaded.replicas.end(), entry.handle, std::move(entry.replica));
    if (entry.is_checked) continue;
    if (entry.has_sidecar) loaded.unchecked.insert(entry.handle);
    if (entry.has_data) loaded.data_files.insert(entry.handle);
    if (entry.has_compressed) loaded.compressed_files.insert(entry.handle);
  }
  return loaded;
}

}  // namespace

absl::StatusOr<LoadedReplicas> LoadReplicas(FileSystem& fs, const std::string& directory,
                                            const RecoverStoreOptions& options) {
  return ReplicaLoader(fs, directory, options).Run();
}

}  // namespace appendfs
