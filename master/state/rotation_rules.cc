#include "master/state/rotation_rules.h"

#include <fnmatch.h>

#include <algorithm>
#include <utility>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/names.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {

absl::StatusOr<InodeId> CurrentFileOf(const KeyValueReader& tables, InodeId log) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> current,
                            tables.Get(Table::kMeta, layout::LogKey(log)));
  if (!current) return log;
  if (const std::optional<InodeId> inode = layout::DecodeIdKey<InodeId>(*current)) return *inode;
  return MakeError(v1::INPUT_OUTPUT, StrCat("the metadata tables are damaged: log ", log));
}

absl::StatusOr<v1::InodeRecord> GetCurrentFile(const KeyValueReader& tables, InodeId log) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId current, CurrentFileOf(tables, log));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file, GetInode(tables, current));
  if (!file.attributes().rotated()) return file;
  return MakeError(v1::NO_ENTRY,
                   StrCat("inode ", log, " was rotated, and its successor has been removed"));
}

bool MatchesRotationRule(const v1::RotationRule& rule, const std::string& name) {
  return std::ranges::any_of(rule.match(), [&name](const std::string& pattern) {
    return fnmatch(pattern.c_str(), name.c_str(), FNM_PERIOD) == 0;
  });
}

uint64_t PeriodStartNs(uint64_t every_seconds, uint64_t time_ns) {
  constexpr uint64_t kDay = 24 * 3600;
  const uint64_t since_monday = every_seconds % (7 * kDay) == 0 ? 3 * kDay : 0;
  const uint64_t second = time_ns / 1'000'000'000;
  return (second - std::min(second, (second + since_monday) % every_seconds)) * 1'000'000'000;
}

bool IsContinuedLog(const v1::InodeRecord& file, InodeId directory, std::string_view name) {
  return IsSuccessor(file.attributes()) &&
         (file.name().empty() || file.name() == layout::DentryKey(directory, name));
}

absl::Status CheckIsLog(const KeyValueReader& tables, const v1::InodeRecord& file,
                        std::string_view name) {
  const auto refuse = [name](std::string_view why) {
    return MakeError(v1::NOT_PERMITTED, StrCat("'", name, "' cannot be rotated: ", why));
  };
  if (file.attributes().type() != v1::REGULAR) return refuse("it is not a regular file");
  if (file.attributes().rotated()) return refuse("it has been rotated already");
  if (file.attributes().nlink() > 1) return refuse("it has other hard links; remove them first");
  if (IsPartialUpload(file, name)) return refuse("it is a copy in progress");
  absl::Status may_grow = CheckMayGrow(tables, file);
  return HasReason(may_grow, v1::NOT_PERMITTED) ? refuse("it is sealed") : may_grow;
}

absl::StatusOr<RotatedName> PlanRotatedName(const KeyValueReader& tables,
                                            const v1::InodeRecord& directory, std::string_view name,
                                            const v1::InodeRecord& file, uint64_t now_ns) {
  // Names sort in the order of the log, even after a step of the clock. But a stamp that is more
  // than a day ahead would misdate all later names.
  const uint64_t second = now_ns / 1'000'000'000;
  const uint64_t stamp =
      file.last_stamp() > second + 24 * 3600 ? second : std::max(second, file.last_stamp() + 1);
  std::string rotated = WithRotationStamp(name, stamp);
  if (rotated.size() > kMaxNameBytes)
    return MakeError(v1::NAME_TOO_LONG,
                     StrCat("its name is too long for a time stamp: rename it to at most ",
                            kMaxNameBytes - (rotated.size() - name.size()), " bytes"));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::DentryRecord> taken,
                            FindDentry(tables, InodeId(directory.attributes().inode()), rotated));
  if (taken)
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("the name '", rotated, "' is taken: rename that file, or wait"));
  if (const uint64_t quota = QuotaBelow(directory); quota != 0)
    APPENDFS_RETURN_IF_ERROR(CheckQuota(tables, quota, {.files = 1}));
  return RotatedName{std::move(rotated), stamp};
}

}  // namespace appendfs
