#include "client/meta/master_locks.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/interruption.h"
#include "tests/client/fake_master_client.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

using v1::SetLockRequest;
using v1::SetLockResponse;

// A fake LockClient that keeps calls pending until the test completes them, in any order.
class FakeLockClient final : public LockClient {
 public:
  template <class Request, class Response>
  struct Sent {
    Request request;
    Duration until;
    Done<Response> done;
  };

  void Stop() override {}
  void Send(const v1::SetLockRequest& request, Duration until,
            Done<v1::SetLockResponse> done) override {
    sets.push_back({request, until, std::move(done)});
  }
  void Send(const v1::WithdrawLockRequest& request, Duration until,
            Done<v1::WithdrawLockResponse> done) override {
    withdrawals.push_back({request, until, std::move(done)});
  }
  void Send(const v1::TestLockRequest&, Duration, Done<v1::TestLockResponse> done) override {
    std::move(done)(v1::TestLockResponse());
  }
  void Send(const v1::ReclaimLocksRequest& request, Duration,
            Done<v1::ReclaimLocksResponse> done) override {
    reclaimed = request;
    std::move(done)(on_reclaim);
  }

  std::deque<Sent<v1::SetLockRequest, v1::SetLockResponse>> sets;
  std::deque<Sent<v1::WithdrawLockRequest, v1::WithdrawLockResponse>> withdrawals;
  std::optional<v1::ReclaimLocksRequest> reclaimed;
  absl::StatusOr<v1::ReclaimLocksResponse> on_reclaim = v1::ReclaimLocksResponse();
};

class MasterLocksTest : public testing::Test {
 protected:
  using LockResult = std::optional<absl::StatusOr<LockOutcome>>;

  static FileLock Lock(uint64_t first = 0, uint64_t last = UINT64_MAX) {
    return {.inode = InodeId(5), .owner = 3, .span = {first, last}, .mode = LockMode::kExclusive};
  }
  std::shared_ptr<LockResult> Take(const FileLock& lock, bool wait = false) {
    auto result = std::make_shared<LockResult>();
    locks_.Lock(lock, wait, user_,
                [result](absl::StatusOr<LockOutcome> outcome) { *result = std::move(outcome); });
    return result;
  }
  void Answer(absl::StatusOr<SetLockResponse> answer) {
    ASSERT_FALSE(master_->sets.empty());
    auto done = std::move(master_->sets.front().done);
    master_->sets.pop_front();
    std::move(done)(std::move(answer));
  }
  void Answer(SetLockResponse::Outcome outcome) {
    SetLockResponse response;
    response.set_outcome(outcome);
    Answer(std::move(response));
  }
  void TakeAndHave(const FileLock& lock) {
    const auto result = Take(lock);
    Answer(SetLockResponse::GRANTED);
    ASSERT_TRUE(*result && (*result)->ok());
    ASSERT_EQ(***result, LockOutcome::kGranted);
  }
  void DeliverAppends() {
    has_queued_appends_ = false;
    for (auto& done : std::exchange(after_delivery_, {})) std::move(done)();
  }
  static Reason ReasonIn(const std::shared_ptr<LockResult>& result) {
    return *result ? ReasonOf((*result)->status()) : v1::REASON_UNSPECIFIED;
  }

  const SystemClock clock_{};
  FakeMasterClient sessions_;
  const std::unique_ptr<Session> session_ =
      *Session::Open(sessions_, clock_, {}, clock_.Monotonic() + std::chrono::seconds(30));
  FakeExecutor timers_;
  std::shared_ptr<LockUser> user_ = std::make_shared<LockUser>();
  FakeClock time_;
  AppendGuards guards_;
  bool has_queued_appends_ = false;
  std::vector<absl::AnyInvocable<void() &&>> after_delivery_;
  FakeLockClient* const master_ = new FakeLockClient;
  MasterLocks locks_{std::unique_ptr<LockClient>(master_),
                     *session_,
                     time_,
                     timers_,
                     std::chrono::seconds(30),
                     {guards_, [this](InodeId, absl::AnyInvocable<void() &&> done) {
                        if (!has_queued_appends_) return std::move(done)();
                        after_delivery_.push_back(std::move(done));
                      }}};
};

