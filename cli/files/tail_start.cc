#include "cli/files/tail_start.h"

#include <algorithm>
#include <utility>

namespace appendfs::cli {
namespace {

constexpr uint64_t kBackwardBlockBytes = 64 << 10, kForwardBlockBytes = 1 << 20;

// Returns the size of a read that probably has `lines` lines.
uint64_t BackwardBlockBytes(uint64_t lines) {
  return 512 * std::clamp<uint64_t>(lines, 8, kBackwardBlockBytes / 512);
}

// Both pass up to `count` newlines of the range, and reduce `count` by those. They return the
// offset after the last one, or else the far end of the range.
absl::StatusOr<uint64_t> PassNewlinesBackward(File& file, ByteRange range, uint64_t& count) {
  for (uint64_t bytes = BackwardBlockBytes(count); count > 0 && range.end > range.begin;
       bytes = kBackwardBlockBytes) {
    const uint64_t at = range.end - std::min(range.end - range.begin, bytes);
    APPENDFS_ASSIGN_OR_RETURN(const Buffer block, file.Read(FileOffset(at), range.end - at));
    if (block.size() != range.end - at)
      return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    for (size_t i = block.size(); i-- > 0;)
      if (block.view()[i] == '\n' && --count == 0) return at + i + 1;
    range.end = at;
  }
  return range.end;
}

absl::StatusOr<uint64_t> PassNewlinesForward(File& file, ByteRange range, uint64_t& count) {
  uint64_t at = range.begin;
  while (count > 0 && at < range.end) {
    APPENDFS_ASSIGN_OR_RETURN(
        const Buffer block,
        file.Read(FileOffset(at), std::min(kForwardBlockBytes, range.end - at)));
    if (block.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    for (size_t i = 0; i < block.size() && count > 0; ++i, ++at)
      if (block.view()[i] == '\n') --count;
  }
  return at;
}

uint64_t CountToPass(const TailOptions& options) {
  return options.from_line > 0 ? options.from_line - 1 : options.lines;
}

// Like the two above, in the direction and the unit of `options`.
absl::StatusOr<uint64_t> PassCount(File& file, ByteRange range, bool is_last,
                                   const TailOptions& options, uint64_t& count) {
  const bool is_forward = options.from_line > 0;
  if (options.counts_bytes) {
    const uint64_t bytes = std::min(count, range.end - range.begin);
    count -= bytes;
    return is_forward ? range.begin + bytes : range.end - bytes;
  }
  if (is_forward) return PassNewlinesForward(file, range, count);
  if (is_last && count > 0 && range.end > range.begin) --range.end;  // no line starts after it
  return PassNewlinesBackward(file, range, count);
}

// `count` is what remains after the whole text. No newline precedes its first line.
bool IsShort(uint64_t count, bool has_text, const TailOptions& options) {
  return options.from_line == 0 && !options.times.is_set() &&
         count > (has_text && !options.counts_bytes ? 1 : 0);
}

}  // namespace

uint64_t FirstTailBytes(const TailOptions& options) {
  return BackwardBlockBytes(options.lines) + 1;
}

absl::StatusOr<ByteRange> FindTail(const ReadSource& source, const FileStatus& status,
                                   const TailOptions& options, const WarnOfFile& warn,
                                   bool* is_short) {
  File& file = *source.file;
  ByteRange range{0, source.size};
  if (options.times.is_set()) {
    APPENDFS_ASSIGN_OR_RETURN(const LinesSince lines,
                              FindLinesSince(file, source.size, status, options.times.since_ns));
    if (!lines.is_exact) warn(source.path, FileWarning::kInexactRange);
    range.begin = lines.begin;
  }
  uint64_t count = CountToPass(options);
  APPENDFS_ASSIGN_OR_RETURN(range.begin, PassCount(file, range, /*is_last=*/true, options, count));
  if (is_short != nullptr) *is_short = IsShort(count, range.end > 0, options);
  return range;
}

absl::StatusOr<bool> TrimToTail(std::vector<LogPart>& parts, const TailOptions& options) {
  uint64_t count = CountToPass(options);
  for (size_t step = 0; step < parts.size(); ++step) {
    const size_t index = options.from_line > 0 ? step : parts.size() - 1 - step;
    LogPart& part = parts[index];
    APPENDFS_ASSIGN_OR_RETURN(
        part.range.begin,
        PassCount(*part.source.file, part.range, index + 1 == parts.size(), options, count));
    if (count > 0 && step + 1 < parts.size()) continue;
    parts.erase(parts.begin(), parts.begin() + static_cast<ptrdiff_t>(index));
    break;
  }
  return IsShort(count, !parts.empty(), options);
}

absl::StatusOr<LogStart> FindFollowStart(Client& client, const std::string& path,
                                         const std::vector<FileStatus>& files,
                                         const TailOptions& options, const WarnOfFile& warn) {
  if (!options.times.is_set() && options.from_line == 1) return LogStart();
  SelectedLog log{.path = path, .is_rotated = files.size() > 1};
  for (const FileStatus& file : files)
    log.files.push_back({path, file, /*mtime_known=*/!file.growing});
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource current, OpenSelectedFile(client, log.files.back()));
  log.files.back().mtime_known &= current.size == files.back().size;
  log.files.back().max_size = current.size;
  log.files.back().open = current.file;

  LogReader reader(client, log, options.times, LogReader::Unit::kLines, warn);
  std::vector<LogPart> parts;
  while (parts.empty() || options.from_line != 1) {
    std::optional<absl::StatusOr<LogPart>> part = reader.Next();
    if (!part) break;
    if (part->ok())
      parts.push_back(**std::move(part));
    else if (!HasReason(part->status(), v1::NO_ENTRY))
      return part->status();
    else if (options.warn)
      options.warn(std::string(part->status().message()));
  }
  if (parts.empty()) {
    // An incomplete last line will be completed within the time range.
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t begin, FindLineStart(*current.file, current.size));
    parts.push_back({current, {begin, current.size}});
  }
  APPENDFS_RETURN_IF_ERROR(TrimToTail(parts, options).status());
  const LogPart& first = parts.front();
  if (!first.is_exact) warn(path, FileWarning::kInexactRange);
  const auto file = std::ranges::find(files, first.source.file->inode(), &FileStatus::inode);
  return LogStart{static_cast<size_t>(file - files.begin()), first.range.begin};
}

}  // namespace appendfs::cli
