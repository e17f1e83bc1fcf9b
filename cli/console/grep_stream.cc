#include "cli/console/grep_stream.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <span>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/console/file_pages.h"
#include "cli/console/line_snippet.h"
#include "cli/files/log_search.h"
#include "cli/files/match_follower.h"
#include "cli/files/newest_lines.h"
#include "cli/files/plan_files.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "client/follow/path_pattern.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "common/wait.h"

namespace appendfs::cli {
namespace {

constexpr size_t kConcurrentSearchedFiles = 4;
constexpr Duration kProgressInterval = std::chrono::milliseconds(200);
constexpr uint64_t kNanosOfSecond = 1'000'000'000, kNanosOfMillisecond = 1'000'000;

std::string EventLine(const Json& event) { return ToText(event) + "\n"; }

// Returns a time that the form accepts, whatever the zone.
std::string FormTime(uint64_t second) { return FormatLocalTime("%Y-%m-%d %H:%M:%S %Ez", second); }

// Returns the fields of a match event that have the line's text.
Json SnippetFields(std::string_view line, const LineMatcher& matcher) {
  Json fields = {{"parts", LineSnippet(line, matcher)}};
  if (line.find('\x1b') == line.npos) return fields;
  fields["runs"] = Json::array();
  for (const SnippetRun& run : ColoredSnippet(line, matcher))
    fields["runs"].push_back(
        {{"text", run.text}, {"classes", run.classes}, {"match", run.is_match}});
  return fields;
}

// Adds up the counts of logs by the first directory below the searched one, which in the
// recommended setup is the host. In a pattern, that is the first component with a wildcard.
void AddDirectoryCounts(const std::map<std::string, uint64_t>& logs, GrepForm form, Json& event) {
  const std::vector<std::string> searched = absl::StrSplit(form.path, '/', absl::SkipEmpty());
  const auto wildcard = std::ranges::find_if(searched, HasWildcard);
  const auto sum_at = [&](size_t levels) {
    const size_t depth = static_cast<size_t>(wildcard - searched.begin());
    std::map<std::string, uint64_t> sums;
    for (const auto& [path, count] : logs) {
      const std::vector<std::string> names = absl::StrSplit(path, '/', absl::SkipEmpty());
      if (names.size() > depth + levels)
        sums[absl::StrJoin(std::span(names).subspan(depth, levels), "/")] += count;
    }
    return sums;
  };
  std::map<std::string, uint64_t> sums = sum_at(1);
  // An operator's root has only /hosts.
  if (searched.empty() && sums.size() == 1 && !sum_at(2).empty()) sums = sum_at(2);
  std::vector<std::pair<std::string, uint64_t>> top(sums.begin(), sums.end());
  std::ranges::stable_sort(top, std::greater(), [](const auto& one) { return one.second; });
  top.resize(std::min(top.size(), GrepStream::kMaxListedFiles));
  event["directories"] = Json::array();
  for (const auto& [name, count] : top) {
    std::vector<std::string> narrower(searched.begin(), wildcard);
    narrower.push_back(name);
    if (wildcard != searched.end())
      narrower.insert(narrower.end(), wildcard + (*wildcard == "**" ? 0 : 1), searched.end());
    form.path = "/" + absl::StrJoin(narrower, "/");
    event["directories"].push_back(
        {{"label", PrintableName(name)}, {"count", count}, {"link", "grep?" + form.ToQuery()}});
  }
  event["more_directories"] = sums.size() - top.size();
}

// Fails if nothing has the path, or matches it as a pattern.
absl::Status CheckExists(Client& client, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const auto plan, PlanDirectories(client, {path}, {}));
  NameCache names(plan ? *plan : client, {.check_access = CheckUserAccess});
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<PathMatch> matches,
                            ExpandPatterns(names, {path}, /*recurses=*/true));
  if (matches.front().path != path) return absl::OkStatus();
  return WithPath(path, FollowWithoutSize(client, path).status());
}

}  // namespace

struct GrepStream::Match {
  MatchKey key;
  bool has_time = false;
  uint64_t number = 0;  // of the line; 0 if it is unknown
  std::string path;     // of the file
  std::string line;     // only if it is short
  Json snippet;         // otherwise; most short lines are never shown
};

