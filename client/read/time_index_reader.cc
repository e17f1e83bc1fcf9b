#include "client/read/time_index_reader.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "client/read/time_search.h"
#include "common/interruption.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"

namespace appendfs {
namespace {

constexpr uint64_t kNanosPerSecond = 1'000'000'000;
constexpr uint32_t kSpansPerCall = 4096;  // about a block of stamps

// Converts the spans of a response to file offsets, and cuts them off at `end`.
std::vector<AppendTime> ToAppendTimes(const v1::TimeIndexResponse& response, uint64_t base_offset,
                                      uint64_t end) {
  std::vector<AppendTime> spans;
  const int count =
      std::min({response.lengths_size(), response.seconds_size(), response.exact_size()});
  uint64_t at = base_offset + response.begin();
  for (int i = 0; i < count && at < end; ++i) {
    const uint64_t next = at + std::min(response.lengths(i), end - at);
    spans.push_back(
        ToAppendTime({at, next}, response.seconds(i), response.exact(i),
                     i < response.written_ms_size() ? response.written_ms(i) : kNoStamp));
    at = next;
  }
  return spans;
}

}  // namespace

absl::StatusOr<uint64_t> TimeIndexReader::FindFirstArrival(const TimeRange& times) {
  const uint64_t second = times.first_arrival_ns() / kNanosPerSecond;
  if (second == 0) return 0;
  const auto probe = [&](uint64_t offset) -> absl::StatusOr<TimeProbe> {
    APPENDFS_ASSIGN_OR_RETURN(const ChunkTimes chunk,
                              Read({.offset = offset, .since_second = second}));
    TimeProbe result{.begin = chunk.begin, .end = chunk.end};
    if (!chunk.spans.empty()) result.first = chunk.spans.front();
    return result;
  };
  APPENDFS_ASSIGN_OR_RETURN(const auto found, SearchChunksByTime(size_, probe));
  return found ? found->earliest.bytes() : size_;
}

absl::StatusOr<uint64_t> TimeIndexReader::SelectInChunk(uint64_t offset, v1::TimeQuery& query,
                                                        TimedRanges& found) {
  APPENDFS_ASSIGN_OR_RETURN(const ChunkTimes chunk, Read({.offset = offset,
                                                          .from_offset = true,
                                                          .limit = UINT32_MAX,
                                                          .with_stamps = true,
                                                          .selects = &query}));
  const uint64_t next = std::min(chunk.end, chunk.begin + chunk.selection.end());
  if (next <= offset)
    return MakeError(v1::INPUT_OUTPUT, StrCat("the time index has no entry for offset ", offset));
  found.Add(chunk.selection, chunk.begin, chunk.end);
  if (next == chunk.end) query.set_after_second(chunk.selection.end_second());
  return next;
}

absl::StatusOr<OffsetBounds> TimeIndexReader::OffsetAtTime(uint64_t time_ns) {
  const TimeRange times{.since_ns = time_ns};
  v1::TimeQuery query = times.ToQuery();
  query.set_with_arrivals(false);
  // The bytes that are known to be committed often contain the answer. Searching them first makes
  // the call work while too few replicas are reachable to confirm the file's size.
  size_ = file_.known_size();
  for (bool is_confirmed = false;; is_confirmed = true) {
    TimedRanges found;
    APPENDFS_ASSIGN_OR_RETURN(uint64_t at, FindFirstArrival(times));
    while (at < size_ && (found.ranges.empty() || found.inexact_end == at)) {
      APPENDFS_ASSIGN_OR_RETURN(at, SelectInChunk(at, query, found));
    }
    const uint64_t earliest = found.ranges.empty() ? size_ : found.ranges.front().begin;
    const OffsetBounds bounds{FileOffset(earliest),
                              FileOffset(std::max(earliest, found.inexact_end))};
    if (is_confirmed || bounds.latest.bytes() < size_) return bounds;
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file_.Size(deadline_));
    if (std::exchange(size_, size) == size) return bounds;
  }
}

absl::StatusOr<TimedRanges> TimeIndexReader::SelectByTime(uint64_t size, const FileStatus& status,
                                                          const TimeRange& times, bool with_times) {
  size_ = size;
  v1::TimeQuery query = times.ToQuery();
  query.set_delay_seconds(status.delay_seconds);
  TimedRanges found;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t at, FindFirstArrival(times));
  const auto select_rest = [&] {
    if (found.ranges.empty() || found.ranges.back().end != at) found.ranges.push_back({at});
    at = found.ranges.back().end = size;
  };
  while (at < size) {
    const absl::StatusOr<uint64_t> next = SelectInChunk(at, query, found);
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (!next.ok()) {  // the reader then fails at this chunk, but after the lines before it
      select_rest();
      found.inexact_end = times.is_set() ? size : 0;
      break;
    }
    at = *next;
    if (!times.MayPrecedeEnd(query.after_second() * kNanosPerSecond, status.delay_seconds))
      at = std::max(at, status.delay_covers);
    else if (at < size && query.with_arrivals() && !with_times &&
             query.after_second() >= query.since_ms() / 1000)
      select_rest();
  }
  return found;
}

