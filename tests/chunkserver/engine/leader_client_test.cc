#include "chunkserver/engine/leader_client.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "chunkserver/engine/command_handler.h"
#include "chunkserver/engine/event_queue.h"
#include "chunkserver/engine/heartbeat.h"
#include "chunkserver/engine/replica_reconciler.h"
#include "common/protocol.h"
#include "common/wait.h"
#include "tests/chunkserver/engine/test_cluster.h"

namespace appendfs {
namespace {

constexpr ServerId kSelf{1};

// In-memory masters, by address. Any of them may claim to be the leader.
struct FakeMasters {
  struct State {
    bool leads = false;
    bool hangs = false;  // calls block until they are cancelled
    uint64_t incarnation = 0;
    uint64_t generation = 0;
    std::vector<std::string> list;  // the list of masters in its responses
    int calls = 0;
    bool registered = false;
    int beats = 0;
    std::vector<uint64_t> reported;
    std::function<void()> on_report;
  };
  // Waits until `condition`, which is evaluated under the lock, is true.
  bool Wait(std::function<bool()> condition) {
    absl::MutexLock lock(&mutex);
    return mutex.AwaitWithTimeout(absl::Condition(&condition), absl::Seconds(10));
  }
  State Of(const std::string& address) {
    absl::MutexLock lock(&mutex);
    return at[address];
  }
  void Set(const std::string& address, const std::function<void(State&)>& change) {
    absl::MutexLock lock(&mutex);
    change(at[address]);
  }

  absl::Mutex mutex;
  std::map<std::string, State> at;
};

class FakeRegistryClient final : public RegistryClient {
 public:
  FakeRegistryClient(FakeMasters& masters, std::string address)
      : masters_(masters), address_(std::move(address)) {}

  absl::StatusOr<v1::RegisterResponse> Register(const v1::RegisterRequest&) override {
    absl::MutexLock lock(&masters_.mutex);
    APPENDFS_RETURN_IF_ERROR(StartCall());
    FakeMasters::State& master = masters_.at[address_];
    master.registered = true;
    v1::RegisterResponse response;
    *response.mutable_version() = OurProtocol();
    response.set_cluster_uuid("c");
    response.set_server_id(kSelf.value());
    response.set_incarnation(master.incarnation);
    response.set_generation(master.generation);
    response.set_registration(1);
    response.set_heartbeat_interval_ms(5);
    response.mutable_masters()->Add(master.list.begin(), master.list.end());
    return response;
  }
  absl::Status ReportChunks(const v1::ReportChunksRequest& request) override {
    std::function<void()> then;
    {
      absl::MutexLock lock(&masters_.mutex);
      APPENDFS_RETURN_IF_ERROR(StartCall());
      FakeMasters::State& master = masters_.at[address_];
      for (const auto& replica : request.replicas()) master.reported.push_back(replica.handle());
      then = master.on_report;
    }
    if (then) then();
    return absl::OkStatus();
  }
  absl::StatusOr<v1::HeartbeatResponse> Heartbeat(const v1::HeartbeatRequest&) override {
    absl::MutexLock lock(&masters_.mutex);
    APPENDFS_RETURN_IF_ERROR(StartCall());
    v1::HeartbeatResponse response;
    response.set_register_again(!masters_.at[address_].registered);
    ++masters_.at[address_].beats;
    return response;
  }
  void Cancel() override {
    absl::MutexLock lock(&masters_.mutex);
    cancelled_ = true;
  }

 private:
  absl::Status StartCall() ABSL_EXCLUSIVE_LOCKS_REQUIRED(masters_.mutex) {
    ++masters_.at[address_].calls;
    auto over = [this] { return cancelled_ || !masters_.at[address_].hangs; };
    masters_.mutex.Await(absl::Condition(&over));
    if (cancelled_) return MakeError(v1::SHUTTING_DOWN, address_);
    if (!masters_.at[address_].leads) return MakeError(v1::NOT_LEADER, address_);
    return absl::OkStatus();
  }

  FakeMasters& masters_;
  const std::string address_;
  bool cancelled_ = false;
};

// A chunkserver that is configured with the masters a, b and c.
class LeaderClientTest : public ::testing::Test {
 protected:
  LeaderClientTest() {
    cluster_.CreateEverywhere();
    cluster_.store(1).CompleteInBackground();
    handler_.SetNewLeaderCallback([this](const v1::GreetRequest& announcement) {
      master_.Follow(announcement.master(),
                     {announcement.masters().begin(), announcement.masters().end()});
      events_.Wake();
    });
  }
  ~LeaderClientTest() override { heartbeat_.Stop(); }

