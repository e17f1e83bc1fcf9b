#include "master/jobs/quota_counter.h"

namespace appendfs {
namespace {

constexpr Duration kCountInterval = std::chrono::milliseconds(500);

}  // namespace

absl::StatusOr<JobStep> QuotaCounter::Step() {
  bool found = false;
  const auto visit = [&](std::string_view key, std::string_view) {
    found = true;
    from_ = key;
    return false;
  };
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  if (!from_.empty())
    APPENDFS_RETURN_IF_ERROR(tables->Scan(Table::kQuotaWalks, "", std::string(from_), visit));
  if (!found) APPENDFS_RETURN_IF_ERROR(tables->Scan(Table::kQuotaWalks, "", "", visit));
  if (!found) return JobStep{.wait = kCountInterval};
  JobStep step;
  step.op.emplace().mutable_count_quotas()->set_from(from_);
  return step;
}

}  // namespace appendfs
