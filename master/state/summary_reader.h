#pragma once

#include <cstdint>
#include <memory>

#include "common/status.h"
#include "master/state/search_summaries.h"
#include "master/tables/kv.h"

namespace appendfs {

// Gets the summaries for one PlanSearch request, from the cache or else from the tables. Once it
// has read about as many rows as a page of a listing, it returns NOT_READY, and the next request
// finds those in the cache. The constructor's arguments must outlive it.
class SummaryReader {
 public:
  // `index` is the applied index of `tables`.
  SummaryReader(SearchSummaries& cache, const KeyValueReader& tables, uint64_t index,
                const v1::PlanSearchRequest& request)
      : cache_(cache), tables_(tables), index_(index), request_(request) {}

  absl::StatusOr<std::shared_ptr<const FileSummary>> File(InodeId inode);
  // Returns TOO_LARGE if the request would list more than 65,536 entries.
  absl::StatusOr<std::shared_ptr<const DirectorySummary>> Directory(InodeId inode);

 private:
  absl::Status AddEntries(InodeId inode, bool is_indexed, DirectorySummary& directory);
  absl::Status AddRotatedLogs(InodeId inode, DirectorySummary& directory);

  SearchSummaries& cache_;
  const KeyValueReader& tables_;
  const uint64_t index_;
  const v1::PlanSearchRequest& request_;
  size_t rows_ = 0;
};

}  // namespace appendfs
