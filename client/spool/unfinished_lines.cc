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
    lines[record->inode] = {record->sequence, std::string(bytes), record->written_ns,
                            record->records != 0};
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
                                  .records = line.is_synced ? 1u : 0u,
                                  .written_ns = line.written_ns});
    text += line.bytes;
  }
  return ReplaceFile(disk, path, text);
}

absl::Status UnfinishedLines::Save(InodeId log, Line line) {
  {
    absl::MutexLock lock(&mutex_);
    lines_[log] = std::move(line);
    ++version_;
  }
  return Flush();
}

absl::Status UnfinishedLines::Apply(std::vector<Change> changes) {
  for (auto& [log, before, line] : changes) {
    absl::MutexLock lock(&mutex_);
    const auto found = lines_.find(log);
    if (before != (found == lines_.end() ? Sequence() : found->second.sequence)) continue;
    if (line.bytes.empty())
      lines_.erase(log);
    else
      lines_[log] = std::move(line);
    ++version_;
  }
  return Flush();
}

absl::Status UnfinishedLines::Clear() {
  {
    absl::MutexLock lock(&mutex_);
    version_ += lines_.size();
    lines_.clear();
  }
  return Flush();
}

absl::Status UnfinishedLines::Flush() {
  absl::MutexLock writing(&write_mutex_);
  absl::ReleasableMutexLock lock(&mutex_);
  const uint64_t version = version_;
  if (version == written_version_) return absl::OkStatus();
  const ByLog lines = lines_;
  lock.Release();
  APPENDFS_RETURN_IF_ERROR(Write(disk_, spool_, lines));
  written_version_ = version;
  return absl::OkStatus();
}

std::map<InodeId, Sequence> UnfinishedLines::Sequences() const {
  absl::MutexLock lock(&mutex_);
  std::map<InodeId, Sequence> sequences;
  for (const auto& [log, line] : lines_) sequences[log] = line.sequence;
  return sequences;
}

std::vector<InodeId> UnfinishedLines::SyncedLogs() const {
  absl::MutexLock lock(&mutex_);
  std::vector<InodeId> logs;
  for (const auto& [log, line] : lines_)
    if (line.is_synced) logs.push_back(log);
  return logs;
}

UnfinishedLines::ByLog UnfinishedLines::All() const {
  absl::MutexLock lock(&mutex_);
  return lines_;
}

}  // namespace appendfs
