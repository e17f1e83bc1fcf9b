#include "client/follow/path_follower.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr size_t kMaxClosedPositions = 100'000;
// A longer unfinished record stays buffered, so that it is not read again whenever it grows.
constexpr uint64_t kMaxRereadBytes = 64 << 10;

using OptionalRecord = std::optional<FollowedRecord>;

absl::StatusOr<std::string> ReadBetween(File& file, uint64_t begin, uint64_t end) {
  std::string bytes;
  while (begin + bytes.size() < end) {
    const uint64_t at = begin + bytes.size();
    APPENDFS_ASSIGN_OR_RETURN(const Buffer part, file.Read(FileOffset(at), end - at));
    if (part.empty()) break;
    bytes.append(part.view());
  }
  return bytes;
}

}  // namespace

PathFollower::PathFollower(Shared& shared, std::string path, std::optional<FollowCursor::Log> saved,
                           bool is_literal)
    : shared_(shared),
      path_(std::move(path)),
      tracker_(shared.names, path_, /*requires_file=*/is_literal && !saved),
      saved_(std::move(saved)),
      is_starting_(!saved_) {
  if (!saved_) return;
  std::vector<InodeId> unfinished;
  for (const FollowCursor::Position& file : saved_->files) {
    shared_.closed[file.inode] = file;
    unfinished.push_back(file.inode);
  }
  tracker_.Resume(saved_->newest, std::move(unfinished));
}

FileOffset PathFollower::position() const {
  return current_ ? sources_.back().reader->position() : FileOffset(0);
}

absl::Status PathFollower::CheckPath() {
  const absl::StatusOr<RotationTracker::Files> files = tracker_.Poll();
  if (!shared_.options.follows_names && current_) {
    if (files.ok() && files->current != current_ && !std::exchange(is_missing_, true))
      Notify(FollowEvent::kRenamed);
    return absl::OkStatus();
  }
  if (HasReason(files.status(), v1::ACCESS_DENIED)) return Refuse(InodeId(), files.status());
  APPENDFS_RETURN_IF_ERROR(files.status());
  for (const InodeId inode : files->missed) unopened_.push_back({inode, ""});
  const bool had_file = static_cast<bool>(current_);
  if (had_file && (files->current != current_ || !unopened_.empty())) {
    sources_.back().idle_since = SystemClock().Monotonic();
    current_ = InodeId();
  }
  for (; !unopened_.empty(); unopened_.erase(unopened_.begin())) {
    const auto& [inode, path] = unopened_.front();
    APPENDFS_RETURN_IF_ERROR(Open(inode, path.empty() ? path_ : path, !path.empty()).status());
  }
  if (!current_) APPENDFS_RETURN_IF_ERROR(OpenCurrent(files->current, had_file));
  is_starting_ = false;
  return absl::OkStatus();
}

absl::Status PathFollower::OpenCurrent(InodeId inode, bool had_file) {
  if (!inode) {
    if (!shared_.options.follows_names) return MakeError(v1::NO_ENTRY, "no such file or directory");
    if (!std::exchange(is_missing_, true)) Notify(FollowEvent::kMissing);
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool is_open, Open(inode, path_, is_starting_));
  if (!is_open) return absl::OkStatus();
  current_ = inode;
  const bool is_first = !std::exchange(has_had_file_, true) && !refused_;
  if (std::exchange(is_missing_, false) || (!had_file && !is_first))
    Notify(FollowEvent::kAppeared);
  else if (had_file)
    Notify(FollowEvent::kReplaced);
  return absl::OkStatus();
}

absl::Status PathFollower::Refuse(InodeId inode, const absl::Status& why) {
  if (!shared_.options.follows_names) return why;
  if (std::exchange(refused_, inode) != inode) Notify(FollowEvent::kUnreadable);
  return absl::OkStatus();
}

