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
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the latest of `now_ns` and the clocks of the expiry rules over `quota`. A rule's clock
// never runs backwards. Without it, a file that is stamped while all wall clocks are in the past
// would be due as soon as they are corrected.
absl::StatusOr<uint64_t> LatestExpiryTime(const KeyValueReader& tables, uint64_t quota,
                                          uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> policies, QuotasFrom(tables, quota));
  for (const Quota& policy : policies) {
    now_ns = std::max(now_ns, policy.record.expiry().time_ns());
    for (const v1::RulePattern& pattern : policy.record.patterns())
      now_ns = std::max(now_ns, pattern.expiry_time_ns());
  }
  return now_ns;
}

}  // namespace

absl::StatusOr<bool> MayHaveExpiryRules(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> marker,
                            tables.Get(Table::kMeta, layout::kExpiryKey));
  return marker.has_value();
}

absl::StatusOr<std::optional<AppliedLimit>> FindLimit(const KeyValueReader& tables,
                                                      InodeId directory, ExpiryLimit limit,
                                                      InodeId ignored) {
  InodeId child, host;
  uint64_t arrived_ns = 0;
  APPENDFS_ASSIGN_OR_RETURN(const auto sources, RuleSources(tables, directory));
  for (const v1::InodeRecord& record : sources) {
    directory = InodeId(record.attributes().inode());
    APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
    const uint64_t arrived_here_ns = std::max(arrived_ns, record.arrived_ns());
    if (const v1::ExpiryRule& rule = policy.expiry();
        policy.has_expiry() && directory != ignored && !InheritsLimit(rule, limit)) {
      const bool is_for_each = limit == ExpiryLimit::kSize && rule.each_bytes() != 0;
      const InodeId tree = is_for_each ? child : host ? host : directory;
      if (OwnLimit(rule, limit) == 0 || !tree) return std::nullopt;
      return std::optional(
          AppliedLimit{{directory, rule}, tree, IsPattern(record) ? arrived_here_ns : arrived_ns});
    }
    if (IsPattern(record) && child) continue;
    if (!host && policy.host_directory()) host = directory;
    arrived_ns = arrived_here_ns;
    child = directory;
  }
  return std::nullopt;
}

absl::StatusOr<uint64_t> OwnByteQuota(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
  return policy.max_bytes();
}

absl::StatusOr<uint64_t> EffectiveSizeLimit(const KeyValueReader& tables,
                                            const DirectoryExpiry& rule) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t quota, OwnByteQuota(tables, rule.directory));
  return SizeLimitUnderQuota(rule.rule.above_bytes(), quota);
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
  // If clocks that were ahead have stamped a utimens, no append would count as later, and a log
  // that is in use would keep its old mtime.
  if (v1::Attributes& times = *file.mutable_attributes();
      IsInFuture(times.mtime_set_ns(), now_ns)) {
    times.set_mtime_ns(file.appended_ns());
    times.clear_mtime_set_ns();
    file.clear_appended_ns();
  }
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time_ns, LatestExpiryTime(tables, file.quota(), now_ns));
  file.set_grew_ns(std::max(file.grew_ns(), time_ns));
  return absl::OkStatus();
}

absl::Status RecordArrival(const KeyValueReader& tables, uint64_t quota, uint64_t now_ns,
                           v1::InodeRecord& inode) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time_ns, LatestExpiryTime(tables, quota, now_ns));
  inode.set_arrived_ns(time_ns);
  return absl::OkStatus();
}

bool IsDueByAge(const v1::InodeRecord& file, const v1::ExpiryRule& rule, uint64_t time_ns) {
  // An age that a user or a single clock has given the file must not be enough to delete it.
  const uint64_t arrived_ns =
      BytesCharged(file) == 0 ? file.attributes().ctime_ns()
                              : std::max({LastAppendNs(file), file.grew_ns(), file.arrived_ns()});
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
