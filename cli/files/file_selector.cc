#include "cli/files/file_selector.h"

#include <fnmatch.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "cli/files/compressed_copies.h"
#include "cli/files/follow_setup.h"
#include "cli/files/newest_lines.h"
#include "cli/files/omitted_files.h"
#include "cli/files/undelivered_hosts.h"
#include "cli/support/entries.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/path_walk.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/follow/former_gaps.h"
#include "client/follow/target_walk.h"
#include "client/meta/path.h"
#include "client/search/directory_plan.h"
#include "common/clock.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kMaxFilesOpenedEarly = 16;

// As in grep(1), a glob is compared with the base name of a file in a directory, and with an
// argument as a whole and from each slash on.
bool GrepGlobMatches(const std::string& glob, const std::string& path, bool is_argument) {
  size_t begin = is_argument ? 0 : path.rfind('/') + 1;
  do {
    if (fnmatch(glob.c_str(), path.c_str() + begin, 0) == 0) return true;
    begin = path.find('/', begin) + 1;
  } while (begin > 0);
  return false;
}

// The last rule that matches decides. If none does, a first --include excludes the file.
bool IsIncluded(const GrepSelection& selection, const std::string& path, bool is_argument) {
  const std::vector<GrepSelection::Rule>& rules = selection.rules;
  for (auto rule = rules.rbegin(); rule != rules.rend(); ++rule)
    if (GrepGlobMatches(rule->glob, path, is_argument)) return rule->include;
  return rules.empty() || !rules.front().include;
}

bool IsExcludedDirectory(const GrepSelection& selection, const std::string& path,
                         bool is_argument) {
  for (std::string glob : selection.excluded_directories) {
    while (glob.size() > 1 && glob.ends_with('/')) glob.pop_back();
    if (GrepGlobMatches(glob, path, is_argument)) return true;
  }
  return false;
}

// Follows all symlinks. It does not fetch the size: data known to be committed can be read even if
// the file's length is unavailable.
absl::StatusOr<SelectedFile> ResolveSelected(Client& client, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> parts, SplitComponents(path));
  PathWalk walk(client);
  APPENDFS_RETURN_IF_ERROR(walk.Walk(parts));
  return SelectedFile{.path = path,
                      .status = walk.status(),
                      .mtime_known = !walk.status().growing,
                      .directory = walk.parent(),
                      .entry_path = walk.path()};
}

// Turns paths into the list of their files.
class FileSelector {
 public:
  FileSelector(NameCache& names, const SelectOptions& options)
      : client_(names.client()), names_(names), options_(options), selection_(options.files) {}

  void Add(const PathMatch& match);
  std::vector<SelectedFile> TakeFiles() { return std::move(files_); }
  bool has_directory() const { return has_directory_; }
  std::vector<NameScope>& scopes() { return scopes_; }

 private:
  // Returns true if a path without a file selects a log that has earlier files.
  absl::StatusOr<bool> AddVacant(const std::string& path);
  absl::Status AddListed(const PathMatch& match);
  // Adds a path after following its symlinks.
  absl::Status AddResolved(const std::string& path, bool is_argument, int attempt = 1);
  void AddDirectory(const std::string& path, const FileStatus& directory, bool is_argument);
  void Report(const std::string& path, const absl::Status& status) {
    if (!status.ok()) options_.fail(WithPath(path, status));
  }

  Client& client_;
  NameCache& names_;
  const SelectOptions& options_;
  const GrepSelection& selection_;
  std::vector<SelectedFile> files_;
  std::vector<NameScope> scopes_;
  std::vector<InodeId> ancestors_;  // the directories that are being listed
  bool has_directory_ = false;
};

void FileSelector::Add(const PathMatch& match) {
  if (match.entry.type == v1::REGULAR) {
    if (IsIncluded(selection_, match.path, /*is_argument=*/true))
      Report(match.path, AddListed(match));
    return;
  }
  const absl::Status added = AddResolved(match.path, /*is_argument=*/true);
  if (!HasReason(added, v1::NO_ENTRY) || !options_.ReadsLogs() ||
      !AddVacant(match.path).value_or(false))
    Report(match.path, added);
}

