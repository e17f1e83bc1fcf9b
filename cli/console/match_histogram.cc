#include "cli/console/match_histogram.h"

#include <algorithm>
#include <utility>

#include "common/util/local_time.h"

namespace appendfs::cli {
namespace {

constexpr size_t kMaxCountedTimes = 100'000;
// The offsets of all time zones are multiples of this, so that no count lies across two bars.
constexpr uint64_t kMaxResolution = 900;

uint64_t BarSeconds(uint64_t seconds, uint64_t resolution) {
  // Two more bars may be needed, because the bars start at round times.
  const uint64_t least = seconds / (MatchHistogram::kMaxBars - 2) + 1;
  for (const uint64_t width :
       {1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10'800, 21'600, 43'200})
    if (width >= least && width % resolution == 0) return width;
  constexpr uint64_t kDay = 86'400;
  return (least + kDay - 1) / kDay * kDay;
}

}  // namespace

void MatchHistogram::Add(uint64_t second, uint64_t count) {
  counts_[second - second % resolution_] += count;
  if (counts_.size() <= kMaxCountedTimes || resolution_ == kMaxResolution) return;
  resolution_ = resolution_ == 1 ? 60 : kMaxResolution;
  for (const auto& [time, matches] : std::exchange(counts_, {}))
    counts_[time - time % resolution_] += matches;
}

std::vector<MatchHistogram::Bar> MatchHistogram::Bars(uint64_t since, uint64_t until) const {
  std::vector<Bar> bars;
  if (counts_.empty()) return bars;
  const uint64_t begin = std::min(since == 0 ? UINT64_MAX : since, counts_.begin()->first);
  // A range without an end has lines that arrived in it, but were written earlier.
  if (counts_.begin()->first + resolution_ <= since) since = begin;
  const uint64_t end = std::max(until, counts_.rbegin()->first + resolution_);
  const uint64_t width = BarSeconds(end - begin, resolution_);
  const auto offset = static_cast<uint64_t>(
      86'400 + LocalTimeParts(absl::FromUnixSeconds(static_cast<int64_t>(begin))).tm_gmtoff);
  const uint64_t first = begin - std::min(begin, (begin + offset) % width);
  for (uint64_t at = first; at < end; at += width)
    bars.push_back({std::max(at, since), until == 0 ? at + width : std::min(at + width, end)});
  for (const auto& [second, count] : counts_) bars[(second - first) / width].count += count;
  return bars;
}

}  // namespace appendfs::cli
