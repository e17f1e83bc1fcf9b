#include "chunkserver/core/time_selection.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

#include "tests/common/test_seed.h"

namespace appendfs {
namespace {

// A chunk of one-byte records, so that an offset stands for a record.
class TimeSelectionTest : public testing::Test {
 protected:
  struct Record {
    uint64_t second = 0, written_ms = kNoStamp;
  };
  void Add(Record record) {
    records_.push_back(record);
    index_.Extend(records_.size(), record.second, /*exact=*/true, record.written_ms);
  }
  v1::TimeSelection Select(uint64_t since_ms, uint64_t until_ms, uint32_t delay = 0) {
    v1::TimeQuery query;
    query.set_since_ms(since_ms);
    query.set_until_ms(until_ms);
    query.set_with_arrivals(until_ms == 0);
    query.set_delay_seconds(delay);
    query.set_future_second(1'000'000);
    return SelectByTime(index_, 0, index_.length(), query);
  }
  static std::vector<uint64_t> OffsetsOf(const v1::TimeSelection& selection) {
    std::vector<uint64_t> offsets;
    for (int i = 0; i < selection.begins_size(); ++i)
      for (uint64_t at = selection.begins(i); at < selection.ends(i); ++at) offsets.push_back(at);
    return offsets;
  }

  using Offsets = std::vector<uint64_t>;
  std::vector<Record> records_;
  TimeIndex index_;
};

TEST_F(TimeSelectionTest, RandomWritersOutagesAndRanges_AsAFilterOfAllRecords) {
  std::mt19937_64 random(TestSeed());
  uint64_t now_ms = 1'000'000;
  for (int part = 0; part < 12; ++part) {
    const uint64_t late_ms = random() % 3 == 0 ? 60'000 : 200;
    const bool has_unstamped = random() % 4 == 0;
    for (uint64_t i = random() % 9000; i > 0; --i) {
      now_ms += random() % 20;
      const bool is_stamped = !has_unstamped || random() % 10 != 0;
      const uint64_t ms =
          random() % 50 == 0 ? now_ms + random() % 2000 : now_ms - random() % late_ms;
      Add({now_ms / 1000, is_stamped ? ms : kNoStamp});
    }
    if (random() % 3 == 0) {
      records_.resize(records_.size() - random() % std::min<size_t>(records_.size() + 1, 6000));
      index_.TruncateTo(records_.size());
    }
  }
  for (int query = 0; query < 100; ++query) {
    const uint64_t since = 930'000 + random() % (now_ms - 900'000);
    const uint64_t until = query % 4 == 0 ? 0 : since + 1 + random() % (query % 2 ? 2000 : 200'000);
    Offsets expected;
    TimeSpread times;
    bool omits_late = false;
    for (size_t i = 0; i < records_.size(); ++i) {
      const auto& [second, ms] = records_[i];
      const bool has_arrived = second >= since / 1000 && (until == 0 || second * 1000 < until);
      const bool is_written = ms >= since && (until == 0 || ms < until);
      if (is_written || (has_arrived && (until == 0 || ms == kNoStamp))) {
        expected.push_back(i);
        times.Add(TimeSpread::Of(ms == kNoStamp ? second * 1000 : ms));
      } else {
        omits_late |= has_arrived && ms / 1000 + 5 < second;
      }
    }
    const v1::TimeSelection selection = Select(since, until);
    ASSERT_EQ(selection.end(), records_.size());
    ASSERT_EQ(OffsetsOf(selection), expected) << since << " " << until;
    EXPECT_EQ(selection.omits_late(), omits_late);
    EXPECT_EQ(selection.inexact_end(), 0u);
    EXPECT_LE(selection.earliest_ms(), times.earliest);
    EXPECT_GE(selection.disorder_ms(), times.disorder);
  }
}

TEST_F(TimeSelectionTest, Unstamped_InAFileWithADelay_AreIncludedAsInexact) {
  for (const uint64_t second : {100, 101, 110, 111, 112}) Add({second});
  EXPECT_EQ(OffsetsOf(Select(101'000, 102'000)), Offsets{1});
  const v1::TimeSelection selection = Select(101'000, 102'000, /*delay=*/10);
  EXPECT_EQ(OffsetsOf(selection), (Offsets{1, 2, 3}));
  EXPECT_EQ(selection.inexact_end(), 4u);
  EXPECT_FALSE(selection.lacks_times());
}

TEST_F(TimeSelectionTest, Unstamped_WithAnArrivalInTheFuture_MayBeFromAnyLaterTime) {
  for (const uint64_t second : {100, 110, 2'000'000}) Add({second});
  EXPECT_EQ(OffsetsOf(Select(100'000, 105'000)), Offsets{0});
  EXPECT_EQ(OffsetsOf(Select(200'000, 201'000)), Offsets{2});
  EXPECT_EQ(Select(200'000, 201'000).inexact_end(), 3u);
}

TEST_F(TimeSelectionTest, LostStamps_MayBeFromAnyEarlierTime) {
  Add({100, 100'500});
  Add({900, kLostStamp});
  const v1::TimeSelection selection = Select(200'000, 201'000);
  EXPECT_EQ(OffsetsOf(selection), Offsets{1});
  EXPECT_TRUE(selection.lacks_times());
  EXPECT_EQ(selection.inexact_end(), 2u);
}

TEST_F(TimeSelectionTest, TooManyRanges_EndThePage) {
  for (int i = 0; i < 100'000; ++i) Add({100, i % 2 == 0 ? 100'000u : 100'500u});
  const v1::TimeSelection selection = Select(100'000, 100'001);
  EXPECT_LT(selection.end(), index_.length());
  EXPECT_EQ(OffsetsOf(selection).size(), selection.end() / 2);
}

TEST_F(TimeSelectionTest, AppendedIndexes_KeepTheStampsOfEachPart) {
  TimeIndex merged;
  for (const uint64_t count : {10, 5000, 3, 9000, 7}) {
    TimeIndex part;
    for (uint64_t i = 0; i < count; ++i) {
      Add({100, count == 3 ? kNoStamp : 50'000 + records_.size()});
      part.Extend(i + 1, 100, /*exact=*/true, records_.back().written_ms);
    }
    merged.Append(part);
  }
  TimeCursor cursor(merged);
  for (size_t i = 0; i < records_.size(); ++i)
    ASSERT_EQ(cursor.At(i).written_ms, records_[i].written_ms) << i;
  EXPECT_EQ(merged.delay_seconds(), 50u);
}

}  // namespace
}  // namespace appendfs
