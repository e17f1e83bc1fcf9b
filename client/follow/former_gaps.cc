#include "client/follow/former_gaps.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "client/follow/rotation_tracker.h"
#include "client/follow/target_walk.h"
#include "common/log_chain.h"

namespace appendfs {
namespace {

// Collects one gap for each log of the former scopes.
class GapCollector {
 public:
  GapCollector(const TimeRange& times, const std::vector<NameScope>& current,
               const std::function<bool(const std::string&)>& includes)
      : times_(times), includes_(includes) {
    for (const NameScope& scope : current) current_.emplace(scope.directory, scope);
  }

  void AddLost(const FormerScope& scope, const std::vector<v1::LostName>& lost_names) {
    for (const v1::LostName& lost : lost_names)
      if (IsOnlyFormer(scope, lost.name())) Add(scope, lost);
  }

  // Readers look for earlier logs only under the name of the symlink's target.
  void AddReplaced(const FormerScope& symlink, const std::vector<v1::LostName>& lost_names) {
    for (const v1::LostName& lost : lost_names)
      if (SelectsLog(symlink, lost.name())) Add(symlink, lost);
  }

  void AddFiles(const FormerScope& scope) {
    for (const DirectoryEntry& entry : scope.files) {
      const FileStatus& file = *entry.status;
      if (!IsOnlyFormer(scope, entry.name)) continue;
      // Reads do not change the atime, so that of a log's first file is its creation time.
      Add(scope.PathOf(entry.name),
          {.log = LogOf(file),
           .end = file.log_offset + file.size,
           .may_be_longer = file.rotated,  // as after a rotation since the listing
           .after_ns = file.log_offset == 0 ? std::min(file.atime_ns, file.mtime_ns) : 0,
           .until_ns = std::max(file.mtime_ns, file.ctime_ns),
           .cause = LogGap::Cause::kFormerPath});
    }
  }

  std::vector<PathGap> InRange() const {
    std::vector<PathGap> found;
    for (const auto& [log, one] : gaps_)
      if ((one.gap.end > 0 || one.gap.may_be_longer) && OverlapsTimes(one.gap, times_))
        found.push_back(one);
    return found;
  }

 private:
  void Add(const FormerScope& scope, const v1::LostName& lost) {
    Add(scope.PathOf(lost.name()), {.log = InodeId(lost.log_id()),
                                    .end = lost.log_end(),
                                    .may_be_longer = lost.may_be_longer(),
                                    .until_ns = lost.appended_ns()});
  }
  // A log that has had several names is missing up to its greatest length.
  void Add(std::string path, const LogGap& gap) {
    PathGap& known = gaps_[gap.log];
    const uint64_t until_ns = std::max(known.gap.until_ns, gap.until_ns);
    if (std::tie(gap.end, gap.may_be_longer) >= std::tie(known.gap.end, known.gap.may_be_longer))
      known = {std::move(path), gap};
    known.gap.until_ns = until_ns;
  }

  bool IsOnlyFormer(const FormerScope& scope, const std::string& name) const {
    if (!SelectsLog(scope, name)) return false;
    for (auto [at, end] = current_.equal_range(scope.names.directory); at != end; ++at)
      if (at->second.Selects(name)) return false;
    return true;
  }

  bool SelectsLog(const FormerScope& scope, const std::string& name) const {
    // Copies and rotated files are covered by the gap of their log.
    return scope.names.Selects(name) && !IsCompressedName(name) && !HasRotationStamp(name) &&
           includes_(scope.PathOf(name));
  }

  const TimeRange times_;
  std::multimap<InodeId, NameScope> current_;  // by directory
  const std::function<bool(const std::string&)>& includes_;
  std::map<InodeId, PathGap> gaps_;  // by log
};

}  // namespace

absl::StatusOr<std::vector<PathGap>> FindFormerGaps(
    NameCache& names, const std::vector<FollowTarget>& targets,
    const std::vector<NameScope>& current, const TimeRange& times,
    const std::function<bool(const std::string& path)>& includes) {
  std::vector<PathGap> gaps;
  if (!times.is_set()) return gaps;
  LostNameFeed feed(names);
  feed.Resume({.lost_names = {{InodeId(), FirstLostSequence(times)}}});
  APPENDFS_RETURN_IF_ERROR(feed.BeginRound());
  if (!feed.is_supported()) return gaps;
  if (times.since_ns < feed.complete_from_ns() && !targets.empty())
    gaps.push_back({targets.front().path,
                    {.until_ns = feed.complete_from_ns(), .cause = LogGap::Cause::kForgotten}});

  GapCollector collector(times, current, includes);
  for (const FollowTarget& target : targets) {
    APPENDFS_ASSIGN_OR_RETURN(const FormerScopes former, FindFormerScopes(names, feed, target));
    for (const FormerScope& symlink : former.symlinks) {
      APPENDFS_ASSIGN_OR_RETURN(const auto lost, feed.Poll(symlink.names.directory));
      collector.AddReplaced(symlink, lost);
    }
    for (const FormerScope& scope : former.scopes) {
      if (!scope.denied_path.empty()) {
        gaps.push_back({scope.denied_path, {.cause = LogGap::Cause::kDeniedTarget}});
        continue;
      }
      APPENDFS_ASSIGN_OR_RETURN(const auto lost, feed.Poll(scope.names.directory));
      collector.AddLost(scope, lost);
      collector.AddFiles(scope);
    }
  }
  for (PathGap& gap : collector.InRange()) gaps.push_back(std::move(gap));
  return gaps;
}

}  // namespace appendfs
