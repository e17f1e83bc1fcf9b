#include "common/rpc/channel.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <grpcpp/support/channel_arguments.h>
#include <grpcpp/support/client_interceptor.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/synchronization/notification.h"
#include "common/rpc/deadline.h"
#include "common/rpc/prepare.h"
#include "common/rpc/rpc_limits.h"
#include "common/rpc/server_cert_verifier.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Returns a gRPC target that needs no name resolution. A target has a single address family, so in
// a mixed list IPv4 addresses are written as IPv4-mapped IPv6 addresses.
std::string Target(const std::vector<std::string>& found) {
  const bool is_ipv4 = std::ranges::none_of(found, [](const auto& one) { return one[0] == '['; });
  std::string target = is_ipv4 ? "ipv4:" : "ipv6:";
  for (const std::string& one : found) {
    const size_t colon = one.rfind(':');
    const bool is_mapped = !is_ipv4 && one[0] != '[';
    target +=
        StrCat(target.back() == ':' ? "" : ",",
               is_mapped ? StrCat("[::ffff:", one.substr(0, colon), "]", one.substr(colon)) : one);
  }
  return absl::StrReplaceAll(target, {{"%", "%25"}, {"[", "%5B"}, {"]", "%5D"}});
}

std::shared_ptr<grpc::ChannelCredentials> WithTls(const Identity& identity,
                                                  std::shared_ptr<ServerCertVerifier> check) {
  grpc::experimental::TlsChannelCredentialsOptions options;
  const std::vector<grpc::experimental::IdentityKeyCertPair> key_pairs = {
      {identity.key(), identity.certificate()}};
  options.set_certificate_provider(
      std::make_shared<grpc::experimental::StaticDataCertificateProvider>(identity.trusted_cas(),
                                                                          key_pairs));
  options.watch_root_certs();
  options.watch_identity_key_cert_pairs();
  options.set_check_call_host(false);
  // ServerCertVerifier verifies the chain instead, before gRPC sends any call. gRPC's own
  // verification does not report why it failed, so an expired certificate would look like another
  // cluster's.
  options.set_verify_server_certs(false);
  options.set_certificate_verifier(VerifierOf(std::move(check)));
  return grpc::experimental::TlsCredentials(options);
}

// The server's address and expected role, and the client's credentials. Connections to a Unix
// socket use plaintext.
struct Server {
  const std::string& address;
  const std::shared_ptr<Credentials>& credentials;
  v1::Role role;
  Duration connect_timeout;

  std::shared_ptr<const Identity> ClientIdentity() const {
    if (!credentials || address.starts_with("unix:") || credentials->UsesPlaintext(address))
      return nullptr;
    return credentials->identity();
  }
};

std::shared_ptr<grpc::Channel> Make(const std::string& target, const Server& server,
                                    grpc::ChannelArguments arguments) {
  PrepareGrpc();
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  arguments.SetMaxSendMessageSize(kMaxMessageBytes);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 20);
  // Despite its name, gRPC uses the minimum backoff as the timeout of one connection attempt.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS,
                   static_cast<int>(server.connect_timeout / std::chrono::milliseconds(1)));
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMs);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kFlowWindowBytes);
  // Disable BDP probes: they would ping about once per message, and the flow control window is
  // fixed.
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> interceptors;
  std::shared_ptr<grpc::ChannelCredentials> credentials;
  if (const auto identity = server.ClientIdentity()) {
    const auto check = std::make_shared<ServerCertVerifier>(server.address, server.credentials,
                                                            server.role, server.connect_timeout);
    credentials = WithTls(*identity, check);
    interceptors.push_back(ExplainerOf(check));
  } else {
    credentials = grpc::InsecureChannelCredentials();
  }
  return grpc::experimental::CreateCustomChannelWithInterceptors(target, credentials, arguments,
                                                                 std::move(interceptors));
}

}  // namespace

std::shared_ptr<grpc::Channel> MakeChannel(const std::string& address,
                                           const std::shared_ptr<Credentials>& credentials,
                                           v1::Role role, Duration connect_timeout) {
  return Make(address, {address, credentials, role, connect_timeout}, {});
}

std::shared_ptr<grpc::Channel> MakeChannel(const std::string& address,
                                           const std::vector<std::string>& found,
                                           const std::shared_ptr<Credentials>& credentials,
                                           v1::Role role, Duration connect_timeout) {
  grpc::ChannelArguments arguments;
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, address);
  return Make(Target(found), {address, credentials, role, connect_timeout}, arguments);
}

std::shared_ptr<void> RetainCallbackThreads() {
  PrepareGrpc();
  // Without credentials, a channel connects to nothing and fails every call immediately.
  const std::shared_ptr<grpc::Channel> channel = grpc::CreateChannel("", nullptr);
  grpc::ClientContext context;
  const grpc::Slice empty;
  const grpc::ByteBuffer request(&empty, 1);
  grpc::ByteBuffer response;
  absl::Notification failed;
  grpc::GenericStub(channel).UnaryCall(&context, "/", grpc::StubOptions(), &request, &response,
                                       [&failed](const grpc::Status&) { failed.Notify(); });
  failed.WaitForNotification();
  return channel;
}

void SetDeadline(grpc::ClientContext& context, Duration from_now) {
  context.set_deadline(After(from_now));
}

}  // namespace appendfs
