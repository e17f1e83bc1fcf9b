#pragma once

#include <string>
#include <vector>

#include "cli/files/log_reader.h"
#include "cli/files/verbs.h"
#include "client/follow/follow_options.h"

namespace appendfs::cli {

// Finds where `tail` starts in a log. The counts of -n and -c run across its files.

// Returns how many of a file's last bytes FindTail reads at first.
uint64_t FirstTailBytes(const TailOptions& options);

// Returns where a follower starts in a file. `is_short` is set if the file has fewer last lines
// than requested.
absl::StatusOr<ByteRange> FindTail(const ReadSource& source, const FileStatus& status,
                                   const TailOptions& options, const WarnOfFile& warn,
                                   bool* is_short = nullptr);

// Removes the bytes before the start from `parts`. The last part stays, even if it becomes empty.
// Returns true if they have fewer last lines than requested.
absl::StatusOr<bool> TrimToTail(std::vector<LogPart>& parts, const TailOptions& options);

// Implements FollowOptions::find_log_start.
absl::StatusOr<LogStart> FindFollowStart(Client& client, const std::string& path,
                                         const std::vector<FileStatus>& files,
                                         const TailOptions& options, const WarnOfFile& warn);

}  // namespace appendfs::cli
