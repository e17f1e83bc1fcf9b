// Two commands that change different parts of one record at the same time must both take effect.

#include <gtest/gtest.h>

#include <thread>

#include "master/archive/rule_requests.h"
#include "master/state/archive_rules.h"
#include "master/state/identity_table.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/expiry.grpc.pb.h"
#include "proto/fleet.grpc.pb.h"
#include "tests/master/server/master_processes.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

class ConcurrentCommandsTest : public MasterProcesses {
 protected:
  static constexpr uint32_t kRounds = 20;

  template <class Stub, class Request, class Response>
  Response Run(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
               Request request) {
    *request.mutable_version() = OurProtocol();
    grpc::ClientContext context;
    SetDeadline(context, std::chrono::seconds(20));
    Response response;
    const grpc::Status status = (Stub(channel_).*method)(&context, request, &response);
    EXPECT_TRUE(status.ok()) << status.error_message();
    return response;
  }

  const std::shared_ptr<grpc::Channel> channel_ = MakeChannel(Add().address);
};

TEST_F(ConcurrentCommandsTest, BalanceAndRepair_BothTakeEffect) {
  for (uint32_t round = 1; round <= kRounds; ++round) {
    v1::BalanceRequest balance;
    balance.set_threshold_percent(round);
    v1::RepairRequest repair;
    repair.set_bytes_per_second(round << 20);
    std::thread other([&] { Run(&v1::Fleet::Stub::Balance, balance); });
    Run(&v1::Fleet::Stub::Repair, repair);
    other.join();
    ASSERT_EQ(Run(&v1::Fleet::Stub::Balance, v1::BalanceRequest()).threshold_percent(), round);
    ASSERT_EQ(Run(&v1::Fleet::Stub::Repair, v1::RepairRequest()).bytes_per_second(), round << 20);
  }
}

TEST_F(ConcurrentCommandsTest, ExpiryByAgeAndBySize_BothTakeEffect) {
  for (uint64_t round = 1; round <= kRounds; ++round) {
    v1::SetExpiryRequest by_age;
    by_age.set_path("/");
    v1::SetExpiryRequest by_size = by_age;
    by_age.set_after_seconds(round * 3600);
    by_size.set_above_bytes(round << 30);
    std::thread other([&] { Run(&v1::Expiry::Stub::SetExpiry, by_age); });
    Run(&v1::Expiry::Stub::SetExpiry, by_size);
    other.join();
    const auto list = Run(&v1::Expiry::Stub::ListExpiry, v1::ListExpiryRequest());
    ASSERT_EQ(list.directories_size(), 1);
    ASSERT_EQ(list.directories(0).after_seconds(), round * 3600);
    ASSERT_EQ(list.directories(0).above_bytes(), round << 30);
  }
}

// In the following tests, both operations are planned before the first is applied.

TEST(InterleavedOperationsTest, ArchiveRuleWithoutColdAfter_KeepsTheOneSetMeanwhile) {
  TinyNamespace ns;
  v1::SetArchiveRuleRequest plain;
  plain.set_path("/");
  v1::SetArchiveRuleRequest cold = plain;
  cold.set_cold_after_seconds(3600);
  v1::MetaOp first, second;
  *first.mutable_set_archive_rule() = PlanArchiveRule(ns.tables(), cold).value();
  *second.mutable_set_archive_rule() = PlanArchiveRule(ns.tables(), plain).value();
  ns.Run(first);
  ns.Run(second);
  EXPECT_EQ(AllArchivePolicies(ns.tables())->at(0).archive().cold_after_seconds(), 3600u);
}

TEST(InterleavedOperationsTest, GuestsRightsAndOwner_BothChange) {
  TinyNamespace ns;
  v1::IdentityRecord guest;
  guest.set_role(v1::ROLE_GUEST);
  guest.mutable_export_()->set_rights(v1::RIGHTS_READ);
  ns.Change([&](KeyValueTransaction& tables) { PutIdentity(tables, 7, guest); });
  v1::MetaOp rights, owner;
  rights.mutable_change_export()->set_number(7);
  rights.mutable_change_export()->mutable_export_()->set_rights(v1::RIGHTS_WRITE);
  rights.mutable_change_export()->set_keep_owner(true);
  owner.mutable_change_export()->set_number(7);
  owner.mutable_change_export()->mutable_export_()->mutable_owner()->set_uid(33);
  owner.mutable_change_export()->set_keep_rights(true);
  ns.Run(rights);
  for (const v1::MetaOp& op : {owner, rights}) {
    const v1::Export changed = ns.Run(op).identity().export_();
    EXPECT_EQ(changed.rights(), v1::RIGHTS_WRITE);
    EXPECT_EQ(changed.owner().uid(), 33u);
  }
}

TEST(InterleavedOperationsTest, FirstStepOfClosingAfterTheLast_DoesNotReopenTheCluster) {
  TinyNamespace ns;
  ns.Change([](KeyValueTransaction& tables) {
    PutRecord(tables, Table::kMeta, layout::kAuthorityKey, v1::AuthorityRecord());
  });
  v1::MetaOp first_step, last_step;
  first_step.mutable_refuse_open()->set_inviting(true);
  last_step.mutable_refuse_open()->set_refuse(true);
  for (const v1::MetaOp& op : {first_step, last_step, first_step})
    EXPECT_FALSE(ns.Run(op).has_error());
  EXPECT_TRUE(GetAuthority(ns.tables())->refuses_open());
  EXPECT_FALSE(GetAuthority(ns.tables())->inviting());
}

}  // namespace
}  // namespace appendfs
