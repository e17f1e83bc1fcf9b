#include "chunkserver/store/journal/journal.h"

#include <algorithm>
#include <span>

#include "chunkserver/store/layout.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// The journal may have this many segments even if they exceed max_bytes, so that one can be written
// while another is ready.
constexpr size_t kMinSegments = 4;
// The oldest sequence of a segment without any records or payloads.
constexpr uint64_t kNoGroups = UINT64_MAX;

// Reads as much of a segment as is readable. Unreadable ranges stay zero and show up as missing
// groups.
std::string ReadReadable(const File& file, uint64_t bytes) {
  constexpr uint64_t kPartBytes = 4096;
  std::string content(bytes, '\0');
  if (file.Read(0, content.data(), bytes).ok()) return content;
  for (uint64_t at = 0; at < bytes; at += kPartBytes)
    file.Read(at, content.data() + at, std::min(kPartBytes, bytes - at)).status().IgnoreError();
  return content;
}

// Zeroes everything in a segment but the group headers. Writes only the parts that change, and
// those that are unreadable.
absl::Status EraseGroupBodies(File& file, uint64_t bytes, uint64_t journal_id) {
  constexpr uint64_t kPartBytes = 256 << 10;
  static_assert(kPartBytes % layout::kGroupAlignment == 0);
  std::string buffer(kPartBytes, '\0'), erased;
  bool has_written = false;
  for (uint64_t offset = 0; offset < bytes; offset += kPartBytes) {
    erased.assign(std::min(kPartBytes, bytes - offset), '\0');
    const std::string_view part(buffer.data(),
                                file.Read(offset, buffer.data(), erased.size()).value_or(0));
    for (size_t at = 0; at + GroupHeader::kBytes <= part.size(); at += layout::kGroupAlignment) {
      const auto header = GroupHeader::Decode(part.substr(at, GroupHeader::kBytes));
      if (header && header->journal_id == journal_id)
        part.copy(&erased[at], GroupHeader::kBytes, at);
    }
    if (erased == part) continue;
    APPENDFS_RETURN_IF_ERROR(file.Write(offset, erased));
    has_written = true;
  }
  return has_written ? file.Sync() : absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Journal>> Journal::Open(FileSystem& fs, std::string directory,
                                                       uint64_t journal_id,
                                                       const Options& options) {
  auto journal =
      std::unique_ptr<Journal>(new Journal(fs, std::move(directory), journal_id, options));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> names, fs.List(journal->directory_));
  std::sort(names.begin(), names.end());
  std::vector<std::unique_ptr<Segment>> segments;
  uint32_t next_number = 1;
  for (const std::string& name : names) {
    std::string path = StrCat(journal->directory_, "/", name);
    auto number = layout::ParseSegmentName(name);
    if (!number) {
      if (name.ends_with(".tmp") && !options.read_only) APPENDFS_RETURN_IF_ERROR(fs.Remove(path));
      continue;
    }
    auto segment = std::make_unique<Segment>();
    segment->path = path;
    APPENDFS_RETURN_IF_ERROR(journal->OpenSegment(*segment));
    segments.push_back(std::move(segment));
    next_number = std::max(next_number, *number + 1);
  }
  if (!options.read_only) APPENDFS_RETURN_IF_ERROR(fs.SyncDirectory(journal->directory_));
  absl::MutexLock lock(&journal->mutex_);
  journal->segments_ = std::move(segments);
  journal->next_number_ = next_number;
  return journal;
}

absl::Status Journal::OpenSegment(Segment& segment) const {
  const auto mode =
      options_.read_only ? FileSystem::OpenMode::kRead : FileSystem::OpenMode::kReadWrite;
  APPENDFS_ASSIGN_OR_RETURN(segment.file, fs_.Open(segment.path, mode));
  APPENDFS_ASSIGN_OR_RETURN(segment.bytes, segment.file->Size());
  if (options_.read_only) return absl::OkStatus();
  absl::Status status = segment.file->Sync();
  if (!HasReason(status, v1::NO_SPACE)) return status;
  // All groups except the last were already synced, and the last one is rewritten.
  APPENDFS_ASSIGN_OR_RETURN(segment.file, fs_.Open(segment.path, mode));
  return absl::OkStatus();
}

