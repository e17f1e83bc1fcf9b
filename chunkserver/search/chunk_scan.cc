#include "chunkserver/search/chunk_scan.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "chunkserver/core/time_selection.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr uint64_t kFirstBytes = 256, kMinFirstLineBytes = 16;
constexpr uint64_t kMaxScannedTextBytes = 1 << 20;

// Returns an index that reaches to the end of the request's range.
absl::StatusOr<TimeIndex> ReadTimesOfRange(ChunkReader& reader, const v1::SearchRequest& range) {
  APPENDFS_ASSIGN_OR_RETURN(ChunkReader::CommittedTimes times,
                            reader.ReadCommittedTimes(ChunkHandle(range.handle()),
                                                      Epoch(range.epoch()), range.known_length()));
  if (times.length < range.length() || times.length - range.length() < range.offset())
    return MakeError(v1::NOT_READY, "the replica is behind");
  return std::move(times.index);
}

bool HasTime(const TimeIndex::Span& span) { return span.exact && span.written_ms != kLostStamp; }

absl::Status LostTimesError() {
  return MakeError(v1::NOT_SUPPORTED, "the replica lacks some of the chunk's times");
}

// Returns the offset in the chunk of each matching line's last byte.
std::vector<uint64_t> LastBytesOfMatches(uint64_t begin, const v1::SearchResponse& found,
                                         std::string_view payload) {
  std::vector<uint64_t> offsets;
  payload.remove_prefix(found.head() + found.tail());
  for (int i = 0; i < found.lines_size() && !payload.empty(); ++i) {
    const size_t newline = payload.find('\n');
    offsets.push_back(begin + found.lines(i) + newline);
    payload.remove_prefix(newline + 1);
  }
  return offsets;
}

}  // namespace

ChunkScan::ChunkScan(ChunkReader& reader, ChunkStore& store, const v1::ScanRequest& request,
                     const v1::ScanRequest::Item& item)
    : reader_(reader), store_(store), request_(request), item_(item), search_(request.search()) {
  search_.set_handle(item.handle());
  search_.set_offset(0);
  search_.set_length(item.length());
  search_.set_epoch(item.epoch());
  search_.set_known_length(item.epoch() != 0 ? item.length() : 0);
}

absl::StatusOr<Buffer> ChunkScan::Run(Search search, v1::ScanResponse::Item& answer) {
  if (item_.length() == 0) return MakeError(v1::INVALID, "the chunk is empty");
  APPENDFS_RETURN_IF_ERROR(ApplyTimeRange(answer));
  const uint64_t bytes = answer.end() - answer.begin();
  Buffer payload;
  if (request_.as_text() && bytes > 0 && item_.max_range() > 0) {
    const uint64_t last = std::min({bytes, item_.max_range(), kMaxScannedTextBytes});
    APPENDFS_ASSIGN_OR_RETURN(payload, Read(answer.end() - last, last));
    answer.mutable_found()->set_searched(payload.size());
    answer.mutable_found()->set_crc32c(Crc32c(payload.view()));
  } else if (bytes > 0 && bytes <= item_.max_range()) {
    search_.set_offset(answer.begin());
    search_.set_length(bytes);
    APPENDFS_ASSIGN_OR_RETURN(FoundLines found, search(search_));
    *answer.mutable_found() = std::move(found.header);
    payload = std::move(found.payload);
  }
  FindEdges(answer, payload.view());
  APPENDFS_RETURN_IF_ERROR(AddEdges(answer));
  if (request_.has_times()) APPENDFS_RETURN_IF_ERROR(AddSpans(answer, payload.view()));
  answer.set_payload_bytes(static_cast<uint32_t>(payload.size()));
  return payload;
}

absl::StatusOr<Buffer> ChunkScan::Read(uint64_t offset, uint64_t length) const {
  v1::ReadRequest read;
  read.set_handle(search_.handle());
  read.set_offset(offset);
  read.set_length(static_cast<uint32_t>(length));
  read.set_known_length(search_.known_length());
  read.set_epoch(search_.epoch());
  absl::StatusOr<ReadResult> result = MakeError(v1::NOT_READY, "not read");
  // The callback runs synchronously, because the request does not set `fresh`.
  reader_.Read(read, [&](absl::StatusOr<ReadResult> done) { result = std::move(done); });
  APPENDFS_RETURN_IF_ERROR(result.status());
  if (result->payload.size() != length) return MakeError(v1::NOT_READY, "the replica is behind");
  return std::move(result->payload);
}