absl::StatusOr<bool> FileSelector::AddVacant(const std::string& path) {
  std::vector<NameScope> scopes;
  APPENDFS_RETURN_IF_ERROR(ExpandPattern(names_, path, /*recurses=*/true, &scopes).status());
  const HistoryOptions quiet{options_.times, [](const std::string&, const absl::Status&) {}};
  const auto logs = SelectHistories(names_, FindVacantNames(names_, scopes, quiet), quiet);
  if (std::ranges::all_of(logs, [](const SelectedLog& log) { return log.files.empty(); }))
    return false;
  scopes_.insert(scopes_.end(), scopes.begin(), scopes.end());
  return true;
}

absl::Status FileSelector::AddListed(const PathMatch& match) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, StatusOfMatch(client_, match));
  files_.push_back({.path = match.path,
                    .status = status,
                    .mtime_known = match.entry.status || !status.growing,
                    .directory = match.directory,
                    .entry_path = match.path});
  return absl::OkStatus();
}

absl::Status FileSelector::AddResolved(const std::string& path, bool is_argument, int attempt) {
  absl::StatusOr<SelectedFile> file = ResolveSelected(client_, path);
  const bool is_included = IsIncluded(selection_, path, is_argument);
  if (!file.ok()) return is_argument || is_included ? file.status() : absl::OkStatus();
  if (file->status.type == v1::DIRECTORY) {
    if (!selection_.recursive)
      return MakeError(v1::IS_DIRECTORY,
                       StrCat(PrintableName(path), ": is a directory",
                              options_.has_recursive_flag ? "; -r searches it" : ""));
    has_directory_ = true;
    AddDirectory(path, file->status, is_argument);
    return absl::OkStatus();
  }
  if (file->status.type != v1::REGULAR)
    return MakeError(v1::INVALID, StrCat(PrintableName(path), ": is not a regular file"));
  if (!is_included) return absl::OkStatus();
  if (file->status.log && !options_.ReadsLogs()) {
    // In "app.log.* app.log", a rotation after the pattern's listing would hide a file.
    const auto listed = names_.Resolve(file->entry_path, /*follow_last=*/false);
    if (listed.ok() && listed->entry && listed->entry->inode < file->status.inode)
      return AddListed({path, *listed->entry, listed->directory});
  }
  // A file that is updated by renaming a new one over it must not seem to have vanished.
  if (!options_.ReadsLogs() && files_.size() < kMaxFilesOpenedEarly) {
    const auto open = OpenListedFile(client_, path, file->status);
    if (HasReason(open.status(), v1::INPUT_OUTPUT) && attempt < kMaxLookupAttempts)
      return AddResolved(path, is_argument, attempt + 1);
    APPENDFS_ASSIGN_OR_RETURN(file->open, open);
  }
  files_.push_back(*std::move(file));
  return absl::OkStatus();
}

void FileSelector::AddDirectory(const std::string& path, const FileStatus& directory,
                                bool is_argument) {
  if (IsExcludedDirectory(selection_, path, is_argument)) return;
  if (std::find(ancestors_.begin(), ancestors_.end(), directory.inode) != ancestors_.end())
    return options_.warn(MakeError(
        v1::SYMLINK_LOOP, StrCat(PrintableName(path),
                                 ": skipped, because it leads to a directory that contains it")));
  const auto entries = ListForReading(client_, directory, path);
  if (!entries.ok()) return Report(path, entries.status());
  scopes_.push_back({directory.inode, path.ends_with('/') ? path : path + "/"});
  ancestors_.push_back(directory.inode);
  for (const Entry& entry : *entries) {
    const std::string below = Join(path, entry.name);
    if (entry.status.type == v1::DIRECTORY)
      AddDirectory(below, entry.status, /*is_argument=*/false);
    else if (entry.status.type == v1::SYMLINK && selection_.follow_symlinks)
      Report(below, AddResolved(below, /*is_argument=*/false));
    else if (entry.status.type == v1::REGULAR &&
             IsIncluded(selection_, below, /*is_argument=*/false))
      files_.push_back({.path = below,
                        .status = entry.status,
                        .mtime_known = entry.end_unknown.ok(),
                        .directory = directory.inode,
                        .entry_path = below,
                        .is_in_tree = selection_.rules.empty()});
  }
  ancestors_.pop_back();
}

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

