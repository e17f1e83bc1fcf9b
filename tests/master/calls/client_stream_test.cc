// Tests client requests over a real connection on the loopback interface.

#include "master/calls/client_stream.h"

#include <gmock/gmock.h>

#include <future>
#include <thread>

#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "common/link/call_link.h"
#include "common/protocol.h"
#include "tests/common/link/fake_link.h"
#include "tests/common/link/link_server.h"
#include "tests/master/master_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

class Observer final : public CallObserver {
 public:
  Duration Now() const override { return SystemClock().Monotonic(); }
  void OnAnswered(v1::MasterCall::CallCase call, Duration began) override {
    if (began <= Now()) last = call;
  }
  std::atomic<v1::MasterCall::CallCase> last{v1::MasterCall::CALL_NOT_SET};
};

class InvalidationCounter final : public MasterInvalidations::Listener {
 public:
  void OnChanged(const v1::Changed& changed, AckCallback ack) override {
    inodes += changed.inodes_size();
    std::move(ack)();
  }
  void OnRefused() override {}
  void OnLateResponse() override {}
  void OnLost() override {}
  std::atomic<uint64_t> inodes = 0;
};

class ClientStreamTest : public MasterFixture {
 protected:
  ClientStreamTest() {
    link_->invalidations().Listen(&invalidated_);
    v1::MasterCall call;
    *call.mutable_open_session() = SessionRequest();
    absl::StatusOr<v1::MasterAnswer> answer = Call(std::move(call));
    EXPECT_TRUE(answer.ok()) << answer.status();
    client_ = answer->open_session().client_id();
  }
  ~ClientStreamTest() override {
    link_->Stop();
    opened_.log->Stop();  // its thread may still hold a connection of the server
    server_.reset();
  }

  absl::StatusOr<v1::MasterAnswer> Call(v1::MasterCall call, Duration timeout = seconds(30)) {
    absl::Notification answered;
    absl::StatusOr<v1::MasterAnswer> result;
    link_->Call(std::move(call), real_clock_.Monotonic() + timeout,
                [&](absl::StatusOr<MasterCallLink::Answer> answer) {
                  if (answer.ok())
                    result = std::move(answer->header);
                  else
                    result = answer.status();
                  answered.Notify();
                });
    answered.WaitForNotification();
    return result;
  }
  v1::MasterCall MakeFile(uint64_t sequence, const std::string& name) {
    v1::MasterCall call;
    *call.mutable_make_node() = MakeRequest(client_, sequence, name);
    return call;
  }
  v1::MasterCall OpenTailOfNewFile(uint32_t timeout_ms) {
    v1::MasterCall call = OpenTail(timeout_ms);
    call.mutable_open_tail()->set_inode(
        Call(MakeFile(1, "log"))->make_node().entry().attributes().inode());
    return call;
  }
  v1::MasterCall OpenTail(uint32_t timeout_ms) {
    v1::MasterCall call;
    call.set_patience_ms(timeout_ms);
    call.mutable_open_tail()->set_client_id(client_);
    return call;
  }

  const SystemClock real_clock_{};
  MasterCalls calls_{leader_context()};
  Observer observer_;
  InvalidationCounter invalidated_;
  InodeLeases leases_{real_clock_, ClientStream::kCacheLease, /*restarted=*/false};
  std::unique_ptr<LinkServer> server_ = std::make_unique<LinkServer>([this](const auto& link) {
    return std::make_shared<ClientStream>(link, calls_, leases_, observer_);
  });
  std::unique_ptr<Executor> timers_ = MakeThreadExecutor("timers");
  IoThreads threads_{"client"};
  std::shared_ptr<MasterCallLink> link_ = std::make_shared<MasterCallLink>(
      threads_, *timers_, real_clock_, server_->address(), std::string());
  uint64_t client_ = 0;
};

