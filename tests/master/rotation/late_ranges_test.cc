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
  v1::ListLogsRequest Request(uint64_t since, uint64_t until) const {
    v1::ListLogsRequest request;
    request.set_inode(web_);
    request.add_queries()->set_log_id(log_);
    request.set_since_ns(NanosOf(since));
    request.set_until_ns(NanosOf(until));
    return request;
  }
  auto Ranges(const v1::ListLogsRequest& request) {
    return ListLogs(ns_.tables(), request).value().logs(0).late();
  }
  std::string Listed(uint64_t since = 0, uint64_t until = 3600) {
    std::string text;
    for (const v1::LateRange& range : Ranges(Request(since, until)))
      text += StrCat(range.begin(), "-", range.end(), " ");
    return text;
  }
  bool Finds(uint64_t offset, uint64_t second) {
    return std::ranges::any_of(Ranges(Request(second, second + 1)), [&](const auto& range) {
      return range.begin() <= offset && offset < range.end();
    });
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

TEST_F(LateRangesTest, Listing_HasRangesOnlyOnTheFirstPage_AndCountsThem) {
  for (int i = 0; i < 50; ++i) Note(i, i + 1, i);
  v1::ListLogsRequest request = Request(0, 50);
  request.mutable_queries(0)->set_before_offset(1000);
  EXPECT_TRUE(Ranges(request).empty());
  for (uint32_t i = 0; i < kMaxPage / 10; ++i) request.add_queries()->set_log_id(log_);
  EXPECT_LT(ListLogs(ns_.tables(), request)->logs_size(), request.queries_size());
}

TEST_F(LateRangesTest, LongOutage_WidensNeighboursEvenly_AndLosesNoSecond) {
  Note(0, 1, 0);
  for (int i = 200; i < 840; ++i) Note(i, i + 1, i);
  const auto ranges = Ranges(Request(0, 3600));
  EXPECT_EQ(ranges.size(), kMaxLateRangesPerRow);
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
