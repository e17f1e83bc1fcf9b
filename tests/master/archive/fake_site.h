#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/util/crc32c.h"
#include "master/archive/archive_round.h"
#include "master/archive/archive_scan.h"
#include "master/archive/settled_files.h"
#include "master/archive/sweep_job.h"
#include "master/archive/tiering_job.h"
#include "master/sessions/open_inodes.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/common/fake_time.h"
#include "tests/master/archive/fake_bucket.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {

// A cluster for the archive's jobs: the real metadata state machine, and chunkservers that are
// reduced to the set of chunks that have replicas. Objects hold uncompressed bytes.
class FakeSite final : public ArchiveCluster, public ChunkTiers {
 public:
  FakeSite(FakeBucket& bucket, FakeClock& clock) : bucket_(bucket), clock_(clock) {
    ns.machine().SetObserver([this](const Overlay& changes) { settled_.OnOperation(changes); });
  }

  v1::MetaResult Apply(v1::MetaOp op) {
    clock_.Advance(std::chrono::milliseconds(1));
    ns.SetTime(clock_.WallNanos() - 1);
    EXPECT_TRUE(open_.Prepare(op, ns.tables()).ok());
    v1::MetaResult result = ns.Run(op);
    open_.Applied(op, result);
    open_.Committed();
    ns.Change([](auto& tables) { TakeNumbers(tables, layout::kAppliedIndexKey, 1).IgnoreError(); });
    for (const auto& chunk : result.archived().applied())
      if (chunk.tier() == v1::TIER_COLD) replicated.erase(chunk.handle());
    return result;
  }
  // Creates a file that settles independently of all earlier ones.
  uint64_t MakeInOwnGroup(uint64_t directory, const std::string& name) {
    ns.Change([](auto& tables) {
      TakeNumbers(tables, layout::kNextInodeKey, SettledFiles::kInodesPerGroup).IgnoreError();
    });
    return Apply(ns.MakeOp(directory, name)).make_node().entry().attributes().inode();
  }
  void SetRule(uint64_t directory, uint64_t cold_after_seconds) {
    v1::MetaOp op;
    op.mutable_set_archive_rule()->set_inode(directory);
    op.mutable_set_archive_rule()->mutable_rule()->set_cold_after_seconds(cold_after_seconds);
    EXPECT_FALSE(Apply(op).has_error());
  }
  static std::vector<v1::ChunkRecord> ChunksOf(const KeyValueReader& tables, uint64_t inode) {
    std::vector<v1::ChunkRecord> chunks;
    EXPECT_TRUE(ScanChunksOf(tables, InodeId(inode), 0, [&](const v1::ChunkRecord& record) {
                  chunks.push_back(record);
                  return true;
                }).ok());
    return chunks;
  }
  std::vector<v1::ChunkRecord> ChunksOf(uint64_t inode) const {
    return ChunksOf(ns.tables(), inode);
  }
  std::string BytesOf(const v1::Chunk& chunk) {
    return contents[chunk.inode()].substr(chunk.base_offset(),
                                          HasKnownLength(chunk) ? chunk.length() : SIZE_MAX);
  }
  std::string ObjectBytesOf(const v1::ChunkRecord& record) const {
    std::string bytes;
    for (const v1::ArchiveObject& object : record.objects()) {
      const auto found = bucket_.objects.find(ObjectKey(uuid, record.chunk().inode(), object));
      bytes += found == bucket_.objects.end() ? "(missing)" : found->second;
    }
    return bytes;
  }

