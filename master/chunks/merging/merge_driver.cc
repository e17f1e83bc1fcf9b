#include "master/chunks/merging/merge_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/merging/merge_runs.h"
#include "master/state/chunk_pages.h"
#include "master/state/retention.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// A scan reads this many chunks, and then continues to the end of the current file, up to the
// maximum.
constexpr size_t kMergeScanBatchSize = 1000;
constexpr size_t kMaxMergeScanBatchSize = 20000;
// A scan of given files reads at most this many chunks of each; the next scan continues there.
constexpr size_t kMaxChunksScannedPerFile = 4096;

// Returns where the scan for a small chunk at `offset` starts. A run that includes the chunk begins
// within one chunk size of it. Looking further back also finds runs that were not merged because
// they ended with the file's last chunk at the time.
uint64_t ScanStartFor(uint64_t offset, uint64_t chunk_bytes) {
  constexpr uint64_t kChunksBack = 64;
  return offset - std::min(offset, kChunksBack * chunk_bytes);
}

struct ScannedChunks {
  std::vector<v1::Chunk> chunks;
  std::string next;  // table key at which the next scan continues; empty at the end
  std::vector<std::pair<InodeId, uint64_t>> unfinished;  // files and offsets that are left to scan
};

absl::StatusOr<ScannedChunks> ScanAllFiles(const KeyValueReader& tables, const std::string& from) {
  ScannedChunks seen;
  bool parsed = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kChunks, "", from, [&](std::string_view key, std::string_view value) {
        v1::ChunkRecord record;
        parsed = record.ParseFromArray(value.data(), static_cast<int>(value.size()));
        if (!parsed) return false;
        const size_t count = seen.chunks.size();
        if (count >= kMaxMergeScanBatchSize ||
            (count >= kMergeScanBatchSize &&
             seen.chunks.back().inode() != record.chunk().inode())) {
          seen.next = key;
          return false;
        }
        seen.chunks.push_back(std::move(*record.mutable_chunk()));
        return true;
      }));
  if (!parsed) return MakeError(v1::INPUT_OUTPUT, "a chunk in the metadata tables is damaged");
  return seen;
}

absl::StatusOr<ScannedChunks> ScanFiles(const KeyValueReader& tables, const MergeScan& scan) {
  ScannedChunks seen;
  for (size_t i = 0; i < scan.files.size(); ++i) {
    const InodeId inode = scan.files[i];
    const absl::StatusOr<uint32_t> first = FindChunkIndex(tables, inode, scan.offsets[i]);
    if (HasReason(first.status(), v1::NO_ENTRY)) continue;  // removed, or in the trash
    if (!first.ok()) return first.status();
    size_t count = 0;
    APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, inode, *first, [&](v1::ChunkRecord& record) {
      seen.chunks.push_back(std::move(*record.mutable_chunk()));
      return ++count < kMaxChunksScannedPerFile;
    }));
    if (count == kMaxChunksScannedPerFile)
      seen.unfinished.emplace_back(inode, seen.chunks.back().base_offset());
  }
  return seen;
}

// Adds each run's modification time from the tables. If files are retained, also adds the SHA-256
// of the parts, so that the servers verify that they merge the bytes that were sealed.
absl::Status AddRecords(const KeyValueReader& tables, std::vector<MergeRun>& runs) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained, RetentionTime(tables));
  for (MergeRun& run : runs)
    for (const v1::Chunk& part : run.parts) {
      APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> record,
                                FindChunk(tables, ChunkHandle(part.handle())));
      if (record) run.mtime_ns = std::max(run.mtime_ns, record->mtime_ns());
      if (retained > 0) run.sha256.push_back(record ? record->sha256() : "");
    }
  return absl::OkStatus();
}

}  // namespace

MergeDriver::MergeDriver(ClusterState& cluster, HandleAllocator& handle_allocator,
                         GcDriver& gc_driver, RepairPlanner& repair,
                         std::function<void(InodeId)> on_merged)
    : cluster_(cluster),
      handle_allocator_(handle_allocator),
      gc_driver_(gc_driver),
      repair_(repair),
      on_merged_(std::move(on_merged)),
      max_chunk_bytes_(cluster.options().merging.max_chunk_bytes != 0
                           ? cluster.options().merging.max_chunk_bytes
                           : cluster.options().chunk_bytes),
      planner_(cluster.options().merging),
      keep_parts_(cluster.options().merging.keep_parts) {}

