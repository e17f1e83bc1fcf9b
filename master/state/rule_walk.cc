#include "master/state/rule_walk.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "master/state/directory_policy.h"
#include "master/state/log_index.h"
#include "master/state/reads.h"
#include "master/state/rule_patterns.h"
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
    request.set_inode(IsPattern(directory) ? directory.attributes().parent() : next.inode.value());
    request.set_after(next.after);
    request.set_limit(kWalkedPerStep);
    APPENDFS_ASSIGN_OR_RETURN(const auto page, ReadDirectoryPage(tables_, request));
    if (!page.end() && !page.entries().empty())
      pending_.push_back({next.inode, page.entries().rbegin()->name()});
    std::optional<v1::QuotaRecord> above;  // read once a subdirectory may match its patterns
    for (const v1::DirectoryEntry& entry : page.entries()) {
      ++examined;
      const InodeId inode(entry.inode());
      if (entry.type() == v1::REGULAR && !IsPattern(directory))
        APPENDFS_RETURN_IF_ERROR(visit(directory, entry.name(), inode));
      if (entry.type() != v1::DIRECTORY) continue;
      if (IsPattern(directory)) {
        APPENDFS_RETURN_IF_ERROR(VisitMatchIn(directory, inode));
        continue;
      }
      if (!above && next.inode != kRootInode) {
        APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord parent,
                                  GetDirectory(tables_, InodeId(directory.attributes().parent())));
        APPENDFS_ASSIGN_OR_RETURN(above, OwnPolicyOf(tables_, parent));
      }
      APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord below, GetDirectory(tables_, inode));
      APPENDFS_RETURN_IF_ERROR(
          VisitSubdirectory(below, above ? FindPattern(*above, entry.name()) : InodeId()));
    }
  }
  return pending_.empty();
}

absl::Status RuleWalk::VisitSubdirectory(const v1::InodeRecord& directory, InodeId pattern) {
  v1::QuotaRecord rules;
  if (pattern) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables_, pattern));
    APPENDFS_ASSIGN_OR_RETURN(rules, OwnPolicyOf(tables_, record));
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool is_skipped, has_own_rule_(directory, rules));
  // Expiry leaves the directories of finished jobs behind, so most may be empty.
  const bool is_empty = directory.attributes().sealed_bytes() == 0;
  if (!is_skipped && !is_empty) pending_.push_back({InodeId(directory.attributes().inode()), ""});
  return absl::OkStatus();
}

absl::Status RuleWalk::VisitMatchIn(const v1::InodeRecord& pattern, InodeId host) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, MatchIn(tables_, pattern, host));
  if (!inode) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord match, GetDirectory(tables_, inode));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord parent, GetDirectory(tables_, host));
  // It has come under the rule when the later of the two was moved.
  match.set_arrived_ns(std::max(match.arrived_ns(), parent.arrived_ns()));
  return VisitSubdirectory(match, InodeId());
}

}  // namespace appendfs
