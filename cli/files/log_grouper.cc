#include "cli/files/log_grouper.h"

#include <algorithm>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "cli/files/compressed_copies.h"
#include "cli/files/log_reader.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// As with cat(1), a file that is named twice is read twice. But a file with one link that was found
// under two names has been rotated or renamed in between.
std::vector<SelectedLog> AsSingleFiles(std::vector<SelectedFile> files) {
  std::map<InodeId, std::pair<InodeId, std::string>> entries;
  std::vector<SelectedLog> logs;
  for (SelectedFile& file : files) {
    const std::pair entry(file.directory, std::string(LastComponent(file.entry_path)));
    const bool has_moved = entries.emplace(file.status.inode, entry).first->second != entry;
    if (!has_moved || file.status.nlink > 1) logs.push_back({file.path, {std::move(file)}});
  }
  return logs;
}

// One call of GroupIntoLogs.
class LogGrouper {
 public:
  LogGrouper(NameCache& names, const std::vector<SelectedFile>& files, const SelectOptions& options)
      : names_(names), files_(files), options_(options), copies_(names.client(), files) {}

  std::vector<SelectedLog> Run(const std::vector<NameScope>& scopes);

 private:
  using Position = std::pair<InodeId, uint64_t>;  // a log id, and an offset in that log
  struct Log {
    const SelectedFile* current = nullptr;  // null if only rotated files were selected
    std::map<Position, SelectedFile> files;
    std::vector<LateRange> late;
    std::vector<LogGap> lost_ends;
  };
  static Position PositionOf(const FileStatus& file) { return {LogOf(file), file.log_offset}; }

  // Takes one selected file of each log.
  absl::Status ListInDirectory(InodeId directory, const std::vector<const SelectedFile*>& files);
  absl::Status AddVacantLogs(const NameScope& scope);
  // `beside` is a selected file in the entry's directory.
  void AddListed(Log& log, const SelectedFile& beside, const DirectoryEntry& entry);
  SelectedLog Assemble(Log& log);
  void WarnAboutGaps(const SelectedLog& log, const SelectedFile& current,
                     const std::vector<LogGap>& lost_ends);

  NameCache& names_;
  const std::vector<SelectedFile>& files_;
  const SelectOptions& options_;
  const CompressedCopies copies_;
  std::map<InodeId, Log> logs_;                     // by log id
  std::list<std::pair<SelectedFile, Log>> vacant_;  // each with a file that stands for its name
  std::set<std::pair<InodeId, std::string>> vacant_names_;  // several scopes may select one
  std::set<InodeId> taken_;         // the files that a log of the result has
  std::set<InodeId> renamed_logs_;  // those of them that are whole logs, as logrotate leaves them
  // The beginning and end of each gap, because a log may have had several of the selected names.
  std::set<std::pair<Position, uint64_t>> seen_gaps_;
};

std::vector<SelectedLog> LogGrouper::Run(const std::vector<NameScope>& scopes) {
  for (const SelectedFile& file : files_) {
    Log& log = logs_[LogOf(file.status)];
    if (!file.status.rotated && log.current == nullptr) log.current = &file;
    log.files.emplace(PositionOf(file.status), file);
  }
  std::map<InodeId, std::vector<const SelectedFile*>> by_directory;
  std::set<std::pair<InodeId, InodeId>> asked;  // hard links can put a log into several directories
  for (const SelectedFile& file : files_) {
    // A rotated file needs only its late ranges.
    const InodeId log = LogOf(file.status);
    const bool is_needed =
        !file.status.rotated || (!logs_.at(log).current && options_.times.until_ns != 0);
    if (file.directory && is_needed && asked.emplace(file.directory, log).second)
      by_directory[file.directory].push_back(&file);
  }
  const auto check = [this](const std::string& path, const absl::Status& listed) {
    if (!listed.ok())
      options_.fail(MakeError(
          ReasonOf(listed),
          StrCat(PrintableName(path),
                 ": cannot list the rotated files in its directory: ", listed.message())));
  };
  for (const auto& [directory, files] : by_directory)
    check(files.front()->path, ListInDirectory(directory, files));
  for (const NameScope& scope : scopes) check(scope.path + scope.name, AddVacantLogs(scope));

  std::vector<SelectedLog> result;
  for (const SelectedFile& file : files_) {
    Log& log = logs_.at(LogOf(file.status));
    std::ranges::sort(log.late, {}, &LateRange::begin);
    if (log.current == &file)
      result.push_back(Assemble(log));
    else if (log.current == nullptr && taken_.insert(file.status.inode).second)
      result.push_back({file.path, {file}, log.late});
  }
  for (auto& [name, log] : vacant_) result.push_back(Assemble(log));
  std::erase_if(result, [](const SelectedLog& log) { return log.files.empty(); });
  return result;
}

