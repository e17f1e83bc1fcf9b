#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "client/follow/log_files.h"

namespace appendfs::cli {

struct GapWarning {
  std::string text;
  std::vector<std::string> details = {};  // if `text` sums up several gaps, one message for each
};

// Returns one warning for each gap if there are few. Otherwise one warning sums them up, so that
// the logs of removed jobs do not bury the results of a search.
std::vector<GapWarning> SummarizeGaps(const std::vector<PathGap>& gaps);

// Passes those warnings to `warn`, or with `lists_all` one for each gap, after the results. If the
// standard output is a pipe they come first, because a reader such as head(1) can end the process.
class GapReport {
 public:
  using Warn = std::function<void(const std::string&)>;

  GapReport(bool lists_all, Warn warn) : lists_all_(lists_all), warn_(std::move(warn)) {}
  ~GapReport() { AfterResults(); }
  GapReport(const GapReport&) = delete;

  void Add(PathGap gap) { gaps_.push_back(std::move(gap)); }
  void BeforeResults(const std::vector<PathGap>& gaps = {});
  void AfterResults();

 private:
  const bool lists_all_;
  const Warn warn_;  // may be empty
  std::vector<PathGap> gaps_;
};

}  // namespace appendfs::cli
