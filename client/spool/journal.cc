#include "client/spool/journal.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "client/spool/journal_format.h"
#include "client/spool/provisional_inode.h"
#include "common/os/file_system.h"
#include "common/stamps.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr uint64_t kSegmentReadBytes = 1 << 20;  // bytes per read when searching for a record

// Finds the records in a possibly corrupt segment of a spool's journal. Unreadable bytes are
// returned as zeros, so they fail their checksum. Used by one thread, while the segment is not
// being written.
class SegmentReader {
 public:
  SegmentReader(const LocalFile& file, uint64_t size) : file_(file), size_(size) {}

  // Returns the bytes, or fewer at the end of the segment. The view is valid until the next read.
  std::string_view Read(uint64_t offset, uint64_t length);
  // Returns the record at `offset`, or nullopt if it is corrupt or incomplete.
  std::optional<spool_format::Record> ReadRecord(uint64_t offset);
  // Returns the offset of the next write, or the segment's size if there is none. If no write
  // marker has been read yet, returns the offset of the next valid record instead.
  uint64_t FindNext(uint64_t from);
  // Returns the offset of the last write, or 0 if none is known to begin after `from`.
  uint64_t FindLastWrite(uint64_t from);
  // failure() returns the first read error, if any. FailsAgain retries that read.
  const absl::Status& failure() const { return failure_; }
  bool FailsAgain() const;

 private:
  std::optional<spool_format::Record> Decode(std::string_view header, uint64_t offset) const;
  // Returns true if `header` is the mark that begins a write of this segment.
  bool IsWrite(std::string_view header, uint64_t offset) const;

  const LocalFile& file_;
  const uint64_t size_;
  std::string bytes_;
  std::optional<Sequence> segment_tag_;  // the random tag in this segment's write markers
  absl::Status failure_;
  uint64_t failed_at_ = 0, failed_bytes_ = 0;
};

using spool_format::kRecordHeaderBytes;

std::string_view SegmentReader::Read(uint64_t offset, uint64_t length) {
  constexpr uint64_t kPartBytes = 4096;  // the most data lost to one bad sector
  length = offset < size_ ? std::min(length, size_ - offset) : 0;
  bytes_.assign(length, '\0');
  if (file_.Read(offset, bytes_.data(), length).ok()) return bytes_;
  for (uint64_t at = 0; at < length;) {
    const uint64_t part = std::min(kPartBytes - (offset + at) % kPartBytes, length - at);
    const absl::Status status = file_.Read(offset + at, bytes_.data() + at, part).status();
    if (!status.ok() && failure_.ok()) {
      failure_ = status;
      failed_at_ = offset + at;
      failed_bytes_ = part;
    }
    at += part;
  }
  return bytes_;
}

bool SegmentReader::FailsAgain() const {
  std::string bytes(failed_bytes_, '\0');
  return !file_.Read(failed_at_, bytes.data(), bytes.size()).ok();
}

std::optional<spool_format::Record> SegmentReader::Decode(std::string_view header,
                                                          uint64_t offset) const {
  auto record = spool_format::Decode(header);
  if (record && offset + kRecordHeaderBytes + record->bytes > size_) record.reset();
  return record;
}

std::optional<spool_format::Record> SegmentReader::ReadRecord(uint64_t offset) {
  const auto record = Decode(Read(offset, kRecordHeaderBytes), offset);
  if (record && spool_format::BeginsWrite(*record) && !segment_tag_)
    segment_tag_ = record->sequence;
  return record;
}

bool SegmentReader::IsWrite(std::string_view header, uint64_t offset) const {
  const auto record = Decode(header, offset);
  return record && spool_format::BeginsWrite(*record) && record->sequence == segment_tag_;
}

uint64_t SegmentReader::FindNext(uint64_t from) {
  while (from + kRecordHeaderBytes <= size_) {
    const std::string_view piece = Read(from, kSegmentReadBytes);
    const size_t offsets = piece.size() - kRecordHeaderBytes + 1;
    for (size_t i = 0; i < offsets; ++i) {
      const std::string_view header = piece.substr(i, kRecordHeaderBytes);
      if (segment_tag_ ? IsWrite(header, from + i) : Decode(header, from + i).has_value())
        return from + i;
    }
    from += offsets;
  }
  return size_;
}

