#include "master/sessions/sessions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/common/temp_dir.h"
#include "tests/master/memory_tables.h"
#include "tests/master/storage/log_helpers.h"
#include "tests/master/storage/rocksdb_meta_log.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;

// Runs the log and the sessions of a master, which the tests can restart.
class SessionsTest : public ::testing::Test {
 protected:
  SessionsTest() {
    options_.timeout = std::chrono::seconds(100);
    Start();
  }
  ~SessionsTest() override { Stop(); }

  void Start() {
    files_ = std::make_unique<OpenInodes>();
    MetaLogOptions log_options;
    log_options.gate = files_.get();
    opened_ = OpenRocksDbMetaLog(dir_ / "meta", machine_, clock_, log_options).value();
    sessions_ = Sessions::Create(options_, *opened_.log, *files_, clock_).value();
    auto ticks = std::make_unique<FakeExecutor>();
    ticks_ = ticks.get();
    sessions_->Start(
        [this](std::vector<ChunkHandle> handles) {
          absl::MutexLock lock(&mutex_);
          garbage_.insert(garbage_.end(), handles.begin(), handles.end());
        },
        std::move(ticks));
    ticks_->RunAll();
  }
  void Stop() {
    opened_.log->Stop();
    sessions_.reset();
    opened_.log.reset();
  }
  void Restart() {
    Stop();
    Start();
  }

  ClientId OpenSession(uint64_t identity = 0) {
    absl::Notification done;
    ClientId client;
    sessions_->Open("test", identity, [&](absl::StatusOr<ClientId> opened) {
      client = opened.value();
      done.Notify();
    });
    done.WaitForNotification();
    return client;
  }
  absl::StatusOr<ClientId> OpenSpool(uint64_t identity = 0) {
    absl::Notification done;
    absl::StatusOr<ClientId> spool;
    sessions_->OpenSpool("mount /logs on web1", identity, [&](absl::StatusOr<ClientId> opened) {
      spool = std::move(opened);
      done.Notify();
    });
    done.WaitForNotification();
    return spool;
  }
  ClientId Resume(ClientId spool, uint64_t previous_owner, uint64_t owner, uint64_t identity = 0) {
    v1::OpenSessionOp request;
    request.set_resume_client_id(spool.value());
    request.set_previous_owner(previous_owner);
    request.set_spool_owner(owner);
    request.set_identity(identity);
    absl::Notification done;
    sessions_->OpenSpool(request, [&](absl::StatusOr<ClientId> opened) {
      spool = opened.value();
      done.Notify();
    });
    done.WaitForNotification();
    return spool;
  }
  absl::StatusOr<v1::SpoolState> Inherit(ClientId spool, uint64_t through, bool delivered) {
    v1::InheritedSpool report;
    report.set_through_sequence(through);
    report.set_delivered(delivered);
    return sessions_->RecordInherited(spool, report, "web1");
  }
  v1::MetaResult Run(v1::MetaOp op) { return ProposeAndWait(*opened_.log, std::move(op)).value(); }
  InodeId Make(ClientId client, uint64_t sequence, const std::string& name) {
    return InodeId(
        Run(MakeFileOp(client.value(), sequence, name)).make_node().entry().attributes().inode());
  }
  bool Exists(InodeId inode) { return GetEntry(*opened_.log->Snapshot(), inode).ok(); }
  // Advances the clock tick by tick, as for a master that keeps running.
  void Pass(Duration time) {
    for (; time > Duration::zero(); time -= options_.tick) {
      clock_.Advance(options_.tick);
      ticks_->RunAll();
    }
  }
  // Waits for `condition`, with a generous timeout of ten seconds.
  template <class Condition>
  bool Eventually(Condition condition) {
    auto end = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > end) return false;
      ticks_->RunAll();
      ProposeAndWait(*opened_.log, v1::MetaOp()).IgnoreError();
    }
    return true;
  }

  TempDir dir_;
  NamespaceStateMachine machine_;
  FakeClock clock_;
  SessionOptions options_;
  std::unique_ptr<OpenInodes> files_;
  OpenedMetaLog opened_;
  std::unique_ptr<Sessions> sessions_;
  FakeExecutor* ticks_ = nullptr;  // owned by `sessions_`
  absl::Mutex mutex_;
  std::vector<ChunkHandle> garbage_ ABSL_GUARDED_BY(mutex_);
};

