#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "chunkserver/core/stamp_index.h"

namespace appendfs {

// Maps the bytes of one chunk to the second of their arrival and to their stamps
// (docs/design/time-index.md). The arrivals are adjacent spans whose seconds never decrease. The
// index depends only on what the primary has sent, so every replica builds the same one. Not
// thread-safe.
class TimeIndex {
 public:
  struct Span {
    uint64_t begin = 0, end = 0;  // offsets within the chunk
    uint64_t second = 0;          // seconds since the Unix epoch
    // False for bytes that were stored without an index. They were appended in `second` or earlier,
    // and all later bytes in `second` or later.
    bool exact = true;
    uint64_t written_ms = kNoStamp;  // set only by a TimeCursor
    friend bool operator==(const Span&, const Span&) = default;
  };
  // The second of an inexact span for which not even an upper bound is known. Only the last span
  // can have it, because the time of the next bytes is such a bound.
  static constexpr uint64_t kUnknownSecond = std::numeric_limits<uint64_t>::max();

  static uint64_t SecondOf(uint64_t time_ns) { return time_ns / 1'000'000'000; }
  // Returns the last nanosecond of `second`.
  static uint64_t EndOf(uint64_t second) { return second * 1'000'000'000 + 999'999'999; }

  // Covers the bytes up to `end` with a span. Does nothing if the index already reaches that far.
  void Extend(uint64_t end, uint64_t second, bool exact, uint64_t written_ms = kNoStamp);
  // Like Extend, for a batch that starts at `begin` and has these encoded stamps, or none.
  void AddBatch(uint64_t begin, uint64_t end, uint64_t second, std::string_view stamps);
  // Adds the index of a chunk that continues this one.
  void Append(const TimeIndex& other);
  // Covers the bytes up to `end` (at least length()) with an inexact span. `mtime_ns` is the time
  // of their last append, or 0 if that is unknown.
  void ExtendInexact(uint64_t end, uint64_t mtime_ns);
  void TruncateTo(uint64_t length);

  // Returns up to `limit` spans, starting with the first that ends after `offset` and is not older
  // than `since_second`.
  std::vector<Span> Find(uint64_t offset, uint64_t since_second, size_t limit) const;
  std::vector<Span> spans() const { return Find(0, 0, std::numeric_limits<size_t>::max()); }

  uint64_t length() const { return last_.end; }
  size_t span_count() const { return count_; }
  StampIndex& stamps() { return stamps_; }
  const StampIndex& stamps() const { return stamps_; }
  uint32_t delay_seconds() const { return delay_seconds_; }  // a truncation does not lower it

  // These are for the stamps, as in StampIndex. SetStamps ignores any that do not fit the arrivals.
  v1::StoredStamps EncodeStamps() const;
  void SetStamps(const v1::StoredStamps& stored);
  // These are for the arrivals, whose format is in chunkserver/store/layout.h. Decode returns
  // nullopt for malformed input.
  std::string Encode() const;
  static std::optional<TimeIndex> Decode(std::string_view bytes);
  // Returns true if the encoded index has more than `count` spans, without decoding the rest.
  static bool HasMoreSpans(std::string_view bytes, size_t count);

 private:
  // All spans but the last are kept encoded, because that takes 2 to 5 bytes each instead of 32.
  std::string encoded_;
  uint64_t encoded_second_ = 0;  // second of the last span in `encoded_`
  Span last_;                    // empty if the index is
  size_t count_ = 0;
  StampIndex stamps_;
  uint32_t delay_seconds_ = 0;
};

// Looks up both times of single bytes. It is fastest for increasing offsets, and may read blocks of
// stamps from disk. The index must outlive it.
class TimeCursor {
 public:
  explicit TimeCursor(const TimeIndex& index) : index_(index) {}

  // Returns the bytes around `offset` that have the same arrival and stamp. `offset` must be below
  // the length of the index.
  TimeIndex::Span At(uint64_t offset);
  // Like At, but leaves out the stamps.
  const TimeIndex::Span& ArrivalAt(uint64_t offset);

 private:
  const TimeIndex& index_;
  std::vector<TimeIndex::Span> arrivals_;
  std::vector<StampIndex::Stamp> stamps_;
};

}  // namespace appendfs
