#include "cli/files/follow_setup.h"

#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/paths.h"
#include "client/search/file_search.h"
#include "client/search/follow_start.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

std::string_view DescribeFollowEvent(FollowEvent event) {
  switch (event) {
    case FollowEvent::kStarted:
    case FollowEvent::kSkipped: break;
    case FollowEvent::kMissing: return "no such file; waiting for it to appear";
    case FollowEvent::kAppeared: return "has appeared; following it";
    case FollowEvent::kReplaced: return "has been replaced; following the new file";
    case FollowEvent::kRenamed:
      return "was renamed, removed or replaced, and -f keeps following the old file; use -F to "
             "follow the name across rotations";
    case FollowEvent::kUnreadable: return kUnreadableMessage;
    case FollowEvent::kRewound: return kRewoundMessage;
    case FollowEvent::kOutdated: return kOutdatedMessage;
    case FollowEvent::kNewTarget:
      return "the cursor was saved without this path; the logs that it does not know are read from "
             "their beginning";
  }
  return "";
}

}  // namespace

std::string DescribeOutage(const absl::Status& cause) {
  if (cause.ok()) return "the cluster is back; continuing with the lines that were delayed";
  return StrCat("lost the cluster, so new lines are delayed; retrying: ",
                FromAbsl(cause.message()));
}

FollowOptions FollowLinesOptions(const Warn& warn, WarnOfFile warn_of_file) {
  if (!warn_of_file)
    warn_of_file = [warn](const std::string& path, FileWarning kind) {
      GapReport(/*lists_all=*/true, warn).OfFiles()(path, kind);
    };
  FollowOptions options{.max_record_bytes = kMaxSearchLineBytes, .check_access = CheckUserAccess};
  options.accepts = [warn_of_file](const std::string& path, File& file,
                                   uint64_t size) -> absl::StatusOr<bool> {
    APPENDFS_ASSIGN_OR_RETURN(const FileFormat format, FindFormat(file, size));
    if (format == FileFormat::kEncoded) warn_of_file(path, FileWarning::kNotFollowed);
    if (format == FileFormat::kBinary) warn_of_file(path, FileWarning::kBinary);
    return format != FileFormat::kEncoded;
  };
  options.on_event = [warn](const std::string& path, FollowEvent event) {
    if (const std::string_view text = DescribeFollowEvent(event); warn && !text.empty())
      warn(StrCat(PrintableName(path), ": ", text));
  };
  if (!warn) return options;
  options.on_gap = [warn](const std::string& path, const LogGap& gap) {
    warn(StrCat(PrintableName(path), ": ", DescribeGap(gap)));
  };
  options.on_outage = [warn](const absl::Status& cause) { warn(DescribeOutage(cause)); };
  return options;
}

absl::StatusOr<std::vector<LogFollower::Target>> ToFollowTargets(
    const std::vector<std::string>& paths, bool recursive) {
  using Kind = LogFollower::Target::Kind;
  std::vector<LogFollower::Target> targets;
  for (const std::string& path : paths) {
    APPENDFS_RETURN_IF_ERROR(NormalizePath(path).status());
    if (!HasWildcard(path)) {
      targets.push_back({path, recursive ? Kind::kTree : Kind::kPath});
      continue;
    }
    targets.push_back({path, recursive ? Kind::kTrees : Kind::kPattern});
  }
  return targets;
}

absl::StatusOr<PlannedFollower> PlannedFollower::Create(Client& client,
                                                        std::vector<FollowTarget> targets,
                                                        FollowOptions options,
                                                        uint64_t text_bytes) {
  APPENDFS_ASSIGN_OR_RETURN(auto start, FollowStart::Create(client, targets, options, text_bytes));
  options.start = start.get();
  APPENDFS_ASSIGN_OR_RETURN(auto follower,
                            LogFollower::Create(client, std::move(targets), std::move(options)));
  if (start) start->End();
  return PlannedFollower{std::move(start), std::move(follower)};
}

}  // namespace appendfs::cli
