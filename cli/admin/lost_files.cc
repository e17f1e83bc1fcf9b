#include "cli/admin/lost_files.h"

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_format.h"
#include "common/ids.h"

namespace appendfs::cli {

absl::StatusOr<v1::ListUnknownResponse> ListAllUnknown(
    absl::FunctionRef<absl::StatusOr<v1::ListUnknownResponse>(const v1::ListUnknownRequest&)>
        list) {
  v1::ListUnknownRequest request;
  APPENDFS_ASSIGN_OR_RETURN(v1::ListUnknownResponse all, list(request));
  while (!all.chunks().empty() && static_cast<uint64_t>(all.chunks_size()) < all.chunk_count()) {
    request.set_after(all.chunks().rbegin()->handle());
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListUnknownResponse next, list(request));
    if (next.chunks().empty()) break;
    all.mutable_chunks()->MergeFrom(next.chunks());
  }
  return all;
}

std::vector<LostFile> GroupByFile(std::span<const v1::UnknownChunk> chunks) {
  std::map<uint64_t, LostFile> files;
  for (const v1::UnknownChunk& chunk : chunks) {
    if (chunk.length() == 0) continue;
    LostFile& file = files[chunk.inode()];
    file.inode = chunk.inode();
    if (!chunk.path().empty()) file.path = chunk.path();
    file.chunks.push_back(chunk);
  }
  std::vector<LostFile> list;
  for (auto& [inode, file] : files) {
    // Bytes that a recovery has cut off are on one server, and start where the next chunk does.
    std::ranges::sort(file.chunks, {}, [](const v1::UnknownChunk& chunk) {
      return std::tuple(chunk.offset(), chunk.replicas_size() == 1, chunk.handle());
    });
    list.push_back(std::move(file));
  }
  std::ranges::stable_sort(list, {}, &LostFile::path);
  return list;
}

absl::Status CheckIntactQuorum(const v1::UnknownChunk& chunk) {
  const int damaged = static_cast<int>(chunk.damaged_replicas());
  if (damaged == 0 || chunk.replicas_size() - damaged >= kWriteQuorum) return absl::OkStatus();
  return MakeError(v1::REPLICA_DAMAGED,
                   absl::StrFormat("chunk %u is damaged on %d of %d chunkservers, so data may be "
                                   "missing: copy their files %016x.data or .zst by hand",
                                   chunk.handle(), damaged, chunk.replicas_size(), chunk.handle()));
}

void DropRestoredChunks(LostFile& file, uint64_t end) {
  std::erase_if(file.chunks, [end](const v1::UnknownChunk& chunk) { return chunk.offset() < end; });
}

void SortForReading(std::vector<OrphanReplica>& replicas) {
  uint64_t newest = 0;
  for (const OrphanReplica& replica : replicas) newest = std::max(newest, replica.epoch);
  const bool decided =
      std::ranges::count(replicas, newest, &OrphanReplica::epoch) >= kReplicationFactor / 2 + 1;
  std::ranges::stable_sort(replicas, std::greater(), [&](const OrphanReplica& replica) {
    return std::tuple(decided && replica.epoch == newest, replica.length);
  });
}

}  // namespace appendfs::cli
