#include <gmock/gmock.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "common/os/listen_sockets.h"
#include "common/rpc/acceptor.h"
#include "common/rpc/channel.h"
#include "common/rpc/peer.h"
#include "common/rpc/reconnecting_channel.h"
#include "common/rpc/server.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/admin.grpc.pb.h"
#include "proto/fleet.grpc.pb.h"
#include "tests/common/security/fake_audit.h"
#include "tests/common/security/test_cluster.h"

namespace appendfs {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr absl::Duration kTlsRpcTimeout = absl::Seconds(20);

// GetStatus returns the caller as the service sees it. GetFile blocks until the call is cancelled.
class FakeAdmin final : public v1::Admin::CallbackService {
 public:
  absl::Notification came, go;

 private:
  grpc::ServerUnaryReactor* GetStatus(grpc::CallbackServerContext* context,
                                      const v1::GetStatusRequest*,
                                      v1::GetStatusResponse* response) override {
    const std::optional<Subject> subject = SubjectOf(*context);
    response->set_cluster_uuid(CallerOf(*context));
    response->set_incarnation(subject ? subject->number : 0);
    auto* reactor = context->DefaultReactor();
    reactor->Finish(grpc::Status::OK);
    return reactor;
  }
  grpc::ServerUnaryReactor* GetFile(grpc::CallbackServerContext*, const v1::GetFileRequest*,
                                    v1::GetFileResponse*) override {
    struct Waits final : grpc::ServerUnaryReactor {
      void OnCancel() override { Finish(grpc::Status::CANCELLED); }
      void OnDone() override { delete this; }
    };
    came.Notify();
    return new Waits;
  }
};

class FakeFleet final : public v1::Fleet::CallbackService {
  grpc::ServerUnaryReactor* ForgetServer(grpc::CallbackServerContext* context,
                                         const v1::ForgetServerRequest*,
                                         v1::ForgetServerResponse*) override {
    auto* reactor = context->DefaultReactor();
    reactor->Finish(ToGrpc(MakeError(v1::NO_ENTRY, "there is no server 7")));
    return reactor;
  }
};

// A listening address that passes all its connections to an RpcServer as one TransportKind.
class TestListener {
 public:
  TestListener(RpcServer& server, RpcServer::TransportKind transport,
               const std::string& listen = "127.0.0.1:0")
      : TestListener(server, transport, ListenOn(listen).value()) {}
  std::string address() const { return StrCat("127.0.0.1:", port_); }

 private:
  TestListener(RpcServer& server, RpcServer::TransportKind transport, ListenSockets listening)
      : port_(listening.port), acceptor_(std::move(listening), [&server, transport](int accepted) {
          server.Adopt(accepted, transport);
        }) {}
  const int port_;
  Acceptor acceptor_;
};

class ClosedRpcTest : public testing::Test {
 protected:
  explicit ClosedRpcTest(std::shared_ptr<Credentials> credentials = nullptr)
      : credentials_(credentials ? credentials : cluster_.CredentialsOf(v1::ROLE_MASTER, "m1")) {}

  void RefuseOpen(std::vector<uint64_t> ended = {}) {
    v1::SecurityState state = credentials_->state();
    state.set_number(state.number() + 1);
    state.set_refuses_open(true);
    state.mutable_ended()->Add(ended.begin(), ended.end());
    credentials_->UpdateState(state);
  }

  static absl::StatusOr<v1::GetStatusResponse> CallGetStatus(
      const std::shared_ptr<grpc::Channel>& channel) {
    const auto stub = v1::Admin::NewStub(channel);
    grpc::ClientContext context;
    SetDeadline(context, std::chrono::seconds(20));
    v1::GetStatusResponse response;
    const grpc::Status status = stub->GetStatus(&context, {}, &response);
    if (!status.ok()) return FromGrpc(status, "m1");
    return response;
  }
  // Returns the server's description of the caller, or the error message.
  static std::string CallerSeenBy(const std::shared_ptr<grpc::Channel>& channel) {
    const auto answer = CallGetStatus(channel);
    return answer.ok() ? answer->cluster_uuid() : std::string(answer.status().message());
  }