TEST_F(SessionsTest, Opened_IsLiveUntilClosed) {
  ClientId client = OpenSession();
  EXPECT_TRUE(sessions_->IsLive(client));
  EXPECT_EQ(sessions_->count(), 1u);
  absl::Notification done;
  sessions_->Close(client, [&](absl::Status status) {
    EXPECT_TRUE(status.ok());
    done.Notify();
  });
  EXPECT_FALSE(sessions_->IsLive(client));
  done.WaitForNotification();
  EXPECT_EQ(sessions_->count(), 0u);
  EXPECT_TRUE(HasReason(sessions_->KeepAlive(client), v1::SESSION_EXPIRED));
  EXPECT_TRUE(HasReason(sessions_->Check(client), v1::SESSION_EXPIRED));
  Restart();
  EXPECT_FALSE(sessions_->IsLive(client));
  EXPECT_GT(OpenSession(), client);
}

TEST_F(SessionsTest, IdentityThatOpenedIt_IsKnownAfterARestart) {
  const ClientId owned = OpenSession(7), unowned = OpenSession();
  for (int round = 0; round < 2; ++round, Restart()) {
    EXPECT_EQ(sessions_->IdentityOf(owned), 7u);
    EXPECT_EQ(sessions_->IdentityOf(unowned), 0u);
    EXPECT_EQ(sessions_->IdentityOf(unowned.Next()), 0u);
  }
}

// An authorized caller with another identity is the same client after it has joined again.
TEST_F(SessionsTest, KeptAliveByAnotherIdentity_ChangesOwner) {
  const ClientId owned = OpenSession(7), unowned = OpenSession();
  for (const ClientId client : {owned, unowned})
    EXPECT_TRUE(sessions_->KeepAlive(client, /*identity=*/8).ok());
  EXPECT_EQ(sessions_->IdentityOf(owned), 8u);
  EXPECT_EQ(sessions_->IdentityOf(unowned), 0u);
}

TEST_F(SessionsTest, KeptAlive_Lives_SilentOneIsEnded) {
  ClientId kept = OpenSession(), silent = OpenSession();
  Pass(std::chrono::seconds(60));
  ASSERT_TRUE(sessions_->KeepAlive(kept).ok());
  Pass(std::chrono::seconds(60));
  EXPECT_TRUE(Eventually([&] { return sessions_->count() == 1; }));
  EXPECT_TRUE(sessions_->IsLive(kept));
  EXPECT_FALSE(sessions_->IsLive(silent));
}

// During the pause, the clients' KeepAlives wait unread in the master's sockets.
TEST_F(SessionsTest, PausedMaster_DoesNotExpireSessionsForThePause) {
  const ClientId client = OpenSession();
  Pass(std::chrono::seconds(60));
  clock_.Advance(std::chrono::hours(1));
  Pass(std::chrono::seconds(30));
  EXPECT_TRUE(sessions_->IsLive(client));
  Pass(std::chrono::seconds(60));
  EXPECT_FALSE(sessions_->IsLive(client)) << "it has been silent while the master ran";
}

