#pragma once

#include <string>
#include <vector>

#include "cli/files/log_reader.h"
#include "cli/files/verbs.h"
#include "client/follow/follow_options.h"

namespace appendfs::cli {

// Finds where `tail` starts in a log. The counts of -n and -c run across its files.

// Returns where a follower starts in the first `size` bytes of a file. `path` is used in warnings.
absl::StatusOr<ByteRange> FindTail(File& file, uint64_t size, const std::string& path,
                                   const TailOptions& options);

// Removes the bytes before the start from `parts`. The last part stays, even if it becomes empty.
absl::Status TrimToTail(std::vector<LogPart>& parts, const TailOptions& options);

// Implements FollowOptions::find_log_start.
absl::StatusOr<LogStart> FindFollowStart(Client& client, const std::string& path,
                                         const std::vector<FileStatus>& files,
                                         const TailOptions& options);

}  // namespace appendfs::cli
