#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "client/search/search_load.h"
#include "client/search_queries.h"
#include "common/permissions.h"

namespace appendfs {

// What a search needs of the files of a plan (docs/design/search.md#the-filter).
struct FileFilter {
  UserCredentials user;
  // Has the patterns and times. Unset if the caller wants only gaps, and so none of the files.
  std::optional<v1::ScanRequest> request = std::nullopt;
  std::shared_ptr<SearchLoad> load = nullptr;  // set with `request`
  bool prunes = false;  // the caller does not need the names of a tree's files without a match
};

// Asks the chunkservers about the lists of a master's response, and adds each file to `remaining`
// unless they exclude all of its chunks. A server that fails or is slow excludes none. The only
// error is an interruption.
absl::Status SiftFiles(SearchQueries& cluster, const FileFilter& filter,
                       std::vector<v1::PlanSearchResponse::SiftList> lists,
                       absl::flat_hash_set<InodeId>& remaining);

}  // namespace appendfs
