#pragma once

#include <string>
#include <vector>

#include "client/appendfs.h"
#include "client/follow/path_pattern.h"

namespace appendfs::cli {

// Checks the permissions of this process's user.
absl::Status CheckUserAccess(const FileStatus& status, NameCache::Use use);

// Replaces each pattern in `paths` with the cluster paths that match it (ExpandPattern). The user's
// shell cannot do this, because it sees only local files. A pattern without a match is returned
// unchanged, and so is the rest of a pattern below an unreadable directory; the subcommand then
// reports that path like any other that it cannot open.
absl::StatusOr<std::vector<std::string>> ExpandGlobs(Client& client,
                                                     const std::vector<std::string>& paths);

// Like ExpandGlobs, but also returns the directory entry of each match of a pattern.
absl::StatusOr<std::vector<PathMatch>> ExpandPatterns(NameCache& names,
                                                      const std::vector<std::string>& paths,
                                                      bool recurses,
                                                      std::vector<NameScope>* scopes = nullptr);

// Like StatusOfEntry. If the file is gone, the error names the bytes that it had.
absl::StatusOr<FileStatus> StatusOfMatch(Client& client, const PathMatch& match);

}  // namespace appendfs::cli