TEST_F(ClientStreamTest, MutationAndReads_GoThrough) {
  absl::StatusOr<v1::MasterAnswer> made = Call(MakeFile(1, "f"));
  ASSERT_TRUE(made.ok()) << made.status();
  const uint64_t inode = made->make_node().entry().attributes().inode();
  v1::MasterCall call;
  call.mutable_get_attributes()->set_client_id(client_);
  call.mutable_get_attributes()->set_inode(inode);
  EXPECT_EQ(Call(call)->entry().attributes().mode(), 0644u);
  call.mutable_lookup()->set_client_id(client_);
  call.mutable_lookup()->set_parent(1);
  call.mutable_lookup()->set_name("f");
  EXPECT_EQ(Call(call)->entry().attributes().inode(), inode);
  call.mutable_open()->set_client_id(client_);
  call.mutable_open()->set_inode(inode);
  EXPECT_EQ(Call(call)->plan().attributes().inode(), inode);
  EXPECT_EQ(observer_.last, v1::MasterCall::kOpen);
}

TEST_F(ClientStreamTest, LeasesOnRemovedFiles_End) {
  constexpr uint64_t kFiles = 300;
  for (uint64_t file = 0; file < kFiles; ++file) {
    v1::MasterCall make = MakeFile(2 * file + 1, "f"), remove;
    make.set_watch(true);
    ASSERT_TRUE(Call(make).ok());
    v1::UnlinkRequest& unlink = *remove.mutable_unlink();
    *unlink.mutable_mutation() = MakeRequest(client_, 2 * file + 2, "f").mutation();
    unlink.set_parent(1);
    unlink.set_name("f");
    ASSERT_TRUE(Call(remove).ok());
  }
  EXPECT_GT(invalidated_.inodes.load(), kFiles / 2);
}

TEST_F(ClientStreamTest, LookupThatOpens_RegistersTheFile) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  const uint64_t chunk = Allocate(inode);
  v1::MasterCall call;
  call.mutable_lookup()->set_client_id(client_);
  call.mutable_lookup()->set_parent(1);
  call.mutable_lookup()->set_name("f");
  EXPECT_FALSE(Call(call)->entry().has_opened());
  EXPECT_FALSE(files_.IsOpen(InodeId(inode)));
  call.mutable_lookup()->set_open(true);
  const v1::Entry entry = Call(call)->entry();
  ASSERT_EQ(entry.opened().chunks_size(), 1);
  EXPECT_EQ(entry.opened().chunks(0).handle(), chunk);
  EXPECT_TRUE(files_.IsOpen(InodeId(inode)));
}

TEST_F(ClientStreamTest, FileLookedUpToAppend_IsMadeWithItsFirstChunk) {
  v1::MasterCall call;
  call.mutable_lookup()->set_client_id(client_);
  call.mutable_lookup()->set_parent(1);
  call.mutable_lookup()->set_name("f");
  call.mutable_lookup()->set_open(true);
  EXPECT_TRUE(HasReason(Call(call).status(), v1::NO_ENTRY));
  v1::MasterCall make = MakeFile(1, "f");
  make.mutable_make_node()->set_open(true);
  make.mutable_make_node()->set_appends(true);
  auto made = std::async([&] { return Call(make); });
  v1::Chunk tail;
  tail.set_handle(17);
  chunks_.TakeTail()(tail);
  const v1::Entry entry = made.get()->make_node().entry();
  EXPECT_EQ(InodeId(entry.attributes().inode()), chunks_.prepared());
  EXPECT_EQ(entry.tail().handle(), 17u);
  ASSERT_EQ(entry.opened().chunks_size(), 1);
  EXPECT_EQ(entry.opened().chunks(0).handle(), 17u);
  EXPECT_TRUE(entry.opened().appendable());

  make.mutable_make_node()->set_name("g");  // not looked up first
  make.mutable_make_node()->mutable_mutation()->set_sequence(2);
  const absl::StatusOr<v1::MasterAnswer> other = Call(make);
  ASSERT_TRUE(other.ok()) << other.status();
  EXPECT_FALSE(other->make_node().entry().has_opened());
}

