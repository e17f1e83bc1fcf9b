#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "common/permissions.h"
#include "master/state/summary_reader.h"
#include "proto/search.pb.h"

namespace appendfs {

// What a leader needs to summarize directories for a search.
struct SiftSources {
  SearchSummaries& summaries;
  // Returns the live replica that should sift a sealed or parked chunk, or none.
  std::function<ServerId(ChunkHandle)> choose_replica;
  std::function<std::string(ServerId)> address_of;
};

// Adds the summaries and the lists for chunkservers to one response of PlanSearch
// (docs/design/search.md#the-filter). The constructor's arguments must outlive it.
class SiftPlanner {
 public:
  // `index` is the applied index of `tables`.
  SiftPlanner(const SiftSources& sources, const KeyValueReader& tables, uint64_t index,
              const v1::PlanSearchRequest& request);

  // Sets the summary, and all other fields if the directory is pruned. Errors: those of
  // SummaryReader.
  absl::Status Add(InodeId inode, v1::PlanSearchResponse::Directory& plan);
  bool is_full() const;
  void AddLists(v1::PlanSearchResponse& response);

 private:
  using Files = std::span<const std::shared_ptr<const FileSummary>>;
  struct List {
    v1::SiftedChunks chunks;
    v1::PlanSearchResponse::SiftList list;
  };

  // Returns false if a search may warn of a gap in the log, or take its files for another log's.
  bool AddLog(Files files, v1::PlanSearchResponse::Summary& summary);
  // Returns false unless the lists can exclude the file.
  bool AddChunks(const FileSummary& file, bool is_in_range, bool may_continue);
  absl::Status Prune(const DirectorySummary& directory, v1::PlanSearchResponse::Directory& plan);

  const SiftSources& sources_;
  const KeyValueReader& tables_;
  const v1::PlanSearchRequest& request_;
  const UserCredentials user_;
  const uint64_t since_second_;
  SummaryReader reader_;
  std::optional<v1::ListLostNamesResponse> no_lost_names_;
  // The open chunks have lists of their own, because a server may wait for their lengths.
  std::map<std::pair<ServerId, bool>, List> lists_;
  size_t items_ = 0;  // files and chunks
};

}  // namespace appendfs
