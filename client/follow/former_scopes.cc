#include "client/follow/former_scopes.h"

#include <algorithm>
#include <map>
#include <span>
#include <tuple>
#include <utility>

#include "absl/strings/str_split.h"
#include "client/follow/rotation_tracker.h"
#include "client/meta/file_status.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Walks a path or pattern as ExpandPattern does, but through the lost directories and symlinks as
// well as the current ones.
class FormerScopeWalk {
 public:
  FormerScopeWalk(NameCache& names, LostNameFeed& feed, std::set<InodeId>& visited,
                  std::vector<FormerScope>* symlinks)
      : names_(names), feed_(feed), visited_(visited), symlinks_(symlinks) {}

  absl::StatusOr<std::vector<FormerScope>> Run(const FollowTarget& target);

 private:
  // One component of the path.
  struct Step {
    std::string name;
    bool is_glob = false;  // an empty one matches every name
    bool is_deep = false;  // stands for any number of directories
    bool follows_symlinks = true;
    bool is_shown = true;  // false in the target of a symlink
  };
  using Steps = std::span<const Step>;
  struct Place {
    std::vector<InodeId> directories;  // from the root on
    std::string path;                  // the shown components, each followed by a slash
    int symlinks = 0;
    bool is_former = false, has_departed = false;
  };

  static std::vector<Step> Split(std::string_view path, bool is_pattern, bool is_shown);
  // Treats what the user may not or can no longer reach as empty.
  static absl::Status SkipUnreachable(const absl::Status& status) {
    const bool is_unreachable = HasReason(status, v1::NO_ENTRY) ||
                                HasReason(status, v1::ACCESS_DENIED) ||
                                HasReason(status, v1::NAME_TOO_LONG);
    return is_unreachable ? absl::OkStatus() : status;
  }

  void AddDenied(const Place& place) {
    found_.push_back({.denied_path = place.path.substr(0, place.path.size() - 1)});
  }
  absl::Status Visit(Place place, Steps steps);
  absl::Status VisitEntries(const Place& place, Steps steps);
  // Fetches the status of a file, or the target of a symlink.
  absl::Status ReadEntry(InodeId directory, const Step& step, DirectoryEntry& entry,
                         std::string& target);
  absl::Status VisitLost(Place place, Steps steps, const v1::LostName& lost);
  // Returns true if a lost directory may have names that the user may not see.
  absl::StatusOr<bool> IsHidden(const v1::LostName& lost, FileStatus directory);
  // Continues below a directory, or at a symlink's `target`.
  absl::Status Descend(Place place, Steps steps, const DirectoryEntry& entry,
                       const std::string& target);
  // Returns the entries that `scope` selects. Regular files are left out unless `with_files`.
  absl::StatusOr<std::vector<DirectoryEntry>> Select(NameScope& scope, const Step& step,
                                                     bool with_files);

  NameCache& names_;
  LostNameFeed& feed_;
  std::set<InodeId>& visited_;
  std::vector<FormerScope>* const symlinks_;  // may be null
  // Without it, the lost symlinks of a loop would multiply at each level.
  std::set<std::tuple<uint64_t, std::string, size_t>> passed_;
  std::vector<FormerScope> found_;
};

std::vector<FormerScopeWalk::Step> FormerScopeWalk::Split(std::string_view path, bool is_pattern,
                                                          bool is_shown) {
  std::vector<Step> steps;
  for (const auto part : absl::StrSplit(ToAbsl(path), '/')) {
    const bool is_deep = is_pattern && part == "**";
    steps.push_back({.name = std::string(part),
                     .is_glob = is_pattern && HasWildcard(FromAbsl(part)),
                     .is_deep = is_deep,
                     .follows_symlinks = !is_deep,
                     .is_shown = is_shown});
  }
  if (steps.back().is_deep)
    steps.push_back({.name = "*", .is_glob = true, .follows_symlinks = false});
  return steps;
}

