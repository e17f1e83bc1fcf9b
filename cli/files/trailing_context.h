#pragma once

#include <cstdint>

#include "client/search/file_search.h"

namespace appendfs::cli {

// Implements -A for a caller that gets the lines of one log one at a time.
class TrailingContext {
 public:
  // Returns true if the line is a match or closely follows one, and sets its `is_context`.
  bool Selects(const FileSearch& search, FoundLine& line) {
    line.is_context = !search.Selects(StripNewline(line.bytes));
    if (line.is_context && pending_ == 0) return false;
    pending_ = line.is_context ? pending_ - 1 : search.options().lines_after;
    return true;
  }
  bool is_pending() const { return pending_ > 0; }

 private:
  uint64_t pending_ = 0;
};

}  // namespace appendfs::cli
