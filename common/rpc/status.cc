#include "common/rpc/status.h"

#include "common/str_cat.h"

namespace appendfs {
namespace {

// A gRPC peer accepts 8 KiB of metadata; with more, the call fails with an unrelated error. The
// text is sent twice: percent-encoded (three bytes for each non-ASCII byte), and in Base64 in the
// details.
constexpr size_t kMaxTextBytes = 1500;
// A shortened message keeps this many bytes of its end, where the cause and remedy follow a long
// path.
constexpr size_t kTailBytes = 500;
constexpr std::string_view kEllipsis = " [...] ";
// gRPC has no status code for this error.
constexpr std::string_view kHttp2HandshakeTimeout = "timed out before receiving SETTINGS";

bool IsInsideCharacter(std::string_view text, size_t at) {
  return at < text.size() && (static_cast<unsigned char>(text[at]) & 0xC0) == 0x80;
}

std::string Shorten(const std::string& text) {
  if (text.size() <= kMaxTextBytes) return text;
  size_t head = kMaxTextBytes - kTailBytes - kEllipsis.size(), tail = text.size() - kTailBytes;
  while (head > 0 && IsInsideCharacter(text, head)) --head;
  while (IsInsideCharacter(text, tail)) ++tail;
  return StrCat(std::string_view(text).substr(0, head), kEllipsis,
                std::string_view(text).substr(tail));
}

}  // namespace

grpc::Status ToGrpc(const absl::Status& status) {
  if (status.ok()) return grpc::Status::OK;
  v1::Error error = ToProto(status);
  error.set_message(Shorten(error.message()));
  error.clear_paths();  // they could exceed the limit, and matter only on the links of guests
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), error.message(),
                      error.SerializeAsString());
}

absl::Status HandshakeTimeoutError(std::string_view peer) {
  return WithDetail(
      v1::Error::HANDSHAKE_TIMEOUT,
      MakeError(v1::UNREACHABLE, StrCat(peer,
                                        " cannot be reached, because the handshake timed out: the "
                                        "server hangs, or one of the two hosts is overloaded")));
}

absl::Status FromGrpc(const grpc::Status& status, std::string_view peer) {
  if (status.ok()) return absl::OkStatus();
  v1::Error error;
  if (!status.error_details().empty() && error.ParseFromString(status.error_details()) &&
      error.reason() != v1::REASON_UNSPECIFIED)
    return FromProto(error);
  // The call was refused before it reached a service (common/rpc/grpc_server_set.cc).
  if (status.error_code() == grpc::StatusCode::PERMISSION_DENIED)
    return MakeError(v1::ACCESS_DENIED, status.error_message());
  if (status.error_code() == grpc::StatusCode::UNAVAILABLE &&
      status.error_message().find(kHttp2HandshakeTimeout) != std::string::npos)
    return HandshakeTimeoutError(peer);
  absl::Status plain(static_cast<absl::StatusCode>(status.error_code()), status.error_message());
  return MakeError(ReasonOf(plain), StrCat(peer, ": ", status.error_message()));
}

}  // namespace appendfs
