#include "common/link/frame.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/os/aligned_memory.h"
#include "common/str_cat.h"
#include "common/util/byte_codec.h"

namespace appendfs {
namespace {

constexpr std::string_view kMagic = "AFS";
constexpr char kPlaintextFormat = 1, kTlsFormat = 2;
constexpr size_t kInboxBytes = 64u << 10;
// The start of an HTTP response. It is never a valid header length, because it would mean 1.3 GB.
constexpr std::string_view kHttp = "HTTP";

Buffer Copy(std::string_view bytes) {
  if (bytes.empty()) return Buffer();
  auto owner = std::make_shared_for_overwrite<char[]>(bytes.size());
  std::memcpy(owner.get(), bytes.data(), bytes.size());
  std::string_view view(owner.get(), bytes.size());
  return Buffer(std::move(owner), view);
}

std::string Head(const google::protobuf::MessageLite& header, size_t payload_bytes) {
  const size_t header_bytes = header.ByteSizeLong();
  std::string head(kFramePrefixBytes + header_bytes, '\0');
  StoreLittleEndian<uint32_t>(static_cast<uint32_t>(header_bytes), head.data());
  StoreLittleEndian<uint32_t>(static_cast<uint32_t>(payload_bytes), head.data() + 4);
  (void)header.SerializeWithCachedSizesToArray(
      reinterpret_cast<uint8_t*>(head.data() + kFramePrefixBytes));
  return head;
}

}  // namespace

std::string EncodePreamble(LinkPreamble preamble) {
  std::string bytes(kMagic);
  bytes.push_back(preamble.is_plaintext ? kPlaintextFormat : kTlsFormat);
  bytes.push_back(static_cast<char>(preamble.kind));
  bytes.resize(kPreambleBytes);
  return bytes;
}

std::optional<LinkPreamble> ParsePreamble(std::string_view bytes) {
  const char format = bytes[kMagic.size()];
  if (!bytes.starts_with(kMagic) || (format != kPlaintextFormat && format != kTlsFormat))
    return std::nullopt;
  if (bytes.substr(5) != std::string_view("\0\0\0", 3)) return std::nullopt;
  switch (const auto kind = static_cast<LinkKind>(bytes[4])) {
    case LinkKind::kAppend:
    case LinkKind::kReplicate:
    case LinkKind::kCalls:
    case LinkKind::kMaster:
    case LinkKind::kLeader:
    case LinkKind::kConsensus:
    case LinkKind::kJoin:
    case LinkKind::kCommands: return LinkPreamble{kind, format == kPlaintextFormat};
  }
  return std::nullopt;
}

std::string FrameHead(const google::protobuf::MessageLite& message, size_t payload_bytes) {
  if (!protocol_emulator) return Head(message, payload_bytes);
  const std::unique_ptr<google::protobuf::MessageLite> changed(message.New());
  changed->CheckTypeAndMergeFrom(message);
  protocol_emulator->rewrite(*changed);
  return Head(*changed, payload_bytes);
}

std::span<char> FrameParser::Space() {
  if (long_payload_ != nullptr)
    return {long_payload_.get() + long_filled_, long_bytes_ - long_filled_};
  if (inbox_ == nullptr) {
    inbox_ = std::make_unique_for_overwrite<char[]>(kInboxBytes);
    size_ = kInboxBytes;
  }
  if (taken_ == filled_) {
    taken_ = filled_ = 0;
  } else if (filled_ == size_) {
    size_t need = kInboxBytes;  // grow the buffer to fit a large header
    if (buffered() >= kFramePrefixBytes)
      need =
          std::max<size_t>(need, kFramePrefixBytes + LoadLittleEndian<uint32_t>(&inbox_[taken_]));
    std::unique_ptr<char[]> larger = std::make_unique_for_overwrite<char[]>(need);
    const size_t unconsumed = buffered();
    std::memcpy(larger.get(), &inbox_[taken_], unconsumed);
    inbox_ = std::move(larger);
    size_ = need;
    taken_ = 0;
    filled_ = unconsumed;
  }
  return {inbox_.get() + filled_, size_ - filled_};
}

void FrameParser::Filled(size_t bytes) {
  (long_payload_ != nullptr ? long_filled_ : filled_) += bytes;
}

absl::StatusOr<std::optional<FrameParser::Frame>> FrameParser::Next() {
  if (long_payload_ != nullptr) {
    if (long_filled_ < long_bytes_) return std::nullopt;
    std::shared_ptr<char[]> owner = std::move(long_payload_);
    std::string_view view(owner.get(), long_bytes_);
    return Frame{header_, Buffer(std::move(owner), view)};
  }
  if (buffered() < kFramePrefixBytes) return std::nullopt;
  if (std::string_view(&inbox_[taken_], kHttp.size()) == kHttp)
    return MakeError(v1::INVALID,
                     "this is an HTTP port, for /metrics and the web console; the server's RPC "
                     "port is usually one lower");
  const size_t header_bytes = LoadLittleEndian<uint32_t>(&inbox_[taken_]);
  const size_t payload_bytes = LoadLittleEndian<uint32_t>(&inbox_[taken_ + 4]);
  if (header_bytes > max_bytes_ || payload_bytes > max_bytes_)
    return MakeError(v1::INVALID,
                     StrCat("frame too large (header ", header_bytes, " bytes, payload ",
                            payload_bytes, " bytes): the peer is not using the AppendFS protocol"));
  const size_t body = buffered() - kFramePrefixBytes;
  if (body < header_bytes) return std::nullopt;
  const char* at = &inbox_[taken_ + kFramePrefixBytes];
  const std::string_view header(at, header_bytes);
  const std::string_view rest(at + header_bytes, std::min(body - header_bytes, payload_bytes));
  taken_ += kFramePrefixBytes + header_bytes + rest.size();
  if (rest.size() == payload_bytes) return Frame{header, Copy(rest)};
  header_ = header;
  long_payload_ = AllocatePages(payload_bytes);
  long_bytes_ = payload_bytes;
  long_filled_ = rest.size();
  std::memcpy(long_payload_.get(), rest.data(), rest.size());
  return std::nullopt;
}

}  // namespace appendfs
