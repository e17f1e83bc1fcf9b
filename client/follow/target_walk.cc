#include "client/follow/target_walk.h"

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <tuple>
#include <utility>

#include "absl/strings/str_split.h"
#include "client/follow/rotation_tracker.h"
#include "client/meta/file_status.h"
#include "client/meta/path.h"

namespace appendfs {
namespace {

// One component of a path.
struct Step {
  std::string name;
  bool is_glob = false;  // an empty one matches every name
  bool is_deep = false;  // stands for any number of directories, and at the end for their files
  bool is_shown = true;  // false in the target of a symlink
};
using Steps = std::span<const Step>;

// Returns the components of `path`, which have at most the properties of `kind`.
std::vector<Step> SplitIntoSteps(std::string_view path, const Step& kind) {
  std::vector<Step> steps;
  for (const auto part : absl::StrSplit(ToAbsl(path), '/'))
    steps.push_back({std::string(part), kind.is_glob && HasWildcard(FromAbsl(part)),
                     kind.is_deep && part == "**", kind.is_shown});
  return steps;
}

// Walks a path or pattern. With a feed, it also passes through the directories and symlinks that
// have lost their names.
class TargetWalk {
 public:
  struct Place {
    std::vector<InodeId> directories;  // from the root on
    std::string path;                  // the shown components, each followed by a slash
    int symlinks = 0;
    bool is_inside_step = false;  // the first step is deep, and has led here
    bool is_former = false, has_departed = false;

    std::string ShownPath() const { return path.substr(0, path.size() - 1); }
  };

  TargetWalk(NameCache& names, LostNameFeed* feed) : names_(names), feed_(feed) {}

  absl::Status Run(Steps steps) { return Visit({.directories = {names_.client().root()}}, steps); }
  absl::Status Visit(Place place, Steps steps);
  // Turns the errors that only concern `path` into success.
  absl::Status Skip(const std::string& path, const absl::Status& status);

  // The results without a feed.
  std::vector<PathMatch> matches;
  std::vector<NameScope> scopes;
  // The results with a feed.
  FormerScopes former;
  std::set<InodeId> removed;  // the directories that still had their names when those were read

 private:
  absl::Status VisitEntries(const Place& place, Steps steps);
  // Adds the lost names to the walk, and then continues with `entries`.
  absl::Status VisitHistory(const Place& place, Steps steps, const NameScope& scope,
                            std::vector<DirectoryEntry> entries);
  absl::Status VisitLost(Place place, Steps steps, const v1::LostName& lost);
  // Returns true if a lost directory may have names that the user may not see.
  absl::StatusOr<bool> IsHidden(const v1::LostName& lost, FileStatus directory);
  // Continues below a directory, or at a symlink's `target`.
  absl::Status Descend(Place place, Steps steps, const DirectoryEntry& entry,
                       const std::string& target);
  // Returns the entries that `scope` selects. Regular files are left out unless `with_files`.
  absl::StatusOr<std::vector<DirectoryEntry>> Select(NameScope& scope, const Place& place,
                                                     bool with_files);

