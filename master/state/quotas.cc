#include "master/state/quotas.h"

#include <algorithm>
#include <limits>

#include "common/util/units.h"
#include "master/state/paths.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::StatusOr<v1::QuotaRecord> GetQuota(const KeyValueReader& tables, uint64_t quota) {
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::QuotaRecord> record,
      GetRecord<v1::QuotaRecord>(tables, Table::kQuotas, layout::QuotaKey(quota)));
  if (!record)
    return MakeError(v1::INPUT_OUTPUT, StrCat("the metadata tables are damaged: no quota ", quota));
  return *std::move(record);
}

void PutQuota(KeyValueTransaction& tables, uint64_t quota, const v1::QuotaRecord& record) {
  if (record.removed() && record.used_files() == 0)
    tables.Delete(Table::kQuotas, layout::QuotaKey(quota));
  else
    PutRecord(tables, Table::kQuotas, layout::QuotaKey(quota), record);
}

absl::Status QuotaExceededError(const KeyValueReader& tables, const v1::QuotaRecord& record,
                                std::string_view usage) {
  const InodeId inode(record.directory());
  APPENDFS_ASSIGN_OR_RETURN(std::string path, PathOfDirectory(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(tables, inode));
  const char* remedy = "remove files and purge them from the trash, or raise the quota";
  if (directory.attributes().sealed_bytes() == 0)
    remedy =
        "the directory is empty, but removed files count until the trash is purged, and files with "
        "a hard link elsewhere count until that link is renamed";
  if (path.empty()) path = "/";
  return WithPath(path,
                  MakeError(v1::QUOTA_EXCEEDED,
                            StrCat("the quota of '", path, "' is used up: ", usage, "; ", remedy)));
}

absl::Status CheckLimits(const KeyValueReader& tables, const v1::QuotaRecord& record,
                         const Usage& more) {
  if (record.removed()) return absl::OkStatus();
  if (more.files > 0 && record.max_files() != 0 &&
      record.used_files() + more.files > record.max_files())
    return QuotaExceededError(tables, record,
                              StrCat(record.used_files(), " of ", record.max_files(), " files"));
  if (more.bytes > 0 && record.max_bytes() != 0 &&
      record.used_bytes() + more.bytes > record.max_bytes())
    return QuotaExceededError(
        tables, record,
        StrCat(BytesToString(record.used_bytes()), " of ", BytesToString(record.max_bytes())));
  return absl::OkStatus();
}

// Returns the usage of an inode, including everything that is charged to its own quota.
absl::StatusOr<Usage> UsageOf(const KeyValueReader& tables, const v1::InodeRecord& record) {
  Usage usage{static_cast<int64_t>(BytesCharged(record)), 1};
  if (record.own_quota() == 0) return usage;
  APPENDFS_ASSIGN_OR_RETURN(v1::QuotaRecord own, GetQuota(tables, record.own_quota()));
  usage.bytes += static_cast<int64_t>(own.used_bytes());
  usage.files += static_cast<int64_t>(own.used_files());
  return usage;
}

}  // namespace

absl::StatusOr<std::vector<Quota>> QuotasFrom(const KeyValueReader& tables, uint64_t quota) {
  std::vector<Quota> all;
  while (quota != 0) {
    APPENDFS_ASSIGN_OR_RETURN(v1::QuotaRecord record, GetQuota(tables, quota));
    const uint64_t parent = record.parent();
    if (std::ranges::any_of(all, [quota](const Quota& one) { return one.id == quota; }))
      return MakeError(v1::INPUT_OUTPUT, StrCat("the metadata tables are damaged: quota ", quota,
                                                " is charged to itself"));
    all.push_back({quota, std::move(record)});
    quota = parent;
  }
  return all;
}

absl::StatusOr<std::vector<Quota>> QuotasOf(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> record, FindInode(tables, inode));
  return QuotasFrom(tables, record ? QuotaBelow(*record) : 0);
}

absl::Status CheckQuota(const KeyValueReader& tables, uint64_t quota, const Usage& more) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> all, QuotasFrom(tables, quota));
  for (const Quota& one : all) APPENDFS_RETURN_IF_ERROR(CheckLimits(tables, one.record, more));
  return absl::OkStatus();
}

