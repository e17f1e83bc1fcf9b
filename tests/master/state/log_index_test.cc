// Tests what the master keeps for the readers of logs: the log index and the lost names.

#include "master/state/log_index.h"

#include <gmock/gmock.h>

#include <map>
#include <random>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/log_listing.h"
#include "master/state/lost_names.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/common/test_seed.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

class LogIndexTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kOneSecond = 1'000'000'000;

  LogIndexTest() { StartLeader(); }

  void StartLeader() {
    v1::MetaOp op;
    op.mutable_start_master();
    ns_.Run(op);
  }
  // Appends ten bytes to an empty file in the next second, and tries to rotate it.
  void Rotate(const std::string& name, uint64_t directory = kRoot) {
    const uint64_t inode = ns_.Find(directory, name);
    ns_.SetTime(ns_.now() + kOneSecond);
    if (ns_.AttributesOf(inode).sealed_bytes() == 0) ns_.Seal(ns_.Allocate(inode), 10, ns_.now());
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(directory);
    op.mutable_rotate()->set_name(name);
    op.mutable_rotate()->set_inode(inode);
    ns_.Run(op);
  }
  v1::InodeRecord Directory(uint64_t inode = kRoot) {
    return GetDirectory(ns_.tables(), InodeId(inode)).value();
  }
  bool IsIndexed() { return HasLogIndex(ns_.tables(), Directory()).value(); }
  v1::ListLogsResponse::Log ListLog(uint64_t log, uint64_t since_second = 0, uint64_t from = 0,
                                    uint64_t before = 0) {
    v1::ListLogsRequest request;
    request.set_inode(kRoot);
    request.set_since_ns(since_second * kOneSecond);
    v1::ListLogsRequest::Query& query = *request.add_queries();
    query.set_log_id(log);
    query.set_name("app.log");
    query.set_from_offset(from);
    query.set_before_offset(before);
    return ListLogs(ns_.tables(), request).value().logs(0);
  }
  static std::vector<uint64_t> Offsets(const v1::ListLogsResponse::Log& log) {
    std::vector<uint64_t> offsets;
    for (const auto& file : log.files()) offsets.push_back(file.entry().attributes().log_offset());
    return offsets;
  }
  v1::ListLostNamesResponse LostNames(uint64_t from = 0) {
    v1::ListLostNamesRequest request;
    request.set_inode(kRoot);
    request.set_from_sequence(from);
    return ListLostNames(ns_.tables(), request).value();
  }

  TinyNamespace ns_;
};

TEST_F(LogIndexTest, ListLogs_StopsAtTheTimeOrOffsetAndPages) {
  const uint64_t log = ns_.Make(kRoot, "app.log");
  for (int i = 0; i < 4; ++i) Rotate("app.log");
  EXPECT_THAT(Offsets(ListLog(log)), testing::ElementsAre(40, 30, 20, 10, 0));
  EXPECT_THAT(Offsets(ListLog(log, 3)), testing::ElementsAre(40, 30, 20));
  EXPECT_THAT(Offsets(ListLog(log, 0, 29)), testing::ElementsAre(40, 30, 20));
  EXPECT_THAT(Offsets(ListLog(log, 0, 30)), testing::ElementsAre(40, 30));

  for (uint32_t i = 4; i < kMaxPage; ++i) Rotate("app.log");
  const v1::ListLogsResponse::Log page = ListLog(log);
  ASSERT_TRUE(page.has_more());
  EXPECT_THAT(Offsets(ListLog(log, 0, 0, Offsets(page).back())), testing::ElementsAre(10, 0));
}

TEST_F(LogIndexTest, LogIsCreatedAgain_ItsNameLeadsToTheFormerLog) {
  const uint64_t former = ns_.Make(kRoot, "app.log");
  Rotate("app.log");
  ns_.Run(ns_.UnlinkOp(kRoot, "app.log"));
  const uint64_t log = ns_.Make(kRoot, "app.log");
  EXPECT_THAT(ListLog(log, 1).former_logs(), testing::ElementsAre(former));
  EXPECT_TRUE(ListLog(log, 2).former_logs().empty());
}

TEST_F(LogIndexTest, OlderLeaderCameBetween_IndexIsBuiltAgainInSteps) {
  for (int i = 0; i < 500; ++i) ns_.Make(kRoot, StrCat(std::string(200, 'x'), i));
  ns_.Make(kRoot, "app.log");
  ns_.Make(kRoot, "gone");
  const auto build = [this] {
    int rotations = 0;
    for (; !IsIndexed() && rotations < 20; ++rotations) Rotate("app.log");
    EXPECT_TRUE(IsIndexed() && IsLogIndexCorrect(ns_.tables(), Directory()).value());
    return rotations;
  };
  EXPECT_GT(build(), 1);
  const uint64_t sequence = LostNames().next_sequence();
  StartLeader();
  EXPECT_TRUE(IsIndexed());
  EXPECT_LE(LostNames().complete_from(), sequence);

  ns_.Change([](KeyValueTransaction& tables) {
    tables.Delete(Table::kDentries, layout::DentryKey(kRootInode, "gone"));
  });
  EXPECT_FALSE(IsLogIndexCorrect(ns_.tables(), Directory()).value());
  ns_.Change([](KeyValueTransaction& tables) {
    EXPECT_TRUE(TakeNumbers(tables, layout::kIncarnationKey, 1).ok());
  });
  EXPECT_FALSE(IsIndexed());
  StartLeader();
  EXPECT_GT(LostNames().complete_from(), sequence);
  EXPECT_GT(build(), 1);
}

