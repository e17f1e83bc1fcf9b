// The operations that set retention, advance the retention clock and seal files.

#include <algorithm>
#include <optional>
#include <string>

#include "common/util/units.h"
#include "master/state/directory_policy.h"
#include "master/state/ops/operation.h"
#include "master/state/paths.h"
#include "master/state/pattern_retention.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxRetentionSeconds = 100ull * 366 * 24 * 3600;

// If `after` shortens retention or delays sealing, returns a description of the rule that it
// weakens. Otherwise returns an empty string. A rule without retention is not protected.
std::string DescribeWeakening(const v1::QuotaRecord& before, const v1::QuotaRecord& after) {
  if (before.keep_seconds() == 0) return "";
  if (after.keep_seconds() < before.keep_seconds())
    return StrCat("retains files for ", DurationToString(before.keep_seconds() * 1000));
  const uint64_t sealed = before.seal_after_seconds();
  if (sealed != 0 && (after.seal_after_seconds() == 0 || after.seal_after_seconds() > sealed))
    return StrCat("seals files after ", DurationToString(sealed * 1000));
  return "";
}

// Returns INVALID if an ancestor of `directory` has retention. A rule that only seals files would
// have no effect there.
absl::Status CheckNotRetained(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord parent,
                            GetDirectory(tables, InodeId(record.attributes().parent())));
  APPENDFS_ASSIGN_OR_RETURN(const Retention above, RetentionFrom(tables, QuotaBelow(parent)));
  if (above.keep_seconds == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, above.retained_by));
  return MakeError(v1::INVALID, StrCat("'", path.empty() ? "/" : path,
                                       "' retains files, so automatic sealing below it requires a "
                                       "retention period on the same directory"));
}

}  // namespace

absl::Status ApplySetRetention(const v1::SetRetentionOp& request, Operation& operation) {
  if (std::max(request.keep_seconds(), request.seal_after_seconds()) > kMaxRetentionSeconds)
    return MakeError(v1::INVALID, "the retention and seal-after periods cannot exceed 100 years");
  APPENDFS_ASSIGN_OR_RETURN(
      const InodeId directory,
      PrepareRuleOwner(operation.tables, InodeId(request.inode()), request.pattern()));
  // A pattern is deleted with its last rule.
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord owner, GetDirectory(operation.tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(operation.tables, directory));
  v1::QuotaRecord before, after;
  APPENDFS_RETURN_IF_ERROR(ChangePolicy(operation.tables, directory, [&](v1::QuotaRecord& rules) {
    before = rules = WithOwnRetention(std::move(rules));
    if (request.has_keep_seconds()) rules.set_keep_seconds(request.keep_seconds());
    if (request.has_seal_after_seconds())
      rules.set_seal_after_seconds(request.seal_after_seconds());
    if (rules.keep_seconds() == 0 && !request.has_seal_after_seconds())
      rules.clear_seal_after_seconds();
    after = rules;
  }));
  if (after.keep_seconds() == 0 && after.seal_after_seconds() != 0)
    APPENDFS_RETURN_IF_ERROR(CheckNotRetained(operation.tables, directory));
  const std::string weakened = DescribeWeakening(before, after);
  if (!weakened.empty() && !request.may_shorten()) {
    return MakeError(v1::NOT_PERMITTED, StrCat("'", path.empty() ? "/" : path, "' ", weakened,
                                               ", and only root on the leading master can weaken "
                                               "that: run the command there with --local"));
  }
  APPENDFS_RETURN_IF_ERROR(IsPattern(owner) ? RetainMatches(operation.tables, owner)
                                            : RetainByPattern(operation.tables, owner));
  if (after.keep_seconds() == 0 && after.seal_after_seconds() == 0) return absl::OkStatus();
  return StartRetentionClock(operation.tables);
}

absl::Status ApplyPassTime(const v1::PassTimeOp& request, Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(operation.tables));
  if (time != 0) PutNumber(operation.tables, layout::kRetainedTimeKey, time + request.passed_ms());
  return absl::OkStatus();
}

absl::Status ApplySealFile(const v1::SealFileOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  const InodeId inode(request.inode());
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file, GetInode(tables, inode));
  if (file.attributes().type() != v1::REGULAR)
    return MakeError(v1::INVALID, StrCat("inode ", inode, " is not a regular file"));
  file.set_sealed(true);
  PutInode(tables, file);
  APPENDFS_RETURN_IF_ERROR(StartRetentionClock(tables));
  if (file.tail_handle() == 0 || file.tail_sealed()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ChunkRecord> tail,
                            FindChunk(tables, ChunkHandle(file.tail_handle())));
  if (!tail)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("the metadata tables are damaged: no chunk ", file.tail_handle()));
  if (tail->chunk().state() == v1::OPEN) {
    // Log a recovery of the open chunk, so that this leader or the next one seals it.
    v1::BeginRecoveryOp recovery;
    recovery.set_handle(tail->chunk().handle());
    recovery.set_epoch(tail->chunk().epoch() + 1);
    return ApplyBeginRecovery(recovery, operation);
  }
  *operation.result.mutable_chunk() = *std::move(tail);
  return absl::OkStatus();
}

}  // namespace appendfs
