#include "chunkserver/store/manifest.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr std::string_view kManifestMagic = "AFSMNFT1";

}  // namespace

void TrimManifest(Manifest& manifest) {
  if (manifest.size() <= kMaxManifestEntries) return;
  std::vector<std::pair<uint64_t, ChunkHandle>> by_age;
  for (const auto& [handle, sequence] : manifest) by_age.emplace_back(sequence, handle);
  const auto kept = by_age.end() - kMaxManifestEntries;
  std::ranges::nth_element(by_age, kept);
  for (auto old = by_age.begin(); old != kept; ++old) manifest.erase(old->second);
}

std::string EncodeManifest(uint64_t disk_id, const Manifest& manifest) {
  std::string out;
  ByteWriter writer(out);
  writer.Bytes(kManifestMagic);
  writer.U64(disk_id);
  writer.U32(static_cast<uint32_t>(manifest.size()));
  for (const auto& [handle, sequence] : manifest) {
    writer.U64(handle.value());
    writer.U64(sequence);
  }
  writer.U32(Crc32c(out));
  return out;
}

absl::StatusOr<Manifest> DecodeManifest(std::string_view content, uint64_t disk_id,
                                        const std::string& path) {
  ByteReader reader(content);
  reader.Bytes(kManifestMagic.size() + sizeof disk_id);
  const size_t count = std::min<size_t>(reader.U32(), content.size() / 16);
  Manifest manifest;
  for (size_t i = 0; i < count; ++i) {
    const ChunkHandle handle(reader.U64());
    manifest[handle] = reader.U64();
  }
  if (content != EncodeManifest(disk_id, manifest))
    return MakeError(v1::INPUT_OUTPUT, StrCat(path, ": damaged; the next checkpoint rewrites it"));
  return manifest;
}

}  // namespace appendfs
