#include "client/restart/shared_records.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>

#include "tests/client/restart/killable_memory.h"

namespace appendfs {
namespace {

constexpr RecordKind kAnyKind = RecordKind::kOpenFile;

std::map<uint64_t, std::string> ContentsOf(const SharedRecords& records) {
  std::map<uint64_t, std::string> contents;
  for (const SharedRecords::Record& record : records.List(kAnyKind)) {
    EXPECT_EQ(record.number(0), record.bytes.size());
    contents[record.key.id] = record.bytes;
  }
  return contents;
}

TEST(SharedRecords, DeathAtEachStore_LeavesTheOldOrTheNewContents) {
  std::mt19937 random(1);
  KillableMemory memory;
  std::map<uint64_t, std::string> before, after;
  for (int step = 0; step < 300; ++step, before = after) {
    const std::unique_ptr<SharedRecords> records = memory.Open();
    const uint64_t id = random() % 6;
    const bool erases = after.contains(id) && random() % 3 == 0;
    after[id] = std::string(random() % 400, static_cast<char>('a' + step % 26));
    if (erases) after.erase(id);
    std::vector<KillableMemory> deaths = memory.DeathsDuring(*records, [&] {
      if (erases) return records->Erase({kAnyKind, id});
      records->Put({kAnyKind, id}, {after[id].size()}, after[id]);
    });
    ASSERT_EQ(ContentsOf(*records), after);
    for (KillableMemory& left : deaths) {
      const auto found = ContentsOf(*left.Open());
      ASSERT_TRUE(found == before || found == after) << "step " << step;
    }
    // Continue from a death, so that later steps meet what it has left.
    memory = deaths[random() % deaths.size()];
    after = ContentsOf(*memory.Open());
  }
}

TEST(SharedRecords, EraseAfterDeathDuringReplacement_DoesNotRevealTheOldValue) {
  KillableMemory memory;
  const auto records = memory.Open();
  records->Put({kAnyKind, 1}, {3}, "old");
  for (KillableMemory& left : memory.DeathsDuring(*records, [&] {
         records->Put({kAnyKind, 1}, {3}, "new");
       })) {
    left.Open()->Erase({kAnyKind, 1});
    EXPECT_TRUE(ContentsOf(*left.Open()).empty());
  }
}

TEST(SharedRecords, Reserve_DoesNotStartWithAnErasedRecordsBytes) {
  KillableMemory memory;
  const auto records = memory.Open();
  records->Put({kAnyKind, 1}, {}, std::string(400, 'x'));
  records->Erase({kAnyKind, 1});
  const std::span<char> bytes = records->Reserve({kAnyKind, 2}, 400);
  EXPECT_EQ(std::string(bytes.data(), 64), std::string(64, '\0'));
  bytes[399] = 'y';
  EXPECT_EQ(memory.Open()->List(kAnyKind).at(0).bytes.back(), 'y');
}

TEST(SharedRecords, Version_IsCompatibleWithRelease060InBothDirections) {
  KillableMemory memory;
  memory.Open()->Put({kAnyKind, 1}, {1}, "x");
  EXPECT_EQ(memory.bytes()[8], 5);
  for (const char version : {'\1', '\2', '\3', '\4'}) {
    memory.bytes()[8] = version;
    EXPECT_EQ(memory.Open()->List(kAnyKind).at(0).bytes, "x");
  }
}

TEST(SharedRecords, OtherVersionOrCorruptBlock_IsRefusedAndLeftUnchanged) {
  for (const auto& [offset, reason] :
       {std::pair(8, v1::VERSION_MISMATCH), std::pair(1, v1::INVALID), std::pair(23, v1::INVALID),
        std::pair(72, v1::INVALID), std::pair(111, v1::INVALID)}) {
    KillableMemory memory;
    memory.Open()->Put({kAnyKind, 1}, {1}, "x");
    memory.bytes()[offset] += offset == 8 ? SharedRecords::kVersion : 1;
    const std::string before(memory.bytes().begin(), memory.bytes().end());
    EXPECT_TRUE(HasReason(SharedRecords::Open(memory.bytes()).status(), reason)) << offset;
    EXPECT_TRUE(before == std::string(memory.bytes().begin(), memory.bytes().end()));
  }
}

}  // namespace
}  // namespace appendfs
