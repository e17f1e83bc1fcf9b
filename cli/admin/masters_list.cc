#include "cli/admin/masters_list.h"

#include <algorithm>
#include <chrono>

#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr std::chrono::milliseconds kLeaderQueryTimeout{2000};
// Maximum lag, in log entries, of a follower that counts as up to date. A healthy follower lags by
// a few entries under load; one that was down or is fetching a snapshot lags by many more.
constexpr uint64_t kMaxLag = 1000;

bool IsUpToDate(const v1::MasterState& master) {
  return master.member().votes() && master.reachable() && !master.differs() &&
         master.damage().empty() && master.behind() <= kMaxLag;
}

}  // namespace

bool IsFromLeader(const v1::ListMastersResponse& list) {
  return std::ranges::any_of(list.masters(), [&](const v1::MasterState& one) {
    return one.leads() && one.member().member_id() == list.self();
  });
}

absl::StatusOr<v1::ListMastersResponse> ListMasters(const MasterAdminClient& master) {
  APPENDFS_ASSIGN_OR_RETURN(auto list, master.Call(v1::ListMastersRequest()));
  if (IsFromLeader(list)) return list;
  CallOptions options = master.options();
  options.timeout = std::min(options.timeout, kLeaderQueryTimeout);
  const bool knows = std::ranges::any_of(list.masters(), &v1::MasterState::leads);
  for (const v1::MasterState& one : list.masters()) {
    if (one.member().member_id() == list.self() || (knows && !one.leads())) continue;
    auto response =
        MasterAdminClient(one.member().address(), options).Call(v1::ListMastersRequest());
    if (response.ok() && IsFromLeader(*response)) return response;
  }
  return list;
}

std::string NextLeader(const v1::ListMastersResponse& list) {
  const v1::MasterState* next = nullptr;
  for (const v1::MasterState& one : list.masters())
    if (!one.leads() && IsUpToDate(one) && (!next || one.behind() < next->behind())) next = &one;
  return next ? next->member().address() : "";
}

std::string BackupSources(const v1::ListMastersResponse& list) {
  std::string followers, leader;
  for (const v1::MasterState& one : list.masters())
    if (one.leads())
      leader = one.member().address();
    else if (IsFromLeader(list) && IsUpToDate(one))
      followers += StrCat(one.member().address(), ",");
  return leader.empty() ? leader : StrCat(followers, leader);
}

}  // namespace appendfs::cli
