#include "client/search/decompressor.h"

#include <bzlib.h>
#include <lz4frame.h>
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "common/str_cat.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

constexpr size_t kTextBytes = 256 << 10;
constexpr int kGzip = 16 + MAX_WBITS;  // window bits that make zlib expect a gzip header
constexpr int kMaxWindowLog = 31;      // accept files compressed with zstd --long=31

absl::Status Damaged(std::string_view format, std::string_view why) {
  return MakeError(v1::INPUT_OUTPUT, StrCat("is damaged: ", format, " reports ", why));
}

// Searching the raw bytes of a format that is known but not decoded would wrongly report that no
// line matches.
absl::Status Unsupported(std::string_view format) {
  return MakeError(v1::NOT_SUPPORTED,
                   StrCat("has the format of '", format,
                          "', which cannot be searched; unpack or convert it first"));
}

// Drives a library's streaming decoder.
class StreamDecompressor : public Decompressor {
 public:
  absl::Status Decompress(std::string_view compressed, Sink sink) final {
    for (bool is_full = false; is_full || !compressed.empty();) {
      // A full buffer may leave text in the decoder. Fetch that first, because an error in further
      // input would lose it.
      const Progress progress = Decode(is_full ? compressed.substr(0, 0) : compressed, text_);
      compressed.remove_prefix(progress.consumed);
      const std::string_view text(text_.data(), progress.produced);
      if (first_bytes_.size() < kMagicBytes) {
        first_bytes_ += text.substr(0, kMagicBytes - first_bytes_.size());
        if (For(first_bytes_)) return Unsupported("compressed UTF-16, or nested compression");
      }
      if (!text.empty()) APPENDFS_RETURN_IF_ERROR(sink(text));
      APPENDFS_RETURN_IF_ERROR(progress.status);
      is_full = progress.produced == text_.size();
    }
    return absl::OkStatus();
  }
  absl::Status Finish() final {
    if (IsComplete()) return absl::OkStatus();
    return MakeError(v1::INPUT_OUTPUT, "ends in the middle of its compressed text");
  }

 protected:
  struct Progress {
    size_t consumed = 0, produced = 0;  // valid even after an error
    absl::Status status;
  };
  virtual Progress Decode(std::string_view in, std::span<char> out) = 0;
  // Returns true if the input so far ends with a complete stream.
  virtual bool IsComplete() = 0;

  // After an error, libzstd and liblz4 do not report the text that the same call has decoded.
  // Returns input that ends before the next block header, so that no call both completes a block
  // and fails. `hint` is the library's request for the rest of a block and the next header.
  static std::string_view UpToNextHeader(std::string_view in, size_t hint, size_t header_bytes) {
    return in.substr(0, hint > header_bytes ? hint - header_bytes : 1);
  }

 private:
  std::string text_ = std::string(kTextBytes, '\0');
  std::string first_bytes_;  // of the output, which must be plain text
};

class GzipDecompressor final : public StreamDecompressor {
 public:
  GzipDecompressor() { inflateInit2(&stream_, kGzip); }
  ~GzipDecompressor() override { inflateEnd(&stream_); }

 private:
  Progress Decode(std::string_view in, std::span<char> out) override {
    if (ended_) {
      // Skip zero padding after a stream, as on tapes.
      if (in.empty() || in[0] == 0) return {std::min(in.size(), in.find_first_not_of('\0'))};
      inflateReset(&stream_);
    }
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(in.data()));
    stream_.avail_in = static_cast<uInt>(in.size());
    stream_.next_out = reinterpret_cast<Bytef*>(out.data());
    stream_.avail_out = static_cast<uInt>(out.size());
    const int code = inflate(&stream_, Z_NO_FLUSH);
    ended_ = code == Z_STREAM_END;
    Progress progress{in.size() - stream_.avail_in, out.size() - stream_.avail_out};
    if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR)
      progress.status = Damaged("gzip", stream_.msg == nullptr ? "an unknown error" : stream_.msg);
    return progress;
  }
  bool IsComplete() override { return ended_; }

  z_stream stream_{};
  bool ended_ = false;
};

class ZstdDecompressor final : public StreamDecompressor {
 public:
  ZstdDecompressor() { ZSTD_DCtx_setParameter(stream_, ZSTD_d_windowLogMax, kMaxWindowLog); }
  ~ZstdDecompressor() override { ZSTD_freeDCtx(stream_); }

 private:
  Progress Decode(std::string_view in, std::span<char> out) override {
    if (hint_ == 0 && in.empty()) return {};
    in = UpToNextHeader(in, hint_, /*header_bytes=*/3);
    ZSTD_inBuffer input{in.data(), in.size(), 0};
    ZSTD_outBuffer output{out.data(), out.size(), 0};
    hint_ = ZSTD_decompressStream(stream_, &output, &input);
    Progress progress{input.pos, output.pos};
    if (ZSTD_isError(hint_) != 0) progress.status = Damaged("zstd", ZSTD_getErrorName(hint_));
    return progress;
  }
  bool IsComplete() override { return hint_ == 0; }

