#include "cli/support/globs.h"

#include <algorithm>
#include <iterator>

#include "cli/support/access.h"
#include "cli/support/entries.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/follow/target_walk.h"

namespace appendfs::cli {

absl::StatusOr<std::vector<PathMatch>> ExpandPatterns(NameCache& names,
                                                      const std::vector<std::string>& paths,
                                                      bool recurses,
                                                      std::vector<NameScope>* scopes) {
  std::vector<PathMatch> expanded;
  for (const std::string& path : paths) {
    absl::StatusOr<std::vector<PathMatch>> matches =
        HasWildcard(path) ? ExpandPattern(names, path, recurses, scopes) : std::vector<PathMatch>();
    if (!matches.ok()) return WithPath(path, matches.status());
    if (matches->empty()) expanded.push_back({path, {}});
    std::ranges::move(*matches, std::back_inserter(expanded));
  }
  return expanded;
}

absl::StatusOr<FileStatus> StatusOfMatch(Client& client, const PathMatch& match) {
  absl::StatusOr<FileStatus> status = StatusOfEntry(client, match.directory, match.entry);
  if (HasReason(status.status(), v1::NO_ENTRY))
    return VanishedFileError(client, match.path, {.inode = match.entry.inode});
  return status;
}

absl::Status CheckUserAccess(const FileStatus& status, NameCache::Use use) {
  if (MayOpen(status, use == NameCache::Use::kRead ? Access::kRead : Access::kSearch, "").ok())
    return absl::OkStatus();
  return MakeError(v1::ACCESS_DENIED, "permission denied");
}

absl::StatusOr<std::vector<std::string>> ExpandGlobs(Client& client,
                                                     const std::vector<std::string>& paths) {
  NameCache names(client, {.check_access = CheckUserAccess});
  APPENDFS_ASSIGN_OR_RETURN(std::vector<PathMatch> matches,
                            ExpandPatterns(names, paths, /*recurses=*/false));
  std::vector<std::string> expanded;
  expanded.reserve(matches.size());
  for (PathMatch& match : matches) expanded.push_back(std::move(match.path));
  return expanded;
}

}  // namespace appendfs::cli