void MergeDriver::OnSettled(const RecoveryResult& chunk) {
  if (chunk.outcome == RecoveryResult::Outcome::kSealed && chunk.record.length() > 0 &&
      chunk.record.length() <= max_chunk_bytes_ / 2)
    planner_.OnSmallChunk(chunk.inode(),
                          ScanStartFor(chunk.record.base_offset(), max_chunk_bytes_));
}

// Repairs take priority. Servers also need ample free space, because merged data is stored twice
// until the parts are deleted.
bool MergeDriver::MayMerge(Duration now) const {
  if (cluster_.safe_mode || repair_.waiting() > 0 || repair_.rechecking_all() ||
      !cluster_.servers.LiveReported())
    return false;
  const std::vector<PlacementCandidate> candidates = cluster_.servers.Candidates(now);
  return candidates.size() >= kReplicationFactor &&
         std::all_of(candidates.begin(), candidates.end(), [](const PlacementCandidate& server) {
           return !server.suspect && server.available_bytes >= server.capacity_bytes / 5;
         });
}

void MergeDriver::OnTick(Duration now) {
  if (!MayMerge(now)) return;
  if (std::optional<MergeScan> scan = planner_.TakeScan(now))
    cluster_.Post([this, scan = *std::move(scan)] { ScanForRuns(scan); });
  while (const MergeRun* run = planner_.Next(now)) {
    const absl::StatusOr<ChunkPlacement> placement =
        PlaceChunkInCopyset(cluster_.servers, run->length, now);
    std::optional<v1::ConformRequest::Item> item = BuildCommandFor(*run);
    if (!placement.ok() || !item) {
      planner_.Skip();
      continue;
    }
    const ChunkHandle handle = handle_allocator_.Take();
    if (!handle) return;  // more handles are being reserved
    item->set_handle(handle.value());
    for (ServerId member : planner_.Begin(handle, placement->members, now).members)
      Build(handle, member, *item);
  }
}

void MergeDriver::ScanForRuns(const MergeScan& scan) {
  const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
  absl::StatusOr<ScannedChunks> seen =
      scan.all_from ? ScanAllFiles(*tables, *scan.all_from) : ScanFiles(*tables, scan);
  if (!seen.ok()) {
    LOG(ERROR) << "cannot scan for chunks to merge: " << seen.status().message();
    seen = ScannedChunks();
  }
  std::vector<MergeRun> runs = FindMergeRuns(seen->chunks, max_chunk_bytes_);
  // Files in the trash have chunks too, but the log would refuse to change them.
  std::erase_if(runs, [&tables](const MergeRun& run) {
    return !FindInode(*tables, run.inode).value_or(std::nullopt);
  });
  if (const absl::Status status = AddRecords(*tables, runs); !status.ok()) {
    LOG(ERROR) << "cannot scan for chunks to merge: " << status.message();
    runs.clear();
  }
  for (MergeRun& run : runs) run.rescan_offset = ScanStartFor(run.base_offset, max_chunk_bytes_);
  absl::MutexLock lock(&cluster_.mutex);
  for (const auto& [inode, offset] : seen->unfinished) planner_.OnSmallChunk(inode, offset);
  planner_.OnRuns(std::move(runs), std::move(seen->next), cluster_.Now());
}

std::optional<v1::ConformRequest::Item> MergeDriver::BuildCommandFor(const MergeRun& run) const {
  v1::ConformRequest::Item item;
  item.set_inode(run.inode.value());
  item.set_epoch(1);
  item.set_base_offset(run.base_offset);
  item.set_length(run.length);
  item.set_seal(true);
  item.set_check_crc(true);
  item.set_crc32c(run.crc32c);
  item.set_mtime_ns(run.mtime_ns);
  for (size_t i = 0; i < run.parts.size(); ++i) {
    const v1::Chunk& chunk = run.parts[i];
    const SealedChunk* sealed = cluster_.chunks.FindSealed(ChunkHandle(chunk.handle()));
    if (sealed == nullptr) return std::nullopt;  // the part was removed after the scan
    v1::ConformRequest::Part& part = *item.add_parts();
    part.set_handle(chunk.handle());
    part.set_epoch(chunk.epoch());
    part.set_length(chunk.length());
    if (!run.sha256.empty()) part.set_sha256(run.sha256[i]);
    for (const SealedChunk::Replica& replica : sealed->replicas()) {
      const ServerState& server = cluster_.servers.AtSlot(replica.server);
      if (server.alive && replica.health == ReplicaHealth::kGood)
        *part.add_sources() = cluster_.servers.AddressOf(server.id);
    }
    // Two sources are needed, because a server does not copy from itself.
    if (part.sources_size() < kWriteQuorum) return std::nullopt;
  }
  return item;
}

