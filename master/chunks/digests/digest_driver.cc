#include "master/chunks/digests/digest_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <random>
#include <utility>

#include "common/str_cat.h"
#include "master/chunks/repair/replica_command.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr size_t kDigestBytes = 32;
constexpr Duration kRulesPollInterval = std::chrono::seconds(10);
// A parked chunk can still grow, so it is sealed after this idle time in order to be hashed. The
// next append then needs a new chunk, which costs little after so long.
constexpr auto kSealParkedAfter = std::chrono::hours(1);

std::string RandomFileKey(const KeyValueReader& tables) {
  const absl::StatusOr<uint64_t> end = GetNumber(tables, layout::kNextInodeKey);
  std::random_device random;
  return layout::EncodeNumber(end.ok() && *end > 0 ? random() % *end : 0);
}

}  // namespace

DigestDriver::DigestDriver(ClusterState& cluster, RepairPlanner& repair)
    : cluster_(cluster),
      repair_(repair),
      planner_(cluster.options().digests, RandomFileKey(*cluster.Snapshot())) {}

void DigestDriver::OnTick(Duration now) {
  if (now >= next_rules_) {
    next_rules_ = now + kRulesPollInterval;
    cluster_.Post([this] { ReadRules(); });
  }
  if (!cluster_.MayDelete()) return;
  if (std::optional<DigestPlanner::Scan> scan = planner_.TakeScan(now))
    cluster_.Post([this, scan = *std::move(scan)] { RunScan(scan); });
  ReadDue();
  LogNewDigests();
}

void DigestDriver::ReadRules() {
  absl::StatusOr<std::string> fingerprint = RetentionFingerprint(*cluster_.Snapshot());
  if (!fingerprint.ok()) {
    LOG(ERROR) << "cannot read the retention rules: " << fingerprint.status().message();
    return;
  }
  absl::MutexLock lock(&cluster_.mutex);
  planner_.OnRetentionChanged(*std::move(fingerprint), cluster_.Now());
}

void DigestDriver::RunScan(const DigestPlanner::Scan& scan) {
  const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
  absl::StatusOr<RetainedChunks> found = scan.kind == DigestPlanner::Scan::Kind::kFiles
                                             ? FindRetainedChunks(*tables, scan.files)
                                             : FindRetainedChunks(*tables, scan.from);
  if (!found.ok()) {
    LOG(ERROR) << "cannot scan the retained files: " << found.status().message();
    found = RetainedChunks();
  }
  absl::MutexLock lock(&cluster_.mutex);
  SealLongParked(found->parked);
  planner_.OnScanned(scan, *std::move(found), cluster_.Now());
}

void DigestDriver::SealLongParked(const std::vector<v1::ChunkRecord>& parked) {
  const uint64_t now_ns = cluster_.WallNanos();
  for (const v1::ChunkRecord& record : parked)
    if (record.mtime_ns() +
            static_cast<uint64_t>(std::chrono::nanoseconds(kSealParkedAfter).count()) <
        now_ns)
      repair_.Seal(ChunkHandle(record.chunk().handle()), cluster_.Now());
}

void DigestDriver::ReadDue() {
  while (std::optional<v1::ChunkRecord> chunk = planner_.Next(cluster_.Now()))
    Read(*std::move(chunk));
}

void DigestDriver::Read(v1::ChunkRecord record) {
  const ChunkHandle handle(record.chunk().handle());
  const SealedChunk* sealed = cluster_.chunks.FindSealed(handle);
  if (sealed == nullptr || sealed->parked() || sealed->cold())
    // The chunk was removed or merged, or has no replicas to read.
    return planner_.OnRead(std::move(record), false, cluster_.Now());
  std::vector<ServerId> servers;
  for (const SealedChunk::Replica& replica : sealed->replicas()) {
    const ServerState& server = cluster_.servers.AtSlot(replica.server);
    if (server.alive && replica.health == ReplicaHealth::kGood) servers.push_back(server.id);
  }
  if (servers.size() < (record.sha256().empty() ? kWriteQuorum : 1))
    return planner_.OnRead(std::move(record), true, cluster_.Now());

  v1::ConformRequest::Item item = ReplicaCommand(record);
  // With a digest, the server might modify the replica instead of only hashing it.
  item.clear_sha256();
  item.set_tell_sha256(true);
  auto reading = std::make_shared<DigestRead>(DigestRead{std::move(record), {}, servers.size()});
  for (ServerId server : servers)
    cluster_.Send(server, item,
                  [this, reading, server](const absl::StatusOr<v1::ConformResponse::Item>& answer)
                      CLUSTER_LOCKED {
                        if (answer.ok() && answer->sha256().size() == kDigestBytes)
                          reading->reported.push_back({server, answer->sha256()});
                        if (--reading->pending > 0) return;
                        Evaluate(*reading);
                        ReadDue();
                      });
}

