#include "cli/files/compressed_copies.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/time/time.h"
#include "cli/files/log_reader.h"
#include "client/follow/rotation_tracker.h"
#include "client/meta/path.h"
#include "client/search/decompressor.h"
#include "common/log_chain.h"

namespace appendfs::cli {
namespace {

// A larger copy from before the time range is not worth decoding just to avoid a warning.
constexpr uint64_t kMaxOldCopyBytes = 1 << 20;

// Returns the size of the file's text modulo 2^32, which is what gzip stores in its last four bytes
// (RFC 1952). Other formats have to be decoded.
absl::StatusOr<uint32_t> DecodedSizeOf(Client& client, const SelectedFile& file, bool is_old) {
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, OpenSelectedFile(client, file));
  APPENDFS_ASSIGN_OR_RETURN(const Buffer magic,
                            source.file->Read(FileOffset(0), Decompressor::kMagicBytes));
  const std::unique_ptr<Decompressor> decoder = Decompressor::For(magic.view());
  if (!decoder) return static_cast<uint32_t>(source.size);
  uint32_t size = 0;
  if (magic.view().starts_with("\x1f\x8b") && source.size > sizeof size) {
    APPENDFS_ASSIGN_OR_RETURN(
        const Buffer last, source.file->Read(FileOffset(source.size - sizeof size), sizeof size));
    for (const char byte : last.view()) size = size >> 8 | static_cast<uint32_t>(byte) << 24;
    return size;
  }
  if (is_old && source.size > kMaxOldCopyBytes)
    return MakeError(v1::TOO_LARGE, "the copy is too large to decode");
  APPENDFS_RETURN_IF_ERROR(CopyRange(source, {0, source.size}, [&](std::string_view bytes) {
    return decoder->Decompress(bytes, [&size](std::string_view text) {
      size += static_cast<uint32_t>(text.size());
      return absl::OkStatus();
    });
  }));
  return size;
}

}  // namespace

CompressedCopies::CompressedCopies(Client& client, const std::vector<SelectedFile>& files)
    : client_(client) {
  for (const SelectedFile& file : files) {
    const std::string_view name = LastComponent(file.entry_path);
    const std::string_view original =
        HasRotationStamp(name) ? name : name.substr(0, name.rfind('.'));
    if (IsCompressedName(name) && !HasRotationStamp(original))
      for (const std::string& log : LogNamesOf(name))
        logrotate_copies_.emplace(std::pair(file.directory, log), &file);
    if (!HasRotationStamp(original) || file.status.rotated) continue;
    copies_[file.directory].emplace(original, &file);
    names_by_mtime_.emplace(file.status.mtime_ns, WithoutRotationStamp(original));
  }
}

bool CompressedCopies::HasLogrotateCopy(const LogGap& gap, const SelectedFile& current) const {
  if (gap.begin > 0 || gap.log == LogOf(current.status)) return false;
  const auto [first, last] = logrotate_copies_.equal_range(
      {current.directory, std::string(LastComponent(current.entry_path))});
  return std::any_of(first, last, [&](const auto& entry) {
    // A copy keeps its file's mtime, which lies in the time in which the file had the log's name.
    const SelectedFile& copy = *entry.second;
    if (copy.status.inode < gap.log || copy.status.mtime_ns < gap.after_ns ||
        copy.status.mtime_ns > gap.until_ns)
      return false;
    return gap.may_be_longer || copy.status.mtime_ns == gap.until_ns ||
           DecodedSizeOf(client_, copy, /*is_old=*/false).value_or(0) ==
               static_cast<uint32_t>(gap.end);
  });
}

std::optional<uint64_t> CompressedCopies::CountCopied(const LogGap& gap, const SelectedLog& log,
                                                      const SelectedFile& current,
                                                      uint64_t since_ns) const {
  if (HasLogrotateCopy(gap, current)) return std::nullopt;
  if (!copies_.contains(current.directory)) return 0;
  // The log may have been renamed since. A copy keeps the time of its file's last append.
  const std::string_view own = LastComponent(current.entry_path);
  std::vector<std::string> names = {std::string(own)};
  for (const std::string& name : LogNamesOf(own))
    if (own.starts_with(name)) names.push_back(name);
  for (auto [at, end] = names_by_mtime_.equal_range(gap.until_ns); at != end; ++at)
    names.emplace_back(at->second);
  uint64_t first_count = 0;
  for (const std::string& name : names) {
    const std::optional<uint64_t> count = CountNamed(gap, log, current.directory, name, since_ns);
    if (!count) return count;
    if (first_count == 0) first_count = *count;
  }
  return first_count;
}

std::optional<uint64_t> CompressedCopies::CountNamed(const LogGap& gap, const SelectedLog& log,
                                                     InodeId directory, const std::string& name,
                                                     uint64_t since_ns) const {
  const auto& copies = copies_.at(directory);
  // Stamps sort by time, so the missing files had names between those of their neighbours.
  std::string after = name + ".", before = name + "/";
  for (const SelectedFile& file : log.files) {
    const std::string own(LastComponent(file.entry_path));
    if (LogOf(file.status) != gap.log || own == name || WithoutRotationStamp(own) != name) continue;
    if (file.status.log_offset < gap.begin)
      after = own;
    else
      before = std::min(before, own);
  }
  const absl::Time since = absl::FromUnixSeconds(static_cast<int64_t>(since_ns / 1'000'000'000));
  const std::string oldest = name + absl::FormatTime(".%Y%m%dT%H%M%SZ", since, absl::UTCTimeZone());
  uint64_t bytes = 0;
  for (auto copy = std::make_reverse_iterator(copies.lower_bound(before));
       copy != copies.rend() && copy->first > after; ++copy) {
    // The copies of another log of this name are older than the gap's log, or newer than the gap.
    const FileStatus& status = copy->second->status;
    if (WithoutRotationStamp(copy->first) != name || status.inode < gap.log ||
        (gap.until_ns != 0 && status.mtime_ns > gap.until_ns && status.mtime_ns < status.ctime_ns))
      continue;
    const absl::StatusOr<uint32_t> size =
        DecodedSizeOf(client_, *copy->second, /*is_old=*/copy->first < oldest);
    if (!size.ok()) break;
    bytes += *size;
    if (static_cast<uint32_t>(gap.end - gap.begin - bytes) == 0)
      return gap.may_be_longer ? std::optional(bytes) : std::nullopt;
  }
  return bytes < gap.end - gap.begin ? bytes : 0;
}

}  // namespace appendfs::cli
