#include "client/search/chunk_search.h"

#include <algorithm>
#include <utility>

#include "common/interruption.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr uint64_t kReadBytes = 1 << 20;
// A search request takes a tenth of a second, but queues behind other clients' searches and all
// other work on the server.
constexpr std::chrono::milliseconds kSearchTimeout{10'000};

}  // namespace

v1::SearchRequest MakeSearchRequest(const LineSearch& search, const ServerFilter& filter) {
  v1::SearchRequest request;
  request.set_pattern(filter.pattern);
  for (const std::string& pattern : filter.also) request.add_also(pattern);
  request.set_invert(search.invert);
  request.set_places(search.positions);
  // A server can count lines only if the client does not discard any.
  request.set_only_count(search.only_count && filter.is_exact);
  request.set_counts_seconds(search.counts_seconds && filter.is_exact);
  request.set_limit(filter.is_exact ? search.limit : 0);
  return request;
}

ChunkSearch::ChunkSearch(Client& client, File& file, SearchLoad& load, const LineSearch& search,
                         const ServerFilter& filter, v1::Chunk chunk, ByteRange range)
    : client_(client),
      file_(file),
      load_(load),
      chunk_(std::move(chunk)),
      end_(range.end),
      at_(range.begin),
      request_(MakeSearchRequest(search, filter)) {
  request_.set_handle(chunk_.handle());
  request_.set_grant(chunk_.grant());
  if (chunk_.state() == v1::SEALED) return;
  request_.set_known_length(end_ - chunk_.base_offset());
  request_.set_epoch(chunk_.epoch());
}

absl::StatusOr<SearchedPart> ChunkSearch::Next() {
  SearchedPart part;
  part.offset = at_;
  while (true) {
    const std::string address = load_.Begin(chunk_, failed_);
    if (address.empty()) break;
    const absl::Status searched = SearchAt(address, part);
    // An interruption does not count as a failure of the server.
    const absl::Status interrupted = InterruptionStatus();
    load_.End(address, !searched.ok() && interrupted.ok());
    if (searched.ok()) return part;
    APPENDFS_RETURN_IF_ERROR(interrupted);
    failed_.insert(address);
  }
  APPENDFS_ASSIGN_OR_RETURN(part.payload,
                            file_.Read(FileOffset(at_), std::min(kReadBytes, end_ - at_)));
  if (part.payload.empty())
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("ended at byte ", at_, ", but ", end_, " bytes were expected"));
  part.answer.Clear();
  part.is_text = true;
  at_ += part.payload.size();
  return part;
}

absl::Status ChunkSearch::SearchAt(const std::string& address, SearchedPart& part) {
  request_.set_offset(at_ - chunk_.base_offset());
  request_.set_length(end_ - at_);
  APPENDFS_RETURN_IF_ERROR(
      client_.SearchChunk(address, request_, kSearchTimeout, part.answer, part.payload));
  const v1::SearchResponse& answer = part.answer;
  if (Crc32c(part.payload.view()) != answer.crc32c())
    return MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat("lines from chunkserver ", address, " do not match their checksum"));
  if (answer.searched() == 0 || answer.searched() > end_ - at_ ||
      uint64_t{answer.head()} + answer.tail() > part.payload.size())
    return MakeError(v1::NOT_READY,
                     StrCat("chunkserver ", address, " made no progress in the search"));
  at_ += answer.searched();
  return absl::OkStatus();
}

}  // namespace appendfs
