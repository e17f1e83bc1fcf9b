#pragma once

#include <cstdint>

#include "client/appendfs.h"
#include "client/search/chunk_search.h"
#include "client/search/line_joiner.h"

namespace appendfs {

// Feeds the parts of a file to a LineJoiner. For a line that spans parts, it reads the bytes that
// the servers did not return. Not thread-safe.
class PartJoiner {
 public:
  // `size` is the file offset at which the search ends.
  PartJoiner(File& file, uint64_t size, LineJoiner& lines)
      : file_(file), size_(size), lines_(lines) {}

  absl::Status OnPart(const SearchedPart& part);

 private:
  // Reads from `offset` to the end of the line, including the newline.
  absl::StatusOr<std::string> ReadOn(uint64_t offset);

  File& file_;
  const uint64_t size_;
  LineJoiner& lines_;
};

}  // namespace appendfs