TEST_F(MasterLocksTest, WaitForAHolder_OutlastsTheTimeout) {
  const auto result = Take(Lock(), /*wait=*/true);
  for (int attempt = 0; attempt < 10; ++attempt) {
    time_.Advance(std::chrono::seconds(20));
    Answer(MakeError(v1::TIMED_OUT, "the lock is still held"));
    timers_.RunAll();
  }
  EXPECT_TRUE(master_->withdrawals.empty());
  Answer(SetLockResponse::GRANTED);
  EXPECT_EQ(***result, LockOutcome::kGranted);
}

TEST_F(MasterLocksTest, WaitForTheCluster_EndsAfterTheTimeout) {
  const auto result = Take(Lock(), /*wait=*/true);
  time_.Advance(std::chrono::seconds(30));
  Answer(MakeError(v1::UNREACHABLE, "no route"));
  ASSERT_EQ(master_->withdrawals.size(), 1u);
  std::move(master_->withdrawals.front().done)(MakeError(v1::UNREACHABLE, "no route"));
  EXPECT_EQ(ReasonIn(result), v1::UNREACHABLE);
}

TEST_F(MasterLocksTest, Granted_IsRememberedUntilUnlocked) {
  EXPECT_FALSE(locks_.HasAny(Lock()));
  TakeAndHave(Lock(0, 9));
  EXPECT_TRUE(locks_.HasAny(Lock()));
  locks_.Unlock(Lock(0, 4), [](const auto&) {});
  EXPECT_TRUE(locks_.HasAny(Lock()));
  locks_.Unlock(Lock(), [](const auto&) {});
  EXPECT_FALSE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, Collides_IsNotRemembered) {
  const auto result = Take(Lock());
  Answer(SetLockResponse::COLLIDES);
  EXPECT_EQ(***result, LockOutcome::kCollides);
  EXPECT_FALSE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, MasterDown_TheSameCallIsSentAgain) {
  const auto result = Take(Lock(), /*wait=*/true);
  const uint64_t number = master_->sets.front().request.number();
  Answer(MakeError(v1::UNREACHABLE, "gone"));
  EXPECT_FALSE(*result);
  timers_.RunAll();
  ASSERT_EQ(master_->sets.size(), 1u);
  EXPECT_EQ(master_->sets.front().request.number(), number);
  Answer(SetLockResponse::GRANTED);
  EXPECT_EQ(***result, LockOutcome::kGranted);
}

TEST_F(MasterLocksTest, Interrupted_RequestIsWithdrawnAndFails) {
  Interruption interruption;
  InterruptionScope scope(&interruption);
  const auto result = Take(Lock(), /*wait=*/true);
  interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
  EXPECT_FALSE(*result);  // the lock may already have been granted
  ASSERT_EQ(master_->withdrawals.size(), 1u);
  EXPECT_EQ(master_->withdrawals.front().request.number(), master_->sets.front().request.number());
  std::move(master_->withdrawals.front().done)(v1::WithdrawLockResponse());
  EXPECT_EQ(ReasonIn(result), v1::INTERRUPTED);
  EXPECT_FALSE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, InterruptedTooLate_HasTheLock) {
  Interruption interruption;
  InterruptionScope scope(&interruption);
  const auto result = Take(Lock(), /*wait=*/true);
  interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
  v1::WithdrawLockResponse granted;
  granted.set_granted(true);
  std::move(master_->withdrawals.front().done)(granted);
  EXPECT_EQ(***result, LockOutcome::kGranted);
  EXPECT_TRUE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, InterruptedAndMasterDown_PossibleLockIsReleased) {
  Interruption interruption;
  InterruptionScope scope(&interruption);
  const auto result = Take(Lock(), /*wait=*/true);
  interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
  std::move(master_->withdrawals.front().done)(MakeError(v1::UNREACHABLE, "gone"));
  EXPECT_EQ(ReasonIn(result), v1::INTERRUPTED);
  EXPECT_EQ(master_->sets.back().request.action(), SetLockRequest::UNLOCK);
}

