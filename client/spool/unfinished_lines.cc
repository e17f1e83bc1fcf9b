#include "client/spool/unfinished_lines.h"

#include <string_view>
#include <utility>

#include "client/spool/journal_format.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {

absl::StatusOr<UnfinishedLines::ByLog> UnfinishedLines::Read(FileSystem& disk,
                                                             const std::string& spool) {
  using spool_format::kRecordHeaderBytes;
  const std::string path = StrCat(spool, "/", kFileName);
  const absl::StatusOr<std::string> text = ReadWholeFile(disk, path);
  if (HasReason(text.status(), v1::NO_ENTRY)) return ByLog();
  APPENDFS_RETURN_IF_ERROR(text.status());
  absl::Status damaged = MakeError(v1::CHECKSUM_MISMATCH, StrCat(path, " is damaged"));
  std::string_view rest = *text;
  const absl::Status header =
      spool_format::CheckSegmentHeader(rest.substr(0, spool_format::kSegmentHeaderBytes), path);
  if (!header.ok()) return HasReason(header, v1::VERSION_MISMATCH) ? header : damaged;
  rest.remove_prefix(spool_format::kSegmentHeaderBytes);
  ByLog lines;
  while (!rest.empty()) {
    if (rest.size() < kRecordHeaderBytes) return damaged;
    const auto record = spool_format::Decode(rest.substr(0, kRecordHeaderBytes));
    if (!record) return damaged;
    const std::string_view bytes = rest.substr(kRecordHeaderBytes, record->bytes);
    if (bytes.size() != record->bytes || Crc32c(bytes) != record->crc32c) return damaged;
    lines[record->inode] = {record->sequence, std::string(bytes), record->written_ns};
    rest.remove_prefix(kRecordHeaderBytes + bytes.size());
  }
  return lines;
}

absl::Status UnfinishedLines::Write(FileSystem& disk, const std::string& spool,
                                    const ByLog& lines) {
  const std::string path = StrCat(spool, "/", kFileName);
  if (lines.empty()) {
    const absl::Status removed = disk.Remove(path);
    return removed.ok() || HasReason(removed, v1::NO_ENTRY) ? disk.SyncDirectory(spool) : removed;
  }
  std::string text = spool_format::SegmentHeader();
  for (const auto& [log, line] : lines) {
    text += spool_format::Encode({.inode = log,
                                  .sequence = line.sequence,
                                  .bytes = static_cast<uint32_t>(line.bytes.size()),
                                  .crc32c = Crc32c(line.bytes),
                                  .records = 1,
                                  .written_ns = line.written_ns});
    text += line.bytes;
  }
  return ReplaceFile(disk, path, text);
}

absl::Status UnfinishedLines::Save(InodeId log, Line line) {
  absl::MutexLock lock(&mutex_);
  lines_[log] = std::move(line);
  return Write(disk_, spool_, lines_);
}

absl::Status UnfinishedLines::Erase(InodeId log, Sequence sequence) {
  absl::MutexLock lock(&mutex_);
  const auto found = lines_.find(log);
  if (found == lines_.end() || found->second.sequence != sequence) return absl::OkStatus();
  lines_.erase(found);
  is_outdated_ = true;
  APPENDFS_RETURN_IF_ERROR(Write(disk_, spool_, lines_));
  is_outdated_ = false;
  return absl::OkStatus();
}

absl::Status UnfinishedLines::Clear() {
  absl::MutexLock lock(&mutex_);
  if (lines_.empty() && !is_outdated_) return absl::OkStatus();
  lines_.clear();
  return Write(disk_, spool_, lines_);
}

bool UnfinishedLines::Has(InodeId log, Sequence sequence) const {
  absl::MutexLock lock(&mutex_);
  const auto found = lines_.find(log);
  return found != lines_.end() && found->second.sequence == sequence;
}

UnfinishedLines::ByLog UnfinishedLines::All() const {
  absl::MutexLock lock(&mutex_);
  return lines_;
}

}  // namespace appendfs
