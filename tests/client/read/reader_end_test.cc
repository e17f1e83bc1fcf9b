// Tests of how the reader finds the end of a file that grows or changes its last chunk.
#include "tests/client/read/reader_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_F(ReaderTest, GrowingTail_IsReadInOneRoundTrip) {
  v1::Chunk& tail = AddChunk(v1::OPEN, "one\n");
  reader_->SetPlan(plans_.plan);
  EXPECT_EQ(Read(0, 100), "one\n");
  chunks_.content[tail.handle()] += "two\n";
  EXPECT_EQ(Read(4, 100), "two\n");
  EXPECT_EQ(chunks_.servers["s1"].length_requests, 0);
  EXPECT_EQ(plans_.asked, 0);
}

TEST_F(ReaderTest, FencedPrimary_MasterIsAskedAndTheNewTailRead) {
  v1::Chunk& tail = AddChunk(v1::OPEN, "one\n");
  reader_->SetPlan(plans_.plan);
  chunks_.servers["s1"].length_error = MakeError(v1::STALE_EPOCH, "fenced");
  plans_.on_ask = [this, &tail] {
    if (plans_.asked == 1) {
      tail.set_state(v1::RECOVERING);
    } else if (plans_.asked == 2) {
      tail.set_state(v1::SEALED);
      tail.set_length(4);
      chunks_.servers["s1"].length_error = absl::OkStatus();
      AddChunk(v1::OPEN, "two\n");
    }
  };
  EXPECT_EQ(Read(0, 100), "one\ntwo\n");
}

TEST_F(ReaderTest, RecoveringTail_KnownBytesStayReadable) {
  v1::Chunk& tail = AddChunk(v1::OPEN, "one\n");
  reader_->SetPlan(plans_.plan);
  EXPECT_EQ(Read(0, 100), "one\n");
  tail.set_state(v1::RECOVERING);
  tail.set_epoch(2);
  chunks_.servers["s1"].error = MakeError(v1::UNREACHABLE, "down");
  EXPECT_EQ(Read(0, 4), "one\n");
  EXPECT_EQ(Read(0, 100, milliseconds(50)), "(error)") << "no server can confirm the size";
  EXPECT_TRUE(HasReason(last_, v1::TIMED_OUT)) << last_;
}

TEST_F(ReaderTest, OneReplicaLeft_ItsCommittedBytesCanBeRead) {
  AddChunk(v1::RECOVERING, "one\ntwo\n");
  reader_->SetPlan(plans_.plan);
  for (const char* server : {"s1", "s2"})
    chunks_.servers[server].error = MakeError(v1::UNREACHABLE, "down");
  chunks_.servers["s3"].behind = 4;  // does not know of the last commit
  EXPECT_EQ(Read(0, 100, milliseconds(50)), "(error)");
  EXPECT_EQ(reader_->SizeAtLeast(), 4u);
  EXPECT_EQ(Read(0, 4), "one\n");
}

TEST_F(ReaderTest, TailSealedAndGrownElsewhere_KnownSizeLeadsToTheNewChunk) {
  v1::Chunk& tail = AddChunk(v1::OPEN, "one\n");
  reader_->SetPlan(plans_.plan);
  EXPECT_EQ(Read(0, 4), "one\n");
  tail.set_state(v1::SEALED);
  tail.set_length(4);
  AddChunk(v1::OPEN, "two\n");
  known_->Raise(8);  // our own append was acknowledged there
  // The old primary does not know that, and has accepted bytes that it could not commit.
  chunks_.servers["s1"].uncommitted[tail.handle()] = "bad\n";
  EXPECT_EQ(Read(0, 8), "one\ntwo\n");
}

TEST_F(ReaderTest, PrimaryGone_OthersServeWhatItHasConfirmed) {
  v1::Chunk& tail = AddChunk(v1::OPEN, "one\n");
  reader_->SetPlan(plans_.plan);
  EXPECT_EQ(reader_->Size(clock_.Monotonic() + seconds(20)).value(), 4u);
  chunks_.servers["s1"].error = MakeError(v1::UNREACHABLE, "down");
  for (const char* server : {"s2", "s3"}) {  // they do not know of the commit
    chunks_.servers[server].behind = 4;
    chunks_.servers[server].uncommitted[tail.handle()] = "";
  }
  EXPECT_EQ(Read(0, 4, milliseconds(50)), "one\n");
}

TEST_F(ReaderTest, AnswerOvertakenByAnAppend_SizeDoesNotShrink) {
  AddChunk(v1::OPEN, "one\n");
  chunks_.on_length_request = [this] { known_->Raise(10); };
  absl::StatusOr<uint64_t> size = reader_->Size(clock_.Monotonic() + seconds(5));
  ASSERT_TRUE(size.ok());
  EXPECT_EQ(*size, 10u);
}

// An operator has discarded bytes that only lost servers had.
TEST_F(ReaderTest, BytesDiscarded_FileIsReadToItsNewEndImmediately) {
  AddChunk(v1::SEALED, "one\n");
  AddChunk(v1::OPEN, "new\n");
  known_->Raise(1000);
  EXPECT_EQ(Read(0, 100), "one\nnew\n");
  EXPECT_LE(plans_.asked, 2);
  known_->Raise(1000);
  EXPECT_EQ(Read(500, 100), "");
  known_->Raise(1000);
  EXPECT_EQ(reader_->Size(clock_.Monotonic() + seconds(5)).value(), 8u);
}

TEST_F(ReaderTest, BytesDiscarded_FileAtRestIsReadToItsNewEndImmediately) {
  for (const v1::ChunkState state : {v1::SEALED, v1::PARKED}) {
    AddChunk(state, "one\n");
    known_->Raise(1000);
    EXPECT_EQ(Read(0, 100), all_);
    known_->Raise(1000);
    EXPECT_EQ(reader_->Size(clock_.Monotonic() + seconds(5)).value(), all_.size());
  }
}

// Delays its first response until the reader has received the second.
class OvertakenPlans final : public PlanSource {
 public:
  absl::StatusOr<v1::FilePlan> GetPlan(InodeId, const v1::ChunkPage&, Duration) override {
    if (calls_.fetch_add(1) > 0) return now;
    asked.Notify();
    for (int i = 0; i < 10'000'000 && !has_second(); ++i) std::this_thread::yield();
    return before;
  }
  v1::FilePlan before, now;
  std::function<bool()> has_second;
  absl::Notification asked;

 private:
  std::atomic<int> calls_{0};
};

TEST_F(ReaderTest, OlderMasterResponseArrivesLast_SizeComesFromTheNewer) {
  OvertakenPlans plans;
  v1::Chunk& first = AddChunk(v1::PARKED, "one\n");
  plans.before = plans_.plan;
  first.set_state(v1::SEALED);
  // Enough chunks that the older response arrives while the newer one is still being stored.
  for (int i = 0; i < 30'000; ++i) AddChunk(v1::SEALED, "");
  AddChunk(v1::OPEN, "two\n");
  plans.now = plans_.plan;
  Reader::Shared shared{clock_, plans, chunks_, replicas_, budget_, cache_, 8 << 20};
  reader_ = std::make_shared<Reader>(InodeId(5), shared, known_);
  plans.has_second = [this] { return reader_->Tail().has_value(); };
  std::thread other([this] { (void)reader_->Size(clock_.Monotonic() + seconds(20)); });
  plans.asked.WaitForNotification();
  EXPECT_EQ(reader_->Size(clock_.Monotonic() + seconds(20)).value(), 8u);
  other.join();
}

}  // namespace
}  // namespace appendfs