uint64_t SegmentReader::FindLastWrite(uint64_t from) {
  uint64_t last = 0;
  if (!segment_tag_) return last;
  for (uint64_t end = size_; end > from && last == 0;) {
    const uint64_t begin = end - std::min(end - from, kSegmentReadBytes);
    // Include headers that begin in this range and end after it.
    const std::string_view piece = Read(begin, end - begin + kRecordHeaderBytes - 1);
    for (size_t i = 0; i + kRecordHeaderBytes <= piece.size(); ++i)
      if (IsWrite(piece.substr(i, kRecordHeaderBytes), begin + i)) last = begin + i;
    end = begin;
  }
  return last;
}

}  // namespace

using spool_format::kRecordHeaderBytes;
using spool_format::kSegmentHeaderBytes;

namespace {

constexpr uint64_t kKindEnds = 8;  // marking rewrites only the checksum and kind fields

// The rewritten bytes must lie in one sector. A power failure could persist only one of two
// sectors, and the record's checksum would then fail.
bool CanBecomeMark(uint64_t offset) {
  return offset / kSectorBytes == (offset + kKindEnds - 1) / kSectorBytes;
}

bool HasStamps(const spool_format::Record& record) {
  return record.mark && !record.sequence && record.bytes > 0;
}

// Returns the stamps of a batch that is stored without any.
std::string DefaultStamps(const spool_format::Record& batch) {
  StampWriter stamps;
  stamps.Add(batch.bytes, batch.written_ns / 1'000'000);
  return std::move(stamps).Take();
}

std::string ReadStamps(const LocalFile& file, uint64_t offset, const spool_format::Record& batch) {
  std::string bytes(kRecordHeaderBytes, '\0');
  const auto read = [&](uint64_t at) {
    return file.Read(at, bytes.data(), bytes.size()).value_or(0) == bytes.size();
  };
  const auto next = read(offset) ? spool_format::Decode(bytes) : std::nullopt;
  if (!next || !HasStamps(*next) || next->bytes > file.Size().value_or(0))
    return DefaultStamps(batch);
  bytes.resize(next->bytes);
  if (!read(offset + kRecordHeaderBytes) || Crc32c(bytes) != next->crc32c)
    return DefaultStamps(batch);
  return bytes;
}

// Removes the moves from `found`, and applies them to the batches and marks that they cover.
void ApplyMoves(std::vector<SpoolJournal::Found>& found) {
  std::map<InodeId, spool_format::Record> moves;
  for (const SpoolJournal::Found& one : found)
    if (one.record.moved_to) moves.emplace(one.record.inode, one.record);
  std::erase_if(found, [&moves](const SpoolJournal::Found& one) {
    // The mark of a batch that was refused before the move would cover the target's older batches.
    const auto move = moves.find(one.record.inode);
    return one.record.moved_to || (move != moves.end() && move->second.expected &&
                                   one.record.sequence.value() <= move->second.expected->bytes());
  });
  for (SpoolJournal::Found& one : found) {
    const auto move = moves.find(one.record.inode);
    // A mark without a sequence is padding. It must not cover the target's older batches.
    if (move == moves.end() || !one.record.sequence) continue;
    one.record.inode = move->second.moved_to;
    one.record.sequence = Sequence(move->second.sequence.value() + one.record.sequence.value());
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<SpoolJournal>> SpoolJournal::Open(FileSystem& disk,
                                                                 std::string directory,
                                                                 const Options& options,
                                                                 std::vector<Found>& found) {
  std::unique_ptr<SpoolJournal> journal(new SpoolJournal(disk, std::move(directory), options));
  const spool_format::Extent synced = journal->ReadExtent();
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> names, disk.List(journal->directory_));
  std::vector<uint32_t> numbers;
  for (const std::string& name : names)
    if (const auto number = spool_format::SegmentNumber(name))
      numbers.push_back(static_cast<uint32_t>(*number));
  std::sort(numbers.begin(), numbers.end());
  // Open all segments before the slow scan, so that a reader is not affected by later deletions.
  const auto mode =
      options.read_only ? FileSystem::OpenMode::kRead : FileSystem::OpenMode::kReadWrite;
  std::map<uint32_t, Segment> segments;
  for (uint32_t number : numbers) {
    APPENDFS_ASSIGN_OR_RETURN(segments[number].file, disk.Open(journal->PathOf(number), mode));
  }
  for (auto& [number, segment] : segments)
    APPENDFS_RETURN_IF_ERROR(
        journal->Scan(number, std::move(segment), number == numbers.back(), found));
  const uint64_t present = journal->MeasureExtent(synced.first, synced.last).bytes;
  // A running client may have deleted segments since a reader has read the extent.
  if (present < synced.bytes && journal->ReadExtent() == synced)
    journal->missing_bytes_ = synced.bytes - present;
  return journal;
}

std::string SpoolJournal::ExtentPath() const {
  return StrCat(directory_, "/", spool_format::kExtentName);
}

spool_format::Extent SpoolJournal::ReadExtent() const {
  return spool_format::DecodeExtent(ReadWholeFile(disk_, ExtentPath()).value_or(""));
}

spool_format::Extent SpoolJournal::MeasureExtent(uint32_t first, uint32_t last) const {
  spool_format::Extent extent{.first = first, .last = last};
  for (const auto& [number, segment] : segments_)
    if (number >= first && number <= last) extent.bytes += segment.bytes - kSegmentHeaderBytes;
  return extent;
}

absl::Status SpoolJournal::WriteExtent() {
  if (!extent_file_) {
    APPENDFS_ASSIGN_OR_RETURN(extent_file_,
                              disk_.Open(ExtentPath(), FileSystem::OpenMode::kCreateOrOpen));
  }
  return extent_file_->Write(
      0, spool_format::EncodeExtent(MeasureExtent(extent_first_, last_number_)));
}

absl::Status SpoolJournal::ShrinkExtent(uint32_t first) {
  extent_first_ = first;
  if (WriteExtent().ok() && extent_file_->Sync().ok()) return absl::OkStatus();
  // A full disk must still be able to delete segments.
  extent_file_.reset();
  if (disk_.Exists(ExtentPath()).value_or(true))
    APPENDFS_RETURN_IF_ERROR(disk_.Remove(ExtentPath()));
  return disk_.SyncDirectory(directory_);
}

// A batch appears twice if compaction had copied it but not yet deleted its old segment. The later
// copy wins.
std::vector<SpoolJournal::Found> SpoolJournal::PendingBatches(std::vector<Found> found) {
  ApplyMoves(found);
  std::map<InodeId, Sequence> shipped;
  for (const Found& one : found)
    if (one.record.mark)
      shipped[one.record.inode] = std::max(shipped[one.record.inode], one.record.sequence);
  std::erase_if(found, [&shipped](const Found& one) {
    const auto mark = shipped.find(one.record.inode);
    return one.record.mark || (mark != shipped.end() && one.record.sequence <= mark->second);
  });
  const auto key = [](const Found& one) {
    return std::pair(one.record.inode, one.record.sequence);
  };
  std::stable_sort(found.begin(), found.end(),
                   [&key](const Found& a, const Found& b) { return key(a) < key(b); });
  const auto kept =
      std::unique(found.rbegin(), found.rend(),
                  [&key](const Found& a, const Found& b) { return key(a) == key(b); });
  found.erase(found.begin(), kept.base());
  return found;
}

std::string SpoolJournal::PathOf(uint32_t segment) const {
  return StrCat(directory_, "/", spool_format::SegmentName(segment));
}

// Scans one segment. In finished segments, payloads are verified only when they are read. Only the
// very last write can be torn. A bad record elsewhere was corrupted later, so the records after it
// are still valid.
absl::Status SpoolJournal::Scan(uint32_t number, Segment segment, bool last,
                                std::vector<Found>& found) {
  const std::string path = PathOf(number);
  last_number_ = number;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, segment.file->Size());
  SegmentReader reader(*segment.file, size);
  std::optional<uint64_t> last_write;
  const auto is_torn = [&](uint64_t at) {
    if (last && !last_write) last_write = reader.FindLastWrite(at);
    return last && at >= *last_write && reader.failure().ok();  // a read error is not a torn write
  };
  const absl::Status begun =
      spool_format::CheckSegmentHeader(reader.Read(0, kSegmentHeaderBytes), path);
  if (HasReason(begun, v1::NOT_READY)) {
    // The first record's header is in the same sector.
    if (reader.FindNext(kSegmentHeaderBytes) != kSegmentHeaderBytes && is_torn(0)) {
      // Nothing in this segment was ever durable.
      return options_.read_only ? absl::OkStatus() : disk_.Remove(path);
    }
    LOG(ERROR) << path << " has a damaged header";
  } else {
    APPENDFS_RETURN_IF_ERROR(begun);
  }
  uint64_t at = kSegmentHeaderBytes, damaged_bytes = 0;
  int damaged_ranges = 0;
  const size_t found_before = found.size();
  while (at < size) {
    const auto record = reader.ReadRecord(at);
    if (!record) {
      if (is_torn(at)) break;
      const uint64_t next = reader.FindNext(at + 1);
      damaged_bytes += next - at;
      ++damaged_ranges;
      at = next;
      continue;
    }
    const uint64_t bytes_at = at + kRecordHeaderBytes;
    if (last && record->bytes > 0 && !HasStamps(*record) &&
        Crc32c(reader.Read(bytes_at, record->bytes)) != record->crc32c && is_torn(at))
      break;
    found.push_back({*record, {number, static_cast<uint32_t>(at)}});
    at = bytes_at + record->bytes;
  }
  // Unreadable records would be deleted with the segment. So fail instead, unless the error is
  // permanent and confined to a part of the segment.
  if (!reader.failure().ok() &&
      (found.size() == found_before || !IsDiskWorking() || !reader.FailsAgain()))
    return reader.failure();
  if (damaged_ranges > 0)
    LOG(ERROR) << path << " is damaged in " << damaged_ranges << " places: the records in "
               << damaged_bytes << " of its " << size << " bytes are lost";
  damaged_bytes_ += damaged_bytes;
  if (at < size && !options_.read_only) {
    LOG(WARNING) << path << ": " << size - at
                 << " bytes at its end were incompletely written and are truncated";
    APPENDFS_RETURN_IF_ERROR(segment.file->Truncate(at));
  }
  // A killed client may not have synced its last write, but all that is found counts as durable. A
  // power failure would lose batches whose fsync the next daemon has confirmed, or undo a move
  // whose batches were sent.
  if (!options_.read_only) APPENDFS_RETURN_IF_ERROR(segment.file->Sync());
  segment.bytes = at;
  bytes_ += at;
  segments_.emplace(number, std::move(segment));
  return absl::OkStatus();
}

absl::Status SpoolJournal::Begin() {
  const std::string path = PathOf(++last_number_);
  Segment segment;
  APPENDFS_ASSIGN_OR_RETURN(segment.file, disk_.Open(path, FileSystem::OpenMode::kCreatePrivate));
  segment.file->DisableCopyOnWrite();  // so that marking in place needs no new disk space
  const std::string header = spool_format::SegmentHeader();
  absl::Status status = segment.file->Write(0, header);
  if (status.ok()) status = disk_.SyncDirectory(directory_);
  if (!status.ok()) {
    disk_.Remove(path).IgnoreError();  // return the write error, not a cleanup error
    return status;
  }
  segment.bytes = header.size();
  bytes_ += segment.bytes;
  segments_.emplace(last_number_, std::move(segment));
  std::random_device random;
  segment_tag_ = Sequence(uint64_t{random()} << 32 | random());
  writing_ = true;
  DropDead();
  return absl::OkStatus();
}

absl::StatusOr<std::vector<SpoolJournal::Location>> SpoolJournal::Append(
    std::span<const Entry> entries) {
  if (!writing_ || segments_.rbegin()->second.bytes >= options_.segment_bytes)
    APPENDFS_RETURN_IF_ERROR(Begin());
  auto& [number, segment] = *segments_.rbegin();
  std::vector<std::string> headers;
  std::vector<std::string_view> parts;
  std::vector<Location> locations;
  // `parts` points into `headers`, which must not reallocate.
  headers.reserve(1 + 3 * entries.size());
  headers.push_back(spool_format::Encode({.sequence = segment_tag_, .mark = true}));
  parts.push_back(headers.back());
  uint64_t at = segment.bytes + kRecordHeaderBytes;
  for (const Entry& entry : entries) {
    if (!CanBecomeMark(at)) {  // pad with an empty mark to get past the sector boundary
      headers.push_back(spool_format::Encode({.inode = entry.record.inode, .mark = true}));
      parts.push_back(headers.back());
      at += kRecordHeaderBytes;
    }
    locations.push_back({number, static_cast<uint32_t>(at)});
    headers.push_back(spool_format::Encode(entry.record));
    parts.push_back(headers.back());
    if (!entry.bytes.empty()) parts.push_back(entry.bytes.view());
    at += kRecordHeaderBytes + entry.record.bytes;
    if (entry.stamps.empty() || entry.stamps == DefaultStamps(entry.record)) continue;
    headers.push_back(spool_format::Encode({.inode = entry.record.inode,
                                            .mark = true,
                                            .bytes = static_cast<uint32_t>(entry.stamps.size()),
                                            .crc32c = Crc32c(entry.stamps)}));
    parts.insert(parts.end(), {headers.back(), entry.stamps});
    at += kRecordHeaderBytes + entry.stamps.size();
  }
  absl::Status status = segment.file->Write(segment.bytes, parts);
  if (status.ok()) status = segment.file->Sync();
  if (!status.ok()) {
    // The segment's state is unknown, so the retry writes everything to a new segment.
    writing_ = false;
    DiscardFailedWrite();
    return status;
  }
  bytes_ += at - segment.bytes;
  segment.bytes = at;
  WriteExtent().IgnoreError();  // the records are durable without it
  return locations;
}

absl::StatusOr<SpoolJournal::Entry> SpoolJournal::Read(Location location) const {
  absl::StatusOr<Entry> entry = ReadOnce(location);
  if (!HasReason(entry.status(), v1::INPUT_OUTPUT) || !IsDiskWorking()) return entry;
  entry = ReadOnce(location);
  if (!HasReason(entry.status(), v1::INPUT_OUTPUT)) return entry;
  return MakeError(v1::CHECKSUM_MISMATCH, FromAbsl(entry.status().message()));
}

// Probes whether the disk works, to distinguish a bad sector, which loses data, from a temporary
// outage, which does not. Creating an empty file needs no free space.
bool SpoolJournal::IsDiskWorking() const {
  // A reader discards nothing, so it may treat every error as a bad sector and go on.
  if (options_.read_only) return true;
  const std::string path = StrCat(directory_, "/probe");
  return disk_.Open(path, FileSystem::OpenMode::kCreateOrOpen).ok() && disk_.Remove(path).ok() &&
         disk_.SyncDirectory(directory_).ok();
}

absl::StatusOr<SpoolJournal::Entry> SpoolJournal::ReadOnce(Location location) const {
  const LocalFile& file = *segments_.at(location.segment).file;
  std::string header(kRecordHeaderBytes, '\0');
  APPENDFS_ASSIGN_OR_RETURN(size_t read, file.Read(location.offset, header.data(), header.size()));
  const auto record = spool_format::Decode(std::string_view(header).substr(0, read));
  std::string bytes(record ? record->bytes : 0, '\0');
  if (record) {
    APPENDFS_ASSIGN_OR_RETURN(
        read, file.Read(location.offset + kRecordHeaderBytes, bytes.data(), bytes.size()));
  }
  if (!record || read != bytes.size() || Crc32c(bytes) != record->crc32c)
    return MakeError(v1::CHECKSUM_MISMATCH, StrCat(PathOf(location.segment), ": the batch at ",
                                                   location.offset, " is damaged"));
  return Entry{*record, Buffer::From(std::move(bytes)),
               ReadStamps(file, location.offset + kRecordHeaderBytes + record->bytes, *record)};
}

// Removes the remains of a failed write. They must not be recovered after a crash, because their
// batches may have been delivered by then.
void SpoolJournal::DiscardFailedWrite() {
  auto& [number, segment] = *segments_.rbegin();
  // Remove an empty segment, or each retry would leave another one behind.
  if (segment.bytes == kSegmentHeaderBytes) {
    absl::Status status = disk_.Remove(PathOf(number));
    if (status.ok()) status = disk_.SyncDirectory(directory_);
    if (status.ok()) {
      bytes_ -= segment.bytes;
      segments_.erase(number);
      return;
    }
  }
  // Reopen the file, because after one failed sync all later syncs on that handle fail.
  auto file = disk_.Open(PathOf(number), FileSystem::OpenMode::kReadWrite);
  if (file.ok()) segment.file = *std::move(file);
  absl::Status status = segment.file->Truncate(segment.bytes);
  if (status.ok()) status = segment.file->Sync();
  if (!status.ok())
    LOG(WARNING) << "cannot truncate the spool's journal after a failed write: "
                 << status.message();
}

// A mark differs from a batch only in its kind, so the batch's own record can become one. Segments
// are deleted oldest first, so marking a file's newest batch covers all its batches in the same and
// earlier segments.
absl::Status SpoolJournal::MarkInPlace(std::span<std::vector<Location>* const> files) {
  std::vector<std::vector<Location>> left;
  std::set<uint32_t> written;
  for (const std::vector<Location>* locations : files) {
    std::vector<Location>& unmarked = left.emplace_back();
    uint32_t marked = 0;
    for (auto location = locations->rbegin(); location != locations->rend(); ++location) {
      // A batch in a deleted segment cannot be recovered, so it needs no mark.
      if (location->segment <= marked || !segments_.contains(location->segment)) continue;
      APPENDFS_ASSIGN_OR_RETURN(const bool done, MarkInPlace(*location));
      if (!done) {
        unmarked.insert(unmarked.begin(), *location);
        continue;
      }
      marked = location->segment;
      written.insert(marked);
    }
  }
  for (uint32_t segment : written) APPENDFS_RETURN_IF_ERROR(segments_.at(segment).file->Sync());
  for (size_t i = 0; i < files.size(); ++i) *files[i] = std::move(left[i]);
  return absl::OkStatus();
}

absl::StatusOr<bool> SpoolJournal::MarkInPlace(Location location) {
  if (!CanBecomeMark(location.offset)) return false;
  LocalFile& file = *segments_.at(location.segment).file;
  std::string header(kRecordHeaderBytes, '\0');
  APPENDFS_ASSIGN_OR_RETURN(const size_t read,
                            file.Read(location.offset, header.data(), header.size()));
  auto record = spool_format::Decode(std::string_view(header).substr(0, read));
  if (!record) return false;
  record->mark = true;
  const std::string marked = spool_format::Encode(*record);
  APPENDFS_RETURN_IF_ERROR(
      file.Write(location.offset, std::string_view(marked).substr(0, kKindEnds)));
  return true;
}

void SpoolJournal::End() {
  writing_ = false;
  DropDead();
}

void SpoolJournal::Release(Location location) {
  --segments_.at(location.segment).held;
  DropDead();
}

// Deletes unneeded segments oldest first, each durably before the next. A mark follows the batches
// that it covers, and must not disappear while one of them could still be recovered.
void SpoolJournal::DropDead() {
  while (!segments_.empty()) {
    auto oldest = segments_.begin();
    const bool written_to = writing_ && oldest->first == segments_.rbegin()->first;
    if (written_to || oldest->second.held > 0) return;
    const std::string path = PathOf(oldest->first);
    absl::Status status = ShrinkExtent(oldest->first + 1);
    if (status.ok() && disk_.Exists(path).value_or(true)) status = disk_.Remove(path);
    if (status.ok()) status = disk_.SyncDirectory(directory_);
    if (!status.ok()) {
      LOG_EVERY_N(WARNING, 100) << "cannot delete the spool segment " << path << ": "
                                << status.message();
      return;
    }
    bytes_ -= oldest->second.bytes;
    segments_.erase(oldest);
  }
}

}  // namespace appendfs
