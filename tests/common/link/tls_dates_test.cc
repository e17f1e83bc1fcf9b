// A certificate outside its validity period is refused and named as the cause, with the date.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "common/rpc/channel.h"
#include "common/rpc/server.h"
#include "common/rpc/status.h"
#include "common/security/tls_errors.h"
#include "proto/admin.grpc.pb.h"
#include "tests/common/link/link_server.h"
#include "tests/common/link/listener.h"
#include "tests/common/security/test_pki.h"

namespace appendfs {
namespace {

class FakeStatusService final : public v1::Admin::CallbackService {
  grpc::ServerUnaryReactor* GetStatus(grpc::CallbackServerContext* context,
                                      const v1::GetStatusRequest*,
                                      v1::GetStatusResponse*) override {
    auto* reactor = context->DefaultReactor();
    reactor->Finish(grpc::Status::OK);
    return reactor;
  }
};

enum class Transport { kLink, kGrpc };

class TlsDatesTest : public testing::TestWithParam<Transport> {
 protected:
  // Sends one request from `client` to a master with the credentials `master`.
  static absl::Status Request(const std::shared_ptr<Credentials>& client,
                              const std::shared_ptr<Credentials>& master) {
    FakeStatusService service;
    const auto rpc = RpcServer::StartPortless({&service}, nullptr, nullptr, master).value();
    const LinkServer server(
        [](const auto& link) { return std::make_shared<Echo>(link); },
        [&](int socket, bool) { rpc->Adopt(socket, RpcServer::TransportKind::kTls); }, master);
    return GetParam() == Transport::kLink ? OverLink(client, server.address())
                                          : OverGrpc(client, server.address());
  }
  static void ExpectDateError(const absl::Status& error, const std::string& text) {
    EXPECT_THAT(std::string(error.message()), testing::HasSubstr(text));
    EXPECT_THAT(std::string(error.message()), testing::Not(testing::HasSubstr("cluster")));
    EXPECT_TRUE(IsCertificateDateError(error)) << error;
  }

  const TestPki pki_{};

 private:
  static absl::Status OverLink(const std::shared_ptr<Credentials>& client,
                               const std::string& address) {
    struct Caller final : FrameLink::Owner {
      absl::Status OnFrame(const FrameParser::Frame&) override { return absl::AbortedError(""); }
      void OnWritten() override {}
      void OnClosed(const absl::Status& why) override { seen.OnClosed(why); }
      Listener seen;
    };
    IoThreads threads("client", 1, client);
    const auto caller = std::make_shared<Caller>();
    const auto link = FrameLink::To(threads, address, LinkKind::kLeader);
    link->Begin(caller);
    link->Write(v1::AppendReply(), {});
    const absl::Status why = caller->seen.AwaitClosed();
    if (why.ok()) return absl::DeadlineExceededError("no answer");
    return absl::IsAborted(why) ? absl::OkStatus() : why;  // aborted by the echo
  }
  static absl::Status OverGrpc(const std::shared_ptr<Credentials>& client,
                               const std::string& address) {
    grpc::ClientContext context;
    SetDeadline(context, std::chrono::seconds(20));
    v1::GetStatusResponse response;
    const auto stub = v1::Admin::NewStub(MakeChannel(address, client));
    return FromGrpc(stub->GetStatus(&context, {}, &response), "m1");
  }
};

INSTANTIATE_TEST_SUITE_P(Transports, TlsDatesTest,
                         testing::Values(Transport::kLink, Transport::kGrpc));

TEST_P(TlsDatesTest, ValidCertificates_AreAccepted) {
  EXPECT_EQ(Request(pki_.Issue("operator/anna"), pki_.Issue("master/m1")), absl::OkStatus());
}

TEST_P(TlsDatesTest, ServerCertificateExpired_IsNamed) {
  ExpectDateError(Request(pki_.Issue("operator/anna"), pki_.Issue("master/m1", TestPki::kExpired)),
                  "the certificate of master m1 expired on 2001-02-03 04:05:06 UTC: renew tls.crt");
}

TEST_P(TlsDatesTest, ServerCertificateNotValidYet_IsNamed) {
  ExpectDateError(Request(pki_.Issue("operator/anna"), pki_.Issue("master/m1", TestPki::kFuture)),
                  "the certificate of master m1 is not valid before 2998-02-03 04:05:06 UTC");
}

TEST_P(TlsDatesTest, ClientCertificateExpired_IsNamed) {
  ExpectDateError(Request(pki_.Issue("operator/anna", TestPki::kExpired), pki_.Issue("master/m1")),
                  "the certificate of operator anna expired on 2001-02-03 04:05:06 UTC");
}

TEST_P(TlsDatesTest, ClientCertificateNotValidYet_IsNamed) {
  ExpectDateError(Request(pki_.Issue("operator/anna", TestPki::kFuture), pki_.Issue("master/m1")),
                  "the certificate of operator anna is not valid before 2998-02-03 04:05:06 UTC");
}

TEST_P(TlsDatesTest, CaExpired_IsNamed) {
  ExpectDateError(Request(pki_.Issue("operator/anna", TestPki::kValid, TestPki::kExpired),
                          pki_.Issue("master/m1", TestPki::kValid, TestPki::kExpired)),
                  "the CA certificate /CN=Test CA expired on 2001-02-03 04:05:06 UTC");
}

TEST_P(TlsDatesTest, CaExpiredOnTheServerOnly_IsRefused) {
  const absl::Status error = Request(pki_.Issue("operator/anna"),
                                     pki_.Issue("master/m1", TestPki::kValid, TestPki::kExpired));
  EXPECT_FALSE(error.ok());
  // gRPC does not pass the server's alert on.
  if (GetParam() == Transport::kLink) ExpectDateError(error, "or the CA certificate has expired");
}

// The impostor has the right names and trusts the client, so only the client's check can stop it.
TEST_P(TlsDatesTest, ServerOfAnotherCa_IsRefusedWhateverItsDates) {
  const auto client = pki_.Issue("operator/anna");
  for (const TestPki::Validity validity : {TestPki::kValid, TestPki::kExpired}) {
    const auto impostor = std::make_shared<Credentials>();
    const auto trusting = TestPki()
                              .Issue("master/m1", validity)
                              ->identity()
                              ->WithTrustedCas({client->identity()->authority()});
    ASSERT_TRUE(impostor->SetIdentity(trusting).ok());
    const absl::Status error = Request(client, impostor);
    EXPECT_THAT(std::string(error.message()), testing::HasSubstr("certificate signature failure"));
    EXPECT_FALSE(IsCertificateDateError(error)) << error;
  }
}

}  // namespace
}  // namespace appendfs