  ZSTD_DCtx* const stream_ = ZSTD_createDCtx();
  size_t hint_ = 1;  // last result of ZSTD_decompressStream; 0 at a frame boundary
};

class Lz4Decompressor final : public StreamDecompressor {
 public:
  Lz4Decompressor() { LZ4F_createDecompressionContext(&stream_, LZ4F_VERSION); }
  ~Lz4Decompressor() override { LZ4F_freeDecompressionContext(stream_); }

 private:
  Progress Decode(std::string_view in, std::span<char> out) override {
    if (hint_ == 0 && in.empty()) return {};
    in = UpToNextHeader(in, hint_, LZ4F_BLOCK_HEADER_SIZE + LZ4F_BLOCK_CHECKSUM_SIZE);
    Progress progress{in.size(), out.size()};
    hint_ = LZ4F_decompress(stream_, out.data(), &progress.produced, in.data(), &progress.consumed,
                            nullptr);
    if (LZ4F_isError(hint_) != 0) return {.status = Damaged("lz4", LZ4F_getErrorName(hint_))};
    return progress;
  }
  bool IsComplete() override { return hint_ == 0; }

  LZ4F_dctx* stream_ = nullptr;
  size_t hint_ = 1;  // last result of LZ4F_decompress; 0 at a frame boundary
};

class XzDecompressor final : public StreamDecompressor {
 public:
  XzDecompressor() : code_(lzma_stream_decoder(&stream_, UINT64_MAX, LZMA_CONCATENATED)) {}
  ~XzDecompressor() override { lzma_end(&stream_); }

 private:
  Progress Decode(std::string_view in, std::span<char> out) override {
    stream_.next_in = reinterpret_cast<const uint8_t*>(in.data());
    stream_.avail_in = in.size();
    stream_.next_out = reinterpret_cast<uint8_t*>(out.data());
    stream_.avail_out = out.size();
    if (code_ == LZMA_OK) code_ = lzma_code(&stream_, LZMA_RUN);
    Progress progress{in.size() - stream_.avail_in, out.size() - stream_.avail_out};
    if (code_ == LZMA_MEM_ERROR)
      progress.status = MakeError(v1::INPUT_OUTPUT, "needs more memory than xz could allocate");
    else if (code_ != LZMA_OK)
      progress.status =
          Damaged("xz", code_ == LZMA_OPTIONS_ERROR ? "unsupported options" : "corrupt data");
    return progress;
  }
  bool IsComplete() override { return lzma_code(&stream_, LZMA_FINISH) == LZMA_STREAM_END; }

  lzma_stream stream_{};
  lzma_ret code_;
};

class Bzip2Decompressor final : public StreamDecompressor {
 public:
  ~Bzip2Decompressor() override { BZ2_bzDecompressEnd(&stream_); }

 private:
  Progress Decode(std::string_view in, std::span<char> out) override {
    if (IsComplete()) {
      if (in.empty()) return {};
      BZ2_bzDecompressInit(&stream_, /*verbosity=*/0, /*small=*/0);
    }
    stream_.next_in = const_cast<char*>(in.data());
    stream_.avail_in = static_cast<unsigned>(in.size());
    stream_.next_out = out.data();
    stream_.avail_out = static_cast<unsigned>(out.size());
    const int code = BZ2_bzDecompress(&stream_);
    Progress progress{in.size() - stream_.avail_in, out.size() - stream_.avail_out};
    if (code == BZ_STREAM_END)
      BZ2_bzDecompressEnd(&stream_);
    else if (code != BZ_OK)
      progress.status =
          Damaged("bzip2", code == BZ_DATA_ERROR_MAGIC ? "trailing garbage" : "corrupt data");
    return progress;
  }
  bool IsComplete() override { return stream_.state == nullptr; }

  bz_stream stream_{};
};

class Utf16Decoder final : public Decompressor {
 public:
  explicit Utf16Decoder(bool is_big_endian) : is_big_endian_(is_big_endian) {}

  absl::Status Decompress(std::string_view bytes, Sink sink) override {
    pending_ += bytes;
    std::string text;
    size_t at = 0;
    for (; at + 2 <= pending_.size(); at += 2) {
      char32_t code = UnitAt(at);
      if (code >= 0xd800 && code < 0xdc00) {
        if (at + 4 > pending_.size()) break;
        if (const char32_t low = UnitAt(at + 2); low >= 0xdc00 && low < 0xe000) {
          code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
          at += 2;
        }
      }
      // Each run of a program may have appended a byte order mark.
      if (code != 0xfeff) AppendUtf8(code >= 0xd800 && code < 0xe000 ? 0xfffd : code, text);
    }
    pending_.erase(0, at);
    return text.empty() ? absl::OkStatus() : sink(text);
  }
  absl::Status Finish() override {
    if (pending_.empty()) return absl::OkStatus();
    return MakeError(v1::INPUT_OUTPUT, "ends in the middle of a UTF-16 character");
  }

