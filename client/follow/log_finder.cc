#include "client/follow/log_finder.h"

#include <algorithm>
#include <utility>

#include "common/log_chain.h"
#include "common/planted.h"

namespace appendfs {
namespace {

constexpr size_t kMaxRetiredLogs = 100'000, kMaxEndedLogsInCursor = 200, kMaxRotatedEnds = 10'000;

bool HasLeftDirectory(const std::optional<v1::LostName>& lost) {
  return lost && lost->kind() != v1::LostName::RENAMED;
}

}  // namespace

FollowedLog* LogFinder::Find(ReaderKey key) const {
  const auto found = readers_.find(key);
  return found == readers_.end() ? nullptr : found->second.get();
}

const FollowCursor::Position* LogFinder::FindRetired(ReaderKey key) const {
  const auto found = retired_.find(key);
  return found == retired_.end() ? nullptr : &found->second;
}

ReaderKey LogFinder::KeyOf(const FileStatus& file) const {
  const ReaderKey single{file.inode, /*is_single_file=*/true};
  const bool is_single =
      !context_.options.follows_names || readers_.contains(single) || retired_.contains(single);
  return is_single ? single : ReaderKey{LogOf(file)};
}

FollowedLog& LogFinder::FindOrAdd(ReaderKey key, PathFollower& path, bool is_old,
                                  std::vector<FollowCursor::Position> saved) {
  std::unique_ptr<FollowedLog>& log = readers_[key];
  if (log) return *log;
  if (auto retired = retired_.extract(key)) saved = {std::move(retired.mapped())};
  log = std::make_unique<FollowedLog>(context_, key, std::move(saved), is_old);
  path.Adopt(*log);
  return *log;
}

void LogFinder::Retire(FollowedLog& log) {
  const ReaderKey key = log.key();
  (retired_[key] = log.position()).may_vanish = true;
  if (retired_.size() > kMaxRetiredLogs) retired_.erase(retired_.begin());
  log.whereabouts().path->Release(log);
  readers_.erase(key);
  context_.names_are_due = true;  // its path may be unused now, or match its rotated files
}

void LogFinder::Save(FollowCursor& cursor) const {
  // Each kind has its own limit, so that the files of short jobs do not displace long logs.
  size_t rotated = 0, unrotated = 0, single_files = 0;
  const auto add = [&](const FollowCursor::Position& end) {
    size_t& count = !end.log ? single_files : end.inode != end.log ? rotated : unrotated;
    if (++count <= kMaxEndedLogsInCursor) cursor.ended.push_back(end);
  };
  for (const auto& [key, log] : readers_)
    if (log->is_finished() && !log->whereabouts().is_matched) add(log->position());
  for (auto log = retired_.rbegin(); log != retired_.rend(); ++log) add(log->second);
  cursor.rotated_ends = rotated_ends_;
}

void LogFinder::Resume(const FollowCursor& cursor) {
  for (const FollowCursor::Position& end : cursor.ended) {
    const ReaderKey key{end.log ? end.log : end.inode, /*is_single_file=*/!end.log};
    if (!readers_.contains(key)) retired_.try_emplace(key, end);
  }
  rotated_ends_ = cursor.rotated_ends;
}

absl::Status LogFinder::Refuse(PathFollower& path, InodeId file) {
  path.OnUnreadable(file);
  // The mode may have changed since it was fetched.
  const absl::StatusOr<FileStatus> now = context_.watcher.Watch(file);
  context_.names_are_due |= now.ok() && context_.CheckReadable(*now).ok();
  return HasReason(now.status(), v1::NO_ENTRY) ? absl::OkStatus() : now.status();
}

absl::StatusOr<bool> LogFinder::AddFile(FollowedLog& log, FileStatus file, FollowedLog::Start start,
                                        const std::string& path) {
  const absl::Status added = [&]() -> absl::Status {
    if (!file.rotated || file.growing) {
      APPENDFS_ASSIGN_OR_RETURN(file, context_.watcher.Follow(file.inode));
    }
    if (KeyOf(file) == log.key()) return log.Add(file, start, path);
    return file.rotated ? log.Add(file, FollowedLog::Start::kAtEnd) : absl::OkStatus();
  }();
  if (HasReason(added, v1::NO_ENTRY)) return false;
  PathFollower& owner = *log.whereabouts().path;
  if (!HasReason(added, v1::ACCESS_DENIED))
    APPENDFS_RETURN_IF_ERROR(owner.Fail(added));
  else if (!file.rotated || log.key().is_single_file)
    APPENDFS_RETURN_IF_ERROR(Refuse(owner, file.inode));
  else if (start == FollowedLog::Start::kInitial)  // otherwise it becomes a gap
    context_.Notify(path, FollowEvent::kUnreadable);
  return true;
}

absl::Status LogFinder::CheckPredecessors(const PathMatch& match, const FileStatus& file,
                                          bool is_initial) {
  const InodeId log = LogOf(file);
  const bool is_known = rotated_ends_.contains(log);
  const uint64_t end = is_known ? rotated_ends_.at(log) : 0;
  if (!is_initial && file.log_offset > end) {
    // A file that exists but does not match is no gap.
    const auto listed =
        ListLogFiles(context_.names, match.directory, {{.log = log, .from_offset = end}});
    if (!HasReason(listed.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(listed.status());
    LogFiles before = listed.ok() ? listed->front() : LogFiles();
    std::erase_if(before.files, [&file](const DirectoryEntry& entry) {
      return entry.status->log_offset >= file.log_offset;
    });
    before.files.push_back({.status = file});
    for (LogGap gap : FindGaps(before, {})) {
      gap.begin = std::max(gap.begin, end);
      // Before a log's first match, files may have expired long before the follower's start.
      gap.precedes_reader = !is_known;
      if (is_known ? gap.begin < gap.end : gap.end == file.log_offset)
        context_.ReportGap(std::string(WithoutRotationStamp(match.path)), gap);
    }
  }
  rotated_ends_[log] = std::max(end, file.log_offset + file.size);
  if (rotated_ends_.size() > kMaxRotatedEnds) rotated_ends_.erase(rotated_ends_.begin());
  return absl::OkStatus();
}

absl::Status LogFinder::AddHistories(const std::vector<PathFollower*>& paths,
                                     std::set<InodeId>& covered) {
  std::vector<SelectedFile> files;
  std::map<std::string, PathFollower*> owners;
  for (PathFollower* const path : paths) {
    const PathFollower::Naming& naming = path->naming();
    if (!naming.history_of) continue;
    owners[path->path()] = path;
    // With `max_size`, later files of the log are left out, and found like those of any rotation.
    SelectedFile file{.path = path->path(),
                      .status = *naming.history_of,
                      .max_size = naming.history_of->size,
                      .directory = naming.location.directory,
                      .entry_path = naming.location.name};
    file.status.rotated = false;  // it was the current file when the path was resolved
    files.push_back(file);
    if (path->current() == nullptr) continue;
    // Hard links may have led to the log in other directories.
    for (const InodeId directory : path->current()->whereabouts().directories)
      files.push_back({.status = file.status, .directory = directory});
  }
  if (files.empty()) return absl::OkStatus();
  absl::Status listed;
  const std::vector<SelectedLog> logs =
      SelectHistories(context_.names, files, HistoryOptionsOf(context_.options, listed));
  APPENDFS_RETURN_IF_ERROR(listed);
  for (const SelectedLog& log : logs) {
    PathFollower& path = *owners.at(log.path);
    for (const SelectedFile& file : log.files) covered.insert(file.status.inode);
    APPENDFS_RETURN_IF_ERROR(path.Fail(AddHistory(path, log)));
  }
  for (PathFollower* const path : paths) path->naming().history_of.reset();
  return absl::OkStatus();
}

absl::Status LogFinder::AddHistory(PathFollower& path, const SelectedLog& history) {
  const FollowOptions& options = context_.options;
  const FileStatus& current = history.current.status;
  std::vector<FileStatus> files;
  std::set<InodeId> continued;  // the logs whose current file is among them
  for (const SelectedFile& file : history.files) {
    if (!context_.CheckReadable(file.status).ok()) continue;
    files.push_back(file.status);
    if (!file.status.rotated || file.status.inode == current.inode)
      continued.insert(LogOf(file.status));
  }
  APPENDFS_ASSIGN_OR_RETURN(const LogStart start, options.find_log_start && !files.empty()
                                                      ? options.find_log_start(path.path(), files)
                                                      : LogStart());

  FollowedLog* const own = Find(KeyOf(current));
  for (size_t i = start.file; i < files.size(); ++i) {
    const FileStatus& file = files[i];
    // The files of any other log are read one by one, because the rest of it has left the path.
    // No file may get a second reader, though.
    const FollowedLog* const whole = Find({LogOf(file)});
    const bool is_single = !options.follows_names || !(continued.contains(LogOf(file)) ||
                                                       (whole != nullptr && whole->Has(file)));
    const ReaderKey key{is_single ? file.inode : LogOf(file), is_single};
    const bool is_new = Find(key) == nullptr;
    FollowedLog& log = FindOrAdd(key, path);
    if (&log != own && log.whereabouts().path != &path) continue;
    if (is_new) {
      path.Adopt(log, own);
      log.whereabouts().last_directory = path.naming().location.directory;
    }
    if (file.inode != current.inode)
      APPENDFS_RETURN_IF_ERROR(AddFile(log, file, FollowedLog::Start::kWhole).status());
    if (i == start.file) log.StartAt(file.log_offset + start.offset);
  }
  for (LogGap gap : history.gaps) {
    gap.precedes_reader = true;
    context_.ReportGap(path.path(), gap);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> LogFinder::FindOnlyFile(FollowedLog& log) {
  const FollowedLog::Whereabouts& where = log.whereabouts();
  const auto [inode, is_single_file] = log.key();
  // After a gap, the position has no file, and so does not show whether the log was rotated.
  const bool has_several = !is_single_file && log.search_offset() > 0 && log.position().inode;
  if (log.last_file() != nullptr || has_several) return false;
  // A hard link may remain, but is only worth a listing if the file has more to read.
  const std::optional<v1::LostName>& lost = where.lost_name;
  if (HasLeftDirectory(lost) && !lost->may_be_longer() && lost->log_end() <= log.position().offset)
    return false;
  bool exists = lost && !HasLeftDirectory(lost) && lost->inode() == inode.value();
  for (auto directory = where.directories.begin(); !exists && directory != where.directories.end();
       ++directory) {
    // The usual names spare most followers a listing of the whole directory.
    auto entries =
        context_.names.ListPrefix(*directory, StemOf(where.path->naming().location.name));
    exists = entries.ok() && std::ranges::count(*entries, inode, &DirectoryEntry::inode) != 0;
    if (entries.ok() && !exists && !listed_.contains({*directory, is_single_file})) {
      entries = is_single_file ? context_.names.ListAfresh(*directory)
                               : context_.names.ListPrefix(*directory, "");
      if (entries.ok())
        for (const DirectoryEntry& entry : *entries)
          listed_[{*directory, is_single_file}].insert(entry.inode);
    }
    if (!HasReason(entries.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(entries.status());
    exists = exists || listed_[{*directory, is_single_file}].contains(inode);
  }
  if (!exists) return false;
  APPENDFS_ASSIGN_OR_RETURN(exists, AddFile(log, {.inode = inode}, FollowedLog::Start::kContinues));
  return exists && (log.last_file() == nullptr ? !log.is_rotated() : !log.NeedsFiles());
}

absl::Status LogFinder::FindRotatedFiles(InodeId directory, const std::vector<FollowedLog*>& logs,
                                         std::set<FollowedLog*>& found) {
  std::vector<LogQuery> queries;
  queries.reserve(logs.size());
  for (const FollowedLog* const log : logs)
    queries.push_back({.log = log->key().id, .from_offset = log->search_offset()});
  const auto listed = ListLogFiles(context_.names, directory, queries);
  if (HasReason(listed.status(), v1::NO_ENTRY)) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(listed.status());
  for (size_t i = 0; i < logs.size(); ++i)
    for (const DirectoryEntry& file : (*listed)[i].files) {
      if (PLANTED(kSkipMiddleFiles) && file.status->rotated) continue;
      APPENDFS_ASSIGN_OR_RETURN(const bool exists,
                                AddFile(*logs[i], *file.status, FollowedLog::Start::kContinues));
      if (file.status->rotated) continue;
      found.insert(logs[i]);
      context_.names_are_due |= !exists;
    }
  return absl::OkStatus();
}

absl::StatusOr<bool> LogFinder::FindMissingFiles() {
  listed_.clear();
  std::vector<FollowedLog*> searched;
  std::map<InodeId, std::vector<FollowedLog*>> by_directory;
  for (const auto& [key, log] : readers_) {
    FollowedLog::Whereabouts& where = log->whereabouts();
    const PathFollower::Naming& naming = where.path->naming();
    if (!log->NeedsFiles() || where.path->has_failed() || naming.is_denied) continue;
    // An open file stays readable, but its successors in a directory that is private now are not.
    for (const InodeId directory : std::set(where.directories)) {
      if (directory == naming.location.directory) continue;
      APPENDFS_ASSIGN_OR_RETURN(const bool may_reach, context_.names.MayReach(directory));
      if (!may_reach) where.directories.erase(directory);
    }
    if (naming.location.directory) where.directories.insert(naming.location.directory);
    if (!where.last_directory) where.last_directory = naming.location.directory;
    APPENDFS_ASSIGN_OR_RETURN(const bool is_found, FindOnlyFile(*log));
    if (is_found) continue;
    searched.push_back(log.get());
    if (key.is_single_file || (HasLeftDirectory(where.lost_name) && !log->is_rotated() &&
                               where.lost_name->inode() == key.id.value()))
      continue;
    for (const InodeId directory : where.directories) by_directory[directory].push_back(log.get());
  }
  listed_.clear();
  std::set<FollowedLog*> found;
  for (const auto& [directory, logs] : by_directory)
    APPENDFS_RETURN_IF_ERROR(FindRotatedFiles(directory, logs, found));

  bool needs_names = false;
  for (FollowedLog* const log : searched) {
    FollowedLog::Whereabouts& where = log->whereabouts();
    log->OnListed();
    const bool was_missing =
        std::exchange(where.is_missing, !found.contains(log) && log->NeedsFiles());
    if (!where.is_missing) continue;
    if (was_missing ||
        (HasLeftDirectory(where.lost_name) && where.lost_name->kind() != v1::LostName::MOVED)) {
      APPENDFS_RETURN_IF_ERROR(End(*log));
      continue;
    }
    // It may have lost its name, or got another followed one, since the names were read.
    for (const InodeId directory : where.directories) context_.names.Drop(directory);
    needs_names = true;
  }
  return needs_names;
}

absl::Status LogFinder::End(FollowedLog& log) {
  FollowedLog::Whereabouts& where = log.whereabouts();
  std::optional<v1::LostName> last = where.lost_name;
  if (!HasLeftDirectory(last) && where.last_directory && !log.key().is_single_file) {
    APPENDFS_ASSIGN_OR_RETURN(last, feed_.FindLast(where.last_directory, log.key().id));
    if (last) where.lost_name = last;
  }
  // A file loses no name if its directory is moved, or a symlink to it is removed.
  if (const InodeId inode = log.position().inode;
      inode && !HasLeftDirectory(last) && feed_.is_supported()) {
    const absl::StatusOr<FileStatus> file = context_.client.Stat(inode);
    if (!HasReason(file.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(file.status());
    if (file.ok() && (!file->rotated || log.key().is_single_file))
      last.emplace().set_log_end(file->log_offset + file->size);
  }
  log.End(HasLeftDirectory(last) ? last : std::nullopt);
  where.is_missing = false;
  return absl::OkStatus();
}

}  // namespace appendfs