absl::StatusOr<std::vector<AppendTime>> TimeIndexReader::AppendTimes(uint64_t begin, uint64_t end) {
  size_ = file_.known_size();
  if (begin < end && begin >= size_) {
    APPENDFS_ASSIGN_OR_RETURN(size_, file_.Size(deadline_));
  }
  size_ = std::min(size_, end);
  if (begin >= size_) return std::vector<AppendTime>();
  APPENDFS_ASSIGN_OR_RETURN(
      ChunkTimes chunk,
      Read({.offset = begin, .from_offset = true, .limit = kSpansPerCall, .with_stamps = true}));
  if (chunk.spans.empty() || chunk.spans.front().end.bytes() <= begin)
    return MakeError(v1::INPUT_OUTPUT, StrCat("the time index has no entry for offset ", begin));
  chunk.spans.front().begin = FileOffset(begin);
  return std::move(chunk.spans);
}

absl::StatusOr<TimeIndexReader::ChunkTimes> TimeIndexReader::Read(const Query& query) {
  const Clock& clock = file_.shared().clock;
  Backoff backoff = Backoff::ForReplicas();
  for (bool refresh = false;; refresh = true) {
    const absl::StatusOr<Piece> piece = file_.Locate(query.offset, refresh, deadline_);
    const absl::Status& missing = piece.status();
    if (!piece.ok() && !IsTransient(missing) && !HasReason(missing, v1::STALE_EPOCH))
      return missing;
    absl::StatusOr<ChunkTimes> times = piece.ok() ? ReadFromAnyReplica(query, *piece) : missing;
    if (times.ok()) return times;
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (clock.Monotonic() >= deadline_)
      return MakeError(ReasonOf(times.status()),
                       StrCat("cannot read the time index at offset ", query.offset, ": ",
                              FromAbsl(times.status().message())));
    if (refresh) backoff.Pause(deadline_ - clock.Monotonic());
  }
}

absl::StatusOr<TimeIndexReader::ChunkTimes> TimeIndexReader::ReadFromAnyReplica(
    const Query& query, const Piece& piece) {
  const v1::Chunk& chunk = piece.chunk;
  ChunkTimes times{.begin = chunk.base_offset(), .end = size_};
  if (chunk.state() == v1::SEALED) times.end = std::min(size_, times.begin + chunk.length());
  v1::TimeIndexRequest request;
  request.set_handle(chunk.handle());
  request.set_offset(query.from_offset ? piece.offset : 0);
  request.set_since_second(query.since_second);
  request.set_limit(query.limit);
  request.set_known_length(piece.known_length);
  request.set_epoch(chunk.epoch());
  request.set_grant(chunk.grant());
  if (query.with_stamps) request.set_stamps_end(times.end - times.begin);
  if (query.selects != nullptr) *request.mutable_query() = *query.selects;
  absl::Status error = MakeError(
      v1::UNREACHABLE, StrCat("no intact replica of chunk=", chunk.handle(), " is reachable"));
  std::optional<ChunkTimes> inexact;
  for (const v1::ServerAddress& replica : file_.shared().replicas.order().Order(piece)) {
    const absl::StatusOr<v1::TimeIndexResponse> response = Call(replica, request);
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (!response.ok()) {
      error = response.status();
      continue;
    }
    times.spans = ToAppendTimes(*response, times.begin, times.end);
    times.selection = response->selection();
    // A selection, or "nothing is that recent", counts only from a replica that has all the bytes.
    const bool is_valid =
        !times.spans.empty() || times.begin + response->committed_length() >= times.end;
    // Another replica may have the times that this one has lost.
    const auto lost = std::ranges::find(times.spans, false, &AppendTime::exact);
    if (lost != times.spans.begin()) times.spans.erase(lost, times.spans.end());
    const bool lacks_times =
        times.selection.lacks_times() || (!times.spans.empty() && !times.spans.front().exact);
    if (is_valid && !lacks_times) return times;
    if (is_valid) {
      if (!inexact || (!times.spans.empty() && !inexact->spans.empty() &&
                       times.spans.front().second < inexact->spans.front().second))
        inexact = times;
      continue;
    }
    error = MakeError(v1::NOT_READY,
                      StrCat("chunk=", chunk.handle(), " is incomplete on ", replica.address()));
  }
  if (inexact) return *std::move(inexact);
  return error;
}

absl::StatusOr<v1::TimeIndexResponse> TimeIndexReader::Call(const v1::ServerAddress& replica,
                                                            const v1::TimeIndexRequest& request) {
  Reader::Shared& shared = file_.shared();
  auto pending = std::make_shared<PendingAnswer<v1::TimeIndexResponse>>();
  shared.chunks.ReadTimes(
      replica.address(), request, std::min(deadline_, shared.clock.Monotonic() + replica_timeout_),
      [pending](absl::StatusOr<v1::TimeIndexResponse> reply) { pending->Set(std::move(reply)); });
  absl::StatusOr<v1::TimeIndexResponse> response = pending->Take();
  const bool timed_out = HasReason(response.status(), v1::TIMED_OUT);
  if (timed_out || HasReason(response.status(), v1::UNREACHABLE))
    shared.replicas.order().AvoidUnresponsive(ServerId(replica.server_id()));
  // The first timeout is short to get past a hung server. All servers may be slow, though.
  if (timed_out)
    replica_timeout_ = std::min<Duration>(replica_timeout_ * 2, std::chrono::minutes(1));
  return response;
}

}  // namespace appendfs
