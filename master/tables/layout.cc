#include "master/tables/layout.h"

#include <charconv>

namespace appendfs::layout {
namespace {

template <class Number>
void AppendBigEndian(std::string& out, Number number) {
  for (int shift = 8 * (sizeof(Number) - 1); shift >= 0; shift -= 8)
    out.push_back(static_cast<char>((number >> shift) & 0xff));
}

constexpr size_t kIdBytes = 8;

}  // namespace

std::string EncodeNumber(uint64_t number) {
  std::string out;
  out.reserve(kIdBytes);
  AppendBigEndian(out, number);
  return out;
}

std::optional<uint64_t> DecodeNumber(std::string_view bytes) {
  if (bytes.size() != kIdBytes) return std::nullopt;
  uint64_t number = 0;
  for (char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

std::string EncodeLogPosition(LogPosition position) {
  std::string bytes = EncodeNumber(position.index);
  AppendBigEndian(bytes, position.term);
  return bytes;
}

std::optional<LogPosition> DecodeLogPosition(std::string_view bytes) {
  if (bytes.size() != 2 * kIdBytes) return std::nullopt;
  return LogPosition{*DecodeNumber(bytes.substr(0, kIdBytes)),
                     *DecodeNumber(bytes.substr(kIdBytes))};
}

std::optional<uint64_t> NumberIn(std::string_view key, std::string_view prefix) {
  uint64_t number = 0;
  if (!key.starts_with(prefix)) return std::nullopt;
  const char* const end = key.data() + key.size();
  const auto [read_to, error] = std::from_chars(key.data() + prefix.size(), end, number);
  if (error != std::errc() || read_to != end) return std::nullopt;
  return number;
}

std::string DentryKey(InodeId parent, std::string_view name) {
  std::string key = EncodeNumber(parent.value());
  key.append(name);
  return key;
}

std::string_view DentryName(std::string_view key) {
  return key.substr(kIdBytes < key.size() ? kIdBytes : key.size());
}

std::string XattrKey(InodeId inode, std::string_view name) { return DentryKey(inode, name); }
std::string_view XattrName(std::string_view key) { return DentryName(key); }

std::string ChunkKey(InodeId inode, uint32_t index) {
  std::string key = EncodeNumber(inode.value());
  AppendBigEndian(key, index);
  return key;
}

std::string LogKey(InodeId log) { return "log." + IdKey(log); }

std::string ResultKey(ClientId client, uint64_t sequence) {
  std::string key = EncodeNumber(client.value());
  AppendBigEndian(key, sequence);
  return key;
}

std::optional<uint64_t> ResultSequence(std::string_view key) {
  if (key.size() != 2 * kIdBytes) return std::nullopt;
  return DecodeNumber(key.substr(kIdBytes));
}

std::string QuotaKey(uint64_t quota) { return EncodeNumber(quota); }

std::string QuotaWalkKey(uint64_t quota, InodeId directory) {
  std::string key = EncodeNumber(quota);
  AppendBigEndian(key, directory.value());
  return key;
}

std::string TrashKey(uint64_t until_ns, InodeId inode) {
  std::string key = EncodeNumber(until_ns);
  AppendBigEndian(key, inode.value());
  return key;
}

std::optional<TrashKeyParts> DecodeTrashKey(std::string_view key) {
  if (key.size() != 2 * kIdBytes) return std::nullopt;
  return TrashKeyParts{*DecodeNumber(key.substr(0, kIdBytes)),
                       InodeId(*DecodeNumber(key.substr(kIdBytes)))};
}

}  // namespace appendfs::layout
