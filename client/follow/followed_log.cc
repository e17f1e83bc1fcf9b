#include "client/follow/followed_log.h"

#include <algorithm>

#include "common/invariants.h"
#include "common/planted.h"

namespace appendfs {
namespace {

// An open file outlives its removal, so a backlog of this many files is kept open.
constexpr size_t kMaxOpenParts = 32;
// A file that the follower has just found, such as a new and empty log, is likely to grow soon.
constexpr Duration kMinOpenTime = std::chrono::seconds(5);

}  // namespace

FollowedLog::FollowedLog(FollowContext& context, ReaderKey key,
                         std::vector<FollowCursor::Position> saved, bool is_old)
    : context_(context), key_(key), is_old_(is_old && saved.empty()) {
  if (saved.empty()) return;
  std::ranges::sort(saved, {}, &FollowCursor::Position::log_offset);
  at_ = saved.front();
  for (size_t i = 1; i < saved.size(); ++i) saved_[saved[i].inode] = saved[i];
}

FollowedLog::~FollowedLog() {
  for (const auto& [begin, part] : parts_) Unwatch(part.file.status().inode);
}

const FollowedFile* FollowedLog::last_file() const {
  return parts_.empty() || parts_.rbegin()->second.is_gone ? nullptr
                                                           : &parts_.rbegin()->second.file;
}

void FollowedLog::Unwatch(InodeId inode) {
  const auto watched = context_.watched.find(inode);
  if (watched != context_.watched.end() && watched->second != this) return;
  context_.watched.erase(inode);
  context_.watcher.Forget(inode);
}

// --- collecting files ----------------------------------------------------------

absl::Status FollowedLog::Add(const FileStatus& status, Start start, const std::string& path) {
  is_rotated_ |= static_cast<bool>(status.log);
  absl::Status added = Insert(status, start, path);
  if (!context_.watched.contains(status.inode)) context_.watcher.Forget(status.inode);
  return added;
}

absl::Status FollowedLog::Insert(const FileStatus& status, Start start, const std::string& path) {
  if (const auto known = parts_.find(status.log_offset); known != parts_.end()) {
    Part& part = known->second;
    if (part.file.status().inode == status.inode) {
      if (!path.empty()) part.path = path;
      Update(part, status);
      return absl::OkStatus();
    }
    // A restore has given the offset to another file. Read drops the old one, and asks again.
    Update(part, {.inode = part.file.status().inode});
    return absl::OkStatus();
  }
  Part part{FollowedFile(context_, status), path,
            start == Start::kInitial || start == Start::kWhole};
  const bool is_passed =
      part.end() <= position().log_offset || (previous_ && previous_->inode == status.inode);
  if (!part.is_initial && part.file.is_final() && is_passed) return absl::OkStatus();
  if ((part.is_initial && parts_.empty()) || (key_.is_single_file && next_offset() < part.begin()))
    at_.log_offset = part.begin();
  APPENDFS_RETURN_IF_ERROR(context_.CheckReadable(status));
  // The final size of its predecessor shows whether files lie between the two.
  if (!parts_.empty() && parts_.rbegin()->first < part.begin())
    APPENDFS_RETURN_IF_ERROR(Refresh(parts_.rbegin()->second));

  if (start == Start::kInitial) APPENDFS_RETURN_IF_ERROR(FindStart(part));
  if (start == Start::kContinues) APPENDFS_RETURN_IF_ERROR(Continue(part));
  if (start == Start::kAtEnd) part.file.Seek(status.size);
  if (part.file.is_final() && parts_.size() >= kMaxOpenParts) part.file.Close().IgnoreError();
  Update(parts_.emplace(part.begin(), std::move(part)).first->second, status);
  end_.reset();
  is_finished_ = false;
  return absl::OkStatus();
}

absl::Status FollowedLog::FindStart(Part& part) {
  const FollowOptions& options = context_.options;
  FileStatus status = part.file.status();
  const std::string& path = part.path.empty() ? path_ : part.path;
  // The file that had the log's own path stands for the log, even if it has been rotated since.
  const bool is_current = part.path.empty() && !key_.is_single_file;
  status.rotated &= !is_current;
  if (part.file.is_final() && !is_current && options.skips_rotated &&
      options.skips_rotated(path, status)) {
    part.file.Seek(status.size);
  } else if (options.find_start) {
    APPENDFS_RETURN_IF_ERROR(part.file.Open());
    APPENDFS_ASSIGN_OR_RETURN(const ByteRange range,
                              options.find_start(path, status, part.file.handle()));
    part.file.Seek(range.begin);
    part.file.GrowTo(range.end);
  }
  return absl::OkStatus();
}

absl::Status FollowedLog::Continue(Part& part) {
  const FileStatus& status = part.file.status();
  const auto later = saved_.find(status.inode);
  bool is_rewound = false;
  if (later != saved_.end() || at_.inode == status.inode) {
    const FollowCursor::Position& saved = later != saved_.end() ? later->second : at_;
    part.file.Seek(saved.offset);
    APPENDFS_ASSIGN_OR_RETURN(const uint32_t crc32c, saved.crc32c != 0 ? part.file.Checksum() : 0u);
    is_rewound = crc32c != saved.crc32c;
    saved_.erase(status.inode);
  } else if (part.begin() < next_offset()) {
    part.file.Seek(next_offset() - part.begin());
    // Only a restore gives the offsets of one file to another, or shortens a log.
    is_rewound = at_.inode || (!status.growing && part.end() < next_offset());
  }
  if (!is_rewound) return absl::OkStatus();
  part.file.Seek(0);
  if (part.begin() <= next_offset()) at_ = {.log_offset = part.begin()};
  if (parts_.empty()) known_end_ = limit_ = listed_to_ = 0;
  context_.Notify(path_, FollowEvent::kRewound);
  return absl::OkStatus();
}

absl::Status FollowedLog::Refresh(Part& part) {
  if (part.is_gone || part.file.is_final()) return absl::OkStatus();
  const InodeId inode = part.file.status().inode;
  const absl::StatusOr<FileStatus> status = context_.watcher.Follow(inode);
  if (!HasReason(status.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(status.status());
  Update(part, status.value_or(FileStatus{.inode = inode}));
  return absl::OkStatus();
}

void FollowedLog::Update(Part& part, const FileStatus& status) {
  FollowedFile& file = part.file;
  has_changed_ = true;
  is_rotated_ |= status.rotated;
  part.is_gone = status.type != v1::REGULAR;
  if (!part.is_gone) file.Update(status);
  known_end_ = std::max(known_end_, part.end());
  if (part.is_gone || file.is_final())
    Unwatch(status.inode);
  else
    context_.watched[status.inode] = this;
  const bool stays_open = file.is_final()
                              ? !file.is_drained() && parts_.size() <= kMaxOpenParts
                              : !file.is_drained() || status.growing || !context_.closes_idle_files;
  if (stays_open && !part.is_gone) file.Open().IgnoreError();  // Read tries again
}

void FollowedLog::OnStatus(const FileStatus& status) {
  const auto part = std::find_if(parts_.rbegin(), parts_.rend(), [&status](const auto& one) {
    return one.second.file.status().inode == status.inode;
  });
  if (part == parts_.rend()) return;
  Update(part->second, status);
  context_.names_are_due |= part->second.is_gone || status.rotated;
}

void FollowedLog::StartAt(uint64_t offset) {
  at_ = {.log_offset = offset};
  for (auto& [begin, part] : parts_)
    if (begin < offset)
      part.file.Seek(part.file.is_final() ? std::min(offset, part.end()) - begin : offset - begin);
}

bool FollowedLog::NeedsFiles() const {
  if (end_ || is_finished_) return false;
  const FollowedFile* const last = last_file();
  if (last == nullptr || key_.is_single_file) return last == nullptr;
  uint64_t end = next_offset();
  for (const auto& [begin, part] : parts_) {
    if (begin > std::max(end, listed_to_) && !part.is_initial) return true;
    end = part.end();
  }
  return last->status().rotated || has_later_file_;
}

void FollowedLog::OnListed() {
  has_later_file_ = false;
  if (!parts_.empty()) listed_to_ = parts_.rbegin()->first;
  has_changed_ = true;
}

void FollowedLog::End(const std::optional<v1::LostName>& last) {
  OnListed();
  end_ = last ? LogGap{.end = last->log_end(),
                       .may_be_longer = last->may_be_longer(),
                       .until_ns = last->appended_ns()}
              : LogGap{.may_be_longer = true};
  if (parts_.empty() && at_.prefix.empty()) Finish();
}

void FollowedLog::OnLostName(const v1::LostName& lost) {
  // Those files must be known before the path's next log is read, to keep each writer's order.
  has_later_file_ = last_file() != nullptr && InodeId(lost.inode()) > last_file()->status().inode;
  if (!end_ || lost.log_end() <= std::max(end_->end, next_offset())) return;
  end_.reset();
  is_finished_ = false;
}

// --- reading -------------------------------------------------------------------

absl::Status FollowedLog::FetchSize() {
  if (parts_.empty()) return absl::OkStatus();
  Part& part = parts_.rbegin()->second;
  // A closed file is at rest, and cannot grow while the master is away.
  if (!part.file.handle()) Refresh(part).IgnoreError();
  if (!part.file.handle() || part.is_gone || part.file.is_final()) return absl::OkStatus();
  const absl::StatusOr<uint64_t> size = part.file.handle()->Size();
  if (!HasReason(size.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(size.status());
  part.file.GrowTo(size.value_or(0));
  known_end_ = std::max(known_end_, part.end());
  return absl::OkStatus();
}

bool FollowedLog::IsAbandoned() const {
  const FollowedFile* const last = last_file();
  if (last == nullptr) return false;
  const uint64_t changed_ns = std::max(last->status().mtime_ns, last->status().ctime_ns);
  const auto timeout = std::chrono::nanoseconds(context_.options.idle_timeout).count();
  return changed_ns != 0 && changed_ns + static_cast<uint64_t>(timeout) <= context_.polled_ns;
}

void FollowedLog::RaiseLimit(bool is_live) {
  if (!has_grown()) return;
  // `tail --cursor` from cron runs for a moment, and never sees a file stay idle. Without this, it
  // would never print the unterminated last line of a file that logrotate has renamed.
  ends_record_ = limit_ == 0 && !is_live && IsAbandoned() && !parts_.rbegin()->second.is_initial;
  limit_ = known_end_;
  RestartIdleTimer();
}

bool FollowedLog::IsAtFirstPart() const {
  if (parts_.empty()) return false;
  const Part& first = parts_.begin()->second;
  return first.is_initial || first.begin() <= next_offset();
}

absl::StatusOr<std::optional<FollowedRecord>> FollowedLog::Read() {
  while (!parts_.empty()) {
    Part& part = parts_.begin()->second;
    if (!part.has_begun) {
      if (!IsAtFirstPart() && part.begin() > listed_to_) {
        context_.names_are_due = true;
        return std::nullopt;
      }
      if (part.begin() + part.file.offset() != next_offset() && !at_.prefix.empty())
        return TakePrefix();
      if (!IsAtFirstPart())
        SkipTo(GapBefore(part.file.status(), previous_ ? &*previous_ : nullptr)
                   .value_or(LogGap{.end = part.begin()}));
      part.has_begun = true;
      if (part.is_initial)
        context_.Notify(part.path.empty() ? path_ : part.path, FollowEvent::kStarted);
    }
    const size_t count = parts_.size();
    absl::StatusOr<std::optional<FollowedRecord>> record = ReadFirstPart();
    // The master purges a removed file, although it is open, when this client's session expires.
    if (HasReason(record.status(), v1::NO_ENTRY) && context_.options.follows_names)
      part.is_gone = true;
    else if (!record.ok() || *record || parts_.size() == count)
      return record;
  }
  if (!end_ || is_finished_) return std::nullopt;
  if (!at_.prefix.empty()) return TakePrefix();
  Finish();
  return std::nullopt;
}

absl::StatusOr<std::optional<FollowedRecord>> FollowedLog::ReadFirstPart() {
  Part& part = parts_.begin()->second;
  FollowedFile& file = part.file;
  if (part.is_gone) {
    if (!context_.options.follows_names)
      return MakeError(v1::NO_ENTRY, "the file has been removed");
    at_.prefix += file.TakeKept();
    if (file.is_final() && file.offset() < file.status().size && !at_.prefix.empty())
      return TakePrefix();
    DropFirstPart();
    return std::nullopt;
  }
  const uint64_t limit = std::clamp(limit_, part.begin(), part.end()) - part.begin();
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<FollowedRecord> record,
      file.Read(part.path.empty() ? path_ : part.path, limit, at_.prefix.empty()));
  if (record && !at_.prefix.empty()) record->bytes.insert(0, std::exchange(at_.prefix, {}));
  if (record || !file.is_drained() || (!file.is_final() && !ends_record_)) return record;

  APPENDFS_ASSIGN_OR_RETURN(const std::string rest, file.TakeRest());
  at_.prefix += rest;
  if (at_.prefix.size() > context_.options.max_record_bytes) {
    FollowedRecord piece = TakePrefix();
    piece.bytes.pop_back();
    return piece;
  }
  if (file.is_final()) {
    DropFirstPart();
    return std::nullopt;
  }
  ends_record_ = false;
  return at_.prefix.empty() ? std::nullopt : std::optional(TakePrefix());
}

void FollowedLog::DropFirstPart() {
  const auto node = parts_.extract(parts_.begin());
  const Part& part = node.mapped();
  const FileStatus& status = part.file.status();
  Unwatch(status.inode);
  const bool was_finished = at_.may_vanish && next_offset() == part.end();
  std::string prefix = std::move(at_.prefix);
  at_ = PositionIn(part);
  if (part.file.is_final()) {
    if (next_offset() < part.end())
      SkipTo({.end = part.end(), .after_ns = status.log_time_ns, .until_ns = status.ctime_ns});
    at_ = {.inode = status.inode, .offset = status.size, .log_offset = part.begin()};
    at_.may_vanish = was_finished;
    previous_ = status;
    if (key_.is_single_file) end_ = LogGap{.end = part.end()};
  }
  at_.prefix = std::move(prefix);
  context_.names_are_due |= parts_.empty() && !end_;
}

FollowedRecord FollowedLog::TakePrefix() {
  const uint64_t end = position().offset;
  const std::string bytes = std::exchange(at_.prefix, {});
  const bool is_in_file = IsAtFirstPart() && parts_.begin()->second.has_begun;
  return {path_, is_in_file ? parts_.begin()->second.file.handle() : nullptr,
          FileOffset(end - std::min<uint64_t>(end, bytes.size())),
          bytes + context_.options.delimiter};
}

void FollowedLog::SkipTo(LogGap gap) {
  gap.log = key_.id;
  gap.begin = next_offset();
  gap.precedes_reader = is_old_ && gap.begin == 0 && !at_.inode && !parts_.empty();
  if (gap.end > gap.begin) at_ = {.log_offset = gap.end};
  context_.ReportGap(path_, gap);
}

void FollowedLog::Finish() {
  LogGap gap = *end_;
  gap.end = std::max({gap.end, known_end_, next_offset()});
  if (PLANTED(kTrustLastLength)) gap.may_be_longer = false;
  if (gap.end > next_offset() || (gap.may_be_longer && !at_.may_vanish)) SkipTo(gap);
  is_finished_ = at_.may_vanish = true;
}

// --- resting -------------------------------------------------------------------

bool FollowedLog::IsIdle(Duration now) const {
  const FollowedFile* const last = last_file();
  return parts_.size() == 1 && last != nullptr && parts_.begin()->second.has_begun &&
         last->is_drained() && !last->status().rotated &&
         now - grew_at_ >= context_.options.idle_timeout;
}

bool FollowedLog::EndLastRecord() {
  const FollowedFile* const last = last_file();
  return ends_record_ =
             last != nullptr && (last->offset() < last->status().size || !at_.prefix.empty());
}

void FollowedLog::CloseIfAtRest() {
  if (parts_.size() != 1 || !context_.closes_idle_files ||
      context_.clock.Monotonic() - grew_at_ < kMinOpenTime)
    return;
  FollowedFile& file = parts_.begin()->second.file;
  // A removed file would be purged as soon as its last writer closes it.
  if (file.is_drained() && !file.status().growing && file.status().nlink > 0)
    file.Close().IgnoreError();
}

// --- cursors -------------------------------------------------------------------

FollowCursor::Position FollowedLog::PositionIn(const Part& part) const {
  return {.inode = part.file.status().inode,
          .offset = part.file.offset(),
          .log = key_.is_single_file ? InodeId() : key_.id,
          .log_offset = part.begin()};
}

FollowCursor::Position FollowedLog::position() const {
  FollowCursor::Position position = IsAtFirstPart() ? PositionIn(parts_.begin()->second) : at_;
  if (!PLANTED(kCursorDropsPrefix)) position.prefix = at_.prefix;
  position.log = key_.is_single_file ? InodeId() : key_.id;
  if (key_.is_single_file) position.inode = key_.id;
  return position;
}

absl::Status FollowedLog::Save(bool is_live, std::vector<FollowCursor::Position>& positions) {
  positions.push_back(position());
  for (auto& [begin, part] : parts_) {
    FollowedFile& file = part.file;
    if (begin != parts_.begin()->first || !IsAtFirstPart()) {
      if (file.offset() == 0) continue;
      positions.push_back(PositionIn(part));
    }
    const bool is_read = file.offset() >= file.status().size;
    if (part.is_gone || (is_read && file.is_final())) continue;
    const absl::StatusOr<uint32_t> crc32c = file.Checksum();
    if (!HasReason(crc32c.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(crc32c.status());
    positions.back().crc32c = crc32c.value_or(0);
    positions.back().may_vanish = !is_live && is_read && file.status().nlink == 0;
  }
  for (const auto& [inode, later] : saved_)
    if (later.log_offset > position().log_offset) positions.push_back(later);
  return absl::OkStatus();
}

absl::Status FollowedLog::CheckInvariants() const {
  APPENDFS_INVARIANT(limit_ <= known_end_);
  APPENDFS_INVARIANT(!is_finished_ || parts_.empty());
  uint64_t end = 0;
  for (const auto& [begin, part] : parts_) {
    const FileStatus& file = part.file.status();
    APPENDFS_INVARIANT(begin == part.begin() && begin >= end);
    APPENDFS_INVARIANT((key_.is_single_file ? file.inode : LogOf(file)) == key_.id);
    // Only the watcher would report that the file has grown, or has a successor.
    APPENDFS_INVARIANT(part.is_gone || part.file.is_final() ||
                       context_.watched.contains(file.inode));
    end = part.end();
  }
  return absl::OkStatus();
}

}  // namespace appendfs
