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

bool PlannedFile::IsPlainText() const {
  if (scanned_->chunks.empty()) return !grows_;
  // A signature may continue in later bytes.
  const ScannedFile::Chunk& first = scanned_->chunks.front();
  return (first.length >= Decompressor::kMagicBytes || (first.length == size() && !grows_)) &&
         Decompressor::For(first.answer.first_bytes()) == nullptr;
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

std::optional<uint64_t> PlannedFile::FindOffsetAt(uint64_t second) const {
  for (const auto& [base, length, answer, payload] : scanned_->chunks) {
    if (answer.span_seconds().empty()) return std::nullopt;
    if (*answer.span_seconds().rbegin() < second) continue;
    if (answer.span_seconds(0) >= second) return base;
    if (second == scanned_->since_second) return base + answer.begin();
    return second == scanned_->until_second ? std::optional(base + answer.end()) : std::nullopt;
  }
  return grows_ ? std::nullopt : std::optional(size());
}

absl::StatusOr<OffsetBounds> PlannedFile::OffsetAtTime(uint64_t time_ns) {
  if (const std::optional<uint64_t> offset = FindOffsetAt(time_ns / 1'000'000'000))
    return OffsetBounds{FileOffset(*offset), FileOffset(*offset)};
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Open());
  return file->OffsetAtTime(time_ns);
}

absl::StatusOr<std::vector<AppendTime>> PlannedFile::AppendTimes(FileOffset begin, FileOffset end) {
  const ScannedFile::Chunk* const chunk = ChunkAt(begin.bytes());
  if ((chunk == nullptr && !grows_) || end <= begin) return std::vector<AppendTime>();
  if (chunk != nullptr) {
    const v1::ScanResponse::Item& answer = chunk->answer;
    const auto& begins = answer.span_begins();
    const auto span = static_cast<int>(
        std::ranges::upper_bound(begins, begin.bytes() - chunk->base) - begins.begin() - 1);
    const FileOffset span_end(span < 0 ? 0
                                       : chunk->base + begins[span] + answer.span_lengths(span));
    if (begin < span_end)
      return std::vector<AppendTime>{{begin, std::min(end, span_end), answer.span_seconds(span)}};
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Open());
  return file->AppendTimes(begin, end);
}

}  // namespace appendfs