  TestCluster cluster_;
  const std::shared_ptr<Credentials> credentials_;
  FakeAdmin admin_;
  FakeFleet fleet_;
  FakeAudit audit_;
  const std::unique_ptr<RpcServer> server_ =
      RpcServer::StartPortless({&admin_, &fleet_}, nullptr, nullptr, credentials_, &audit_).value();
  const TestListener closed_{*server_, RpcServer::TransportKind::kTls};
  const TestListener open_{*server_, RpcServer::TransportKind::kPlaintext};
};

TEST_F(ClosedRpcTest, Operator_IsKnownByNameAndNumber) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  const auto answer = CallGetStatus(MakeChannel(closed_.address(), anna));
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_THAT(answer->cluster_uuid(), StartsWith("operator anna at 127.0.0.1:"));
  EXPECT_EQ(answer->incarnation(), anna->identity()->subject().number);
}

TEST_F(ClosedRpcTest, ResolvedAddress_UsesTls) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  EXPECT_THAT(CallerSeenBy(MakeChannel("m1.test:9400", {closed_.address()}, anna)),
              StartsWith("operator anna at "));
}

TEST_F(ClosedRpcTest, UnauthorizedRole_ErrorNamesTheRequiredRoles) {
  const auto web = cluster_.CredentialsOf(v1::ROLE_MOUNT, "web7");
  const auto answer = CallGetStatus(MakeChannel(closed_.address(), web));
  EXPECT_TRUE(HasReason(answer.status(), v1::ACCESS_DENIED)) << answer.status();
  EXPECT_EQ(answer.status().message(),
            "mount web7 may not call Admin/GetStatus: that requires the role operator or viewer");
  EXPECT_THAT(audit_.records(),
              testing::ElementsAre(StartsWith("refused|mount web7||Admin/GetStatus||")));
}

TEST_F(ClosedRpcTest, RevokedIdentity_IsRefusedOnItsOpenConnection) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  const auto channel = MakeChannel(closed_.address(), anna);
  ASSERT_THAT(CallerSeenBy(channel), StartsWith("operator anna"));
  RefuseOpen({anna->identity()->subject().number});
  EXPECT_TRUE(HasReason(CallGetStatus(channel).status(), v1::ACCESS_DENIED));
  EXPECT_THAT(CallerSeenBy(channel), HasSubstr("operator anna has no valid identity any more"));
}

// This is the situation of a command that follows events for months.
TEST_F(ClosedRpcTest, KeyRotated_ReconnectingChannelPresentsTheNewKey) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  const ReconnectingChannel lasting(closed_.address(), anna, v1::ROLE_MASTER);
  const std::shared_ptr<grpc::Channel> before = lasting.Get();
  ASSERT_THAT(CallerSeenBy(before), StartsWith("operator anna"));
  // Reloading the same identity must not reconnect.
  ASSERT_TRUE(anna->SetIdentity(Identity::FromPem(anna->identity()->ToPem()).value()).ok());
  EXPECT_EQ(lasting.Get(), before);
  ASSERT_TRUE(anna->SetIdentity(cluster_.Renew(*anna->identity())).ok());
  v1::SecurityState state;
  state.set_number(1);
  v1::KeyFloor& floor = *state.add_keys();
  floor.set_number(anna->identity()->subject().number);
  floor.set_key(1);
  credentials_->UpdateState(state);
  EXPECT_THAT(CallerSeenBy(before), HasSubstr("presented an outdated key"));
  EXPECT_THAT(CallerSeenBy(lasting.Get()), StartsWith("operator anna"));
}

TEST_F(ClosedRpcTest, ServerOfAnotherRole_IsNotTrusted) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  const auto answer = CallGetStatus(MakeChannel(closed_.address(), anna, v1::ROLE_SERVER));
  EXPECT_TRUE(HasReason(answer.status(), v1::NOT_BELIEVED)) << answer.status();
  EXPECT_THAT(std::string(answer.status().message()),
              AllOf(HasSubstr("is master m1, not a server"), HasSubstr(closed_.address())));
}