absl::Status ChunkScan::ApplyTimeRange(v1::ScanResponse::Item& answer) {
  answer.set_end(item_.length());
  if (!request_.has_times()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(times_, ReadTimesOfRange(reader_, search_));
  v1::TimeQuery query = request_.times();
  query.set_delay_seconds(item_.delay_seconds());
  const v1::TimeSelection& selection = *answer.mutable_selection() =
      SelectByTime(times_, 0, item_.length(), query);
  if (selection.lacks_times()) return LostTimesError();
  answer.set_begin(selection.begins_size() == 1 ? selection.begins(0) : 0);
  answer.set_end(selection.begins_size() == 1 ? selection.ends(0) : 0);
  return absl::OkStatus();
}

// A read of one byte could decompress a whole frame.
void ChunkScan::FindEdges(const v1::ScanResponse::Item& answer, std::string_view payload) {
  const v1::SearchResponse& found = answer.found();
  const std::string_view head = payload.substr(0, request_.as_text() ? payload.npos : found.head());
  if (BeginOfFound(answer) == 0 && head.find('\n') != head.npos)
    first_line_ = head.substr(0, head.find('\n') + 1);
  if (found.searched() > 0 && BeginOfFound(answer) + found.searched() == item_.length())
    ends_line_ = found.tail() == 0 && (head.ends_with('\n') || found.began_unread());
  if (ends_line_ && (first_line_ || !item_.begins_file())) return;
  const std::unique_ptr<StoredFrames> frames = store_.OpenFrames(ChunkHandle(item_.handle()));
  if (!frames || frames->frames().empty() ||
      frames->frames().back().offset + frames->frames().back().length != item_.length())
    return;
  const std::unique_ptr<WordTable> words =
      WordTable::Open([&frames](uint64_t offset, uint64_t length) {
        return frames->ReadWordTable(offset, length);
      });
  if (!words || words->frames().size() != frames->frames().size()) return;
  ends_line_ = words->frames().back().ends_line;
  if (!first_line_) first_line_ = words->edges().first_line;
}

absl::Status ChunkScan::AddEdges(v1::ScanResponse::Item& answer) const {
  uint64_t previous = 0;
  for (const uint64_t offset : {answer.begin(), answer.end(), item_.length()}) {
    if (std::exchange(previous, offset) == offset) continue;
    bool starts_line = ends_line_.value_or(false);
    if (offset < item_.length() || !ends_line_) {
      APPENDFS_ASSIGN_OR_RETURN(const Buffer before, Read(offset - 1, 1));
      starts_line = before.view() == "\n";
    }
    if (starts_line) answer.add_line_starts(offset);
  }
  if (!item_.begins_file()) return absl::OkStatus();
  // A byte order mark or another short signature only counts together with later bytes.
  if (first_line_ && first_line_->size() >= kMinFirstLineBytes && first_line_->front() >= ' ' &&
      first_line_->front() <= '~') {
    answer.set_first_bytes(first_line_->substr(0, kFirstBytes));
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(const Buffer first, Read(0, std::min(kFirstBytes, item_.length())));
  answer.set_first_bytes(std::string(first.view()));
  return absl::OkStatus();
}

absl::Status ChunkScan::AddSpans(v1::ScanResponse::Item& answer, std::string_view payload) const {
  const v1::SearchResponse& found = answer.found();
  TimeCursor cursor(times_);
  uint64_t end = 0;  // of the last added span
  bool has_times = true;
  const auto add = [&](TimeIndex::Span span) {
    has_times &= HasTime(span);
    answer.add_span_begins(span.begin);
    answer.add_span_lengths(std::min(span.end, item_.length()) - span.begin);
    answer.add_span_seconds(span.second);
    answer.add_span_written_ms(span.written_ms);
    end = span.end;
  };
  const auto add_at = [&](uint64_t offset) {
    if (offset >= end) add(cursor.At(offset));
  };
  const uint64_t begin = BeginOfFound(answer), searched_end = begin + found.searched();
  if (request_.as_text()) {
    for (uint64_t at = begin; at < searched_end; at = end) add_at(at);
  } else if (found.searched() > 0 && search_.places()) {
    if (found.head() > 0) add_at(begin + found.head() - 1);
    for (const uint64_t offset : LastBytesOfMatches(begin, found, payload)) add_at(offset);
    if (found.tail() > 0) add_at(searched_end - 1);
  }
  if (end < item_.length()) add(cursor.At(item_.length() - 1));
  return has_times ? absl::OkStatus() : LostTimesError();
}

void CountBySecond(ChunkReader& reader, const v1::SearchRequest& request, FoundLines& found) {
  v1::SearchResponse& header = found.header;
  if (!request.counts_seconds() || request.only_count() || header.lines().empty()) return;
  const absl::StatusOr<TimeIndex> times = ReadTimesOfRange(reader, request);
  if (!times.ok()) return;
  TimeCursor cursor(*times);
  std::map<uint64_t, uint64_t> counts;
  for (const uint64_t offset : LastBytesOfMatches(request.offset(), header, found.payload.view())) {
    const TimeIndex::Span span = cursor.At(offset);
    if (!HasTime(span)) return;
    ++counts[span.written_ms == kNoStamp ? span.second : span.written_ms / 1000];
  }
  for (const auto& [second, count] : counts) {
    header.add_seconds(second);
    header.add_counts(count);
  }
  header.clear_lines();
  header.clear_numbers();
  found.payload = found.payload.Slice(0, header.head() + header.tail());
  header.set_crc32c(Crc32c(found.payload.view()));
}

}  // namespace appendfs
