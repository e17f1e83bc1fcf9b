#include "master/sessions/locks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <set>

#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using v1::SetLockRequest;
using v1::SetLockResponse;

constexpr ClientId kOneClient{1}, kOtherClient{2}, kNextSession{3};

class FakeSessions final : public SessionTable {
 public:
  bool IsLive(ClientId client) const override { return live.contains(client); }
  size_t count() const override { return live.size(); }
  void RecordLockUse(ClientId, LockUseCallback done) override {
    if (!slow) return std::move(done)(absl::OkStatus());
    noting = std::move(done);
  }
  bool slow = false;
  LockUseCallback noting;
  std::set<ClientId> live = {kOneClient, kOtherClient};
};

class LocksTest : public testing::Test {
 protected:
  using Answer = std::optional<absl::StatusOr<SetLockResponse>>;

  static v1::FileLockSpec Spec(bool exclusive = true) {
    v1::FileLockSpec spec;
    spec.set_inode(7);
    spec.set_owner(5);
    spec.set_last(UINT64_MAX);
    spec.set_exclusive(exclusive);
    return spec;
  }
  // Sends a lock request. The result is filled in when the response arrives.
  std::shared_ptr<Answer> Set(ClientId client, uint64_t number, SetLockRequest::Action action) {
    SetLockRequest request;
    request.set_client_id(client.value());
    request.set_number(number);
    request.set_action(action);
    *request.mutable_lock() = Spec(is_exclusive_);
    auto answer = std::make_shared<Answer>();
    locks_->Set(request,
                [answer](absl::StatusOr<SetLockResponse> now) { *answer = std::move(now); });
    return answer;
  }
  SetLockResponse::Outcome Now(const std::shared_ptr<Answer>& answer) {
    EXPECT_TRUE(*answer && (*answer)->ok());
    return *answer && (*answer)->ok() ? (**answer)->outcome() : SetLockResponse::WITHDRAWN;
  }
  static Reason ReasonIn(const std::shared_ptr<Answer>& answer) {
    return *answer ? ReasonOf((*answer)->status()) : v1::REASON_UNSPECIFIED;
  }
  bool Withdraw(ClientId client, uint64_t number) {
    v1::WithdrawLockRequest request;
    request.set_client_id(client.value());
    request.set_number(number);
    *request.mutable_lock() = Spec();
    return locks_->Withdraw(request)->granted();
  }
  v1::ReclaimLocksResponse Reclaim(ClientId client, bool with_lock) {
    v1::ReclaimLocksRequest request;
    request.set_client_id(client.value());
    if (with_lock) *request.add_locks() = Spec();
    return Reclaim(request, {});
  }
  v1::ReclaimLocksResponse Reclaim(const v1::ReclaimLocksRequest& request,
                                   absl::flat_hash_set<int> refused) {
    absl::StatusOr<v1::ReclaimLocksResponse> response;
    locks_->Reclaim(request, std::move(refused), [&](auto now) { response = std::move(now); });
    return response.value();
  }
  void EndSession() {
    sessions_.live = {kOtherClient, kNextSession};
    locks_->EndClient(kOneClient);
  }
  bool Retakes() {
    v1::ReclaimLocksRequest request;
    request.set_client_id(kNextSession.value());
    request.set_former_client_id(kOneClient.value());
    *request.add_locks() = Spec(is_exclusive_);
    return Reclaim(request, {}).lost().empty();
  }
  void Restart() {
    locks_ =
        std::make_unique<Locks>(sessions_, std::vector<ClientId>{kOneClient, kOtherClient}, clock_);
  }

  bool is_exclusive_ = true;
  FakeSessions sessions_;
  FakeClock clock_;
  std::unique_ptr<Locks> locks_ =
      std::make_unique<Locks>(sessions_, std::vector<ClientId>(), clock_);
};

