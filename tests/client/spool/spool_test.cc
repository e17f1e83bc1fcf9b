#include "client/spool/spool.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/os/file_system.h"
#include "common/util/crc32c.h"
#include "tests/common/fake_time.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

class FakeAppender final : public Spool::File {
 public:
  void OnLoaded(std::vector<SpooledBatch> batches) override {
    for (const SpooledBatch& batch : batches) loaded.emplace_back(batch.bytes.view());
  }
  void OnDurable(Sequence newest) override { durable = newest; }
  void OnLost(Sequence sequence, uint64_t bytes, const absl::Status&) override {
    lost.emplace_back(sequence, bytes);
  }

  std::vector<std::string> loaded;
  std::vector<std::pair<Sequence, uint64_t>> lost;
  Sequence durable;
};

class SpoolTest : public testing::Test {
 protected:
  SpoolTest() {
    EXPECT_TRUE(disk_.MakeDirectory("/spool").ok());
    EXPECT_TRUE(disk_.SyncDirectory("/").ok());
  }
  void Open(uint64_t limit, size_t window_batches = SpoolOptions().window_batches) {
    spool_ = *Spool::Open(disk_, clock_, thread_, "/spool",
                          {.limit_bytes = limit, .window_batches = window_batches});
    spool_->Begin({.make_file = [this](const RecoveredSpoolFile&) { return file_; },
                   .release = [this](uint64_t bytes) { released_ += bytes; }});
  }
  void Put(uint64_t sequence, const std::string& bytes) {
    spool_->Put(InodeId(5), file_,
                {{Sequence(sequence), std::nullopt, Buffer::From(bytes), Crc32c(bytes), 1}}, true);
  }

  SimFileSystem disk_;
  FakeClock clock_;
  FakeExecutor thread_;
  std::shared_ptr<FakeAppender> file_ = std::make_shared<FakeAppender>();
  uint64_t released_ = 0;
  std::unique_ptr<Spool> spool_;
};

TEST_F(SpoolTest, PutBatch_IsDurableAndGivenBackWithoutTheCallersThread) {
  Open(1 << 20);
  Put(1, "one");
  EXPECT_TRUE(file_->loaded.empty());
  thread_.RunAll();
  EXPECT_EQ(file_->durable, Sequence(1));
  EXPECT_THAT(file_->loaded, testing::ElementsAre("one"));
  EXPECT_EQ(released_, 3u);
  spool_->Done(InodeId(5), Sequence(1), 3, absl::OkStatus());
  thread_.RunAll();
  clock_.Advance(std::chrono::seconds(1));
  thread_.RunAll();
  EXPECT_TRUE(spool_->empty());
  EXPECT_EQ(file_.use_count(), 1);
}

TEST_F(SpoolTest, ByteLimitReached_HasNoSpace) {
  Open(1000);
  EXPECT_EQ(spool_->Admit(InodeId(5), {.bytes = 800}), SpoolBudget::Admission::kAccept);
  Put(1, std::string(800, 'x'));
  thread_.RunAll();
  EXPECT_NE(spool_->Admit(InodeId(5), {.bytes = 200}), SpoolBudget::Admission::kAccept);
}

TEST_F(SpoolTest, NextClient_GetsWhatWasLeft) {
  Open(1 << 20);
  Put(1, "one");
  thread_.RunAll();
  spool_.reset();
  thread_.RunAll();
  file_ = std::make_shared<FakeAppender>();
  Open(1 << 20);
  EXPECT_EQ(spool_->records_in_doubt(), 1u);
  thread_.RunAll();
  EXPECT_THAT(file_->loaded, testing::ElementsAre("one"));
}

TEST_F(SpoolTest, LastBatchOfAFileIsDamaged_ItsAppenderIsNotified) {
  Open(1 << 20, /*window_batches=*/1);
  Put(1, "one");
  Put(2, "damaged");
  thread_.RunAll();
  const std::string path = "/spool/journal-0000000000000001";
  ASSERT_TRUE(disk_.FlipBit(path, ReadWholeFile(disk_, path)->find("damaged"), 1).ok());
  spool_->Done(InodeId(5), Sequence(1), 3, absl::OkStatus());
  thread_.RunAll();
  EXPECT_THAT(file_->loaded, testing::ElementsAre("one"));
  EXPECT_THAT(file_->lost, testing::ElementsAre(std::pair(Sequence(2), uint64_t{7})));
  clock_.Advance(std::chrono::seconds(1));
  thread_.RunAll();
  EXPECT_TRUE(spool_->empty());
}

}  // namespace
}  // namespace appendfs
