#include "cli/files/match_follower.h"

#include <algorithm>
#include <utility>

#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/search/decompressor.h"

namespace appendfs::cli {
namespace {

class CallingListener final : public LineListener {
 public:
  explicit CallingListener(absl::FunctionRef<absl::Status(const FoundLine&)> call) : call_(call) {}
  absl::Status OnLine(const FoundLine& line) override { return call_(line); }

 private:
  const absl::FunctionRef<absl::Status(const FoundLine&)> call_;
};

// Returns the path that a rotation has given to a file of the log `path`, or else an empty string.
absl::StatusOr<std::string> FindRotatedPath(Client& client, const std::string& path,
                                            const File& file) {
  APPENDFS_ASSIGN_OR_RETURN(const Resolved current, FollowWithoutSize(client, path));
  APPENDFS_ASSIGN_OR_RETURN(const ParentEntry at, ResolveParent(client, current.path));
  NameCache names(client, {});
  APPENDFS_ASSIGN_OR_RETURN(
      const std::vector<LogFiles> logs,
      ListLogFiles(names, at.parent, {{.log = file.log(), .from_offset = file.log_offset()}}));
  for (const DirectoryEntry& entry : logs.front().files)
    if (entry.inode == file.inode() && entry.status->rotated)
      return Join(at.parent_path, entry.name);
  return "";
}

}  // namespace

absl::StatusOr<std::unique_ptr<MatchFollower>> MatchFollower::Create(
    Client& client, FileSearch& search, const std::vector<std::string>& paths, Options options) {
  std::unique_ptr<MatchFollower> self(new MatchFollower(client, search, std::move(options)));
  const Options& own = self->options_;
  FollowOptions follow = FollowLinesOptions(own.warn, own.warn_of_file);
  // Chunkservers return no context, so the client has to see every line for it.
  if (!search.options().HasContext()) follow.range_bytes = kMaxReadBytes;
  follow.includes = [&own](const std::string& path) { return own.files.Includes(path); };
  // A search of many logs would drown in a message for each rotation and each expired log.
  follow.on_event = [&own, warn = follow.on_event, paths](const std::string& path,
                                                          FollowEvent event) {
    if (event == FollowEvent::kUnreadable)
      return own.fail(WithPath(path, MakeError(v1::ACCESS_DENIED, kUnreadableMessage)));
    if (event == FollowEvent::kMissing && std::ranges::count(paths, path) == 0) return;
    if (event != FollowEvent::kReplaced && event != FollowEvent::kAppeared) warn(path, event);
  };
  follow.on_failure = [&own](const std::string& path, const absl::Status& status) {
    own.fail(WithPath(path, status));
  };
  follow.on_gap = [warn = follow.on_gap, &contexts = self->contexts_](const std::string& path,
                                                                      const LogGap& gap) {
    contexts.erase(path);
    warn(path, gap);
  };
  follow.on_outage = [follower = self.get()](const absl::Status& cause) {
    follower->SetOutage(follower->is_follower_failing_, cause);
  };
  follow.skips_rotated = [&existing = self->existing_](const std::string& path,
                                                       const FileStatus& status) {
    existing.push_back({path, status});
    return true;
  };
  follow.find_start = [&existing = self->existing_](
                          const std::string& path, const FileStatus& status,
                          const std::shared_ptr<File>& file) -> absl::StatusOr<ByteRange> {
    APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, MakeReadSource(path, file));
    APPENDFS_ASSIGN_OR_RETURN(const bool is_encoded, IsEncoded(*file, source.size));
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t end,
                              is_encoded ? source.size : FindLineStart(*file, source.size));
    existing.push_back({path, status, /*mtime_known=*/!status.growing, end});
    return ByteRange{end, source.size};
  };
  APPENDFS_ASSIGN_OR_RETURN(self->targets_, ToFollowTargets(paths, own.files.recursive));
  APPENDFS_ASSIGN_OR_RETURN(self->follower_,
                            PlannedFollower::Create(client, self->targets_, std::move(follow),
                                                    Decompressor::kMagicBytes));
  return self;
}

Selection MatchFollower::SelectExisting(const std::vector<std::string>& paths,
                                        const SelectOptions& select) {
  Selection selection = SelectLogsOf(client_, paths, std::exchange(existing_, {}), select);
  for (SelectedLog& log : selection.logs)
    for (SelectedFile& file : log.files) {
      if (file.status.rotated || file.max_size) continue;
      // Writers append to a file that logrotate has renamed until they reopen their log.
      const absl::Status added = follower_->AddRenamed(log.path, file.directory, file.status);
      if (!added.ok()) options_.fail(WithPath(file.path, added));
      for (const SelectedFile& started : std::exchange(existing_, {})) {
        file.status = started.status;
        file.mtime_known = started.mtime_known;
        file.max_size = started.max_size;
      }
    }
  hosts_.emplace(client_, targets_, selection.gaps);
  return selection;
}

