#include "master/state/retention.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/open_file_refusal.h"
#include "common/unfinished_copy.h"
#include "common/util/units.h"
#include "master/state/directory_policy.h"
#include "master/state/paths.h"
#include "master/state/pattern_retention.h"
#include "master/state/quotas.h"
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kMinStepMs = 1000, kMaxStepMs = 60'000;
constexpr uint64_t kStepsPerPeriod = 100;  // steps of the retention clock per retention period

// Returns how far the retention clock must advance to guarantee that `seconds` have passed for an
// idle file.
uint64_t WaitsForMs(uint64_t seconds) { return seconds * 1000 + MaxClockStepMs(seconds); }

absl::StatusOr<bool> IsAtRest(const KeyValueReader& tables, const v1::InodeRecord& file) {
  if (file.tail_handle() == 0 || file.tail_sealed()) return true;
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> tail,
                            FindChunk(tables, ChunkHandle(file.tail_handle())));
  return tail && tail->chunk().state() == v1::PARKED;
}

absl::StatusOr<std::string> DirectoryPath(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(std::string path, PathOfDirectory(tables, directory));
  return path.empty() ? "/" : path;
}

// Returns NOT_PERMITTED. Between `before` and `after`, the message has a text such as "'/audit'
// retains files for 365d after their last append".
absl::Status RetentionError(const KeyValueReader& tables, const Retention& retention,
                            std::string_view before, std::string_view after,
                            v1::Error::Detail detail = v1::Error::RETAINED) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, DirectoryPath(tables, retention.retained_by));
  const std::string message =
      StrCat(before, "'", path, "' retains files for ",
             DurationToString(retention.keep_seconds * 1000), " after their last append", after);
  return WithDetail(detail, WithPath(path, MakeError(v1::NOT_PERMITTED, message)));
}

// Returns the directories on which retention is set, without those that only inherit it.
absl::StatusOr<std::vector<InodeId>> RetainingDirectories(const KeyValueReader& tables) {
  std::vector<InodeId> directories;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(tables));
  if (time == 0) return directories;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t, const v1::QuotaRecord& rules) {
    if (rules.keep_seconds() != 0) directories.emplace_back(rules.directory());
  }));
  return directories;
}

absl::Status RetainingDirectoryError(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
  if (IsRetainedByPatternOnly(policy)) {
    APPENDFS_ASSIGN_OR_RETURN(directory, PatternOf(tables, record));
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, DirectoryPath(tables, directory));
  return MakeError(v1::NOT_PERMITTED,
                   StrCat("'", path,
                          "' retains files, so it cannot be moved or removed until root on the "
                          "leading master runs 'appendfs retain --local ",
                          path, " off'"));
}

// Returns true if `directory` is `above` or is below it.
absl::StatusOr<bool> IsWithin(const KeyValueReader& tables, InodeId directory, InodeId above) {
  while (directory != above && directory != kRootInode) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
    directory = InodeId(record.attributes().parent());
  }
  return directory == above;
}

// Returns true if `to` seals files no later than `from`. Otherwise a move would make an auto-sealed
// file appendable again.
bool SealsAsSoon(const Retention& to, const Retention& from) {
  return from.seal_after_seconds == 0 ||
         (to.seal_after_seconds != 0 && to.seal_after_seconds <= from.seal_after_seconds);
}

absl::Status RootOnlyError(const KeyValueReader& tables, InodeId retained_by) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, DirectoryPath(tables, retained_by));
  return MakeError(v1::NOT_PERMITTED,
                   StrCat("'", path,
                          "' retains files, and some of their data could be lost: only root on the "
                          "leading master may do this, with 'appendfs admin --local'"));
}

}  // namespace

uint64_t MaxClockStepMs(uint64_t seconds) {
  return std::clamp(seconds * 1000 / kStepsPerPeriod, kMinStepMs, kMaxStepMs);
}

absl::StatusOr<Retention> RetentionFrom(const KeyValueReader& tables, uint64_t quota) {
  Retention retention;
  if (quota == 0) return retention;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> all, QuotasFrom(tables, quota));
  const bool is_retained = std::ranges::any_of(all, [](const Quota& one) {
    return !one.record.removed() && one.record.keep_seconds() != 0;
  });
  for (const Quota& one : all) {
    const v1::QuotaRecord& rules = one.record;
    if (rules.removed() || (is_retained && rules.keep_seconds() == 0)) continue;
    // Among equal periods the outermost directory wins, so that files can move between the
    // directories below it.
    if (is_retained && rules.keep_seconds() >= retention.keep_seconds) {
      retention.keep_seconds = rules.keep_seconds();
      retention.retained_by = InodeId(rules.directory());
    }
    const uint64_t seal_after = rules.seal_after_seconds();
    if (seal_after != 0 &&
        (retention.seal_after_seconds == 0 || seal_after < retention.seal_after_seconds))
      retention.seal_after_seconds = seal_after;
  }
  return retention;
}