TEST_F(LocksTest, Waiter_IsAnsweredWhenItHasTheLock) {
  EXPECT_EQ(Now(Set(kOneClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::COLLIDES);
  auto waiter = Set(kOtherClient, 2, SetLockRequest::LOCK_OR_WAIT);
  EXPECT_FALSE(*waiter);
  EXPECT_EQ(Now(Set(kOneClient, 2, SetLockRequest::UNLOCK)), SetLockResponse::GRANTED);
  EXPECT_EQ(Now(waiter), SetLockResponse::GRANTED);
}

class LockFencingTest : public LocksTest {
 protected:
  void StartLeader(const std::vector<ClientId>& holders, InodeId first_new_inode) {
    locks_ = std::make_unique<Locks>(
        sessions_, holders, clock_,
        FormerHolders::Options{first_new_inode,
                               [this](InodeId, TailEpoch&) { return is_fenced_; }});
  }
  Reason Refusal(ClientId client) { return ReasonOf(locks_->CheckMayAppend(client, InodeId(7))); }

  bool is_fenced_ = false;
};

TEST_F(LockFencingTest, SessionEnds_NextGrantWaitsForTheFence) {
  StartLeader({}, InodeId(1));
  Set(kOneClient, 1, SetLockRequest::LOCK);
  const auto waiter = Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  locks_->EndClient(kOneClient);
  EXPECT_EQ(ReasonIn(waiter), v1::NOT_READY);
  EXPECT_TRUE(locks_->CheckMayAppend(kOneClient, InodeId(7)).ok());

  EXPECT_EQ(ReasonIn(Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT)), v1::NOT_READY);
  EXPECT_EQ(Refusal(kOneClient), v1::LOCK_LOST);
  is_fenced_ = true;
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT)), SetLockResponse::GRANTED);
  EXPECT_EQ(Refusal(kOneClient), v1::LOCK_LOST);
  EXPECT_TRUE(locks_->CheckMayAppend(kOtherClient, InodeId(7)).ok());
}

TEST_F(LockFencingTest, ReclaimIsMissed_HolderMayAppendUntilTheNextRequest) {
  StartLeader({kOneClient}, InodeId(8));
  EXPECT_EQ(Refusal(kOneClient), v1::NOT_READY);
  clock_.Advance(Locks::kGrace);
  EXPECT_TRUE(locks_->CheckMayAppend(kOneClient, InodeId(7)).ok());
  EXPECT_EQ(ReasonIn(Set(kOtherClient, 1, SetLockRequest::LOCK)), v1::NOT_READY);
  is_fenced_ = true;
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
  EXPECT_EQ(Refusal(kOneClient), v1::LOCK_LOST);
}

TEST_F(LockFencingTest, AnotherClientReclaimsTheFile_FormerHolderIsRefused) {
  StartLeader({kOneClient, kOtherClient}, InodeId(8));
  Reclaim(kOtherClient, /*with_lock=*/true);
  clock_.Advance(Locks::kGrace);
  EXPECT_EQ(Refusal(kOneClient), v1::LOCK_LOST);
}

TEST_F(LockFencingTest, SessionEnds_NextSessionTakesTheLockAgain) {
  StartLeader({}, InodeId(1));
  is_fenced_ = true;
  Set(kOneClient, 1, SetLockRequest::LOCK);
  EndSession();
  EXPECT_TRUE(Retakes());
  EXPECT_TRUE(Retakes()) << "a retry after a lost response";
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::COLLIDES);
  EXPECT_TRUE(locks_->CheckMayAppend(kNextSession, InodeId(7)).ok());
  EXPECT_TRUE(locks_->CheckMayAppend(kOneClient, InodeId(7)).ok()) << "a request on its way";
  Set(kNextSession, 2, SetLockRequest::UNLOCK);
  EXPECT_FALSE(Retakes()) << "a delayed copy";
}

TEST_F(LocksTest, LockHasPassedOnAndIsFreeAgain_StaysLost) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  EndSession();
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
  Set(kOtherClient, 2, SetLockRequest::UNLOCK);
  EXPECT_FALSE(Retakes());
}

TEST_F(LocksTest, AnotherSharedLock_DoesNotEndALapsedOne) {
  is_exclusive_ = false;
  Set(kOneClient, 1, SetLockRequest::LOCK);
  EndSession();
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
  EXPECT_TRUE(Retakes());
}

TEST_F(LockFencingTest, LeaderChangesAfterTheSessionHasEnded_LockStaysLost) {
  StartLeader({}, InodeId(8));
  EndSession();
  EXPECT_FALSE(Retakes());
}

TEST_F(LockFencingTest, SessionEndsUnderANewLeader_LockIsTakenAgain) {
  StartLeader({kOneClient}, InodeId(8));
  EndSession();
  EXPECT_TRUE(Retakes());
}