TEST_F(ClosedRpcTest, MasterWithAnOldKey_IsReportedAsUntrustedNotAsAccessDenied) {
  const auto server = cluster_.CredentialsOf(v1::ROLE_SERVER, "cs1");
  v1::SecurityState state;
  state.set_number(1);
  v1::KeyFloor& floor = *state.add_keys();
  floor.set_number(credentials_->identity()->subject().number);
  floor.set_key(credentials_->identity()->subject().key + 1);
  server->UpdateState(state);
  const auto answer = CallGetStatus(MakeChannel(closed_.address(), server));
  EXPECT_TRUE(HasReason(answer.status(), v1::NOT_BELIEVED)) << answer.status();
  EXPECT_THAT(std::string(answer.status().message()),
              HasSubstr("master m1 presented an outdated key"));
}

TEST_F(ClosedRpcTest, OtherCluster_IsNamedAsThePossibleCause) {
  TestCluster other("cluster-2");
  const auto answer =
      CallGetStatus(MakeChannel(closed_.address(), other.CredentialsOf(v1::ROLE_OPERATOR, "eve")));
  EXPECT_TRUE(HasReason(answer.status(), v1::UNREACHABLE)) << answer.status();
  EXPECT_THAT(std::string(answer.status().message()), HasSubstr("or belongs to another cluster"));
}

TEST_F(ClosedRpcTest, NoCertificate_IsNotServed) {
  grpc::experimental::TlsChannelCredentialsOptions options;
  options.set_certificate_provider(
      std::make_shared<grpc::experimental::StaticDataCertificateProvider>(
          cluster_.authority().certificate()));
  options.watch_root_certs();
  options.set_check_call_host(false);
  options.set_certificate_verifier(std::make_shared<grpc::experimental::NoOpCertificateVerifier>());
  const auto answer = CallGetStatus(
      grpc::CreateChannel(closed_.address(), grpc::experimental::TlsCredentials(options)));
  EXPECT_TRUE(HasReason(answer.status(), v1::UNREACHABLE)) << answer.status();
}

TEST_F(ClosedRpcTest, ServerShutdown_IsNotBlamedOnIdentities) {
  const auto channel =
      MakeChannel(closed_.address(), cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna"));
  ASSERT_THAT(CallerSeenBy(channel), StartsWith("operator anna"));
  server_->Shutdown(Duration::zero());
  const auto answer = CallGetStatus(channel);
  EXPECT_TRUE(HasReason(answer.status(), v1::UNREACHABLE)) << answer.status();
  EXPECT_THAT(std::string(answer.status().message()), Not(HasSubstr("identity")));
}

TEST_F(ClosedRpcTest, OwnIdentityRevoked_IsReportedFirst) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  v1::SecurityState state;
  state.set_number(1);
  state.add_ended(anna->identity()->subject().number);
  anna->UpdateState(state);
  const auto answer = CallGetStatus(MakeChannel("127.0.0.1:1", anna));
  EXPECT_TRUE(HasReason(answer.status(), v1::ACCESS_DENIED)) << answer.status();
  EXPECT_THAT(std::string(answer.status().message()), HasSubstr("operator anna has no valid"));
}

TEST_F(ClosedRpcTest, Plaintext_IsServedUntilTheClusterCloses) {
  const auto channel = MakeChannel(open_.address());
  ASSERT_THAT(CallerSeenBy(channel), StartsWith("127.0.0.1:"));

  const auto stub = v1::Admin::NewStub(channel);
  grpc::ClientContext context;
  SetDeadline(context, std::chrono::seconds(20));
  v1::GetFileResponse response;
  absl::Notification ended;
  grpc::Status status;
  const v1::GetFileRequest request;
  stub->async()->GetFile(&context, &request, &response, [&](grpc::Status result) {
    status = std::move(result);
    ended.Notify();
  });
  ASSERT_TRUE(admin_.came.WaitForNotificationWithTimeout(kTlsRpcTimeout));
  RefuseOpen();
  ASSERT_TRUE(ended.WaitForNotificationWithTimeout(kTlsRpcTimeout)) << "a running call ends";
  EXPECT_FALSE(status.ok());

  const auto answer = CallGetStatus(channel);
  EXPECT_TRUE(HasReason(answer.status(), v1::ACCESS_DENIED)) << answer.status();
  EXPECT_THAT(std::string(answer.status().message()), HasSubstr("appendfs join"));
  EXPECT_THAT(audit_.records(), testing::ElementsAre(AllOf(StartsWith("refused||127.0.0.1|Admin/"),
                                                           HasSubstr("without an identity"))));
  EXPECT_THAT(
      CallerSeenBy(MakeChannel(closed_.address(), cluster_.CredentialsOf(v1::ROLE_VIEWER, "tv"))),
      StartsWith("viewer tv at "));
}