absl::StatusOr<uint64_t> RetentionTime(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> time,
                            tables.Get(Table::kMeta, layout::kRetainedTimeKey));
  return time ? layout::DecodeNumber(*time).value_or(0) : 0;
}

absl::Status StartRetentionClock(KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(tables));
  if (time == 0) PutNumber(tables, layout::kRetainedTimeKey, 1);
  return absl::OkStatus();
}

absl::Status RecordGrowth(const KeyValueReader& tables, uint64_t tail_bytes,
                          v1::InodeRecord& file) {
  if (tail_bytes == file.tail_bytes()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(tables));
  file.set_rests_since_ms(time);
  return absl::OkStatus();
}

absl::StatusOr<v1::FileRetention> RetentionStatusOf(const KeyValueReader& tables,
                                                    const v1::InodeRecord& file,
                                                    const Retention& retention) {
  v1::FileRetention file_status;
  file_status.set_sealed(file.sealed());
  APPENDFS_ASSIGN_OR_RETURN(const bool at_rest, IsAtRest(tables, file));
  file_status.set_open(!at_rest);
  if (!at_rest) file_status.set_left_seconds(retention.keep_seconds);
  // An empty file has no last append, so no period runs for it.
  if (!at_rest || BytesCharged(file) == 0) return file_status;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(tables));
  // For a file that was idle before the retention clock started, the period runs from the clock's
  // start.
  const uint64_t passed = time - std::min(time, std::max<uint64_t>(file.rests_since_ms(), 1));
  if (retention.seal_after_seconds != 0 && passed >= WaitsForMs(retention.seal_after_seconds))
    file_status.set_sealed(true);
  const uint64_t waits_for = retention.keep_seconds == 0 ? 0 : WaitsForMs(retention.keep_seconds);
  const uint64_t left = (waits_for - std::min(passed, waits_for) + 999) / 1000;
  file_status.set_left_seconds(std::min(left, retention.keep_seconds));
  return file_status;
}

// --- checks --------------------------------------------------------------------

// An unfinished copy is not retained. The name must match, too: otherwise a client could create
// tomorrow's log as a copy today, and remove it after other clients have written to it.
bool IsPartialUpload(const v1::InodeRecord& file, std::string_view name) {
  return file.unfinished_name() == name && file.attributes().nlink() == 1 &&
         name.find(kUnfinishedCopy) != name.npos;
}

absl::Status CheckMayRemove(const KeyValueReader& tables, InodeId inode, std::string_view name,
                            uint64_t quota, bool is_open) {
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, quota));
  if (retention.keep_seconds == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInodeOrTrashed(tables, inode));
  if (file.attributes().type() != v1::REGULAR) return absl::OkStatus();
  if (IsPartialUpload(file, name)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention file_status,
                            RetentionStatusOf(tables, file, retention));
  const bool is_expired = !file_status.open() && file_status.left_seconds() == 0;
  const bool awaits_first_append = is_open && BytesCharged(file) == 0 && !file.sealed();
  if (is_expired && !awaits_first_append) return absl::OkStatus();
  if (is_expired)
    return RetentionError(tables, retention, StrCat("'", name, "' ", kOpenFileRefusal, ", and "),
                          ": retry when the file is closed", v1::Error::OPEN_FILE);
  return RetentionError(tables, retention,
                        file_status.open()
                            ? StrCat("'", name, "' is still open for appends, and ")
                            : StrCat("'", name, "' is retained for another ",
                                     DurationToString(file_status.left_seconds() * 1000), ": "),
                        "");
}

absl::Status CheckMayLeave(const KeyValueReader& tables, InodeId inode, std::string_view name,
                           uint64_t from_quota, uint64_t to_quota, bool is_open) {
  if (from_quota == to_quota) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const Retention from, RetentionFrom(tables, from_quota));
  if (from.keep_seconds == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const Retention to, RetentionFrom(tables, to_quota));
  if (to.retained_by == from.retained_by && SealsAsSoon(to, from)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInodeOrTrashed(tables, inode));
  if (record.attributes().type() != v1::DIRECTORY)
    return CheckMayRemove(tables, inode, name, from_quota, is_open);
  if (record.attributes().sealed_bytes() == 0) return absl::OkStatus();
  return RetentionError(tables, from, StrCat("'", name, "' is a directory that is not empty, and "),
                        ": move the files that are no longer retained one by one");
}