absl::Status CheckMoveToQuota(const KeyValueReader& tables, InodeId inode, uint64_t quota,
                              InodeId leaving) {
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetInodeOrTrashed(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(Usage usage, UsageOf(tables, record));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> before, QuotasFrom(tables, record.quota()));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> after, QuotasFrom(tables, quota));
  Usage freed;
  std::vector<Quota> freed_of;
  if (leaving) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord other, GetInode(tables, leaving));
    APPENDFS_ASSIGN_OR_RETURN(freed, UsageOf(tables, other));
    APPENDFS_ASSIGN_OR_RETURN(freed_of, QuotasFrom(tables, other.quota()));
  }
  for (const Quota& one : after) {
    auto same = [&one](const Quota& other) { return other.id == one.id; };
    if (std::ranges::any_of(before, same)) continue;
    Usage more = usage;
    if (std::ranges::any_of(freed_of, same)) {
      more.bytes -= freed.bytes;
      more.files -= freed.files;
    }
    APPENDFS_RETURN_IF_ERROR(CheckLimits(tables, one.record, more));
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> BytesLeft(const KeyValueReader& tables, uint64_t quota) {
  uint64_t left = std::numeric_limits<uint64_t>::max();
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> all, QuotasFrom(tables, quota));
  for (const Quota& one : all) {
    if (one.record.removed() || one.record.max_bytes() == 0) continue;
    APPENDFS_RETURN_IF_ERROR(CheckLimits(tables, one.record, {.bytes = 1}));
    left = std::min(left, one.record.max_bytes() - one.record.used_bytes());
  }
  return left;
}

absl::Status Charge(KeyValueTransaction& tables, uint64_t quota, const Usage& usage) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> all, QuotasFrom(tables, quota));
  for (Quota& one : all) {
    one.record.set_used_bytes(one.record.used_bytes() + usage.bytes);
    one.record.set_used_files(one.record.used_files() + usage.files);
    PutQuota(tables, one.id, one.record);
  }
  return absl::OkStatus();
}

absl::Status SettleQuotas(KeyValueTransaction& tables, InodeId directory) {
  std::vector<v1::InodeRecord> ancestors;  // `directory` and its ancestors, up to the root
  for (InodeId at = directory;;) {
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetDirectory(tables, at));
    const InodeId parent(record.attributes().parent());
    ancestors.push_back(std::move(record));
    if (at == kRootInode) break;
    at = parent;
  }
  for (size_t i = ancestors.size() - 1; i-- > 0;) {
    const uint64_t quota = QuotaBelow(ancestors[i + 1]);
    if (ancestors[i].quota() == quota) continue;
    APPENDFS_RETURN_IF_ERROR(MoveToQuota(tables, ancestors[i], quota));
    PutInode(tables, ancestors[i]);
  }
  return absl::OkStatus();
}

absl::Status MoveToQuota(KeyValueTransaction& tables, v1::InodeRecord& record, uint64_t quota) {
  APPENDFS_ASSIGN_OR_RETURN(Usage usage, UsageOf(tables, record));
  if (record.own_quota() != 0) {
    APPENDFS_ASSIGN_OR_RETURN(v1::QuotaRecord own, GetQuota(tables, record.own_quota()));
    own.set_parent(quota);
    PutQuota(tables, record.own_quota(), own);
  } else if (record.attributes().type() == v1::DIRECTORY && record.attributes().sealed_bytes()) {
    tables.Put(Table::kQuotaWalks,
               layout::QuotaWalkKey(quota, InodeId(record.attributes().inode())), "");
  }
  // Add before subtracting: the old quota may be charged to the new one, and a retired quota is
  // deleted when its usage reaches zero.
  APPENDFS_RETURN_IF_ERROR(Charge(tables, quota, usage));
  APPENDFS_RETURN_IF_ERROR(Charge(tables, record.quota(), {-usage.bytes, -usage.files}));
  record.set_quota(quota);
  return absl::OkStatus();
}

absl::Status ReleaseQuota(KeyValueTransaction& tables, const v1::InodeRecord& record) {
  if (record.own_quota() != 0) APPENDFS_RETURN_IF_ERROR(RetireQuota(tables, record.own_quota()));
  if (record.quota() == 0) return absl::OkStatus();
  return Charge(tables, record.quota(), {-static_cast<int64_t>(BytesCharged(record)), -1});
}

uint64_t BytesCharged(const v1::InodeRecord& record) {
  if (record.attributes().type() != v1::REGULAR) return 0;
  return record.attributes().sealed_bytes() + record.tail_bytes();
}

absl::Status ChargeGrowth(KeyValueTransaction& tables, const v1::InodeRecord& file,
                          uint64_t before) {
  const uint64_t after = BytesCharged(file);
  if (file.quota() == 0 || after == before) return absl::OkStatus();
  return Charge(tables, file.quota(), {.bytes = static_cast<int64_t>(after - before)});
}

absl::Status RetireQuota(KeyValueTransaction& tables, uint64_t quota) {
  APPENDFS_ASSIGN_OR_RETURN(v1::QuotaRecord record, GetQuota(tables, quota));
  record.set_removed(true);
  PutQuota(tables, quota, record);
  return absl::OkStatus();
}

}  // namespace appendfs