TEST_F(ClosedRpcTest, RefusedClient_IsDisconnected) {
  RefuseOpen();
  const auto stranger = MakeChannel(open_.address());
  EXPECT_TRUE(HasReason(CallGetStatus(stranger).status(), v1::ACCESS_DENIED));
  EXPECT_TRUE(stranger->WaitForStateChange(GRPC_CHANNEL_READY,
                                           absl::ToChronoTime(absl::Now() + kTlsRpcTimeout)));
}

TEST_F(ClosedRpcTest, LocalSocket_IsAlwaysAnOperator) {
  RefuseOpen();
  const std::string path = StrCat(testing::TempDir(), "/closed_rpc.", static_cast<int>(getpid()));
  const TestListener local(*server_, RpcServer::TransportKind::kLocal, "unix:" + path);
  const auto mount = cluster_.CredentialsOf(v1::ROLE_MOUNT, "web7");
  EXPECT_EQ(CallerSeenBy(MakeChannel("unix:" + path, mount)), "root on this machine");
  unlink(path.c_str());
}

TEST_F(ClosedRpcTest, Change_IsAuditedWithItsResult) {
  const auto stub = v1::Fleet::NewStub(
      MakeChannel(closed_.address(), cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna")));
  grpc::ClientContext context;
  SetDeadline(context, std::chrono::seconds(20));
  v1::ForgetServerRequest request;
  request.mutable_version()->set_current(5);
  request.set_server("cs7");
  v1::ForgetServerResponse response;
  EXPECT_FALSE(stub->ForgetServer(&context, request, &response).ok());
  EXPECT_THAT(
      audit_.records(),
      testing::ElementsAre("done|operator anna|127.0.0.1|Fleet/ForgetServer|server: \"cs7\"|"
                           "there is no server 7"));
}

TEST_F(ClosedRpcTest, NewIdentity_IsPresentedToNewConnections_AndOldOnesContinue) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  const auto before = MakeChannel(closed_.address(), anna);
  ASSERT_THAT(CallerSeenBy(before), StartsWith("operator anna"));
  ASSERT_TRUE(credentials_->SetIdentity(cluster_.Join(v1::ROLE_MASTER, "m1")).ok());
  EXPECT_THAT(CallerSeenBy(MakeChannel(closed_.address(), anna)), StartsWith("operator anna"));
  EXPECT_THAT(CallerSeenBy(before), StartsWith("operator anna"));
}

class YetOpenRpcTest : public ClosedRpcTest {
 protected:
  YetOpenRpcTest() : ClosedRpcTest(std::make_shared<Credentials>()) {}
};

TEST_F(YetOpenRpcTest, ServerWithoutAnIdentity_IsTheNamedCause_UntilItHasOne) {
  const auto channel =
      MakeChannel(closed_.address(), cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna"));
  const auto refused = CallGetStatus(channel);
  EXPECT_TRUE(HasReason(refused.status(), v1::UNREACHABLE)) << refused.status();
  EXPECT_THAT(std::string(refused.status().message()), HasSubstr("the server has no identity yet"));
  ASSERT_TRUE(credentials_->SetIdentity(cluster_.Join(v1::ROLE_MASTER, "m1")).ok());
  ASSERT_TRUE(
      channel->WaitForConnected(std::chrono::system_clock::now() + std::chrono::seconds(20)));
  EXPECT_THAT(CallerSeenBy(channel), StartsWith("operator anna"));
}

TEST_F(YetOpenRpcTest, ServerKnownToHaveNoIdentity_GetsPlaintext) {
  const auto anna = cluster_.CredentialsOf(v1::ROLE_OPERATOR, "anna");
  v1::SecurityState state;
  state.set_number(1);
  state.add_open_servers(open_.address());
  anna->UpdateState(state);
  EXPECT_THAT(CallerSeenBy(MakeChannel(open_.address(), anna)), StartsWith("127.0.0.1:"));
}

}  // namespace
}  // namespace appendfs
