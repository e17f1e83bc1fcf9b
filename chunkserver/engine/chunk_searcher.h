#pragma once

#include <cstdint>
#include <string>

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

// Searches replicas for lines. Thread-safe.
class ChunkSearcher {
 public:
  using Answer = absl::AnyInvocable<void(absl::StatusOr<FoundLines>) &&>;
  virtual ~ChunkSearcher() = default;
  // Runs the search and calls `answer` on a background thread that yields the CPU to reads and
  // appends.
  virtual void Search(SearchId search, const v1::SearchRequest& request, Answer answer) = 0;
};

}  // namespace appendfs
