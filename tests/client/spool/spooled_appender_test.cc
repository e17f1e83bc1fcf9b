// Tests of appenders with a spool while no chunkserver is available.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "client/append/appender.h"
#include "client/spool/spool_identity.h"
#include "common/interruption.h"
#include "common/protocol.h"
#include "tests/client/fake_master_client.h"
#include "tests/common/fake_time.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

using std::chrono::seconds;

// A fake master that knows only the newest session and never returns a tail.
class FakeTaillessMaster final : public FakeMasterClient {
 public:
  using FakeMasterClient::Call;
  Result<v1::OpenSessionResponse> Call(const v1::OpenSessionRequest& request,
                                       Duration deadline) override {
    auto response = FakeMasterClient::Call(request, deadline);
    newest_ = response->client_id();
    return response;
  }
  Result<v1::KeepAliveResponse> Call(const v1::KeepAliveRequest&, Duration) override {
    return MakeError(v1::SESSION_EXPIRED, "ended");
  }
  void OpenTail(const v1::OpenTailRequest& request, Duration,
                absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) override {
    asked_as.push_back(request.client_id());
    requests_.push_back(std::move(done));
  }
  void AnswerAll() {
    for (; !requests_.empty(); requests_.pop_front())
      std::move(requests_.front())(
          asked_as.back() == newest_ ? refusal : MakeError(v1::SESSION_EXPIRED, "ended"));
  }

  std::vector<uint64_t> asked_as;
  absl::Status refusal = MakeError(v1::NOT_READY, "no servers");

 private:
  uint64_t newest_ = 0;
  std::deque<absl::AnyInvocable<void(Result<v1::Chunk>) &&>> requests_;
};

class NoStreams final : public AppendStreams {
 public:
  std::shared_ptr<AppendStream> Get(const std::string&, ClientId) override { return nullptr; }
};

class SpooledAppenderTest : public testing::Test {
 protected:
  static constexpr uint64_t kLimit = 1000;

  SpooledAppenderTest() {
    identity_ = *SpoolIdentity::Take(disk_, "/spool", "cluster", clock_);
    session_ = *Session::Open(master_, clock_, {}, clock_.Monotonic() + seconds(5));
    spool_session_ = std::make_unique<SpoolSession>(master_, clock_, *identity_, "cluster", "test");
    RenewSession();
    spool_ = *Spool::Open(disk_, clock_, executor_, "/spool", {.limit_bytes = kLimit});
    spool_->Begin(
        {.make_file = nullptr, .release = [this](uint64_t bytes) { budget_.Release(bytes); }});
    AppenderOptions options;
    options.spool_after = seconds(1);
    shared_.reset(new Appender::Shared{clock_, executor_, master_, streams_, *session_, sequences_,
                                       budget_, options});
    shared_->spool = spool_.get();
    shared_->spool_session = spool_session_.get();
    appender_ = std::make_shared<Appender>(InodeId(5), *shared_);
  }
  ~SpooledAppenderTest() override { spool_->Stop(); }

  void RenewSession() { EXPECT_TRUE(spool_session_->Check({}, Duration::max()).ok()); }
  // Appends as the mount does for a write(2) that is acknowledged early.
  void Append(size_t bytes) {
    Interruption interruption;
    InterruptionScope scope(&interruption);
    UnattendedScope unattended;
    appender_->Append(std::string(bytes, 'x'), std::nullopt,
                      [this](const absl::StatusOr<FileOffset>& outcome) {
                        answers_.push_back(ReasonOf(outcome.status()));
                      });
  }
  void Pass(Duration time) {
    clock_.Advance(time);
    for (int step = 0; step < 5; ++step) {
      master_.AnswerAll();
      executor_.RunAll();
    }
  }
  // Returns true if a write could proceed now without blocking.
  static bool CanWrite(Appender& appender, uint64_t bytes = 10) {
    Interruption interruption;
    interruption.Fire(MakeError(v1::INTERRUPTED, "enough"));
    InterruptionScope scope(&interruption);
    return appender.AwaitRoom(bytes).ok();
  }

  FakeClock clock_;
  FakeExecutor executor_;
  SimFileSystem disk_;
  FakeTaillessMaster master_;
  NoStreams streams_;
  SequenceSource sequences_;
  QueueBudget budget_{1 << 20};
  std::unique_ptr<SpoolIdentity> identity_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<SpoolSession> spool_session_;
  std::unique_ptr<Spool> spool_;
  std::unique_ptr<Appender::Shared> shared_;
  std::shared_ptr<Appender> appender_;
  std::vector<Reason> answers_;
};