struct GrepStream::Findings {
  // `fallback_ms` places a line without a time.
  void Add(const LogLine& in_log, uint64_t fallback_ms, const GrepRequest& request,
           const LineMatcher& matcher) {
    const FoundLine& line = in_log.found;
    const std::optional<AppendTime>& time = in_log.time;
    const bool has_time = time && time->exact;
    const MatchKey key{
        time ? std::min(time->written_ms, has_time ? UINT64_MAX : fallback_ms) : fallback_ms,
        in_log.file.inode.value(), line.offset};
    ++count;
    if (has_time) ++by_second[time->written_ms / 1000];
    if (request.before && key >= *request.before) return;
    const auto place = std::ranges::upper_bound(newest, key, {}, &Match::key);
    Match& match =
        *newest.insert(place, Match{key, has_time, request.search.since_ns == 0 ? line.number : 0,
                                    std::string(in_log.path)});
    if (line.bytes.size() <= kMaxSnippetBytes)
      match.line = line.bytes;
    else
      match.snippet = SnippetFields(line.bytes, matcher);
    if (newest.size() > kPageLines + 1) newest.pop_front();
  }

  uint64_t count = 0;
  std::map<uint64_t, uint64_t> by_second;
  std::deque<Match> newest;  // one more than a page, which shows that there are older ones
};

// Passes the lines that a search finds in one log to the stream, a few times a second.
class GrepStream::MatchCollector final : public LogListener {
 public:
  MatchCollector(GrepStream& stream, const SelectedLog& log, const LineMatcher& matcher,
                 bool is_final, OnFindings on_findings)
      : stream_(stream),
        log_(log),
        matcher_(matcher),
        is_final_(is_final),
        on_findings_(on_findings),
        file_(log.files.begin()) {}

  absl::Status OnLine(const LogLine& line) override {
    while (file_->status.inode != line.file.inode) ++file_;
    findings_.Add(line, file_->status.mtime_ns / kNanosOfMillisecond, stream_.request_, matcher_);
    return absl::OkStatus();
  }
  void OnCounted(uint64_t second, uint64_t count) override {
    findings_.count += count;
    findings_.by_second[second] += count;
  }
  absl::Status Flush() override {
    if (findings_.count != 0 && clock_.Monotonic() >= next_report_) Report();
    return absl::OkStatus();
  }
  void OnWarning(const std::string& path, FileWarning warning) override {
    absl::MutexLock lock(&stream_.mutex_);
    if (is_final_) stream_.file_gaps_.files[warning].insert(path);
  }
  void OnFailure(const absl::Status& status) override {
    if (is_final_) stream_.AddWarning(status, /*is_failure=*/true);
  }

  void Report() {
    if (findings_.count == 0) return;
    on_findings_(log_.path, std::exchange(findings_, {}));
    next_report_ = clock_.Monotonic() + kProgressInterval;
  }

 private:
  GrepStream& stream_;
  const SelectedLog& log_;
  const LineMatcher& matcher_;
  const bool is_final_;
  const OnFindings on_findings_;
  const SystemClock clock_{};
  std::vector<SelectedFile>::const_iterator file_;  // of the latest match
  Findings findings_;
  Duration next_report_{};
};

GrepStream::GrepStream(Client& client, GrepRequest request)
    : client_(client), request_(std::move(request)), thread_([this] {
        const InterruptionScope scope(&cancellation_);
        const absl::Status result = Search();
        absl::MutexLock lock(&mutex_);
        result_ = result;
      }) {}

GrepStream::~GrepStream() {
  cancellation_.Fire(MakeError(v1::INTERRUPTED, "the search was stopped"));
  thread_.join();
}

std::optional<std::string> GrepStream::Next() {
  absl::MutexLock lock(&mutex_);
  if (has_ended_) return std::nullopt;
  const auto has_result = [this]()
                              ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return result_.has_value(); };
  has_ended_ = Await(mutex_, absl::Condition(&has_result), kProgressInterval);
  const std::string events = ResultEvents();
  return events + (has_ended_ ? EndEvent(*result_) : ProgressEvent());
}

