// Tests how the metadata state machine applies MergeChunksOp.

#include <gmock/gmock.h>

#include "master/state/chunk_pages.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;

class MergeRecordsTest : public ::testing::Test {
 protected:
  MergeRecordsTest() { file_ = ns_.Make(kRoot, "f"); }

  v1::Entry EntryNow() { return GetEntry(ns_.tables(), InodeId(file_)).value(); }
  v1::FilePlan PlanNow() { return GetPlanPage(ns_.tables(), InodeId(file_), {}).value(); }
  // Creates sealed chunks of 10 bytes each, followed by an open one.
  std::vector<uint64_t> MakeChunks(int sealed) {
    std::vector<uint64_t> handles = {ns_.Allocate(file_)};
    for (int i = 0; i < sealed; ++i) {
      ns_.Seal(handles.back(), 10, 1000 + i);
      handles.push_back(ns_.Allocate(file_, handles.back()));
    }
    return handles;
  }
  v1::MetaOp MergeOp(const std::vector<uint64_t>& parts, uint64_t handle) {
    v1::MetaOp op;
    v1::MergeChunksOp& merge = *op.mutable_merge_chunks();
    for (uint64_t part : parts) merge.add_parts(part);
    merge.set_handle(handle);
    merge.add_members(1);
    merge.add_members(3);
    merge.set_keep_parts_ns(99);
    return op;
  }

  TinyNamespace ns_;
  uint64_t file_;
};

TEST_F(MergeRecordsTest, Merge_ReplacesItsParts) {
  const std::vector<uint64_t> chunks = MakeChunks(4);
  const uint64_t handle = ns_.Reserve();
  v1::MetaResult result = ns_.Run(MergeOp({chunks[1], chunks[2], chunks[3]}, handle));
  ASSERT_FALSE(result.has_error()) << result.error().message();
  EXPECT_THAT(result.garbage(), ElementsAre(chunks[1], chunks[2], chunks[3]));
  const v1::FilePlan plan = PlanNow();
  ASSERT_EQ(plan.chunks_size(), 3);
  EXPECT_EQ(plan.chunks(0).handle(), chunks[0]);
  const v1::Chunk& merged = plan.chunks(1);
  EXPECT_EQ(merged.handle(), handle);
  EXPECT_EQ(merged.state(), v1::SEALED);
  EXPECT_EQ(merged.base_offset(), 10u);
  EXPECT_EQ(merged.length(), 30u);
  EXPECT_EQ(merged.replicas_size(), 2);
  EXPECT_EQ(plan.chunks(2).handle(), chunks[4]);
  EXPECT_EQ(GetChunk(ns_.tables(), ChunkHandle(handle)).value()->mtime_ns(), 1003u);
  EXPECT_FALSE(GetChunk(ns_.tables(), ChunkHandle(chunks[2])).value().has_value());
  EXPECT_EQ(EntryNow().attributes().sealed_bytes(), 40u);
  auto garbage = GetRecord<v1::GarbageRecord>(ns_.tables(), Table::kGarbage,
                                              layout::IdKey(ChunkHandle(chunks[1])));
  ASSERT_TRUE(garbage.ok() && garbage->has_value());
  EXPECT_EQ((*garbage)->keep_until_ns(), 99u);
}

TEST_F(MergeRecordsTest, Merge_InvalidParts_IsRefused) {
  const std::vector<uint64_t> chunks = MakeChunks(4);
  const uint64_t handle = ns_.Reserve();
  auto reason = [&](std::vector<uint64_t> parts) { return ns_.ReasonRun(MergeOp(parts, handle)); };
  EXPECT_EQ(reason({chunks[0]}), v1::INVALID);
  EXPECT_EQ(reason({chunks[0], chunks[2]}), v1::INVALID);             // not adjacent
  EXPECT_EQ(reason({chunks[1], chunks[0]}), v1::INVALID);             // wrong order
  EXPECT_EQ(reason({chunks[2], chunks[3], chunks[4]}), v1::INVALID);  // the last one is open
  EXPECT_EQ(reason({chunks[0], 12345}), v1::INVALID);
  EXPECT_EQ(reason({12345, chunks[0]}), v1::UNKNOWN_CHUNK);
  EXPECT_EQ(ns_.ReasonRun(MergeOp({chunks[0], chunks[1]}, chunks[3])), v1::INVALID);  // in use
  EXPECT_EQ(PlanNow().chunks_size(), 5);
}

TEST_F(MergeRecordsTest, TheLastChunk_IsNeverMerged_AndAnEmptyTailIsDroppedBehindAMergedOne) {
  const std::vector<uint64_t> chunks = MakeChunks(3);
  const uint64_t handle = ns_.Reserve();
  ASSERT_FALSE(ns_.Run(MergeOp({chunks[0], chunks[1], chunks[2]}, handle)).has_error());
  ns_.Seal(chunks[3], 0);  // empty: dropped
  ASSERT_EQ(PlanNow().chunks_size(), 1);
  const uint64_t next = ns_.Allocate(file_, handle);
  ns_.Seal(next, 5);
  ASSERT_EQ(PlanNow().chunks_size(), 2);
  EXPECT_EQ(PlanNow().chunks(1).base_offset(), 30u);
  EXPECT_EQ(ns_.ReasonRun(MergeOp({handle, next}, ns_.Reserve())), v1::INVALID);
}

}  // namespace
}  // namespace appendfs
