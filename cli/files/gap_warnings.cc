#include "cli/files/gap_warnings.h"

#include <sys/stat.h>
#include <unistd.h>

#include <set>
#include <utility>

#include "cli/support/format.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {

std::vector<GapWarning> SummarizeGaps(const std::vector<PathGap>& gaps) {
  constexpr size_t kMaxListedGaps = 3;
  std::vector<GapWarning> warnings;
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
  if (details.size() > kMaxListedGaps) {
    warnings.push_back(
        {StrCat("lines may be missing from ", Counted(paths.size(), "log"), " (",
                PrintableName(example), paths.size() > 1 ? ", ..." : "",
                "), because files were removed, compressed or moved away, or may not be read"),
         std::move(details)});
    return warnings;
  }
  for (std::string& text : details) warnings.push_back({std::move(text)});
  return warnings;
}

void GapReport::BeforeResults(const std::vector<PathGap>& gaps) {
  gaps_.insert(gaps_.end(), gaps.begin(), gaps.end());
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