absl::Status GrepStream::Search() {
  const bool is_live = request_.form.is_live;
  APPENDFS_ASSIGN_OR_RETURN(
      std::unique_ptr<FileSearch> search,
      FileSearch::Create(client_, request_.search, is_live ? MatchFollower::kMaxReadBytes : 0));
  const std::string& path = request_.form.path;
  const auto fail = [this](const absl::Status& why) { AddWarning(why, /*is_failure=*/true); };
  const auto warn = [this](const absl::Status& why) { AddWarning(why, /*is_failure=*/false); };
  APPENDFS_RETURN_IF_ERROR(CheckExists(client_, path));
  SelectOptions select{.files = request_.files,
                       .times = {request_.search.since_ns, request_.search.until_ns},
                       .whole_logs = true,
                       .decodes = true,
                       .fail = fail,
                       .warn = warn};
  if (!is_live) {
    APPENDFS_ASSIGN_OR_RETURN(const bool has_page, ShowNewest(*search, select));
    search = search->WithSince(request_.search.since_ns, /*counts_seconds=*/has_page);
    select.search = search.get();
    APPENDFS_ASSIGN_OR_RETURN(Selection selection, SelectLogs(client_, {path}, select));
    SearchLogs(std::move(selection), *search);
    return cancellation_.status();
  }
  APPENDFS_ASSIGN_OR_RETURN(
      const std::unique_ptr<MatchFollower> follower,
      MatchFollower::Create(
          client_, *search, {path},
          {.files = request_.files,
           .needs_times = true,
           .warn = [warn](const std::string& text) { warn(MakeError(v1::NOT_SUPPORTED, text)); },
           .fail = fail,
           .on_outage = [this](const absl::Status& cause) { SetOutage(cause); }}));
  SearchLogs(follower->SelectExisting({path}, select), *search);
  return Follow(*follower, search->matcher());
}

absl::StatusOr<bool> GrepStream::ShowNewest(const FileSearch& search, SelectOptions select) {
  select.fail = select.warn = [](const absl::Status&) {};  // the whole search meets them again
  const auto keep = [&](const std::string& path, const Findings& findings) {
    absl::MutexLock lock(&mutex_);
    has_changed_ = true;
    for (auto match = findings.newest.rbegin(); match != findings.newest.rend(); ++match)
      AddToPage(path, *match, search.matcher());
  };
  const auto search_from = [&](uint64_t since_ns) -> absl::StatusOr<uint64_t> {
    const std::unique_ptr<FileSearch> newest = search.WithSince(since_ns);
    select.times.since_ns = since_ns;
    select.search = newest.get();
    APPENDFS_ASSIGN_OR_RETURN(Selection selection,
                              SelectLogs(client_, {request_.form.path}, select));
    Collect(std::move(selection.logs), *newest, /*is_final=*/false, keep);
    APPENDFS_RETURN_IF_ERROR(cancellation_.status());
    absl::MutexLock lock(&mutex_);
    const auto in_range = page_.lower_bound({since_ns / kNanosOfMillisecond, 0, 0});
    return static_cast<uint64_t>(std::distance(in_range, page_.end())) + (has_older_ ? 1 : 0);
  };
  uint64_t end_ns = SystemClock().WallNanos();
  if (request_.search.until_ns != 0) end_ns = std::min(end_ns, request_.search.until_ns);
  if (request_.before && (*request_.before)[0] < end_ns / kNanosOfMillisecond)
    end_ns = (*request_.before)[0] * kNanosOfMillisecond;
  return SearchNewest(kPageLines + 1, request_.search.since_ns, end_ns, search_from);
}

void GrepStream::SearchLogs(Selection selection, FileSearch& search) {
  {
    absl::MutexLock lock(&mutex_);
    ShowGaps(selection.gaps);
    files_ = searched_files_ = selection.omitted_files;
    for (const SelectedLog& log : selection.logs) *files_ += log.files.size();
  }
  Collect(std::move(selection.logs), search, /*is_final=*/true,
          [&](const std::string& path, const Findings& findings) {
            Add(path, findings, search.matcher());
          });
  absl::MutexLock lock(&mutex_);
  denied_.Flush();
  ShowGaps(std::exchange(file_gaps_, {}));
}

void GrepStream::ShowGaps(const Gaps& gaps) {
  for (const GapWarning& warning : SummarizeGaps(gaps))
    ShowWarning(MakeError(v1::INPUT_OUTPUT, warning.text), warning.details);
}