  void Append(uint64_t inode, const std::string& bytes) {
    const v1::InodeRecord file = GetInode(ns.tables(), InodeId(inode)).value();
    if (file.tail_handle() == 0 || file.tail_sealed()) {
      v1::MetaOp op = ns.AllocateOp(inode, file.tail_handle(), ns.Reserve());
      op.mutable_allocate_chunk()->set_capacity(1 << 20);
      replicated.insert(Apply(op).chunk().chunk().handle());
    }
    contents[inode] += bytes;
  }
  // Returns the operation that seals the file's open tail, which is now being recovered.
  v1::MetaOp BeginSeal(uint64_t inode) {
    const v1::Chunk tail = ChunksOf(inode).back().chunk();
    Apply(ns.RecoverOp(tail.handle(), 2));
    v1::MetaOp op = ns.SealOp(tail.handle(), 2, BytesOf(tail).size(), clock_.WallNanos());
    op.mutable_seal_chunk()->set_crc32c(Crc32c(BytesOf(tail)));
    return op;
  }
  void Seal(uint64_t inode) {
    if (ChunksOf(inode).empty() || ChunksOf(inode).back().chunk().state() != v1::OPEN) return;
    EXPECT_FALSE(Apply(BeginSeal(inode)).has_error());
  }
  // Merges the two chunks before the last one, if they have replicas.
  void Merge(uint64_t inode) {
    const std::vector<v1::ChunkRecord> chunks = ChunksOf(inode);
    if (chunks.size() < 3) return;
    v1::MetaOp op;
    v1::MergeChunksOp& merge = *op.mutable_merge_chunks();
    for (const size_t back : {3, 2}) {
      const uint64_t part = chunks[chunks.size() - back].chunk().handle();
      if (!replicated.contains(part)) return;
      merge.add_parts(part);
      merge.add_members(back);
    }
    merge.set_handle(ns.Reserve());
    replicated.insert(Apply(op).chunk().chunk().handle());
  }

  ArchiveJobContext context() { return {*this, bucket_, uuid, clock_}; }
  absl::StatusOr<ArchiveRound::Result> Round() {
    const ArchiveRound round{
        .context = context(), .keep = std::chrono::hours(24), .last_complete = last_complete_};
    APPENDFS_ASSIGN_OR_RETURN(ArchiveRound::Result result, round.Run());
    last_complete_ = result.last_complete;
    APPENDFS_RETURN_IF_ERROR(CountArchiveUsage(*this, clock_.WallNanos()).status());
    return result;
  }
  absl::StatusOr<TieringJob::Result> Tier(const CatalogueRound::Result& catalogue) {
    return TieringJob(context(), {.catalogue = catalogue.catalogues.back().key})
        .Run(*catalogue.tables);
  }
  // Returns the number of deleted objects.
  absl::StatusOr<uint64_t> Sweep(const CatalogueRound::Result& catalogue,
                                 uint64_t sample_bytes = 0) {
    APPENDFS_ASSIGN_OR_RETURN(const SweepJob::Result result,
                              SweepJob(context()).Run(*catalogue.tables, sample_bytes));
    return result.deleted;
  }
  bool IsInDoubt() const { return IsBucketInDoubt(ns.tables()).value(); }

  // --- ArchiveCluster
  std::unique_ptr<KeyValueReader> Snapshot() const override {
    return static_cast<const DurableTables&>(ns.tables()).Snapshot();
  }
  absl::StatusOr<v1::MetaResult> Commit(v1::MetaOp op) override {
    if (!may_commit(op)) return LeadershipEndedError();
    return Apply(op);
  }
  ChunkTiers& tiers() override { return *this; }
  SettledFiles* settled_files() override { return skips_settled ? &settled_ : nullptr; }
  void RunTransfers(std::span<const ArchiveTransfer> transfers,
                    const OnTransferDone& on_done) override {
    for (size_t i = 0; i < transfers.size(); ++i)
      if (clock_.Monotonic() <= transfers[i].start_by) on_done(i, Transfer(transfers[i].request));
  }
  void Pause(Duration time) override { clock_.Advance(time); }
  bool IsCancelled() const override { return false; }
  void HoldFile(InodeId inode) override { open_.Hold(inode).IgnoreError(); }
  void ReleaseFiles() override {
    open_.CloseAll(OpenInodes::kMasterItself);
    v1::MetaOp op;
    for (const InodeId inode : open_.TakeOrphans())
      op.mutable_purge_orphans()->add_inodes(inode.value());
    if (op.has_purge_orphans()) Apply(op);
  }
  void OnDamage(const NewDamage& found) override {
    repairable_chunks += found.repairable_chunks;
    lost_chunks += found.lost_chunks;
  }