TEST_F(SessionsTest, TimedOut_ItsOrphansArePurged) {
  ClientId reader = OpenSession(), writer = OpenSession();
  InodeId file = Make(writer, 1, "f");
  v1::MetaOp reserve;
  reserve.mutable_reserve_handles()->set_count(1);
  uint64_t handle = Run(reserve).id();
  v1::MetaOp allocate;
  allocate.mutable_allocate_chunk()->set_inode(file.value());
  allocate.mutable_allocate_chunk()->set_handle(handle);
  allocate.mutable_allocate_chunk()->set_capacity(10);
  allocate.mutable_allocate_chunk()->add_members(1);
  allocate.mutable_allocate_chunk()->add_members(2);
  allocate.mutable_allocate_chunk()->set_primary_id(1);
  ASSERT_FALSE(Run(allocate).has_error());
  ASSERT_TRUE(files_->Open(reader, file).ok());
  Run(UnlinkFileOp(writer.value(), 2, "f"));
  EXPECT_TRUE(Exists(file));
  Pass(std::chrono::seconds(60));
  ASSERT_TRUE(sessions_->KeepAlive(writer).ok());
  Pass(std::chrono::seconds(60));
  EXPECT_TRUE(Eventually([&] {
    absl::MutexLock lock(&mutex_);
    return !garbage_.empty();
  }));
  EXPECT_FALSE(Exists(file));
  absl::MutexLock lock(&mutex_);
  EXPECT_THAT(garbage_, ElementsAre(ChunkHandle(handle)));
}

TEST_F(SessionsTest, Restart_OrphansWaitUntilEverySessionHasReclaimed) {
  ClientId reader = OpenSession(), other = OpenSession();
  InodeId file = Make(other, 1, "f"), second = Make(other, 2, "g"), third = Make(other, 3, "h");
  for (InodeId inode : {file, second, third}) ASSERT_TRUE(files_->Open(reader, inode).ok());
  Run(UnlinkFileOp(other.value(), 4, "f"));
  Run(UnlinkFileOp(other.value(), 5, "g"));
  Restart();
  EXPECT_TRUE(sessions_->IsLive(reader));
  Run(UnlinkFileOp(other.value(), 6, "h"));  // open, but the master does not know yet
  ASSERT_TRUE(sessions_->Reclaim(other, {}).ok());
  for (InodeId inode : {file, second, third}) EXPECT_TRUE(Exists(inode));
  ASSERT_TRUE(sessions_->Reclaim(reader, {file, third}).ok());
  EXPECT_TRUE(Eventually([&] { return !Exists(second); }));
  EXPECT_TRUE(Exists(file));
  EXPECT_TRUE(Exists(third));
  files_->Close(reader, file);
  EXPECT_TRUE(Eventually([&] { return !Exists(file); }));
  EXPECT_TRUE(Exists(third));
}

TEST_F(SessionsTest, Restart_SessionThatNeverReclaims_HoldsOrphansUntilItTimesOut) {
  ClientId gone = OpenSession();
  InodeId file = Make(gone, 1, "f");
  ASSERT_TRUE(files_->Open(gone, file).ok());
  Run(UnlinkFileOp(gone.value(), 2, "f"));
  Restart();
  EXPECT_TRUE(Exists(file));
  Pass(std::chrono::seconds(200));
  EXPECT_TRUE(Eventually([&] { return !Exists(file); }));
}

TEST_F(SessionsTest, Spool_OutlivesSilenceAndRestarts_AndEndsWhenItIsClosed) {
  const ClientId spool = OpenSpool().value(), other = OpenSession();
  EXPECT_TRUE(sessions_->IsSpool(spool));
  EXPECT_FALSE(sessions_->IsSpool(other));
  EXPECT_EQ(sessions_->count(), 1u);
  Pass(std::chrono::hours(10));
  EXPECT_TRUE(Eventually([&] { return !sessions_->IsLive(other); }));
  Restart();
  EXPECT_TRUE(sessions_->IsLive(spool));
  EXPECT_TRUE(sessions_->IsSpool(spool));
  Pass(std::chrono::hours(10));
  EXPECT_TRUE(Eventually([&] { return sessions_->IsLive(spool); }));
  absl::Notification closed;
  sessions_->Close(spool, [&](const absl::Status&) { closed.Notify(); });
  closed.WaitForNotification();
  EXPECT_FALSE(sessions_->IsLive(spool));
  Restart();
  EXPECT_FALSE(sessions_->IsLive(spool));
}

