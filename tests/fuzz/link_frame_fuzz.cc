// Fuzzes what a server or a client reads from a link: the preamble, frames, and the errors in their
// headers.

#include <glog/logging.h>

#include <algorithm>
#include <array>

#include "common/link/frame.h"
#include "common/util/byte_codec.h"
#include "proto/security.pb.h"
#include "tests/fuzz/fuzz_target.h"

namespace appendfs {
namespace {

// The options at the start of an input. They let short inputs produce streams that exceed the
// parser's 64 KiB buffer, and let the fuzzer control how a stream is split into reads.
struct StreamOptions {
  uint8_t limit = 0;         // index into kFrameLimits
  uint8_t repeats = 0;       // additional copies of the bytes in the stream
  uint16_t piece_bytes = 0;  // maximum size of a read, minus one
  uint32_t padding = 0;      // zeros at the end of the stream
};
constexpr std::array<size_t, 4> kFrameLimits = {kMaxFrameBytes, 16, 4 << 10, 128 << 10};
constexpr size_t kMaxStreamPart = 160 << 10;  // limits the copies and the padding separately
// Thousands of empty frames or of tiny reads cost time and reach nothing new.
constexpr size_t kMaxFrames = 120, kMaxReads = 128;

struct SplitStream {
  std::vector<std::pair<std::string_view, std::string_view>> frames;  // header, payload
  bool invalid = false;  // an invalid frame follows these
};

// The reference implementation, which parses the whole stream in one piece.
SplitStream SplitWholeStream(std::string_view stream, size_t limit) {
  SplitStream split;
  for (ByteReader reader(stream); reader.left() >= kFramePrefixBytes;) {
    const uint32_t header_bytes = reader.U32(), payload_bytes = reader.U32();
    split.invalid = header_bytes > limit || payload_bytes > limit;
    const std::string_view header = reader.Bytes(header_bytes);
    const std::string_view payload = reader.Bytes(payload_bytes);
    if (split.invalid || !reader.ok() || split.frames.size() > kMaxFrames) break;
    split.frames.emplace_back(header, payload);
  }
  return split;
}

void CheckFrameHeader(const FrameParser::Frame& frame) {
  const absl::StatusOr<v1::JoinAnswer> answer = ParseHeader<v1::JoinAnswer>(frame);
  if (!answer.ok() || !answer->has_refusal()) return;
  // Whatever reason code a peer sends, a refusal must remain an error and be serializable.
  const absl::Status refusal = FromProto(answer->refusal());
  CHECK(!refusal.ok());
  CHECK_NE(ToErrno(refusal), 0);
  CHECK(v1::Error().ParseFromString(ToProto(refusal).SerializeAsString()));
}

bool FuzzFrames(std::string_view bytes) {
  ByteReader reader(bytes);
  const StreamOptions options{reader.U8(), reader.U8(), reader.U16(), reader.U32()};
  const std::string_view once = reader.Bytes(reader.left());
  std::string stream(once);
  for (int i = 0; i < options.repeats && stream.size() < kMaxStreamPart; ++i) stream += once;
  stream.append(options.padding % kMaxStreamPart, '\0');
  const size_t limit = kFrameLimits[options.limit % kFrameLimits.size()];
  const SplitStream expected = SplitWholeStream(stream, limit);
  if (expected.frames.size() > kMaxFrames) return false;
  const size_t piece_bytes = std::max<size_t>(options.piece_bytes + 1, stream.size() / kMaxReads);

  FrameParser parser;
  parser.Limit(limit);
  std::vector<Buffer> payloads;
  bool invalid = false;
  for (std::string_view rest = stream; !rest.empty() && !invalid;) {
    const std::span<char> space = parser.Space();
    CHECK(!space.empty());
    CHECK_LE(space.size(), std::max<size_t>(64 << 10, kFramePrefixBytes + limit));
    const size_t filled = rest.copy(space.data(), std::min(space.size(), piece_bytes));
    rest.remove_prefix(filled);
    parser.Filled(filled);
    while (true) {
      const absl::StatusOr<std::optional<FrameParser::Frame>> next = parser.Next();
      invalid = !next.ok();
      if (invalid || !*next) break;
      CHECK_LT(payloads.size(), expected.frames.size());
      CHECK((*next)->header == expected.frames[payloads.size()].first);
      if (payloads.size() < 4) CheckFrameHeader(**next);
      payloads.push_back((*next)->payload);
    }
  }
  CHECK_EQ(invalid, expected.invalid);
  CHECK_EQ(payloads.size(), expected.frames.size());
  // Payloads are compared last, because they must stay valid while the parser continues.
  for (size_t i = 0; i < payloads.size(); ++i)
    CHECK(payloads[i].view() == expected.frames[i].second);
  return !invalid && !payloads.empty();
}

std::string StreamSeed(const StreamOptions& options, std::string_view stream) {
  std::string seed;
  ByteWriter writer(seed);
  writer.U8(options.limit);
  writer.U8(options.repeats);
  writer.U16(options.piece_bytes);
  writer.U32(options.padding);
  writer.Bytes(stream);
  return seed;
}

std::vector<std::string> FrameSeeds() {
  v1::JoinAnswer answer, refusal;
  answer.set_cluster_uuid("2b1e");
  answer.add_masters("m1:9400");
  answer.mutable_state()->add_ended(12);
  *refusal.mutable_refusal() = ToProto(MakeError(v1::NOT_LEADER, "ask m2:9400"));
  const std::string two = FrameHead(answer, 5) + "hello" + FrameHead(refusal, 0);
  constexpr uint32_t kLong = 70'000;
  std::string long_header = FrameHead(v1::JoinAnswer(), 0);
  StoreU32(long_header, 0, kLong);
  return {StreamSeed({}, two), StreamSeed({.limit = 2, .repeats = 3, .piece_bytes = 40}, two),
          StreamSeed({.repeats = 100, .piece_bytes = 0xffff},
                     FrameHead(answer, 700) + std::string(700, 'x')),
          StreamSeed({.limit = 3, .piece_bytes = 9000, .padding = kLong}, FrameHead(answer, kLong)),
          StreamSeed({.limit = 3, .piece_bytes = 9000, .padding = kLong}, two + long_header)};
}

bool FuzzPreamble(std::string_view bytes) {
  if (bytes.size() != kPreambleBytes) return false;
  const std::optional<LinkPreamble> greeting = ParsePreamble(bytes);
  if (greeting) CHECK(EncodePreamble(*greeting) == bytes);
  return greeting.has_value();
}

std::vector<std::string> PreambleSeeds() {
  return {EncodePreamble({LinkKind::kAppend, true}), EncodePreamble({LinkKind::kCommands, false})};
}

}  // namespace

FuzzTarget LinkFrameTarget() {
  return {"link_frame",
          {{"frames", FrameSeeds, FuzzFrames}, {"greeting", PreambleSeeds, FuzzPreamble}}};
}

}  // namespace appendfs
