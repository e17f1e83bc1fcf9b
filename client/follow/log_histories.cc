#include "client/follow/log_histories.h"

#include <map>
#include <set>
#include <utility>

#include "client/meta/path.h"

namespace appendfs {
namespace {

// One call of SelectHistories.
class LogGrouper {
 public:
  LogGrouper(NameCache& names, const HistoryOptions& options) : names_(names), options_(options) {}

  std::vector<SelectedLog> Run(const std::vector<SelectedFile>& files);

 private:
  using Position = std::pair<InodeId, uint64_t>;  // a log id, and an offset in that log
  struct Log {
    const SelectedFile* current = nullptr;  // null if only rotated files were selected
    std::map<Position, SelectedFile> files;
    std::vector<LogGap> lost_ends;
  };
  static Position PositionOf(const FileStatus& file) { return {LogOf(file), file.log_offset}; }
  Log& LogFor(const SelectedFile& file) {
    return file.status.inode ? logs_[LogOf(file.status)] : vacant_[&file];
  }

  // Takes one selected file of each log.
  absl::Status ListInDirectory(InodeId directory, const std::vector<const SelectedFile*>& files);
  // `beside` is a selected file in the entry's directory.
  void AddListed(Log& log, const SelectedFile& beside, const DirectoryEntry& entry);
  SelectedLog Assemble(Log& log);

