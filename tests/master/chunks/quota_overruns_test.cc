#include "master/chunks/tails/quota_overruns.h"

#include <gtest/gtest.h>

namespace appendfs {
namespace {

TEST(QuotaOverruns, Overdraft_IsLimitedUntilTheLogIsWithinItsQuota) {
  QuotaOverruns overruns;
  const InodeId log(7);
  EXPECT_TRUE(overruns.TryOverdraw(log, 1));
  EXPECT_TRUE(overruns.TryOverdraw(log, UINT64_MAX));
  EXPECT_FALSE(overruns.TryOverdraw(log, 1));
  EXPECT_TRUE(overruns.TryOverdraw(InodeId(8), 1));
  overruns.OnWithinQuota(log);
  EXPECT_TRUE(overruns.TryOverdraw(log, 1));
}

TEST(QuotaOverruns, Refusal_NotRepeated_IsForgotten) {
  QuotaOverruns overruns;
  overruns.OnRefused(1, Duration());
  overruns.OnRefused(2, Duration());
  overruns.OnRefused(2, std::chrono::seconds(1));
  EXPECT_EQ(overruns.RecentlyRefusing(QuotaOverruns::kReportRefusalFor), std::vector<uint64_t>{2});
}

}  // namespace
}  // namespace appendfs
