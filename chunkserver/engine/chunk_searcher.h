#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "common/buffer.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/search.pb.h"

namespace appendfs {

// The same for all requests of one search, such as one run of `appendfs grep`.
using SearchId = StrongId<struct SearchTag>;

struct FoundLines {
  v1::SearchResponse header;
  Buffer payload;
};

struct ScannedChunks {
  v1::ScanResponse header;
  Buffer payload;
};

// Searches replicas for lines. Thread-safe.
class ChunkSearcher {
 public:
  using Answer = absl::AnyInvocable<void(absl::StatusOr<FoundLines>) &&>;
  virtual ~ChunkSearcher() = default;
  // Runs the search and calls `answer` on a background thread that yields the CPU to reads and
  // appends.
  virtual void Search(SearchId search, const v1::SearchRequest& request, Answer answer) = 0;
  // Like Search, for many chunks. An item with the handle 0 fails.
  using ScanAnswer = absl::AnyInvocable<void(absl::StatusOr<ScannedChunks>) &&>;
  virtual void Scan(SearchId, v1::ScanRequest, ScanAnswer answer) {
    std::move(answer)(MakeError(v1::NOT_SUPPORTED, "this server does not scan chunks"));
  }
  // Like Scan, for a request with `sift`. The arguments are as for ChunkSifter.
  virtual void Sift(SearchId, v1::ScanRequest, v1::SiftedChunks, ScanAnswer answer) {
    std::move(answer)(MakeError(v1::NOT_SUPPORTED, "this server does not sift chunks"));
  }
};

}  // namespace appendfs
