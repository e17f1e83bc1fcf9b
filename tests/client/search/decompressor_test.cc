#include "client/search/decompressor.h"

#include <gtest/gtest.h>
#include <zlib.h>
#include <zstd.h>

#include <string>

namespace appendfs {
namespace {

std::string Gzip(const std::string& text) {
  z_stream stream{};
  deflateInit2(&stream, 6, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY);
  std::string compressed(deflateBound(&stream, text.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  return compressed;
}

std::string Zstd(const std::string& text) {
  std::string compressed(ZSTD_compressBound(text.size()), '\0');
  compressed.resize(
      ZSTD_compress(compressed.data(), compressed.size(), text.data(), text.size(), 3));
  return compressed;
}

// Compresses like pzstd, which puts a skippable frame before each data frame.
std::string Pzstd(const std::string& text) {
  const std::string compressed = Zstd(text);
  const auto size = static_cast<uint32_t>(compressed.size());
  std::string all("\x50\x2a\x4d\x18\x04\0\0\0", 8);
  for (int shift = 0; shift < 32; shift += 8) all += static_cast<char>(size >> shift);
  return all + compressed;
}

// Decompresses the input in pieces of `piece` bytes.
absl::StatusOr<std::string> DecompressAll(const std::string& compressed, size_t piece) {
  const std::unique_ptr<Decompressor> decompressor = Decompressor::For(compressed);
  std::string text;
  for (size_t at = 0; at < compressed.size(); at += piece)
    APPENDFS_RETURN_IF_ERROR(
        decompressor->Decompress(compressed.substr(at, piece), [&](std::string_view more) {
          text += more;
          return absl::OkStatus();
        }));
  APPENDFS_RETURN_IF_ERROR(decompressor->Finish());
  return text;
}

TEST(Decompressor, Utf16_BecomesUtf8) {
  const std::string little(
      "\xff\xfe"
      "a\0\xe4\0\x3d\xd8\x00\xde\n\0",
      12);
  const std::string big("\xfe\xff\0a\0\xe4\xd8\x3d\xde\x00\0\n", 12);
  for (const std::string& encoded : {little, big})
    for (const size_t piece : {1, 3, 1000})
      EXPECT_EQ(DecompressAll(encoded, piece).value(), "aä😀\n") << piece;
}

TEST(Decompressor, UnmarkedOrNestedEncoding_IsRefused) {
  const std::string little("h\0e\0l\0l\0o\0\n\0", 12), big("\0h\0e\0l\0l\0o\0\n", 12);
  for (const std::string& encoded : {little, big, Gzip(little), Zstd("\xfe\xff" + big),
                                     Gzip(Gzip("text\n")), Gzip(Zstd("text\n"))})
    for (const size_t piece : {1, 1000})
      EXPECT_TRUE(HasReason(DecompressAll(encoded, piece).status(), v1::NOT_SUPPORTED))
          << testing::PrintToString(encoded) << " " << piece;
}

TEST(Decompressor, Zip_IsRefusedByName) {
  const absl::Status status =
      DecompressAll(std::string("PK\3\4") + std::string(40, 'x'), 100).status();
  EXPECT_TRUE(HasReason(status, v1::NOT_SUPPORTED)) << status;
  EXPECT_NE(status.message().find("zip"), std::string::npos) << status;
}

class EveryFormat : public testing::TestWithParam<std::string (*)(const std::string&)> {};

TEST_P(EveryFormat, Unpack_SeveralOneAfterTheOther_AllPieces_GiveTheText) {
  std::string text;
  for (int i = 0; text.size() < 600'000; ++i) text += "line " + std::to_string(i * i) + "\n";
  const std::string compressed = GetParam()(text) + GetParam()("") + GetParam()("more\n");
  for (const size_t piece : {size_t{1}, size_t{1000}, size_t{65536}, compressed.size()})
    EXPECT_EQ(*DecompressAll(compressed, piece), text + "more\n") << piece;
  // Exactly the size of the output buffer.
  const std::string even(256 << 10, 'a');
  EXPECT_EQ(*DecompressAll(GetParam()(even), 1 << 20), even);
}

TEST_P(EveryFormat, Unpack_CutOrDamaged_IsAnError) {
  std::string compressed = GetParam()(std::string(100'000, 'x') + "end\n");
  EXPECT_TRUE(HasReason(DecompressAll(compressed.substr(0, compressed.size() - 3), 100).status(),
                        v1::INPUT_OUTPUT));
  compressed[compressed.size() / 2] = static_cast<char>(compressed[compressed.size() / 2] ^ 0x55);
  compressed[12] = static_cast<char>(compressed[12] ^ 0x55);
  EXPECT_FALSE(DecompressAll(compressed, 100).ok());
}

INSTANTIATE_TEST_SUITE_P(UnpackerTest, EveryFormat, testing::Values(&Gzip, &Zstd, &Pzstd));

TEST(UnpackerTest, For_Text_IsNull) { EXPECT_EQ(Decompressor::For("10.0.0.1 GET /"), nullptr); }

}  // namespace
}  // namespace appendfs
