#include "client/spool/spool_diagnosis.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs {
namespace {

// The servers' messages are left out where they contain addresses or sizes that change with every
// retry.
std::string DescribeBlockage(const absl::Status& cause) {
  switch (ReasonOf(cause)) {
    case v1::QUOTA_EXCEEDED: return "a quota is exhausted (see `appendfs quota ls`)";
    case v1::NO_SPACE: return "the cluster has no free space (see `appendfs df`)";
    case v1::ACCESS_DENIED:
    case v1::NOT_BELIEVED:
    case v1::READ_ONLY:
    case v1::WRONG_CLUSTER:
    case v1::VERSION_MISMATCH: return std::string(cause.message());
    default: return "the cluster is unavailable (see `appendfs admin status`)";
  }
}

}  // namespace

std::string DiagnoseSpool(const SpoolContents& contents, std::vector<BlockedSpoolFile> blocked,
                          const absl::Status& verification) {
  std::vector<std::string> problems;
  if (!contents.error.ok()) problems.emplace_back(contents.error.message());
  std::ranges::sort(blocked, {}, &BlockedSpoolFile::inode);
  std::map<std::string, std::vector<const BlockedSpoolFile*>> by_cause;
  for (const BlockedSpoolFile& file : blocked)
    by_cause[DescribeBlockage(file.cause)].push_back(&file);
  for (const auto& [cause, files] : by_cause) {
    const BlockedSpoolFile& first = *files.front();
    std::string names = first.path.empty() ? StrCat("inode ", first.inode) : first.path;
    if (files.size() > 1) names += StrCat(" and ", Counted(files.size() - 1, "other file"));
    problems.push_back(StrCat("not draining for ", names, ": ", cause));
  }
  if (blocked.empty() && !verification.ok() && contents.batches > 0)
    problems.push_back(StrCat("not draining: ", DescribeBlockage(verification)));
  if (contents.refused_bytes > contents.usable_bytes / 2)
    problems.emplace_back("refused/ takes most of the spool (see `appendfs spool drop`)");
  // A refusal stops being a problem when an operator has emptied refused/.
  if (contents.refused_files > 0 && !contents.last_refusal.empty())
    problems.push_back(contents.last_refusal);
  return absl::StrJoin(problems, "; ");
}

}  // namespace appendfs
