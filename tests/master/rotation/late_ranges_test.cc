#include "master/state/late_ranges.h"

#include <gtest/gtest.h>

#include "master/state/log_listing.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

// Seconds count from an hour before the start of the test.
class LateRangesTest : public ExpiryFixture {
 protected:
  void Add(uint64_t begin, uint64_t end, uint64_t second) {
    v1::LateDelivery& late = *request_.add_late();
    late.set_begin(begin);
    late.set_end(end);
    late.set_oldest_age_ms((clock_.WallNanos() - NanosOf(second)) / 1'000'000);
    late.set_newest_age_ms(late.oldest_age_ms());
  }
  v1::MetaResult Send(uint64_t log) {
    request_.set_inode(log);
    v1::MetaOp op;
    *op.mutable_note_late() = ToNoteLateOp(std::exchange(request_, {}), clock_.WallNanos());
    return Apply(op);
  }
  void Note(uint64_t begin, uint64_t end, uint64_t second) {
    Add(begin, end, second);
    EXPECT_FALSE(Send(log_).has_error());
  }
  // Returns the stored ranges that were written in these seconds.
  std::vector<v1::LateRange> Ranges(uint64_t since, uint64_t until) {
    std::vector<v1::LateRange> ranges;
    const auto add = [&](std::string_view, std::string_view value) {
      v1::LateRangesRecord row;
      EXPECT_TRUE(row.ParseFromString(std::string(value)));
      for (const v1::LateRange& range : row.ranges())
        if (range.last_written() * 1'000'000'000 >= NanosOf(since) &&
            range.first_written() * 1'000'000'000 < NanosOf(until))
          ranges.push_back(range);
      return true;
    };
    EXPECT_TRUE(ns_.tables().Scan(Table::kMeta, layout::kLatePrefix, "", add).ok());
    return ranges;
  }
  std::string Listed(uint64_t since = 0, uint64_t until = 3600) {
    std::string text;
    for (const v1::LateRange& range : Ranges(since, until))
      text += StrCat(range.begin(), "-", range.end(), " ");
    return text;
  }
  bool Finds(uint64_t offset, uint64_t second) {
    return std::ranges::any_of(Ranges(second, second + 1), [&](const auto& range) {
      return range.begin() <= offset && offset < range.end();
    });
  }
  void RaiseVersion() {
    v1::MetaOp op;
    op.set_raise_cluster_version(layout::kFormatVersion);
    ASSERT_FALSE(Apply(op).has_error());
  }
  // Returns the delays of a file and of the earlier files of its log.
  std::pair<uint32_t, uint32_t> Delays(const std::string& name) {
    const v1::Attributes file = GetEntry(ns_.tables(), InodeId(ns_.Find(web_, name)))->attributes();
    return {file.delay_seconds(), file.log_delay_seconds()};
  }
  // Continues the log in another file of 1,000 bytes, and returns the name of the rotated one.
  std::string Rotate() {
    clock_.now += std::chrono::seconds(1);
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(web_);
    op.mutable_rotate()->set_name("app.log");
    op.mutable_rotate()->set_inode(ns_.Find(web_, "app.log"));
    const v1::RotatedFile rotated = Apply(op).rotated();
    FinishAppend(StartAppend(rotated.successor()), 1000, clock_.WallNanos());
    return rotated.name();
  }
  void Remove(const std::string& name) {
    SetTrash(0);
    EXPECT_FALSE(Apply(ns_.UnlinkOp(web_, name)).has_error());
  }
  size_t CountRows() {
    size_t rows = 0;
    EXPECT_TRUE(
        ns_.tables()
            .Scan(Table::kMeta, layout::kLatePrefix, "", [&](auto, auto) { return ++rows > 0; })
            .ok());
    return rows;
  }
  uint64_t NanosOf(uint64_t second) const { return origin_ns_ + second * 1'000'000'000; }

  const uint64_t origin_ns_ = clock_.WallNanos() - 3600'000'000'000;
  const uint64_t web_ = Make(kRootInode.value(), "web", v1::DIRECTORY);
  const uint64_t log_ = Write(web_, "app.log", 1000);
  v1::GetAttributesRequest request_;
};

TEST_F(LateRangesTest, Notes_AreListedUnderTheirSecond_AndRetriesAddNothing) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    Note(0, 10, 5);
    Note(10, 20, 5);
    Note(20, 30, 6);
    Note(900, 910, 5);
  }
  EXPECT_EQ(Listed(0, 5), "");
  EXPECT_EQ(Listed(5, 6), "0-20 900-910 ");
  EXPECT_EQ(Listed(6, 7), "20-30 ");
  EXPECT_EQ(Listed(7), "");
}

TEST_F(LateRangesTest, RaisingTheVersion_TurnsThemIntoTheDelaysOfTheirFiles) {
  const std::string first = Rotate(), second = Rotate();
  Note(1000, 1010, 3000);
  Note(1500, 1510, 3500);
  EXPECT_EQ(Delays(second), std::pair(0u, 0u));
  RaiseVersion();
  EXPECT_EQ(CountRows(), 0u);
  EXPECT_EQ(Delays(first), std::pair(0u, 0u));
  EXPECT_EQ(Delays(second), std::pair(602u, 0u));
  EXPECT_EQ(Delays("app.log"), std::pair(0u, 602u));
}

