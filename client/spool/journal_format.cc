#include "client/spool/journal_format.h"

#include <bit>
#include <charconv>
#include <cstdio>
#include <cstring>

#include "common/str_cat.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs::spool_format {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr std::string_view kMagic = "AFSSPOOL";
constexpr std::string_view kSegmentPrefix = "journal-";
constexpr size_t kExtentBytes = 20;
constexpr uint64_t kAnywhere = ~uint64_t{0};

template <class Number>
void PutNumber(std::string& to, size_t at, Number number) {
  StoreLittleEndian(number, to.data() + at);
}
template <class Number>
Number GetNumber(std::string_view from, size_t at) {
  return LoadLittleEndian<Number>(from.data() + at);
}

}  // namespace

std::string EncodeExtent(const Extent& extent) {
  std::string bytes(kExtentBytes, '\0');
  PutNumber(bytes, 4, extent.first);
  PutNumber(bytes, 8, extent.last);
  PutNumber(bytes, 12, extent.bytes);
  PutNumber(bytes, 0, Crc32c(std::string_view(bytes).substr(4)));
  return bytes;
}

Extent DecodeExtent(std::string_view bytes) {
  bytes = bytes.substr(0, kExtentBytes);  // the journal overwrites the file, and never shortens it
  if (bytes.size() != kExtentBytes || GetNumber<uint32_t>(bytes, 0) != Crc32c(bytes.substr(4)))
    return {};
  return {GetNumber<uint32_t>(bytes, 4), GetNumber<uint32_t>(bytes, 8),
          GetNumber<uint64_t>(bytes, 12)};
}

std::string SegmentHeader() {
  std::string header(kSegmentHeaderBytes, '\0');
  header.replace(0, kMagic.size(), kMagic);
  PutNumber(header, 8, kVersion);
  PutNumber(header, 12, Crc32c(std::string_view(header).substr(0, 12)));
  return header;
}

absl::Status CheckSegmentHeader(std::string_view bytes, const std::string& path) {
  if (bytes.size() < kSegmentHeaderBytes || bytes.substr(0, kMagic.size()) != kMagic ||
      GetNumber<uint32_t>(bytes, 12) != Crc32c(bytes.substr(0, 12)))
    return MakeError(v1::NOT_READY, StrCat(path, " has no valid header"));
  const auto version = GetNumber<uint32_t>(bytes, 8);
  if (version > kVersion)
    return MakeError(
        v1::VERSION_MISMATCH,
        StrCat(path, " has format ", version, ", but this release supports only formats up to ",
               kVersion, ": mount with the release that wrote it"));
  return absl::OkStatus();
}

std::string Encode(const Record& record) {
  std::string header(kRecordHeaderBytes, '\0');
  PutNumber<uint32_t>(header, 4, record.mark ? 2 : record.moved_to ? 3 : 1);
  PutNumber(header, 8, record.bytes);
  PutNumber(header, 12, record.crc32c);
  PutNumber(header, 16, record.inode.value());
  PutNumber(header, 24, record.sequence.value());
  PutNumber(header, 32, record.expected ? record.expected->bytes() : kAnywhere);
  PutNumber(header, 40, record.records);
  PutNumber(header, 44, record.span_ms);
  PutNumber(header, 48, record.written_ns);
  PutNumber(header, 56, record.moved_to.value());
  PutNumber(header, 0, Crc32c(std::string_view(header).substr(4)));
  return header;
}

std::optional<Record> Decode(std::string_view header) {
  if (header.size() < kRecordHeaderBytes ||
      GetNumber<uint32_t>(header, 0) != Crc32c(header.substr(4, kRecordHeaderBytes - 4)))
    return std::nullopt;
  Record record;
  record.mark = GetNumber<uint32_t>(header, 4) == 2;
  record.bytes = GetNumber<uint32_t>(header, 8);
  record.crc32c = GetNumber<uint32_t>(header, 12);
  record.inode = InodeId(GetNumber<uint64_t>(header, 16));
  record.sequence = Sequence(GetNumber<uint64_t>(header, 24));
  const auto expected = GetNumber<uint64_t>(header, 32);
  if (expected != kAnywhere) record.expected = FileOffset(expected);
  record.records = GetNumber<uint32_t>(header, 40);
  record.span_ms = GetNumber<uint32_t>(header, 44);
  record.written_ns = GetNumber<uint64_t>(header, 48);
  if (GetNumber<uint32_t>(header, 4) == 3)
    record.moved_to = InodeId(GetNumber<uint64_t>(header, 56));
  return record;
}

std::string SegmentName(uint64_t number) {
  char name[32];
  std::snprintf(name, sizeof name, "%s%016llu", kSegmentPrefix.data(),
                static_cast<unsigned long long>(number));
  return name;
}

std::optional<uint64_t> SegmentNumber(std::string_view name) {
  if (name.substr(0, kSegmentPrefix.size()) != kSegmentPrefix) return std::nullopt;
  name.remove_prefix(kSegmentPrefix.size());
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size() || number == 0) return std::nullopt;
  return number;
}

}  // namespace appendfs::spool_format
