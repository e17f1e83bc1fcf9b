#include "fuse/inotify/listing_diff.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "tests/common/test_seed.h"

namespace appendfs::fuse {
namespace {

// Inodes from 100 on are directories.
Listing ListingOf(const std::map<std::string, uint64_t>& inodes) {
  Listing listing;
  for (const auto& [name, inode] : inodes)
    listing[{kRootInode, name}] = {.inode = InodeId(inode),
                                   .type = inode >= 100 ? v1::DIRECTORY : v1::REGULAR};
  return listing;
}

std::vector<std::string> DescribeDiff(const std::map<std::string, uint64_t>& before,
                                      const std::map<std::string, uint64_t>& after) {
  std::vector<std::string> lines;
  for (const Event& event : DiffListings(ListingOf(before), ListingOf(after)))
    lines.push_back(event.kind == Event::Kind::kRename
                        ? StrCat(event.name.name, ">", event.new_name.name)
                        : StrCat(event.kind == Event::Kind::kCreate ? "+" : "-", event.name.name));
  return lines;
}

TEST(DiffListings, Rotation_FreesEachNameBeforeItIsTaken) {
  EXPECT_THAT(DescribeDiff({{"log", 4}, {"log.1", 3}, {"log.2", 2}, {"other", 9}},
                           {{"log", 5}, {"log.1", 4}, {"log.2", 3}, {"other", 9}}),
              testing::ElementsAre("-log.2", "log.1>log.2", "log>log.1", "+log"));
}

TEST(DiffListings, Exchange_BreaksTheCycle) {
  EXPECT_THAT(DescribeDiff({{"a", 2}, {"b", 3}}, {{"a", 3}, {"b", 2}}),
              testing::ElementsAre("-a", "b>a", "+b"));
}

TEST(DiffListings, NewHardLink_IsACreation) {
  EXPECT_THAT(DescribeDiff({{"a", 2}}, {{"a", 2}, {"b", 2}}), testing::ElementsAre("+b"));
}

TEST(DiffListings, Directories_AreOnlyCreated) {
  EXPECT_THAT(DescribeDiff({{"gone", 100}, {"old", 101}}, {{"new", 101}}),
              testing::ElementsAre("+new"));
}

TEST(DiffListings, RandomListings_EventsReplayToTheNewListing) {
  std::mt19937 random(TestSeed());
  for (int round = 0; round < 500; ++round) {
    std::map<std::string, uint64_t> state, after;
    for (auto* listing : {&state, &after})
      for (const char* name : {"a", "b", "c", "d", "e", "f"})
        if (random() % 4 != 0) (*listing)[name] = 2 + random() % 7;
    for (const Event& event : DiffListings(ListingOf(state), ListingOf(after))) {
      const uint64_t inode = event.status.inode.value();
      if (event.kind != Event::Kind::kCreate) {
        ASSERT_EQ(state[event.name.name], inode);
        state.erase(event.name.name);
      }
      if (event.kind == Event::Kind::kRemove) continue;
      const EntryName& taken = event.kind == Event::Kind::kCreate ? event.name : event.new_name;
      ASSERT_TRUE(state.emplace(taken.name, inode).second);
    }
    ASSERT_EQ(state, after);
  }
}

}  // namespace
}  // namespace appendfs::fuse
