#include "cli/console/grep_stream.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <utility>

#include "cli/console/file_pages.h"
#include "cli/console/line_snippet.h"
#include "cli/files/match_follower.h"
#include "cli/files/time_options.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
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
constexpr uint64_t kNanosOfSecond = 1'000'000'000;

std::string EventLine(const Json& event) { return ToText(event) + "\n"; }

// Returns a time that the form accepts, whatever the zone.
std::string FormTime(uint64_t second) { return FormatLocalTime("%Y-%m-%d %H:%M:%S %Ez", second); }

}  // namespace

struct GrepStream::Match {
  MatchKey key;
  bool has_time = false;
  uint64_t number = 0;             // of the line; 0 if it is unknown
  std::string line;                // only if it is short
  std::vector<std::string> parts;  // otherwise; most short lines are never shown
};

struct GrepStream::Findings {
  // `fallback_second` places a line without a time.
  void Add(InodeId inode, const FoundLine& line, const std::optional<AppendTime>& time,
           uint64_t fallback_second, const GrepRequest& request, const LineMatcher& matcher) {
    const bool has_time = time && time->exact;
    const MatchKey key{
        time ? std::min(time->second, has_time ? UINT64_MAX : fallback_second) : fallback_second,
        inode.value(), line.offset};
    ++count;
    if (has_time) ++by_second[time->second];
    if (request.before && key >= *request.before) return;
    Match& match = newest.emplace_back(Match{key, has_time, line.number});
    if (line.bytes.size() <= kMaxSnippetBytes)
      match.line = line.bytes;
    else
      match.parts = LineSnippet(line.bytes, matcher);
    if (newest.size() > kPageLines + 1) newest.pop_front();
  }

  uint64_t count = 0;
  std::map<uint64_t, uint64_t> by_second;
  std::deque<Match> newest;  // one more than a page, which shows that there are older ones
};

// Passes the lines that a search finds in one file to the stream, a few times a second.
class GrepStream::MatchCollector final : public LineListener {
 public:
  MatchCollector(GrepStream& stream, const SelectedFile& file, const ReadSource& source,
                 const LineMatcher& matcher)
      : stream_(stream), file_(file), source_(source), matcher_(matcher) {}

  absl::Status OnLine(const FoundLine& line) override {
    // Inexact times only add lines, so a file without matches needs no warning.
    if (std::exchange(needs_warning_, false))
      stream_.AddWarning(MakeError(v1::NOT_SUPPORTED, InexactTimesWarning(file_.path)),
                         /*is_failure=*/false);
    std::optional<AppendTime> time;
    if (!is_encoded_) {
      APPENDFS_ASSIGN_OR_RETURN(
          time, times_.At(*source_.file, line.offset + line.bytes.size() - 1, source_.size));
    }
    const GrepRequest& request = stream_.request_;
    findings_.Add(source_.file->inode(),
                  {line.bytes, line.offset, request.search.since_ns == 0 ? line.number : 0}, time,
                  file_.status.mtime_ns / kNanosOfSecond, request, matcher_);
    return absl::OkStatus();
  }
  absl::Status Flush() override {
    if (findings_.count != 0 && clock_.Monotonic() >= next_report_) Report();
    return absl::OkStatus();
  }
  void OnInexactTimes() override { needs_warning_ = true; }
  void OnEncoded() override { is_encoded_ = true; }

  void Report() {
    stream_.Add(file_.path, std::exchange(findings_, {}), matcher_);
    next_report_ = clock_.Monotonic() + kProgressInterval;
  }

 private:
  GrepStream& stream_;
  const SelectedFile& file_;
  const ReadSource& source_;
  const LineMatcher& matcher_;
  const SystemClock clock_{};
  AppendTimeCursor times_;
  Findings findings_;
  Duration next_report_{};
  bool needs_warning_ = false, is_encoded_ = false;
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
      const std::unique_ptr<FileSearch> search,
      FileSearch::Create(client_, request_.search,
                         is_live ? MatchFollower::kMaxReadBytes : FileSearch::kSmallFile));
  const std::string& path = request_.form.path;
  const auto fail = [this](const absl::Status& why) { AddWarning(why, /*is_failure=*/true); };
  const auto warn = [this](const absl::Status& why) { AddWarning(why, /*is_failure=*/false); };
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<PathMatch> matches,
                            ExpandLogPatterns(client_, {path}, /*with_status=*/true));
  if (matches.front().path == path)
    APPENDFS_RETURN_IF_ERROR(WithPath(path, FollowWithoutSize(client_, path).status()));
  if (!is_live) {
    FileSelector selector(client_, request_.files, /*needs_mtime=*/true, fail, warn);
    for (const PathMatch& match : matches) selector.Add(match);
    SearchFiles(selector.files(), *search);
    return cancellation_.status();
  }
  APPENDFS_ASSIGN_OR_RETURN(
      const std::unique_ptr<MatchFollower> follower,
      MatchFollower::Create(
          client_, *search, {path},
          {.files = request_.files,
           .needs_times = true,
           .warn = [warn](const std::string& text) { warn(MakeError(v1::NOT_SUPPORTED, text)); },
           .fail = fail}));
  SearchFiles(follower->TakeExisting(), *search);
  return Follow(*follower, search->matcher());
}