TEST_F(LogIndexTest, RandomChanges_IndexEqualsTheEntries) {
  std::mt19937 random(TestSeed());
  const std::vector directories = {ns_.Make(kRoot, "a", v1::DIRECTORY),
                                   ns_.Make(kRoot, "b", v1::DIRECTORY)};
  v1::MetaOp keep, restore;
  keep.mutable_set_trash()->set_keep_seconds(100'000);
  ns_.Run(keep);
  const auto pick_name = [&](uint64_t directory) {
    std::vector<std::string> names = ns_.List(directory);
    names.insert(names.end(), {"x.log", "y.log", "z.log.20260101T000000Z"});
    return names[random() % names.size()];
  };
  for (int step = 0; step < 2000; ++step) {
    const uint64_t from = directories[random() % 2], to = directories[random() % 2];
    const std::string name = pick_name(from), other = pick_name(to);
    const uint64_t inode = ns_.Find(from, name);
    switch (inode == 0 ? 0 : 1 + random() % 9) {
      case 0: ns_.Make(from, name); break;
      case 1: ns_.Run(ns_.RenameOp(from, name, to, other)); break;
      case 2: ns_.Run(ns_.RenameOp(from, name, to, other, TinyNamespace::kExchange)); break;
      case 3: ns_.Run(ns_.LinkOp(inode, to, other)); break;
      case 4:
        ns_.Run(ns_.UnlinkOp(from, name));
        restore.mutable_restore_trash()->set_inode(inode);
        break;
      case 5: ns_.Run(restore); break;
      default: Rotate(name, from);
    }
    for (const uint64_t directory : directories)
      ASSERT_TRUE(IsLogIndexCorrect(ns_.tables(), Directory(directory)).value()) << step;
  }
  EXPECT_TRUE(HasLogIndex(ns_.tables(), Directory(directories[0])).value());
}

TEST_F(LogIndexTest, LostNames_HaveTheKindAndTheLengthOfTheLog) {
  const uint64_t elsewhere = ns_.Make(kRoot, "elsewhere", v1::DIRECTORY);
  ns_.Make(kRoot, "app.log");
  Rotate("app.log");
  ns_.Allocate(ns_.Make(kRoot, "busy.log"));
  ns_.Run(ns_.RenameOp(kRoot, "app.log", kRoot, "busy.log"));
  ns_.Run(ns_.RenameOp(kRoot, "busy.log", elsewhere, "moved.log"));
  ns_.Run(ns_.UnlinkOp(kRoot, ns_.List(kRoot).front()));  // a rotated file
  std::vector<std::string> lost;
  const v1::ListLostNamesResponse all = LostNames();
  for (const v1::LostName& one : all.names())
    lost.push_back(StrCat(v1::LostName::Kind_Name(one.kind()), " ", one.name(), " ", one.log_end(),
                          one.may_be_longer() ? "+" : ""));
  EXPECT_THAT(
      lost, testing::ElementsAre("RENAMED app.log 10", "REMOVED busy.log 0+", "MOVED busy.log 10"));
  EXPECT_TRUE(LostNames(all.next_sequence()).names().empty());
}

TEST_F(LogIndexTest, TooManyLostNames_TheOldestAreForgottenAndThatIsReported) {
  const v1::InodeRecord file = GetInode(ns_.tables(), InodeId(ns_.Make(kRoot, "f"))).value();
  const uint64_t first = LostNames().next_sequence();
  const int rows = ns_.CountPairs(Table::kMeta);
  ns_.Change([&file](KeyValueTransaction& tables) {
    for (uint64_t i = 0; i < kMaxLostNames + 3; ++i)
      ASSERT_TRUE(RecordLostName(tables, kRootInode, "f", file, v1::LostName::RENAMED, 1).ok());
  });
  const v1::ListLostNamesResponse page = LostNames(first);
  EXPECT_EQ(page.complete_from(), first + 3);
  EXPECT_EQ(page.names(0).sequence(), first + 3);
  EXPECT_TRUE(page.has_more());
  EXPECT_EQ(page.next_sequence(), first + 3 + kMaxPage);
  EXPECT_EQ(static_cast<uint64_t>(ns_.CountPairs(Table::kMeta) - rows), 2 * kMaxLostNames);
}

}  // namespace
}  // namespace appendfs