JournalScan Journal::Scan(uint64_t first_live) {
  size_t count;
  {
    absl::MutexLock lock(&mutex_);
    count = segments_.size();
  }
  JournalScan scan;
  for (size_t i = 0; i < count; ++i) ScanSegment(i, first_live, scan);
  std::sort(scan.groups.begin(), scan.groups.end(), [](const GroupRef& a, const GroupRef& b) {
    return a.header.sequence < b.header.sequence;
  });
  absl::MutexLock lock(&mutex_);
  for (const GroupRef& group : scan.groups) {
    Segment& segment = *segments_[group.segment];
    segment.use = Segment::Use::kLive;
    segment.last_sequence = std::max(segment.last_sequence, group.header.sequence);
  }
  return scan;
}

std::vector<GroupRef> Journal::LiveGroups(uint64_t first_live, uint64_t last) const {
  std::vector<size_t> live;
  {
    absl::MutexLock lock(&mutex_);
    for (size_t i = 0; i < segments_.size(); ++i)
      if (segments_[i]->use != Segment::Use::kFree) live.push_back(i);
  }
  JournalScan scan;
  for (size_t i : live) ScanSegment(i, first_live, scan);
  std::vector<GroupRef>& groups = scan.groups;
  std::erase_if(groups, [&](const GroupRef& group) { return group.header.sequence > last; });
  std::sort(groups.begin(), groups.end(), [](const GroupRef& a, const GroupRef& b) {
    return a.header.sequence > b.header.sequence;
  });
  // Follow the `previous` links back from the newest group. A group that the chain skips had
  // failed.
  uint64_t followed = last;
  std::erase_if(groups, [&](const GroupRef& group) {
    if (group.header.sequence > followed) return true;
    followed = std::min(followed, group.header.previous);
    return false;
  });
  std::reverse(groups.begin(), groups.end());
  return std::move(groups);
}

void Journal::ScanSegment(size_t index, uint64_t first_live, JournalScan& into) const {
  std::shared_ptr<const File> file;
  uint64_t bytes;
  {
    absl::MutexLock lock(&mutex_);
    file = segments_[index]->file;
    bytes = segments_[index]->bytes;
  }
  const std::string content = ReadReadable(*file, bytes);
  const std::string_view all = content;
  for (uint64_t at = 0; at + GroupHeader::kBytes <= all.size(); at += layout::kGroupAlignment) {
    auto header = GroupHeader::Decode(all.substr(at, GroupHeader::kBytes));
    if (!header || header->journal_id != journal_id_) continue;
    into.claimed_durable = std::max(into.claimed_durable, header->durable);
    into.highest_sequence = std::max(into.highest_sequence, header->sequence);
    // Do not skip the full length of a stale group from an earlier use of the segment: only its
    // first bytes may be left.
    if (header->records == 0 || (header->sequence < first_live && !PLANTED(kReplayStaleTail)))
      continue;
    GroupRef group{.segment = index, .offset = at, .header = *header};
    std::string_view body = all.substr(at + GroupHeader::kBytes);
    group.records_intact = header->record_bytes <= body.size() &&
                           header->payload_bytes <= body.size() - header->record_bytes &&
                           Crc32c(body.substr(0, header->record_bytes)) == header->records_crc32c;
    // Skip the payload, which could itself look like a group (for example, a copy of a journal).
    if (group.records_intact) at += AlignGroup(header->total_bytes()) - layout::kGroupAlignment;
    into.groups.push_back(group);
  }
}

