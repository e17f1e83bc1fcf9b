// The rotation of a file, its effect on expiry and removal, and the job that applies the rules.

#include <gmock/gmock.h>

#include "master/rotation/rotation_job.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

class RotationTest : public ExpiryFixture {
 protected:
  v1::MetaResult Rotate(const std::string& name = "app.log") {
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(web_);
    op.mutable_rotate()->set_name(name);
    op.mutable_rotate()->set_inode(ns_.Find(web_, name));
    return Apply(op);
  }
  void Append(uint64_t file, uint64_t bytes) {
    FinishAppend(StartAppend(file), bytes, clock_.WallNanos());
  }
  void SetRotation(uint64_t every_seconds, uint64_t above_bytes) {
    v1::MetaOp op;
    op.mutable_set_rotation()->set_inode(web_);
    v1::RotationRule& rule = *op.mutable_set_rotation()->mutable_rule();
    rule.set_every_seconds(every_seconds);
    rule.set_above_bytes(above_bytes);
    rule.add_match("*.log");
    EXPECT_FALSE(Apply(op).has_error());
  }
  // Runs the job for `time`, and returns the operations that it has asked for.
  std::vector<v1::RotateOp> RunRotation(Duration time) { return Run(rotation_, time); }
  std::vector<v1::RotateOp> Run(RotationJob& job, Duration time) {
    std::vector<v1::RotateOp> asked;
    for (const Duration end = clock_.now + time; clock_.now < end;) {
      const JobStep action = job.Step().value();
      for (const v1::RotateOp& rotate : action.rotations) {
        v1::MetaOp op;
        *op.mutable_rotate() = asked.emplace_back(rotate);
        EXPECT_FALSE(Apply(op).has_error());
      }
      clock_.now += action.wait;
    }
    return asked;
  }
  RotationScan::Options ScanOptions() {
    return {.time_ns = clock_.WallNanos(),
            .is_open_to_append = [this](InodeId log) { return open_->HasReportedWriter(log); },
            .tail_lengths =
                [this](const auto& tails) {
                  return std::vector<std::optional<uint64_t>>(tails.size(), tail_length_);
                }};
  }
  void OpenToAppend(uint64_t file) {
    ASSERT_TRUE(open_->Open(kClient, InodeId(file)).ok());
    open_->SetAppendable(kClient, InodeId(file), true);
  }
  void SetPermissions(uint64_t file, uint32_t uid, uint32_t gid, uint32_t mode,
                      std::optional<uint64_t> mtime_ns = std::nullopt) {
    clock_.now += std::chrono::milliseconds(1);
    v1::MetaOp op;
    v1::SetAttributesRequest& request = *op.mutable_set_attributes();
    ns_.AssignMutationId(*request.mutable_mutation());
    request.set_inode(file);
    request.set_uid(uid);
    request.set_gid(gid);
    request.set_mode(mode);
    if (mtime_ns) request.set_mtime_ns(*mtime_ns);
    EXPECT_FALSE(Apply(op).has_error());
  }
  void RunExpiry(std::chrono::days time) {
    RunAfter(time);
    RunAfter(std::chrono::minutes(1));  // removes what the first scan has rotated
  }

  uint64_t tail_length_ = 0;
  const uint64_t web_ = Make(kRoot, "web", v1::DIRECTORY);
  const uint64_t first_ = Write(web_, "app.log", 10);
  RotationJob rotation_{{clock_, policies_->rotation, [this] { return Snapshot(); }},
                        {.scan_options = [this] { return ScanOptions(); },
                         .on_report = [this](const auto& report) { rotation_report_ = report; }}};
  RotationJob size_limits_{
      {clock_, policies_->size_limit_rotation, [this] { return Snapshot(); }},
      {.scan_options = [this] { return ScanOptions(); }, .is_for_size_limits = true}};
  RotationJob::Report rotation_report_;
};

TEST_F(RotationTest, Rotations_FormAChainWhoseNamesIncreaseAgainstTheClock) {
  const v1::RotatedFile one = Rotate().rotated();
  EXPECT_EQ(Rotate().rotated().successor(), 0u) << "an empty file stays";
  Append(one.successor(), 5);
  clock_.error = -std::chrono::hours(1);
  const v1::RotatedFile two = Rotate().rotated();

  EXPECT_LT(one.name(), two.name());
  EXPECT_EQ(ns_.Find(web_, one.name()), first_);
  EXPECT_EQ(ns_.Find(web_, "app.log"), two.successor());
  EXPECT_EQ(ns_.AttributesOf(two.successor()).log_id(), first_);
  EXPECT_EQ(ns_.AttributesOf(two.successor()).log_offset(), 15u);
  EXPECT_EQ(*CurrentFileOf(ns_.tables(), InodeId(first_)), InodeId(two.successor()));
  EXPECT_EQ(Rotate(one.name()).error().reason(), v1::NOT_PERMITTED);
}

