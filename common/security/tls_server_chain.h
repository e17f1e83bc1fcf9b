#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/security/tls_context.h"
#include "common/status.h"

namespace appendfs {

// Verifies a server's certificate as a link's handshake does: with X509_verify_cert, against the
// CAs and the security level of `context`. Both texts are PEM; `chain` holds all certificates that
// the server presented. Returns ACCESS_DENIED if it is not trusted; IsCertificateDateError tells
// whether a date is the cause. Thread-safe.
absl::Status VerifyServerChain(const TlsContext& context, std::string_view certificate,
                               std::string_view chain);

// Verifies this program's own identity as a peer that trusts `authorities` will: as a TLS client,
// and for a master or a chunkserver also as a TLS server.
absl::Status VerifyAsPeer(const Identity& identity, const std::vector<std::string>& authorities);

}  // namespace appendfs