void GrepStream::SearchFiles(std::vector<SelectedFile> files, FileSearch& search) {
  // The first results are then mostly the ones that stay on the page.
  std::ranges::stable_sort(files, std::greater(),
                           [](const SelectedFile& file) { return file.status.mtime_ns; });
  {
    absl::MutexLock lock(&mutex_);
    files_ = files.size();
  }
  std::atomic<size_t> next = 0;
  std::vector<std::thread> threads;
  for (size_t i = 0; i < kConcurrentSearchedFiles; ++i)
    threads.emplace_back([&] {
      const InterruptionScope scope(&cancellation_);
      for (size_t at = next++; at < files.size() && !cancellation_.fired(); at = next++) {
        if (const absl::Status searched = SearchFile(files[at], search); !searched.ok())
          AddWarning(WithPath(files[at].path, searched), /*is_failure=*/true);
        absl::MutexLock lock(&mutex_);
        ++searched_files_;
      }
    });
  for (std::thread& thread : threads) thread.join();
}

absl::Status GrepStream::SearchFile(const SelectedFile& file, FileSearch& search) {
  if (HasOlderMtime(file, request_.search.since_ns)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, OpenSelectedFile(client_, file));
  MatchCollector collector(*this, file, source, search.matcher());
  const absl::Status searched = search.Run(*source.file, source.size, collector).status();
  collector.Report();
  return searched.ok() ? source.end_unknown : searched;
}

absl::Status GrepStream::Follow(MatchFollower& follower, const LineMatcher& matcher) {
  {
    absl::MutexLock lock(&mutex_);
    is_following_ = true;
  }
  while (true) {
    std::map<std::string, Findings> found;
    const uint64_t now = SystemClock().WallNanos() / kNanosOfSecond;
    const absl::Status polled =
        follower.Poll(std::chrono::seconds(1), [&](const MatchFollower::Match& match) {
          found[match.path].Add(match.inode, {match.line.bytes, match.line.offset}, match.time, now,
                                request_, matcher);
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
  for (auto match = findings.newest.rbegin(); match != findings.newest.rend(); ++match) {
    const auto [second, inode, offset] = match->key;
    if (page_.size() == kPageLines) {
      has_older_ = true;
      if (match->key < page_.begin()->first) continue;
      page_.erase(page_.begin());
    }
    page_[match->key] = EventLine(
        {{"type", "match"},
         {"key", match->key},
         {"time", match->has_time ? Json(FormatLocalTime("%Y-%m-%d %H:%M:%S", second)) : Json()},
         {"path", PrintableName(path)},
         {"path_link", StrCat("files?path=", QueryValue(path))},
         {"label", match->number != 0 ? StrCat("line ", FormatCount(match->number))
                                      : StrCat("byte ", FormatCount(offset))},
         {"link", LinesUrl(path, InodeId(inode), offset)},
         {"parts", match->parts.empty() ? LineSnippet(match->line, matcher) : match->parts}});
  }
}

void GrepStream::AddWarning(const absl::Status& warning, bool is_failure) {
  absl::MutexLock lock(&mutex_);
  if (is_failure) ++failures_;
  if (++warnings_ > kMaxWarnings + 1) return;
  const std::string text = warnings_ > kMaxWarnings ? "Further warnings are not shown."
                                                    : EscapeControls(FromAbsl(warning.message()));
  unsent_warnings_ += EventLine({{"type", "warning"}, {"text", text}});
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
      StrCat(Counted(counts_.size(), "file"), " with matches",
             counts_.size() > files.size() ? StrCat("; the top ", files.size()) : "");
  event["note"] = untimed_lines_ == 0 ? ""
                                      : StrCat("Not in the chart, because their time is unknown: ",
                                               Counted(untimed_lines_, "line"), ".");
  if (request_.before) event["newest"] = "grep?" + first.ToQuery();
  if (has_older_) {
    const auto [second, inode, offset] = page_.begin()->first;
    first.before = StrCat(second, "-", inode, "-", offset);
    first.is_live = false;
    event["older"] = "grep?" + first.ToQuery();
  }
  return EventLine(event);
}

std::string GrepStream::ProgressEvent() const {
  const std::string text = is_following_ ? DescribeResult() + " Waiting for new lines…"
                           : !files_     ? "Listing the files…"
                                     : StrCat(Counted(lines_, "line"), " so far, ", searched_files_,
                                              " of ", Counted(*files_, "file"), " searched…");
  return EventLine({{"type", "progress"}, {"text", text}});
}

std::string GrepStream::DescribeResult() const {
  return StrCat(Counted(lines_, "matching line"), "; ", Counted(files_.value_or(0), "file"),
                " searched.",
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
