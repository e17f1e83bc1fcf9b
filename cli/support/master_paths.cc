#include "cli/support/master_paths.h"

#include <utility>

#include "cli/support/access.h"
#include "cli/support/paths.h"
#include "client/meta/path.h"

namespace appendfs::cli {

absl::StatusOr<std::string> MasterPaths::Find(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(std::string literal, NormalizePath(path));
  if (path == "/") return literal;
  // ".." cannot be resolved lexically: "/missing/.." is an error, not the root.
  if (HasDotDot(path)) literal = path.starts_with('/') ? path : Join("/", path);
  if (client_.ok() && *client_ == nullptr) client_ = context_.Connect();
  if (IsTransient(client_.status())) return client_.status();
  if (!client_.ok()) return literal;
  absl::StatusOr<Resolved> found = FollowWithoutSize(**client_, path);
  if (HasReason(found.status(), v1::NOT_DIRECTORY)) return found.status();
  if (HasReason(found.status(), v1::ACCESS_DENIED)) {
    APPENDFS_ASSIGN_OR_RETURN(const bool sees_all, MaySeeAllNames(context_));
    if (!sees_all) return found.status();
  }
  return found.ok() ? std::move(found->path) : std::move(literal);
}

}  // namespace appendfs::cli