absl::StatusOr<std::string> Journal::ReadAt(const GroupRef& group, uint64_t from,
                                            uint64_t to) const {
  std::shared_ptr<const File> file;
  {
    absl::MutexLock lock(&mutex_);
    file = segments_[group.segment]->file;
  }
  std::string content(to - from, '\0');
  APPENDFS_ASSIGN_OR_RETURN(size_t read,
                            file->Read(group.offset + from, content.data(), content.size()));
  content.resize(read);
  return content;
}

absl::StatusOr<Buffer> Journal::ReadGroup(const GroupRef& group) const {
  APPENDFS_ASSIGN_OR_RETURN(std::string content,
                            ReadAt(group, GroupHeader::kBytes, group.header.total_bytes()));
  return Buffer::From(std::move(content));
}

void Journal::ScheduleRewrite(const GroupRef& group) {
  absl::MutexLock lock(&mutex_);
  rewrite_ = group;
}

absl::Status Journal::FlushRewrite() {
  std::optional<GroupRef> group;
  Segment* segment;
  std::string content;
  {
    absl::MutexLock lock(&mutex_);
    if (!rewrite_) return absl::OkStatus();
    group = rewrite_;
    content = rewrite_content_;
    segment = segments_[group->segment].get();
  }
  if (content.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(content, ReadAt(*group, 0, AlignGroup(group->header.total_bytes())));
  }
  const std::string_view bytes = content;
  const absl::Status status = segment->file->WriteDurably(group->offset, std::span(&bytes, 1));
  if (!status.ok()) {
    absl::MutexLock lock(&mutex_);
    rewrite_content_ = std::move(content);  // after a failed sync, the file may read as zeros
  }
  if (!status.ok()) return Reopen(*segment, status);
  absl::MutexLock lock(&mutex_);
  rewrite_.reset();
  rewrite_content_.clear();
  return absl::OkStatus();
}

absl::Status Journal::Reopen(Segment& segment, const absl::Status& why) {
  if (!HasReason(why, v1::NO_SPACE)) return why;
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file,
                            fs_.Open(segment.path, FileSystem::OpenMode::kReadWrite));
  absl::MutexLock lock(&mutex_);
  segment.file = std::move(file);
  return why;
}

void Journal::StartAt(uint64_t next, uint64_t previous) {
  absl::MutexLock lock(&mutex_);
  next_ = next;
  written_ = durable_ = previous;
  // A torn group must not keep its segment from being freed and erased.
  for (const auto& segment : segments_)
    segment->last_sequence = std::min(segment->last_sequence, previous);
}

void Journal::SkipTo(uint64_t next) {
  absl::MutexLock lock(&mutex_);
  next_ = std::max(next_, next);
}

uint64_t Journal::LargestFree() const {
  uint64_t largest = 0;
  for (const auto& segment : segments_)
    if (segment->use == Segment::Use::kFree) largest = std::max(largest, segment->bytes);
  return largest;
}

bool Journal::MayGrow() const {
  return segments_.size() <
         std::max<uint64_t>(kMinSegments, options_.max_bytes / options_.segment_bytes);
}

uint64_t Journal::AvailableBytes() const {
  absl::MutexLock lock(&mutex_);
  return std::max(RoomInCurrent(), LargestFree());
}

Journal::Segment* Journal::FindFree(uint64_t bytes) const {
  Segment* found = nullptr;
  for (const auto& segment : segments_) {
    if (segment->use != Segment::Use::kFree || segment->bytes < bytes) continue;
    if (!IsDoomed(*segment)) return segment.get();
    if (found == nullptr) found = segment.get();
  }
  return found;
}

bool Journal::LeavesDoomed(uint64_t bytes) const {
  // A failed group must first be overwritten, or a replay could find it.
  if (current_ == nullptr || !IsDoomed(*current_) || has_failed_) return false;
  const Segment* const next = FindFree(bytes);
  return next != nullptr && !IsDoomed(*next);
}

