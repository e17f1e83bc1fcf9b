#include "cli/support/globs.h"

#include <algorithm>
#include <iterator>

#include "cli/support/access.h"
#include "cli/support/paths.h"

namespace appendfs::cli {
namespace {

absl::StatusOr<std::vector<PathMatch>> ExpandAll(Client& client,
                                                 const std::vector<std::string>& paths,
                                                 bool recurses, bool with_status) {
  NameCache names(client, {.check_access = CheckUserAccess, .with_status = with_status});
  std::vector<PathMatch> expanded;
  for (const std::string& path : paths) {
    absl::StatusOr<std::vector<PathMatch>> matches =
        HasWildcard(path) ? ExpandPattern(names, path, recurses) : std::vector<PathMatch>();
    if (!matches.ok()) return WithPath(path, matches.status());
    if (matches->empty()) expanded.push_back({path, {}});
    std::ranges::move(*matches, std::back_inserter(expanded));
  }
  return expanded;
}

}  // namespace

absl::Status CheckUserAccess(const FileStatus& status, NameCache::Use use) {
  if (MayOpen(status, use == NameCache::Use::kRead ? Access::kRead : Access::kSearch, "").ok())
    return absl::OkStatus();
  return MakeError(v1::ACCESS_DENIED, "permission denied");
}

absl::StatusOr<std::vector<std::string>> ExpandGlobs(Client& client,
                                                     const std::vector<std::string>& paths) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<PathMatch> matches,
                            ExpandAll(client, paths, /*recurses=*/false, /*with_status=*/false));
  std::vector<std::string> expanded;
  expanded.reserve(matches.size());
  for (PathMatch& match : matches) expanded.push_back(std::move(match.path));
  return expanded;
}

absl::StatusOr<std::vector<PathMatch>> ExpandLogPatterns(Client& client,
                                                         const std::vector<std::string>& paths,
                                                         bool with_status) {
  return ExpandAll(client, paths, /*recurses=*/true, with_status);
}

}  // namespace appendfs::cli
