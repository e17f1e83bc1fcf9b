#include "client/follow/log_finder.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

constexpr size_t kMaxRetiredLogs = 100'000;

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

absl::Status LogFinder::AddHistories(const std::vector<PathFollower*>& paths,
                                     std::set<InodeId>& covered) {
  std::map<InodeId, std::vector<PathFollower*>> by_directory;
  for (PathFollower* const path : paths) {
    PathFollower::Naming& naming = path->naming();
    naming.needs_history &= path->current() != nullptr && path->current()->last_file() != nullptr;
    if (naming.needs_history) by_directory[naming.location.directory].push_back(path);
  }
  for (const auto& [directory, its_paths] : by_directory) {
    std::vector<LogQuery> queries;
    for (PathFollower* const path : its_paths) {
      const FileStatus& file = path->current()->last_file()->status();
      queries.push_back({.log = LogOf(file),
                         .is_rotated = static_cast<bool>(file.log),
                         .name = path->naming().location.name});
    }
    auto histories = ListLogFiles(context_.names, directory, queries, *context_.options.history);
    if (HasReason(histories.status(), v1::NO_ENTRY)) histories.emplace(queries.size());
    APPENDFS_RETURN_IF_ERROR(histories.status());
    for (size_t i = 0; i < its_paths.size(); ++i) {
      for (const DirectoryEntry& file : (*histories)[i].files) covered.insert(file.inode);
      PathFollower& path = *its_paths[i];
      APPENDFS_RETURN_IF_ERROR(path.Fail(AddHistory(path, std::move((*histories)[i]))));
      path.naming().needs_history = false;
    }
  }
  return absl::OkStatus();
}

absl::Status LogFinder::AddHistory(PathFollower& path, LogFiles history) {
  const FollowOptions& options = context_.options;
  FollowedLog& own = *path.current();
  const FileStatus current = own.last_file()->status();
  bool has_unreadable = false;
  std::erase_if(history.files, [&](const DirectoryEntry& entry) {
    const FileStatus& file = *entry.status;
    // Later files of the own log are found like those of any rotation.
    if (LogOf(file) == LogOf(current) ? file.log_offset >= current.log_offset
                                      : Find({LogOf(file)}) != nullptr)
      return true;
    const bool is_unreadable = !context_.CheckReadable(file).ok();
    has_unreadable |= is_unreadable;
    return is_unreadable;
  });
  history.files.push_back({.inode = current.inode, .status = current});
  std::vector<FileStatus> files;
  for (const DirectoryEntry& entry : history.files) files.push_back(*entry.status);
  APPENDFS_ASSIGN_OR_RETURN(const LogStart start, options.find_log_start
                                                      ? options.find_log_start(path.path(), files)
                                                      : LogStart());

  // The files of a former log are read one by one, because the rest of it has left the path.
  for (size_t i = start.file; i + 1 < files.size(); ++i) {
    FollowedLog* log = &own;
    if (ReaderKey{LogOf(files[i])} != own.key()) {
      const ReaderKey key{files[i].inode, /*is_single_file=*/true};
      if (Find(key) != nullptr) continue;
      log = &FindOrAdd(key, path);
      path.Adopt(*log, &own);
    }
    APPENDFS_RETURN_IF_ERROR(AddFile(*log, files[i], FollowedLog::Start::kWhole).status());
    if (i == start.file) log->StartAt(files[i].log_offset + start.offset);
  }
  if (start.file + 1 == files.size()) own.StartAt(current.log_offset + start.offset);

  for (LogGap gap : FindGaps(history, *options.history)) {
    gap.precedes_reader = true;
    // Without a time, the beginning of a log is its oldest file.
    if (gap.begin > 0 || options.history->is_set() || has_unreadable)
      context_.ReportGap(path.path(), gap);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> LogFinder::FindOnlyFile(FollowedLog& log) {
  const FollowedLog::Whereabouts& where = log.whereabouts();
  const auto [inode, is_single_file] = log.key();
  if (log.last_file() != nullptr || (!is_single_file && log.search_offset() > 0)) return false;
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
  }
  log.End(HasLeftDirectory(last) ? last : std::nullopt);
  where.is_missing = false;
  return absl::OkStatus();
}

}  // namespace appendfs
