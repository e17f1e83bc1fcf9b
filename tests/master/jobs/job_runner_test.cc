#include "tests/master/jobs/job_fixture.h"

namespace appendfs {
namespace {

class JobRunnerTest : public JobFixture {
 protected:
  struct FakeJob final : LeaderJob {
    absl::StatusOr<JobStep> Step() override {
      has_run = true;
      return JobStep();
    }
    bool has_run = false;
  };
  bool Runs(JobGate gate) {
    job_.has_run = false;
    StartJob(job_, *opened_.log, gate);
    Step();
    return job_.has_run;
  }

  FakeJob job_;
};

TEST_F(JobRunnerTest, OpenFilesUnknown_NothingIsRotatedOrRemoved) {
  files_.ExpectReclaim(ClientId(7));
  EXPECT_TRUE(Runs(JobGate::kLeading));
  EXPECT_FALSE(Runs(JobGate::kMayRotate));
  EXPECT_FALSE(Runs(JobGate::kMayRemove));
  files_.Reclaim(ClientId(7), {});
  EXPECT_TRUE(Runs(JobGate::kMayRemove));
}

TEST_F(JobRunnerTest, SafeModeOrNoChunkserver_NothingIsRemoved) {
  for (const auto& space :
       {ClusterSpace{.total_bytes = 1, .is_reclaiming = false}, ClusterSpace()}) {
    chunks_.SetSpace(space);
    EXPECT_TRUE(Runs(JobGate::kMayRotate));
    EXPECT_FALSE(Runs(JobGate::kMayRemove));
  }
}

}  // namespace
}  // namespace appendfs
