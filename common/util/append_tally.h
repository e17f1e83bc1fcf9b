#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"

namespace appendfs {

// Counts appended bytes by file and writer in bounded memory, to find the largest of each.
//
// When it is full, it splits each small row into one for the file and one for the writer, with 0 as
// the other id, and then drops the smallest of those. So it still finds a log that a thousand hosts
// flood together, and a host that floods a thousand logs. The sum of the rows of a file or writer
// is never too high. Not thread-safe.
class AppendTally {
 public:
  struct Row {
    uint64_t file = 0, writer = 0, bytes = 0;
  };
  static constexpr size_t kMaxRows = 1024;

  // Takes amortized constant time.
  void Add(const Row& row);
  // Keeps the `count` largest rows of each of the three kinds.
  void Shrink(size_t count);
  // Returns the rows in no particular order.
  std::vector<Row> Rows() const;

 private:
  absl::flat_hash_map<std::pair<uint64_t, uint64_t>, uint64_t> bytes_;
};

}  // namespace appendfs
