#pragma once

#include <optional>

#include "master/jobs/job_runner.h"
#include "master/jobs/policy_feed.h"
#include "tests/master/master_fixture.h"

namespace appendfs {

// Runs one job of an in-memory master, a step at a time.
class JobFixture : public MasterFixture {
 protected:
  ~JobFixture() override { opened_.log->Stop(); }

  void StartJob(LeaderJob& job, MetaLog& log, JobGate gate = JobGate::kLeading) {
    auto executor = std::make_unique<FakeExecutor>();
    work_ = executor.get();
    runner_.emplace(JobRunner::Context{log, chunks_, files_, clock_},
                    std::vector<JobRunner::Entry>{{"the job", job, gate}}, std::move(executor));
  }
  void Step() {
    work_->RunAll();
    EXPECT_TRUE(ProposeAndWait(*opened_.log, {}).ok());  // waits for earlier proposals
  }

  std::optional<PolicyFeeds> policies_{std::in_place, machine_};

 private:
  FakeExecutor* work_ = nullptr;
  std::optional<JobRunner> runner_;
};

}  // namespace appendfs