absl::StatusOr<bool> PathFollower::Open(InodeId inode, const std::string& path, bool is_initial) {
  if (const auto owner = shared_.owners.find(inode); owner != shared_.owners.end()) {
    if (owner->second != this) return false;
    sources_.splice(sources_.end(), sources_, std::ranges::find(sources_, inode, [](auto& one) {
                      return one.file->inode();
                    }));
    return true;
  }
  Source source{.path = path, .idle_since = SystemClock().Monotonic(), .is_initial = is_initial};
  absl::Status opened = [&]() -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, shared_.watcher.Follow(inode));
    if (const auto& check = shared_.options.check_access)
      APPENDFS_RETURN_IF_ERROR(check(status, NameCache::Use::kRead));
    APPENDFS_ASSIGN_OR_RETURN(source.file, shared_.client.OpenToRead(inode));
    return Position(source, status);
  }();
  if (opened.ok()) {
    sources_.push_back(std::move(source));
    shared_.owners[inode] = this;
    shared_.closed.erase(inode);
    return true;
  }
  shared_.watcher.Forget(inode);
  if (HasReason(opened, v1::NO_ENTRY)) return false;
  if (!HasReason(opened, v1::ACCESS_DENIED)) return opened;
  APPENDFS_RETURN_IF_ERROR(Refuse(inode, opened));
  // The mode may have changed since it was fetched.
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus now, shared_.watcher.Watch(inode));
  const auto& check = shared_.options.check_access;
  shared_.names_are_due |= check && check(now, NameCache::Use::kRead).ok();
  return false;
}

absl::Status PathFollower::Position(Source& source, const FileStatus& status) {
  SeekTo(source, FileOffset(0));
  const auto closed = shared_.closed.find(status.inode);
  if (closed != shared_.closed.end()) {
    const FollowCursor::Position& saved = closed->second;
    SeekTo(source, FileOffset(saved.offset));
    source.prefix = saved.prefix;
    if (!saved_ && saved.crc32c == 0) return absl::OkStatus();
    APPENDFS_RETURN_IF_ERROR(LoadRecent(source));
    if (Crc32c(source.recent) == saved.crc32c) return absl::OkStatus();
    SeekTo(source, FileOffset(0));
    source.prefix.clear();
    Notify(FollowEvent::kRewound);
  } else if (source.is_initial && shared_.options.find_start) {
    APPENDFS_ASSIGN_OR_RETURN(const ByteRange range,
                              shared_.options.find_start(source.path, status, source.file));
    SeekTo(source, FileOffset(range.begin));
    source.reported_size = range.end;
  }
  return absl::OkStatus();
}

void PathFollower::FinishResuming() {
  if (!saved_) return;
  bool has_gap = false;
  for (const FollowCursor::Position& file : saved_->files) {
    if (shared_.owners.contains(file.inode)) continue;
    closed_log_ = file.log;
    closed_log_offset_ = file.log_offset + file.offset;
    // The offset of a successor tells Begin exactly whether something is missing.
    has_gap |= !file.may_vanish && std::ranges::none_of(sources_, [&file](const Source& source) {
      return source.file->log() == file.log && source.file->log_offset() > file.log_offset;
    });
  }
  saved_.reset();
  if (has_gap) Notify(FollowEvent::kSkipped);
}

void PathFollower::SeekTo(Source& source, FileOffset offset) const {
  if (!source.reader || source.reader->position() != offset) source.recent.clear();
  source.reader.emplace(
      source.file, RecordReader::Options{.start = offset,
                                         .delimiter = shared_.options.delimiter,
                                         .max_record_bytes = shared_.options.max_record_bytes});
}

absl::Status PathFollower::LoadRecent(Source& source) const {
  const uint64_t end = source.reader->position().bytes();
  const uint64_t bytes = std::min<uint64_t>(end, FollowCursor::kCheckedBytes);
  if (source.recent.size() == bytes) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(source.recent, ReadBetween(*source.file, end - bytes, end));
  return absl::OkStatus();
}

FollowCursor::Position PathFollower::PositionOf(const Source& source) const {
  const uint64_t offset = source.reader->position().bytes();
  return {.inode = source.file->inode(),
          .offset = offset,
          .crc32c = Crc32c(source.recent),
          .log = source.file->log(),
          .log_offset = source.file->log_offset(),
          .may_vanish = !IsCurrent(source) && source.has_begun && offset >= source.reported_size &&
                        (source.is_removed || IsAbandoned(source)),
          .prefix = source.prefix};
}

