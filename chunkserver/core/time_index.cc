#include "chunkserver/core/time_index.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <utility>

#include "absl/functional/function_ref.h"

namespace appendfs {
namespace {

// The last second whose nanoseconds all fit in 64 bits.
constexpr uint64_t kMaxSecond = std::numeric_limits<uint64_t>::max() / 1'000'000'000 - 1;

void EncodeSpan(const TimeIndex::Span& span, uint64_t previous_second, std::string& out) {
  using Stream = google::protobuf::io::CodedOutputStream;
  uint8_t bytes[20];
  uint8_t* end = Stream::WriteVarint64ToArray(span.end - span.begin, bytes);
  end =
      Stream::WriteVarint64ToArray((span.second - previous_second) * 2 + (span.exact ? 0 : 1), end);
  out.append(bytes, end);
}

// Passes each span to `visit` until that returns false. Returns false if `bytes` is malformed.
bool DecodeSpans(std::string_view bytes, absl::FunctionRef<bool(const TimeIndex::Span&)> visit) {
  if (bytes.size() > std::numeric_limits<int>::max()) return false;
  const auto size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  TimeIndex::Span span;
  while (in.CurrentPosition() < size) {
    uint64_t length = 0, step = 0;
    if (!in.ReadVarint64(&length) || !in.ReadVarint64(&step)) return false;
    if (span.end + length <= span.end || step / 2 > kMaxSecond - span.second) return false;
    span = {span.end, span.end + length, span.second + step / 2, step % 2 == 0};
    if (!visit(span)) break;
  }
  return true;
}

}  // namespace

void TimeIndex::Extend(uint64_t end, uint64_t second, bool exact, uint64_t written_ms) {
  if (end <= last_.end) return;
  if (written_ms != kNoStamp) {
    stamps_.Add(last_.end, end, written_ms);
    const uint64_t delay =
        written_ms == kLostStamp ? kUnknownDelay : second - std::min(second, written_ms / 1000);
    delay_seconds_ = std::clamp<uint64_t>(delay, delay_seconds_, kUnknownDelay);
  }
  if (second == kUnknownSecond)
    exact = false;
  else
    second = std::clamp(second, encoded_second_, kMaxSecond);
  if (last_.second == kUnknownSecond) last_.second = second;
  second = std::max(second, last_.second);
  // Bytes without an index that follow an exact span of the same second are bounded on both sides,
  // so they join it.
  if (count_ > 0 && second == last_.second && (last_.exact || !exact)) {
    last_.end = end;
    return;
  }
  if (count_ > 0) {
    EncodeSpan(last_, encoded_second_, encoded_);
    encoded_second_ = last_.second;
  }
  last_ = {last_.end, end, second, exact};
  ++count_;
}

void TimeIndex::AddBatch(uint64_t begin, uint64_t end, uint64_t second, std::string_view stamps) {
  Extend(begin, second, /*exact=*/true);
  ForEachStamp(stamps, [&](uint64_t bytes, uint64_t ms) {
    Extend(std::min(length() + bytes, end), second, /*exact=*/true, ms);
  });
  Extend(end, second, /*exact=*/true);
}

void TimeIndex::Append(const TimeIndex& other) {
  const uint64_t offset = length();
  for (const Span& span : other.spans()) Extend(offset + span.end, span.second, span.exact);
  stamps_.Append(other.stamps_, offset);
  delay_seconds_ = std::max(delay_seconds_, other.delay_seconds_);
}

void TimeIndex::ExtendInexact(uint64_t end, uint64_t mtime_ns) {
  if (last_.second == kUnknownSecond) TruncateTo(last_.begin);  // `mtime_ns` may now bound it
  Extend(end, mtime_ns == 0 ? kUnknownSecond : SecondOf(mtime_ns), /*exact=*/false);
}

void TimeIndex::TruncateTo(uint64_t length) {
  if (length >= last_.end) return;
  TimeIndex kept;
  for (const Span& span : spans()) kept.Extend(std::min(span.end, length), span.second, span.exact);
  kept.stamps_ = std::move(stamps_);
  kept.stamps_.TruncateTo(length);
  kept.delay_seconds_ = delay_seconds_;
  *this = std::move(kept);
}

std::vector<TimeIndex::Span> TimeIndex::Find(uint64_t offset, uint64_t since_second,
                                             size_t limit) const {
  std::vector<Span> found;
  const auto visit = [&](const Span& span) {
    if (found.size() < limit && span.end > offset && span.second >= since_second)
      found.push_back(span);
    return found.size() < limit;
  };
  if (offset < last_.begin && since_second <= encoded_second_) DecodeSpans(encoded_, visit);
  visit(last_);
  return found;
}

v1::StoredStamps TimeIndex::EncodeStamps() const {
  v1::StoredStamps stored = stamps_.Encode();
  stored.set_delay_seconds(delay_seconds_);
  return stored;
}

void TimeIndex::SetStamps(const v1::StoredStamps& stored) {
  std::optional<StampIndex> stamps = StampIndex::Decode(stored);
  if (stamps && stamps->length() <= length()) stamps_ = *std::move(stamps);
  delay_seconds_ = stored.delay_seconds();
}

std::string TimeIndex::Encode() const {
  std::string bytes = encoded_;
  // A span of unknown age is left out, like all other bytes that the index does not describe.
  if (count_ > 0 && last_.second != kUnknownSecond) EncodeSpan(last_, encoded_second_, bytes);
  return bytes;
}

std::optional<TimeIndex> TimeIndex::Decode(std::string_view bytes) {
  TimeIndex index;
  const bool is_valid = DecodeSpans(bytes, [&index](const Span& span) {
    index.Extend(span.end, span.second, span.exact);
    return true;
  });
  if (!is_valid) return std::nullopt;
  return index;
}

bool TimeIndex::HasMoreSpans(std::string_view bytes, size_t count) {
  size_t seen = 0;
  DecodeSpans(bytes, [&](const Span&) { return ++seen <= count; });
  return seen > count;
}

const TimeIndex::Span& TimeCursor::ArrivalAt(uint64_t offset) {
  constexpr size_t kSpansPerPage = 8192;
  if (arrivals_.empty() || offset < arrivals_.front().begin || offset >= arrivals_.back().end)
    arrivals_ = index_.Find(offset, 0, kSpansPerPage);
  return *std::ranges::upper_bound(arrivals_, offset, {}, &TimeIndex::Span::end);
}

TimeIndex::Span TimeCursor::At(uint64_t offset) {
  if (stamps_.empty() || offset < stamps_.front().begin || offset >= stamps_.back().end)
    stamps_ = index_.stamps().StampsAt(offset);
  const auto& stamp = *std::ranges::upper_bound(stamps_, offset, {}, &StampIndex::Stamp::end);
  const TimeIndex::Span& arrival = ArrivalAt(offset);
  return {std::max(arrival.begin, stamp.begin), std::min(arrival.end, stamp.end), arrival.second,
          arrival.exact, stamp.ms};
}

}  // namespace appendfs
