#include "master/monitoring/spool_health.h"

#include <gmock/gmock.h>

#include "master/base/problems.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

TEST(SpoolHealth, ManyLostHosts_AreAProblemOnlyWithoutDormantSpools) {
  TinyNamespace names;
  const auto reasons = [&names](uint64_t dismissed) {
    v1::GetStatusResponse status;
    status.mutable_spools()->set_dismissed(dismissed);
    AddSpoolProblems(names.tables(), status);
    problems::DeriveHealth(status);
    return status.reasons();
  };
  EXPECT_THAT(reasons(1000), testing::IsEmpty());
  v1::MetaOp op;
  op.mutable_change_setting()->set_name("dormant-spools");
  op.mutable_change_setting()->set_value(0);
  ASSERT_FALSE(names.Run(op).has_error());
  EXPECT_THAT(reasons(10), testing::IsEmpty());
  EXPECT_THAT(reasons(1000), testing::ElementsAre(testing::HasSubstr("set dormant-spools on")));
}

}  // namespace
}  // namespace appendfs
