// Tests how the master reaches chunkservers when their host names resolve slowly or have changed.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/synchronization/blocking_counter.h"
#include "absl/synchronization/notification.h"
#include "common/link/server_stream.h"
#include "common/rpc/server.h"
#include "common/str_cat.h"
#include "master/chunks/cluster/server_client.h"
#include "proto/presence.grpc.pb.h"
#include "tests/common/fake_dns.h"
#include "tests/common/link/link_server.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

class FakePresence final : public v1::Presence::CallbackService {
  grpc::ServerUnaryReactor* Ask(grpc::CallbackServerContext* context, const v1::PresenceRequest*,
                                v1::PresenceResponse*) override {
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    reactor->Finish(grpc::Status::OK);
    return reactor;
  }
};

class ServerClientTest : public testing::Test {
 protected:
  std::string At(const std::string& name) const { return StrCat(name, ":", server_->port()); }
  absl::Status Probe(const std::string& address) {
    absl::Notification answered;
    absl::Status status;
    client_->Call(address, v1::PresenceRequest(), seconds(20), [&](const auto& answer) {
      status = answer.status();
      answered.Notify();
    });
    answered.WaitForNotification();
    return status;
  }

  FakePresence service_;
  std::unique_ptr<RpcServer> server_ = *RpcServer::Start("127.0.0.1:0", {&service_});
  std::unique_ptr<ServerRpcClient> client_ = MakeGrpcServerClient();
};

TEST_F(ServerClientTest, HangingDnsLookups_DoNotBlockOtherServers) {
  constexpr int kHanging = 20;  // more than gRPC resolves concurrently
  auto released = std::make_shared<absl::Notification>();
  std::atomic<int> ended = 0;
  absl::BlockingCounter all(kHanging);
  for (int i = 0; i < kHanging; ++i) {
    const std::string name = StrCat("hangs", i, ".test");
    FakeDns::Set(name, {"127.0.0.1", [released] { released->WaitForNotification(); }});
    client_->Call(At(name), v1::PresenceRequest(), seconds(3), [&, name](const auto& answer) {
      EXPECT_TRUE(HasReason(answer.status(), v1::UNREACHABLE)) << answer.status();
      EXPECT_THAT(std::string(answer.status().message()), HasSubstr(name));
      ++ended;
      all.DecrementCount();
    });
  }
  FakeDns::Set("quick.test", {"127.0.0.1", nullptr});
  for (const char* other : {"quick.test", "127.0.0.1"}) EXPECT_TRUE(Probe(At(other)).ok()) << other;
  EXPECT_EQ(ended, 0) << "the others were waited for";
  all.Wait();
  released->Notify();
}

TEST_F(ServerClientTest, ServerThatMoved_IsFoundWhenItRegisters) {
  FakeDns::Set("moves.test", {"127.0.0.9", nullptr});
  EXPECT_TRUE(HasReason(Probe(At("moves.test")), v1::UNREACHABLE));
  FakeDns::Set("moves.test", {"127.0.0.1", nullptr});
  client_->Reconnect(At("moves.test"));
  EXPECT_TRUE(Probe(At("moves.test")).ok());
}

TEST_F(ServerClientTest, Destroyed_CancelsPendingLookups) {
  auto released = std::make_shared<absl::Notification>();
  FakeDns::Set("hangs.test", {"127.0.0.1", [released] { released->WaitForNotification(); }});
  bool answered = false;
  client_->Call(At("hangs.test"), v1::PresenceRequest(), seconds(600), [&](const auto& answer) {
    EXPECT_FALSE(answer.ok());
    answered = true;
  });
  client_ = nullptr;
  EXPECT_TRUE(answered);
  released->Notify();
}

