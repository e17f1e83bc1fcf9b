#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "client/appendfs.h"
#include "client/read/time_range.h"
#include "client/search/line_matcher.h"
#include "client/search/search_lines.h"
#include "client/search/search_load.h"
#include "proto/search.pb.h"

namespace appendfs {

// The search result for one part of a file.
struct SearchedPart {
  uint64_t offset = 0;   // file offset at which the part begins
  bool is_text = false;  // `payload` has the raw bytes, which have not been searched
  v1::SearchResponse answer;
  Buffer payload;
};

// Returns the request without a chunk and a range.
v1::SearchRequest MakeSearchRequest(const LineSearch& search, const ServerFilter& filter);

// Searches one chunk on its chunkservers, from start to end, one request at a time. Fails over to
// another replica after an error or timeout. If no replica can search, it reads the raw bytes
// instead. Used by one thread at a time.
class ChunkSearch {
 public:
  // Searches the file offsets in `range`. A chunk without replicas is read instead.
  ChunkSearch(Client& client, File& file, SearchLoad& load, const LineSearch& search,
              const ServerFilter& filter, v1::Chunk chunk, ByteRange range);

  bool done() const { return at_ >= end_; }
  // Returns the next part. Blocks no longer than File::Read does.
  absl::StatusOr<SearchedPart> Next();

 private:
  // Searches the next part at one server. Any error means that another server should be tried.
  absl::Status SearchAt(const std::string& address, SearchedPart& part);

  Client& client_;
  File& file_;
  SearchLoad& load_;
  const v1::Chunk chunk_;
  const uint64_t end_;
  uint64_t at_;  // file offset up to which the chunk has been searched
  v1::SearchRequest request_;
  std::set<std::string> failed_;
};

}  // namespace appendfs
