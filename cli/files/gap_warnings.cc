#include "cli/files/gap_warnings.h"

#include <sys/stat.h>
#include <unistd.h>

#include <set>
#include <utility>

#include "cli/support/format.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

std::string_view DescribeFileWarning(FileWarning warning) {
  switch (warning) {
    case FileWarning::kInexactRange:
      return "the times of some lines are unknown (they are imported, compressed, written by "
             "release 0.6.0 around an outage, or their times are lost), so lines from outside the "
             "time range may be included";
    case FileWarning::kUnknownTimes:
      return "the times of some lines are lost, so they may be out of order";
    case FileWarning::kImported:
      return "is imported, so the times of its lines are unknown; all of them are printed at the "
             "file's modification time";
    case FileWarning::kDecoded:
      return "is compressed or in UTF-16, so the times of its lines are unknown; all of them are "
             "printed at the file's modification time";
    case FileWarning::kEncodedBytes:
      return "is compressed or in UTF-16, so lines and times do not apply to its bytes; "
             "'appendfs cat --merge' and 'appendfs grep' decode most such formats";
    case FileWarning::kOmitsLate:
      return "has lines that arrived in the time range but were written before it, as in an "
             "outage; an earlier start includes them";
    case FileWarning::kBinary:
      return "is neither text nor in a known format, so any lines in it are not decoded; store it "
             "uncompressed, or with gzip, zstd, xz, bzip2 or lz4";
    case FileWarning::kLongEntry:
      return "an entry was cut 1 MiB before or after its match; if the log's entries start "
             "without a time, give --entries=PATTERN for their first lines";
    case FileWarning::kNotFollowed: return "is compressed or in UTF-16, and is not followed";
  }
  return "";
}

std::string DescribeHost(const v1::UndeliveredHost& host) {
  const std::string since =
      FormatLocalTime("%Y-%m-%d %H:%M:%S %Z", host.since_ns() / 1'000'000'000);
  return StrCat(host.path().empty() ? "/" : PrintableName(host.path()),
                ": lines may be missing from host ", PrintableName(host.name()),
                host.cause() == v1::UndeliveredHost::REFUSED
                    ? ", which the cluster refuses until it joins again"
                : host.cause() == v1::UndeliveredHost::STUCK
                    ? StrCat(", which cannot deliver what it has written since ", since)
                    : StrCat(", which is silent; it may have lines from ", since, " on"));
}

void AddKind(std::vector<std::string> details, std::string summary,
             std::vector<GapWarning>& warnings) {
  constexpr size_t kMaxListedGaps = 3;
  if (details.size() > kMaxListedGaps)
    return warnings.push_back({std::move(summary), std::move(details)});
  for (std::string& text : details) warnings.push_back({std::move(text)});
}

void AddLogGaps(const std::vector<PathGap>& gaps, std::vector<GapWarning>& warnings) {
  std::vector<std::string> details;
  std::set<std::string> paths;
  std::string example;  // the logs that still exist come first
  for (const auto& [path, gap] : gaps) {
    std::string text = StrCat(PrintableName(path), ": ", DescribeGap(gap));
    if (gap.cause == LogGap::Cause::kForgotten) {  // this is about the range, not about one log
      warnings.push_back({std::move(text)});
      continue;
    }
    details.push_back(std::move(text));
    if (paths.empty()) example = path;
    paths.insert(path);
  }
  AddKind(std::move(details),
          StrCat("lines may be missing from ", Counted(paths.size(), "log"), " (",
                 PrintableName(example), paths.size() > 1 ? ", ..." : "",
                 "), because files were removed, compressed or moved away, or may not be read"),
          warnings);
}

}  // namespace

void Gaps::Add(const Gaps& more) {
  logs.insert(logs.end(), more.logs.begin(), more.logs.end());
  hosts.insert(hosts.end(), more.hosts.begin(), more.hosts.end());
  has_more_hosts |= more.has_more_hosts;
  for (const auto& [kind, paths] : more.files) files[kind].insert(paths.begin(), paths.end());
}

std::vector<GapWarning> SummarizeGaps(const Gaps& gaps) {
  std::vector<GapWarning> warnings;
  for (const auto& [kind, paths] : gaps.files) {
    std::vector<std::string> details;
    for (const std::string& path : paths)
      details.push_back(StrCat(PrintableName(path), ": ", DescribeFileWarning(kind)));
    std::string summary =
        StrCat(details.front(), "; the same applies to ", Counted(paths.size() - 1, "other file"));
    AddKind(std::move(details), std::move(summary), warnings);
  }
  AddLogGaps(gaps.logs, warnings);
  std::vector<std::string> hosts;
  for (const v1::UndeliveredHost& host : gaps.hosts) hosts.push_back(DescribeHost(host));
  if (!hosts.empty())
    AddKind(std::move(hosts),
            StrCat("lines may be missing from ", Counted(gaps.hosts.size(), "host"), " (",
                   PrintableName(gaps.hosts.front().name()),
                   ", ...), because they are silent, refused or cannot deliver"),
            warnings);
  if (gaps.has_more_hosts)
    warnings.push_back(
        {"lines may be missing from further hosts, because more of them are silent "
         "than the leader lists; 'appendfs admin sessions --undelivered' has all"});
  return warnings;
}

void GapReport::BeforeResults(const Gaps& gaps) {
  gaps_.Add(gaps);
  struct stat output {};
  if (fstat(STDOUT_FILENO, &output) == 0 && (S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode)))
    AfterResults();
}

void GapReport::AfterResults() {
  if (!warn_) return;
  for (const auto& [text, details] : SummarizeGaps(std::exchange(gaps_, {}))) {
    if (details.empty())
      warn_(text);
    else if (!lists_all_)
      warn_(StrCat(text, "; --gaps lists them"));
    else
      for (const std::string& detail : details) warn_(detail);
  }
}

}  // namespace appendfs::cli
