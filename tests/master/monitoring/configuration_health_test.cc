#include "master/monitoring/configuration_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/str_cat.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

TEST(ConfigurationHealth, MasterThatIsOlderOrDown_IsNotCompared) {
  v1::ListMastersResponse list;
  for (int i = 1; i <= 3; ++i) {
    v1::MasterState& master = *list.add_masters();
    master.mutable_member()->set_address(StrCat("m", i));
    master.set_reachable(true);
  }
  const auto find = [&list] {
    return FindMasterDisagreements(list, [](const std::string&) { return false; });
  };
  list.mutable_masters(0)->mutable_configuration()->add_archive()->set_name("bucket");
  EXPECT_TRUE(find().empty());
  // A flag that only a newer release reports is no difference either.
  list.mutable_masters(1)->mutable_configuration()->add_flags()->set_name("new-flag");
  ASSERT_EQ(find().size(), 1u);
  EXPECT_THAT(find()[0].text(), HasSubstr("--archive (not set on m2; set on m1)"));
  list.mutable_masters(1)->set_reachable(false);
  EXPECT_TRUE(find().empty());
}

TEST(ConfigurationHealth, ServerWithoutARack_IsNamedUntilItDrains) {
  v1::ListServersResponse list;
  for (int i = 1; i <= 100; ++i) {
    v1::ServerInfo& server = *list.add_servers();
    server.set_address(StrCat("cs", i));
    server.set_domain(StrCat("rack=r", i % 3, ",host=h", i));
    server.set_alive(true);
  }
  EXPECT_TRUE(FindDomainDisagreements(list).empty());
  list.mutable_servers(49)->set_domain("host=h50");
  const std::vector<v1::Problem> found = FindDomainDisagreements(list);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_THAT(found[0].text(),
              HasSubstr("(host on cs50; rack,host on cs1, cs2, cs3, cs4 and 95 more)"));
  list.mutable_servers(49)->set_draining(true);
  EXPECT_TRUE(FindDomainDisagreements(list).empty());
}

}  // namespace
}  // namespace appendfs
