#include "master/state/rule_walk.h"

#include <utility>

#include "master/state/log_index.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint32_t kWalkedPerStep = 256;

}  // namespace

RuleWalk::RuleWalk(const KeyValueReader& tables, InodeId top, OnIndexed on_indexed,
                   HasOwnRule has_own_rule)
    : tables_(tables), on_indexed_(std::move(on_indexed)), has_own_rule_(std::move(has_own_rule)) {
  if (top) pending_.push_back({top, ""});
}

absl::StatusOr<bool> RuleWalk::Step(VisitFile visit) {
  for (uint32_t examined = 0; examined < kWalkedPerStep && !pending_.empty(); ++examined) {
    const PendingDirectory next = std::move(pending_.back());
    pending_.pop_back();
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables_, next.inode));
    APPENDFS_ASSIGN_OR_RETURN(const bool is_indexed, HasLogIndex(tables_, directory));
    if (is_indexed && on_indexed_ && next.after.empty())
      APPENDFS_RETURN_IF_ERROR(on_indexed_(directory));
    v1::ReadDirectoryRequest request;
    request.set_skips_rotated(is_indexed);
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
      // Expiry leaves the directories of finished jobs behind, so most may be empty.
      const bool is_empty = below.attributes().sealed_bytes() == 0;
      if (!is_skipped && !is_empty) pending_.push_back({inode, ""});
    }
  }
  return pending_.empty();
}

}  // namespace appendfs