Journal::Segment& Journal::SegmentFor(uint64_t bytes) {
  if (RoomInCurrent() >= bytes && !LeavesDoomed(bytes)) return *current_;
  if (current_) current_->use = Segment::Use::kLive;
  current_ = FindFree(bytes);
  current_->use = Segment::Use::kCurrent;
  position_ = 0;
  return *current_;
}

absl::Status Journal::Write(GroupWriter& group) {
  GroupHeader header;
  Segment* segment;
  uint64_t position;
  {
    absl::MutexLock lock(&mutex_);
    // The erasure may have taken the free segment that AvailableBytes had counted.
    const auto has_room = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      return RoomInCurrent() >= group.aligned_bytes() || FindFree(group.aligned_bytes());
    };
    mutex_.Await(absl::Condition(&has_room));
    segment = &SegmentFor(group.aligned_bytes());
    segment->oldest_sequence = std::min(segment->oldest_sequence, next_);
    header = {
        .journal_id = journal_id_, .sequence = next_, .previous = written_, .durable = durable_};
    position = position_;
    position_ += group.aligned_bytes();
    segment->last_sequence = next_;
    written_ = next_++;
    marked_ = durable_;
  }
  const absl::Status status = segment->file->WriteDurably(position, group.Finish(header));
  {
    absl::MutexLock lock(&mutex_);
    has_failed_ = !status.ok();
    if (status.ok()) {
      durable_ = header.sequence;
      return absl::OkStatus();
    }
    // The next group overwrites the failed one and links to its predecessor.
    position_ = position;
    written_ = header.previous;
  }
  return Reopen(*segment, status);
}

absl::Status Journal::WriteMark() {
  GroupWriter mark;
  GroupHeader header;
  Segment* segment;
  uint64_t position;
  {
    absl::MutexLock lock(&mutex_);
    const uint64_t bytes = mark.aligned_bytes();
    if (!MarkIsDue() || (RoomInCurrent() < bytes && LargestFree() < bytes)) return absl::OkStatus();
    segment = &SegmentFor(bytes);
    // A mark has no sequence number of its own, so losing it leaves no gap.
    header = {
        .journal_id = journal_id_, .sequence = written_, .previous = written_, .durable = durable_};
    segment->last_sequence = written_;
    position = position_;
    position_ += bytes;
    marked_ = durable_;
  }
  const absl::Status status = segment->file->WriteDurably(position, mark.Finish(header));
  {
    absl::MutexLock lock(&mutex_);
    if (status.ok())
      has_failed_ = false;
    else
      position_ = position;
  }
  return status.ok() ? status : Reopen(*segment, status);
}

bool Journal::MarkIsDue() const {
  return current_ != nullptr && durable_ == written_ &&
         (marked_ != durable_ || has_failed_ || LeavesDoomed(layout::kGroupAlignment));
}

bool Journal::WantsMark() const {
  absl::MutexLock lock(&mutex_);
  return MarkIsDue();
}

uint64_t Journal::written() const {
  absl::MutexLock lock(&mutex_);
  return written_;
}

uint64_t Journal::durable() const {
  absl::MutexLock lock(&mutex_);
  return durable_;
}

bool Journal::WantsSegment() const {
  absl::MutexLock lock(&mutex_);
  return LargestFree() < requested_ && MayGrow();
}

void Journal::Request(uint64_t bytes) {
  absl::MutexLock lock(&mutex_);
  requested_ = std::max(requested_, bytes);
}

absl::Status Journal::MakeSegment() {
  auto segment = std::make_unique<Segment>();
  segment->oldest_sequence = kNoGroups;
  {
    absl::MutexLock lock(&mutex_);
    segment->path = StrCat(directory_, "/", layout::SegmentName(next_number_++));
    segment->bytes = segments_.empty() && requested_ <= options_.first_segment_bytes
                         ? std::min(options_.first_segment_bytes, options_.segment_bytes)
                         : options_.segment_bytes;
  }
  absl::Status status = MakeFile(*segment);
  absl::MutexLock lock(&mutex_);
  growth_failed_ = !status.ok();
  if (status.ok()) segments_.push_back(std::move(segment));
  return status;
}

