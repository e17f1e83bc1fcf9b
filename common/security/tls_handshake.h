#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/security/subject.h"
#include "common/security/tls_context.h"
#include "common/security/traffic_key.h"
#include "common/status.h"

struct ssl_st;

namespace appendfs {

// One side of a TLS 1.3 handshake, which is all OpenSSL's: bytes go in and come out, and at its end
// it hands over the keys of both directions. One thread at a time.
class TlsHandshake {
 public:
  struct Options {
    bool accepts = false;        // else it is the side that has connected
    std::string protocol;        // both sides must name the same
    bool takes_anybody = false;  // accepts: also who shows no certificate
  };
  struct Agreement {
    std::shared_ptr<const Subject> peer;  // null: it has shown nothing
    TrafficKey sends, receives;
  };

  TlsHandshake(std::shared_ptr<const TlsContext> context, const Options& options);
  ~TlsHandshake();
  TlsHandshake(const TlsHandshake&) = delete;

  // Takes from `came` what belongs to the handshake, and adds to `answer` what is to be sent, also
  // after an error. None: more has to come. Errors: see TlsSession::Shake.
  absl::StatusOr<std::optional<Agreement>> Step(std::string_view& came, std::string& answer);

  // What it means that the other side has sent this alert.
  static absl::Status Alert(int description);

  // For TlsContext: OpenSSL calls these with a connection that one of these has made.
  static std::string_view ProtocolOf(const ssl_st* session);  // as ALPN has it
  static void NoteSecret(const ssl_st* session, const char* line);

 private:
  absl::StatusOr<Agreement> Agree();
  absl::StatusOr<std::shared_ptr<const Subject>> CheckPeer() const;
  absl::Status Failure() const;

  const std::shared_ptr<const TlsContext> context_;
  const std::string protocol_;
  ssl_st* const session_;
  TrafficKey::Secret of_client_, of_server_;
};

}  // namespace appendfs
