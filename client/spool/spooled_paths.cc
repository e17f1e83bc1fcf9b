#include "client/spool/spooled_paths.h"

#include <algorithm>
#include <charconv>
#include <sstream>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

// The maximum length of an escaped path. With the suffix ".inode-N" it stays below NAME_MAX.
constexpr size_t kMaxEscapedBytes = 220;
// Up to this many entries are kept though unused, so that a log which is spooled again and again
// does not cost a rewrite of the file each time.
constexpr size_t kMaxUnusedPaths = 1024;
constexpr uint64_t kMinRewriteBytes = 4096;

// Validates a name from the paths file, which has no checksum. A zero byte would cut ".inode-N" off
// the name in refused/.
bool IsUsableName(std::string_view name) {
  return name.size() <= kMaxEscapedBytes && std::ranges::none_of(name, [](unsigned char byte) {
           return byte < ' ' || byte == 0x7f || byte == '/';
         });
}

}  // namespace

std::string SpooledPaths::EscapePath(std::string_view path) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  if (path.starts_with('/')) path.remove_prefix(1);
  std::string name;
  for (const char c : path) {
    const auto byte = static_cast<unsigned char>(c);
    // A leading dot would hide the file from `ls` and `*`.
    if (byte <= ' ' || byte == 0x7f || c == '/' || c == '%' || (c == '.' && name.empty()))
      name += {'%', kHex[byte >> 4], kHex[byte & 15]};
    else
      name += c;
  }
  // Keep the end of the path, which identifies the file best.
  if (name.size() > kMaxEscapedBytes) name.replace(0, name.size() - kMaxEscapedBytes + 1, "~");
  return name;
}

SpooledPaths::SpooledPaths(FileSystem& disk, const std::string& spool)
    : disk_(disk), file_(spool + "/paths") {
  std::istringstream lines(ReadWholeFile(disk_, file_).value_or(""));
  uint64_t inode = 0;
  for (std::string name; lines >> inode >> name;)
    if (IsUsableName(name)) names_[InodeId(inode)] = name;
}

void SpooledPaths::Set(InodeId inode, std::string_view path) {
  std::string name = EscapePath(path);
  if (name.empty() || names_[inode] == name) return;
  unsaved_ += StrCat(inode, " ", name, "\n");
  names_[inode] = std::move(name);
}

void SpooledPaths::Save(const std::function<bool(InodeId)>& needed) {
  if (unsaved_.empty() || (file_bytes_ < rewrite_at_ && AppendUnsaved().ok())) return;
  rewrite_at_ = 0;
  if (names_.size() > kMaxUnusedPaths)
    std::erase_if(names_, [&needed](const auto& entry) { return !needed(entry.first); });
  std::string text;
  for (const auto& [inode, name] : names_) text += StrCat(inode, " ", name, "\n");
  if (!ReplaceFile(disk_, file_, text).ok()) return;
  unsaved_.clear();
  file_bytes_ = text.size();
  // Rewriting only after the file has doubled keeps the cost linear in the number of paths.
  rewrite_at_ = 2 * file_bytes_ + kMinRewriteBytes;
}

absl::Status SpooledPaths::AppendUnsaved() {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, disk_.Open(file_, FileSystem::OpenMode::kReadWrite));
  APPENDFS_RETURN_IF_ERROR(file->Write(file_bytes_, unsaved_));
  APPENDFS_RETURN_IF_ERROR(file->Sync());
  file_bytes_ += std::exchange(unsaved_, {}).size();
  return absl::OkStatus();
}

std::string SpooledPaths::NameOf(InodeId inode) const {
  const auto found = names_.find(inode);
  return found == names_.end() ? "" : found->second;
}

std::string SpooledPaths::PathOf(InodeId inode) const {
  const std::string name = NameOf(inode);
  if (name.empty()) return "";
  const bool is_shortened = name.size() == kMaxEscapedBytes && name.front() == '~';
  std::string path = is_shortened ? "..." : "/";
  for (size_t i = is_shortened ? 1 : 0; i < name.size(); ++i) {
    unsigned char byte = name[i];
    if (byte == '%' && i + 2 < name.size()) {
      std::from_chars(&name[i + 1], &name[i + 3], byte, 16);
      i += 2;
    }
    path += static_cast<char>(byte);
  }
  return path;
}

}  // namespace appendfs
