#pragma once

#include <optional>
#include <vector>

#include "client/search_queries.h"

namespace appendfs {

struct CompletedEntry {
  absl::StatusOr<FileStatus> status;
  // The plan that `status` belongs to, if the entry's last chunk was closed or being recovered.
  std::optional<v1::FilePlan> newer_plan = std::nullopt;
};

// Returns each entry with its current length (WithLaterLength), in the same order. The files whose
// last chunks have changed are planned again together, as long as that completes one in each
// second. The others get an error; Client::Stat waits longer.
std::vector<CompletedEntry> CompleteEntries(SearchQueries& cluster,
                                            const std::vector<v1::Entry>& entries);

}  // namespace appendfs
