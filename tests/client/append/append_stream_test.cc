#include "client/append/append_stream.h"

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/append/append_coalescer.h"
#include "common/protocol.h"
#include "tests/common/fake_time.h"
#include "tests/common/link/link_server.h"

namespace appendfs {
namespace {

constexpr absl::Duration kTimeout = absl::Seconds(20);

// What the FakePrimary has received. It commits every batch, and refuses clients of other clusters.
struct Received {
  absl::Mutex mutex;
  int messages ABSL_GUARDED_BY(mutex) = 0;
  int batches ABSL_GUARDED_BY(mutex) = 0;
  std::string payload ABSL_GUARDED_BY(mutex);
};

class FakePrimary final : public FrameLink::Owner {
 public:
  FakePrimary(std::shared_ptr<FrameLink> link, Received& received)
      : link_(std::move(link)), received_(received) {}
  absl::Status OnFrame(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto request, ParseHeader<v1::AppendRequest>(frame));
    v1::AppendReply reply;
    if (request.has_hello()) {
      if (request.hello().cluster_uuid() == "ours")
        *reply.mutable_version() = OurProtocol();
      else
        *reply.mutable_refusal() = ToProto(MakeError(v1::WRONG_CLUSTER, "not mine"));
    }
    for (const v1::AppendBatch& batch : request.batches()) {
      v1::AppendOutcome& outcome = *reply.add_outcomes();
      outcome.set_handle(batch.handle());
      outcome.set_sequence(batch.sequence());
    }
    {
      absl::MutexLock lock(&received_.mutex);
      if (request.batches_size() > 0) ++received_.messages;
      received_.batches += request.batches_size();
      received_.payload += frame.payload.view();
    }
    link_->Write(reply, {});
    return absl::OkStatus();
  }
  void OnWritten() override {}
  void OnClosed(const absl::Status&) override {}

 private:
  const std::shared_ptr<FrameLink> link_;
  Received& received_;
};

class FakeAppendSink final : public AppendSink {
 public:
  void OnOutcome(const v1::AppendOutcome&) override {
    absl::MutexLock lock(&mutex_);
    ++outcomes_;
  }
  void OnBroken(const AppendStream&, ChunkHandle, const absl::Status& why) override {
    absl::MutexLock lock(&mutex_);
    broken_ = why;
  }
  bool AwaitOutcomes(int count) {
    auto enough = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return outcomes_ >= count; };
    absl::MutexLock lock(&mutex_);
    return mutex_.AwaitWithTimeout(absl::Condition(&enough), kTimeout);
  }
  absl::Status AwaitBroken() {
    auto broken = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !broken_.ok(); };
    absl::MutexLock lock(&mutex_);
    mutex_.AwaitWithTimeout(absl::Condition(&broken), kTimeout);
    return broken_;
  }

 private:
  absl::Mutex mutex_;
  int outcomes_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status broken_ ABSL_GUARDED_BY(mutex_);
};

class AppendStreamTest : public testing::Test {
 protected:
  ~AppendStreamTest() override {
    for (auto& streams : all_) streams.reset();
    threads_.Stop();
    timers_.reset();  // a task may hold the last reference to a link, which needs `threads_`
  }
  std::shared_ptr<AppendStream> Stream(const std::string& cluster = "ours") {
    all_.push_back(AppendStreams::Create(cluster, threads_, *timers_, clock_));
    auto stream = all_.back()->Get(server_.address(), ClientId(1));
    stream->Attach(ChunkHandle(5), sink_);
    return stream;
  }
  static std::vector<OutgoingBatch> Batch(uint64_t sequence, std::string bytes) {
    std::vector<OutgoingBatch> batches(1);
    batches[0].handle = ChunkHandle(5);
    batches[0].sequence = Sequence(sequence);
    batches[0].payload = Buffer::From(std::move(bytes));
    return batches;
  }

  Received received_;
  LinkServer server_{
      [this](const auto& link) { return std::make_shared<FakePrimary>(link, received_); }};
  std::shared_ptr<FakeAppendSink> sink_ = std::make_shared<FakeAppendSink>();
  SystemClock clock_;
  std::unique_ptr<Executor> timers_ = MakeThreadExecutor("timers");
  IoThreads threads_{"client"};
  std::vector<std::unique_ptr<AppendStreams>> all_;
};

TEST_F(AppendStreamTest, Batches_ArriveInOrder_AndAreAnswered) {
  auto stream = Stream();
  std::string expected;
  for (int i = 1; i <= 100; ++i) {
    expected += StrCat("record ", i, "\n");
    ASSERT_TRUE(stream->Send(Batch(i, StrCat("record ", i, "\n"))));
    stream->Flush();
  }
  ASSERT_TRUE(sink_->AwaitOutcomes(100));
  absl::MutexLock lock(&received_.mutex);
  EXPECT_EQ(received_.payload, expected);
}

TEST_F(AppendStreamTest, DestroyedSinks_AreForgotten) {
  auto stream = Stream();
  // A deleter lives until the last weak pointer is gone, so the copies of `token` count those.
  const auto token = std::make_shared<int>();
  for (uint64_t handle = 100; handle < 1100; ++handle)
    stream->Attach(ChunkHandle(handle),
                   std::shared_ptr<AppendSink>(sink_.get(), [token](AppendSink*) {}));
  EXPECT_LT(token.use_count(), 50);
  ASSERT_TRUE(stream->Send(Batch(1, "x")));
  stream->Flush();
  EXPECT_TRUE(sink_->AwaitOutcomes(1));
}

