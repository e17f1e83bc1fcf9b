#include "common/util/batch_scope.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>

#include "common/util/batching_executor.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

TEST(BatchScope, NestedScopes_FlushEachQueueOnceAtTheOuterEnd) {
  int first = 0, second = 0;
  {
    const BatchScope outer;
    for (int* queue : {&first, &second, &first}) {
      const BatchScope inner;
      BatchScope::Defer(queue, [queue] { ++*queue; });
    }
    EXPECT_EQ(first + second, 0);
  }
  EXPECT_EQ(first, 1);
  EXPECT_EQ(second, 1);
}

TEST(BatchScope, ThreadWithoutScope_FlushesImmediately) {
  int flushes = 0;
  const BatchScope batch;
  std::thread([&] { BatchScope::Defer(&flushes, [&] { ++flushes; }); }).join();
  EXPECT_EQ(flushes, 1);
}

TEST(BatchScope, FlushDefersAnother_BothRun) {
  int flushes = 0;
  {
    const BatchScope batch;
    BatchScope::Defer(&flushes, [&] { BatchScope::Defer(&flushes, [&] { ++flushes; }); });
  }
  EXPECT_EQ(flushes, 1);
}

class BatchingExecutorTest : public testing::Test {
 protected:
  void PostStep(char name) {
    executor_->Post([this, name] {
      steps_ += name;
      BatchScope::Defer(this, [this] { steps_ += '|'; });
    });
  }

  std::string steps_;  // '|' marks a flush
  FakeExecutor* const thread_ = new FakeExecutor;
  std::unique_ptr<Executor> executor_ = MakeBatchingExecutor(std::unique_ptr<Executor>(thread_));
};

TEST_F(BatchingExecutorTest, TasksOfOneScope_RunInOrderInOneScope) {
  {
    const BatchScope batch;
    PostStep('a');
    executor_->Post([this] { PostStep('c'); });
    PostStep('b');
    EXPECT_FALSE(thread_->RunAll());
  }
  while (thread_->RunAll()) continue;
  EXPECT_EQ(steps_, "ab|c|");
}

TEST_F(BatchingExecutorTest, LongQueue_IsSplitIntoBatches) {
  for (int i = 0; i < 1025; ++i) PostStep('a');
  while (thread_->RunAll()) continue;
  EXPECT_EQ(steps_, std::string(1024, 'a') + "|a|");
}

TEST_F(BatchingExecutorTest, DestroyedBeforeTheScopeEnds_DiscardsTasks) {
  const auto captured = std::make_shared<int>();
  const BatchScope batch;
  executor_->Post([captured] { ADD_FAILURE() << "the task ran"; });
  executor_.reset();
  EXPECT_EQ(captured.use_count(), 1);
}

}  // namespace
}  // namespace appendfs