absl::Status Journal::MakeFile(Segment& segment) {
  // Segments are zero-filled and reused, because a sync takes 110 µs after an overwrite and 145-170
  // µs after extending the file. For a 1 MiB write it takes 0.3 ms and 1.8 ms.
  constexpr uint64_t kPartBytes = 1 << 20;
  const std::string temporary = StrCat(segment.path, ".tmp");
  APPENDFS_ASSIGN_OR_RETURN(segment.file, fs_.Open(temporary, FileSystem::OpenMode::kCreateOrOpen));
  segment.file->DisableCopyOnWrite();
  const std::string zeros(std::min(kPartBytes, segment.bytes), '\0');
  absl::Status status;
  for (uint64_t at = 0; at < segment.bytes && status.ok(); at += zeros.size())
    status = segment.file->Write(at, std::string_view(zeros).substr(
                                         0, std::min<uint64_t>(zeros.size(), segment.bytes - at)));
  if (status.ok()) status = segment.file->Sync();
  if (status.ok()) status = fs_.Rename(temporary, segment.path);
  if (status.ok()) status = fs_.SyncDirectory(directory_);
  if (status.ok()) {
    // Reopen under the final name, so that error messages show it.
    auto file = fs_.Open(segment.path, FileSystem::OpenMode::kReadWrite);
    status = file.status();
    if (file.ok()) segment.file = *std::move(file);
  }
  if (!status.ok()) {  // clean up, but return the original error
    fs_.Remove(temporary).IgnoreError();
    fs_.Remove(segment.path).IgnoreError();
  }
  return status;
}

void Journal::Trim(uint64_t first_live) {
  absl::MutexLock lock(&mutex_);
  if (rewrite_ && rewrite_->header.sequence < first_live) rewrite_.reset();
  for (const auto& segment : segments_)
    if (segment->use == Segment::Use::kLive && segment->last_sequence < first_live)
      segment->use = Segment::Use::kFree;
}

void Journal::OnDeleted(uint64_t sequence) {
  absl::MutexLock lock(&mutex_);
  deleted_below_ = std::max(deleted_below_, sequence + 1);
}

void Journal::BeginErasure() {
  absl::MutexLock lock(&mutex_);
  erase_below_ = deleted_below_;
}

absl::StatusOr<bool> Journal::EraseSegment() {
  Segment* segment = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& one : segments_)
      if (!segment && one->use == Segment::Use::kFree && IsDoomed(*one)) segment = one.get();
    if (!segment) return false;
    segment->use = Segment::Use::kErasing;
  }
  absl::Status status = EraseGroupBodies(*segment->file, segment->bytes, journal_id_);
  if (!status.ok()) status = Reopen(*segment, status);
  absl::MutexLock lock(&mutex_);
  segment->use = Segment::Use::kFree;
  APPENDFS_RETURN_IF_ERROR(status);
  segment->oldest_sequence = kNoGroups;
  return true;
}

bool Journal::ErasureAwaitsTrim() const {
  absl::MutexLock lock(&mutex_);
  // One checkpoint serves all segments, unless the writer needs one of them to move on.
  if (current_ && IsDoomed(*current_) && LargestFree() > 0) return false;
  return std::ranges::any_of(segments_,
                             [this](const auto& one) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
                               return one->use == Segment::Use::kLive && IsDoomed(*one);
                             });
}

uint64_t Journal::live_bytes() const {
  absl::MutexLock lock(&mutex_);
  uint64_t bytes = current_ ? position_ : 0;
  for (const auto& segment : segments_)
    if (segment->use == Segment::Use::kLive) bytes += segment->bytes;
  return bytes;
}

bool Journal::full() const {
  absl::MutexLock lock(&mutex_);
  return LargestFree() < requested_ && (growth_failed_ || !MayGrow());
}

}  // namespace appendfs
