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
    if (IsCompressedName(name) && !HasRotationStamp(original)) {
      logrotate_copies_.emplace(std::pair(file.directory, std::string(original)), &file);
      for (const std::string& log : LogNamesOf(name))
        logrotate_copies_.emplace(std::pair(file.directory, log), &file);
    }
    if (!HasRotationStamp(original) || file.status.rotated) continue;
    copies_[file.directory].emplace(original, &file);
  }
}

std::set<std::string> CompressedCopies::NamesOf(InodeId log, const SelectedFile& current) const {
  const auto [lost, is_new] = lost_names_.try_emplace(current.directory);
  if (is_new) {
    // After an error, the gap is reported.
    const auto all = NameCache(client_, {})
                         .ListLostNames(current.directory, 0)
                         .value_or(v1::ListLostNamesResponse());
    for (const v1::LostName& one : all.names()) lost->second.emplace(one.log_id(), one.name());
  }
  std::set names = {std::string(LastComponent(current.entry_path))};
  for (auto [at, end] = lost->second.equal_range(log); at != end; ++at) names.insert(at->second);
  return names;
}

std::optional<uint64_t> CompressedCopies::FindLogrotateCopy(const LogGap& gap,
                                                            const SelectedFile& current) const {
  if (gap.log == LogOf(current.status)) return std::nullopt;
  const std::pair key(current.directory, std::string(LastComponent(current.entry_path)));
  for (auto [at, end] = logrotate_copies_.equal_range(key); at != end; ++at) {
    // A copy keeps its file's mtime, which lies in the time in which the file had the log's name.
    const FileStatus& copy = at->second->status;
    if (copy.inode < gap.log || copy.mtime_ns < gap.after_ns || copy.mtime_ns > gap.until_ns)
      continue;
    const absl::StatusOr<uint32_t> size = DecodedSizeOf(client_, *at->second, /*is_old=*/false);
    if (!size.ok()) continue;
    if (*size == static_cast<uint32_t>(gap.end - gap.begin)) return gap.end - gap.begin;
    if (gap.may_be_longer || copy.mtime_ns == gap.until_ns) return *size;
  }
  return std::nullopt;
}

std::optional<uint64_t> CompressedCopies::CountCopied(const LogGap& gap, const SelectedLog& log,
                                                      const SelectedFile& current,
                                                      uint64_t since_ns) const {
  const std::optional<uint64_t> last = FindLogrotateCopy(gap, current);
  if (last && (gap.may_be_longer || *last >= gap.end - gap.begin)) return std::nullopt;
  if (!copies_.contains(current.directory)) return last.value_or(0);
  LogGap rest = gap;
  rest.end -= last.value_or(0);
  uint64_t copied = 0;
  for (const std::string& name : NamesOf(gap.log, current)) {
    const std::optional<uint64_t> count = CountNamed(rest, log, current.directory, name, since_ns);
    if (!count) return count;
    copied = std::max(copied, *count);
  }
  return copied + last.value_or(0);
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
    if (!size.ok() || *size > gap.end - gap.begin - bytes) break;
    bytes += *size;
    if (static_cast<uint32_t>(gap.end - gap.begin - bytes) == 0)
      return gap.may_be_longer ? std::optional(bytes) : std::nullopt;
  }
  return bytes;
}

}  // namespace appendfs::cli