  NameCache& names_;
  LostNameFeed* const feed_;  // may be null
  // Without it, the lost symlinks of a loop would multiply at each level.
  std::set<std::tuple<uint64_t, std::string, size_t>> passed_;
};

absl::Status TargetWalk::Skip(const std::string& path, const absl::Status& status) {
  if (HasReason(status, v1::ACCESS_DENIED))
    matches.push_back({path, {}});
  else if (!HasReason(status, v1::NO_ENTRY) && !HasReason(status, v1::NOT_DIRECTORY) &&
           !HasReason(status, v1::SYMLINK_LOOP) && !HasReason(status, v1::NAME_TOO_LONG))
    return status;
  return absl::OkStatus();
}

absl::Status TargetWalk::Visit(Place place, Steps steps) {
  for (; !steps.empty(); steps = steps.subspan(1)) {
    const Step& step = steps.front();
    if (step.is_glob || (!step.name.empty() && step.name != "." && step.name != "..")) {
      std::string path = place.path;
      for (const Step& rest : place.is_inside_step&& steps.size() == 1 ? Steps() : steps)
        if (rest.is_shown) path += rest.name + (&rest == &steps.back() ? "" : "/");
      return Skip(path, VisitEntries(place, steps));
    }
    if (step.name == ".." && place.directories.size() > 1) place.directories.pop_back();
    if (step.is_shown) place.path += step.name + "/";
  }
  matches.push_back({place.ShownPath(), {"", place.directories.back(), v1::DIRECTORY}});
  return absl::OkStatus();
}

absl::StatusOr<std::vector<DirectoryEntry>> TargetWalk::Select(NameScope& scope, const Place& place,
                                                               bool with_files) {
  std::vector<DirectoryEntry> selected;
  const auto add = [&](const DirectoryEntry& entry) {
    if ((with_files || entry.type != v1::REGULAR) && scope.Selects(entry.name))
      selected.push_back(entry);
  };
  if (!place.is_inside_step && !scope.name.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const auto literal, names_.Lookup(scope.directory, scope.name));
    scope.is_glob &= !literal;
    if (literal) add(*literal);
  }
  if (!scope.is_glob) return selected;
  // The rotated files of a former log are found by its id.
  const bool skips_rotated = !with_files || feed_ != nullptr || !MayMatchStamp(scope.name);
  APPENDFS_ASSIGN_OR_RETURN(const auto* const entries, names_.List(scope.directory, skips_rotated));
  for (const DirectoryEntry& entry : *entries) add(entry);
  return selected;
}

absl::Status TargetWalk::VisitEntries(const Place& place, Steps steps) {
  const InodeId directory = place.directories.back();
  NameScope scope{directory, place.path, steps.front().name, steps.front().is_glob};
  const bool is_last = steps.size() == 1;
  // No later round looks at a former directory, so nothing may be outdated here.
  if (place.is_former) names_.Drop(directory);
  auto entries = Select(scope, place, is_last && (feed_ == nullptr || place.is_former));
  if (feed_ != nullptr && HasReason(entries.status(), v1::NO_ENTRY)) {
    entries.emplace();  // its lost names remain
    if (!place.is_former && place.directories.size() > 1) {
      removed.insert(directory);
      names_.Drop(place.directories.end()[-2]);
    }
  }
  if (HasReason(entries.status(), v1::ACCESS_DENIED) && place.is_former && !place.has_departed)
    former.scopes.push_back({.denied_path = place.ShownPath()});
  APPENDFS_RETURN_IF_ERROR(entries.status());

  std::vector<Step> own(steps.begin(), steps.end());
  const bool is_deep = own.front().is_deep &= scope.is_glob;  // unless an entry has that name
  if (is_deep && !is_last) {
    Place here = place;
    here.is_inside_step = false;
    APPENDFS_RETURN_IF_ERROR(Visit(std::move(here), steps.subspan(1)));
  }
  if (feed_ != nullptr) return VisitHistory(place, own, scope, *std::move(entries));
  if (is_last) scopes.push_back(scope);
  for (const DirectoryEntry& entry : *entries) {
    if (is_last && (!is_deep || entry.type == v1::REGULAR)) {
      matches.push_back({place.path + entry.name, entry, directory});
      continue;
    }
    const auto target = entry.type == v1::SYMLINK && !is_deep
                            ? names_.ReadCurrentLink(directory, entry)
                            : std::string();
    APPENDFS_RETURN_IF_ERROR(target.ok() ? Descend(place, own, entry, *target)
                                         : Skip(place.path + entry.name, target.status()));
  }
  return absl::OkStatus();
}

absl::Status TargetWalk::VisitHistory(const Place& place, Steps steps, const NameScope& scope,
                                      std::vector<DirectoryEntry> entries) {
  const InodeId directory = scope.directory;
  FormerScope found{.names = scope, .has_departed = place.has_departed};
  if (!steps.front().is_shown) found.symlink_path = place.ShownPath();
  std::map<InodeId, std::string> targets;
  const auto read_entry = [&](DirectoryEntry& entry) -> absl::Status {
    if (entry.type == v1::SYMLINK && !steps.front().is_deep) {
      APPENDFS_ASSIGN_OR_RETURN(targets[entry.inode], names_.ReadLink(directory, entry.inode));
    } else if (entry.type == v1::REGULAR && !IsCompressedName(entry.name)) {
      APPENDFS_ASSIGN_OR_RETURN(entry.status, names_.client().Stat(entry.inode));
      found.files.push_back(entry);
    }
    return absl::OkStatus();
  };
  // The lost names are read after the entries, so that one which leaves meanwhile is among them.
  bool needs_lost_names = place.is_former;
  for (DirectoryEntry& entry : entries) {
    const absl::Status read = read_entry(entry);
    needs_lost_names |= HasReason(read, v1::NO_ENTRY);
    APPENDFS_RETURN_IF_ERROR(Skip(place.path, read));
  }
  if (needs_lost_names) names_.Drop(directory);

  former.visited.insert(directory);
  APPENDFS_ASSIGN_OR_RETURN(const auto components, feed_->LostComponents(directory));
  for (const v1::LostName& lost : components)
    if (scope.Selects(lost.name()))
      APPENDFS_RETURN_IF_ERROR(Skip(place.path, VisitLost(place, steps, lost)));
  for (const DirectoryEntry& entry : entries) {
    if (entry.type == v1::SYMLINK && steps.size() == 1 && !place.is_former)
      former.symlinks.push_back({{directory, place.path, entry.name}, found.symlink_path});
    APPENDFS_RETURN_IF_ERROR(Descend(place, steps, entry, targets[entry.inode]));
  }
  if (place.is_former && steps.size() == 1) former.scopes.push_back(std::move(found));
  return absl::OkStatus();
}

absl::Status TargetWalk::VisitLost(Place place, Steps steps, const v1::LostName& lost) {
  v1::Entry entry;
  *entry.mutable_attributes() = lost.attributes();
  const FileStatus status = StatusAtMaster(entry);
  if (!passed_.emplace(lost.sequence(), place.path, steps.size()).second) return absl::OkStatus();
  place.is_former = true;
  if (status.type == v1::DIRECTORY) {
    // The names in a removed directory are as private as they were.
    APPENDFS_RETURN_IF_ERROR(names_.Check(status, NameCache::Use::kSearch));
    const Steps below = steps.subspan(steps.front().is_deep ? 0 : 1);
    if (!below.empty() && below.front().is_glob)
      APPENDFS_RETURN_IF_ERROR(names_.Check(status, NameCache::Use::kRead));
    APPENDFS_ASSIGN_OR_RETURN(const bool is_hidden, IsHidden(lost, status));
    if (is_hidden) {
      if (steps.front().is_shown) place.path += lost.name() + "/";
      if (!below.empty()) former.scopes.push_back({.denied_path = place.ShownPath()});
      return absl::OkStatus();
    }
    place.has_departed = true;
  }
  return Descend(std::move(place), steps, {lost.name(), status.inode, status.type},
                 lost.symlink_target());
}

absl::StatusOr<bool> TargetWalk::IsHidden(const v1::LostName& lost, FileStatus directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool may_read, feed_->MayRead(directory.inode));
  // A directory is empty when it is removed. Its atime is its creation time.
  if (lost.kind() == v1::LostName::REMOVED)
    return !may_read && directory.ctime_ns != directory.atime_ns &&
           directory.ctime_ns >= feed_->previous_round_ns();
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

absl::Status TargetWalk::Descend(Place place, Steps steps, const DirectoryEntry& entry,
                                 const std::string& target) {
  const Step& step = steps.front();
  if (step.is_shown) place.path += entry.name + "/";
  place.is_inside_step = step.is_deep;
  if (entry.type == v1::DIRECTORY) {
    // Two directories may have been inside each other, one after the other.
    if (std::ranges::count(place.directories, entry.inode) != 0) return absl::OkStatus();
    place.directories.push_back(entry.inode);
    return Visit(std::move(place), steps.subspan(step.is_deep ? 0 : 1));
  }
  if (target.empty() || step.is_deep || ++place.symlinks > kMaxSymlinks) return absl::OkStatus();
  if (target.starts_with('/')) place.directories.resize(1);
  std::vector<Step> rest = SplitIntoSteps(target, {.is_shown = false});
  rest.insert(rest.end(), steps.begin() + 1, steps.end());
  return Visit(std::move(place), rest);
}

std::vector<Step> StepsOf(const FollowTarget& target) {
  const bool is_pattern =
      target.kind == FollowTarget::Kind::kPattern || target.kind == FollowTarget::Kind::kTrees;
  return SplitIntoSteps(target.path, {.is_glob = is_pattern, .is_deep = is_pattern});
}

bool HasTrees(const FollowTarget& target) {
  return target.kind == FollowTarget::Kind::kTree || target.kind == FollowTarget::Kind::kTrees;
}

Step TreeStep() { return {.is_glob = true, .is_deep = true}; }

}  // namespace