absl::Status MatchFollower::Poll(std::chrono::milliseconds wait, OnMatch on_match) {
  if (hosts_ && options_.warn)
    for (const GapWarning& warning : hosts_->Poll()) options_.warn(warning.text);
  for (bool may_wait = true;; may_wait = false) {
    if (!pending_) {
      auto next = may_wait ? follower_->Next(wait) : follower_->NextKnown();
      if (!next.ok())
        return IsTemporarilyUnavailable(next.status()) ? absl::OkStatus() : next.status();
      if (!*next && follower_->has_ended())
        return MakeError(v1::NO_ENTRY, "no file is left to follow");
      if (!*next) return absl::OkStatus();
      if (!since_.Trim(**next)) continue;
      pending_ = *std::move(next);
      if (pending_path_ != pending_->path) pending_path_ = pending_->path;
      if (observe_) APPENDFS_RETURN_IF_ERROR(observe_(*pending_));
    }
    APPENDFS_RETURN_IF_ERROR(SearchPending(on_match));
    if (pending_) return absl::OkStatus();
  }
}

absl::Status MatchFollower::SearchPending(OnMatch on_match) {
  FollowedRecord& record = *pending_;
  absl::Status reported;
  const auto report = [&](const FoundLine& found) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const LogLine line, Locate(found));
    SetOutage(is_search_failing_, absl::OkStatus());
    record.offset = FileOffset(found.offset + found.bytes.size());
    return reported = on_match(line);
  };
  absl::Status searched;
  if (record.range_bytes != 0) {
    const uint64_t end = record.offset.bytes() + record.range_bytes;
    CallingListener listener(report);
    searched = search_.RunLines(*record.file, {record.offset.bytes(), end}, listener).status();
    record.range_bytes = end - record.offset.bytes();
    if (record.range_bytes == 0) searched = absl::OkStatus();
  } else {
    const auto saved = contexts_.extract(pending_path_);
    const TrailingContext before = saved ? saved.mapped() : TrailingContext();
    TrailingContext after = before;
    if (FoundLine line{record.bytes, record.offset.bytes()}; after.Selects(search_, line))
      searched = report(line);
    ContinueContext(pending_path_, searched.ok() ? after : before);
  }
  APPENDFS_RETURN_IF_ERROR(reported);
  if (HasReason(searched, v1::INTERRUPTED)) return searched;
  // The follower is not polled while a search is repeated, so it cannot notice this outage.
  SetOutage(is_search_failing_, IsTemporarilyUnavailable(searched) ? searched : absl::OkStatus());
  if (is_search_failing_) return absl::OkStatus();
  if (!searched.ok()) options_.fail(WithPath(pending_path_, searched));
  pending_.reset();
  return absl::OkStatus();
}

absl::StatusOr<LogLine> MatchFollower::Locate(const FoundLine& found) {
  LogLine line{.log_path = pending_path_,
               .path = pending_path_,
               .file = {.log = pending_->log},
               .found = found};
  line.found.number = 0;
  if (!pending_->file) return line;
  File& file = *pending_->file;
  line.file = FileInLog::Of(file);
  const bool reads_logs = search_.options().since_ns != 0;
  if (std::exchange(last_file_, file.inode()) != file.inode()) {
    const absl::StatusOr<uint64_t> copy_mtime_ns = options_.needs_times ? FindMtimeOfCopy(file) : 0;
    times_ = LineTimes(copy_mtime_ns.value_or(0));
    rotated_path_.clear();
    if (reads_logs && file.final_size())
      rotated_path_ = FindRotatedPath(client_, pending_path_, file).value_or("");
  }
  if (!rotated_path_.empty()) line.path = rotated_path_;
  line.is_rotated = reads_logs && (file.log_offset() > 0 || !rotated_path_.empty());
  // The first line of a file may have begun in its predecessor.
  uint64_t end = found.offset + found.bytes.size();
  if (pending_->range_bytes == 0) end = std::min(end, file.known_size());
  if (!options_.needs_times || end == 0) return line;
  const absl::StatusOr<AppendTime> time = times_.At(file, end - 1, file.known_size());
  if (IsTemporarilyUnavailable(time.status())) return time.status();
  if (time.ok()) line.time = *time;
  return line;
}

void MatchFollower::SetOutage(bool& is_failing, const absl::Status& cause) {
  const bool had_outage = is_follower_failing_ || is_search_failing_;
  is_failing = !cause.ok();
  if (had_outage == (is_follower_failing_ || is_search_failing_)) return;
  if (options_.on_outage)
    options_.on_outage(cause);
  else
    options_.warn(DescribeOutage(cause));
}

}  // namespace appendfs::cli