TEST_F(ClientStreamTest, TooManyExpectedNames_OnlyTheOldestAreEvicted) {
  v1::MasterCall call;
  call.mutable_lookup()->set_client_id(client_);
  call.mutable_lookup()->set_parent(1);
  call.mutable_lookup()->set_open(true);
  for (int i = 0; i <= 1000; ++i) {
    call.mutable_lookup()->set_name(StrCat("f", i));
    ASSERT_TRUE(HasReason(Call(call).status(), v1::NO_ENTRY));
  }
  v1::MasterCall make = MakeFile(1, "f999");
  make.mutable_make_node()->set_open(true);
  make.mutable_make_node()->set_appends(true);
  auto made = std::async([&] { return Call(make); });
  chunks_.TakeTail()(v1::Chunk());
  EXPECT_TRUE(made.get()->make_node().entry().has_opened());
}

TEST(ExpectedFilesTest, SeveralExpectedAtOnce_GetInodesOfTheirOwn) {
  InodePredictor files;
  EXPECT_EQ(files.Add(InodeId(5), seconds(100)), InodeId(5));
  EXPECT_EQ(files.Add(InodeId(5), seconds(100)), InodeId(6));
  EXPECT_EQ(files.Add(InodeId(9), seconds(100)), InodeId(9));
  EXPECT_EQ(files.Add(InodeId(9), seconds(102)), InodeId(9)) << "the last one was not made";
}

TEST_F(ClientStreamTest, LookupThatOpens_LeavesDirectoriesAlone) {
  v1::MasterCall call = MakeFile(1, "d");
  call.mutable_make_node()->set_type(v1::DIRECTORY);
  ASSERT_TRUE(Call(call).ok());
  call.mutable_lookup()->set_client_id(client_);
  call.mutable_lookup()->set_parent(1);
  call.mutable_lookup()->set_name("d");
  call.mutable_lookup()->set_open(true);
  const absl::StatusOr<v1::MasterAnswer> answer = Call(call);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_FALSE(answer->entry().has_opened());
}

// Otherwise the client would look the name up again and still find it.
TEST_F(ClientStreamTest, OpenDuringARemoval_IsAnsweredOnceTheRemovalIsVisible) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  v1::MetaOp unlink = UnlinkFileOp(client_, 2, "f");
  ASSERT_TRUE(files_.Prepare(unlink, *opened_.log->Snapshot()).ok());
  v1::MetaResult removed;  // applied, but not committed yet
  removed.mutable_unlink()->set_inode(inode);
  files_.Applied(unlink, removed);
  v1::MasterCall open;
  open.mutable_open()->set_client_id(client_);
  open.mutable_open()->set_inode(inode);
  EXPECT_TRUE(HasReason(Call(open).status(), v1::NO_ENTRY));
  EXPECT_TRUE(files_.Open(ClientId(client_), InodeId(inode)).ok())
      << "nothing is being removed any more";
}

TEST_F(ClientStreamTest, MutationSentAgain_GetsItsFirstAnswer) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  EXPECT_EQ(Call(MakeFile(1, "f"))->make_node().entry().attributes().inode(), inode);
  EXPECT_TRUE(HasReason(Call(MakeFile(2, "f")).status(), v1::ENTRY_EXISTS));
}

TEST_F(ClientStreamTest, Refusal_CarriesReasonAndMessage) {
  absl::Status status = Call(MakeFile(1, "a/b")).status();
  EXPECT_TRUE(HasReason(status, v1::INVALID));
  EXPECT_THAT(std::string(status.message()), HasSubstr("a/b"));
  v1::MasterCall call;
  *call.mutable_open_session() = SessionRequest();
  call.mutable_open_session()->mutable_version()->set_lowest(kCurrentProtocol + 1);
  call.mutable_open_session()->mutable_version()->set_current(kCurrentProtocol + 2);
  EXPECT_TRUE(HasReason(Call(call).status(), v1::VERSION_MISMATCH));
}

TEST_F(ClientStreamTest, RefusalOfANameThatIsNotUtf8_CanBeRead) {
  v1::MasterCall call;
  call.mutable_lookup()->set_client_id(client_);
  call.mutable_lookup()->set_parent(1);
  call.mutable_lookup()->set_name("\xff\xfe");
  EXPECT_TRUE(HasReason(Call(call).status(), v1::NO_ENTRY));
}

TEST_F(ClientStreamTest, UnknownCall_IsRefusedWithoutClosingTheConnection) {
  EXPECT_TRUE(HasReason(Call(v1::MasterCall()).status(), v1::INVALID));
  EXPECT_TRUE(Call(MakeFile(1, "f")).ok());
}

