#pragma once

#include <cstdint>
#include <map>
#include <vector>

namespace appendfs::cli {

// Counts matches by the second of their append. Not thread-safe.
class MatchHistogram {
 public:
  static constexpr uint64_t kMaxBars = 60;

  struct Bar {
    uint64_t begin = 0, end = 0;  // seconds since the Unix epoch
    uint64_t count = 0;
  };

  void Add(uint64_t second, uint64_t count);
  // Returns consecutive bars of a round width, which cover [since, until) and all matches. A bound
  // of 0 stands for the first or last match. Without matches there are no bars.
  std::vector<Bar> Bars(uint64_t since, uint64_t until) const;

 private:
  std::map<uint64_t, uint64_t> counts_;  // by the first second of each `resolution_`
  uint64_t resolution_ = 1;              // grows, so that years of matches need little memory
};

}  // namespace appendfs::cli