  NameCache& names_;
  const HistoryOptions& options_;
  std::map<InodeId, Log> logs_;  // by log id
  std::map<const SelectedFile*, Log> vacant_;
  std::set<InodeId> taken_;         // the files that a log of the result has
  std::set<InodeId> renamed_logs_;  // those of them that are whole logs, as logrotate leaves them
  std::set<InodeId> unreadable_;    // the logs with a file that the user may not read
  // The beginning and end of each gap, because a log may have had several of the selected names.
  std::set<std::pair<Position, uint64_t>> seen_gaps_;
};

std::vector<SelectedLog> LogGrouper::Run(const std::vector<SelectedFile>& files) {
  for (const SelectedFile& file : files) {
    Log& log = LogFor(file);
    if (!file.status.rotated && log.current == nullptr) log.current = &file;
    if (file.status.inode) log.files.emplace(PositionOf(file.status), file);
  }
  std::map<InodeId, std::vector<const SelectedFile*>> by_directory;
  std::set<std::pair<InodeId, Log*>> asked;  // hard links can put a log into several directories
  for (const SelectedFile& file : files) {
    if (file.directory && !file.status.rotated &&
        asked.emplace(file.directory, &LogFor(file)).second)
      by_directory[file.directory].push_back(&file);
  }
  for (const auto& [directory, its_files] : by_directory)
    if (const absl::Status listed = ListInDirectory(directory, its_files); !listed.ok())
      options_.fail(its_files.front()->path, listed);

  std::vector<SelectedLog> result;
  for (const SelectedFile& file : files) {
    Log& log = LogFor(file);
    if (log.current == &file)
      result.push_back(Assemble(log));
    else if (log.current == nullptr && taken_.insert(file.status.inode).second)
      result.push_back({.path = file.path, .files = {file}, .current = file});
  }
  return result;
}

absl::Status LogGrouper::ListInDirectory(InodeId directory,
                                         const std::vector<const SelectedFile*>& files) {
  std::vector<LogQuery> queries, predecessors;
  for (const SelectedFile* file : files) {
    queries.push_back({.log = LogOf(file->status), .is_rotated = bool(file->status.log)});
    queries.back().name = LastComponent(file->entry_path);
  }
  APPENDFS_ASSIGN_OR_RETURN(auto listed, ListLogFiles(names_, directory, queries, options_.times));
  for (size_t i = 0; i < queries.size(); ++i) {
    Log& log = LogFor(*files[i]);
    log.lost_ends.insert(log.lost_ends.end(), listed[i].lost_ends.begin(),
                         listed[i].lost_ends.end());
    for (const DirectoryEntry& entry : listed[i].files) AddListed(log, *files[i], entry);
    if (!queries[i].log) continue;
    // The first line of the range may have begun in a file that is older than the range.
    const SelectedFile& first = log.files.lower_bound({queries[i].log, 0})->second;
    const uint64_t since_ns = options_.times.since_ns;
    if (since_ns != 0 && first.status.log_offset > 0 && !first.IsUnchangedSince(since_ns))
      predecessors.push_back({.log = queries[i].log, .from_offset = first.status.log_offset - 1});
  }
  APPENDFS_ASSIGN_OR_RETURN(listed, ListLogFiles(names_, directory, predecessors));
  for (size_t i = 0; i < predecessors.size(); ++i)
    for (const DirectoryEntry& entry : listed[i].files)
      AddListed(logs_.at(predecessors[i].log), *files.front(), entry);
  return absl::OkStatus();
}

void LogGrouper::AddListed(Log& log, const SelectedFile& beside, const DirectoryEntry& entry) {
  const SelectedFile& current = *log.current;
  const FileStatus& status = *entry.status;
  const std::string path =
      beside.entry_path.substr(0, beside.entry_path.rfind('/') + 1) + entry.name;
  if (const auto known = log.files.find(PositionOf(status)); known != log.files.end()) {
    SelectedFile& file = known->second;
    if (status.rotated && !file.status.rotated) {  // it was rotated after it was selected
      file.path = file.entry_path = path;
      file.status = status;
    }
    return;
  }
  const bool is_readable = names_.Check(status, NameCache::Use::kRead).ok();
  if (!is_readable) unreadable_.insert(LogOf(status));
  if (LogOf(status) != LogOf(current.status)) {
    // A former log of this name may have been selected under its new name.
    const auto former = logs_.find(LogOf(status));
    if (former != logs_.end() && former->second.current != nullptr) return;
    if (!is_readable)
      return log.lost_ends.push_back({.log = LogOf(status),
                                      .begin = status.log_offset,
                                      .end = status.log_offset + status.size,
                                      .until_ns = status.ctime_ns});
    if (!taken_.insert(status.inode).second) return;
    if (!status.log) renamed_logs_.insert(status.inode);
  } else if (status.log_offset > current.status.log_offset) {
    if (current.max_size) return;  // the follower reads it
  } else if (!is_readable) {
    return;  // this leaves a gap, which is reported
  }
  log.files[PositionOf(status)] = {.path = path,
                                   .status = status,
                                   .mtime_known = !status.growing,
                                   .directory = beside.directory,
                                   .entry_path = path};
}

SelectedLog LogGrouper::Assemble(Log& log) {
  const SelectedFile& current = *log.current;
  SelectedLog result{
      .path = current.path,
      .is_rotated = current.status.log || !current.status.inode || log.files.size() > 1,
      .current = current};
  for (auto& [position, file] : log.files) result.files.push_back(std::move(file));
  std::stable_partition(
      result.files.begin(), result.files.end(),
      [&current](const SelectedFile& file) { return LogOf(file.status) != LogOf(current.status); });
  // A log that was moved or has a hard link may have been selected under that name.
  std::erase_if(log.lost_ends, [this](const LogGap& gap) {
    return (logs_.contains(gap.log) && logs_.at(gap.log).current != nullptr) ||
           renamed_logs_.contains(gap.log);
  });
  LogFiles listed{.lost_ends = log.lost_ends};
  for (const SelectedFile& file : result.files) listed.files.push_back({.status = file.status});
  for (const LogGap& gap : FindGaps(listed, options_.times)) {
    // Without a time, the beginning of a log is its oldest file.
    if (gap.begin == 0 && !options_.times.is_set() && !unreadable_.contains(gap.log)) continue;
    if (seen_gaps_.emplace(Position(gap.log, gap.begin), gap.end).second)
      result.gaps.push_back(gap);
  }
  return result;
}

}  // namespace

std::vector<SelectedFile> FindVacantNames(NameCache& names, const std::vector<NameScope>& scopes,
                                          const HistoryOptions& options) {
  std::vector<SelectedFile> files;
  std::map<InodeId, std::set<std::string>> by_directory;  // several scopes may select a name
  for (const NameScope& scope : scopes) {
    if (!by_directory.contains(scope.directory)) {
      const auto listed = ListVacantNames(names, scope.directory, options.times);
      if (!listed.ok()) options.fail(scope.path + scope.name, listed.status());
      by_directory[scope.directory] = listed.value_or(std::set<std::string>());
    }
    std::erase_if(by_directory[scope.directory], [&](const std::string& name) {
      if (!scope.Selects(name)) return false;
      const std::string path = scope.path + name;
      files.push_back({.path = path, .directory = scope.directory, .entry_path = path});
      return true;
    });
  }
  return files;
}

std::vector<SelectedLog> SelectHistories(NameCache& names, const std::vector<SelectedFile>& files,
                                         const HistoryOptions& options) {
  return LogGrouper(names, options).Run(files);
}

}  // namespace appendfs