TEST_F(RotationTest, ChunkAllocatedBeforeTheOperation_KeepsTheFile) {
  StartAppend(first_);
  EXPECT_EQ(Rotate().error().reason(), v1::STALE_COMMAND);
  EXPECT_THAT(ns_.List(web_), testing::ElementsAre("app.log"));
}

TEST_F(RotationTest, IdleWriterOfTheFirstFile_KeepsOnlyTheCurrentOneFromExpiry) {
  ASSERT_TRUE(open_->Open(kClient, InodeId(first_)).ok());
  const uint64_t successor = Rotate().rotated().successor();
  SetRule(web_, 60, 0);
  for (int i = 0; i < 5; ++i) RunAfter(std::chrono::minutes(1));
  EXPECT_THAT(ns_.List(web_), testing::ElementsAre("app.log"));
  EXPECT_EQ(GetCurrentFile(ns_.tables(), InodeId(first_))->attributes().inode(), successor);

  open_->Close(kClient, InodeId(first_));
  RunExpiry(std::chrono::days(366));
  EXPECT_THAT(ns_.List(web_), testing::ElementsAre("app.log"));
  RunExpiry(std::chrono::days(40));
  EXPECT_THAT(ns_.List(web_), testing::IsEmpty());
  EXPECT_FALSE(ns_.tables().Get(Table::kMeta, layout::LogKey(InodeId(first_)))->has_value());
}

TEST_F(RotationTest, RemovedSuccessor_IsAnOrphanUntilTheWriterOfTheFirstFileCloses) {
  ASSERT_TRUE(open_->Open(kClient, InodeId(first_)).ok());
  const uint64_t successor = Rotate().rotated().successor();
  ASSERT_FALSE(Apply(ns_.UnlinkOp(web_, "app.log")).has_error());
  EXPECT_TRUE(ns_.Exists(successor));
  EXPECT_THAT(open_->TakeOrphans(), testing::IsEmpty());
  EXPECT_THAT(open_->OrphanedLogs(kClient), testing::ElementsAre(InodeId(first_)));
  open_->Close(kClient, InodeId(first_));
  EXPECT_THAT(open_->TakeOrphans(), testing::ElementsAre(InodeId(successor)));
}

TEST_F(RotationTest, RemovedRotatedFile_IsHeldByItsReadersAndNotByItsWriters) {
  const ClientId reader(99);
  const InodeId first(first_);
  OpenToAppend(first_);
  ASSERT_TRUE(open_->Open(reader, first).ok());
  const std::string name = Rotate().rotated().name();
  open_->SetLogOnly(kClient, first);  // too early to count
  ASSERT_FALSE(Apply(ns_.UnlinkOp(web_, name)).has_error());
  EXPECT_THAT(open_->OrphansHeldBy(kClient), testing::ElementsAre(first));

  open_->SetLogOnly(kClient, first);
  EXPECT_THAT(open_->OrphansHeldBy(kClient), testing::IsEmpty());
  EXPECT_THAT(open_->TakeOrphans(), testing::IsEmpty());
  open_->Close(reader, first);
  EXPECT_THAT(open_->TakeOrphans(), testing::ElementsAre(first));
  EXPECT_TRUE(open_->HasReportedWriter(first));
}

TEST_F(RotationTest, Purge_TakesAnOpenRotatedFile_UnlessTheArchiveHoldsIt_AndNeverACurrentOne) {
  OpenToAppend(first_);
  const v1::RotatedFile rotated = Rotate().rotated();
  ASSERT_TRUE(open_->Hold(InodeId(first_)).ok());
  v1::MetaOp purge;
  purge.mutable_purge_trash()->add_inodes(first_);
  purge.mutable_purge_trash()->add_inodes(rotated.successor());
  EXPECT_EQ(Apply(purge).id(), 0u) << "both files have names";
  ASSERT_FALSE(Apply(ns_.UnlinkOp(web_, rotated.name())).has_error());
  ASSERT_FALSE(Apply(ns_.UnlinkOp(web_, "app.log")).has_error());
  EXPECT_EQ(Apply(purge).id(), 0u);

  open_->CloseAll(OpenInodes::kMasterItself);
  EXPECT_EQ(Apply(purge).id(), 1u);
  EXPECT_FALSE(ns_.Exists(first_));
  EXPECT_TRUE(ns_.Exists(rotated.successor()));
}

