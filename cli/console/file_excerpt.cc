#include "cli/console/file_excerpt.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <string_view>

#include "client/search/decompressor.h"
#include "client/search/line_matcher.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kCompressedReadBytes = 1 << 20;

// Reads [begin, end). One File::Read may return less.
absl::StatusOr<std::string> ReadRange(File& file, uint64_t begin, uint64_t end) {
  std::string bytes;
  for (uint64_t at = begin; at < end; at = begin + bytes.size()) {
    APPENDFS_ASSIGN_OR_RETURN(const Buffer more, file.Read(FileOffset(at), end - at));
    if (more.empty()) break;
    bytes += more.view();
  }
  return bytes;
}

// Returns [begin, end) of the decompressed text, or as much of it as precedes the end of the file
// or any damage. A search has reported that damage.
absl::StatusOr<std::string> DecompressRange(File& file, uint64_t size, Decompressor& decompressor,
                                            uint64_t begin, uint64_t end) {
  std::string bytes;
  uint64_t decompressed = 0;
  const auto keep = [&](std::string_view text) {
    const uint64_t from = std::max(begin, decompressed);
    const uint64_t to = std::min(end, decompressed + text.size());
    if (from < to) bytes += text.substr(from - decompressed, to - from);
    decompressed += text.size();
    return decompressed >= end ? absl::CancelledError() : InterruptionStatus();
  };
  for (uint64_t at = 0; at < size; at += kCompressedReadBytes) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string compressed,
                              ReadRange(file, at, std::min(size, at + kCompressedReadBytes)));
    const absl::Status status = decompressor.Decompress(compressed, keep);
    if (decompressed >= end || HasReason(status, v1::INPUT_OUTPUT)) break;
    APPENDFS_RETURN_IF_ERROR(status);
  }
  return bytes;
}

// Returns the last kMaxLines lines. If `is_cut`, the first line of `text` may be incomplete, and is
// returned only if it is the only one.
std::string_view LastLines(std::string_view text, bool is_cut) {
  size_t lines = static_cast<size_t>(std::ranges::count(text, '\n'));
  const size_t wanted = std::min(FileExcerpt::kMaxLines, is_cut && lines > 1 ? lines - 1 : lines);
  for (; lines > wanted; --lines) text.remove_prefix(FirstLine(text).size());
  return text;
}

// Returns the first kMaxLines lines. If `is_cut`, a last line without a newline is left out.
std::string_view FirstLines(std::string_view text, bool is_cut) {
  size_t end = 0;
  for (size_t lines = 0; lines < FileExcerpt::kMaxLines && end < text.size(); ++lines) {
    const std::string_view line = FirstLine(text.substr(end));
    if (is_cut && !line.ends_with('\n')) break;
    end += line.size();
  }
  return text.substr(0, end);
}

// `read` returns a range of a text that starts at the offset `first`.
absl::StatusOr<FileExcerpt> CutExcerpt(
    uint64_t first, uint64_t offset,
    absl::FunctionRef<absl::StatusOr<std::string>(uint64_t begin, uint64_t end)> read) {
  constexpr uint64_t kMaxBytes = FileExcerpt::kMaxBytes;
  const uint64_t begin = offset - std::min(offset - first, kMaxBytes);
  // One more byte shows whether the text continues.
  const uint64_t end =
      offset + std::min(kMaxBytes + 1, std::numeric_limits<uint64_t>::max() - offset);
  APPENDFS_ASSIGN_OR_RETURN(const std::string window, read(begin, end));
  if (begin + window.size() <= offset)
    return MakeError(v1::INVALID, StrCat("the file has no line at byte ", offset));

  const std::string_view text = window;
  const std::string_view rest = text.substr(offset - begin, kMaxBytes);
  FileExcerpt excerpt;
  excerpt.before = LastLines(text.substr(0, offset - begin), /*is_cut=*/begin > first);
  excerpt.begin = offset - excerpt.before.size();
  excerpt.line = FirstLine(rest);
  excerpt.after =
      FirstLines(rest.substr(excerpt.line.size()), /*is_cut=*/begin + text.size() == end);
  excerpt.has_more = excerpt.end() < begin + text.size();
  return excerpt;
}

}  // namespace

absl::StatusOr<FileExcerpt> ReadExcerpt(File& file, uint64_t size, uint64_t offset) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::string magic,
      ReadRange(file, 0, std::min<uint64_t>(size, Decompressor::kMagicBytes)));
  const std::unique_ptr<Decompressor> decompressor = Decompressor::For(magic);
  const auto read = [&](uint64_t begin, uint64_t end) {
    return decompressor ? DecompressRange(file, size, *decompressor, begin, end)
                        : ReadRange(file, begin, std::min(end, size));
  };
  APPENDFS_ASSIGN_OR_RETURN(FileExcerpt excerpt, CutExcerpt(0, offset, read));
  excerpt.is_compressed = decompressor != nullptr;
  return excerpt;
}

absl::StatusOr<FileExcerpt> ReadLogExcerpt(const AdjacentFiles& files, uint64_t offset) {
  return CutExcerpt(files.begin(), offset,
                    [&files](uint64_t begin, uint64_t end) { return files.Read(begin, end); });
}

absl::StatusOr<FileEnd> ReadTail(File& file, uint64_t size, uint64_t after) {
  FileEnd tail;
  tail.end = size;
  tail.begin = tail.FirstOffsetToShow(after);
  APPENDFS_ASSIGN_OR_RETURN(tail.bytes, ReadRange(file, tail.begin, size));
  tail.DropPartialLine(after);
  return tail;
}

}  // namespace appendfs::cli
