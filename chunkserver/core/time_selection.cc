#include "chunkserver/core/time_selection.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

namespace appendfs {
namespace {

constexpr int kMaxSelectedRanges = 16'384;
constexpr uint64_t kNoEnd = std::numeric_limits<uint64_t>::max();

uint64_t SecondsBefore(uint64_t second, uint64_t seconds) {
  return second - std::min(second, seconds);
}

// One call of SelectByTime.
class ChunkTimeSelector {
 public:
  ChunkTimeSelector(const TimeIndex& index, uint64_t end, const v1::TimeQuery& query)
      : index_(index),
        end_(end),
        query_(query),
        until_ms_(query.until_ms() == 0 ? kNoEnd : query.until_ms()),
        since_second_(query.since_ms() / 1000),
        until_second_(query.until_ms() == 0 ? kNoEnd : (query.until_ms() - 1) / 1000 + 1),
        arrived_begin_(OffsetAt(since_second_)),
        arrived_end_(query.until_ms() == 0 ? end : OffsetAt(until_second_)),
        future_begin_(query.future_second() == 0 ? end : OffsetAt(query.future_second() + 1)),
        cursor_(index) {}

  v1::TimeSelection Run(uint64_t at);

 private:
  // Returns the first offset that may have arrived in `second` or later.
  uint64_t OffsetAt(uint64_t second) const {
    const std::vector<TimeIndex::Span> found = index_.Find(0, second, 1);
    return found.empty() ? end_ : std::min(found.front().begin, end_);
  }
  // Returns a second that no byte from `offset` on has arrived before.
  uint64_t SecondBefore(uint64_t offset) {
    offset = std::min(offset, future_begin_);
    const uint64_t second = offset == 0 ? 0 : cursor_.ArrivalAt(offset - 1).second;
    return second == TimeIndex::kUnknownSecond ? query_.after_second()
                                               : std::max(second, query_.after_second());
  }
  // Returns false if the stamps of the block must be read.
  bool DecideBlock(uint64_t begin, uint64_t end, const TimeSpread& times);
  void DecideStamped(const TimeIndex::Span& span);
  void DecideUnstamped(const TimeIndex::Span& span);
  void Select(uint64_t begin, uint64_t end, const TimeSpread& times);

  const TimeIndex& index_;
  const uint64_t end_;
  const v1::TimeQuery& query_;
  const uint64_t until_ms_, since_second_, until_second_;
  const uint64_t arrived_begin_, arrived_end_;  // the bytes that arrived in the range
  const uint64_t future_begin_;
  TimeCursor cursor_;
  TimeSpread times_;
  v1::TimeSelection selection_;
};

v1::TimeSelection ChunkTimeSelector::Run(uint64_t at) {
  at = std::max(at, OffsetAt(SecondsBefore(since_second_, kMaxStampLeadSeconds)));
  while (at < end_ && selection_.begins_size() < kMaxSelectedRanges) {
    const StampIndex::Block block = index_.stamps().BlockAt(at);
    const uint64_t block_end = std::min(block.end, end_);
    if (DecideBlock(at, block_end, block.times)) at = block_end;
    while (at < block_end) {
      TimeIndex::Span span = cursor_.At(at);
      span.begin = std::exchange(at, std::min(span.end, end_));
      span.end = at;
      span.written_ms > kLostStamp ? DecideStamped(span) : DecideUnstamped(span);
    }
  }
  selection_.set_end(std::min(at, end_));
  selection_.set_end_second(SecondBefore(selection_.end()));
  selection_.set_earliest_ms(times_.earliest);
  selection_.set_latest_ms(times_.latest);
  selection_.set_disorder_ms(times_.disorder);
  return std::move(selection_);
}

bool ChunkTimeSelector::DecideBlock(uint64_t begin, uint64_t end, const TimeSpread& times) {
  if (times.earliest <= kLostStamp) return false;
  if ((times.earliest >= query_.since_ms() && times.latest < until_ms_) ||
      (query_.with_arrivals() && begin >= arrived_begin_)) {
    Select(begin, end, times);
    return true;
  }
  const bool has_arrived_in_range = begin < arrived_end_ && arrived_begin_ < end;
  return times.earliest >= until_ms_ || (times.latest < query_.since_ms() && !has_arrived_in_range);
}

void ChunkTimeSelector::DecideStamped(const TimeIndex::Span& span) {
  const bool has_arrived_in_range = span.second >= since_second_ && span.second < until_second_;
  if ((span.written_ms >= query_.since_ms() && span.written_ms < until_ms_) ||
      (query_.with_arrivals() && has_arrived_in_range))
    Select(span.begin, span.end, TimeSpread::Of(span.written_ms));
  else if (has_arrived_in_range && span.written_ms / 1000 + kLateSeconds < span.second)
    selection_.set_omits_late(true);
}

void ChunkTimeSelector::DecideUnstamped(const TimeIndex::Span& span) {
  const bool is_lost = span.written_ms == kLostStamp;
  const uint64_t first =
      span.exact && span.begin < future_begin_ ? span.second : SecondBefore(span.begin);
  const uint32_t delay = std::max(query_.delay_seconds(), is_lost ? index_.delay_seconds() : 0);
  if (span.second < SecondsBefore(since_second_, is_lost ? kMaxStampLeadSeconds : 0) ||
      SecondsBefore(first, delay) >= until_second_)
    return;
  Select(span.begin, span.end, TimeSpread::Of(std::min(span.second, kNoEnd / 1000) * 1000));
  if (is_lost || !span.exact) selection_.set_lacks_times(true);
  if (first < since_second_ || (until_ms_ != kNoEnd && (is_lost || span.second >= until_second_)))
    selection_.set_inexact_end(span.end);
}

void ChunkTimeSelector::Select(uint64_t begin, uint64_t end, const TimeSpread& times) {
  times_.Add(times);
  if (selection_.ends().empty() || *selection_.ends().rbegin() != begin) {
    selection_.add_begins(begin);
    selection_.add_ends(end);
  }
  *selection_.mutable_ends()->rbegin() = end;
}

}  // namespace

v1::TimeSelection SelectByTime(const TimeIndex& index, uint64_t begin, uint64_t end,
                               const v1::TimeQuery& query) {
  return ChunkTimeSelector(index, end, query).Run(begin);
}

}  // namespace appendfs