TEST_F(RotationTest, Period_RotatesOpenAndGrownLogsOnceEach) {
  const uint64_t grown = Write(web_, "grown.log", 10);
  Write(web_, "finished.log", 10);
  ASSERT_TRUE(open_->Open(kClient, InodeId(first_)).ok());
  open_->SetAppendable(kClient, InodeId(first_), true);
  ASSERT_TRUE(open_->Open(kClient, InodeId(Write(web_, "just_opened_to_read.log", 10))).ok());
  SetRotation(60, 0);
  EXPECT_THAT(RunRotation(std::chrono::seconds(50)), testing::IsEmpty());
  const auto named = [](const char* name) {
    return testing::ElementsAre(testing::Property(&v1::RotateOp::name, name));
  };
  EXPECT_THAT(RunRotation(std::chrono::seconds(11)), named("app.log"));
  Append(grown, 10);
  Append(ns_.Find(web_, "app.log"), 10);
  EXPECT_THAT(RunRotation(std::chrono::seconds(50)), named("grown.log"));
}

TEST_F(RotationTest, ManyDueLogs_AreRotatedAtALimitedRate) {
  OpenToAppend(first_);
  for (int i = 0; i < 299; ++i) OpenToAppend(Write(web_, StrCat(i, ".log"), 10));
  SetRotation(0, 1);
  clock_.now += std::chrono::seconds(5);  // or the last file would look like a copy
  const size_t early = RunRotation(std::chrono::seconds(1)).size();
  EXPECT_LT(early, 150u);
  EXPECT_EQ(early + RunRotation(std::chrono::seconds(2)).size(), 300u);
}

TEST_F(RotationTest, AgeLimit_EmptiesPrecreatedLogsAndRemovesFinishedOnes) {
  SetPermissions(first_, 33, 4, 0640);
  SetPermissions(Write(web_, "group.log", 10), 0, 33, 0660);
  SetPermissions(Make(web_, "unused.log"), 33, 33, 0640);
  SetPermissions(Make(web_, "private.log"), 10, 20, 0600);
  SetPermissions(Write(web_, "copied.log", 10), 33, 33, 0640, /*mtime_ns=*/1);
  SetPermissions(Write(web_, "other.txt", 10), 33, 33, 0640);
  Write(web_, "job.log", 10);
  Make(web_, "empty_job.log");
  SetRotation(0, 1000);
  SetRule(web_, 3600, 0);
  RunExpiry(std::chrono::days(1));
  EXPECT_THAT(ns_.List(web_),
              testing::ElementsAre("app.log", "group.log", "private.log", "unused.log"));
  EXPECT_FALSE(ns_.Exists(first_));
  const v1::Attributes now = ns_.AttributesOf(ns_.Find(web_, "app.log"));
  EXPECT_EQ(std::tuple(now.uid(), now.gid(), now.mode()), std::tuple(33u, 4u, 0640u));
  RunExpiry(std::chrono::days(1000));
  EXPECT_THAT(ns_.List(web_), testing::ElementsAre("app.log", "group.log", "unused.log"));
}

TEST_F(RotationTest, SizeLimit_TakesTheLinesOfAQuietLogAndNoYoungerFile) {
  const uint64_t quiet = Rotate().rotated().successor();
  Append(quiet, 10);
  Write(web_, "younger", 10);
  SetRotation(0, 1000);
  SetRule(web_, 0, 15);
  RunExpiry(std::chrono::days(1));
  EXPECT_THAT(ns_.List(web_), testing::ElementsAre("app.log", "younger"));
  EXPECT_FALSE(ns_.Exists(quiet));
}

TEST_F(RotationTest, LargeClosedFile_IsRotatedOnlyWhenItGrows) {
  SetRotation(0, 5);
  EXPECT_THAT(RunRotation(std::chrono::seconds(5)), testing::IsEmpty());
  const uint64_t tail = StartAppend(first_);
  EXPECT_THAT(RunRotation(std::chrono::seconds(5)), testing::IsEmpty());
  FinishAppend(tail, 1, clock_.WallNanos());
  EXPECT_THAT(RunRotation(std::chrono::seconds(5)), testing::SizeIs(1));
}

