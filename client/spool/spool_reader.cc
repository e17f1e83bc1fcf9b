#include "client/spool/spool_reader.h"

#include <algorithm>
#include <map>
#include <utility>

#include "client/spool/journal.h"
#include "client/spool/spool_identity.h"
#include "client/spool/spooled_paths.h"
#include "client/spool/unfinished_lines.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// A draining spool deletes segments, possibly after copying their batches to a new one. If that
// happens between the listing and the opens, the reader starts again.
absl::StatusOr<std::unique_ptr<SpoolJournal>> OpenJournalToRead(
    FileSystem& disk, const std::string& directory, std::vector<SpoolJournal::Found>& found) {
  constexpr int kMaxAttempts = 20;
  for (int attempt = 1;; ++attempt) {
    found.clear();
    auto journal = SpoolJournal::Open(disk, directory, {.read_only = true}, found);
    if (!HasReason(journal.status(), v1::NO_ENTRY) || attempt == kMaxAttempts) return journal;
  }
}

}  // namespace

struct SpoolReader::Snapshot {
  std::unique_ptr<FileSystem> own_disk;  // null if the caller has provided the file system
  std::unique_ptr<SpoolJournal> journal;
  std::map<InodeId, std::vector<SpoolJournal::Found>> batches;
  UnfinishedLines::ByLog lines;  // each follows the batches of its log
};

SpoolReader::SpoolReader() : snapshot_(std::make_unique<Snapshot>()) {}
SpoolReader::SpoolReader(SpoolReader&&) noexcept = default;
SpoolReader::~SpoolReader() = default;

absl::StatusOr<SpoolReader> SpoolReader::Open(const std::string& directory) {
  std::unique_ptr<FileSystem> disk = MakePosixFileSystem();
  absl::StatusOr<SpoolReader> reader = Open(*disk, directory);
  if (reader.ok()) reader->snapshot_->own_disk = std::move(disk);
  return reader;
}

absl::StatusOr<SpoolReader> SpoolReader::Open(FileSystem& disk, const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(directory));
  if (std::ranges::none_of(names, [](const std::string& name) {
        return name == "lock" || spool_format::SegmentNumber(name);
      }))
    return MakeError(v1::INVALID, StrCat(directory, " is not a spool; give the directory of the ",
                                         "option spool=, which `appendfs mount-stats` shows"));
  SpoolReader reader;
  // A line moves from this file to the journal, so this order misses none.
  absl::StatusOr<UnfinishedLines::ByLog> lines = UnfinishedLines::Read(disk, directory);
  if (!HasReason(lines.status(), v1::CHECKSUM_MISMATCH)) APPENDFS_RETURN_IF_ERROR(lines.status());
  std::vector<SpoolJournal::Found> found;
  APPENDFS_ASSIGN_OR_RETURN(reader.snapshot_->journal, OpenJournalToRead(disk, directory, found));
  reader.damaged_bytes_ = reader.snapshot_->journal->damaged_bytes();
  reader.has_open_session_ = SpoolIdentity::HasOpenSession(disk, directory).value_or(true);
  if (SpoolIdentity::MaintainsExtent(disk, directory))
    reader.damaged_bytes_ += reader.snapshot_->journal->missing_bytes();
  for (const SpoolJournal::Found& batch : SpoolJournal::PendingBatches(std::move(found)))
    reader.snapshot_->batches[batch.record.inode].push_back(batch);
  if (!lines.ok()) {
    const std::string path = StrCat(directory, "/", UnfinishedLines::kFileName);
    reader.damaged_bytes_ += std::max<size_t>(ReadWholeFile(disk, path).value_or("").size(), 1);
  }
  for (auto& [log, line] : std::move(lines).value_or(UnfinishedLines::ByLog())) {
    const std::vector<SpoolJournal::Found>& batches = reader.snapshot_->batches[log];
    if (batches.empty() || batches.back().record.sequence < line.sequence)
      reader.snapshot_->lines[log] = std::move(line);
  }
  const SpooledPaths paths(disk, directory);
  for (const auto& [inode, batches] : reader.snapshot_->batches) {
    PendingFile file{.inode = inode, .path = paths.PathOf(inode)};
    const auto add = [&file](uint64_t records, uint64_t bytes, uint64_t written_ns) {
      if (file.oldest_ns == 0) file.oldest_ns = written_ns;
      file.newest_ns = written_ns;
      file.records += records;
      file.bytes += bytes;
    };
    for (const SpoolJournal::Found& batch : batches)
      add(batch.record.records, batch.record.bytes, batch.record.written_ns);
    if (const auto line = reader.snapshot_->lines.find(inode);
        line != reader.snapshot_->lines.end())
      add(1, line->second.bytes.size(), line->second.written_ns);
    reader.files_.push_back(std::move(file));
  }
  if (std::ranges::find(names, "refused") != names.end())
    APPENDFS_RETURN_IF_ERROR(reader.ListRefused(disk, directory + "/refused"));
  return reader;
}

absl::Status SpoolReader::ListRefused(FileSystem& disk, const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> names, disk.List(directory));
  std::ranges::sort(names);
  for (const std::string& name : names) {
    const auto file = disk.Open(StrCat(directory, "/", name), FileSystem::OpenMode::kRead);
    if (HasReason(file.status(), v1::NO_ENTRY)) continue;  // an operator has just removed it
    APPENDFS_RETURN_IF_ERROR(file.status());
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t bytes, (*file)->Size());
    refused_.push_back({name, bytes});
  }
  return absl::OkStatus();
}

absl::Status SpoolReader::Read(InodeId inode,
                               absl::FunctionRef<absl::Status(std::string_view)> sink) {
  for (const SpoolJournal::Found& batch : snapshot_->batches.at(inode)) {
    const absl::StatusOr<SpoolJournal::Entry> entry = snapshot_->journal->Read(batch.location);
    if (HasReason(entry.status(), v1::CHECKSUM_MISMATCH)) {
      damaged_bytes_ += spool_format::kRecordHeaderBytes + batch.record.bytes;
      continue;
    }
    APPENDFS_RETURN_IF_ERROR(entry.status());
    APPENDFS_RETURN_IF_ERROR(sink(entry->bytes.view()));
  }
  const auto line = snapshot_->lines.find(inode);
  return line == snapshot_->lines.end() ? absl::OkStatus() : sink(line->second.bytes);
}

}  // namespace appendfs