  void Lead(const std::string& address, uint64_t incarnation) {
    masters_.Set(address, [&](auto& master) {
      master.leads = true;
      master.incarnation = incarnation;
    });
  }
  bool IsRegisteredAt(uint64_t incarnation) {
    return masters_.Wait([&] { return membership_.self().incarnation == incarnation; });
  }
  template <class Request>
  Request From(uint64_t incarnation, Request request = {}) {
    request.mutable_origin()->set_cluster_uuid("c");
    request.mutable_origin()->set_server_id(kSelf.value());
    request.mutable_origin()->set_incarnation(incarnation);
    if constexpr (!std::is_same_v<Request, v1::GreetRequest>)
      request.mutable_origin()->set_registration(1);
    return request;
  }
  absl::Status Announce(const std::string& address, uint64_t incarnation) {
    v1::GreetRequest request = From<v1::GreetRequest>(incarnation);
    request.set_master(address);
    v1::GreetResponse response;
    return handler_.HandleLeaderAnnouncement(request, response);
  }
  absl::Status Delete(uint64_t incarnation, uint64_t handle) {
    v1::DeleteChunksRequest request = From<v1::DeleteChunksRequest>(incarnation);
    request.add_handles(handle);
    v1::DeleteChunksResponse response;
    return handler_.DeleteChunks(request, response);
  }

  TestCluster cluster_;
  SystemClock clock_;
  FakeMasters masters_;
  Membership membership_{"", ServerId()};
  EventQueue events_;
  LeaderClient master_{{"a", "b", "c"}, [this](const std::string& address, Duration) {
                         return std::make_unique<FakeRegistryClient>(masters_, address);
                       }};
  class FakeUnreachableFetcher final : public ChunkFetcher {
    absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle, Epoch, uint64_t,
                                       uint32_t) override {
      return MakeError(v1::UNREACHABLE, address);
    }
  } fetcher_;
  ReplicaReconciler reconciler_{cluster_.engine(1), cluster_.store(1), fetcher_};
  CommandHandler handler_{cluster_.engine(1), cluster_.store(1), reconciler_, membership_};
  Heartbeat heartbeat_{cluster_.engine(1),
                       cluster_.store(1),
                       membership_,
                       events_,
                       master_,
                       clock_,
                       "here:1",
                       [](const absl::Status& why) { FAIL() << why; }};
};

TEST_F(LeaderClientTest, Start_FollowersFirst_RegistersWithTheLeader) {
  Lead("c", 5);
  heartbeat_.Start();
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["c"].beats > 0; }));
  EXPECT_EQ(masters_.Of("a").calls, 1);
  EXPECT_EQ(masters_.Of("b").calls, 1);
}

TEST_F(LeaderClientTest, Failover_NewLeaderIsFoundWithoutAnAnnouncement) {
  Lead("a", 5);
  heartbeat_.Start();
  ASSERT_TRUE(IsRegisteredAt(5));
  masters_.Set("a", [](auto& master) { master.leads = false; });
  Lead("b", 6);
  EXPECT_TRUE(IsRegisteredAt(6));
}

TEST_F(LeaderClientTest, Announcement_WhileTheOldLeaderHangs_RegistersImmediately) {
  Lead("a", 5);
  heartbeat_.Start();
  ASSERT_TRUE(IsRegisteredAt(5));
  masters_.Set("a", [](auto& master) { master.hangs = true; });
  const int before = masters_.Of("a").calls;
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["a"].calls > before; }));
  Lead("d", 6);  // a master that the server does not know
  ASSERT_TRUE(Announce("d", 6).ok());
  ASSERT_TRUE(IsRegisteredAt(6));
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["d"].reported.size() == 1; }));
}

TEST_F(LeaderClientTest, RepeatedAnnouncement_WhileCallingAnotherMaster_SwitchesBack) {
  ASSERT_TRUE(membership_.Registered({"c", kSelf, 5, 1}).ok());
  masters_.Set("b", [](auto& master) { master.hangs = true; });
  heartbeat_.Start();
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["b"].calls == 1; }));
  ASSERT_TRUE(Announce("d", 6).ok());  // d does not serve requests yet
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["b"].calls == 2; }));
  Lead("d", 6);
  ASSERT_TRUE(Announce("d", 6).ok());
  ASSERT_TRUE(IsRegisteredAt(6));
}

TEST_F(LeaderClientTest, OldMaster_WakesUpAndCommands_IsRefused) {
  Lead("a", 5);
  heartbeat_.Start();
  ASSERT_TRUE(IsRegisteredAt(5));
  masters_.Set("b", [](auto& master) { master.hangs = true; });  // b announces itself but is slow
  Lead("b", 6);
  ASSERT_TRUE(Announce("b", 6).ok());
  EXPECT_EQ(ReasonOf(Announce("a", 5)), v1::STALE_COMMAND);
  EXPECT_EQ(ReasonOf(Delete(5, TestCluster::kHandle.value())), v1::STALE_COMMAND);
  // The new leader may delete replicas only after this server has registered with it.
  EXPECT_EQ(ReasonOf(Delete(6, TestCluster::kHandle.value())), v1::NOT_READY);
  masters_.Set("b", [](auto& master) { master.hangs = false; });
  ASSERT_TRUE(IsRegisteredAt(6));
  EXPECT_TRUE(Delete(6, TestCluster::kHandle.value()).ok());
}

