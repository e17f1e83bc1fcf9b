// Tests quota accounting, before and after the background count has finished.

#include "master/state/quotas.h"

#include <random>

#include "master/state/quota_left.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/state/quota_check.h"

namespace appendfs {
namespace {

class QuotasTest : public ::testing::Test {
 protected:
  void Set(uint64_t directory, uint64_t bytes, uint64_t files) {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(directory);
    op.mutable_set_quota()->set_max_bytes(bytes);
    op.mutable_set_quota()->set_max_files(files);
    EXPECT_FALSE(ns_.Run(op).has_error());
  }
  Reason Remove(uint64_t directory) {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(directory);
    op.mutable_set_quota()->set_remove(true);
    return ns_.ReasonRun(op);
  }
  // Returns the bytes and files used in the nearest quota, as `quota get` reports them.
  std::pair<uint64_t, uint64_t> Used(uint64_t directory) {
    const std::vector<Quota> all = QuotasOf(ns_.tables(), InodeId(directory)).value();
    EXPECT_FALSE(all.empty());
    if (all.empty()) return {};
    return {all[0].record.used_bytes(), all[0].record.used_files()};
  }
  uint64_t FileOf(uint64_t parent, const std::string& name, uint64_t bytes) {
    const uint64_t file = ns_.Make(parent, name);
    ns_.Seal(ns_.Allocate(file), bytes);
    return file;
  }
  using Pair = std::pair<uint64_t, uint64_t>;

  TinyNamespace ns_;
  const uint64_t web_ = ns_.Make(kRoot, "web", v1::DIRECTORY);
};

TEST_F(QuotasTest, FirstChunk_NeedsThePredictedInodeAndRoomInTheQuota) {
  const auto create = [this](const std::string& name, uint64_t misprediction) {
    const uint64_t next = *GetNumber(ns_.tables(), layout::kNextInodeKey);
    v1::MetaOp op = ns_.MakeOp(web_, name);
    *op.mutable_first_chunk() =
        ns_.AllocateOp(next + misprediction, 0, ns_.Reserve()).allocate_chunk();
    const v1::MakeNodeResponse made = ns_.Run(op).make_node();
    EXPECT_TRUE(made.created());
    EXPECT_EQ(GetInode(ns_.tables(), InodeId(next))->tail_handle(), made.entry().tail().handle());
    return made.entry().has_tail();
  };
  EXPECT_TRUE(create("a", 0));
  EXPECT_FALSE(create("b", 1));
  Set(web_, 999, 0);
  EXPECT_FALSE(create("c", 0));
}

TEST_F(QuotasTest, Files_AtTheLimit_AreRefusedUntilOneGoes) {
  Set(web_, 0, 2);
  ns_.Make(web_, "a");
  const uint64_t below = ns_.Make(web_, "below", v1::DIRECTORY);
  const v1::MetaResult refused = ns_.Run(ns_.MakeOp(below, "b"));
  EXPECT_EQ(refused.error().reason(), v1::QUOTA_EXCEEDED);
  EXPECT_NE(refused.error().message().find("'/web'"), std::string::npos);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(web_, "a")), v1::REASON_UNSPECIFIED);
  ns_.Make(below, "b");
  EXPECT_EQ(Used(below), Pair(0, 2));
}

TEST_F(QuotasTest, Bytes_CountWhenAChunkEnds_AndThenNoMoreIsGiven) {
  Set(web_, 1000, 0);
  const uint64_t file = FileOf(web_, "a", 700);
  EXPECT_EQ(Used(web_), Pair(700, 1));
  const uint64_t quota = GetInode(ns_.tables(), InodeId(file))->quota();
  EXPECT_EQ(BytesLeft(ns_.tables(), quota).value(), 300u);
  FileOf(web_, "b", 300);
  EXPECT_TRUE(HasReason(BytesLeft(ns_.tables(), quota).status(), v1::QUOTA_EXCEEDED));
}

TEST_F(QuotasTest, ParkedTail_CountsOnce) {
  Set(web_, 0, 0);
  const uint64_t file = ns_.Make(web_, "a"), handle = ns_.Allocate(file);
  auto park = [&](uint64_t epoch, uint64_t length) {
    EXPECT_FALSE(ns_.Run(ns_.RecoverOp(handle, epoch)).has_error());
    v1::MetaOp op;
    op.mutable_park_chunk()->set_handle(handle);
    op.mutable_park_chunk()->set_epoch(epoch);
    op.mutable_park_chunk()->set_length(length);
    EXPECT_FALSE(ns_.Run(op).has_error());
  };
  park(2, 100);
  EXPECT_EQ(Used(web_), Pair(100, 1));
  park(3, 150);
  EXPECT_EQ(Used(web_), Pair(150, 1));
  EXPECT_FALSE(ns_.Run(ns_.RecoverOp(handle, 4)).has_error());
  EXPECT_FALSE(ns_.Run(ns_.SealOp(handle, 4, 200)).has_error());
  EXPECT_EQ(Used(web_), Pair(200, 1));
  ns_.Run(ns_.UnlinkOp(web_, "a"));
  EXPECT_EQ(Used(web_), Pair(0, 0));
}

