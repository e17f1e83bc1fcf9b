#pragma once

#include <cstdint>
#include <map>

#include "client/follow/follow_options.h"

namespace appendfs::cli {

// Applies --since to the files that appear while a command follows, which may be imported or
// restored with old lines. Not thread-safe.
class SinceFilter {
 public:
  explicit SinceFilter(uint64_t since_ns) : since_ns_(since_ns) {}

  // Cuts the lines from before the time off `record`, and returns false if none remain. It sends
  // requests only for the first record of a file, and keeps the lines whose time it cannot find.
  bool Trim(FollowedRecord& record);

 private:
  absl::StatusOr<uint64_t> FindBegin(File& file) const;

  const uint64_t since_ns_;
  std::map<InodeId, uint64_t> begins_;  // of the files whose old lines have not all passed yet
};

}  // namespace appendfs::cli