// The whole span is unlocked, including any part that the owner had locked before.
TEST_F(MasterLocksTest, AbandonedWhileMasterDown_OverlappingLockIsReportedLost) {
  TakeAndHave(Lock(0, 9));
  TakeAndHave(Lock(20, 29));
  for (const bool overlaps : {false, true}) {
    Interruption interruption;
    InterruptionScope scope(&interruption);
    Take(overlaps ? Lock(5, 12) : Lock(12, 15), /*wait=*/true);
    interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
    std::move(master_->withdrawals.back().done)(MakeError(v1::UNREACHABLE, "gone"));
    EXPECT_EQ(user_->lost, overlaps);
    while (!master_->sets.empty()) Answer(SetLockResponse::GRANTED);
  }
}

// The unlock may reach the master at any time until it is acknowledged.
TEST_F(MasterLocksTest, LockAfterAnUnansweredUnlock_IsSentBehindIt) {
  TakeAndHave(Lock());
  locks_.Unlock(Lock(), [](const auto&) {});
  const auto result = Take(Lock(), /*wait=*/true);
  for (int attempt = 0; attempt < 3; ++attempt) {
    ASSERT_EQ(master_->sets.size(), 1u);
    EXPECT_EQ(master_->sets.front().request.action(), SetLockRequest::UNLOCK);
    Answer(MakeError(v1::UNREACHABLE, "gone"));
    timers_.RunAll();
  }
  Answer(SetLockResponse::GRANTED);
  ASSERT_EQ(master_->sets.size(), 1u);
  EXPECT_EQ(master_->sets.front().request.action(), SetLockRequest::LOCK_OR_WAIT);
  Answer(SetLockResponse::GRANTED);
  EXPECT_EQ(***result, LockOutcome::kGranted);
  EXPECT_TRUE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, InterruptedBehindAnUnlock_LeavesNothingToRelease) {
  locks_.Unlock(Lock(), [](const auto&) {});
  Interruption interruption;
  InterruptionScope scope(&interruption);
  const auto result = Take(Lock(), /*wait=*/true);
  interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
  EXPECT_EQ(ReasonIn(result), v1::INTERRUPTED);
  EXPECT_TRUE(master_->withdrawals.empty());
  Answer(SetLockResponse::GRANTED);
  EXPECT_TRUE(master_->sets.empty());
}

TEST_F(MasterLocksTest, BehindAnUnlockUntilTheDeadline_GetsItsError) {
  locks_.Unlock(Lock(), [](const auto&) {});
  const auto result = Take(Lock());
  time_.Advance(std::chrono::seconds(30));
  Answer(MakeError(v1::UNREACHABLE, "gone"));
  EXPECT_EQ(ReasonIn(result), v1::UNREACHABLE);
}

TEST_F(MasterLocksTest, GrantedWhileItIsWithdrawn_IsNotReleased) {
  Interruption interruption;
  InterruptionScope scope(&interruption);
  const auto result = Take(Lock(), /*wait=*/true);
  interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
  Answer(SetLockResponse::GRANTED);
  EXPECT_EQ(***result, LockOutcome::kGranted);
  std::move(master_->withdrawals.front().done)(MakeError(v1::UNREACHABLE, "gone"));
  EXPECT_TRUE(locks_.HasAny(Lock()));
  EXPECT_TRUE(master_->sets.empty());
}

