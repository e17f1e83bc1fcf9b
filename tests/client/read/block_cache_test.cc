#include "client/read/block_cache.h"

#include <gtest/gtest.h>

#include <string>

namespace appendfs {
namespace {

constexpr InodeId kCachedFile(5), kOtherCachedFile(6);

class BlockCacheTest : public testing::Test {
 protected:
  void Insert(InodeId inode, uint64_t start, size_t bytes, char fill = 'x') {
    cache_.Insert(inode, start,
                  {{{ChunkHandle(1), Epoch(1)}}, Buffer::From(std::string(bytes, fill))}, now_);
  }
  bool Has(InodeId inode, uint64_t start) { return cache_.Find(inode, start, now_).has_value(); }

  BlockCache cache_{1000};
  Duration now_{};
};

TEST_F(BlockCacheTest, InsertedBlock_IsFoundUnderItsKeyOnly) {
  Insert(kCachedFile, 0, 100, 'a');
  Insert(kCachedFile, 512, 100, 'b');
  EXPECT_EQ(cache_.Find(kCachedFile, 512, now_)->bytes.view(), std::string(100, 'b'));
  EXPECT_EQ(cache_.Find(kCachedFile, 512, now_)->origin.front().first, ChunkHandle(1));
  EXPECT_FALSE(Has(kOtherCachedFile, 0));
  EXPECT_FALSE(Has(kCachedFile, 100));
  EXPECT_EQ(cache_.Report().hits, 2u);
  EXPECT_EQ(cache_.Report().misses, 2u);
}

TEST_F(BlockCacheTest, Full_LeastRecentlyReadIsEvictedFirst) {
  for (uint64_t i = 0; i < 10; ++i) Insert(kCachedFile, i, 100);
  EXPECT_TRUE(Has(kCachedFile, 0));
  Insert(kOtherCachedFile, 0, 150);
  EXPECT_TRUE(Has(kCachedFile, 0));
  EXPECT_FALSE(Has(kCachedFile, 1));
  EXPECT_FALSE(Has(kCachedFile, 2));
  EXPECT_TRUE(Has(kCachedFile, 3));
  EXPECT_EQ(cache_.Report().bytes, 950u);
}

TEST_F(BlockCacheTest, InsertedAgain_CountsOnce) {
  Insert(kCachedFile, 0, 600, 'a');
  Insert(kCachedFile, 0, 700, 'b');
  EXPECT_EQ(cache_.Report().bytes, 700u);
  EXPECT_EQ(cache_.Find(kCachedFile, 0, now_)->bytes.view().front(), 'b');
}

TEST_F(BlockCacheTest, BlockLargerThanTheCache_IsNotInserted) {
  Insert(kCachedFile, 0, 100);
  Insert(kOtherCachedFile, 0, 1001);
  EXPECT_TRUE(Has(kCachedFile, 0));
  EXPECT_FALSE(Has(kOtherCachedFile, 0));
}

TEST_F(BlockCacheTest, LowerLimit_EvictsLeastRecentlyReadImmediately) {
  for (uint64_t i = 0; i < 5; ++i) Insert(kCachedFile, i, 100);
  cache_.SetLimit(250);
  EXPECT_EQ(cache_.Report().bytes, 200u);
  EXPECT_FALSE(Has(kCachedFile, 2));
  EXPECT_TRUE(Has(kCachedFile, 3));
  cache_.SetLimit(1000);
  for (uint64_t i = 5; i < 13; ++i) Insert(kCachedFile, i, 100);
  EXPECT_EQ(cache_.Report().bytes, 1000u);
}

TEST_F(BlockCacheTest, IdleBlock_IsEvicted) {
  Insert(kCachedFile, 0, 100);
  Insert(kCachedFile, 1, 100);
  now_ = std::chrono::seconds(10);
  EXPECT_TRUE(Has(kCachedFile, 0));
  cache_.DropIdle(std::chrono::seconds(5));
  EXPECT_TRUE(Has(kCachedFile, 0));
  EXPECT_FALSE(Has(kCachedFile, 1));
  EXPECT_EQ(cache_.Report().bytes, 100u);
}

}  // namespace
}  // namespace appendfs
