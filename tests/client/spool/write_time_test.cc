#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "client/append/stamper.h"
#include "common/stamps.h"
#include "tests/client/spool/spool_rig.h"

namespace appendfs {
namespace {

using namespace std::chrono_literals;

class WriteTimeTest : public SpoolCoreTest {
 protected:
  using Stamps = std::vector<std::pair<uint64_t, uint64_t>>;  // bytes, and milliseconds

  WriteTimeTest() {
    stamper_.UseClock([this] { return origin_; });
  }
  static Stamps Decoded(std::string_view encoded) {
    Stamps stamps;
    EXPECT_TRUE(ForEachStamp(encoded,
                             [&](uint64_t bytes, uint64_t ms) { stamps.emplace_back(bytes, ms); }));
    return stamps;
  }
  // Returns records of ten bytes.
  static std::vector<AppendCompletion::Record> Records(std::initializer_list<Duration> times) {
    std::vector<AppendCompletion::Record> records;
    for (const Duration time : times)
      records.push_back({.start = static_cast<uint32_t>(10 * records.size()), .queued_at = time});
    return records;
  }
  void PutStamped(uint64_t sequence, const std::string& bytes) {
    SpooledBatch batch = Batch(sequence, bytes);
    batch.written.wall_ns = 9'000'000;
    StampWriter stamps;
    stamps.Add(1, 7);
    stamps.Add(bytes.size() - 1, 9);
    batch.stamps = stamps.encoded();
    core_->Put(InodeId(5), batch);
  }

  Stamper::Origin origin_{.own_ns = 100'000'000'000, .agreed_ns = 100'000'000'000};
  Stamper stamper_;
};

TEST_F(WriteTimeTest, RecordsOfOneMillisecond_ShareAStamp) {
  EXPECT_EQ(Decoded(stamper_.ForSending(Records({1000us, 1900us, 2000us, 50ms}), 40)),
            (Stamps{{20, 100'001}, {10, 100'002}, {10, 100'050}}));
}

TEST_F(WriteTimeTest, ClockStepsBack_OnlyALargeStepShows) {
  stamper_.ForSending(Records({5s}), 10);
  *origin_.agreed_ns -= 900'000'000;
  EXPECT_EQ(Decoded(stamper_.ForSending(Records({5001ms, 6s}), 20)),
            (Stamps{{10, 105'000}, {10, 105'100}}));
  *origin_.agreed_ns -= 50'000'000'000;
  EXPECT_EQ(Decoded(stamper_.ForSending(Records({7s}), 10)), (Stamps{{10, 56'100}}));
}

TEST_F(WriteTimeTest, ClusterTimeIsUnknown_NoneAreSent) {
  origin_.agreed_ns.reset();
  EXPECT_EQ(stamper_.ForSending(Records({1s}), 10), "");
  WriteTime written;
  EXPECT_EQ(stamper_.FromSpool(stamper_.ForSpool(Records({1s}), 10, written), 10, written), "");
}

TEST_F(WriteTimeTest, SpooledByAWrongClock_AreCorrectedOnceTheTimeIsKnown) {
  origin_.agreed_ns.reset();
  WriteTime written{.wall_ns = 102'000'000'000, .monotonic = 2s};
  const std::string spooled = stamper_.ForSpool(Records({1s, 2s}), 20, written);
  origin_.agreed_ns = 100'500'000'000;
  EXPECT_EQ(stamper_.FromSpool(spooled, 20, written), spooled);
  origin_.agreed_ns = 900'000'000'000;
  EXPECT_EQ(Decoded(stamper_.FromSpool(spooled, 20, written)),
            (Stamps{{10, 901'000}, {10, 902'000}}));
}

TEST_F(WriteTimeTest, TimeIsInDoubt_OnlyLinesFromBeforeTheJumpHaveStamps) {
  WriteTime written;
  const std::string spooled = stamper_.ForSpool(Records({1s}), 10, written);
  origin_.own_ns = 900'000'000'000;
  origin_.is_in_doubt = true;
  EXPECT_EQ(stamper_.ForSending(Records({2s}), 10), "");
  EXPECT_EQ(Decoded(stamper_.FromSpool(spooled, 10, written)), (Stamps{{10, 101'000}}));

  written = {.wall_ns = 903'000'000'000, .monotonic = 3s};
  const std::string later = stamper_.ForSpool(Records({3s}), 10, written);
  EXPECT_EQ(stamper_.FromSpool(later, 10, written), "");
  origin_ = {.own_ns = origin_.own_ns, .agreed_ns = origin_.own_ns};
  EXPECT_EQ(Decoded(stamper_.FromSpool(later, 10, written)), (Stamps{{10, 903'000}}));
}

TEST_F(WriteTimeTest, Journal_KeepsTheStampsAcrossAPowerFailure) {
  PutStamped(1, "first");
  SpooledBatch unstamped = Batch(2, "second");
  unstamped.written.wall_ns = 12'345'678;
  core_->Put(InodeId(5), unstamped);
  Work();
  core_.reset();
  disk_.Crash(1);
  Open();
  const std::vector<SpooledBatch> batches = Work().load.at(0).batches;
  EXPECT_EQ(Decoded(batches.at(0).stamps), (Stamps{{1, 7}, {4, 9}}));
  EXPECT_EQ(Decoded(batches.at(1).stamps), (Stamps{{6, 12}}));
}

TEST_F(WriteTimeTest, Journal_DamagedStamps_CostNoLine) {
  PutStamped(1, "first");
  PutStamped(2, "second");
  Work();
  core_.reset();
  const std::string path = SegmentWith("first");
  const size_t stamps =
      ReadWholeFile(disk_, path)->find("first") + 5 + spool_format::kRecordHeaderBytes;
  ASSERT_TRUE(
      disk_.Open(path, FileSystem::OpenMode::kReadWrite).value()->Write(stamps, "\x7f").ok());
  Open();
  const std::vector<SpooledBatch> batches = Work().load.at(0).batches;
  EXPECT_EQ(Decoded(batches.at(0).stamps), (Stamps{{5, 9}}));
  EXPECT_EQ(Decoded(batches.at(1).stamps), (Stamps{{1, 7}, {5, 9}}));
}

TEST_F(WriteTimeTest, Journal_KeepsTheTimeAcrossARestart) {
  SpooledBatch batch = Batch(1, "line");
  batch.written = {.wall_ns = 77, .monotonic = 5s, .span_ms = 900};
  core_->Put(InodeId(5), batch);
  EXPECT_EQ(Work().load.at(0).batches.at(0).written.monotonic, 5s);
  Open();
  const WriteTime written = Work().load.at(0).batches.at(0).written;
  EXPECT_EQ(written.wall_ns, 77u);
  EXPECT_EQ(written.span_ms, 900u);
  EXPECT_EQ(written.monotonic, WriteTime::kUnknown);
}

}  // namespace
}  // namespace appendfs