absl::Status LogGrouper::AddVacantLogs(const NameScope& scope) {
  APPENDFS_ASSIGN_OR_RETURN(const auto names,
                            ListVacantNames(names_, scope.directory, options_.times));
  std::vector<LogQuery> queries;
  for (const std::string& name : names)
    if (scope.Selects(name) && options_.files.Includes(scope.path + name) &&
        vacant_names_.emplace(scope.directory, name).second)
      queries.push_back({.is_rotated = false, .name = name});
  APPENDFS_ASSIGN_OR_RETURN(auto listed,
                            ListLogFiles(names_, scope.directory, queries, options_.times));
  for (size_t i = 0; i < queries.size(); ++i) {
    auto& [name, log] = vacant_.emplace_back();
    name.path = name.entry_path = scope.path + queries[i].name;
    name.directory = scope.directory;
    log = {&name, {}, std::move(listed[i].late), std::move(listed[i].lost_ends)};
    std::ranges::sort(log.late, {}, &LateRange::begin);
    for (const DirectoryEntry& entry : listed[i].files) AddListed(log, name, entry);
  }
  return absl::OkStatus();
}

absl::Status LogGrouper::ListInDirectory(InodeId directory,
                                         const std::vector<const SelectedFile*>& files) {
  std::vector<LogQuery> queries, predecessors;
  for (const SelectedFile* file : files) {
    queries.push_back({.log = LogOf(file->status), .is_rotated = bool(file->status.log)});
    if (!file->status.rotated) queries.back().name = LastComponent(file->entry_path);
  }
  APPENDFS_ASSIGN_OR_RETURN(auto listed, ListLogFiles(names_, directory, queries, options_.times));
  for (size_t i = 0; i < queries.size(); ++i) {
    Log& log = logs_.at(queries[i].log);
    log.late.insert(log.late.end(), listed[i].late.begin(), listed[i].late.end());
    log.lost_ends.insert(log.lost_ends.end(), listed[i].lost_ends.begin(),
                         listed[i].lost_ends.end());
    if (log.current == nullptr) continue;
    for (const DirectoryEntry& entry : listed[i].files) AddListed(log, *files[i], entry);
    // The first line of the range may have begun in a file that is older than the range.
    const SelectedFile& first = log.files.lower_bound({queries[i].log, 0})->second;
    const uint64_t since_ns = options_.times.since_ns;
    if (since_ns != 0 && first.status.log_offset > 0 && !IsOlderThan(first, since_ns))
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
  if (LogOf(status) != LogOf(current.status)) {
    // A former log of this name may have been selected under its new name.
    const auto former = logs_.find(LogOf(status));
    if (former != logs_.end() && former->second.current != nullptr) return;
    if (!MayOpen(status, Access::kRead, path).ok())
      return log.lost_ends.push_back({.log = LogOf(status),
                                      .begin = status.log_offset,
                                      .end = status.log_offset + status.size,
                                      .until_ns = status.ctime_ns});
    if (!taken_.insert(status.inode).second) return;
    if (!status.log) renamed_logs_.insert(status.inode);
  } else if (status.log_offset > current.status.log_offset) {
    if (current.max_size) return;  // the follower reads it
  } else if (!MayOpen(status, Access::kRead, path).ok()) {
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
      .late = log.late,
      .is_rotated = current.status.log || !current.status.inode || log.files.size() > 1};
  for (auto& [position, file] : log.files) result.files.push_back(std::move(file));
  std::stable_partition(
      result.files.begin(), result.files.end(),
      [&current](const SelectedFile& file) { return LogOf(file.status) != LogOf(current.status); });
  // A log that was moved or has a hard link may have been selected under that name.
  std::erase_if(log.lost_ends, [this](const LogGap& gap) {
    return (logs_.contains(gap.log) && logs_.at(gap.log).current != nullptr) ||
           renamed_logs_.contains(gap.log);
  });
  if (options_.times.is_set()) WarnAboutGaps(result, current, log.lost_ends);
  std::erase_if(result.files, [&](const SelectedFile& file) {
    return file.status.inode != current.status.inode &&
           options_.files.ExcludesRotated(file.path, current.path);
  });
  return result;
}

void LogGrouper::WarnAboutGaps(const SelectedLog& log, const SelectedFile& current,
                               const std::vector<LogGap>& lost_ends) {
  LogFiles listed{.late = log.late, .lost_ends = lost_ends};
  for (const SelectedFile& file : log.files) listed.files.push_back({.status = file.status});
  for (const LogGap& gap : FindGaps(listed, options_.times)) {
    const std::optional<uint64_t> copied =
        options_.decodes ? copies_.CountCopied(gap, log, current, options_.times.since_ns) : 0;
    if (!seen_gaps_.emplace(Position(gap.log, gap.begin), gap.end).second || !copied) continue;
    options_.warn(MakeError(v1::INPUT_OUTPUT,
                            StrCat(PrintableName(log.path), ": ", DescribeGap(gap),
                                   *copied == 0 ? ""
                                                : StrCat("; the selected copies have ", *copied,
                                                         " bytes, which is not all of them"))));
  }
}

}  // namespace

std::vector<SelectedLog> GroupIntoLogs(NameCache& names, std::vector<SelectedFile> files,
                                       const std::vector<NameScope>& scopes,
                                       const SelectOptions& options) {
  if (!options.ReadsLogs()) return AsSingleFiles(std::move(files));
  return LogGrouper(names, files, options).Run(scopes);
}

}  // namespace appendfs::cli