TEST_F(LateRangesTest, BeforeTheRaise_ReadersGetTheSameDelays) {
  Note(0, 10, 100);
  const InodeId inode(ns_.Find(web_, "app.log"));
  const std::string row = **ns_.tables().Get(Table::kInodes, layout::IdKey(inode));
  v1::InodeRecord seen;
  ASSERT_TRUE(seen.ParseFromString(WithLateDelays(ns_.tables(), row).value()));
  EXPECT_EQ(Delays("app.log").first, 0u);  // masters of 0.6.0 have the same tables
  RaiseVersion();
  EXPECT_GE(seen.attributes().delay_seconds(), 3500u);
  EXPECT_EQ(seen.attributes().delay_seconds(), Delays("app.log").first);
}

TEST_F(LateRangesTest, RangeWithAnEndFromTheLastRelease_IsRefusedIfItMayHaveLateLines) {
  RaiseVersion();
  v1::ListLogsRequest request;
  request.set_inode(web_);
  request.add_queries()->set_log_id(log_);
  request.set_until_ns(NanosOf(200));
  EXPECT_TRUE(ListLogs(ns_.tables(), request).ok());
  Note(0, 10, 100);
  EXPECT_TRUE(HasReason(ListLogs(ns_.tables(), request).status(), v1::NOT_SUPPORTED));
  Rotate();
  EXPECT_TRUE(HasReason(ListLogs(ns_.tables(), request).status(), v1::NOT_SUPPORTED));
  request.clear_until_ns();
  EXPECT_TRUE(ListLogs(ns_.tables(), request).ok());
}

TEST_F(LateRangesTest, NoteAfterTheRaise_OnlyRaisesDelays_WhichSuccessorsRemember) {
  RaiseVersion();
  const std::string first = Rotate();
  Note(990, 1010, 3501);  // the rotation came during the delivery
  EXPECT_EQ(CountRows(), 0u);
  EXPECT_EQ(Delays(first), std::pair(100u, 0u));
  Note(1020, 1030, 3401);
  EXPECT_EQ(Delays(Rotate()), std::pair(200u, 100u));
  EXPECT_EQ(Delays("app.log"), std::pair(0u, 200u));
}

TEST_F(LateRangesTest, LongOutage_WidensNeighboursEvenly_AndLosesNoSecond) {
  Note(0, 1, 0);
  for (int i = 200; i < 840; ++i) Note(i, i + 1, i);
  const auto ranges = Ranges(0, 3600);
  EXPECT_EQ(ranges.size(), size_t{kMaxLateRangesPerRow});
  for (const v1::LateRange& range : ranges) EXPECT_LE(range.end() - range.begin(), 20u);
  for (int i = 200; i < 840; ++i) EXPECT_TRUE(Finds(i, i)) << i;
  EXPECT_EQ(Listed(0, 200), "0-1 ");
}

TEST_F(LateRangesTest, MalformedOrOversizedRequest_IsBounded) {
  Add(7, 7, 1);
  Add(1000, 2000, 1);
  Add(0, 1, 1);
  request_.mutable_late(2)->set_oldest_age_ms(0);
  Send(log_);
  Add(0, 1, 1);
  EXPECT_EQ(Send(web_).error().reason(), v1::INVALID);
  EXPECT_EQ(CountRows(), 0u);
  Add(999, UINT64_MAX, 1);
  request_.mutable_late(0)->set_oldest_age_ms(UINT64_MAX);
  Send(log_);
  EXPECT_EQ(Listed(), "999-1000 ");
  for (int i = 0; i < 900; ++i) Add(i, i + 1, i);
  Send(log_);
  for (int i = 0; i < 900; ++i) EXPECT_TRUE(Finds(i, i)) << i;
}

TEST_F(LateRangesTest, ManyRotations_MergeTheOldestRows) {
  for (size_t i = 0; i < kMaxLateRowsPerLog + 5; ++i) {
    Note(i * 1000, i * 1000 + 1, i);
    Rotate();
  }
  EXPECT_EQ(CountRows(), kMaxLateRowsPerLog);
  EXPECT_EQ(Listed(0, 1), "0-1 ");
}

TEST_F(LateRangesTest, Ranges_OutliveARemovedFileWhileTheLogGoesOn) {
  Note(0, 10, 1);
  Remove(Rotate());
  Note(1000, 1010, 2);
  EXPECT_EQ(Listed(), "0-10 1000-1010 ");
}

TEST_F(LateRangesTest, CurrentFileIsPurged_TheOtherRangesGoWithTheirFiles) {
  Note(0, 10, 1);
  const std::string rotated = Rotate();
  Note(1000, 1010, 2);
  Remove("app.log");
  EXPECT_EQ(Listed(), "0-10 ");
  Remove(rotated);
  Add(0, 1, 1);
  Send(Write(web_, "plain", 1));
  EXPECT_EQ(CountRows(), 1u);
  Remove("plain");
  EXPECT_EQ(CountRows(), 0u);
}

TEST_F(LateRangesTest, Expiry_CutsOnlyItsFileOut) {
  Note(0, 10, 1);
  Rotate();
  Note(990, 1010, 2);  // the rotation came during the delivery
  SetRule(web_, 0, 1500);
  RunAfter(std::chrono::hours(1));
  EXPECT_EQ(Listed(), "1000-1010 ");
  EXPECT_EQ(CountRows(), 1u);
}

}  // namespace
}  // namespace appendfs