TEST_F(QuotasTest, Nested_AllApply) {
  const uint64_t below = ns_.Make(web_, "below", v1::DIRECTORY);
  Set(web_, 0, 3);
  CountAll(ns_);
  Set(below, 0, 100);
  ns_.Make(below, "a");
  ns_.Make(below, "b");
  EXPECT_EQ(ns_.ReasonRun(ns_.MakeOp(below, "c")), v1::QUOTA_EXCEEDED);
  EXPECT_EQ(Used(below), Pair(0, 2));
  EXPECT_EQ(Used(web_), Pair(0, 3));
  CheckQuotas(ns_, true);
}

TEST_F(QuotasTest, TightestLimits_AreChosenPerResource) {
  const uint64_t below = ns_.Make(web_, "below", v1::DIRECTORY);
  EXPECT_TRUE(HasReason(TightestLimits(ns_.tables(), InodeId(below)).status(), v1::NO_ATTRIBUTE));
  Set(web_, 1000, 100);
  Set(below, 5000, 3);
  CountAll(ns_);
  FileOf(below, "a", 400);
  const v1::QuotaInfo least = TightestLimits(ns_.tables(), InodeId(below)).value();
  EXPECT_EQ(Pair(least.max_bytes(), least.used_bytes()), Pair(1000, 400));
  EXPECT_EQ(Pair(least.max_files(), least.used_files()), Pair(3, 1));
}

TEST_F(QuotasTest, SetLater_CountsWhatIsThere_InSteps) {
  for (int i = 0; i < 1200; ++i) ns_.Make(web_, "f" + std::to_string(i));
  const uint64_t below = ns_.Make(web_, "below", v1::DIRECTORY);
  FileOf(below, "a", 500);
  Set(web_, 0, 0);
  EXPECT_GE(CountAll(ns_), 3) << "no step takes long";
  EXPECT_EQ(Used(web_), Pair(500, 1202));
  CheckQuotas(ns_, true);
}

// The inode of a file with many appending clients has a large deduplication table.
TEST_F(QuotasTest, SetLater_OverLargeRecords_ChangesLittleAtOnce) {
  constexpr int kFiles = 40;
  constexpr size_t kRecordBytes = 100'000;
  for (int i = 0; i < kFiles; ++i) {
    const InodeId file(FileOf(web_, "f" + std::to_string(i), 10));
    ns_.Change([&](KeyValueTransaction& tables) {
      v1::InodeRecord record = GetInode(tables, file).value();
      record.set_symlink_target(std::string(kRecordBytes, 'x'));  // stands in for that table
      PutInode(tables, record);
    });
  }
  Set(web_, 0, 0);
  CountAll(ns_);
  EXPECT_EQ(Used(web_), Pair(10 * kFiles, kFiles));
  CheckQuotas(ns_, true);
  EXPECT_LT(ns_.largest(), 3 * kRecordBytes);
}

TEST_F(QuotasTest, RenamedAcross_TakesItsUseAlong) {
  const uint64_t mail = ns_.Make(kRoot, "mail", v1::DIRECTORY);
  Set(web_, 0, 0);
  Set(mail, 1000, 0);
  FileOf(web_, "a", 400);
  const uint64_t tree = ns_.Make(web_, "tree", v1::DIRECTORY);
  FileOf(ns_.Make(tree, "deep", v1::DIRECTORY), "b", 300);
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(web_, "a", mail, "a")).has_error());
  EXPECT_EQ(Used(mail), Pair(400, 1));
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(web_, "tree", mail, "tree")).has_error());
  CheckQuotas(ns_, false);
  CountAll(ns_);
  EXPECT_EQ(Used(mail), Pair(700, 4));
  EXPECT_EQ(Used(web_), Pair(0, 0));
  FileOf(web_, "big", 900);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(web_, "big", mail, "big")), v1::QUOTA_EXCEEDED);
  CheckQuotas(ns_, true);
}

TEST_F(QuotasTest, FileThatHasANameElsewhereOnly_CountsUntilThatIsRenamed) {
  Set(web_, 0, 1);
  const uint64_t file = ns_.Make(web_, "a");
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(file, kRoot, "a")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(web_, "a")), v1::REASON_UNSPECIFIED);
  const v1::MetaResult refused = ns_.Run(ns_.MakeOp(web_, "b"));
  EXPECT_EQ(refused.error().reason(), v1::QUOTA_EXCEEDED);
  EXPECT_NE(refused.error().message().find("a hard link elsewhere"), std::string::npos);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "a", kRoot, "b")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Used(web_), Pair(0, 0));
  ns_.Make(web_, "b");
}