absl::StatusOr<std::vector<FormerScope>> FormerScopeWalk::Run(const FollowTarget& target) {
  using Kind = FollowTarget::Kind;
  const Place root{.directories = {names_.client().root()}};
  std::vector<Step> steps = Split(
      target.path, target.kind == Kind::kPattern || target.kind == Kind::kTrees, /*is_shown=*/true);
  APPENDFS_RETURN_IF_ERROR(Visit(root, steps));
  if (target.kind == Kind::kTree || target.kind == Kind::kTrees) {
    if (target.path.ends_with('/')) steps.pop_back();
    steps.push_back({.is_glob = true, .is_deep = true, .follows_symlinks = false});
    steps.push_back({.is_glob = true, .follows_symlinks = false});
    APPENDFS_RETURN_IF_ERROR(Visit(root, steps));
  }
  return std::move(found_);
}

absl::Status FormerScopeWalk::Visit(Place place, Steps steps) {
  for (; !steps.empty(); steps = steps.subspan(1)) {
    const Step& step = steps.front();
    if (step.is_deep) APPENDFS_RETURN_IF_ERROR(Visit(place, steps.subspan(1)));
    if (step.is_glob || (!step.name.empty() && step.name != "." && step.name != ".."))
      return SkipUnreachable(VisitEntries(place, steps));
    if (step.name == ".." && place.directories.size() > 1) place.directories.pop_back();
    if (step.is_shown) place.path += step.name + "/";
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<DirectoryEntry>> FormerScopeWalk::Select(NameScope& scope,
                                                                    const Step& step,
                                                                    bool with_files) {
  std::vector<DirectoryEntry> selected;
  const auto add = [&](const DirectoryEntry& entry) {
    if ((with_files || entry.type != v1::REGULAR) && scope.Selects(entry.name))
      selected.push_back(entry);
  };
  if (step.follows_symlinks) {
    APPENDFS_ASSIGN_OR_RETURN(const auto literal, names_.Lookup(scope.directory, scope.name));
    scope.is_glob &= !literal;
    if (literal) add(*literal);
  }
  if (!scope.is_glob) return selected;
  APPENDFS_ASSIGN_OR_RETURN(const auto* const entries,
                            names_.List(scope.directory, /*skips_rotated=*/true));
  for (const DirectoryEntry& entry : *entries) add(entry);
  return selected;
}

absl::Status FormerScopeWalk::ReadEntry(InodeId directory, const Step& step, DirectoryEntry& entry,
                                        std::string& target) {
  if (entry.type == v1::REGULAR) {
    APPENDFS_ASSIGN_OR_RETURN(entry.status, names_.client().Stat(entry.inode));
  } else if (entry.type == v1::SYMLINK && step.follows_symlinks) {
    APPENDFS_ASSIGN_OR_RETURN(target, names_.ReadLink(directory, entry.inode));
  }
  return absl::OkStatus();
}

absl::Status FormerScopeWalk::VisitEntries(const Place& place, Steps steps) {
  const Step& step = steps.front();
  const InodeId directory = place.directories.back();
  NameScope scope{directory, place.path, step.name, step.is_glob};
  const bool is_result = place.is_former && steps.size() == 1;
  // No later round looks at a former directory, so nothing may be outdated here.
  if (place.is_former) names_.Drop(directory);
  absl::StatusOr<std::vector<DirectoryEntry>> entries = Select(scope, step, is_result);
  // The lost names of a removed directory remain.
  if (HasReason(entries.status(), v1::NO_ENTRY)) entries.emplace();
  if (HasReason(entries.status(), v1::ACCESS_DENIED) && place.is_former && !place.has_departed)
    AddDenied(place);
  APPENDFS_RETURN_IF_ERROR(entries.status());
  FormerScope former{.names = scope, .has_departed = place.has_departed};
  std::map<InodeId, std::string> targets;
  // The lost names are read after the entries, so that one which leaves meanwhile is among them.
  bool needs_lost_names = place.is_former;
  for (DirectoryEntry& entry : *entries) {
    const absl::Status read = ReadEntry(directory, step, entry, targets[entry.inode]);
    needs_lost_names |= HasReason(read, v1::NO_ENTRY);
    APPENDFS_RETURN_IF_ERROR(SkipUnreachable(read));
    if (read.ok() && entry.type == v1::REGULAR && !IsCompressedName(entry.name))
      former.files.push_back(entry);
  }
  if (needs_lost_names) names_.Drop(directory);

  visited_.insert(directory);
  APPENDFS_ASSIGN_OR_RETURN(const auto components, feed_.LostComponents(directory));
  for (const v1::LostName& lost : components)
    if (scope.Selects(lost.name()))
      APPENDFS_RETURN_IF_ERROR(SkipUnreachable(VisitLost(place, steps, lost)));

  if (!step.is_shown) former.symlink_path = place.path.substr(0, place.path.size() - 1);
  for (const DirectoryEntry& entry : *entries) {
    if (symlinks_ != nullptr && entry.type == v1::SYMLINK && steps.size() == 1 && !place.is_former)
      symlinks_->push_back({{directory, place.path, entry.name}, former.symlink_path});
    APPENDFS_RETURN_IF_ERROR(Descend(place, steps, entry, targets[entry.inode]));
  }
  if (is_result) found_.push_back(std::move(former));
  return absl::OkStatus();
}

absl::Status FormerScopeWalk::VisitLost(Place place, Steps steps, const v1::LostName& lost) {
  v1::Entry entry;
  *entry.mutable_attributes() = lost.attributes();
  const FileStatus status = StatusAtMaster(entry);
  if (!passed_.emplace(lost.sequence(), place.path, steps.size()).second) return absl::OkStatus();
  place.is_former = true;
  if (status.type == v1::DIRECTORY) {
    // The names in a removed directory are as private as they were.
    APPENDFS_RETURN_IF_ERROR(names_.Check(status, NameCache::Use::kSearch));
    if (steps.front().is_deep || (steps.size() > 1 && steps[1].is_glob))
      APPENDFS_RETURN_IF_ERROR(names_.Check(status, NameCache::Use::kRead));
    APPENDFS_ASSIGN_OR_RETURN(const bool is_hidden, IsHidden(lost, status));
    if (is_hidden) {
      if (steps.front().is_shown) place.path += lost.name() + "/";
      if (steps.size() > 1) AddDenied(place);
      return absl::OkStatus();
    }
    place.has_departed = true;
  }
  return Descend(std::move(place), steps, {lost.name(), status.inode, status.type},
                 lost.symlink_target());
}

absl::StatusOr<bool> FormerScopeWalk::IsHidden(const v1::LostName& lost, FileStatus directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool may_read, feed_.MayRead(directory.inode));
  // A directory is empty when it is removed. Its atime is its creation time.
  if (lost.kind() == v1::LostName::REMOVED)
    return !may_read && directory.ctime_ns != directory.atime_ns &&
           directory.ctime_ns >= feed_.previous_round_ns();
  if (!may_read) return true;
  const absl::Status exists = names_.VersionOf(directory.inode).status();
  if (HasReason(exists, v1::NO_ENTRY)) {
    // It may have become private between its move and its removal.
    directory.mode &= 0700;
    return !names_.Check(directory, NameCache::Use::kSearch).ok();
  }
  APPENDFS_RETURN_IF_ERROR(exists);
  APPENDFS_ASSIGN_OR_RETURN(const bool may_reach, names_.MayReach(directory.inode));
  return !may_reach;
}

absl::Status FormerScopeWalk::Descend(Place place, Steps steps, const DirectoryEntry& entry,
                                      const std::string& target) {
  const Step& step = steps.front();
  if (step.is_shown) place.path += entry.name + "/";
  if (entry.type == v1::DIRECTORY) {
    // Two directories may have been inside each other, one after the other.
    if (std::ranges::count(place.directories, entry.inode) != 0) return absl::OkStatus();
    place.directories.push_back(entry.inode);
    return Visit(std::move(place), steps.subspan(step.is_deep ? 0 : 1));
  }
  if (target.empty() || !step.follows_symlinks || ++place.symlinks > kMaxSymlinks)
    return absl::OkStatus();
  if (target.starts_with('/')) place.directories.resize(1);
  std::vector<Step> rest = Split(target, /*is_pattern=*/false, /*is_shown=*/false);
  rest.insert(rest.end(), steps.begin() + 1, steps.end());
  return Visit(std::move(place), rest);
}

}  // namespace

absl::StatusOr<std::vector<FormerScope>> FindFormerScopes(NameCache& names, LostNameFeed& feed,
                                                          const FollowTarget& target,
                                                          std::set<InodeId>& visited,
                                                          std::vector<FormerScope>* symlinks) {
  return FormerScopeWalk(names, feed, visited, symlinks).Run(target);
}

}  // namespace appendfs
