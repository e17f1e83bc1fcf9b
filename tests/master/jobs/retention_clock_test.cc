// Tests the clock against which retention periods are measured.

#include "master/jobs/retention_clock.h"

#include "master/state/retention.h"
#include "tests/master/jobs/job_fixture.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class RetentionClockTest : public JobFixture {
 protected:
  void Begin() {
    retention_ = std::make_unique<RetentionClock>(*opened_.log,
                                                  policies_.emplace(machine_).retention, clock_);
    StartJob(*retention_, *opened_.log);
    Step();
  }
  void Retain(uint64_t keep_seconds) {
    v1::MetaOp op;
    op.mutable_set_retention()->set_inode(1);
    op.mutable_set_retention()->set_keep_seconds(keep_seconds);
    EXPECT_FALSE(ProposeAndWait(*opened_.log, op)->has_error());
  }
  uint64_t Time() { return RetentionTime(*opened_.log->Snapshot()).value(); }

  std::unique_ptr<RetentionClock> retention_;
};

TEST_F(RetentionClockTest, NothingIsRetained_NothingIsLogged) {
  Begin();
  clock_.Advance(hours(1));
  Step();
  EXPECT_EQ(Time(), 0u);
}

TEST_F(RetentionClockTest, Passes_InStepsThatSuitTheShortestTime) {
  Begin();
  Retain(1000);
  Step();
  clock_.Advance(seconds(9));
  Step();
  const uint64_t begin = Time();
  clock_.Advance(seconds(1));
  Step();
  EXPECT_EQ(Time(), begin + 10'000);
  clock_.Advance(hours(1));
  Step();
  EXPECT_EQ(Time(), begin + 20'000) << "files may have come to rest just now";
}

TEST_F(RetentionClockTest, NewLeader_CountsFromItsOwnStart) {
  Begin();
  Retain(1000);
  Step();
  clock_.Advance(seconds(9));
  Step();
  const uint64_t before = Time();
  Begin();
  clock_.Advance(seconds(9));
  Step();
  EXPECT_EQ(Time(), before);
}

}  // namespace
}  // namespace appendfs