TEST_F(SessionsTest, SpoolWhoseHostIsGone_HoldsNeitherOrphansNorLocks) {
  OpenSpool().value();
  const ClientId writer = OpenSession();
  const InodeId file = Make(writer, 1, "f");
  ASSERT_TRUE(files_->Open(writer, file).ok());
  Run(UnlinkFileOp(writer.value(), 2, "f"));
  Restart();
  EXPECT_TRUE(Exists(file));
  ASSERT_TRUE(sessions_->Reclaim(writer, {}).ok());
  EXPECT_TRUE(Eventually([&] { return !Exists(file); }));
  EXPECT_THAT(sessions_->MayHaveLocks(), ::testing::IsEmpty());
}

TEST_F(SessionsTest, IdleTimeOfASpool_IsCountedAcrossRestarts_UntilItsNextKeepAlive) {
  const ClientId spool = OpenSpool().value();
  const auto record = [&] {
    return GetRecord<v1::SessionRecord>(*opened_.log->Snapshot(), Table::kSessions,
                                        layout::IdKey(spool))
        .value()
        .value();
  };
  Pass(std::chrono::hours(5));
  ASSERT_TRUE(Eventually([&] { return record().silent_since_ns() != 0; }));
  Restart();
  Pass(std::chrono::hours(1));
  EXPECT_GE(sessions_->IdleTime(spool), std::chrono::hours(6));
  EXPECT_LT(sessions_->IdleTime(spool), std::chrono::hours(7));
  ASSERT_TRUE(sessions_->KeepAlive(spool).ok());
  EXPECT_EQ(sessions_->IdleTime(spool), Duration::zero());
  EXPECT_TRUE(Eventually([&] { return record().silent_since_ns() == 0; }));
}

TEST_F(SessionsTest, SpoolWithoutAnOwner_IsAdoptedByAnAuthenticatedCaller) {
  const ClientId spool = OpenSpool().value();
  for (const uint64_t identity : {7, 8}) {  // 8 is the same client after a rejoin
    ASSERT_TRUE(sessions_->KeepAlive(spool, identity).ok());
    EXPECT_EQ(sessions_->IdentityOf(spool), identity);
    Restart();
    EXPECT_EQ(sessions_->IdentityOf(spool), identity);
  }
}

TEST_F(SessionsTest, SpoolThatFills_EmitsEachEventOnce) {
  struct Diary final : ClusterEvents {
    void Emit(ClusterEvent event) override { received.push_back(event.kind + " " + event.text); }
    std::vector<std::string> received;
  } diary;
  options_.events = &diary;
  Restart();
  const ClientId spool = OpenSpool().value();
  const auto fill = [&](uint64_t bytes) {
    v1::SpoolFill now;
    now.set_bytes(bytes);
    now.set_room_bytes(1000);
    sessions_->RecordFill(spool, now, "web1");
  };
  for (uint64_t bytes : {0, 10, 20, 850, 900, 100, 0, 0}) fill(bytes);
  const std::string who = StrCat("client ", spool, ", mount /logs on web1: ");
  EXPECT_THAT(
      diary.received,
      ElementsAre(
          "spool-used " + who + "records are waiting in its spool, which is 1 % full",
          "spool-full " + who + "its spool is 85 % full; writers will block when it is full",
          "spool-empty " + who + "its spool is empty: all spooled records were delivered"));
  fill(7);
  EXPECT_EQ(sessions_->DeliveryOf(spool).report.fill().bytes(), 7u);
}

