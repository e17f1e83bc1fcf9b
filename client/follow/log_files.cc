#include "client/follow/log_files.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "client/follow/rotation_tracker.h"
#include "client/log_queries.h"
#include "client/meta/file_status.h"
#include "common/log_chain.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"

namespace appendfs {
namespace {

constexpr int kQueriesPerRequest = 1000;
// In seconds: how far the leader's clock may lag behind those that give appends their times.
constexpr uint64_t kLeaderClockSlack = 300;

uint64_t SecondOfTime(uint64_t time_ns) { return time_ns / 1'000'000'000; }

// Finds the files of logs in one directory by their ids.
class LogFileFinder {
 public:
  struct Found {
    std::map<uint64_t, DirectoryEntry> files;  // by offset
    std::set<InodeId> former_logs;
  };

  LogFileFinder(NameCache& names, InodeId directory, const TimeRange& times)
      : names_(names), directory_(directory), times_(times) {}

  absl::StatusOr<std::vector<Found>> Find(const std::vector<LogQuery>& queries) {
    std::vector<Found> found(queries.size());
    auto* const master = dynamic_cast<LogQueries*>(&names_.client());
    const absl::StatusOr<bool> is_indexed = master ? AskMaster(*master, queries, found) : false;
    // A directory that has just been removed has no files, but its lost names remain.
    if (HasReason(is_indexed.status(), v1::NO_ENTRY)) return found;
    APPENDFS_RETURN_IF_ERROR(is_indexed.status());
    if (*is_indexed) return found;
    for (size_t i = 0; i < queries.size(); ++i)
      if (queries[i].is_rotated || (master == nullptr && !queries[i].name.empty()))
        APPENDFS_RETURN_IF_ERROR(FilterListing(queries[i], found[i]));
    return found;
  }

 private:
  // Returns false if the master has left the files to the client.
  absl::StatusOr<bool> AskMaster(LogQueries& master, const std::vector<LogQuery>& queries,
                                 std::vector<Found>& found) {
    bool is_indexed = true;
    for (size_t next = 0; next < queries.size();) {
      v1::ListLogsRequest request;
      request.set_inode(directory_.value());
      request.set_since_ns(times_.first_arrival_ns());
      for (size_t i = next; i < queries.size() && request.queries_size() < kQueriesPerRequest;
           ++i) {
        v1::ListLogsRequest::Query& query = *request.add_queries();
        query.set_log_id(queries[i].log.value());
        query.set_from_offset(queries[i].from_offset);
        query.set_name(queries[i].name);
        if (!found[i].files.empty()) query.set_before_offset(found[i].files.begin()->first);
      }
      APPENDFS_ASSIGN_OR_RETURN(const v1::ListLogsResponse response, master.ListLogs(request));
      if (response.logs().empty() || response.logs_size() > request.queries_size())
        return MakeError(v1::INPUT_OUTPUT, "the master has sent a malformed list of logs");
      is_indexed &= response.is_indexed();
      for (const v1::ListLogsResponse::Log& log : response.logs()) {
        Take(log, found[next]);
        if (log.has_more()) break;
        ++next;
      }
    }
    return is_indexed;
  }

  static void Take(const v1::ListLogsResponse::Log& log, Found& found) {
    for (const v1::DirectoryEntry& file : log.files()) {
      const FileStatus status = StatusAtMaster(file.entry());
      found.files[status.log_offset] = {file.name(), status.inode, status.type, status};
    }
    for (const uint64_t former : log.former_logs()) found.former_logs.emplace(former);
  }

  absl::Status FilterListing(const LogQuery& query, Found& found) {
    if (!std::exchange(is_listed_, true)) {
      APPENDFS_ASSIGN_OR_RETURN(auto entries, names_.ListAfresh(directory_));
      for (DirectoryEntry& entry : entries) {
        if (!entry.status || !entry.status->log) continue;
        const InodeId log = entry.status->log;
        if (entry.status->rotated && HasRotationStamp(entry.name))
          logs_by_name_[std::string(WithoutRotationStamp(entry.name))].insert(log);
        files_by_log_[log].push_back(std::move(entry));
      }
    }
    for (const DirectoryEntry& entry : files_by_log_[query.log]) {
      const FileStatus& file = *entry.status;
      if (!file.rotated || file.log_offset + file.size > query.from_offset)
        found.files[file.log_offset] = entry;
    }
    // The newest file from before the range stays, because it shows where a gap begins.
    while (found.files.size() > 1 && IsBeforeRange(*std::next(found.files.begin())->second.status))
      found.files.erase(found.files.begin());
    found.former_logs = logs_by_name_[query.name];
    found.former_logs.erase(query.log);
    return absl::OkStatus();
  }

  bool IsBeforeRange(const FileStatus& file) const {
    return file.rotated && SecondOfTime(file.ctime_ns) < SecondOfTime(times_.first_arrival_ns());
  }

  NameCache& names_;
  const InodeId directory_;
  const TimeRange times_;
  bool is_listed_ = false;
  std::map<InodeId, std::vector<DirectoryEntry>> files_by_log_;
  std::map<std::string, std::set<InodeId>> logs_by_name_;
};

// Returns true for ".NAME.XXXXXX" if the directory has NAME.
bool IsRsyncTemporary(NameCache& names, InodeId directory, const std::string& name) {
  constexpr size_t kSuffixBytes = 7;
  const size_t dot = name.rfind('.');
  return name.starts_with('.') && dot > 1 && dot + kSuffixBytes == name.size() &&
         names.Has(directory, name.substr(1, dot - 1)).value_or(false);
}

// The lost names of a directory from the start of a time range on.
struct RecentlyLost {
  std::map<InodeId, v1::LostName> last;  // by log
  // The logs that have had a name, each with the time at which the previous one lost it.
  std::map<std::string, std::map<InodeId, uint64_t>> logs;
};

absl::StatusOr<RecentlyLost> ListRecentlyLost(NameCache& names, InodeId directory,
                                              const TimeRange& times) {
  APPENDFS_ASSIGN_OR_RETURN(const auto all,
                            names.ListLostNames(directory, FirstLostSequence(times)));
  RecentlyLost recent;
  std::map<std::string, uint64_t> vacated_ns;
  std::map<uint64_t, std::string> base_names;  // by log: its latest name that is no rotation
  for (const v1::LostName& lost : all.names()) recent.last[InodeId(lost.log_id())] = lost;
  for (const v1::LostName& lost : all.names()) {
    const v1::LostName& last = recent.last.at(InodeId(lost.log_id()));
    // The files that pass through "app.log.1" are former logs of "app.log".
    std::string& base = base_names.try_emplace(lost.log_id(), lost.name()).first->second;
    if (lost.kind() == v1::LostName::CLOSED || IsRotatedName(base, lost.name())) continue;
    uint64_t after_ns = std::exchange(vacated_ns[lost.name()], lost.sequence() * 1000);
    if (std::exchange(base, lost.name()) != lost.name()) after_ns = 0;  // it is older than the name
    // The lines of a removed copy are a gap in the log that it was made from.
    const bool is_removed_log = times.is_set() && !IsCompressedName(last.name()) &&
                                !IsCompressedName(lost.name()) && !HasRotationStamp(lost.name());
    if (is_removed_log || last.inode() != last.log_id() || lost.kind() == v1::LostName::MOVED ||
        last.kind() == v1::LostName::RENAMED || IsRotatedName(lost.name(), last.name()))
      recent.logs[lost.name()].emplace(InodeId(lost.log_id()), after_ns);
  }
  return recent;
}

// A mount adds a stamp to a rotated name such as "app.2.log", if it may not remove the file.
bool IsRenamedFrom(std::string_view log, std::string_view name) {
  return IsRotatedName(log, name) || IsRotatedName(log, WithoutRotationStamp(name));
}

// Returns the only file of a log, if logrotate has renamed it from `name`.
absl::StatusOr<std::optional<DirectoryEntry>> FindRenamedFile(NameCache& names, InodeId directory,
                                                              const std::string& name,
                                                              InodeId file) {
  absl::StatusOr<std::vector<DirectoryEntry>> entries = names.ListPrefix(directory, StemOf(name));
  if (HasReason(entries.status(), v1::NO_ENTRY)) return std::nullopt;
  APPENDFS_RETURN_IF_ERROR(entries.status());
  for (DirectoryEntry& entry : *entries) {
    if (entry.inode != file || !IsRenamedFrom(name, entry.name)) continue;
    const absl::StatusOr<FileStatus> status =
        entry.status ? *entry.status : names.client().Stat(file);
    if (HasReason(status.status(), v1::NO_ENTRY)) break;
    APPENDFS_ASSIGN_OR_RETURN(entry.status, status);
    return entry;
  }
  return std::nullopt;
}

// `last` is the former log's last lost name, or null.
void AddFormerLog(const std::string& name, const LogFileFinder::Found& found,
                  const v1::LostName* last, const TimeRange& times, LogFiles& log) {
  if (found.files.empty()) return;
  const DirectoryEntry& newest = found.files.rbegin()->second;
  const FileStatus& file = *newest.status;
  const bool has_new_name = !file.rotated && !IsRenamedFrom(name, newest.name);
  uint64_t end = 0, end_ns = 0;
  for (const auto& [offset, entry] : found.files) {
    if (has_new_name && !(entry.status->rotated && WithoutRotationStamp(entry.name) == name)) {
      // The listing omits the files from before the range, which are no gap.
      const std::optional<LogGap> before = GapBefore(*entry.status, nullptr);
      if (before && !OverlapsTimes(*before, times)) end = offset;
      continue;
    }
    log.files.push_back(entry);
    end = offset + entry.status->size;
    end_ns = entry.status->mtime_ns;
  }
  if (!file.rotated && !(has_new_name && last != nullptr && times.is_set())) return;

  const bool is_known = last != nullptr && (has_new_name || last->kind() != v1::LostName::RENAMED);
  const LogGap gap{.log = LogOf(file),
                   .begin = end,
                   .end = is_known ? last->log_end() : end,
                   .may_be_longer = !is_known || last->may_be_longer(),
                   .after_ns = end_ns,
                   .until_ns = is_known ? last->appended_ns() : 0,
                   .delay_seconds = is_known ? last->delay_seconds() : 0};
  if (gap.begin < gap.end || gap.may_be_longer) log.lost_ends.push_back(gap);
}

}  // namespace

uint64_t FirstLostSequence(const TimeRange& times) {
  const uint64_t second = SecondOfTime(times.since_ns);
  return second > kLeaderClockSlack ? (second - kLeaderClockSlack) * 1'000'000 : 1;
}

bool OverlapsTimes(const LogGap& gap, const TimeRange& times) {
  return SecondOfTime(std::max(gap.after_ns, gap.until_ns)) >= SecondOfTime(times.since_ns) &&
         times.MayPrecedeEnd(gap.after_ns, gap.delay_seconds);
}

absl::StatusOr<std::vector<LogFiles>> ListLogFiles(NameCache& names, InodeId directory,
                                                   const std::vector<LogQuery>& queries,
                                                   const TimeRange& times) {
  LogFileFinder finder(names, directory, times);
  APPENDFS_ASSIGN_OR_RETURN(std::vector<LogFileFinder::Found> own, finder.Find(queries));
  const bool has_names = std::ranges::any_of(queries, [](auto& one) { return !one.name.empty(); });
  APPENDFS_ASSIGN_OR_RETURN(RecentlyLost lost,
                            has_names ? ListRecentlyLost(names, directory, times) : RecentlyLost());
  const auto last_lost = [&lost](InodeId log) {
    return lost.last.contains(log) ? &lost.last.at(log) : nullptr;
  };
  std::vector<LogQuery> former_queries;
  for (size_t i = 0; i < queries.size(); ++i) {
    const std::set<InodeId> rotated = own[i].former_logs;
    for (const auto& [log, after_ns] : lost.logs[queries[i].name])
      if (log != queries[i].log) own[i].former_logs.insert(log);
    for (const InodeId log : own[i].former_logs)
      former_queries.push_back(
          {log, rotated.contains(log) || last_lost(log)->inode() != log.value()});
  }
  APPENDFS_ASSIGN_OR_RETURN(std::vector<LogFileFinder::Found> former, finder.Find(former_queries));

  std::vector<LogFiles> logs(queries.size());
  size_t next = 0;
  for (size_t i = 0; i < logs.size(); ++i) {
    for (const InodeId log : own[i].former_logs) {
      const v1::LostName* const last = last_lost(log);
      auto& files = former[next].files;
      if (files.empty() && last != nullptr && last->kind() == v1::LostName::RENAMED) {
        APPENDFS_ASSIGN_OR_RETURN(const auto file,
                                  FindRenamedFile(names, directory, queries[i].name, log));
        if (file) files[0] = *file;
      }
      // Without a time range, a log begins with its oldest file.
      if (files.empty() && last != nullptr && times.is_set() &&
          (last->log_end() > 0 || last->may_be_longer()))
        logs[i].lost_ends.push_back(
            {.log = log,
             .end = last->log_end(),
             .may_be_longer = last->may_be_longer(),
             .after_ns = std::min(lost.logs[queries[i].name][log], last->appended_ns()),
             .until_ns = last->appended_ns(),
             .delay_seconds = last->delay_seconds()});
      AddFormerLog(queries[i].name, former[next++], last, times, logs[i]);
    }
    for (auto& [offset, file] : own[i].files) logs[i].files.push_back(std::move(file));
  }
  return logs;
}

absl::StatusOr<std::set<std::string>> ListVacantNames(NameCache& names, InodeId directory,
                                                      const TimeRange& times) {
  APPENDFS_ASSIGN_OR_RETURN(const RecentlyLost lost, ListRecentlyLost(names, directory, times));
  std::set<std::string> vacant;
  for (const auto& [name, logs] : lost.logs) {
    const absl::StatusOr<bool> exists = names.Has(directory, name);
    if (!HasReason(exists.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(exists.status());
    if (!exists.value_or(false) && !IsRsyncTemporary(names, directory, name)) vacant.insert(name);
  }
  return vacant;
}

std::optional<LogGap> GapBefore(const FileStatus& file, const FileStatus* previous) {
  LogGap gap{.log = LogOf(file),
             .end = file.log_offset,
             .until_ns = file.log_time_ns,
             .delay_seconds = file.log_delay_seconds};
  // Reads do not change the atime, so it is the time of the rotation that has created the file.
  if (gap.until_ns == 0) gap.until_ns = std::min(file.atime_ns, file.ctime_ns);
  if (previous != nullptr) {
    gap.begin = previous->log_offset + previous->size;
    gap.after_ns = previous->mtime_ns <= gap.until_ns ? previous->mtime_ns : previous->log_time_ns;
  }
  return gap.begin < gap.end ? std::optional(gap) : std::nullopt;
}

std::vector<LogGap> FindGaps(const LogFiles& log, const TimeRange& times) {
  std::vector<LogGap> gaps;
  const FileStatus* previous = nullptr;
  for (const DirectoryEntry& entry : log.files) {
    const FileStatus& file = *entry.status;
    if (previous != nullptr && LogOf(*previous) != LogOf(file)) previous = nullptr;
    if (const auto gap = GapBefore(file, std::exchange(previous, &file))) gaps.push_back(*gap);
  }
  gaps.insert(gaps.end(), log.lost_ends.begin(), log.lost_ends.end());
  std::erase_if(gaps, [&](const LogGap& gap) { return !OverlapsTimes(gap, times); });
  return gaps;
}

std::string DescribeGap(const LogGap& gap) {
  if (gap.cause == LogGap::Cause::kDeniedTarget)
    return "lines may be missing: permission denied for a former target of a symlink, or for a "
           "directory that was moved or removed";
  const auto format = [](uint64_t time_ns) {
    return FormatLocalTime("%Y-%m-%d %H:%M:%S %Z", SecondOfTime(time_ns));
  };
  if (gap.cause == LogGap::Cause::kForgotten)
    return StrCat(
        "the time range begins before the masters' record of renames and removals; a log "
        "that was renamed or removed before ",
        format(gap.until_ns), " may be skipped");
  std::string times;
  if (gap.after_ns != 0) times += StrCat(" from ", format(gap.after_ns));
  if (gap.until_ns != 0) times += StrCat(" until ", format(gap.until_ns));
  if (!times.empty()) times = StrCat(", appended", times, ",");
  std::string copies;
  if (gap.copied_bytes != 0)
    copies =
        StrCat("; the selected copies have ", gap.copied_bytes, " bytes, which is not all of them");
  if (gap.may_be_longer)
    return StrCat("lines may be missing: any bytes from ", gap.begin, " of the log on", times,
                  " were in a file that was removed, compressed or moved away, and whose final "
                  "length is unknown",
                  copies);
  return StrCat(
      "lines may be missing: bytes ", gap.begin, " to ", gap.end, " of the log", times,
      gap.cause == LogGap::Cause::kFormerPath
          ? " are in a former target of a symlink, or in a directory that was moved"
          : " were in files that were removed, compressed or moved away, or may not be read",
      copies);
}

}  // namespace appendfs
