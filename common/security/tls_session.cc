#include "common/security/tls_session.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/container/inlined_vector.h"

namespace appendfs {
namespace {

// What goes over the wire with one system call when there is much. Links that carry little have
// less: there are thousands of them, and each waits with an inbox.
constexpr size_t kMuchBytes = 128u << 10;
constexpr size_t kLittleBytes = 4u << 10;
constexpr int kGetsLess = 16;  // so often in a row, before memory is given back

// The only message that may follow a handshake here: its type, its length, and whether the receiver
// is to change its key, too (RFC 8446, 4.6.3).
constexpr std::string_view kKeyUpdate("\x18\0\0\1\0", 5), kKeyUpdateOfBoth("\x18\0\0\1\1", 5);

absl::Status Damaged() {
  return MakeError(v1::UNREACHABLE, "TLS: what has come is not what the other side has sent");
}

}  // namespace

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, const Options& options,
                       uint64_t records_per_key)
    : handshake_(std::make_unique<TlsHandshake>(std::move(context), options)),
      records_per_key_(records_per_key) {}

std::span<char> TlsSession::Inbox() {
  const std::string_view begun = Unread();  // a record, which is opened when it is whole
  little_came_ = filled_ < kLittleBytes ? little_came_ + 1 : 0;
  size_t wanted = inbox_bytes_;
  if (filled_ == inbox_bytes_) wanted = inbox_bytes_ == 0 ? kLittleBytes : kMuchBytes;
  if (little_came_ > kGetsLess) wanted = kLittleBytes;
  std::unique_ptr<char[]> last;
  if (std::exchange(inbox_bytes_, wanted) != wanted)
    last = std::exchange(inbox_, std::make_unique_for_overwrite<char[]>(wanted));
  if (!begun.empty()) std::memmove(inbox_.get(), begun.data(), begun.size());
  taken_ = 0;
  filled_ = begun.size();
  return {inbox_.get() + filled_, inbox_bytes_ - filled_};
}

void TlsSession::Came(size_t bytes) { filled_ += bytes; }

absl::StatusOr<bool> TlsSession::Shake() {
  std::string_view came = Unread();
  APPENDFS_ASSIGN_OR_RETURN(auto agreement, handshake_->Step(came, outbox_));
  taken_ = filled_ - came.size();
  if (!agreement) return false;
  peer_ = std::move(agreement->peer);
  sends_ = std::move(agreement->sends);
  receives_ = std::move(agreement->receives);
  handshake_.reset();
  return true;
}

absl::StatusOr<size_t> TlsSession::Open(std::span<char> to) {
  size_t filled = 0;
  while (failure_.ok() && filled < to.size()) {
    if (!opened_.empty()) {
      const size_t bytes = opened_.copy(&to[filled], to.size() - filled);
      opened_.remove_prefix(bytes);
      filled += bytes;
      continue;
    }
    const absl::StatusOr<std::string_view> record = TakeRecord();
    if (record.ok() && record->empty()) break;
    const absl::StatusOr<size_t> bytes =
        record.ok() ? OpenRecord(*record, to.subspan(filled)) : record.status();
    if (bytes.ok())
      filled += *bytes;
    else
      failure_ = bytes.status();
  }
  if (filled == 0 && !failure_.ok()) return failure_;
  return filled;
}

absl::StatusOr<std::string_view> TlsSession::TakeRecord() {
  const std::string_view unread = Unread();
  if (unread.size() < TrafficKey::kHeaderBytes) return std::string_view();
  const std::optional<size_t> bytes = TrafficKey::RecordBytes(unread);
  if (!bytes) return Damaged();
  if (unread.size() < *bytes) return std::string_view();
  taken_ += *bytes;
  return unread.substr(0, *bytes);
}

absl::StatusOr<size_t> TlsSession::OpenRecord(std::string_view record, std::span<char> to) {
  const size_t sealed = record.size() - TrafficKey::kHeaderBytes - TrafficKey::kTagBytes;
  const bool fits = sealed <= to.size();
  char* const place = fits ? to.data() : &inbox_[taken_ - TrafficKey::kTagBytes - sealed];
  const auto content = receives_ ? receives_->Open(record, place) : std::nullopt;
  if (!content) return Damaged();
  if (content->type != TrafficKey::Type::kData) {
    APPENDFS_RETURN_IF_ERROR(Obey(content->type, {place, content->bytes}));
    return 0;
  }
  if (fits) return content->bytes;
  opened_ = {place, content->bytes};
  return 0;
}

absl::Status TlsSession::Obey(TrafficKey::Type type, std::string_view message) {
  // Who connects has ended the handshake before the other side has seen his certificate.
  if (type == TrafficKey::Type::kAlert && message.size() == 2)
    return TlsHandshake::Alert(static_cast<unsigned char>(message[1]));
  if (type != TrafficKey::Type::kHandshake ||
      (message != kKeyUpdate && message != kKeyUpdateOfBoth))
    return MakeError(v1::UNREACHABLE, "it speaks TLS, but is no program of ours");
  if (message == kKeyUpdateOfBoth) new_key_is_wanted_ = true;
  if (receives_ && receives_->Update()) return absl::OkStatus();
  return MakeError(v1::UNREACHABLE, "TLS: the next key cannot be derived");
}

std::optional<size_t> TlsSession::Seal(std::span<const iovec> plain) {
  size_t taken = 0, room = TrafficKey::kMostContentBytes;
  absl::InlinedVector<std::string_view, 4> record;  // short pieces share one
  for (const iovec& piece : plain) {
    std::string_view left(static_cast<const char*>(piece.iov_base), piece.iov_len);
    while (!left.empty() && outbox_.size() < kMuchBytes) {
      const size_t bytes = record.emplace_back(left.substr(0, room)).size();
      left.remove_prefix(bytes);
      taken += bytes;
      room -= bytes;
      if (room > 0) continue;
      outbox_.reserve(kMuchBytes + 2 * TrafficKey::kMostContentBytes);
      if (!SealRecord(record)) return std::nullopt;
      record.clear();
      room = TrafficKey::kMostContentBytes;
    }
  }
  if (!record.empty() && !SealRecord(record)) return std::nullopt;
  return taken;
}

bool TlsSession::SealRecord(std::span<const std::string_view> pieces) {
  if (!sends_) return false;
  bool works = true;
  if (sends_->records() >= records_per_key_ || new_key_is_wanted_) {
    new_key_is_wanted_ = false;
    works =
        sends_->Seal(TrafficKey::Type::kHandshake, {&kKeyUpdate, 1}, outbox_) && sends_->Update();
  }
  works = works && sends_->Seal(TrafficKey::Type::kData, pieces, outbox_);
  if (!works) sends_.reset();
  return works;
}

void TlsSession::Sent(size_t bytes) {
  sent_ += bytes;
  if (sent_ < outbox_.size()) return;
  little_went_ = outbox_.size() < kLittleBytes ? little_went_ + 1 : 0;
  outbox_.clear();
  if (little_went_ > kGetsLess && outbox_.capacity() > 2 * kLittleBytes) outbox_.shrink_to_fit();
  sent_ = 0;
}

}  // namespace appendfs
