#include "master/jobs/cluster_version.h"

#include <gmock/gmock.h>

#include "common/protocol.h"
#include "master/state/format.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

class ClusterVersionTest : public testing::Test {
 protected:
  void AddMaster(const std::string& address, uint32_t protocol) {
    v1::MasterState& master = *masters_.add_masters();
    master.mutable_member()->set_address(address);
    master.set_protocol(protocol);
    master.set_reachable(true);
  }
  void AddServer(const std::string& address, uint32_t protocol) {
    v1::ServerInfo& server = *servers_.add_servers();
    server.set_address(address);
    server.set_protocol(protocol);
    server.set_alive(true);
  }
  v1::ClusterVersion Find() { return *FindClusterVersion(ns_.tables(), masters_, servers_); }
  void Raise() {
    v1::MetaOp op;
    op.set_raise_cluster_version(layout::kFormatVersion);
    ASSERT_FALSE(ns_.Run(op).has_error());
  }
  void StartLeader() {
    v1::MetaOp op;
    op.mutable_start_master();
    ASSERT_FALSE(ns_.Run(op).has_error());
  }
  absl::Status Admit(uint32_t current) {
    v1::ProtocolVersion protocol;
    protocol.set_current(current);
    return CheckServerRelease(ns_.tables(), protocol, "master m");
  }

  TinyNamespace ns_;
  v1::ListMastersResponse masters_;
  v1::ListServersResponse servers_;
};

TEST_F(ClusterVersionTest, OlderAndUnknownServers_HoldItBackUntilItIsRaised) {
  for (const uint32_t protocol : {0u, kLowestProtocol, kCurrentProtocol}) {
    AddMaster(StrCat("m", protocol), protocol);
    AddServer(StrCat("c", protocol), protocol);
  }
  EXPECT_THAT(Find().held_back_by(),
              testing::ElementsAre("master m0", StrCat("master m", kLowestProtocol),
                                   "chunkserver c0", StrCat("chunkserver c", kLowestProtocol)));
  Raise();
  EXPECT_EQ(Find().current(), Find().available());
  EXPECT_THAT(Find().held_back_by(), testing::IsEmpty());
}

TEST_F(ClusterVersionTest, UpgradedServerThatIsDown_HoldsItBack) {
  AddMaster("m", kCurrentProtocol);
  AddServer("c", kCurrentProtocol);
  EXPECT_THAT(Find().held_back_by(), testing::IsEmpty());
  masters_.mutable_masters(0)->set_reachable(false);
  servers_.mutable_servers(0)->set_alive(false);
  EXPECT_THAT(Find().held_back_by(), testing::ElementsAre("master m", "chunkserver c"));
}

TEST_F(ClusterVersionTest, NewLeader_LiftsAnEarlierFormatToThePreviousRelease_AndLowersNone) {
  ns_.Change([](KeyValueTransaction& tables) { PutNumber(tables, layout::kFormatVersionKey, 3); });
  StartLeader();
  EXPECT_EQ(Find().current(), layout::kPreviousFormatVersion);
  Raise();
  StartLeader();
  ns_.Change([](KeyValueTransaction& tables) {
    EXPECT_TRUE(FormatForReplicated(tables).ok());
    EXPECT_TRUE(FormatForStandalone(tables).ok());
  });
  EXPECT_EQ(Find().current(), layout::kFormatVersion);
}

TEST_F(ClusterVersionTest, ServerOfThePreviousRelease_IsRefusedOnlyOnceItIsRaised) {
  EXPECT_TRUE(Admit(kLowestProtocol).ok());
  Raise();
  EXPECT_TRUE(HasReason(Admit(kLowestProtocol), v1::VERSION_MISMATCH));
  EXPECT_TRUE(Admit(kCurrentProtocol).ok());
}

}  // namespace
}  // namespace appendfs