TEST_F(LockFencingTest, LateReclaim_SucceedsOnlyWithoutARequestInBetween) {
  is_fenced_ = true;
  for (const std::optional<ClientId> requester : {std::optional<ClientId>(), {kOtherClient}}) {
    StartLeader({kOneClient}, InodeId(8));
    clock_.Advance(Locks::kGrace);
    if (requester) Set(*requester, 1, SetLockRequest::LOCK);
    if (requester) Set(*requester, 2, SetLockRequest::UNLOCK);
    EXPECT_EQ(Reclaim(kOneClient, true).lost().empty(), !requester);
  }
}

TEST_F(LocksTest, ReclaimAfterAMissedTerm_LockStaysLost) {
  constexpr uint64_t kLastGranting = 5;
  for (const Duration delay : {Duration::zero(), Locks::kGrace})
    for (const uint64_t incarnation : {0, 4, 5, 6}) {
      locks_ = std::make_unique<Locks>(sessions_, std::vector{kOneClient}, clock_,
                                       FormerHolders::Options{InodeId(8)}, kLastGranting);
      clock_.Advance(delay);
      v1::ReclaimLocksRequest request;
      request.set_client_id(kOneClient.value());
      request.set_incarnation(incarnation);
      *request.add_locks() = Spec();
      EXPECT_EQ(Reclaim(request, {}).lost_size(), incarnation == 4 ? 1 : 0) << incarnation;
    }
}

TEST_F(LockFencingTest, UnlockOvertakesALateReclaim_LockStaysFree) {
  is_fenced_ = true;
  StartLeader({kOneClient}, InodeId(8));
  clock_.Advance(Locks::kGrace);
  Set(kOneClient, 2, SetLockRequest::UNLOCK);
  Reclaim(kOneClient, true);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, RetriedWaiter_KeepsItsPositionAndGetsOneLock) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  auto first = Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  auto again = Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  Set(kOneClient, 2, SetLockRequest::UNLOCK);
  EXPECT_FALSE(*first);
  EXPECT_EQ(Now(again), SetLockResponse::GRANTED);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, LateCopyOfAnUnlock_DoesNothing) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  Set(kOneClient, 2, SetLockRequest::UNLOCK);
  Set(kOneClient, 3, SetLockRequest::LOCK);
  EXPECT_EQ(Now(Set(kOneClient, 2, SetLockRequest::UNLOCK)), SetLockResponse::GRANTED);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::COLLIDES);
}

TEST_F(LocksTest, LateCopyOfALock_GetsNothing) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  Set(kOneClient, 2, SetLockRequest::UNLOCK);
  EXPECT_EQ(Now(Set(kOneClient, 1, SetLockRequest::LOCK)), SetLockResponse::WITHDRAWN);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, Withdrawn_DoesNotGetItLaterEvenIfItArrivesLater) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  auto waiter = Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  EXPECT_FALSE(Withdraw(kOtherClient, 1));
  EXPECT_EQ(Now(waiter), SetLockResponse::WITHDRAWN);
  EXPECT_FALSE(Withdraw(kOtherClient, 2));
  Set(kOneClient, 2, SetLockRequest::UNLOCK);
  EXPECT_EQ(Now(Set(kOtherClient, 2, SetLockRequest::LOCK_OR_WAIT)), SetLockResponse::WITHDRAWN);
}

TEST_F(LocksTest, WithdrawnTooLate_HasIt) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  Set(kOneClient, 2, SetLockRequest::UNLOCK);
  EXPECT_TRUE(Withdraw(kOtherClient, 1));
}

TEST_F(LocksTest, SessionEnds_ItsLocksGoToWaiters) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  auto waiter = Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  sessions_.live.erase(kOneClient);
  locks_->EndClient(kOneClient);
  // The waiter retries, so that the former holder is fenced before the grant.
  EXPECT_EQ(ReasonIn(waiter), v1::NOT_READY);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT)), SetLockResponse::GRANTED);
  EXPECT_EQ(ReasonIn(Set(kOneClient, 2, SetLockRequest::LOCK)), v1::SESSION_EXPIRED);
}

TEST_F(LocksTest, SessionOfAWaiterEnds_RequestFails) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  auto waiter = Set(kOtherClient, 1, SetLockRequest::LOCK_OR_WAIT);
  sessions_.live.erase(kOtherClient);
  locks_->EndClient(kOtherClient);
  EXPECT_EQ(ReasonIn(waiter), v1::SESSION_EXPIRED);
}