  // --- ChunkTiers
  void Propose(v1::ArchiveChunksOp, Done) override { ADD_FAILURE() << "jobs use Commit"; }
  bool MayDelete() const override { return true; }
  Replicas ReplicasOf(ChunkHandle handle) const override {
    return replicated.contains(handle.value()) ? Replicas::kAll : Replicas::kNone;
  }
  bool AllHaveReplicas() const override {
    bool all = true;
    EXPECT_TRUE(ScanChunks(ns.tables(), [&](const v1::ChunkRecord& record) {
                  const v1::Chunk& chunk = record.chunk();
                  all = chunk.tier() == v1::TIER_COLD || replicated.contains(chunk.handle());
                  return all;
                }).ok());
    return all;
  }
  absl::StatusOr<Target> ChooseUploader(const v1::Chunk& chunk, int) override {
    if (replicated.contains(chunk.handle()) && !unreachable.contains(chunk.handle()))
      return Target();
    return MakeError(v1::NOT_READY, "no replica");
  }
  absl::StatusOr<Target> ChooseRecallTarget(const v1::Chunk&) const override { return Target(); }
  absl::StatusOr<Target> ChooseReader(const v1::Chunk&, int) const override { return Target(); }
  bool IsBucketReader(const v1::Chunk&, ServerId) const override { return true; }
  bool IsAlive(ServerId) const override { return true; }
  void OnRecalled(ChunkHandle handle, ServerId) override { replicated.insert(handle.value()); }
  void SealParked(ChunkHandle) override { ADD_FAILURE() << "no chunk is parked"; }

  TinyNamespace ns;
  const std::string uuid = ReadTablesId(ns.tables())->cluster_uuid;
  std::map<uint64_t, std::string> contents;    // the committed bytes of each inode
  std::set<uint64_t> replicated, unreachable;  // handles
  bool skips_settled = true;
  uint64_t uploaded_bytes = 0, repairable_chunks = 0, lost_chunks = 0;
  std::function<bool(const v1::MetaOp&)> may_commit = [](const v1::MetaOp&) { return true; };
  std::function<void(std::string&)> damage = [](std::string&) {};  // gets each object

 private:
  absl::StatusOr<v1::TransferResponse> Transfer(const v1::TransferRequest& request) {
    const uint64_t handle = request.has_upload()   ? request.upload().chunk().handle()
                            : request.has_recall() ? request.recall().handle()
                                                   : request.verify();
    const auto record = FindChunk(ns.tables(), ChunkHandle(handle)).value();
    if (!record) return MakeError(v1::UNKNOWN_CHUNK, "removed");
    const v1::Chunk& chunk = record->chunk();
    v1::TransferResponse response;
    if (!request.has_upload()) {
      const bool is_intact =
          ObjectBytesOf(*record) == BytesOf(chunk).substr(0, ArchivedLength(*record));
      APPENDFS_RETURN_IF_ERROR(bucket_.Run([] {}));
      if (!is_intact) return MakeError(v1::CHECKSUM_MISMATCH, "damaged");
      return response;
    }
    if (chunk.state() != request.upload().chunk().state())
      return MakeError(v1::CHUNK_SEALED, "sealed");
    std::string bytes =
        BytesOf(chunk).substr(request.upload().object().offset() - chunk.base_offset());
    if (bytes.empty()) return response;
    response.mutable_object()->set_length(bytes.size());
    response.mutable_object()->set_stored_bytes(bytes.size());
    response.mutable_object()->set_crc32c(Crc32c(bytes));
    uploaded_bytes += bytes.size();
    damage(bytes);
    APPENDFS_RETURN_IF_ERROR(
        bucket_.Put(ObjectKey(uuid, chunk.inode(), request.upload().object()), bytes));
    return response;
  }

  FakeBucket& bucket_;
  FakeClock& clock_;
  OpenInodes open_;
  SettledFiles settled_;
  ArchiveRound::LastComplete last_complete_;
};

}  // namespace appendfs