void GrepStream::Collect(std::vector<SelectedLog> logs, FileSearch& search, bool is_final,
                         OnFindings on_findings) {
  // The first results are then mostly the ones that stay on the page.
  std::ranges::stable_sort(logs, std::greater(),
                           [](const SelectedLog& log) { return log.files.back().status.mtime_ns; });
  PlanFiles(client_, search, {.with_times = true}, logs);
  std::atomic<size_t> next = 0;
  std::vector<std::thread> threads;
  for (size_t i = 0; i < kConcurrentSearchedFiles; ++i)
    threads.emplace_back([&] {
      const InterruptionScope scope(&cancellation_);
      for (size_t at = next++; at < logs.size() && !cancellation_.fired(); at = next++) {
        MatchCollector collector(*this, logs[at], search.matcher(), is_final, on_findings);
        SearchLog(client_, search, logs[at], {.times = true}, collector);
        collector.Report();
        absl::MutexLock lock(&mutex_);
        if (is_final) searched_files_ += logs[at].files.size();
      }
    });
  for (std::thread& thread : threads) thread.join();
}

absl::Status GrepStream::Follow(MatchFollower& follower, const LineMatcher& matcher) {
  {
    absl::MutexLock lock(&mutex_);
    is_following_ = true;
  }
  while (true) {
    std::map<std::string, Findings> found;
    const uint64_t now = SystemClock().WallNanos() / kNanosOfMillisecond;
    const absl::Status polled = follower.Poll(std::chrono::seconds(1), [&](const LogLine& line) {
      found[std::string(line.log_path)].Add(line, now, request_, matcher);
      return absl::OkStatus();
    });
    for (const auto& [path, findings] : found) Add(path, findings, matcher);
    APPENDFS_RETURN_IF_ERROR(polled);
    APPENDFS_RETURN_IF_ERROR(cancellation_.status());
  }
}

void GrepStream::Add(const std::string& path, const Findings& findings,
                     const LineMatcher& matcher) {
  if (findings.count == 0) return;
  absl::MutexLock lock(&mutex_);
  has_changed_ = true;
  lines_ += findings.count;
  untimed_lines_ += findings.count;
  counts_[path] += findings.count;
  for (const auto& [second, count] : findings.by_second) {
    histogram_.Add(second, count);
    untimed_lines_ -= count;
  }
  for (auto match = findings.newest.rbegin(); match != findings.newest.rend(); ++match)
    AddToPage(path, *match, matcher);
}

void GrepStream::AddToPage(const std::string& path, const Match& match,
                           const LineMatcher& matcher) {
  if (page_.contains(match.key)) return;
  const auto [ms, inode, offset] = match.key;
  if (page_.size() == kPageLines) {
    has_older_ = true;
    if (match.key < page_.begin()->first) return;
    page_.erase(page_.begin());
  }
  Json event = {
      {"type", "match"},
      {"key", match.key},
      {"time", match.has_time ? Json(StrCat(FormatLocalTime("%Y-%m-%d %H:%M:%S.", ms / 1000),
                                            absl::StrFormat("%03d", ms % 1000)))
                              : Json()},
      {"path", PrintableName(match.path)},
      {"path_link", StrCat("files?path=", QueryValue(match.path))},
      {"log", PrintableName(path)},
      {"log_link", StrCat("files?path=", QueryValue(path))},
      {"label", match.number != 0 ? StrCat("line ", FormatCount(match.number))
                                  : StrCat("byte ", FormatCount(offset))},
      {"link", LinesUrl(match.path, InodeId(inode), offset)}};
  if (request_.form.shows_entries)
    event["entry_link"] = LinesUrl(match.path, InodeId(inode), offset, "entry");
  event.update(match.snippet.is_null() ? SnippetFields(match.line, matcher) : match.snippet);
  page_[match.key] = EventLine(event);
}

void GrepStream::AddWarning(const absl::Status& warning, bool is_failure) {
  absl::MutexLock lock(&mutex_);
  if (is_failure) ++failures_;
  if (is_failure && !is_following_) return denied_.Add(warning);
  ShowWarning(warning, {});
}

void GrepStream::ShowWarning(const absl::Status& warning, const std::vector<std::string>& details) {
  if (++warnings_ > kMaxWarnings + 1) return;
  const std::string text = warnings_ > kMaxWarnings ? "Further warnings are not shown."
                                                    : EscapeControls(FromAbsl(warning.message()));
  Json event = {{"type", "warning"}, {"text", text}};
  for (const std::string& detail : details) event["details"].push_back(EscapeControls(detail));
  unsent_warnings_ += EventLine(event);
}

void GrepStream::SetOutage(const absl::Status& outage) {
  absl::MutexLock lock(&mutex_);
  outage_ = outage;
  if (outage.ok())
    recovered_at_ = FormatLocalTime("%H:%M:%S", SystemClock().WallNanos() / kNanosOfSecond);
}