TEST_F(ClientStreamTest, OpenTail_CallerTimesOut_ConnectionStaysUsable) {
  EXPECT_TRUE(HasReason(Call(OpenTailOfNewFile(100), milliseconds(100)).status(), v1::TIMED_OUT));
  chunks_.TakeTail()(v1::Chunk());  // too late, and harmless
  EXPECT_TRUE(Call(MakeFile(2, "f")).ok());
}

TEST_F(ClientStreamTest, OpenTail_DoesNotHoldUpOtherCalls) {
  absl::Notification answered;
  absl::StatusOr<uint64_t> handle;
  link_->Call(OpenTailOfNewFile(60'000), real_clock_.Monotonic() + seconds(60),
              [&](absl::StatusOr<MasterCallLink::Answer> answer) {
                if (answer.ok()) handle = answer->header.open_tail().tail().handle();
                answered.Notify();
              });
  EXPECT_TRUE(Call(MakeFile(2, "f")).ok());
  EXPECT_FALSE(answered.HasBeenNotified());
  v1::Chunk tail;
  tail.set_handle(17);
  chunks_.TakeTail()(tail);
  answered.WaitForNotification();
  EXPECT_EQ(*handle, 17u);
}

TEST_F(ClientStreamTest, DisconnectedClient_LateResponseIsDropped) {
  link_->Call(OpenTailOfNewFile(60'000), real_clock_.Monotonic() + seconds(60), [](const auto&) {});
  ChunkManager::TailDone done = chunks_.TakeTail();
  link_->Stop();
  std::move(done)(v1::Chunk());
}

// Records the invalidations that a connection receives, in order.
class InvalidationRecorder final : public MasterInvalidations::Listener {
 public:
  void OnChanged(const v1::Changed& changed, AckCallback ack) override {
    {
      absl::MutexLock lock(&mutex_);
      for (uint64_t inode : changed.inodes()) changed_.push_back(inode);
    }
    std::move(ack)();
  }
  void OnRefused() override {}
  void OnLateResponse() override {}
  void OnLost() override {}
  std::vector<uint64_t> changed() {
    absl::MutexLock lock(&mutex_);
    return changed_;
  }

 private:
  absl::Mutex mutex_;
  std::vector<uint64_t> changed_ ABSL_GUARDED_BY(mutex_);
};

class WatchedStreamTest : public ClientStreamTest {
 protected:
  WatchedStreamTest() { other_->invalidations().Listen(&recorder_); }
  ~WatchedStreamTest() override { other_->Stop(); }

  v1::MasterAnswer CallWithLease(v1::MasterCall call) {
    call.set_watch(true);
    absl::Notification answered;
    v1::MasterAnswer result;
    other_->Call(std::move(call), real_clock_.Monotonic() + seconds(30),
                 [&](absl::StatusOr<MasterCallLink::Answer> answer) {
                   if (answer.ok()) result = std::move(answer->header);
                   answered.Notify();
                 });
    answered.WaitForNotification();
    return result;
  }
  v1::MasterCall LookUp(const std::string& name) {
    v1::MasterCall call;
    call.mutable_lookup()->set_client_id(client_);
    call.mutable_lookup()->set_parent(1);
    call.mutable_lookup()->set_name(name);
    return call;
  }
  v1::MasterCall Remove(uint64_t sequence, const std::string& name) {
    v1::MasterCall call;
    call.mutable_unlink()->mutable_mutation()->set_client_id(client_);
    call.mutable_unlink()->mutable_mutation()->set_sequence(sequence);
    call.mutable_unlink()->set_parent(1);
    call.mutable_unlink()->set_name(name);
    return call;
  }

  InvalidationRecorder recorder_;
  std::shared_ptr<MasterCallLink> other_ = std::make_shared<MasterCallLink>(
      threads_, *timers_, real_clock_, server_->address(), std::string());
};

TEST_F(WatchedStreamTest, Mutation_InvalidatesCachesBeforeItIsAnswered) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  EXPECT_GT(CallWithLease(LookUp("f")).watched_ms(), 0u);
  ASSERT_TRUE(Call(Remove(2, "f")).ok());
  EXPECT_THAT(recorder_.changed(), ::testing::UnorderedElementsAre(1, inode));
}

TEST_F(WatchedStreamTest, NameThatIsNotThere_IsWatchedToo) {
  CallWithLease(LookUp("f"));  // fails, and leases the negative entry
  ASSERT_TRUE(Call(MakeFile(1, "f")).ok());
  EXPECT_THAT(recorder_.changed(), ::testing::ElementsAre(1));
}

TEST_F(WatchedStreamTest, OwnMutation_IsNotInvalidated) {
  CallWithLease(LookUp("f"));  // fails, and leases the negative entry
  EXPECT_TRUE(CallWithLease(MakeFile(1, "f")).make_node().created());
  EXPECT_THAT(recorder_.changed(), ::testing::IsEmpty());
}

TEST_F(WatchedStreamTest, OpenTail_InvalidatesTheAppenderToo) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  EXPECT_GT(CallWithLease(LookUp("f")).watched_ms(), 0u);
  v1::MasterCall open = OpenTail(60'000);
  open.mutable_open_tail()->set_inode(inode);
  std::thread opener([&] { EXPECT_TRUE(CallWithLease(open).has_open_tail()); });
  chunks_.TakeTail()(v1::Chunk());
  opener.join();
  EXPECT_THAT(recorder_.changed(), ::testing::ElementsAre(inode));
}

TEST_F(WatchedStreamTest, BatchesOfASealedFile_AreAcknowledgedAfterAnInvalidation) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  EXPECT_GT(CallWithLease(LookUp("f")).watched_ms(), 0u);
  v1::MasterCall open = OpenTail(60'000);
  open.mutable_open_tail()->set_inode(inode);
  open.mutable_open_tail()->set_asks_accepted(true);
  std::thread opener([&] { EXPECT_TRUE(CallWithLease(open).open_tail().has_accepted()); });
  chunks_.TakeTail()(MakeError(v1::NOT_PERMITTED, "the file is sealed"));
  opener.join();
  EXPECT_THAT(recorder_.changed(), ::testing::ElementsAre(inode));
}

TEST_F(WatchedStreamTest, AnnouncedTail_IsNotInvalidatedAgain) {
  const uint64_t inode = Call(MakeFile(1, "f"))->make_node().entry().attributes().inode();
  v1::MasterCall open = OpenTail(60'000);
  open.mutable_open_tail()->set_inode(inode);
  v1::Chunk tail;
  tail.set_handle(17);
  tail.set_epoch(1);
  for (int i = 0; i < 3; ++i) {
    EXPECT_GT(CallWithLease(LookUp("f")).watched_ms(), 0u);
    std::thread opener([&] { EXPECT_TRUE(Call(open).ok()); });
    chunks_.TakeTail()(tail);
    opener.join();
    EXPECT_THAT(recorder_.changed(), ::testing::ElementsAre(inode));
  }
  tail.set_epoch(2);
  std::thread opener([&] { EXPECT_TRUE(Call(open).ok()); });
  chunks_.TakeTail()(tail);
  opener.join();
  EXPECT_THAT(recorder_.changed(), ::testing::ElementsAre(inode, inode));
}

TEST_F(ClientStreamTest, ChangeForAnotherIncarnation_DoesNothing) {
  v1::MasterCall make = MakeFile(1, "f");
  make.set_incarnation(opened_.incarnation + 1);
  EXPECT_TRUE(HasReason(Call(make).status(), v1::NOT_LEADER));
  EXPECT_EQ(link_->incarnation(), opened_.incarnation);
  make.set_incarnation(link_->incarnation());
  EXPECT_TRUE(Call(make)->make_node().created());
}

TEST_F(WatchedStreamTest, CacheLease_EndsWithTheLeaderLease) {
  ASSERT_TRUE(Call(MakeFile(1, "f")).ok());
  EXPECT_GT(CallWithLease(LookUp("f")).watched_ms(), 200u);
  lease_.leads_for = milliseconds(70);
  EXPECT_EQ(CallWithLease(LookUp("f")).watched_ms(), 70u);
}

}  // namespace
}  // namespace appendfs