TEST_F(LocksTest, Restarted_NothingIsLockedBeforeAllHaveReclaimed) {
  Restart();
  EXPECT_EQ(ReasonIn(Set(kOtherClient, 1, SetLockRequest::LOCK)), v1::NOT_READY);
  EXPECT_EQ(ReasonIn(Set(kOneClient, 1, SetLockRequest::UNLOCK)), v1::NOT_READY);
  EXPECT_THAT(Reclaim(kOneClient, true).lost(), IsEmpty());
  EXPECT_EQ(ReasonIn(Set(kOtherClient, 1, SetLockRequest::LOCK)), v1::NOT_READY);
  EXPECT_THAT(Reclaim(kOtherClient, false).lost(), IsEmpty());
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::COLLIDES);
  EXPECT_EQ(Now(Set(kOneClient, 1, SetLockRequest::UNLOCK)), SetLockResponse::GRANTED);
  EXPECT_EQ(Now(Set(kOtherClient, 2, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, GraceOver_LateReclaimLosesItsLocks) {
  Restart();
  Reclaim(kOtherClient, false);
  clock_.Advance(Locks::kGrace);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
  EXPECT_EQ(Now(Set(kOtherClient, 2, SetLockRequest::UNLOCK)), SetLockResponse::GRANTED);
  // The lock is free now, but another client held it in the meantime.
  EXPECT_THAT(Reclaim(kOneClient, true).lost(), ElementsAre(0));
  EXPECT_THAT(Reclaim(kOneClient, true).lost(), ElementsAre(0)) << "a retry after a lost response";
  EXPECT_EQ(Now(Set(kOtherClient, 3, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, RefusedLock_IsLostAndTheOthersAreNot) {
  Restart();
  v1::ReclaimLocksRequest request;
  request.set_client_id(kOneClient.value());
  *request.add_locks() = Spec();
  *request.add_locks() = Spec(/*exclusive=*/false);
  request.mutable_locks(1)->set_inode(8);
  EXPECT_THAT(Reclaim(request, {0}).lost(), ElementsAre(0));
  EXPECT_THAT(Reclaim(request, {0}).lost(), ElementsAre(0)) << "a copy";
  Reclaim(kOtherClient, false);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, SessionEndsInGrace_IsNotWaitedFor) {
  Restart();
  Reclaim(kOtherClient, false);
  sessions_.live.erase(kOneClient);
  locks_->EndClient(kOneClient);
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
}

TEST_F(LocksTest, Test_NamesTheHolder) {
  Set(kOneClient, 1, SetLockRequest::LOCK);
  v1::TestLockRequest request;
  request.set_client_id(kOtherClient.value());
  *request.mutable_lock() = Spec(false);
  EXPECT_EQ(locks_->Test(request)->holder(), kOneClient.value());
  request.set_client_id(kOneClient.value());
  EXPECT_FALSE(locks_->Test(request)->collides());
}

TEST_F(LocksTest, FirstLock_IsLoggedBeforeItIsGranted) {
  sessions_.slow = true;
  const auto first = Set(kOneClient, 1, SetLockRequest::LOCK);
  EXPECT_FALSE(first->has_value());
  sessions_.slow = false;
  EXPECT_EQ(Now(Set(kOtherClient, 1, SetLockRequest::LOCK)), SetLockResponse::GRANTED);
  std::move(sessions_.noting)(absl::OkStatus());
  EXPECT_EQ(Now(first), SetLockResponse::COLLIDES);
}

TEST(NumberSetTest, NumbersInARow_AreOneRun) {
  IntervalSet set;
  for (uint64_t number : {1, 2, 5, 4, 9}) set.Insert(number);
  EXPECT_EQ(set.intervals(), 3u);
  set.Insert(3);
  EXPECT_EQ(set.intervals(), 2u);
  for (uint64_t number : {1, 2, 3, 4, 5, 9}) EXPECT_TRUE(set.Contains(number));
  for (uint64_t number : {0, 6, 8, 10}) EXPECT_FALSE(set.Contains(number));
  set.Insert(0);
  EXPECT_TRUE(set.Contains(0));
}

}  // namespace
}  // namespace appendfs
