#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/search/planned_file.h"
#include "client/search/search_load.h"
#include "client/search_queries.h"

namespace appendfs {

// Searches many files with few requests: one for the chunks of thousands of files, and one for the
// matches in hundreds of chunks (docs/design/search.md). It only works while a caller waits for a
// file, and then also for the files that follow. Thread-safe.
class FilePlanner {
 public:
  struct Input {
    InodeId inode;
    std::optional<uint64_t> max_size = std::nullopt;
  };
  // `request` has no items. `files` are in the order in which they will probably be taken.
  // With ScanRequest.as_text, it fetches the last `text_bytes` of each.
  FilePlanner(SearchQueries& cluster, std::shared_ptr<SearchLoad> load, v1::ScanRequest request,
              const std::vector<Input>& files, uint64_t text_bytes = 1 << 20);

  // Returns null for a file that the caller must open instead: one that is gone, large, cold or
  // failing, one that was taken before, and all while the results in use take too much memory.
  absl::StatusOr<std::shared_ptr<File>> Take(InodeId inode, PlannedFile::Opener open,
                                             bool grows = false);

 private:
  struct Item {
    Input input;
    bool is_planned = false;
    std::shared_ptr<ScannedFile> scanned = {};  // null once the file is taken or given up
    std::vector<v1::Chunk> chunks = {};  // as in `scanned`, without the replicas that have failed
    size_t unscanned = 0;
  };
  using ChunkKey = std::pair<size_t, size_t>;  // indexes of an item and of its chunk

  absl::Status PlanFrom(size_t first) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddPlan(size_t index, v1::FilePlan& plan, FileStatus status)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Queues the chunk for its next replica, or gives up its file.
  void Assign(ChunkKey key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Sends one round of requests, which begins with the chunks of the item `first`.
  absl::Status ScanFrom(size_t first) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddToRequest(ChunkKey key, v1::ScanRequest& request) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void TakeResponse(SearchQueries::Scan& scan, const std::vector<ChunkKey>& keys)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  SearchQueries& cluster_;
  const std::shared_ptr<SearchLoad> load_;
  const v1::ScanRequest request_;
  const uint64_t text_bytes_;
  // The payloads of all ScannedFiles, which may outlive the planner.
  const std::shared_ptr<std::atomic<uint64_t>> held_bytes_ =
      std::make_shared<std::atomic<uint64_t>>(0);

  absl::Mutex mutex_;
  std::vector<Item> items_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<InodeId, size_t> indexes_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::set<ChunkKey>> queues_ ABSL_GUARDED_BY(mutex_);  // by chunkserver
  std::set<std::string> failed_servers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
