#include "master/state/rule_walk.h"

#include <utility>

#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint32_t kWalkedPerStep = 256;

}  // namespace

RuleWalk::RuleWalk(const KeyValueReader& tables, InodeId top, HasOwnRule has_own_rule)
    : tables_(tables), has_own_rule_(std::move(has_own_rule)) {
  if (top) pending_.push_back({top, ""});
}

absl::StatusOr<bool> RuleWalk::Step(VisitFile visit) {
  for (uint32_t examined = 0; examined < kWalkedPerStep && !pending_.empty(); ++examined) {
    const PendingDirectory next = std::move(pending_.back());
    pending_.pop_back();
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables_, next.inode));
    v1::ReadDirectoryRequest request;
    request.set_inode(next.inode.value());
    request.set_after(next.after);
    request.set_limit(kWalkedPerStep);
    APPENDFS_ASSIGN_OR_RETURN(const auto page, ReadDirectoryPage(tables_, request));
    if (!page.end() && !page.entries().empty())
      pending_.push_back({next.inode, page.entries().rbegin()->name()});
    for (const v1::DirectoryEntry& entry : page.entries()) {
      ++examined;
      const InodeId inode(entry.inode());
      if (entry.type() == v1::REGULAR)
        APPENDFS_RETURN_IF_ERROR(visit(directory, entry.name(), inode));
      if (entry.type() != v1::DIRECTORY) continue;
      APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord below, GetDirectory(tables_, inode));
      APPENDFS_ASSIGN_OR_RETURN(const bool is_skipped, has_own_rule_(below));
      if (!is_skipped) pending_.push_back({inode, ""});
    }
  }
  return pending_.empty();
}

}  // namespace appendfs