absl::Status ChargeByName(KeyValueTransaction& tables, v1::InodeRecord& record, uint64_t quota) {
  if (record.quota() == quota) return absl::OkStatus();
  if (record.attributes().type() == v1::REGULAR && record.attributes().nlink() > 1) {
    APPENDFS_ASSIGN_OR_RETURN(const Retention now, RetentionFrom(tables, record.quota()));
    APPENDFS_ASSIGN_OR_RETURN(const Retention then, RetentionFrom(tables, quota));
    if (now.keep_seconds > then.keep_seconds) return absl::OkStatus();
  }
  return MoveToQuota(tables, record, quota);
}

absl::Status CheckMayMove(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  if (record.attributes().sealed_bytes() == 0) {
    // The directory is empty, so only its own policy matters. This spares `rm -r` a scan of all
    // policies for each directory.
    APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
    if (policy.keep_seconds() != 0) return RetainingDirectoryError(tables, directory);
    if (policy.patterns().empty()) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const std::string pattern,
                              DirectoryPath(tables, InodeId(policy.patterns(0).inode())));
    return MakeError(v1::NOT_PERMITTED,
                     StrCat("the pattern '", pattern, "' has rules: lift them first"));
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> retaining, RetainingDirectories(tables));
  for (InodeId keeps : retaining) {
    APPENDFS_ASSIGN_OR_RETURN(const bool within, IsWithin(tables, keeps, directory));
    if (within) return RetainingDirectoryError(tables, keeps);
  }
  return absl::OkStatus();
}

absl::Status CheckMayLink(const KeyValueReader& tables, uint64_t from_quota, uint64_t to_quota) {
  if (from_quota == to_quota) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const Retention from, RetentionFrom(tables, from_quota));
  APPENDFS_ASSIGN_OR_RETURN(const Retention to, RetentionFrom(tables, to_quota));
  if (from.keep_seconds == 0 && to.keep_seconds == 0) return absl::OkStatus();
  if (to.retained_by == from.retained_by && to.seal_after_seconds == from.seal_after_seconds)
    return absl::OkStatus();
  return RetentionError(
      tables, from.keep_seconds != 0 ? from : to, "",
      ": a file cannot have hard links both inside and outside it; copy the file instead");
}

absl::Status CheckMayGrow(const KeyValueReader& tables, const v1::InodeRecord& file) {
  const InodeId inode(file.attributes().inode());
  if (file.sealed()) return SealedFileError(inode);
  if (file.quota() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, file.quota()));
  if (retention.seal_after_seconds == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention file_status,
                            RetentionStatusOf(tables, file, retention));
  return file_status.sealed() ? SealedFileError(inode) : absl::OkStatus();
}

absl::Status SealedFileError(InodeId file) {
  return MakeError(v1::NOT_PERMITTED,
                   StrCat("inode ", file, " is sealed: it accepts no more appends"));
}

absl::StatusOr<std::optional<uint64_t>> FinalSize(const KeyValueReader& tables,
                                                  const v1::InodeRecord& file) {
  if (!file.sealed()) return std::nullopt;
  const uint64_t sealed_bytes = file.attributes().sealed_bytes();
  if (file.tail_handle() == 0 || file.tail_sealed()) return std::optional(sealed_bytes);
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> tail,
                            FindChunk(tables, ChunkHandle(file.tail_handle())));
  if (!tail || tail->chunk().state() != v1::PARKED) return std::nullopt;
  return std::optional(sealed_bytes + tail->chunk().length());
}

absl::Status CheckMayLose(const KeyValueReader& tables, ChunkHandle chunk) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> record, FindChunk(tables, chunk));
  if (!record) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file,
                            GetInodeOrTrashed(tables, InodeId(record->chunk().inode())));
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, file.quota()));
  return retention.keep_seconds == 0 ? absl::OkStatus()
                                     : RootOnlyError(tables, retention.retained_by);
}

absl::Status CheckMayLoseAny(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> retaining, RetainingDirectories(tables));
  return retaining.empty() ? absl::OkStatus() : RootOnlyError(tables, retaining.front());
}

absl::StatusOr<std::optional<std::string>> FindRetainingPath(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> retaining, RetainingDirectories(tables));
  if (retaining.empty()) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(std::string path, DirectoryPath(tables, retaining.front()));
  return std::optional(std::move(path));
}

}  // namespace appendfs