 private:
  char32_t UnitAt(size_t at) const {
    const auto byte = [&](size_t index) { return static_cast<uint8_t>(pending_[at + index]); };
    return static_cast<char32_t>(is_big_endian_ ? byte(0) << 8 | byte(1) : byte(1) << 8 | byte(0));
  }

  const bool is_big_endian_;
  std::string pending_;
};

class UnsupportedDecompressor final : public Decompressor {
 public:
  explicit UnsupportedDecompressor(std::string_view format) : format_(format) {}
  absl::Status Decompress(std::string_view, Sink) override { return Finish(); }
  absl::Status Finish() override { return Unsupported(format_); }

 private:
  const std::string_view format_;
};

// Returns true for a zstd data frame, or a skippable frame, with which pzstd output begins.
bool IsZstd(std::string_view first_bytes) {
  return first_bytes.starts_with("\x28\xb5\x2f\xfd") ||
         (!first_bytes.empty() && (first_bytes[0] & 0xf0) == 0x50 &&
          first_bytes.substr(1).starts_with("\x2a\x4d\x18"));
}

// A text can start with "BZh", so also check the magic number of the first block or of the end.
bool IsBzip2(std::string_view first_bytes) {
  if (!first_bytes.starts_with("BZh") || first_bytes.size() < 10) return false;
  const std::string_view block = first_bytes.substr(4, 6);
  return block == "1AY&SY" || block == "\x17\x72\x45\x38\x50\x90";
}

// Returns true for five ASCII characters in UTF-16, in either byte order.
bool IsUtf16WithoutMark(std::string_view first_bytes) {
  constexpr size_t kCheckedBytes = 10;
  if (first_bytes.size() < kCheckedBytes) return false;
  const size_t zero = first_bytes[0] == 0 ? 0 : 1;
  for (size_t i = 0; i < kCheckedBytes; ++i)
    if (i % 2 == zero ? first_bytes[i] != 0 : first_bytes[i] < ' ' || first_bytes[i] > '~')
      return false;
  return true;
}

// A service that logs raw input can begin a text log with any two bytes. So such a short signature
// also needs a byte that text lacks, as in a gzip header or in each line end of UTF-16.
bool HasShortSignature(std::string_view first_bytes, std::string_view signature) {
  return first_bytes.starts_with(signature) &&
         std::ranges::any_of(first_bytes.substr(0, Decompressor::kMagicBytes),
                             [](unsigned char byte) { return byte < '\a'; });
}

}  // namespace

std::unique_ptr<Decompressor> Decompressor::For(std::string_view first_bytes) {
  constexpr std::pair<std::string_view, std::string_view> kUnsupported[] = {
      {"\x02\x21\x4c\x18", "lz4 -l"},
      {"PK\x03\x04", "zip"},
      {"7z\xbc\xaf\x27\x1c", "7z"},
      {"Rar!\x1a\x07", "rar"},
      {"LZIP\x01", "lzip"},
      {"\x89LZO", "lzop"},
      {{"\x5d\0\0", 3}, "lzma"},
      {{"\xff\x06\0\0sNaPpY", 10}, "snappy"},
      {{"\xff\xfe\0\0", 4}, "UTF-32"},
      {{"\0\0\xfe\xff", 4}, "UTF-32"}};
  for (const auto& [magic, format] : kUnsupported)
    if (first_bytes.starts_with(magic)) return std::make_unique<UnsupportedDecompressor>(format);
  if (HasShortSignature(first_bytes, "\x1f\x9d"))
    return std::make_unique<UnsupportedDecompressor>("compress");
  if (HasShortSignature(first_bytes, "\x1f\x8b")) return std::make_unique<GzipDecompressor>();
  if (IsZstd(first_bytes)) return std::make_unique<ZstdDecompressor>();
  if (first_bytes.starts_with("\xfd\x37zXZ")) return std::make_unique<XzDecompressor>();
  if (IsBzip2(first_bytes)) return std::make_unique<Bzip2Decompressor>();
  if (first_bytes.starts_with("\x04\x22\x4d\x18")) return std::make_unique<Lz4Decompressor>();
  if (HasShortSignature(first_bytes, "\xff\xfe"))
    return std::make_unique<Utf16Decoder>(/*is_big_endian=*/false);
  if (HasShortSignature(first_bytes, "\xfe\xff"))
    return std::make_unique<Utf16Decoder>(/*is_big_endian=*/true);
  if (IsUtf16WithoutMark(first_bytes))
    return std::make_unique<UnsupportedDecompressor>("UTF-16 without a byte order mark");
  return nullptr;
}

}  // namespace appendfs
