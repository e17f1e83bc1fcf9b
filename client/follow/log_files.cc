#include "client/follow/log_files.h"

#include <algorithm>
#include <set>
#include <utility>

#include "client/log_queries.h"
#include "client/meta/file_status.h"
#include "common/log_chain.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"

namespace appendfs {
namespace {

constexpr int kQueriesPerRequest = 1000;

uint64_t SecondOfTime(uint64_t time_ns) { return time_ns / 1'000'000'000; }

// One call of ListLogFiles.
class LogFileFinder {
 public:
  struct Found {
    std::map<uint64_t, DirectoryEntry> files;  // by offset
    std::set<InodeId> former_logs;
    std::vector<LateRange> late;
  };

  LogFileFinder(NameCache& names, InodeId directory, const TimeRange& times)
      : names_(names), directory_(directory), times_(times) {}

  absl::StatusOr<std::vector<Found>> Find(const std::vector<LogQuery>& queries) {
    std::vector<Found> found(queries.size());
    const absl::StatusOr<bool> is_indexed = AskMaster(queries, found);
    const bool is_older_master = HasReason(is_indexed.status(), v1::INVALID);
    if (!is_older_master) APPENDFS_RETURN_IF_ERROR(is_indexed.status());
    if (is_indexed.value_or(false)) return found;
    for (size_t i = 0; i < queries.size(); ++i)
      if (queries[i].is_rotated || (is_older_master && !queries[i].name.empty()))
        APPENDFS_RETURN_IF_ERROR(FilterListing(queries[i], found[i]));
    return found;
  }

 private:
  // Returns false if the master has left the files to the client.
  absl::StatusOr<bool> AskMaster(const std::vector<LogQuery>& queries, std::vector<Found>& found) {
    auto* const master = dynamic_cast<LogQueries*>(&names_.client());
    if (master == nullptr) return MakeError(v1::INVALID, "this client cannot list logs");
    bool is_indexed = true;
    for (size_t next = 0; next < queries.size();) {
      v1::ListLogsRequest request;
      request.set_inode(directory_.value());
      request.set_since_ns(times_.since_ns);
      request.set_until_ns(times_.until_ns);
      for (size_t i = next; i < queries.size() && request.queries_size() < kQueriesPerRequest;
           ++i) {
        v1::ListLogsRequest::Query& query = *request.add_queries();
        query.set_log_id(queries[i].log.value());
        query.set_from_offset(queries[i].from_offset);
        query.set_name(queries[i].name);
        if (!found[i].files.empty()) query.set_before_offset(found[i].files.begin()->first);
      }
      APPENDFS_ASSIGN_OR_RETURN(const v1::ListLogsResponse response, master->ListLogs(request));
      if (response.logs().empty() || response.logs_size() > request.queries_size())
        return MakeError(v1::INPUT_OUTPUT, "the master has sent a malformed list of logs");
      is_indexed &= response.is_indexed();
      for (const v1::ListLogsResponse::Log& log : response.logs()) {
        Take(log, queries[next].log, found[next]);
        if (log.has_more()) break;
        ++next;
      }
    }
    return is_indexed;
  }

  static void Take(const v1::ListLogsResponse::Log& log, InodeId id, Found& found) {
    for (const v1::DirectoryEntry& file : log.files()) {
      const FileStatus status = StatusAtMaster(file.entry());
      found.files[status.log_offset] = {file.name(), status.inode, status.type, status};
    }
    for (const uint64_t former : log.former_logs()) found.former_logs.emplace(former);
    for (const v1::LateRange& late : log.late())
      found.late.push_back({id, late.begin(), late.end(), late.first_written(), late.last_written(),
                            late.first_delivered(), late.last_delivered()});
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
    for (DirectoryEntry& entry : files_by_log_[query.log]) {
      if (entry.status->rotated && entry.status->growing) {  // an older master is sealing it
        APPENDFS_ASSIGN_OR_RETURN(entry.status, names_.client().Stat(entry.inode));
      }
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
    return file.rotated && SecondOfTime(file.ctime_ns) < SecondOfTime(times_.since_ns);
  }

  NameCache& names_;
  const InodeId directory_;
  const TimeRange times_;
  bool is_listed_ = false;
  std::map<InodeId, std::vector<DirectoryEntry>> files_by_log_;
  std::map<std::string, std::set<InodeId>> logs_by_name_;
};

bool OverlapsTimes(const LogGap& gap, const TimeRange& times) {
  return SecondOfTime(gap.until_ns) >= SecondOfTime(times.since_ns) &&
         (times.until_ns == 0 || SecondOfTime(gap.after_ns) <= SecondOfTime(times.until_ns - 1));
}

}  // namespace

absl::StatusOr<std::vector<LogFiles>> ListLogFiles(NameCache& names, InodeId directory,
                                                   const std::vector<LogQuery>& queries,
                                                   const TimeRange& times) {
  LogFileFinder finder(names, directory, times);
  APPENDFS_ASSIGN_OR_RETURN(std::vector<LogFileFinder::Found> own, finder.Find(queries));
  std::vector<LogQuery> former_queries;
  for (const LogFileFinder::Found& found : own)
    for (const InodeId log : found.former_logs) former_queries.push_back({.log = log});
  APPENDFS_ASSIGN_OR_RETURN(std::vector<LogFileFinder::Found> former, finder.Find(former_queries));

  std::vector<LogFiles> logs(queries.size());
  auto next_former = former.begin();
  for (size_t i = 0; i < logs.size(); ++i) {
    const auto add = [&](LogFileFinder::Found& found, bool is_own) {
      for (auto& [offset, file] : found.files)
        if (is_own || (file.status->rotated && WithoutRotationStamp(file.name) == queries[i].name))
          logs[i].files.push_back(std::move(file));
      logs[i].late.insert(logs[i].late.end(), found.late.begin(), found.late.end());
    };
    for (size_t n = 0; n < own[i].former_logs.size(); ++n) add(*next_former++, /*is_own=*/false);
    add(own[i], /*is_own=*/true);
  }
  return logs;
}

std::optional<LogGap> GapBefore(const FileStatus& file, const FileStatus* previous) {
  LogGap gap{.log = LogOf(file), .end = file.log_offset, .until_ns = file.log_time_ns};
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
    const std::optional<LogGap> gap = GapBefore(file, std::exchange(previous, &file));
    if (!gap) continue;
    const auto has_late_lines = [&gap](const LateRange& late) {
      return late.log == gap->log && late.begin < gap->end && gap->begin < late.end;
    };
    if (OverlapsTimes(*gap, times) || std::ranges::any_of(log.late, has_late_lines))
      gaps.push_back(*gap);
  }
  return gaps;
}

std::string DescribeGap(const LogGap& gap) {
  const auto format = [](uint64_t time_ns) {
    return FormatLocalTime("%Y-%m-%d %H:%M:%S %Z", SecondOfTime(time_ns));
  };
  std::string times;
  if (gap.after_ns != 0) times += StrCat(" from ", format(gap.after_ns));
  if (gap.until_ns != 0) times += StrCat(" until ", format(gap.until_ns));
  if (!times.empty()) times = StrCat(", appended", times, ",");
  if (gap.may_be_longer)
    return StrCat("lines may be missing: any bytes from ", gap.begin, " of the log on", times,
                  " were in a file that was removed, compressed or moved away, and whose final "
                  "length is unknown");
  return StrCat("lines may be missing: bytes ", gap.begin, " to ", gap.end, " of the log", times,
                " were in files that were removed, compressed or moved away, or may not be read");
}

}  // namespace appendfs
