#pragma once

#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "client/appendfs.h"

namespace appendfs::cli {

// Holds the lines of a merge until no earlier one can follow, and returns them in order. Above a
// limit it moves them into sorted temporary files, because one late line in a shared log can hold
// back hours of others. Not thread-safe.
class LineSorter {
 public:
  struct Line {
    // It is stored as it is in memory.
    struct Header {
      AppendTime time;
      size_t input = 0;     // orders the lines of one millisecond
      uint64_t number = 0;  // set by Push; orders those of one input
      size_t file = 0;      // the caller's number for the line's file
      uint64_t offset = 0;
      bool is_context = false;
    } header;
    std::string bytes;
  };

  explicit LineSorter(uint64_t max_bytes = 64 << 20) : max_bytes_(max_bytes) {}

  // Push and Pop fail only for a temporary file. top and Pop need a line.
  absl::Status Push(Line line);
  absl::Status Pop();
  const Line& top() const { return heap_.front().line; }
  bool empty() const { return heap_.empty(); }

 private:
  struct Close {
    void operator()(std::FILE* file) const { std::fclose(file); }
  };
  struct Item {
    Line line;
    std::unique_ptr<std::FILE, Close> rest;  // if set, the following lines of a temporary file
  };
  static bool IsLater(const Item& a, const Item& b);
  absl::Status Spill();

  const uint64_t max_bytes_;
  std::vector<Item> heap_;
  uint64_t bytes_ = 0;  // of the items that are not from a file
  uint64_t pushed_ = 0;
};

}  // namespace appendfs::cli