// The time index of a file that may not be read is out of reach, so this rests on its attributes.
// They follow the rules of FindTimedRanges, but the delay of a growing chunk is unknown here.
bool IsDeniedOutsideRange(const SelectedFile& file, const TimeRange& times) {
  constexpr uint64_t kSecond = 1'000'000'000;
  const FileStatus& status = file.status;
  const bool is_before =
      file.mtime_known &&
      std::max(status.mtime_ns, status.log_offset == 0 ? 0 : status.ctime_ns) / kSecond <
          times.since_ns / kSecond;
  const bool is_after =
      status.log_offset > 0 &&
      !times.MayPrecedeEnd(std::min(status.atime_ns, status.mtime_ns), status.delay_seconds);
  // Root passes the check here, but not that of the master for a token with --read-as.
  return (is_before || is_after) &&
         ((status.mode & 0444) == 0 || !CheckUserAccess(status, NameCache::Use::kRead).ok());
}

Selection GroupIntoLogs(NameCache& names, std::vector<SelectedFile> files,
                        const std::vector<NameScope>& scopes, const SelectOptions& options) {
  if (!options.ReadsLogs()) return {AsSingleFiles(std::move(files))};
  const auto fail = [&options](const std::string& path, const absl::Status& why) {
    options.fail(
        MakeError(ReasonOf(why),
                  StrCat(PrintableName(path),
                         ": cannot list the rotated files in its directory: ", why.message())));
  };
  for (SelectedFile& name : FindVacantNames(names, scopes, {options.times, fail}))
    if (options.files.Includes(name.path)) files.push_back(std::move(name));
  const CompressedCopies copies(names.client(), files);
  Selection selection;
  for (SelectedLog& log : SelectHistories(names, files, {options.times, fail})) {
    for (LogGap& gap : log.gaps) {
      const std::optional<uint64_t> copied =
          options.decodes ? copies.CountCopied(gap, log, log.current, options.times.since_ns) : 0;
      gap.copied_bytes = copied.value_or(0);
      if (copied) selection.gaps.logs.push_back({log.path, gap});
    }
    std::erase_if(log.files, [&](const SelectedFile& file) {
      return (file.status.inode != log.current.status.inode &&
              options.files.ExcludesRotated(file.path, log.path)) ||
             IsDeniedOutsideRange(file, options.times);
    });
    if (!log.files.empty()) selection.logs.push_back(std::move(log));
  }
  return selection;
}

void AddFormerGaps(NameCache& names, const std::vector<std::string>& paths,
                   std::vector<NameScope> scopes, const SelectOptions& options,
                   Selection& selection) {
  if (!options.times.is_set()) return;
  for (const SelectedLog& log : selection.logs)
    scopes.push_back(
        {log.current.directory, "", std::string(LastComponent(log.current.entry_path))});
  const auto targets = ToFollowTargets(paths, options.files.recursive);
  if (!targets.ok()) return;  // the selection has reported the malformed path
  const auto includes = [&](const std::string& path) { return options.files.Includes(path); };
  const auto gaps = FindFormerGaps(names, *targets, scopes, options.times, includes);
  if (!gaps.ok()) return options.fail(gaps.status());
  if (gaps->empty()) return;
  std::set<InodeId> selected;  // a rotated file does not stand for the rest of its log
  for (const SelectedLog& log : selection.logs)
    for (const SelectedFile& file : log.files)
      if (!file.status.rotated) selected.insert(LogOf(file.status));
  for (const PathGap& one : *gaps)
    if (!selected.contains(one.gap.log)) selection.gaps.logs.push_back(one);
}

