#include "client/follow/path_follower.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/interruption.h"

namespace appendfs {
namespace {

constexpr size_t kMaxClosedPositions = 10'000;

using OptionalRecord = std::optional<RecordReader::Record>;

}  // namespace

PathFollower::PathFollower(Client& client, std::string path, Options options)
    : client_(client), options_(std::move(options)), tracker_(client, std::move(path)) {}

absl::StatusOr<std::unique_ptr<PathFollower>> PathFollower::Create(
    Client& client, std::string path, Options options,
    absl::FunctionRef<absl::StatusOr<FileOffset>(File&)> find_start) {
  std::unique_ptr<PathFollower> follower(
      new PathFollower(client, std::move(path), std::move(options)));
  APPENDFS_RETURN_IF_ERROR(follower->CheckPath());
  if (follower->current_) {
    Source& first = follower->sources_.back();
    APPENDFS_ASSIGN_OR_RETURN(const FileOffset start, find_start(*first.file));
    follower->SeekTo(first, start);
  }
  return follower;
}

absl::StatusOr<OptionalRecord> PathFollower::Next(std::chrono::milliseconds wait) {
  const Duration deadline = clock_.Monotonic() + wait;
  bool has_checked_path = false;
  while (true) {
    // Check the path during a backlog too: a file must be opened before its rotation removes it.
    if (clock_.Monotonic() >= next_path_check_) {
      APPENDFS_RETURN_IF_ERROR(CheckPath());
      has_checked_path = true;
    }
    APPENDFS_ASSIGN_OR_RETURN(OptionalRecord record, ReadRecord());
    if (record) return record;
    APPENDFS_ASSIGN_OR_RETURN(const bool has_more, RefreshSizes());
    if (has_more) continue;
    const Duration left = deadline - clock_.Monotonic();
    if (left > Duration::zero()) {
      if (!SleepUnlessInterrupted(std::min<Duration>(left, options_.records.poll)))
        return InterruptionStatus();
    } else if (has_checked_path) {
      return OptionalRecord();
    } else {
      // A caller with a short wait must not take a rotation for the end of the log.
      next_path_check_ = {};
    }
  }
}

FileOffset PathFollower::position() const {
  return current_ ? sources_.back().reader->position() : FileOffset(0);
}

absl::Status PathFollower::CheckPath() {
  APPENDFS_ASSIGN_OR_RETURN(const RotationTracker::Files files, tracker_.Poll());
  unopened_.insert(unopened_.end(), files.missed.begin(), files.missed.end());
  const bool had_file = static_cast<bool>(current_);
  if (had_file && (files.current != current_ || !unopened_.empty())) {
    sources_.back().idle_since = clock_.Monotonic();
    current_ = InodeId();
  }
  // Returns false for a file that cannot be read, and an error if a retry may succeed.
  const auto open = [this](InodeId inode) -> absl::StatusOr<bool> {
    absl::Status opened = Open(inode);
    if (HasReason(opened, v1::ACCESS_DENIED)) {
      if (std::exchange(refused_, inode) != inode) Notify(Event::kUnreadable);
    } else if (!opened.ok() && !HasReason(opened, v1::NO_ENTRY)) {
      return opened;
    }
    return opened.ok();
  };
  for (; !unopened_.empty(); unopened_.pop_front())
    APPENDFS_RETURN_IF_ERROR(open(unopened_.front()).status());
  if (!files.current) {
    if (!std::exchange(is_missing_, true)) Notify(Event::kMissing);
  } else if (!current_) {
    const bool is_first = sources_.empty() && closed_.empty() && !refused_;
    APPENDFS_ASSIGN_OR_RETURN(const bool is_open, open(files.current));
    if (is_open) {
      current_ = files.current;
      if (std::exchange(is_missing_, false) || (!had_file && !is_first))
        Notify(Event::kAppeared);
      else if (had_file)
        Notify(Event::kReplaced);
    }
  }
  next_path_check_ = clock_.Monotonic() + options_.path_poll;
  rotated_are_due_ = true;
  return absl::OkStatus();
}

absl::Status PathFollower::Open(InodeId inode) {
  const auto open = std::ranges::find_if(
      sources_, [inode](const Source& source) { return source.file->inode() == inode; });
  if (open != sources_.end()) {
    sources_.splice(sources_.end(), sources_, open);
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, client_.OpenToRead(inode));
  if (options_.check_access) APPENDFS_RETURN_IF_ERROR(options_.check_access(*file));
  Source& source = sources_.emplace_back();
  source.file = std::move(file);
  source.idle_since = clock_.Monotonic();
  const auto closed = closed_.extract(inode);
  SeekTo(source, closed ? closed.mapped() : FileOffset(0));
  return absl::OkStatus();
}

void PathFollower::SeekTo(Source& source, FileOffset offset) const {
  RecordReader::Options records = options_.records;
  records.start = offset;
  source.reader.emplace(source.file, records);
}

void PathFollower::Notify(Event event) const {
  if (options_.on_event) options_.on_event(event);
}

absl::StatusOr<OptionalRecord> PathFollower::ReadRecord() {
  for (auto source = sources_.begin(); source != sources_.end();) {
    absl::StatusOr<OptionalRecord> record = ReadFrom(*source);
    // The master purges a removed file, although it is open, when this client's session expires.
    if (HasReason(record.status(), v1::NO_ENTRY) || (record.ok() && !*record && source->is_final))
      source = Close(source);
    else if (record.ok() && !*record)
      ++source;
    else
      return record;
  }
  return OptionalRecord();
}

absl::StatusOr<OptionalRecord> PathFollower::ReadFrom(Source& source) {
  const FileOffset start = source.reader->position();
  if (!source.is_drained && start.bytes() < source.size) {
    if (!std::exchange(source.has_begun, true) && source.file->log() == closed_log_ &&
        source.file->log_offset() > closed_log_offset_)
      Notify(Event::kSkipped);
    APPENDFS_ASSIGN_OR_RETURN(OptionalRecord record,
                              source.reader->Next(std::chrono::milliseconds(0)));
    if (record && !source.prefix.empty()) record->bytes.insert(0, std::exchange(source.prefix, {}));
    if (record) return record;
  }
  source.is_drained = true;
  if (!source.ends_record && !source.is_final) return OptionalRecord();
  APPENDFS_ASSIGN_OR_RETURN(std::string rest, TakeRest(source));
  source.ends_record = false;
  if (rest.empty()) return OptionalRecord();
  Source* const next = source.is_final ? NextInLog(source) : nullptr;
  if (next == nullptr || next->file->log_offset() != source.file->log_offset() + source.size ||
      rest.size() > options_.records.max_record_bytes)
    return OptionalRecord({rest + options_.records.delimiter, start});
  next->prefix = std::move(rest);
  return OptionalRecord();
}

absl::StatusOr<std::string> PathFollower::TakeRest(Source& source) {
  const FileOffset start = source.reader->position();
  std::string rest;
  while (start.bytes() + rest.size() < source.size) {
    const FileOffset at = start + rest.size();
    APPENDFS_ASSIGN_OR_RETURN(const Buffer part, source.file->Read(at, source.size - at.bytes()));
    if (part.empty()) break;
    rest.append(part.view());
  }
  if (!rest.empty()) SeekTo(source, start + rest.size());
  return std::exchange(source.prefix, {}) + rest;
}

PathFollower::Source* PathFollower::NextInLog(const Source& source) {
  const auto next = std::ranges::find_if(sources_, [&file = *source.file](const Source& other) {
    return other.file->log() == file.log() && other.file->log_offset() > file.log_offset();
  });
  return next == sources_.end() ? nullptr : &*next;
}

absl::StatusOr<bool> PathFollower::RefreshSizes() {
  // Fetch the sizes from the newest file to the oldest, and apply them only together. The size of
  // an older file then includes everything that was committed before the records of a newer one.
  std::vector<uint64_t> sizes;
  bool has_grown = false;
  for (auto source = sources_.rbegin(); source != sources_.rend(); ++source) {
    if (!IsCurrent(*source) && !has_grown && !rotated_are_due_) return false;
    const absl::StatusOr<uint64_t> size = source->file->Size();
    if (HasReason(size.status(), v1::NO_ENTRY)) {
      Close(std::prev(source.base()));
      return true;
    }
    if (!size.ok()) return size.status();
    has_grown |= *size > source->size;
    sizes.push_back(*size);
  }
  for (Source& source : sources_) {
    if (sizes.back() > source.size) {
      source.size = sizes.back();
      source.is_drained = false;
      source.idle_since = clock_.Monotonic();
    }
    source.is_final = NextInLog(source) != nullptr;
    sizes.pop_back();
  }
  if (std::exchange(rotated_are_due_, false)) APPENDFS_RETURN_IF_ERROR(CloseIdleFiles());
  return has_grown || std::ranges::any_of(sources_, &Source::ends_record) ||
         std::ranges::any_of(sources_, &Source::is_final);
}

absl::Status PathFollower::CloseIdleFiles() {
  size_t newer = sources_.size() - (current_ ? 1 : 0);  // rotated files after the one at hand
  for (auto next = sources_.begin(); next != sources_.end() && !IsCurrent(*next);) {
    const auto source = next++;
    --newer;
    if (source->is_final || !source->is_drained ||
        clock_.Monotonic() - source->idle_since < options_.idle_timeout)
      continue;
    if (source->reader->position().bytes() < source->size) {
      source->ends_record = true;
      continue;
    }
    const absl::StatusOr<FileStatus> status = source->file->Stat();
    if (!status.ok() && !HasReason(status.status(), v1::NO_ENTRY)) return status.status();
    if (status.ok() && status->size > source->size) continue;
    if (!status.ok() || status->nlink == 0 || newer >= options_.max_idle_files)
      Close(source);
    else
      source->idle_since = clock_.Monotonic();
  }
  return absl::OkStatus();
}

std::list<PathFollower::Source>::iterator PathFollower::Close(std::list<Source>::iterator source) {
  if (IsCurrent(*source)) current_ = InodeId();
  closed_[source->file->inode()] = source->reader->position();
  closed_log_ = source->file->log();
  closed_log_offset_ = source->file->log_offset() + source->reader->position().bytes();
  if (closed_.size() > kMaxClosedPositions) closed_.erase(closed_.begin());
  return sources_.erase(source);
}

}  // namespace appendfs