TEST_F(MasterLocksTest, GrantedAfterItWasGivenUp_IsNotRemembered) {
  Interruption interruption;
  InterruptionScope scope(&interruption);
  Take(Lock(), /*wait=*/true);
  interruption.Fire(MakeError(v1::INTERRUPTED, "a signal"));
  std::move(master_->withdrawals.front().done)(MakeError(v1::UNREACHABLE, "gone"));
  Answer(SetLockResponse::GRANTED);
  EXPECT_FALSE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, NoAnswerUntilTheDeadline_IsWithdrawn) {
  const auto result = Take(Lock());
  const Duration deadline = time_.Monotonic() + std::chrono::seconds(30);
  time_.Advance(std::chrono::seconds(29));
  Answer(MakeError(v1::TIMED_OUT, "no answer"));
  timers_.RunAll();
  ASSERT_EQ(master_->sets.size(), 1u);
  EXPECT_EQ(master_->sets.front().until, deadline);
  const uint64_t number = master_->sets.front().request.number();
  time_.Advance(std::chrono::seconds(1));
  Answer(MakeError(v1::TIMED_OUT, "no answer"));
  ASSERT_EQ(master_->withdrawals.size(), 1u);
  EXPECT_EQ(master_->withdrawals.front().request.number(), number);
  std::move(master_->withdrawals.front().done)(v1::WithdrawLockResponse());
  EXPECT_EQ(ReasonIn(result), v1::TIMED_OUT);
  EXPECT_TRUE(master_->sets.empty());
  EXPECT_FALSE(locks_.HasAny(Lock()));
}

TEST_F(MasterLocksTest, UnlockAndMasterDown_IsRetried) {
  TakeAndHave(Lock());
  locks_.Unlock(Lock(), [](const auto&) {});
  for (int attempt = 0; attempt < 3; ++attempt) {
    Answer(MakeError(v1::UNREACHABLE, "gone"));
    timers_.RunAll();
  }
  ASSERT_EQ(master_->sets.size(), 1u);
  EXPECT_EQ(master_->sets.front().request.action(), SetLockRequest::UNLOCK);
}

TEST_F(MasterLocksTest, MasterRestarted_LocksAreReclaimedAndLostOnesReported) {
  TakeAndHave(Lock(0, 9));
  TakeAndHave(Lock(20, 29));
  ASSERT_TRUE(locks_.Reclaim(session_->id()).ok());
  ASSERT_EQ(master_->reclaimed->locks_size(), 2);
  EXPECT_FALSE(user_->lost);
  EXPECT_TRUE(locks_.HasAny(Lock()));
  master_->on_reclaim->add_lost(1);
  ASSERT_TRUE(locks_.Reclaim(session_->id()).ok());
  EXPECT_TRUE(user_->lost);
}

TEST_F(MasterLocksTest, MasterRestarted_ClientThatNeverLockedSendsNoReclaim) {
  ASSERT_TRUE(locks_.Reclaim(session_->id()).ok());
  EXPECT_FALSE(master_->reclaimed);
  // Even an unlock in flight counts, because it may be for a lock that was granted in a lost
  // response.
  locks_.Unlock(Lock(), [](const auto&) {});
  ASSERT_TRUE(locks_.Reclaim(session_->id()).ok());
  EXPECT_TRUE(master_->reclaimed);
}

// The previous master granted the lock, so the new master does not know it.
TEST_F(MasterLocksTest, GrantThatCameAfterTheReclaim_IsAskedForAgain) {
  const auto result = Take(Lock());
  ASSERT_TRUE(locks_.Reclaim(session_->id()).ok());
  Answer(SetLockResponse::GRANTED);
  EXPECT_FALSE(*result);
  EXPECT_FALSE(locks_.HasAny(Lock()));
  timers_.RunAll();
  Answer(SetLockResponse::GRANTED);
  EXPECT_EQ(***result, LockOutcome::kGranted);
}