void ApplyFilter(const DirectoryPlan& plan, Selection& selection) {
  const auto is_excluded = [&](const SelectedFile& file) {
    return plan.IsExcluded(file.status.inode);
  };
  for (SelectedLog& log : selection.logs)
    log.has_no_match = std::ranges::all_of(log.files, is_excluded);
  // A log that has moved is no gap at its former place if it is selected at its new one.
  std::erase_if(selection.gaps.logs,
                [&](const PathGap& one) { return plan.HasPrunedLog(one.gap.log); });
  selection.omitted_files = plan.pruned_files();
}

void AddUndeliveredHosts(Client& cluster, const std::vector<std::string>& paths,
                         const SelectOptions& options, Selection& selection) {
  if (!options.ReadsLogs() && !options.decodes) return;  // as cat(1), which is no search
  if (options.wants_only_gaps) return;
  absl::StatusOr<std::vector<FollowTarget>> targets =
      ToFollowTargets(paths, options.files.recursive);
  if (!targets.ok()) return;  // the selection has reported the malformed path
  for (const SelectedLog& log : selection.logs)
    if (const SelectedFile& file = log.files.back(); file.entry_path != file.path)
      targets->push_back({file.entry_path});  // a symlink's target
  const absl::StatusOr<Gaps> hosts = FindUndeliveredHosts(cluster, *targets, options.times);
  hosts.ok() ? selection.gaps.Add(*hosts) : options.fail(hosts.status());
}

// Without a time range, a log begins with its oldest file, so what has expired is no gap. But a
// reader of whole logs takes the lines that it finds for the newest ones. It therefore also gets
// the gaps of the longest range that --last tries.
void AddRecentGaps(Client& cluster, const std::vector<std::string>& paths, SelectOptions options,
                   Selection& selection) {
  if (!options.whole_logs || options.times.is_set()) return;
  options.times.since_ns = SystemClock().WallNanos() - kLongestNewestWindowNs;
  options.fail = options.warn = [](const absl::Status&) {};  // the selection has reported those
  options.search = nullptr;
  options.wants_only_gaps = true;
  const absl::StatusOr<Selection> recent = SelectLogs(cluster, paths, options);
  if (!recent.ok()) return;
  std::set<std::pair<InodeId, uint64_t>> known;
  for (const auto& [path, gap] : selection.gaps.logs) known.emplace(gap.log, gap.end);
  for (const PathGap& one : recent->gaps.logs)
    if (one.gap.cause != LogGap::Cause::kForgotten && !known.contains({one.gap.log, one.gap.end}))
      selection.gaps.logs.push_back(one);
}

}  // namespace

bool GrepSelection::Includes(const std::string& path) const {
  for (size_t end = path.find('/', 1); end != path.npos; end = path.find('/', end + 1))
    if (IsExcludedDirectory(*this, path.substr(0, end), /*is_argument=*/false)) return false;
  return IsIncluded(*this, path, /*is_argument=*/false);
}

bool GrepSelection::ExcludesRotated(const std::string& path, const std::string& log_path) const {
  for (auto rule = rules.rbegin(); rule != rules.rend(); ++rule)
    if (GrepGlobMatches(rule->glob, path, /*is_argument=*/false))
      return !rule->include && !GrepGlobMatches(rule->glob, log_path, /*is_argument=*/false);
  return false;
}

absl::StatusOr<std::unique_ptr<DirectoryPlan>> PlanDirectories(
    Client& client, const std::vector<std::string>& paths, const SelectOptions& options,
    bool lists_all) {
  auto* const logs = dynamic_cast<LogQueries*>(&client);
  auto* const cluster = dynamic_cast<SearchQueries*>(&client);
  const auto targets = ToFollowTargets(paths, options.files.recursive);
  if (logs == nullptr || cluster == nullptr || !targets.ok() || paths.empty()) return nullptr;
  DirectoryPlan::Options wanted{
      // A rule may select an old file without its log.
      .skips_old_files = !lists_all && options.ReadsLogs() && options.files.rules.empty(),
      .enters = [&options](const std::string& name) {
        return !IsExcludedDirectory(options.files, name, /*is_argument=*/false);
      }};
  if (options.ReadsLogs()) wanted.logs = options.times;
  // With rules or symlinks, a hint may depend on a file without a match.
  const bool prunes = options.files.recursive && options.files.rules.empty() &&
                      !options.files.follow_symlinks && !options.needs_all_names;
  if (!lists_all && options.wants_only_gaps && prunes)
    wanted.filter = {.user = ThisUser(), .prunes = true};
  else if (!lists_all && options.search != nullptr)
    wanted.filter = options.search->MakeFileFilter(ThisUser(), prunes);
  auto plan = std::make_unique<DirectoryPlan>(client, *logs, *cluster, std::move(wanted));
  APPENDFS_RETURN_IF_ERROR(WithPath(paths.front(), plan->Fetch(*targets)));
  return plan;
}

