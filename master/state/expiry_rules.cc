#include "master/state/expiry_rules.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/state/append_time.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {

absl::StatusOr<bool> MayHaveExpiryRules(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> marker,
                            tables.Get(Table::kMeta, layout::kExpiryKey));
  return marker.has_value();
}

absl::StatusOr<uint64_t> EffectiveSizeLimit(const KeyValueReader& tables,
                                            const DirectoryExpiry& rule) {
  const uint64_t above = rule.rule.above_bytes();
  if (above == 0) return above;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasOf(tables, rule.directory));
  if (quotas.empty()) return above;
  const v1::QuotaRecord& nearest = quotas.front().record;
  if (nearest.removed() || InodeId(nearest.directory()) != rule.directory) return above;
  return SizeLimitUnderQuota(above, nearest.max_bytes());
}

absl::Status CheckFitsLoweredLimit(uint64_t bytes, uint64_t limit) {
  if (bytes <= limit) return absl::OkStatus();
  return MakeError(
      v1::NOT_PERMITTED,
      StrCat("this quota would make expiry remove the files above ", BytesToString(limit),
             ", and the directory has ", BytesToString(bytes),
             ": choose a larger quota, or first run 'appendfs expire' with --above ", limit, "B"));
}

absl::Status RecordGrowthTime(const KeyValueReader& tables, uint64_t tail_bytes, uint64_t now_ns,
                              v1::InodeRecord& file) {
  if (tail_bytes == file.tail_bytes()) return absl::OkStatus();
  file.set_grew_ns(std::max(file.grew_ns(), now_ns));
  // If clocks that were ahead have stamped a utimens, no append would count as later, and a log
  // that is in use would keep its old mtime.
  if (v1::Attributes& times = *file.mutable_attributes();
      IsInFuture(times.mtime_set_ns(), now_ns)) {
    times.set_mtime_ns(file.appended_ns());
    times.clear_mtime_set_ns();
    file.clear_appended_ns();
  }
  if (file.quota() == 0) return absl::OkStatus();
  // A rule's clock never runs backwards. Without it, a file that is written while all wall clocks
  // are in the past would be due as soon as they are corrected.
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> policies, QuotasFrom(tables, file.quota()));
  for (const Quota& policy : policies)
    file.set_grew_ns(std::max(file.grew_ns(), policy.record.expiry().time_ns()));
  return absl::OkStatus();
}

bool IsDueByAge(const v1::InodeRecord& file, const v1::ExpiryRule& rule, uint64_t time_ns) {
  // An age that a user or a single clock has given the file must not be enough to delete it.
  const uint64_t arrived_ns =
      BytesCharged(file) == 0 ? file.attributes().ctime_ns()
                              : std::max({LastAppendNs(file), file.grew_ns(), file.restored_ns()});
  return IsAgeExceeded(std::max(LastWrittenNs(file), arrived_ns), rule, time_ns);
}

bool IsAgeExceeded(uint64_t since_ns, const v1::ExpiryRule& rule, uint64_t time_ns) {
  return rule.after_seconds() != 0 && time_ns > since_ns &&
         (time_ns - since_ns) / 1'000'000'000 >= rule.after_seconds();
}

uint64_t LastWrittenNs(const v1::InodeRecord& file) {
  // The master learns of appends late and in any order, so its own time only replaces a
  // chunkserver's time that is implausibly early.
  constexpr uint64_t kMaxDelayNs = 3600ull * 1'000'000'000;
  const uint64_t appended_ns =
      std::max(LastAppendNs(file), file.grew_ns() - std::min(file.grew_ns(), kMaxDelayNs));
  const v1::Attributes& attributes = file.attributes();
  const bool is_copy = attributes.mtime_set_ns() >= appended_ns && !IsSuccessor(attributes);
  return is_copy ? std::min(appended_ns, attributes.mtime_ns()) : appended_ns;
}

absl::StatusOr<std::optional<v1::Chunk>> GrowingTail(const KeyValueReader& tables,
                                                     const v1::InodeRecord& file) {
  APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, EntryOf(tables, file));
  if (!entry.has_tail() || entry.tail().state() == v1::PARKED) return std::nullopt;
  return std::optional(std::move(*entry.mutable_tail()));
}

absl::StatusOr<bool> IsRetainedEntry(const KeyValueReader& tables, const v1::InodeRecord& directory,
                                     std::string_view name, const v1::InodeRecord& file) {
  const InodeId inode(file.attributes().inode());
  absl::Status status = CheckMayRemove(tables, inode, name, QuotaBelow(directory));
  if (status.ok() && file.quota() != QuotaBelow(directory))
    status = CheckMayRemove(tables, inode, name, file.quota());
  if (HasReason(status, v1::NOT_PERMITTED)) return true;
  APPENDFS_RETURN_IF_ERROR(status);
  return false;
}

}  // namespace appendfs