TEST_F(LeaderClientTest, TwoClaimToLead_TheNewerOneWins) {
  Lead("a", 5);
  Lead("c", 6);
  ASSERT_TRUE(membership_.Registered({"c", kSelf, 5, 1}).ok());
  ASSERT_TRUE(Announce("d", 6).ok());  // announced under an address that does not work here
  heartbeat_.Start();
  ASSERT_TRUE(IsRegisteredAt(6));
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["c"].beats > 0; }));
  EXPECT_EQ(masters_.Of("a").calls, 1);
  EXPECT_TRUE(masters_.Of("a").reported.empty());
}

TEST_F(LeaderClientTest, ListOfTheLeader_IsTriedFirst) {
  Lead("a", 5);
  masters_.Set("a", [](auto& master) { master.list = {"a", "x", "y"}; });
  heartbeat_.Start();
  ASSERT_TRUE(IsRegisteredAt(5));
  Lead("y", 6);
  masters_.Set("a", [](auto& master) { master.leads = false; });
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["y"].beats > 0; }));
  EXPECT_EQ(masters_.Of("x").calls, 1);
  EXPECT_EQ(masters_.Of("b").calls, 0);
}

TEST_F(LeaderClientTest, Report_LeavesOutWhatItHasAgreedToDelete) {
  ASSERT_TRUE(membership_.Registered({"c", kSelf, 5, 1}).ok());
  const uint64_t handle = TestCluster::kHandle.value();
  const v1::DeleteChunksRequest command = From<v1::DeleteChunksRequest>(5);
  ASSERT_TRUE(membership_.AgreeToDelete(command.origin(), {&handle, 1}).ok());
  Lead("a", 6);
  heartbeat_.Start();
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["a"].beats > 0; }));
  EXPECT_TRUE(masters_.Of("a").reported.empty());
}

TEST_F(LeaderClientTest, Report_OfManyChunks_DoesNotDelayHeartbeats) {
  for (uint64_t handle = 100; handle < 3'100; ++handle) {
    CreateCommand command;
    command.replica = {{ChunkHandle(handle), InodeId(1), 0, 1000}, Epoch(1)};
    command.members = {{kSelf, ""}, {ServerId(2), ""}};
    command.primary = ServerId(2);
    Latch done;
    cluster_.engine(1).commands().Create(std::move(command), [&](const absl::Status& status) {
      EXPECT_TRUE(status.ok()) << status;
      done.Count();
    });
    done.Wait();
  }
  Lead("a", 5);
  int beats_before_the_end = 0;
  masters_.Set("a", [&](auto& master) {
    master.on_report = [&] {
      events_.Post({ChunkEvent::Kind::kChunkFull, TestCluster::kHandle, Epoch(1), ServerId()});
      beats_before_the_end = masters_.Of("a").beats;
    };
  });
  heartbeat_.Start();
  ASSERT_TRUE(masters_.Wait([&] { return masters_.at["a"].reported.size() == 3'001; }));
  heartbeat_.Stop();
  EXPECT_GE(beats_before_the_end, 3);
}

TEST(LeaderClientTimeoutsTest, SlowMaster_GetsLongerTimeouts_AndALostOneDoesNot) {
  // Fails with `error` if that is set, and otherwise completes its handshake in five seconds.
  struct SlowClient final : RegistryClient {
    absl::StatusOr<v1::RegisterResponse> Register(const v1::RegisterRequest&) override {
      APPENDFS_RETURN_IF_ERROR(error);
      if (timeout >= std::chrono::seconds(5)) return v1::RegisterResponse();
      return WithDetail(v1::Error::HANDSHAKE_TIMEOUT, MakeError(v1::UNREACHABLE, "slow"));
    }
    absl::Status ReportChunks(const v1::ReportChunksRequest&) override { return error; }
    absl::StatusOr<v1::HeartbeatResponse> Heartbeat(const v1::HeartbeatRequest&) override {
      return v1::HeartbeatResponse();
    }
    void Cancel() override {}
    Duration timeout{};
    absl::Status error;
  };
  std::map<std::string, std::vector<int64_t>> timeouts_ms;
  LeaderClient client({"lost", "slow"}, [&](const std::string& address, Duration timeout) {
    timeouts_ms[address].push_back(timeout / std::chrono::milliseconds(1));
    auto made = std::make_unique<SlowClient>();
    made->timeout = timeout;
    if (address == "lost") made->error = MakeError(v1::UNREACHABLE, "no connection");
    return made;
  });
  for (int attempt = 0; attempt < 20 && !client.Register({}).ok(); ++attempt)
    client.TryNextMaster();
  EXPECT_EQ(timeouts_ms["slow"], (std::vector<int64_t>{700, 1400, 2800, 5600}));
  EXPECT_EQ(timeouts_ms["lost"], (std::vector<int64_t>{700, 700, 700, 700}));
}

}  // namespace
}  // namespace appendfs
