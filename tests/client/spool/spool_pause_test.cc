// Measures, on a fake clock, how long a write blocks while the cluster is down and the spool has
// free space.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>

#include "client/append/appender.h"
#include "client/spool/spool_identity.h"
#include "common/interruption.h"
#include "common/protocol.h"
#include "tests/client/fake_master_client.h"
#include "tests/client/impl/distant_servers.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Opens sessions, and then lets every request for a tail time out.
class FakeHungMaster final : public FakeMasterClient {
 public:
  explicit FakeHungMaster(ModelTime& time) : time_(time) {}

  using FakeMasterClient::Call;
  Result<v1::OpenSessionResponse> Call(const v1::OpenSessionRequest& request,
                                       Duration deadline) override {
    auto response = FakeMasterClient::Call(request, deadline);
    *response->mutable_version() = OurProtocol();
    return response;
  }
  void OpenTail(const v1::OpenTailRequest&, Duration deadline,
                absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) override {
    time_.PostAfter(deadline - time_.Monotonic(), [done = std::move(done)]() mutable {
      std::move(done)(MakeError(v1::TIMED_OUT, "no answer"));
    });
  }

 private:
  ModelTime& time_;
};

class FakeUnusedStreams final : public AppendStreams {
 public:
  std::shared_ptr<AppendStream> Get(const std::string&, ClientId) override { return nullptr; }
};

// Advances the fake clock where the real budget would block.
class FakeClockBudget final : public QueueBudget {
 public:
  FakeClockBudget(ModelTime& time, uint64_t limit) : QueueBudget(limit), time_(time) {}

  bool AwaitSpace(uint64_t bytes, Duration wait, const Held& held) override {
    const Duration deadline = time_.Monotonic() + wait;
    while (!QueueBudget::AwaitSpace(bytes, Duration::zero(), held)) {
      if (time_.Monotonic() >= deadline) return false;
      time_.RunFor(milliseconds(1));
    }
    return true;
  }

 private:
  ModelTime& time_;
};

class SpoolPauseTest : public testing::Test {
 protected:
  static constexpr uint64_t kQueueBytes = 64 << 10;

  SpoolPauseTest() {
    identity_ = *SpoolIdentity::Take(disk_, "/spool", "cluster", time_);
    session_ = *Session::Open(master_, time_, {}, time_.Monotonic() + seconds(5));
    spool_session_ = std::make_unique<SpoolSession>(master_, time_, *identity_, "cluster", "test");
    EXPECT_TRUE(spool_session_->Check({}, Duration::max()).ok());
    spool_ = *Spool::Open(disk_, time_, time_, "/spool", {.limit_bytes = 1 << 30});
    spool_->Begin(
        {.make_file = nullptr, .release = [this](uint64_t bytes) { budget_.Release(bytes); }});
    AppenderOptions options;
    options.spool_after = seconds(1);
    shared_.reset(new Appender::Shared{time_, time_, master_, streams_, *session_, sequences_,
                                       budget_, options});
    shared_->spool = spool_.get();
    shared_->spool_session = spool_session_.get();
    shared_->spill_all = [this] { appender_->Spill(); };
    appender_ = std::make_shared<Appender>(InodeId(5), *shared_);
  }
  ~SpoolPauseTest() override { spool_->Stop(); }

  // Writes as the mount does for write(2), and checks that every record ends in the spool.
  Duration LongestPause(int records, size_t bytes, Duration interval) {
    Duration longest{};
    for (int i = 0; i < records; ++i) {
      const Duration start = time_.Monotonic();
      Interruption interruption;
      InterruptionScope scope(&interruption);
      EXPECT_EQ(appender_->AwaitRoom(bytes), absl::OkStatus());
      {
        UnattendedScope unattended;
        appender_->Append(std::string(bytes, 'x'), std::nullopt,
                          [this](const absl::StatusOr<FileOffset>& outcome) {
                            spooled_records_ += HasReason(outcome.status(), v1::SPOOLED) ? 1 : 0;
                          });
      }
      longest = std::max(longest, time_.Monotonic() - start);
      time_.RunFor(interval);
    }
    time_.RunFor(2 * shared_->options.timeout);
    EXPECT_EQ(spooled_records_, records);
    EXPECT_EQ(appender_->spooled_bytes(), records * bytes);
    return longest;
  }

  ModelTime time_;
  SimFileSystem disk_;
  FakeHungMaster master_{time_};
  FakeUnusedStreams streams_;
  SequenceSource sequences_;
  FakeClockBudget budget_{time_, kQueueBytes};
  std::unique_ptr<SpoolIdentity> identity_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<SpoolSession> spool_session_;
  std::unique_ptr<Spool> spool_;
  std::unique_ptr<Appender::Shared> shared_;
  std::shared_ptr<Appender> appender_;
  int spooled_records_ = 0;
};

TEST_F(SpoolPauseTest, OutageLongerThanTheTimeout_NoWriteBlocks) {
  EXPECT_EQ(ToSeconds(LongestPause(4000, 200, milliseconds(10))), 0);
}

TEST_F(SpoolPauseTest, MemoryQueueFills_NoWriteBlocksLongerThan100Ms) {
  const Duration pause = LongestPause(400, kQueueBytes / 16, milliseconds(1));
  EXPECT_GT(ToSeconds(pause), 0) << "the queue was never full";
  EXPECT_LE(ToSeconds(pause), 0.1);
}

}  // namespace
}  // namespace appendfs