std::string GrepStream::ResultEvents() {
  std::string events = std::exchange(unsent_warnings_, {});
  if (!std::exchange(has_changed_, false)) return events;
  for (auto match = page_.rbegin(); match != page_.rend(); ++match)
    events += std::exchange(match->second, {});
  return events + SummaryEvent();
}

std::string GrepStream::SummaryEvent() const {
  const uint64_t since = request_.search.since_ns / kNanosOfSecond;
  const uint64_t until = request_.search.until_ns / kNanosOfSecond;
  // Each link starts at the first page, and keeps the range that this page shows.
  GrepForm first = request_.form;
  first.before.clear();
  if (since != 0) first.since = FormTime(since);
  if (until != 0) first.until = FormTime(until);
  Json event = {{"type", "summary"}, {"bars", Json::array()}, {"files", Json::array()}};

  const uint64_t now = SystemClock().WallNanos() / kNanosOfSecond + 1;
  const bool ends_now = until > now || (until == 0 && (since != 0 || first.is_live));
  for (const MatchHistogram::Bar& bar : histogram_.Bars(since, ends_now ? now : until)) {
    GrepForm narrower = first;
    narrower.since = FormTime(bar.begin);
    narrower.until = FormTime(bar.end);
    narrower.is_live = false;
    event["bars"].push_back({{"label", FormatLocalTime("%Y-%m-%d %H:%M:%S", bar.begin)},
                             {"end_label", FormatLocalTime("%Y-%m-%d %H:%M:%S", bar.end)},
                             {"count", bar.count},
                             {"link", "grep?" + narrower.ToQuery()}});
  }
  std::vector<std::pair<std::string_view, uint64_t>> files(counts_.begin(), counts_.end());
  std::ranges::stable_sort(files, std::greater(), [](const auto& file) { return file.second; });
  files.resize(std::min(files.size(), kMaxListedFiles));
  for (const auto& [path, count] : files) {
    GrepForm narrower = first;
    narrower.path = path;
    event["files"].push_back(
        {{"label", PrintableName(path)}, {"count", count}, {"link", "grep?" + narrower.ToQuery()}});
  }
  event["files_label"] =
      StrCat(Counted(counts_.size(), "log"), " with matches",
             counts_.size() > files.size() ? StrCat("; the top ", files.size()) : "");
  AddDirectoryCounts(counts_, first, event);
  event["note"] = untimed_lines_ == 0 ? ""
                                      : StrCat("Not in the chart, because their time is unknown: ",
                                               Counted(untimed_lines_, "line"), ".");
  if (request_.before) event["newest"] = "grep?" + first.ToQuery();
  if (has_older_) {
    const auto [ms, inode, offset] = page_.begin()->first;
    first.before = StrCat(ms, "-", inode, "-", offset);
    first.is_live = false;
    event["older"] = "grep?" + first.ToQuery();
  }
  return EventLine(event);
}

std::string GrepStream::ProgressEvent() const {
  if (!outage_.ok())
    return EventLine(
        {{"type", "progress"},
         {"text", StrCat(DescribeResult(), " Lost the cluster, so new lines are delayed: ",
                         EscapeControls(FromAbsl(outage_.message())), ". Retrying…")},
         {"outage", true}});
  const std::string recovery =
      recovered_at_.empty() ? "" : StrCat(" The cluster has been back since ", recovered_at_, ".");
  const std::string text = is_following_
                               ? StrCat(DescribeResult(), recovery, " Waiting for new lines…")
                           : !files_ ? "Listing the files…"
                                     : StrCat(Counted(lines_, "line"), " so far, ", searched_files_,
                                              " of ", Counted(*files_, "file"), " searched…");
  return EventLine({{"type", "progress"}, {"text", text}});
}

std::string GrepStream::DescribeResult() const {
  return StrCat(Counted(lines_, "matching line"), "; ", Counted(files_.value_or(0), "file"),
                " searched.",
                files_ == 0u && !request_.form.names.empty()
                    ? " File names takes one pattern without a directory, such as *.log."
                    : "",
                failures_ == 0 ? ""
                               : StrCat(" The result is incomplete: ", Counted(failures_, "path"),
                                        " could not be read."));
}

std::string GrepStream::EndEvent(const absl::Status& result) const {
  return EventLine(
      {{"type", "end"},
       {"text", result.ok() ? DescribeResult() : EscapeControls(FromAbsl(result.message()))},
       {"failed", !result.ok() || failures_ > 0}});
}

}  // namespace appendfs::cli