// The master stops its gRPC server before this client, so a call can hold the last channel.
TEST_F(ServerClientTest, CallbackReleasesTheLastChannel_DoesNotCrash) {
  const std::string address = At("127.0.0.1");
  server_ = nullptr;
  absl::Notification started, answered;
  client_->Call(address, v1::PresenceRequest(), seconds(20), [&](const auto& answer) {
    started.WaitForNotification();
    EXPECT_FALSE(answer.ok());
    client_->Reconnect(address);
    answered.Notify();
  });
  started.Notify();
  answered.WaitForNotification();
  client_ = nullptr;
}

// The server side of a command link. It responds only if `answers` is true. With `ends`, the first
// command ends the link, as the server's exit would.
class FakeCommandStream final : public ServerStream<v1::CommandAnswer> {
 public:
  FakeCommandStream(std::shared_ptr<FrameLink> link, bool answers, bool ends = false)
      : ServerStream(std::move(link)), answers_(answers), ends_(ends) {}

 private:
  absl::Status OnHello(const FrameParser::Frame&) override { return absl::OkStatus(); }
  absl::Status OnMessage(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::CommandCall>(frame));
    if (ends_) return MakeError(v1::SHUTTING_DOWN, "the server exits");
    if (!answers_) return absl::OkStatus();
    replies().AddSeparate([&](auto& parcel) {
      parcel.header.set_id(call.id());
      for (int i = 0; i < call.create_chunks().items_size(); ++i)
        parcel.header.mutable_create_chunks()->add_items();
    });
    return absl::OkStatus();
  }
  void OnEnded() override {}

  const bool answers_, ends_;
};

class CommandsTest : public testing::Test {
 protected:
  // Sends a create command, and returns the number of items in the response.
  absl::StatusOr<int> Create(const std::string& address, Duration timeout = seconds(20)) {
    absl::Notification answered;
    absl::StatusOr<int> items;
    v1::CreateChunksRequest request;
    request.mutable_origin()->set_cluster_uuid("ours");
    request.add_items();
    client_->Call(address, request, timeout, [&](const auto& answer) {
      if (answer.ok())
        items = answer->items_size();
      else
        items = answer.status();
      answered.Notify();
    });
    answered.WaitForNotification();
    return items;
  }

  std::unique_ptr<ServerClient> client_ = MakeServerClient();
};

TEST_F(CommandsTest, Commands_AreSentOverALink) {
  LinkServer server(
      [](const auto& link) { return std::make_shared<FakeCommandStream>(link, true); });
  for (int i = 0; i < 2; ++i) {
    const absl::StatusOr<int> items = Create(server.address());
    ASSERT_TRUE(items.ok()) << items.status();
    EXPECT_EQ(*items, 1);
  }
}

TEST_F(CommandsTest, ServerThatRegistersAgain_IsResolvedAgain) {
  std::atomic<bool> has_restarted = false;
  LinkServer server([&](const auto& link) {
    return std::make_shared<FakeCommandStream>(link, true, /*ends=*/!has_restarted);
  });
  const std::string numeric = server.address();
  const std::string address = "replaced.test" + numeric.substr(numeric.rfind(':'));
  auto lookups = std::make_shared<std::atomic<int>>(0);
  FakeDns::Set("replaced.test", {"127.0.0.1", [lookups] { ++*lookups; }});
  ASSERT_FALSE(Create(address).ok());

  has_restarted = true;
  client_->Reconnect(address);
  ASSERT_TRUE(Create(address).ok());
  EXPECT_EQ(*lookups, 2);
}

TEST_F(CommandsTest, UnresponsiveServer_TimesOut_AndDestructionCancelsCalls) {
  LinkServer server(
      [](const auto& link) { return std::make_shared<FakeCommandStream>(link, false); });
  EXPECT_EQ(ReasonOf(Create(server.address(), std::chrono::milliseconds(50)).status()),
            v1::TIMED_OUT);
  bool answered = false;
  client_->Call(server.address(), v1::FenceRequest(), seconds(600), [&](const auto& answer) {
    EXPECT_EQ(ReasonOf(answer.status()), v1::UNREACHABLE);
    answered = true;
  });
  client_ = nullptr;
  EXPECT_TRUE(answered);
}

}  // namespace
}  // namespace appendfs