TEST_F(SessionsTest, TooManySpools_AreRefusedWithARemedy) {
  options_.max_spools = 2;
  Restart();
  const ClientId first = OpenSpool().value();
  ASSERT_TRUE(OpenSpool().ok());
  const absl::Status refused = OpenSpool().status();
  EXPECT_TRUE(HasReason(refused, v1::NO_SPACE)) << refused;
  EXPECT_THAT(std::string(refused.message()), ::testing::HasSubstr("admin sessions"));
  absl::Notification closed;
  sessions_->Close(first, [&](const absl::Status&) { closed.Notify(); });
  closed.WaitForNotification();
  EXPECT_TRUE(OpenSpool().ok());
}

TEST_F(SessionsTest, TooManySpoolsOfOneIdentity_LeaveRoomForOthers) {
  options_.max_spools_per_identity = 1;
  ASSERT_TRUE(OpenSpool(7).ok());
  Restart();
  EXPECT_TRUE(HasReason(OpenSpool(7).status(), v1::NO_SPACE));
  EXPECT_TRUE(OpenSpool(8).ok());
}

TEST_F(SessionsTest, BacklogOfAHostThatDiesWithTheLeader_IsKnownToTheNextOne) {
  const ClientId spool = OpenSpool().value();
  v1::SpoolFill fill;
  fill.set_bytes(7);
  fill.set_oldest_ms(0);
  sessions_->RecordFill(spool, fill, "web2");
  Pass(std::chrono::seconds(50));
  Restart();
  EXPECT_FALSE(sessions_->IsSilentSpool(spool));
  Pass(options_.timeout);
  EXPECT_TRUE(sessions_->IsSilentSpool(spool));
  EXPECT_EQ(sessions_->IdleTime(spool), std::chrono::seconds(150));
  const v1::SpoolStatus status = sessions_->SummarizeSpools();
  EXPECT_EQ(status.bytes(), 7u);
  EXPECT_EQ(status.oldest_ms(), 150'000u);
  EXPECT_EQ(status.silent_hosts(0).name(), "web2");
}

TEST_F(SessionsTest, DismissedSpools_KeepTheirSessions_AndAreTrackedAgainAfterTheyReturn) {
  for (int i = 0; i < 249; ++i) sessions_->OpenSpool("lost", 0, [](absl::StatusOr<ClientId>) {});
  const ClientId spool = OpenSpool().value();
  Pass(options_.timeout);
  v1::DismissSpoolsRequest request;
  request.set_all(true);
  absl::Notification done;
  sessions_->DismissSpools(request, [&](absl::StatusOr<v1::DismissSpoolsResponse> dismissed) {
    EXPECT_EQ(dismissed.value().spools(), 250u);
    done.Notify();
  });
  done.WaitForNotification();
  Restart();
  EXPECT_EQ(sessions_->SummarizeSpools().silent(), 0u);
  EXPECT_TRUE(sessions_->IsSilentSpool(spool));
  ASSERT_TRUE(sessions_->KeepAlive(spool).ok());
  Restart();
  Pass(options_.timeout);
  EXPECT_THAT(sessions_->ListUndelivered(10), ElementsAre(spool));
}

// The destructor must not clear state that the ticking thread is about to use.
TEST_F(SessionsTest, Destroyed_WhileTicking_EndsCleanly) {
  options_.tick = Duration(0);
  for (int i = 0; i < 30; ++i) {
    sessions_ = Sessions::Create(options_, *opened_.log, *files_, clock_).value();
    sessions_->Start([](std::vector<ChunkHandle>) {});
    OpenSession();
  }
}

TEST_F(SessionsTest, LateCopyOfAnAnsweredMutation_IsRefused) {
  ClientId client = OpenSession();
  v1::MutationId mutation;
  mutation.set_client_id(client.value());
  mutation.set_sequence(5);
  EXPECT_TRUE(sessions_->Admit(mutation).ok());
  mutation.set_sequence(9);
  mutation.set_answered_below(9);
  EXPECT_TRUE(sessions_->Admit(mutation).ok());
  EXPECT_TRUE(sessions_->Admit(mutation).ok());
  mutation.set_sequence(5);
  mutation.set_answered_below(5);
  EXPECT_TRUE(HasReason(sessions_->Admit(mutation), v1::SEQUENCE_FORGOTTEN));
  mutation.set_sequence(0);
  mutation.set_answered_below(0);
  EXPECT_TRUE(HasReason(sessions_->Admit(mutation), v1::INVALID));
  mutation.set_client_id(999);
  EXPECT_TRUE(HasReason(sessions_->Admit(mutation), v1::SESSION_EXPIRED));
}

TEST_F(SessionsTest, FirstLock_IsRemembered) {
  const ClientId locks = OpenSession();
  OpenSession();
  EXPECT_THAT(sessions_->MayHaveLocks(), ::testing::IsEmpty());
  absl::Notification noted;
  sessions_->RecordLockUse(locks, [&](const absl::Status& status) {
    EXPECT_TRUE(status.ok()) << status;
    noted.Notify();
  });
  noted.WaitForNotification();
  EXPECT_THAT(sessions_->MayHaveLocks(), ElementsAre(locks));
  Restart();
  EXPECT_THAT(sessions_->MayHaveLocks(), ElementsAre(locks));
  bool answered = false;
  sessions_->RecordLockUse(ClientId(99), [&](const absl::Status& status) {
    answered = HasReason(status, v1::SESSION_EXPIRED);
  });
  EXPECT_TRUE(answered);
}

TEST_F(SessionsTest, Spool_IsResumedByOneSuccessorOnly_AlsoAfterARestart) {
  const ClientId spool = Resume(ClientId(), 0, 100);
  EXPECT_NE(Resume(spool, 100, 101, /*identity=*/9), spool);
  EXPECT_EQ(Resume(spool, 100, 101), spool);
  EXPECT_EQ(Resume(spool, 100, 101), spool) << "a retry";
  EXPECT_EQ(sessions_->count(), 0u);
  Restart();
  EXPECT_NE(Resume(spool, 100, 102), spool);
  EXPECT_EQ(Resume(spool, 101, 103), spool);
}

TEST_F(SessionsTest, ClosedSpool_CountsAsDeliveredOnlyIfItsOwnerSaidSo) {
  const ClientId delivered = OpenSpool(5).value(), ended = OpenSpool().value();
  sessions_->Close(delivered, /*delivered=*/true, [](const absl::Status&) {});
  sessions_->Close(ended, [](const absl::Status&) {});
  Run(v1::MetaOp());
  Restart();
  EXPECT_TRUE(Inherit(delivered, 7, false).value().closed());
  EXPECT_EQ(sessions_->IdentityOf(delivered), 5u);
  EXPECT_TRUE(HasReason(Inherit(ended, 7, false).status(), v1::SESSION_EXPIRED));
}

TEST_F(SessionsTest, SupersededSpool_EndsUnlessItsOwnerIsAliveOrCopiesHaveBatches) {
  options_.superseded_timeout = std::chrono::seconds(300);
  const ClientId gone = OpenSpool().value(), alive = OpenSpool().value();
  const ClientId copied = OpenSpool().value();
  ASSERT_TRUE(Inherit(copied, 7, false).ok());
  for (ClientId spool : {gone, alive, copied}) ASSERT_TRUE(Inherit(spool, 0, true).ok());
  ASSERT_TRUE(sessions_->KeepAlive(alive).ok());
  Run(v1::MetaOp());
  Restart();
  Pass(std::chrono::seconds(299));
  EXPECT_TRUE(sessions_->IsLive(gone));
  Pass(std::chrono::seconds(2));
  EXPECT_FALSE(sessions_->IsLive(gone));
  EXPECT_TRUE(sessions_->IsLive(alive));
  EXPECT_EQ(Inherit(copied, 0, true).value().copied_through(), 7u);
}

}  // namespace
}  // namespace appendfs
