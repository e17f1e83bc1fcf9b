#include "master/chunks/cluster/usable_space.h"

#include <gtest/gtest.h>

#include <vector>

namespace appendfs {
namespace {

class UsableSpaceTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kGiB = 1 << 30, kChunk = 64 << 20;

  static ServerSpace WithGibibytes(uint64_t total, uint64_t free) {
    return {.total_bytes = total * kGiB, .available_bytes = free * kGiB + kChunk};
  }
  static ServerSpace WithInodes(uint64_t free) {
    return {.total_bytes = 64 * kGiB,
            .available_bytes = free == 0 ? 0 : 60 * kGiB,
            .total_inodes = 64'000,
            .available_inodes = free,
            .has_disk_without_inodes = free == 0};
  }
  static ClusterSpace Of(const std::vector<ServerSpace>& servers) {
    return UsableSpace(servers, kChunk);
  }
};

TEST_F(UsableSpaceTest, PlaceableAmount_IsAThirdUnlessFewServersHaveMost) {
  EXPECT_EQ(PlaceableAmount({}, 0), 0u);
  EXPECT_EQ(PlaceableAmount({100, 100, 100}, 3), 100u);
  EXPECT_EQ(PlaceableAmount({60, 60, 60, 60}, 3), 80u);
  EXPECT_EQ(PlaceableAmount({1000, 10, 10}, 3), 10u);
  EXPECT_EQ(PlaceableAmount({1000, 1000, 10, 20}, 3), 30u);
  EXPECT_EQ(PlaceableAmount({UINT64_MAX, UINT64_MAX, 5}, 3), 5u);
  EXPECT_EQ(PlaceableAmount({50, 100}, 2), 50u);
}

TEST_F(UsableSpaceTest, OneLargeServer_DoesNotHideFullOnes) {
  const ClusterSpace space =
      Of({WithGibibytes(100, 0), WithGibibytes(100, 0), WithGibibytes(900, 800)});
  EXPECT_EQ(space.total_bytes, 100 * kGiB);
  EXPECT_EQ(space.available_bytes, 0u);
  EXPECT_EQ(space.shortage.bytes, 5 * kGiB);
  EXPECT_TRUE(space.is_nearly_full);
  EXPECT_TRUE(IsSpaceLow(space, 0));
}

TEST_F(UsableSpaceTest, FullServerAmongFour_IsNoShortage) {
  const ServerSpace half = WithGibibytes(100, 50);
  const ClusterSpace space = Of({WithGibibytes(100, 0), half, half, half});
  EXPECT_EQ(space.available_bytes, 50 * kGiB);
  EXPECT_FALSE(space.shortage.any() || space.is_nearly_full || space.lacks_inodes);
}

TEST_F(UsableSpaceTest, FullServerAmongThree_IsLowSpace_ButSparesTheTrash) {
  const ServerSpace half = WithGibibytes(100, 50);
  const ClusterSpace space = Of({WithGibibytes(100, 0), half, half});
  EXPECT_TRUE(IsSpaceLow(space, 0));
  EXPECT_FALSE(space.shortage.any());
}

TEST_F(UsableSpaceTest, FewInodes_LimitTheBytes_AndAreFreedByChunks) {
  const ClusterSpace few = Of(std::vector(3, WithInodes(4000)));
  EXPECT_EQ(few.available_bytes, 4 * kGiB);
  EXPECT_TRUE(IsSpaceLow(few, 0));
  EXPECT_FALSE(few.shortage.any());
  const ClusterSpace none = Of(std::vector(3, WithInodes(0)));
  EXPECT_EQ(none.shortage.chunks, 1600u);
  EXPECT_EQ(none.shortage.bytes, 0u) << "small files would never add up to them";
}

TEST_F(UsableSpaceTest, ServersWithoutInodeCounts_HaveEnough) {
  const ServerSpace old = WithGibibytes(64, 60);
  for (const auto& servers :
       {std::vector{old, old, WithInodes(60'000)}, {old, old, old, WithInodes(0)}}) {
    EXPECT_FALSE(Of(servers).shortage.any());
    EXPECT_FALSE(Of(servers).lacks_inodes);
  }
}

TEST_F(UsableSpaceTest, AbsentServers_NeverCauseAShortage) {
  const std::vector kinds = {WithGibibytes(100, 0),   WithGibibytes(100, 6),
                             WithGibibytes(1000, 40), WithGibibytes(1000, 900),
                             WithInodes(0),           WithInodes(4000)};
  for (size_t combination = 0; combination < 1296; ++combination) {
    std::vector<ServerSpace> servers;
    for (size_t digits = combination; servers.size() < 4; digits /= kinds.size())
      servers.push_back(kinds[digits % kinds.size()]);
    if (Of(servers).shortage.any()) continue;
    for (ServerSpace& server : servers) {
      server.is_draining = true;
      ASSERT_FALSE(Of(servers).shortage.any()) << "draining in " << combination;
      server.is_up = false;
      ASSERT_FALSE(Of(servers).shortage.any()) << "down in " << combination;
      server = {.is_up = false};
      ASSERT_FALSE(Of(servers).shortage.any()) << "unreported in " << combination;
    }
  }
}

TEST_F(UsableSpaceTest, AbsentServerThatCouldNotHelp_DoesNotHideAShortage) {
  EXPECT_TRUE(Of({WithGibibytes(100, 0), WithGibibytes(100, 0), {.is_up = false}}).shortage.any());
}

TEST_F(UsableSpaceTest, DiskFilledByOtherPrograms_IsLowOnlyForALargeCluster) {
  const ClusterSpace space = Of(std::vector(3, WithGibibytes(1000, 30)));
  EXPECT_FALSE(IsSpaceLow(space, kGiB));
  EXPECT_TRUE(IsSpaceLow(space, 900 * kGiB));
}

}  // namespace
}  // namespace appendfs
