#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "chunkserver/core/time_index.h"
#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "chunkserver/search/word_table.h"
#include "chunkserver/store/chunk_store.h"

namespace appendfs {

// Answers one item of a ScanRequest: everything for which a client would otherwise send several
// requests about the chunk. Used once. The constructor's arguments must outlive it.
class ChunkScan {
 public:
  using Search = absl::FunctionRef<absl::StatusOr<FoundLines>(const v1::SearchRequest&)>;
  ChunkScan(ChunkReader& reader, ChunkStore& store, const v1::ScanRequest& request,
            const v1::ScanRequest::Item& item);

  // Returns the item's part of the payload.
  absl::StatusOr<Buffer> Run(Search search, v1::ScanResponse::Item& answer);

 private:
  absl::StatusOr<Buffer> Read(uint64_t offset, uint64_t length) const;
  absl::Status ApplyTimeRange(v1::ScanResponse::Item& answer);
  uint64_t BeginOfFound(const v1::ScanResponse::Item& answer) const {
    return request_.as_text() ? answer.end() - answer.found().searched() : answer.begin();
  }
  // Sets `first_line_` and `ends_line_` from the search, or else from the word table.
  void FindEdges(const v1::ScanResponse::Item& answer, std::string_view payload);
  absl::Status AddEdges(v1::ScanResponse::Item& answer) const;
  absl::Status AddSpans(v1::ScanResponse::Item& answer, std::string_view payload) const;

  ChunkReader& reader_;
  ChunkStore& store_;
  const v1::ScanRequest& request_;
  const v1::ScanRequest::Item& item_;
  v1::SearchRequest search_;
  TimeIndex times_;  // covers the item's length, if times are wanted
  std::optional<std::string> first_line_;
  std::optional<bool> ends_line_;
};

// Replaces the lines that `request` has found by their number in each second, if it asks for that
// and the replica knows their times.
void CountBySecond(ChunkReader& reader, const v1::SearchRequest& request, FoundLines& found);

}  // namespace appendfs
