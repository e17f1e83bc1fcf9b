#include "chunkserver/store/layout.h"

#include <charconv>

#include "absl/strings/str_format.h"

namespace appendfs::layout {
namespace {

constexpr size_t kHandleDigits = 16;

FileName ChunkName(ChunkHandle handle, std::string_view suffix) {
  FileName name{};
  uint64_t rest = handle.value();
  for (size_t i = kHandleDigits; i-- > 0; rest /= 16) name[i] = "0123456789abcdef"[rest % 16];
  suffix.copy(&name[kHandleDigits], suffix.size());
  return name;
}

std::string ChunkPath(const std::string& dir, ChunkHandle handle, const FileName& name) {
  return FanOutDirectory(dir, FanOutOf(handle)) + "/" + name.data();
}

template <class Number>
bool ParseAll(std::string_view text, Number& into, int base) {
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), into, base);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

std::string FanOutDirectory(const std::string& dir, uint32_t index) {
  return absl::StrFormat("%s/%02x", ChunksDirectory(dir), index);
}

FileName DataName(ChunkHandle handle) { return ChunkName(handle, ".data"); }
FileName CompressedName(ChunkHandle handle) { return ChunkName(handle, ".zst"); }
FileName SidecarName(ChunkHandle handle) { return ChunkName(handle, ".meta"); }

std::string DataPath(const std::string& dir, ChunkHandle handle) {
  return ChunkPath(dir, handle, DataName(handle));
}

std::string CompressedPath(const std::string& dir, ChunkHandle handle) {
  return ChunkPath(dir, handle, CompressedName(handle));
}

std::string SidecarPath(const std::string& dir, ChunkHandle handle) {
  return ChunkPath(dir, handle, SidecarName(handle));
}

std::string StampsPath(const std::string& dir, ChunkHandle handle) {
  return ChunkPath(dir, handle, ChunkName(handle, ".times"));
}

std::string SegmentName(uint32_t number) { return absl::StrFormat("%04u.seg", number); }

std::optional<ChunkFileName> ParseChunkFileName(std::string_view name) {
  uint64_t handle = 0;
  if (name.size() <= kHandleDigits || !ParseAll(name.substr(0, kHandleDigits), handle, 16) ||
      handle == 0)
    return std::nullopt;
  std::string_view suffix = name.substr(kHandleDigits);
  if (suffix == ".data") return ChunkFileName{ChunkHandle(handle), ChunkFileName::Kind::kData};
  if (suffix == ".zst") return ChunkFileName{ChunkHandle(handle), ChunkFileName::Kind::kCompressed};
  if (suffix == ".meta") return ChunkFileName{ChunkHandle(handle), ChunkFileName::Kind::kSidecar};
  if (suffix == ".times") return ChunkFileName{ChunkHandle(handle), ChunkFileName::Kind::kStamps};
  if (suffix.ends_with(".tmp") || suffix.ends_with(".import"))
    return ChunkFileName{ChunkHandle(handle), ChunkFileName::Kind::kUnfinished};
  return std::nullopt;
}

std::optional<uint32_t> ParseSegmentName(std::string_view name) {
  uint32_t number = 0;
  if (!name.ends_with(".seg") || !ParseAll(name.substr(0, name.size() - 4), number, 10))
    return std::nullopt;
  return number;
}

}  // namespace appendfs::layout
