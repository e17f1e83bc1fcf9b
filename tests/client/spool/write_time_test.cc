#include "client/spool/write_time.h"

#include <gtest/gtest.h>

#include "tests/client/spool/spool_rig.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

using namespace std::chrono_literals;

class WriteTimeTest : public SpoolCoreTest {
 protected:
  WriteTime Ago(Duration age) const {
    return {clock_.WallNanos() - age.count(), clock_.Monotonic() - age, 1};
  }
  bool Covers(const WriteTime& written, Duration age) const {
    return std::ranges::any_of(PossibleAges(written, clock_), [age](const WriteAges& ages) {
      return ages.newest <= age && age <= ages.oldest;
    });
  }
  FakeClock clock_;
};

TEST_F(WriteTimeTest, SteppedClockOrSuspend_CoversTheTrueAge) {
  for (const Duration step : {-100s, 0s, 100s}) {
    WriteTime written = Ago(5s);
    written.wall_ns += step.count();
    EXPECT_TRUE(Covers(written, 5s));
    EXPECT_FALSE(Covers(written, 50s));
    EXPECT_EQ(Covers(written, 105s), step == -100s);
  }
}

TEST_F(WriteTimeTest, BatchOfAnEarlierProcess_IsWidenedByWhatIsUnknown) {
  EXPECT_FALSE(Covers({.wall_ns = Ago(5s).wall_ns, .span_ms = 1}, 6s));
  EXPECT_TRUE(Covers({.wall_ns = Ago(5s).wall_ns}, 6s)) << "release 0.3.0";
  EXPECT_TRUE(Covers({.wall_ns = Ago(-5s).wall_ns, .span_ms = 1}, 24h)) << "a clock set back";
}

TEST_F(WriteTimeTest, ShortDelay_IsLateOnlyBehindALongOne) {
  LateBatchDetector detector(1s);
  EXPECT_FALSE(detector.OnDelivered(Ago(900ms), clock_));
  EXPECT_TRUE(detector.OnDelivered(Ago(1s), clock_));
  clock_.Advance(100ms);
  EXPECT_TRUE(detector.OnDelivered(Ago(200ms), clock_));
  EXPECT_FALSE(detector.OnDelivered(Ago(50ms), clock_));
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