TEST_F(QuotasTest, RenamedOverAFile_AtTheLimit_NeedsNoExtraQuota) {
  Set(web_, 100, 1);
  FileOf(web_, "app.conf", 100);
  FileOf(kRoot, "new.conf", 100);
  FileOf(kRoot, "larger", 101);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "new.conf", web_, "other")), v1::QUOTA_EXCEEDED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "larger", web_, "app.conf")), v1::QUOTA_EXCEEDED);
  EXPECT_EQ(
      ns_.ReasonRun(ns_.RenameOp(kRoot, "larger", web_, "app.conf", TinyNamespace::kExchange)),
      v1::QUOTA_EXCEEDED);
  EXPECT_EQ(
      ns_.ReasonRun(ns_.RenameOp(kRoot, "new.conf", web_, "app.conf", TinyNamespace::kExchange)),
      v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "new.conf", web_, "app.conf")),
            v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Used(web_), Pair(100, 1));
  // A replaced file frees nothing if it stays charged, because of another hard link or, as here,
  // the trash.
  v1::MetaOp trash;
  trash.mutable_set_trash()->set_keep_seconds(100);
  ns_.Run(trash);
  FileOf(kRoot, "new.conf", 1);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "new.conf", web_, "app.conf")), v1::QUOTA_EXCEEDED);
  CheckQuotas(ns_, true);
}

// The subtree of a moved directory points to its old quotas until it is counted.
TEST_F(QuotasTest, DirectoriesChangePlaces_BeforeTheyAreCounted) {
  const uint64_t a = ns_.Make(web_, "a", v1::DIRECTORY), x = ns_.Make(a, "x", v1::DIRECTORY);
  Set(web_, 0, 0);
  Set(x, 0, 0);
  CountAll(ns_);
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(web_, "a", kRoot, "a")).has_error());
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(kRoot, "web", x, "web")).has_error());
  CheckQuotas(ns_, false);
  CountAll(ns_);
  EXPECT_EQ(Used(x), Pair(0, 1));
  CheckQuotas(ns_, true);
}

TEST_F(QuotasTest, MovedAtRandom_ChargesMatchTheTree) {
  constexpr int kDirectories = 9, kSteps = 4000;
  std::mt19937 random(1);
  const auto pick = [&random](size_t count) { return random() % count; };
  std::vector<uint64_t> all = {web_};
  for (int i = 0; i < kDirectories; ++i)
    all.push_back(ns_.Make(all[pick(all.size())], "d" + std::to_string(i), v1::DIRECTORY));
  const auto place = [this](uint64_t directory) {
    const v1::InodeRecord record = GetInode(ns_.tables(), InodeId(directory)).value();
    return std::pair(record.attributes().parent(), record.name());
  };
  v1::MetaOp count;
  count.mutable_count_quotas();
  for (int step = 0; step < kSteps; ++step) {
    const uint64_t one = all[pick(all.size())], other = all[pick(all.size())];
    const auto [parent, name] = place(one);
    if (const size_t what = pick(10); what < 5) {
      // Refused if it is a move into its own subtree.
      ns_.Run(ns_.RenameOp(parent, name, other, name));
    } else if (what == 5) {
      ns_.Run(ns_.RenameOp(parent, name, parent, name + "'"));
    } else if (what == 6) {
      const auto [other_parent, other_name] = place(other);
      v1::MetaOp exchange = ns_.RenameOp(parent, name, other_parent, other_name);
      exchange.mutable_rename()->set_exchange(true);
      ns_.Run(exchange);
    } else if (what == 7) {
      Set(one, 0, 0);
    } else if (what == 8) {
      Remove(one);
    } else {
      ns_.Run(count);
    }
    if (step % 100 == 0) CheckQuotas(ns_, false);
  }
  CountAll(ns_);
  CheckQuotas(ns_, true);
}

TEST_F(QuotasTest, Removed_IsForgottenWhenNothingIsChargedToIt) {
  Set(web_, 0, 1);
  ns_.Make(web_, "a");
  EXPECT_EQ(Remove(web_), v1::REASON_UNSPECIFIED);
  ns_.Make(web_, "b");
  CountAll(ns_);
  EXPECT_EQ(ns_.CountPairs(Table::kQuotas), 0);
  EXPECT_EQ(Remove(web_), v1::NO_ENTRY);
  CheckQuotas(ns_, true);
}

TEST_F(QuotasTest, Trash_CountsUntilItIsPurged) {
  v1::MetaOp keep;
  keep.mutable_set_trash()->set_keep_seconds(100);
  ns_.Run(keep);
  Set(web_, 0, 0);
  const uint64_t file = FileOf(web_, "a", 500);
  ns_.Run(ns_.UnlinkOp(web_, "a"));
  EXPECT_EQ(Used(web_), Pair(500, 1));
  v1::MetaOp restore;
  restore.mutable_restore_trash()->set_inode(file);
  restore.mutable_restore_trash()->set_path("/a");
  EXPECT_FALSE(ns_.Run(restore).has_error());
  EXPECT_EQ(Used(web_), Pair(0, 0));
  CheckQuotas(ns_, true);
}

}  // namespace
}  // namespace appendfs
