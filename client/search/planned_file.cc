#include "client/search/planned_file.h"

#include <algorithm>

#include "client/search/decompressor.h"

namespace appendfs {

const ScannedFile::Chunk* PlannedFile::ChunkAt(uint64_t offset) const {
  if (offset >= size()) return nullptr;
  return &*std::prev(
      std::ranges::upper_bound(scanned_->chunks, offset, {}, &ScannedFile::Chunk::base));
}

absl::StatusOr<std::shared_ptr<File>> PlannedFile::Open() {
  absl::MutexLock lock(&mutex_);
  if (!file_) {
    APPENDFS_ASSIGN_OR_RETURN(file_, open_());
  }
  return file_;
}

std::optional<SearchedPart> PlannedFile::FindPart(ByteRange range) const {
  const ScannedFile::Chunk* const chunk = ChunkAt(range.begin);
  if (chunk == nullptr || scanned_->is_text) return std::nullopt;
  const v1::SearchResponse& found = chunk->answer.found();
  if (chunk->base + chunk->answer.begin() != range.begin || found.searched() == 0 ||
      found.searched() > range.end - range.begin)
    return std::nullopt;
  return SearchedPart{.offset = range.begin, .answer = found, .payload = chunk->payload};
}

bool PlannedFile::HasSearched(ByteRange range) const {
  while (const std::optional<SearchedPart> part = FindPart(range))
    range.begin += part->answer.searched();
  return range.begin == range.end;
}

uint64_t PlannedFile::known_size() const {
  absl::MutexLock lock(&mutex_);
  return std::max(size(), grows_ && file_ ? file_->known_size() : 0);
}

absl::StatusOr<FileStatus> PlannedFile::Stat() {
  if (!grows_) return scanned_->status;
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Open());
  return file->Stat();
}

std::optional<std::string_view> PlannedFile::FirstBytes() const {
  if (scanned_->chunks.empty()) return std::nullopt;
  // A signature may continue in later bytes.
  const ScannedFile::Chunk& first = scanned_->chunks.front();
  if (first.length < Decompressor::kMagicBytes && (first.length != size() || grows_))
    return std::nullopt;
  return first.answer.first_bytes();
}

bool PlannedFile::StartsLine(uint64_t offset) const {
  if (offset == 0) return true;
  const ScannedFile::Chunk* const chunk = ChunkAt(offset - 1);
  return chunk != nullptr &&
         std::ranges::count(chunk->answer.line_starts(), offset - chunk->base) != 0;
}

absl::StatusOr<Buffer> PlannedFile::Read(FileOffset offset, uint64_t length) {
  const uint64_t planned = std::min(length, size() - std::min(size(), offset.bytes()));
  if (planned == 0 && !grows_) return Buffer();
  if (!grows_) length = planned;
  for (std::string text; scanned_->is_text && planned > 0;) {
    const uint64_t next = offset.bytes() + text.size();
    const ScannedFile::Chunk& chunk = *ChunkAt(next);
    const uint64_t end = chunk.base + chunk.answer.end(), begin = end - chunk.payload.size();
    if (next < begin || next >= end) break;
    text += chunk.payload.view().substr(next - begin, planned - text.size());
    if (text.size() == planned) return Buffer::From(std::move(text));
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Open());
  return file->Read(offset, length);
}

absl::StatusOr<TimedRanges> PlannedFile::SelectByTime(uint64_t bytes, const FileStatus& status,
                                                      const TimeRange& times, bool with_times) {
  const v1::TimeQuery query = times.ToQuery();
  const auto is_complete = [](const ScannedFile::Chunk& chunk) {
    return chunk.answer.selection().end() == chunk.length;
  };
  if (bytes <= size() && scanned_->times && scanned_->times->since_ms() == query.since_ms() &&
      scanned_->times->until_ms() == query.until_ms() &&
      std::ranges::all_of(scanned_->chunks, is_complete)) {
    TimedRanges found;
    for (const ScannedFile::Chunk& chunk : scanned_->chunks)
      found.Add(chunk.answer.selection(), chunk.base, std::min(bytes, chunk.base + chunk.length));
    return found;
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Open());
  if (auto* const selector = dynamic_cast<TimeSelector*>(file.get()))
    return selector->SelectByTime(bytes, status, times, with_times);
  return MakeError(v1::NOT_SUPPORTED, "this file has no time index");
}

absl::StatusOr<std::vector<AppendTime>> PlannedFile::AppendTimes(FileOffset begin, FileOffset end) {
  const ScannedFile::Chunk* const chunk = ChunkAt(begin.bytes());
  if ((chunk == nullptr && !grows_) || end <= begin) return std::vector<AppendTime>();
  if (chunk != nullptr) {
    const v1::ScanResponse::Item& answer = chunk->answer;
    const auto& begins = answer.span_begins();
    const auto span = static_cast<int>(
        std::ranges::upper_bound(begins, begin.bytes() - chunk->base) - begins.begin() - 1);
    const uint64_t span_end = span < 0 ? 0 : chunk->base + begins[span] + answer.span_lengths(span);
    if (begin.bytes() < span_end)
      return std::vector{ToAppendTime({begin.bytes(), std::min(end.bytes(), span_end)},
                                      answer.span_seconds(span), /*exact=*/true,
                                      answer.span_written_ms(span))};
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Open());
  return file->AppendTimes(begin, end);
}

}  // namespace appendfs