TEST_F(MasterLocksTest, NewSession_KeepsItsLocksAndGuardsThemUnderItsOwnId) {
  TakeAndHave(Lock());
  master_->on_reclaim = MakeError(v1::UNREACHABLE, "gone");
  locks_.OnNewSession(ClientId(8));
  EXPECT_EQ(guards_.Find(InodeId(5)).session, session_->id());
  master_->on_reclaim = v1::ReclaimLocksResponse();
  timers_.RunAll();
  EXPECT_EQ(master_->reclaimed->former_client_id(), session_->id().value());
  EXPECT_FALSE(user_->lost);
  EXPECT_EQ(guards_.Find(InodeId(5)).session, ClientId(8));
}

TEST_F(MasterLocksTest, FailoverBeforeLocksAreTakenAgain_ReclaimsNone) {
  TakeAndHave(Lock());
  master_->on_reclaim = MakeError(v1::UNREACHABLE, "gone");
  locks_.OnNewSession(ClientId(8));
  locks_.Reclaim(ClientId(8)).IgnoreError();
  EXPECT_EQ(master_->reclaimed->locks_size(), 0);
  locks_.Unlock(Lock(), [](const auto&) {});
  EXPECT_TRUE(master_->sets.empty()) << "the unlock must not overtake the request";
}

TEST_F(MasterLocksTest, LockHasPassedOn_AllUsersOfItsOwnerAreNotified) {
  master_->on_reclaim->add_lost(0);
  TakeAndHave(Lock(0, 9));
  const std::shared_ptr<LockUser> first = std::exchange(user_, std::make_shared<LockUser>());
  TakeAndHave(Lock(20, 29));  // the same process, through another handle
  locks_.OnNewSession(ClientId(8));
  EXPECT_TRUE(first->lost);
  EXPECT_TRUE(user_->lost);
  EXPECT_FALSE(locks_.HasAny(Lock()));
}

// A lock granted to the old session is void.
TEST_F(MasterLocksTest, GrantedToAnEndedSession_IsAskedForAgain) {
  const auto result = Take(Lock(), /*wait=*/true);
  locks_.OnNewSession(ClientId(8));
  Answer(SetLockResponse::GRANTED);
  EXPECT_FALSE(*result);
  EXPECT_FALSE(locks_.HasAny(Lock()));
  timers_.RunAll();
  EXPECT_EQ(master_->sets.size(), 1u);
}

TEST_F(MasterLocksTest, UnlockBeforeDelivery_KeepsTheLockAndItsGuard) {
  TakeAndHave(Lock());
  has_queued_appends_ = true;
  locks_.Unlock(Lock(), [](const auto&) {});
  EXPECT_TRUE(master_->sets.empty());
  EXPECT_EQ(guards_.Find(InodeId(5)).session, session_->id());
  ASSERT_TRUE(locks_.Reclaim(session_->id()).ok());
  EXPECT_EQ(master_->reclaimed->locks_size(), 1);

  guards_.OnInDoubt(InodeId(5));
  DeliverAppends();
  ASSERT_EQ(master_->sets.size(), 1u);
  EXPECT_EQ(master_->sets.front().request.action(), SetLockRequest::UNLOCK);
  EXPECT_TRUE(master_->sets.front().request.has_in_doubt());
  EXPECT_FALSE(guards_.Find(InodeId(5)).session);
}

TEST_F(MasterLocksTest, LockLost_GuardAndNextLockWaitForItsAppends) {
  TakeAndHave(Lock());
  has_queued_appends_ = true;
  locks_.OnGuardRefused(InodeId(5));
  EXPECT_TRUE(user_->lost);
  const auto next = Take(Lock(), /*wait=*/true);
  EXPECT_TRUE(master_->sets.empty());
  EXPECT_TRUE(guards_.Find(InodeId(5)).session);
  DeliverAppends();
  EXPECT_FALSE(guards_.Find(InodeId(5)).session);
}

}  // namespace
}  // namespace appendfs