TEST_F(SpooledAppenderTest, SpoolIsFull_WhatWasAcceptedGoesThereAllTheSame) {
  Append(kLimit);
  Pass(seconds(2));
  Append(kLimit);
  Pass(seconds(2));
  Pass(seconds(60));
  EXPECT_THAT(answers_, testing::ElementsAre(v1::SPOOLED, v1::SPOOLED));
  EXPECT_EQ(appender_->spooled_bytes(), 2 * kLimit);
  EXPECT_EQ(budget_.used(), 0u) << "the queue is free for the other files";
}

TEST_F(SpooledAppenderTest, OverItsShareAndRefused_GetsTheClustersError) {
  master_.refusal = MakeError(v1::QUOTA_EXCEEDED, "over quota");
  Append(kLimit);
  Pass(seconds(2));
  EXPECT_EQ(ReasonOf(appender_->AwaitRoom(10)), v1::QUOTA_EXCEEDED);
}

// Otherwise each new file would add to a full spool.
TEST_F(SpooledAppenderTest, NewFileOverItsShare_AsksTheMasterBeforeItQueues) {
  master_.refusal = MakeError(v1::NO_SPACE, "full");
  EXPECT_FALSE(CanWrite(*appender_, kLimit));
  Pass(seconds(0));
  EXPECT_EQ(appender_->AwaitRoom(kLimit), master_.refusal);
}

TEST_F(SpooledAppenderTest, TwoWriters_AreNotAdmittedToTheSameSpace) {
  auto other = std::make_shared<Appender>(InodeId(6), *shared_);
  EXPECT_TRUE(CanWrite(*other, kLimit / 2));
  EXPECT_FALSE(CanWrite(*appender_, kLimit / 2));
  other.reset();
  EXPECT_TRUE(CanWrite(*appender_, kLimit / 2));
}

TEST_F(SpooledAppenderTest, FileIsGone_BacklogLeavesWithoutBackoff) {
  for (int batch = 0; batch < 200; ++batch) {
    Append(1);
    appender_->Spill();
  }
  Pass(seconds(0));
  master_.refusal = MakeError(v1::NO_ENTRY, "gone");
  Pass(seconds(1));
  for (int step = 0; step < 10; ++step) {
    Pass(seconds(0));
    EXPECT_EQ(appender_->SpoolBlockage(), absl::OkStatus());
  }
  EXPECT_EQ(spool_->GetContents().refused_bytes, 200u);
}

TEST_F(SpooledAppenderTest, Drop_FailsAWaitingSyncAndKeepsLaterRecords) {
  Append(100);
  Pass(seconds(2));
  Append(10);
  absl::Status synced;
  appender_->Sync(/*to_spool=*/false, [&synced](absl::Status status) { synced = status; });
  appender_->OnDrop();
  EXPECT_EQ(ReasonOf(synced), v1::INPUT_OUTPUT);
  Append(1);
  Pass(seconds(2));
  Pass(seconds(2));
  EXPECT_EQ(appender_->spooled_bytes(), 1u);
  EXPECT_EQ(spool_->GetContents().bytes, 1u);
  EXPECT_EQ(budget_.used(), 0u);
}

TEST_F(SpooledAppenderTest, SpoolIsFull_OnlySpoolingFilesBlock) {
  const auto other = std::make_shared<Appender>(InodeId(6), *shared_);
  EXPECT_TRUE(CanWrite(*appender_));
  Append(kLimit);
  Pass(seconds(2));
  EXPECT_FALSE(CanWrite(*appender_));
  EXPECT_TRUE(CanWrite(*other, 1));
}

TEST_F(SpooledAppenderTest, PausedMount_SpoolsWhatItHadQueued) {
  Append(1);
  Pass(seconds(60));
  EXPECT_THAT(answers_, testing::ElementsAre());
  Pass(seconds(1));
  EXPECT_THAT(answers_, testing::ElementsAre(v1::SPOOLED));
}

// Otherwise fstat(2) would wait for an earlier mount's batches until its timeout.
TEST_F(SpooledAppenderTest, BatchesOfAnEarlierClient_CountAsDurable) {
  appender_->BeginSpooled(Sequence(7), 100);
  std::optional<absl::Status> synced;
  appender_->Sync(/*to_spool=*/true, [&synced](absl::Status status) { synced = status; });
  Pass(seconds(0));
  EXPECT_EQ(synced, absl::OkStatus());
}

TEST_F(SpooledAppenderTest, UnannouncedSession_IsUsedOnceTheOldOneIsRefused) {
  RenewSession();
  Append(1);
  const uint64_t before = master_.asked_as.back();
  Pass(seconds(0));
  Pass(seconds(1));
  EXPECT_NE(before, spool_session_->id().value());
  EXPECT_EQ(master_.asked_as.back(), spool_session_->id().value());
}

}  // namespace
}  // namespace appendfs
