// Records that must not grow without a bound: path claims and revoked identities.

#include <gtest/gtest.h>

#include "common/security/credentials.h"
#include "master/state/identity_table.h"
#include "master/state/spool_records.h"
#include "master/tables/layout.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

class BoundedRecordsTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMaxPaths = 10;

  // Returns the last batch that belongs to other sessions.
  uint64_t Claim(uint64_t client, uint64_t path, uint64_t through) {
    v1::PathClaim claim;
    claim.set_path_id(path);
    claim.set_through_batch(through);
    uint64_t taken = 0;
    ns_.Change([&](KeyValueTransaction& tables) {
      taken = PutPathClaim(tables, ClientId(client), claim, kMaxPaths).value();
    });
    return taken;
  }
  size_t CountKeys(std::string_view prefix) {
    size_t count = 0;
    EXPECT_TRUE(
        ns_.tables().Scan(Table::kMeta, prefix, "", [&](auto, auto) { return ++count > 0; }).ok());
    return count;
  }
  void AddIdentity(uint64_t number, v1::Role role) {
    v1::IdentityRecord identity;
    identity.set_role(role);
    ns_.Change([&](KeyValueTransaction& tables) {
      PutRecord(tables, Table::kMeta, layout::kAuthorityKey, v1::AuthorityRecord());
      PutIdentity(tables, number, identity);
    });
  }
  void Revoke(uint64_t number, std::optional<uint32_t> keep) {
    v1::MetaOp op;
    op.mutable_end_identity()->set_number(number);
    if (keep) op.mutable_end_identity()->set_keep_revoked(*keep);
    EXPECT_FALSE(ns_.Run(op).has_error());
  }
  static std::vector<uint64_t> AcceptedUpTo(uint64_t last, const v1::SecurityState& state) {
    Credentials peer;
    peer.UpdateState(state);
    std::vector<uint64_t> accepted;
    for (uint64_t number = 1; number <= last; ++number)
      if (peer.Check({.role = v1::ROLE_MOUNT, .number = number}).ok()) accepted.push_back(number);
    return accepted;
  }

  TinyNamespace ns_;
};

TEST_F(BoundedRecordsTest, PathClaims_BeyondTheLimit_AreEvictedButNeverGrantedAgain) {
  for (uint64_t path = 1; path <= 1000; ++path) ASSERT_EQ(Claim(1, path, 5), 0u);
  EXPECT_EQ(CountKeys("path_claim."), kMaxPaths);
  EXPECT_EQ(CountKeys("path_claim_slot."), kMaxPaths);
  for (uint64_t path = 1; path <= 1000; ++path)
    ASSERT_EQ(Claim(2, path, 5), path > 1000 - kMaxPaths ? 5 : UINT64_MAX) << path;
  EXPECT_EQ(Claim(1, 1000, 5), 0u) << "a retry";
}

TEST_F(BoundedRecordsTest, PathClaims_EverMoreCopiesOfOnePath_AreRefused) {
  for (uint64_t copy = 1; copy <= 100; ++copy)
    EXPECT_EQ(Claim(copy, 7, copy), copy <= 64 ? copy - 1 : UINT64_MAX);
}

TEST_F(BoundedRecordsTest, RevokedIdentities_BeyondTheLimit_AreForgottenButStayRevoked) {
  const uint64_t valid = 4, server = 6, with_spool = 8;
  v1::MetaOp session;
  session.mutable_open_session()->set_identity(with_spool);
  ns_.Run(session);
  for (uint64_t number = 1; number <= 200; ++number) {
    AddIdentity(number, number == server ? v1::ROLE_SERVER : v1::ROLE_MOUNT);
    if (number != valid) Revoke(number, 3);
  }
  std::vector<uint64_t> listed;
  for (const auto& [number, identity] : IdentityRecords(ReadIdentities(ns_.tables()).value()))
    listed.push_back(number);
  EXPECT_EQ(listed, (std::vector<uint64_t>{valid, server, with_spool, 199, 200}));

  const v1::SecurityState state = ReadSecurityState(ns_.tables()).value();
  EXPECT_EQ(state.ended_size() + state.ended_ranges_size(), 8);
  EXPECT_EQ(AcceptedUpTo(201, state), (std::vector<uint64_t>{valid, 201}));
}

TEST_F(BoundedRecordsTest, RevokedIdentities_WithinTheLimitOrWithoutOne_StayListed) {
  for (uint64_t number = 1; number <= 6; ++number) {
    AddIdentity(number, v1::ROLE_MOUNT);
    Revoke(number, number <= 3 ? std::optional<uint32_t>(3) : std::nullopt);
  }
  EXPECT_EQ(ReadSecurityState(ns_.tables())->ended_size(), 6);
}

}  // namespace
}  // namespace appendfs
