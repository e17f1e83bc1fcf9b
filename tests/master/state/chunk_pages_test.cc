#include "master/state/chunk_pages.h"

#include <gmock/gmock.h>

#include <vector>

#include "master/state/ops/removal.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;

// Counts the rows that the code under test reads.
class RowCountingReader final : public KeyValueReader {
 public:
  explicit RowCountingReader(const KeyValueReader& tables) : tables_(tables) {}
  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    ++rows;
    return tables_.Get(table, key);
  }
  absl::Status Scan(
      Table table, std::string_view prefix, std::string_view from,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    return tables_.Scan(table, prefix, from, [&](std::string_view key, std::string_view value) {
      ++rows;
      return visit(key, value);
    });
  }
  mutable int rows = 0;

 private:
  const KeyValueReader& tables_;
};

class ChunkPagesTest : public ::testing::Test {
 protected:
  // Seals the open chunk at 10 bytes and opens another, `count` times.
  void Grow(int count) {
    if (handles_.empty()) handles_.push_back(ns_.Allocate(file_));
    for (int i = 0; i < count; ++i) {
      ns_.Seal(handles_.back(), 10);
      handles_.push_back(ns_.Allocate(file_, handles_.back()));
    }
  }
  void Merge(size_t first, size_t last) {
    v1::MetaOp op;
    v1::MergeChunksOp& merge = *op.mutable_merge_chunks();
    for (size_t i = first; i <= last; ++i) merge.add_parts(handles_[i]);
    merge.set_handle(ns_.Reserve());
    merge.add_members(1);
    merge.add_members(2);
    ASSERT_FALSE(ns_.Run(op).has_error());
  }
  static v1::ChunkPage At(uint64_t offset, uint32_t limit) {
    v1::ChunkPage page;
    page.set_offset(offset);
    page.set_limit(limit);
    return page;
  }
  static v1::ChunkPage AtEnd(uint32_t limit) {
    v1::ChunkPage page = At(0, limit);
    page.set_at_end(true);
    return page;
  }
  v1::FilePlan Get(const v1::ChunkPage& page) {
    return GetPlanPage(ns_.tables(), InodeId(file_), page).value();
  }
  std::vector<uint64_t> Offsets(const v1::ChunkPage& page) {
    const v1::FilePlan plan = Get(page);
    std::vector<uint64_t> offsets;
    for (const v1::Chunk& chunk : plan.chunks()) offsets.push_back(chunk.base_offset());
    return offsets;
  }
  int RowsRead(const v1::ChunkPage& page) {
    const RowCountingReader counting(ns_.tables());
    EXPECT_TRUE(GetPlanPage(counting, InodeId(file_), page).ok());
    return counting.rows;
  }

  TinyNamespace ns_;
  const uint64_t file_ = ns_.Make(kRoot, "f");
  std::vector<uint64_t> handles_;
};

TEST_F(ChunkPagesTest, EmptyFile_HasAnEmptyPage) {
  EXPECT_EQ(LastChunkOf(Get(AtEnd(1))), nullptr);
  EXPECT_EQ(LastChunkOf(Get(At(99, 1))), nullptr);
  EXPECT_EQ(ReasonOf(GetPlanPage(ns_.tables(), kRootInode, {}).status()), v1::IS_DIRECTORY);
}

TEST_F(ChunkPagesTest, PageBeforeTheEnd_AlsoHasTheLastChunk) {
  Grow(5);
  EXPECT_THAT(Offsets(At(19, 2)), ElementsAre(10, 20));
  EXPECT_EQ(Get(At(19, 2)).last_chunk().handle(), handles_.back());
  EXPECT_THAT(Offsets(At(40, 2)), ElementsAre(40, 50));
  EXPECT_FALSE(Get(At(40, 2)).has_last_chunk());
  EXPECT_THAT(Offsets(AtEnd(1)), ElementsAre(50));
  EXPECT_THAT(Offsets(AtEnd(99)), ElementsAre(0, 10, 20, 30, 40, 50));
}

TEST_F(ChunkPagesTest, EveryOffset_FindsItsChunkDespiteGapsInTheIndices) {
  Grow(30);
  Merge(0, 3);
  Merge(9, 21);
  Merge(27, 29);
  for (const bool is_sealed : {false, true}) {
    if (is_sealed) ns_.Seal(handles_.back(), 10);
    v1::FilePlan all;
    ASSERT_TRUE(ScanChunksOf(ns_.tables(), InodeId(file_), 0, [&all](v1::ChunkRecord& record) {
                  *all.add_chunks() = record.chunk();
                  return true;
                }).ok());
    for (uint64_t offset = 0; offset < 330; ++offset) {
      uint64_t expected = 0;
      for (const v1::Chunk& chunk : all.chunks())
        if (chunk.base_offset() <= offset) expected = chunk.base_offset();
      ASSERT_THAT(Offsets(At(offset, 1)), ElementsAre(expected)) << offset;
    }
  }
}

TEST_F(ChunkPagesTest, EmptyTailDropped_PageEndsWithThePreviousChunk) {
  Grow(3);
  Merge(1, 2);
  ns_.Seal(handles_.back(), 0);
  EXPECT_THAT(Offsets(AtEnd(1)), ElementsAre(10));
  EXPECT_THAT(Offsets(At(30, 5)), ElementsAre(10));
}

TEST_F(ChunkPagesTest, LargeFile_CostsNoMoreRowsThanASmallOne) {
  Grow(8);
  const int at_end = RowsRead(AtEnd(1)), in_middle = RowsRead(At(35, 2));
  Grow(kMaxChunkPage + 100);
  EXPECT_EQ(RowsRead(AtEnd(1)), at_end);
  EXPECT_LE(RowsRead(At(35, 2)), in_middle + 11);
  EXPECT_EQ(Offsets(At(0, 0)).size(), kMaxChunkPage);
  EXPECT_EQ(Offsets(AtEnd(UINT32_MAX)).size(), kMaxChunkPage);
  EXPECT_EQ(CountChunks(ns_.tables(), InodeId(file_), 100).value(), 100u);
}

TEST_F(ChunkPagesTest, Purge_ContinuesAtTheStoredIndex) {
  Grow(kMaxDiscardedChunks + 4);
  ns_.Run(ns_.UnlinkOp(kRoot, "f"));
  const std::string key = layout::IdKey(InodeId(file_));
  EXPECT_EQ(GetRecord<v1::HandleRecord>(ns_.tables(), Table::kOrphans, key).value()->index(),
            uint32_t{kMaxDiscardedChunks});
  EXPECT_EQ(GetRecord<v1::TrashRecord>(ns_.tables(), Table::kOrphans, key).value()->path(), "")
      << "as an older release reads it";
  v1::MetaOp purge;
  purge.mutable_purge_orphans()->add_inodes(file_);
  EXPECT_EQ(ns_.Run(purge).garbage_size(), 5);
  EXPECT_EQ(ns_.CountPairs(Table::kChunks) + ns_.CountPairs(Table::kOrphans), 0);
}

}  // namespace
}  // namespace appendfs