absl::StatusOr<Selection> SelectLogs(Client& cluster, const std::vector<std::string>& paths,
                                     const SelectOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(const auto plan, PlanDirectories(cluster, paths, options));
  Client& client = plan ? *plan : cluster;
  // With the status from the listing, an old file needs no request of its own.
  NameCache names(client, {.check_access = CheckUserAccess,
                           .with_status = options.whole_logs || options.times.since_ns != 0});
  FileSelector selector(names, options);
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<PathMatch> matches,
                            ExpandPatterns(names, paths, /*recurses=*/true, &selector.scopes()));
  for (const PathMatch& match : matches) selector.Add(match);
  Selection selection = GroupIntoLogs(names, selector.TakeFiles(), selector.scopes(), options);
  // The listings of a tree are not in `names`, which would fetch each file's length again.
  NameCache only_names(client, {.check_access = CheckUserAccess});
  AddFormerGaps(selector.has_directory() ? only_names : names, paths, selector.scopes(), options,
                selection);
  if (options.times.is_set() && !selector.has_directory() && options.warn)
    if (const std::string hint = HintAtRenamedFiles(names, selection, options); !hint.empty())
      options.warn(MakeError(v1::INVALID, hint));
  if (plan) ApplyFilter(*plan, selection);
  AddRecentGaps(cluster, paths, options, selection);
  AddUndeliveredHosts(cluster, paths, options, selection);
  selection.has_several =
      matches.size() > 1 || selection.logs.size() > 1 || selector.has_directory();
  return selection;
}

Selection SelectLogsOf(Client& cluster, const std::vector<std::string>& paths,
                       std::vector<SelectedFile> files, const SelectOptions& options) {
  const auto plan =
      options.ReadsLogs() ? PlanDirectories(cluster, paths, options, /*lists_all=*/true) : nullptr;
  if (!plan.ok()) options.fail(plan.status());
  Client& client = plan.ok() && *plan ? **plan : cluster;
  NameCache names(client, {.check_access = CheckUserAccess});
  const auto locate = [&](SelectedFile& file) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const auto found, names.Resolve(file.path, /*follow_last=*/false));
    file.directory = found.directory;
    if (!found.entry || found.entry->type != v1::SYMLINK) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const SelectedFile target, ResolveSelected(client, file.path));
    file.directory = target.directory;
    file.entry_path = target.entry_path;
    return absl::OkStatus();
  };
  for (SelectedFile& file : files) {
    file.entry_path = file.path;
    if (!options.ReadsLogs()) continue;
    if (const absl::Status located = locate(file); !located.ok())
      options.fail(WithPath(file.path, located));
  }
  std::vector<NameScope> scopes;
  const auto targets = ToFollowTargets(paths, options.files.recursive);
  if (targets.ok() && options.ReadsLogs())
    for (const FollowTarget& target : *targets)
      if (const auto matches = ExpandTarget(names, target, scopes); !matches.ok())
        options.fail(WithPath(target.path, matches.status()));
  Selection selection = GroupIntoLogs(names, std::move(files), scopes, options);
  AddFormerGaps(names, paths, scopes, options, selection);
  AddRecentGaps(cluster, paths, options, selection);
  AddUndeliveredHosts(cluster, paths, options, selection);
  return selection;
}

}  // namespace appendfs::cli