absl::StatusOr<FollowCursor::Log> PathFollower::Save() {
  if (saved_ && !saved_->files.empty()) return *saved_;
  FollowCursor::Log log{.path = path_, .newest = newest()};
  for (Source& source : sources_) {
    const absl::Status loaded = LoadRecent(source);
    if (!HasReason(loaded, v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(loaded);
    log.files.push_back(PositionOf(source));
  }
  for (const Unopened& file : unopened_) log.files.push_back({.inode = file.inode});
  if (sources_.empty() && refused_ && shared_.closed.contains(*refused_))
    log.files.push_back(shared_.closed.at(*refused_));
  return log;
}

void PathFollower::Notify(FollowEvent event) const {
  if (shared_.options.on_event) shared_.options.on_event(path_, event);
}

void PathFollower::OnStatus(const FileStatus& file) {
  for (Source& source : sources_) {
    if (source.file->inode() != file.inode) continue;
    source.reported_size = std::max(source.reported_size, file.size);
    source.is_removed = file.nlink == 0;
    source.changed_ns = std::max<uint64_t>({source.changed_ns, file.mtime_ns, file.ctime_ns});
    source.is_gone = file.type != v1::REGULAR;
  }
}

bool PathFollower::IsAbandoned(const Source& source) const {
  const auto timeout = std::chrono::nanoseconds(shared_.options.idle_timeout).count();
  return !IsCurrent(source) && source.changed_ns != 0 &&
         source.changed_ns + static_cast<uint64_t>(timeout) <= SystemClock().WallNanos();
}

absl::Status PathFollower::RefreshSizes() {
  // Fetch the sizes from the newest file to the oldest, and apply them only together. The size of
  // an older file then includes everything that was committed before the records of a newer one.
  bool newer_has_grown = false;
  for (auto source = sources_.rbegin(); source != sources_.rend(); ++source) {
    if (!source->is_gone && (newer_has_grown || NextInLog(*source) != nullptr)) {
      const absl::StatusOr<uint64_t> size = source->file->Size();
      source->is_gone = HasReason(size.status(), v1::NO_ENTRY);
      if (!size.ok() && !source->is_gone) return size.status();
      source->reported_size = std::max(source->reported_size, size.value_or(0));
    }
    newer_has_grown |= source->reported_size > source->size;
  }
  for (Source& source : sources_) {
    if (source.reported_size > source.size) {
      // A follower that is resumed for a moment at a time never sees a file stay idle.
      source.ends_record = source.size == 0 && !source.is_initial && IsAbandoned(source);
      source.size = source.reported_size;
      source.is_drained = false;
      source.idle_since = SystemClock().Monotonic();
    }
    source.is_final = NextInLog(source) != nullptr;
  }
  return absl::OkStatus();
}

absl::StatusOr<OptionalRecord> PathFollower::Read() {
  if (!is_reading_) APPENDFS_RETURN_IF_ERROR(RefreshSizes());
  is_reading_ = true;
  for (auto source = sources_.begin(); source != sources_.end();) {
    absl::StatusOr<OptionalRecord> record = source->is_gone ? OptionalRecord() : ReadFrom(*source);
    // The master purges a removed file, although it is open, when this client's session expires.
    source->is_gone |= HasReason(record.status(), v1::NO_ENTRY);
    if (!source->is_gone && (!record.ok() || *record)) return record;
    if (source->is_gone && !shared_.options.follows_names)
      return MakeError(v1::NO_ENTRY, "the file has been removed");
    source = source->is_gone || source->is_final ? Close(source) : std::next(source);
  }
  is_reading_ = false;
  return OptionalRecord();
}

void PathFollower::Begin(Source& source) {
  source.has_begun = true;
  if (source.is_initial) {
    if (shared_.options.on_event) shared_.options.on_event(source.path, FollowEvent::kStarted);
    return;
  }
  const File& file = *source.file;
  const bool has_predecessor = std::ranges::any_of(sources_, [&file](const Source& other) {
    return other.file->log() == file.log() && other.file->log_offset() < file.log_offset();
  });
  if (!has_predecessor && file.log() == closed_log_ && file.log_offset() > closed_log_offset_)
    Notify(FollowEvent::kSkipped);
}

absl::StatusOr<OptionalRecord> PathFollower::ReadComplete(Source& source) {
  const FollowOptions& options = shared_.options;
  const FileOffset start = source.reader->position();
  if (!source.is_accepted) {
    APPENDFS_ASSIGN_OR_RETURN(
        source.is_accepted,
        options.accepts ? options.accepts(source.path, *source.file, source.size) : true);
  }
  if (!*source.is_accepted) {
    SeekTo(source, FileOffset(source.size));
    return OptionalRecord();
  }
  if (options.range_bytes != 0 && source.size - start.bytes() > options.range_bytes &&
      source.prefix.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, FindLineStart(*source.file, source.size));
    if (end <= start.bytes()) return OptionalRecord();
    SeekTo(source, FileOffset(end));
    return OptionalRecord({source.path, source.file, start, "", end - start.bytes()});
  }
  APPENDFS_ASSIGN_OR_RETURN(auto record, source.reader->Next(std::chrono::milliseconds(0)));
  if (!record) return OptionalRecord();
  constexpr size_t kKept = FollowCursor::kCheckedBytes;
  std::string& bytes = record->bytes;
  source.recent.append(bytes, bytes.size() - std::min(bytes.size(), kKept));
  source.recent.erase(0, source.recent.size() - std::min(source.recent.size(), kKept));
  if (!source.prefix.empty()) bytes.insert(0, std::exchange(source.prefix, {}));
  return OptionalRecord({source.path, source.file, start, std::move(bytes)});
}

absl::StatusOr<OptionalRecord> PathFollower::ReadFrom(Source& source) {
  if (!source.has_begun) Begin(source);
  if (!source.is_drained && source.reader->position().bytes() < source.size) {
    APPENDFS_ASSIGN_OR_RETURN(OptionalRecord record, ReadComplete(source));
    if (record) return record;
  }
  const FileOffset start = source.reader->position();
  if (!std::exchange(source.is_drained, true) && source.size < start.bytes() + kMaxRereadBytes)
    SeekTo(source, start);
  if (!source.ends_record && !source.is_final) return OptionalRecord();
  APPENDFS_ASSIGN_OR_RETURN(std::string rest, TakeRest(source));
  source.ends_record = false;
  if (rest.empty()) return OptionalRecord();
  Source* const next = source.is_final ? NextInLog(source) : nullptr;
  if (next == nullptr || next->file->log_offset() != source.file->log_offset() + source.size ||
      next->reader->position() != FileOffset(0) || rest.size() > shared_.options.max_record_bytes)
    return OptionalRecord({source.path, source.file, start, rest + shared_.options.delimiter});
  next->prefix = std::move(rest);
  return OptionalRecord();
}

absl::StatusOr<std::string> PathFollower::TakeRest(Source& source) {
  const FileOffset start = source.reader->position();
  APPENDFS_ASSIGN_OR_RETURN(const std::string rest,
                            ReadBetween(*source.file, start.bytes(), source.size));
  SeekTo(source, start + rest.size());
  return std::exchange(source.prefix, {}) + rest;
}

PathFollower::Source* PathFollower::NextInLog(const Source& source) {
  const auto next = std::ranges::find_if(sources_, [&file = *source.file](const Source& other) {
    return other.file->log() == file.log() && other.file->log_offset() > file.log_offset();
  });
  return next == sources_.end() ? nullptr : &*next;
}

bool PathFollower::CloseIdleFiles(Duration now) {
  bool has_records = false;
  size_t newer = sources_.size() - (current_ ? 1 : 0);  // rotated files after the one at hand
  for (auto next = sources_.begin(); next != sources_.end() && !IsCurrent(*next);) {
    const auto source = next++;
    --newer;
    if (source->is_final || !source->is_drained || !source->has_begun ||
        source->reported_size > source->size ||
        now - source->idle_since < shared_.options.idle_timeout)
      continue;
    if (source->reader->position().bytes() < source->size)
      has_records = source->ends_record = true;
    else if (source->is_removed || (newer >= shared_.options.max_idle_files &&
                                    !shared_.matched.contains(source->file->inode())))
      Close(source);
  }
  return has_records;
}

std::list<PathFollower::Source>::iterator PathFollower::Close(std::list<Source>::iterator source) {
  const InodeId inode = source->file->inode();
  if (IsCurrent(*source)) current_ = InodeId();
  FollowCursor::Position position = PositionOf(*source);
  position.crc32c = 0;  // only a position from a cursor is checked
  closed_log_ = position.log;
  closed_log_offset_ = position.log_offset + position.offset;
  shared_.closed[inode] = std::move(position);
  if (shared_.closed.size() > kMaxClosedPositions) shared_.closed.erase(shared_.closed.begin());
  shared_.owners.erase(inode);
  shared_.watcher.Forget(inode);
  shared_.names_are_due |= !source->is_final;  // another path may name the file now
  return sources_.erase(source);
}

}  // namespace appendfs