void MergeDriver::Build(ChunkHandle handle, ServerId server, v1::ConformRequest::Item item) {
  const uint64_t registration = cluster_.servers.Find(server)->registration;
  cluster_.Send(server, std::move(item),
                [this, handle, server, registration](
                    const absl::StatusOr<v1::ConformResponse::Item>& result) CLUSTER_LOCKED {
                  if (!result.ok())
                    LOG(WARNING) << "merge failed: chunk=" << handle << " server=" << server << ": "
                                 << result.status().message();
                  std::optional<MergePlanner::Built> built;
                  if (result.ok()) built = {server, registration};
                  if (planner_.OnAnswer(handle, built)) Log(handle);
                });
}

void MergeDriver::Log(ChunkHandle handle) {
  const MergePlanner::Merge& merge = planner_.Find(handle);
  v1::MetaOp op;
  v1::MergeChunksOp& logged = *op.mutable_merge_chunks();
  logged.set_handle(handle.value());
  for (const v1::Chunk& part : merge.run.parts) logged.add_parts(part.handle());
  // Skip servers that have registered again. Their new chunk report was ignored for this chunk,
  // which was not in a file yet.
  for (const auto& [server, registration] : merge.built)
    if (cluster_.servers.IsCurrent(server, registration)) logged.add_members(server.value());
  if (logged.members_size() < static_cast<int>(kWriteQuorum)) return Abandon(handle);
  logged.set_keep_parts_ns(cluster_.WallNanos() + static_cast<uint64_t>(keep_parts_.count()));
  cluster_.Propose(
      std::move(op), [this, handle](const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED {
        if (result.ok()) return OnLogged(handle, *result);
        LOG(INFO) << "not merged: chunk=" << handle << ": " << result.status().message();
        Abandon(handle);
      });
}

void MergeDriver::OnLogged(ChunkHandle handle, const v1::MetaResult& result) {
  const MergePlanner::Merge& merge = planner_.Find(handle);
  const InodeId inode = merge.run.inode;
  const v1::Chunk& record = result.chunk().chunk();
  LOG(INFO) << "merged: chunk=" << handle << " inode=" << inode << " bytes=" << merge.run.length
            << " parts=" << merge.run.parts.size() << " replicas=" << record.replicas_size();
  SealedChunk& chunk = cluster_.chunks.AddSealed(record);
  for (ServerId server : merge.members) {
    // A server that seemed to fail may have built the chunk anyway, so it counts as a stray.
    const bool built = std::ranges::any_of(record.replicas(), [server](const auto& replica) {
      return replica.server_id() == server.value();
    });
    // Events about the replica were ignored until now, so it is not kGood: the repair verifies it.
    chunk.Set(*cluster_.servers.Find(server),
              built ? ReplicaHealth::kHolder : ReplicaHealth::kStray);
  }
  handle_allocator_.Release(handle);
  planner_.End(handle);
  on_merged_(inode);
  repair_.Recheck(handle, cluster_.Now());
  std::vector<ChunkHandle> parts;
  for (uint64_t part : result.garbage()) parts.push_back(ChunkHandle(part));
  gc_driver_.Add(std::move(parts));
}

// No file refers to the new chunk, so its replicas can be deleted.
void MergeDriver::Abandon(ChunkHandle handle) {
  const MergePlanner::Merge& merge = planner_.Find(handle);
  gc_driver_.Discard(handle, merge.members);
  handle_allocator_.Release(handle);
  planner_.Abandon(handle, cluster_.Now());
}

}  // namespace appendfs
