#include "client/follow/former_gaps.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "client/follow/former_scopes.h"
#include "client/follow/rotation_tracker.h"
#include "common/log_chain.h"

namespace appendfs {
namespace {

using ScopesByDirectory = std::multimap<InodeId, NameScope>;

// Returns the names to which the targets lead now, also through symlinks.
absl::StatusOr<ScopesByDirectory> FindCurrentScopes(NameCache& names,
                                                    const std::vector<FollowTarget>& targets) {
  std::vector<NameScope> scopes;
  for (const auto& [path, kind] : targets) {
    APPENDFS_ASSIGN_OR_RETURN(const auto matches,
                              ExpandPattern(names, path, /*recurses=*/true, &scopes));
    for (const PathMatch& match : matches) {
      if (match.entry.type == v1::REGULAR) continue;
      if (kind == FollowTarget::Kind::kTree || kind == FollowTarget::Kind::kTrees)
        APPENDFS_RETURN_IF_ERROR(ListTree(names, match.path, &scopes).status());
      const auto found = names.Resolve(match.path, /*follow_last=*/true);
      if (found.ok() && !found->name.empty()) scopes.push_back({found->directory, "", found->name});
    }
  }
  ScopesByDirectory by_directory;
  for (const NameScope& scope : scopes) by_directory.emplace(scope.directory, scope);
  return by_directory;
}

// Collects one gap for each log of the former scopes.
class GapCollector {
 public:
  GapCollector(NameCache& names, const TimeRange& times, ScopesByDirectory current,
               const std::function<bool(const std::string&)>& includes)
      : names_(names), times_(times), current_(std::move(current)), includes_(includes) {}

  void AddLost(const FormerScope& scope, const std::vector<v1::LostName>& lost_names) {
    for (const v1::LostName& lost : lost_names)
      if (IsOnlyFormer(scope, lost.name())) Add(scope, lost);
  }

  // Readers look for earlier logs only under the name of the symlink's target.
  void AddReplaced(const FormerScope& symlink, const std::vector<v1::LostName>& lost_names) {
    for (const v1::LostName& lost : lost_names)
      if (SelectsLog(symlink, lost.name())) Add(symlink, lost);
  }

  absl::Status AddFiles(const FormerScope& scope) {
    for (const DirectoryEntry& entry : scope.files) {
      if (!IsOnlyFormer(scope, entry.name)) continue;
      const absl::StatusOr<FileStatus> file = names_.client().Stat(entry.inode);
      if (HasReason(file.status(), v1::NO_ENTRY)) continue;
      APPENDFS_RETURN_IF_ERROR(file.status());
      if (file->rotated) continue;
      // Reads do not change the atime, so that of a log's first file is its creation time.
      gaps_[LogOf(*file)] = {
          scope.PathOf(entry.name),
          {.log = LogOf(*file),
           .end = file->log_offset + file->size,
           .after_ns = file->log_offset == 0 ? std::min(file->atime_ns, file->mtime_ns) : 0,
           .until_ns = std::max(file->mtime_ns, file->ctime_ns),
           .cause = LogGap::Cause::kFormerPath}};
    }
    return absl::OkStatus();
  }

  std::vector<FormerGap> InRange() const {
    std::vector<FormerGap> found;
    for (const auto& [log, one] : gaps_)
      if ((one.gap.end > 0 || one.gap.may_be_longer) && OverlapsTimes(one.gap, times_))
        found.push_back(one);
    return found;
  }

 private:
  void Add(const FormerScope& scope, const v1::LostName& lost) {
    gaps_[InodeId(lost.log_id())] = {scope.PathOf(lost.name()),
                                     {.log = InodeId(lost.log_id()),
                                      .end = lost.log_end(),
                                      .may_be_longer = lost.may_be_longer(),
                                      .until_ns = lost.appended_ns()}};
  }

  bool IsOnlyFormer(const FormerScope& scope, const std::string& name) const {
    for (auto [at, end] = current_.equal_range(scope.names.directory); at != end; ++at)
      if (at->second.Selects(name)) return false;
    return SelectsLog(scope, name);
  }

  bool SelectsLog(const FormerScope& scope, const std::string& name) const {
    // Copies and rotated files are covered by the gap of their log.
    return scope.names.Selects(name) && !IsCompressedName(name) && !HasRotationStamp(name) &&
           includes_(scope.PathOf(name));
  }

  NameCache& names_;
  const TimeRange times_;
  const ScopesByDirectory current_;
  const std::function<bool(const std::string&)>& includes_;
  std::map<InodeId, FormerGap> gaps_;  // by log
};

}  // namespace

absl::StatusOr<std::vector<FormerGap>> FindFormerGaps(
    NameCache& names, const std::vector<FollowTarget>& targets, const TimeRange& times,
    const std::function<bool(const std::string& path)>& includes) {
  std::vector<FormerGap> gaps;
  if (!times.is_set()) return gaps;
  LostNameFeed feed(names);
  feed.Resume({.lost_names = {{InodeId(), FirstLostSequence(times)}}});
  APPENDFS_RETURN_IF_ERROR(feed.BeginRound());
  if (!feed.is_supported()) return gaps;
  if (times.since_ns < feed.complete_from_ns() && !targets.empty())
    gaps.push_back({targets.front().path,
                    {.until_ns = feed.complete_from_ns(), .cause = LogGap::Cause::kForgotten}});

  std::vector<FormerScope> scopes, symlinks;
  std::set<InodeId> visited;
  for (const FollowTarget& target : targets) {
    APPENDFS_ASSIGN_OR_RETURN(auto found,
                              FindFormerScopes(names, feed, target, visited, &symlinks));
    for (FormerScope& scope : found)
      if (!scope.denied_path.empty())
        gaps.push_back({scope.denied_path, {.cause = LogGap::Cause::kDeniedTarget}});
      else
        scopes.push_back(std::move(scope));
  }

  ScopesByDirectory current;
  if (!scopes.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(current, FindCurrentScopes(names, targets));
  }
  GapCollector collector(names, times, std::move(current), includes);
  std::map<InodeId, std::vector<v1::LostName>> lost;  // the feed returns each name only once
  const auto fetch_lost = [&](InodeId directory) -> absl::Status {
    if (!lost.contains(directory)) {
      APPENDFS_ASSIGN_OR_RETURN(lost[directory], feed.Poll(directory));
    }
    return absl::OkStatus();
  };
  for (const FormerScope& symlink : symlinks) {
    APPENDFS_RETURN_IF_ERROR(fetch_lost(symlink.names.directory));
    collector.AddReplaced(symlink, lost[symlink.names.directory]);
  }
  for (const FormerScope& scope : scopes) {
    APPENDFS_RETURN_IF_ERROR(fetch_lost(scope.names.directory));
    collector.AddLost(scope, lost[scope.names.directory]);
    APPENDFS_RETURN_IF_ERROR(collector.AddFiles(scope));
  }
  for (FormerGap& gap : collector.InRange()) gaps.push_back(std::move(gap));
  return gaps;
}

}  // namespace appendfs
