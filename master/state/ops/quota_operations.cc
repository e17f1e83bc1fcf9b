// The operations that set quotas and charge existing files to them.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "master/state/directory_policy.h"
#include "master/state/expiry_rules.h"
#include "master/state/ops/operation.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr size_t kNamesPerStep = 500;

// A directory that still has entries to charge to a quota, starting after the name `after`.
struct Walk {
  std::string key;
  uint64_t quota = 0;
  InodeId directory;
  std::string after;
};

// Returns the first pending walk at or after the key `from`.
absl::StatusOr<std::optional<Walk>> NextWalk(const KeyValueReader& tables, std::string_view from) {
  std::optional<Walk> walk;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kQuotaWalks, "", from, [&](std::string_view key, std::string_view value) {
        constexpr size_t kHalf = 8;
        walk =
            Walk{std::string(key), layout::DecodeNumber(key.substr(0, kHalf)).value_or(0),
                 InodeId(layout::DecodeNumber(key.substr(kHalf)).value_or(0)), std::string(value)};
        return false;
      }));
  return walk;
}

// A quota can lower its directory's expiry limit. Only `appendfs expire` lists the files that this
// removes and asks for a confirmation, so a new quota must not remove any.
absl::Status CheckExpiresNothing(const KeyValueReader& tables, InodeId directory,
                                 uint64_t max_bytes) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasOf(tables, directory));
  if (quotas.empty() || InodeId(quotas.front().record.directory()) != directory)
    return absl::OkStatus();
  const v1::QuotaRecord& own = quotas.front().record;
  const uint64_t above = own.expiry().above_bytes(), limit = SizeLimitUnderQuota(above, max_bytes);
  if (limit >= SizeLimitUnderQuota(above, own.max_bytes())) return absl::OkStatus();
  return CheckFitsLoweredLimit(own.used_bytes(), limit);
}

}  // namespace

absl::Status ApplySetQuota(const v1::SetQuotaOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  const InodeId inode(request.inode());
  if (request.max_bytes() != 0)
    APPENDFS_RETURN_IF_ERROR(CheckExpiresNothing(tables, inode, request.max_bytes()));
  if (!request.remove())
    return ChangePolicy(tables, inode, [&request](v1::QuotaRecord& rules) {
      rules.set_only_rules(false);
      if (request.has_max_bytes()) rules.set_max_bytes(request.max_bytes());
      if (request.has_max_files()) rules.set_max_files(request.max_files());
    });
  bool had_limits = false;
  APPENDFS_RETURN_IF_ERROR(ChangePolicy(tables, inode, [&had_limits](v1::QuotaRecord& rules) {
    had_limits = !rules.only_rules();
    rules.set_only_rules(true);
    rules.clear_max_bytes();
    rules.clear_max_files();
  }));
  if (had_limits) return absl::OkStatus();
  return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, " has no quota of its own"));
}

absl::Status ApplyCountQuotas(const v1::CountQuotasOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<Walk> walk, NextWalk(tables, request.from()));
  if (!walk && !request.from().empty()) {
    APPENDFS_ASSIGN_OR_RETURN(walk, NextWalk(tables, ""));
  }
  operation.result.set_id(walk ? 1 : 0);
  if (!walk) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> directory,
                            FindInode(tables, walk->directory));
  if (directory) {
    APPENDFS_RETURN_IF_ERROR(SettleQuotas(tables, walk->directory));
    APPENDFS_ASSIGN_OR_RETURN(directory, GetInode(tables, walk->directory));
  }
  // Drop the walk if the directory is gone, or has moved to another quota and so has a newer walk.
  if (!directory || QuotaBelow(*directory) != walk->quota) {
    tables.Delete(Table::kQuotaWalks, walk->key);
    return absl::OkStatus();
  }
  std::vector<std::pair<std::string, InodeId>> names;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kDentries, layout::IdKey(walk->directory),
                  layout::DentryKey(walk->directory, walk->after),
                  [&](std::string_view key, std::string_view value) {
                    const std::string_view name = layout::DentryName(key);
                    if (name == walk->after) return true;
                    v1::DentryRecord record;
                    if (record.ParseFromArray(value.data(), static_cast<int>(value.size())))
                      names.emplace_back(name, record.inode());
                    return names.size() < kNamesPerStep;
                  }));
  size_t done = 0, bytes = 0;
  for (; done < names.size() && bytes < kBytesPerStep; ++done) {
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetInode(tables, names[done].second));
    if (record.quota() == walk->quota) continue;
    APPENDFS_RETURN_IF_ERROR(ChargeByName(tables, record, walk->quota));
    PutInode(tables, record);
    bytes += record.ByteSizeLong();
  }
  if (done < kNamesPerStep && done == names.size())
    tables.Delete(Table::kQuotaWalks, walk->key);
  else
    tables.Put(Table::kQuotaWalks, walk->key, names[done - 1].first);
  return absl::OkStatus();
}

}  // namespace appendfs
