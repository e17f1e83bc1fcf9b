#pragma once

#include <sys/uio.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/security/subject.h"
#include "common/security/tls_context.h"
#include "common/security/tls_handshake.h"
#include "common/security/traffic_key.h"
#include "common/status.h"

namespace appendfs {

// One end of a TLS 1.3 connection, without the connection: encrypted bytes are put in as they come,
// and taken out to be sent. First Shake, from one thread, until it is done. After that one thread
// may read while another writes. Where the stream ends is for its user to know: a connection that
// is cut is not told from one that was closed.
class TlsSession {
 public:
  using Options = TlsHandshake::Options;
  // After so many records the key is changed. AES-GCM is safe for 24 million (RFC 8446, 5.5).
  static constexpr uint64_t kRecordsPerKey = 1u << 23;

  TlsSession(std::shared_ptr<const TlsContext> context, const Options& options,
             uint64_t records_per_key = kRecordsPerKey);
  TlsSession(const TlsSession&) = delete;

  // Where to read to what comes, when all that came before has been used: after Shake has said
  // false, or Open 0. Then say how much came.
  std::span<char> Inbox();
  void Came(size_t bytes);

  // Whether the handshake is done; else more has to come. In any case send what waits: an error is
  // told to the other side. ACCESS_DENIED: one of the two does not believe the other; UNREACHABLE:
  // it does not speak TLS, or another protocol.
  absl::StatusOr<bool> Shake();
  // Who is at the other end, once that is done; null: it has shown nothing.
  const std::shared_ptr<const Subject>& peer() const { return peer_; }

  // Decrypts what came. 0: all of it; more has to come.
  absl::StatusOr<size_t> Open(std::span<char> to);

  // Encrypts so much from the beginning of `plain` as should wait to be sent at a time, and says
  // how much that is; none: the session is broken.
  std::optional<size_t> Seal(std::span<const iovec> plain);
  std::string_view Unsent() const { return std::string_view(outbox_).substr(sent_); }
  void Sent(size_t bytes);

 private:
  std::string_view Unread() const { return {inbox_.get() + taken_, filled_ - taken_}; }
  // The next record, if all of it is here; else empty.
  absl::StatusOr<std::string_view> TakeRecord();
  // Says how much of `to` it has filled.
  absl::StatusOr<size_t> OpenRecord(std::string_view record, std::span<char> to);
  // What the other side's TLS has to say itself.
  absl::Status Obey(TrafficKey::Type type, std::string_view message);
  bool SealRecord(std::span<const std::string_view> pieces);

  std::unique_ptr<TlsHandshake> handshake_;  // null: done
  const uint64_t records_per_key_;
  std::shared_ptr<const Subject> peer_;
  std::atomic<bool> new_key_is_wanted_ = false;  // by the other side

  // Of who reads.
  std::optional<TrafficKey> receives_;
  std::unique_ptr<char[]> inbox_;
  size_t inbox_bytes_ = 0, taken_ = 0, filled_ = 0;
  std::string_view opened_;  // in the inbox: what had no room where it was wanted
  int little_came_ = 0;      // times in a row
  absl::Status failure_;     // to be told after what came before it

  // Of who writes.
  std::optional<TrafficKey> sends_;  // none: not yet, or broken
  std::string outbox_;
  size_t sent_ = 0;  // of it
  int little_went_ = 0;
};

}  // namespace appendfs