TEST_F(AppendStreamTest, UnawaitedBatches_ShareMessages) {
  auto stream = Stream();
  ASSERT_TRUE(stream->Send(Batch(1, "x")));
  stream->Flush();
  ASSERT_TRUE(sink_->AwaitOutcomes(1));  // the link is connected
  for (int i = 2; i <= 100; ++i) {
    ASSERT_TRUE(stream->Send(Batch(i, "x")));
    stream->FlushSoon(AppendStream::kMinMessageInterval);
  }
  ASSERT_TRUE(sink_->AwaitOutcomes(100));
  absl::MutexLock lock(&received_.mutex);
  EXPECT_EQ(received_.batches, 100);
  EXPECT_LT(received_.messages, 100);
}

// Starts with two writers that were acknowledged together, on a fake clock.
class CoalescingStreamTest : public AppendStreamTest {
 protected:
  ~CoalescingStreamTest() override {
    all_.clear();
    threads_.Stop();
  }
  void SetUp() override {
    all_.push_back(AppendStreams::Create("ours", threads_, fake_timers_, fake_clock_));
    stream_ = all_.back()->Get(server_.address(), ClientId(1));
    for (uint64_t chunk : {5, 6}) stream_->Attach(ChunkHandle(chunk), sink_);
    Queue(5);
    stream_->Flush();
    ASSERT_TRUE(sink_->AwaitOutcomes(1));  // the link is connected
    {
      absl::MutexLock unanswered(&received_.mutex);
      for (uint64_t chunk : {5, 6}) Write(chunk);
      fake_clock_.Advance(AppendCoalescer::kMaxLinger);
    }
    ASSERT_TRUE(sink_->AwaitOutcomes(3));
    before_ = messages();
  }
  void Queue(uint64_t chunk) {
    std::vector<OutgoingBatch> batches = Batch(++sequence_, "x");
    batches[0].handle = ChunkHandle(chunk);
    ASSERT_TRUE(stream_->Send(std::move(batches)));
  }
  void Write(uint64_t chunk) {
    Queue(chunk);
    stream_->FlushAwaited(ChunkHandle(chunk));
  }
  int messages() {
    absl::MutexLock lock(&received_.mutex);
    return received_.messages - before_;
  }

  FakeClock fake_clock_;
  FakeExecutor fake_timers_;
  std::shared_ptr<AppendStream> stream_;
  uint64_t sequence_ = 0;
  int before_ = 0;
};

TEST_F(CoalescingStreamTest, Trickle_TakesOneMessageForEachInterval) {
  constexpr Duration kInterval = std::chrono::milliseconds(100);
  fake_clock_.Advance(kInterval);
  Queue(5);
  stream_->FlushSoon(kInterval);
  ASSERT_TRUE(sink_->AwaitOutcomes(4));  // the first one after a quiet time
  for (int line = 0; line < 9; ++line) {
    fake_clock_.Advance(kInterval / 10);
    Queue(5 + line % 2);
    stream_->FlushSoon(kInterval);
  }
  fake_clock_.Advance(kInterval / 10);
  ASSERT_TRUE(fake_timers_.RunAll());
  ASSERT_TRUE(sink_->AwaitOutcomes(13));
  EXPECT_EQ(messages(), 2);

  Queue(5);
  stream_->FlushSoon(kInterval);
  stream_->FlushAwaited(ChunkHandle(5));
  EXPECT_TRUE(sink_->AwaitOutcomes(14));
}

TEST_F(CoalescingStreamTest, BothWritersReturn_ShareAMessage) {
  Write(5);
  Write(6);
  ASSERT_TRUE(sink_->AwaitOutcomes(5));
  EXPECT_EQ(messages(), 1);
}

TEST_F(CoalescingStreamTest, OneWriterMissing_TimerSendsTheOther_EvenIfItFiresEarly) {
  Write(5);
  ASSERT_TRUE(fake_timers_.RunAll());
  fake_clock_.Advance(AppendCoalescer::kMaxLinger);
  ASSERT_TRUE(fake_timers_.RunAll());
  EXPECT_TRUE(sink_->AwaitOutcomes(4));
}

TEST_F(AppendStreamTest, Refused_ReportsTheReason) {
  auto stream = Stream("theirs");
  EXPECT_EQ(ReasonOf(sink_->AwaitBroken()), v1::WRONG_CLUSTER);
  EXPECT_FALSE(stream->Send(Batch(1, "x")));
}

TEST_F(AppendStreamTest, BrokenStream_IsReplacedByTheNextGet) {
  auto stream = Stream();
  auto again = all_.back()->Get(server_.address(), ClientId(1));
  EXPECT_EQ(again, stream);
  auto other = all_.back()->Get(server_.address(), ClientId(2));
  EXPECT_NE(other, stream);
  EXPECT_EQ(ReasonOf(sink_->AwaitBroken()), v1::UNREACHABLE);
}

}  // namespace
}  // namespace appendfs
