#include <gtest/gtest.h>

#include <sstream>

#include "cli/admin/exports.h"
#include "cli/admin/verbs.h"
#include "cli/support/json.h"

namespace appendfs::cli {
namespace {

v1::ListIdentitiesResponse OpenCluster() {
  v1::ListIdentitiesResponse all;
  v1::IdentityInfo& server = *all.add_identities();
  server.set_number(3);
  server.set_role(v1::ROLE_SERVER);
  server.set_name("cs1");
  server.set_connected(true);
  v1::IdentityInfo& ended = *all.add_identities();
  ended.set_number(4);
  ended.set_role(v1::ROLE_OPERATOR);
  ended.set_name("anna");
  ended.set_ended(true);
  v1::OpenConnection& mount = *all.add_open();
  mount.set_role(v1::ROLE_MOUNT);
  mount.set_description("mount.appendfs on web7");
  mount.set_obstacle("is older than identities");
  return all;
}

std::string Identities(const v1::ListIdentitiesResponse& all, bool open_only, bool json = false) {
  std::ostringstream printed;
  Output output{printed, json};
  PrintIdentities(all, open_only, output);
  return printed.str();
}

TEST(IdentityTables, OpenCluster_SaysSoAndHowToCloseIt) {
  const std::string text = Identities(OpenCluster(), false);
  EXPECT_NE(text.find("connected"), std::string::npos) << text;
  EXPECT_NE(text.find("ended"), std::string::npos) << text;
  EXPECT_NE(text.find("1 program has none"), std::string::npos) << text;
  EXPECT_NE(text.find("appendfs admin close"), std::string::npos) << text;
}

TEST(IdentityTables, ClosedCluster_SaysNothingOfClosing) {
  v1::ListIdentitiesResponse all = OpenCluster();
  all.set_refuses_open(true);
  EXPECT_EQ(Identities(all, false).find("admin close"), std::string::npos);
}

TEST(IdentityTables, UnauthenticatedClient_IsListedWithReason) {
  const std::string text = Identities(OpenCluster(), true);
  EXPECT_NE(text.find("web7"), std::string::npos) << text;
  EXPECT_NE(text.find("is older"), std::string::npos) << text;
  EXPECT_EQ(text.find("cs1"), std::string::npos) << text;
  EXPECT_EQ(Identities({}, true), "no unauthenticated connections\n");
}

v1::ListIdentitiesResponse WithGuest() {
  v1::ListIdentitiesResponse all = OpenCluster();
  v1::IdentityInfo& guest = *all.add_identities();
  guest.set_number(5);
  guest.set_role(v1::ROLE_GUEST);
  guest.set_name("web7");
  guest.set_path("/web");
  guest.mutable_export_()->set_rights(v1::RIGHTS_APPEND);
  guest.mutable_export_()->mutable_owner()->set_uid(1001);
  guest.mutable_export_()->mutable_owner()->set_gid(1002);
  return all;
}

TEST(IdentityTables, Guest_ShowsItsExport) {
  const std::string text = Identities(WithGuest(), false);
  EXPECT_NE(text.find("/web       append  1001:1002"), std::string::npos) << text;
  const Json json = Json::parse(Identities(WithGuest(), false, true));
  EXPECT_EQ(json["identities"][2]["directory"], "/web");
  EXPECT_EQ(json["identities"][2]["rights"], "append");
  EXPECT_EQ(json["identities"][2]["owner"], "1001:1002");
  EXPECT_FALSE(json["identities"][0].contains("directory"));
}

TEST(IdentityTables, NoGuest_HasNoColumnsForThem) {
  EXPECT_EQ(Identities(OpenCluster(), false).find("DIRECTORY"), std::string::npos);
}

TEST(Owner, Text_IsTwoNumbers) {
  const absl::StatusOr<v1::Export::Owner> owner = ParseOwner("1001:0");
  ASSERT_TRUE(owner.ok()) << owner.status();
  EXPECT_EQ(owner->uid(), 1001);
  EXPECT_EQ(owner->gid(), 0);
  for (const char* text : {"", "1001", ":", "1001:", "www-data:www-data", "-1:5", "1:4294967295",
                           "1:2:3", "4294967296:1"})
    EXPECT_TRUE(HasReason(ParseOwner(text).status(), v1::INVALID)) << text;
}

TEST(IdentityTables, Json_HasBothLists) {
  const Json json = Json::parse(Identities(OpenCluster(), false, true));
  EXPECT_EQ(json["refuses_open"], false);
  EXPECT_EQ(json["identities"][0]["role"], "server");
  EXPECT_EQ(json["open"][0]["role"], "mount");
}

TEST(EndedIdentity, Operator_ListsInviteesAndWarnsIfLastOperator) {
  v1::EndIdentityResponse answer;
  *answer.mutable_identity() = OpenCluster().identities(1);
  *answer.add_invited() = OpenCluster().identities(0);
  answer.set_was_last_operator(true);
  std::ostringstream printed;
  Output output{printed};
  PrintRevoked(answer, output);
  EXPECT_NE(printed.str().find("identities rm 3"), std::string::npos) << printed.str();
  EXPECT_NE(printed.str().find("--local invite operator"), std::string::npos) << printed.str();
}

TEST(SessionTables, SpoolBetweenTwoReports_IsNotUnresponsive) {
  const auto is_unresponsive = [](v1::SessionInfo::Delivery delivery) {
    v1::ListSessionsResponse all;
    v1::SessionInfo& spool = *all.add_sessions();
    spool.set_spool(true);
    spool.set_silent_ms(59'000);
    spool.set_delivery(delivery);
    std::ostringstream printed;
    Output output{printed};
    PrintSessions(all, output);
    return printed.str().find(", since ") != std::string::npos;
  };
  EXPECT_FALSE(is_unresponsive(v1::SessionInfo::EMPTY));
  EXPECT_TRUE(is_unresponsive(v1::SessionInfo::SILENT));
}

TEST(InvitationTables, None_SaysHowToMakeOne) {
  std::ostringstream printed;
  Output output{printed};
  PrintInvitations({}, output);
  EXPECT_NE(printed.str().find("appendfs admin invite"), std::string::npos);
}

}  // namespace
}  // namespace appendfs::cli
