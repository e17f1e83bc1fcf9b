#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "common/buffer.h"
#include "common/link_kind.h"
#include "common/protocol.h"
#include "common/status.h"
#include "google/protobuf/message_lite.h"

namespace appendfs {

// The wire format of a link (common/link/frame_link.h). All numbers are little-endian.
//
//   preamble, sent once by the side that connects
//     0  4  "AFS" and the format number. 1: plaintext. 2: TLS 1.3 starts after the preamble and
//           carries the frames.
//     4  1  LinkKind
//     5  3  zero
//   frames, in both directions
//     0  4  length of the header
//     4  4  length of the payload
//     8     header: a protobuf message
//           payload: raw bytes, which bypass protobuf
//
// The messages of each link kind are defined in proto/chunkserver.proto, master_calls.proto,
// masters.proto, consensus.proto and security.proto. The first message on a link checks the
// protocol version.

inline constexpr size_t kPreambleBytes = 8;
inline constexpr size_t kFramePrefixBytes = 8;
// The size limit of a frame. It applies to the header and the payload separately.
inline constexpr size_t kMaxFrameBytes = 64u << 20;

struct LinkPreamble {
  LinkKind kind;
  bool is_plaintext;  // true if the link does not use TLS
};
std::string EncodePreamble(LinkPreamble preamble);
// Returns nullopt if `bytes` is not a valid preamble. `bytes` must have kPreambleBytes.
std::optional<LinkPreamble> ParsePreamble(std::string_view bytes);

// Returns the start of a frame: the two lengths and the serialized header.
std::string FrameHead(const google::protobuf::MessageLite& message, size_t payload_bytes);

// Splits a byte stream into frames. The caller reads from the socket into Space() and takes
// complete frames from Next(). A large payload is read directly into the buffer that Next returns,
// which saves a copy. Does no I/O. Not thread-safe.
class FrameParser {
 public:
  struct Frame {
    // The serialized header. The view is valid until the next call of Next or Space.
    std::string_view header;
    Buffer payload;
  };

  // Limits the size of a frame's header and of its payload. Call it before the first read.
  void Limit(size_t max_bytes) { max_bytes_ = max_bytes; }
  // Returns a non-empty buffer for the next read. Pass the number of bytes read to Filled.
  std::span<char> Space();
  void Filled(size_t bytes);
  // Returns the next complete frame, or nullopt if more bytes are needed. Returns INVALID if the
  // stream does not consist of AppendFS frames.
  absl::StatusOr<std::optional<Frame>> Next();

 private:
  size_t buffered() const { return filled_ - taken_; }

  size_t max_bytes_ = kMaxFrameBytes;
  std::unique_ptr<char[]> inbox_;
  size_t size_ = 0;    // capacity of `inbox_`
  size_t taken_ = 0;   // bytes of `inbox_` already consumed
  size_t filled_ = 0;  // bytes read into `inbox_`
  // A frame with a large payload, which is being read into its own buffer instead of `inbox_`.
  std::string header_;
  std::shared_ptr<char[]> long_payload_;
  size_t long_bytes_ = 0, long_filled_ = 0;
};

// Parses the header of a frame. Returns INVALID if it is not a valid `Message`.
template <class Message>
absl::StatusOr<Message> ParseHeader(const FrameParser::Frame& frame) {
  Message message;
  if (!message.ParseFromArray(frame.header.data(), static_cast<int>(frame.header.size())))
    return MakeError(v1::INVALID, "received a message that cannot be parsed");
  return message;
}

}  // namespace appendfs
