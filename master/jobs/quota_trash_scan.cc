#include "master/jobs/quota_trash_scan.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "master/state/directory_policy.h"
#include "master/state/last_restore.h"
#include "master/state/ops/trash_table.h"
#include "master/state/quotas.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr int kMaxExaminedForQuotas = 5000, kMaxPurgedForQuotas = 100;
// The scan restarts, because the retention of skipped files may have expired.
constexpr Duration kQuotaRescanInterval = std::chrono::minutes(1);

uint64_t BytesToFree(const v1::QuotaRecord& policy) {
  const uint64_t quota = policy.max_bytes();
  const bool has_limit = policy.expiry().above_bytes() != 0 || policy.expiry().each_bytes() != 0;
  if (policy.removed() || quota == 0 || !has_limit) return 0;
  return policy.used_bytes() - std::min(policy.used_bytes(), quota - quota / 20);
}

// Returns true if the file has to be purged, and then subtracts it from `excess`.
absl::StatusOr<bool> TakeFromExcess(const KeyValueReader& tables, InodeId inode,
                                    std::map<uint64_t, uint64_t>& excess) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInodeOrTrashed(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, file.quota()));
  // Only the nearest rule applies, so a subdirectory that is exempt keeps its trash.
  const auto rule =
      std::ranges::find_if(quotas, [](const Quota& one) { return one.record.has_expiry(); });
  const uint64_t bytes = BytesCharged(file);
  if (rule == quotas.end() || !excess.contains(rule->id) || bytes == 0) return false;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_retained, IsRetained(tables, inode));
  if (is_retained) return false;
  for (const Quota& quota : quotas) {
    const auto found = excess.find(quota.id);
    if (found == excess.end()) continue;
    found->second -= std::min(found->second, bytes);
    if (found->second == 0) excess.erase(found);
  }
  return true;
}

}  // namespace

absl::StatusOr<std::map<uint64_t, uint64_t>> QuotaTrashScan::ExcessByQuota(
    const KeyValueReader& tables) {
  APPENDFS_RETURN_IF_ERROR(policies_.Poll(tables, [this](uint64_t id, const auto& policy) {
    nearly_full_.erase(id);
    if (BytesToFree(policy) != 0) nearly_full_.insert(id);
  }));
  std::map<uint64_t, uint64_t> excess;
  if (nearly_full_.empty()) return excess;
  // A subtree that was moved away stays charged to its old quota until it has been counted.
  APPENDFS_ASSIGN_OR_RETURN(const bool is_counting, IsCountingAny(tables));
  if (is_counting) return excess;
  for (const uint64_t id : nearly_full_) {
    APPENDFS_ASSIGN_OR_RETURN(const auto policy, GetRecord<v1::QuotaRecord>(tables, Table::kQuotas,
                                                                            layout::QuotaKey(id)));
    if (policy && BytesToFree(*policy) != 0 &&
        !IsRulePaused(tables, policy->expiry()).value_or(true))
      excess[id] = BytesToFree(*policy);
  }
  return excess;
}

absl::StatusOr<v1::PurgeTrashOp> QuotaTrashScan::NextStep(const KeyValueReader& tables,
                                                          Duration now) {
  APPENDFS_ASSIGN_OR_RETURN(auto current, ExcessByQuota(tables));
  // A quota joins only at the start of a scan, so that its oldest files go first.
  const bool has_new = std::ranges::any_of(
      current, [this](const auto& one) { return !excess_.contains(one.first); });
  if (excess_.empty() || (is_at_end_ && (has_new || now - started_at_ >= kQuotaRescanInterval))) {
    after_.clear();
    started_at_ = now;
  } else {
    std::erase_if(current, [this](const auto& one) { return !excess_.contains(one.first); });
  }
  excess_ = std::move(current);
  v1::PurgeTrashOp step;
  if (excess_.empty()) return step;

  APPENDFS_ASSIGN_OR_RETURN(const uint64_t held_before_ns, HeldBeforeNs(tables));
  absl::StatusOr<bool> is_taken = false;
  int examined = 0;
  is_at_end_ = true;
  APPENDFS_RETURN_IF_ERROR(ScanTrash(tables, std::string(after_), [&](TrashEntry& entry) {
    is_taken = entry.record.deleted_ns() < held_before_ns
                   ? false
                   : TakeFromExcess(tables, entry.inode, excess_);
    if (!is_taken.ok()) return false;
    if (*is_taken) step.add_inodes(entry.inode.value());
    after_ = std::move(entry.key);
    is_at_end_ = ++examined < kMaxExaminedForQuotas && step.inodes_size() < kMaxPurgedForQuotas;
    return is_at_end_ && !excess_.empty();
  }));
  APPENDFS_RETURN_IF_ERROR(is_taken.status());
  return step;
}

}  // namespace appendfs