void DigestDriver::Evaluate(DigestRead& reading) {
  v1::ChunkRecord& record = reading.chunk;
  const v1::Chunk& chunk = record.chunk();
  const ChunkHandle handle(chunk.handle());
  const DigestVerdict verdict = EvaluateDigests(record.sha256(), reading.reported);
  const bool is_new = record.sha256().empty() && !verdict.sha256.empty();
  if (is_new) {
    v1::NoteDigestsOp::Item& item = *new_digests_.add_items();
    item.set_handle(chunk.handle());
    item.set_sha256(verdict.sha256);
    record.set_sha256(verdict.sha256);
  }
  differing_.erase(handle);
  if (!verdict.differing.empty()) differing_[handle] = verdict.differing;
  if (verdict.sha256.empty() && reading.reported.size() >= kWriteQuorum)
    ReportOnce(chunk, "its replicas differ, and no two of them agree");
  else if (!verdict.differing.empty() && verdict.matching.empty())
    ReportOnce(chunk, "no reachable replica has the bytes that were sealed");
  // Do not replace replicas for a new digest: the copy is verified against the log, which does not
  // have that digest yet.
  else if (!verdict.differing.empty() && !is_new)
    Replace(chunk, verdict);
  const bool again = verdict.sha256.empty() || !verdict.differing.empty();
  if (!again) reported_chunks_.erase(handle);
  planner_.OnRead(std::move(record), again, cluster_.Now());
}

void DigestDriver::Replace(const v1::Chunk& chunk, const DigestVerdict& verdict) {
  const ChunkHandle handle(chunk.handle());
  for (ServerId id : verdict.differing) {
    const ServerState& server = *cluster_.servers.Find(id);
    LOG(WARNING) << "replica differs: chunk=" << handle << " server=" << id
                 << ": its SHA-256 is not the one in the log";
    cluster_.events().Emit(
        {"replica-changed", ClusterEvent::Level::kError,
         StrCat("the replica of chunk ", handle, " on ", Describe(server),
                " is being replaced: its bytes differ from those that were sealed, although its "
                "CRC32C is valid. It may have been tampered with"),
         id, handle, InodeId(chunk.inode())});
    repair_.SetReplica(handle, server.slot, ReplicaHealth::kDamaged);
  }
  repair_.Recheck(handle, cluster_.Now());
}

void DigestDriver::ReportOnce(const v1::Chunk& chunk, std::string_view what) {
  const ChunkHandle handle(chunk.handle());
  if (!reported_chunks_.insert(handle).second) return;
  cluster_.events().Emit(
      {"kept-chunk-changed", ClusterEvent::Level::kError,
       StrCat("chunk ", handle, " of a retained file: ", what, "; all replicas are left unchanged"),
       ServerId(), handle, InodeId(chunk.inode())});
}

bool DigestDriver::Differs(ChunkHandle chunk, ServerId server) const {
  const auto differing = differing_.find(chunk);
  return differing != differing_.end() &&
         std::ranges::find(differing->second, server) != differing->second.end();
}

void DigestDriver::LogNewDigests() {
  if (logging_ || new_digests_.items().empty()) return;
  logging_ = true;
  v1::MetaOp op;
  op.mutable_note_digests()->Swap(&new_digests_);
  cluster_.Propose(
      std::move(op), [this](const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED {
        logging_ = false;
        // After a failure, the next full scan finds these chunks again.
        if (!result.ok())
          LOG(WARNING) << "cannot log the SHA-256 of chunks: " << result.status().message();
      });
}

}  // namespace appendfs