TEST_F(RotationTest, Copy_KeepsItsNameAcrossTheSizeLimitAndThePeriod) {
  SetRotation(60, 100);
  RunRotation(std::chrono::seconds(50));
  const uint64_t copy = Make(web_, "copy.log");
  ns_.SetTime(clock_.WallNanos());
  StartAppend(copy);
  OpenToAppend(copy);
  for (int second = 0; second < 30; ++second) {
    tail_length_ += 1 << 20;
    EXPECT_THAT(RunRotation(std::chrono::seconds(1)), testing::IsEmpty());
  }
  open_->CloseAll(kClient);
  EXPECT_THAT(RunRotation(std::chrono::minutes(3)), testing::IsEmpty());
}

TEST_F(RotationTest, LogAsFastAsACopy_IsDueAfterAMinute) {
  StartAppend(first_);
  OpenToAppend(first_);
  tail_length_ = 60 << 20;
  SetRotation(0, 5);
  for (const size_t due : {0, 1}) {
    clock_.now += std::chrono::seconds(31);
    RotationScan scan(Snapshot(), AllRules<v1::RotationRule>(ns_.tables())->front(), ScanOptions());
    ASSERT_TRUE(scan.Step().value());
    EXPECT_THAT(scan.Finish().due, testing::SizeIs(due));
  }
}

TEST_F(RotationTest, SizeLimit_RotatesWhatIsWrittenAboveATenthOfIt_WhateverItsName) {
  const uint64_t backups = Make(web_, "backups", v1::DIRECTORY),
                 unlimited = Make(web_, "unlimited", v1::DIRECTORY);
  v1::MetaOp never;
  never.mutable_set_rotation()->set_inode(backups);
  never.mutable_set_rotation()->mutable_rule();
  ASSERT_FALSE(Apply(never).has_error());
  SetRule(unlimited, 0, 0);
  SetRule(web_, 0, 500);
  const uint64_t reopened = Write(web_, "reopened", 60);
  Write(web_, "finished", 60);
  for (const uint64_t file : {Write(web_, "catalina.out", 51), Write(web_, "small.out", 50),
                              Write(web_, ".copy.tar.Ab12Cd", 500),
                              Write(web_, ".xsession-errors", 501), Write(web_, "dump.tar.gz", 500),
                              Write(backups, "dump", 600), Write(unlimited, "dump", 600)})
    OpenToAppend(file);
  const auto named = [](const char* name) { return testing::Property(&v1::RotateOp::name, name); };
  EXPECT_THAT(Run(size_limits_, std::chrono::seconds(5)),
              testing::UnorderedElementsAre(named("catalina.out"), named(".xsession-errors")));
  Append(reopened, 1);
  EXPECT_THAT(Run(size_limits_, std::chrono::seconds(5)), testing::ElementsAre(named("reopened")));
}

TEST_F(RotationTest, SizeLimit_GivesACopyTime_UntilItExceedsTheWholeLimit) {
  StartAppend(first_);
  OpenToAppend(first_);
  v1::RotationRule rule;
  rule.set_above_bytes(1);
  rule.add_match("*");
  RotationScan::Options options = ScanOptions();
  options.size_limit.set_above_bytes(8 << 20);
  for (const size_t due : {0, 1}) {
    tail_length_ += 5 << 20;
    RotationScan scan(Snapshot(), {InodeId(web_), rule}, options);
    ASSERT_TRUE(scan.Step().value());
    EXPECT_THAT(scan.Finish().due, testing::SizeIs(due));
  }
}

TEST(RotationPeriod, DaysStartAtMidnightAndWeeksOnMonday) {
  constexpr uint64_t kNanos = 1'000'000'000, kDaySeconds = 86'400;
  constexpr uint64_t kMonday = 1'740'960'000 * kNanos;  // 2025-03-03
  const uint64_t friday_noon = kMonday + (4 * kDaySeconds + kDaySeconds / 2) * kNanos;
  EXPECT_EQ(PeriodStartNs(kDaySeconds, friday_noon), kMonday + 4 * kDaySeconds * kNanos);
  EXPECT_EQ(PeriodStartNs(7 * kDaySeconds, friday_noon), kMonday);
}

}  // namespace
}  // namespace appendfs