absl::StatusOr<std::vector<PathMatch>> ExpandPattern(NameCache& names, const std::string& pattern,
                                                     bool recurses,
                                                     std::vector<NameScope>* scopes) {
  TargetWalk walk(names, nullptr);
  APPENDFS_RETURN_IF_ERROR(
      walk.Run(SplitIntoSteps(pattern, {.is_glob = true, .is_deep = recurses})));
  if (scopes != nullptr) scopes->insert(scopes->end(), walk.scopes.begin(), walk.scopes.end());
  return std::move(walk.matches);
}

absl::StatusOr<std::vector<PathMatch>> ExpandTarget(NameCache& names, const FollowTarget& target,
                                                    std::vector<NameScope>& scopes) {
  TargetWalk walk(names, nullptr);
  APPENDFS_RETURN_IF_ERROR(walk.Run(StepsOf(target)));
  if (HasTrees(target))
    for (const PathMatch& match : std::exchange(walk.matches, {})) {
      const absl::StatusOr<NameCache::Found> top = names.Resolve(match.path, /*follow_last=*/true);
      APPENDFS_RETURN_IF_ERROR(walk.Skip(match.path, top.status()));
      if (top.ok() && top->entry && top->entry->type == v1::DIRECTORY)
        APPENDFS_RETURN_IF_ERROR(
            walk.Visit({{top->entry->inode}, match.path + (match.path.ends_with('/') ? "" : "/")},
                       std::array{TreeStep()}));
      else if (top.ok() && top->entry)
        walk.matches.push_back(match);
    }
  scopes.insert(scopes.end(), walk.scopes.begin(), walk.scopes.end());
  return std::move(walk.matches);
}

absl::StatusOr<FormerScopes> FindFormerScopes(NameCache& names, LostNameFeed& feed,
                                              const FollowTarget& target) {
  const std::vector<Step> steps = StepsOf(target);
  std::vector<Step> below(steps.begin(), steps.end() - (target.path.ends_with('/') ? 1 : 0));
  below.push_back(TreeStep());
  // The next walk finds a directory that was removed meanwhile among the lost names of its parent.
  for (std::set<InodeId> removed;;) {
    TargetWalk walk(names, &feed);
    APPENDFS_RETURN_IF_ERROR(walk.Run(steps));
    if (HasTrees(target)) APPENDFS_RETURN_IF_ERROR(walk.Run(below));
    if (std::ranges::includes(removed, walk.removed)) return std::move(walk.former);
    removed.merge(walk.removed);
  }
}

}  // namespace appendfs
