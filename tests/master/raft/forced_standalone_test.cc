#include "master/raft/forced_standalone.h"
#include "master/storage/data_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <optional>

#include "master/raft/member_tables.h"
#include "master/raft/table_changes.h"
#include "master/state/format.h"
#include "master/state/grant_key_table.h"
#include "master/state/identity_table.h"
#include "master/storage/check_tables.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/common/temp_dir.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

using ::testing::AllOf;
using ::testing::AnyOf;
using ::testing::Contains;
using ::testing::Not;

constexpr uint64_t kNow = 1'700'000'000'000'000'000;

// Master 1 of three. Its last change is only in its Raft log, not in its tables.
class ForcedStandaloneTest : public ::testing::Test {
 protected:
  ForcedStandaloneTest() {
    v1::MasterList masters;
    masters.set_generation(1);
    for (uint64_t id : {1, 2, 3}) masters.add_masters()->set_member_id(id);
    names_.Make(1, "in-tables");
    {
      auto alone = OpenRocksDbTables(data_);
      Overlay changes(alone->get());
      for (int table = 0; table < kTableCount; ++table)
        EXPECT_TRUE(names_.tables()
                        .Scan(static_cast<Table>(table), "", "",
                              [&](std::string_view key, std::string_view value) {
                                changes.Put(static_cast<Table>(table), key, value);
                                return true;
                              })
                        .ok());
      PutRecord(changes, Table::kMeta, layout::kMastersKey, masters);
      EXPECT_TRUE((*alone)->Commit(changes).ok());
    }
    ConsensusLog::Self self;
    self.member = MemberId(1);
    self.cluster_uuid = ReadTablesId(names_.tables())->cluster_uuid;
    EXPECT_TRUE(CreateConsensusLog(*files_, data_, self, kInitialLogPosition).ok());
    EXPECT_TRUE(MemberTables::Open(*files_, data_).ok());
    LogOneMore();
  }

  // Logs a metadata change after a membership change. Only the membership change is recorded as
  // committed.
  void LogOneMore() {
    v1::MetaOp op = names_.MakeOp(1, "in-log");
    op.set_now_ns(names_.now() + 1);
    Overlay changes(&names_.tables());
    NamespaceStateMachine machine;
    ASSERT_TRUE(machine.Apply(op, changes).ok());
    const std::unique_ptr<ConsensusLog> log = OpenConsensusLog(*files_, data_).value();
    const RawRaftNode::Members alone = {.voters = {MemberId(1)}};
    auto engine = RawRaftNode::Open(MemberId(1), *log->Read(), alone, kInitialLogPosition.index);
    ASSERT_TRUE(engine.ok()) << engine.status();
    (*engine)->Campaign();
    const auto write = [&](bool with_state) {
      while (auto ready = (*engine)->Take()) {
        ASSERT_TRUE(log->Write(with_state ? ready->hard_state : "", ready->entries).ok());
        for (const RawRaftNode::Committed& entry : ready->committed)
          if (entry.member) (*engine)->ApplyMember(entry);
        (*engine)->Advance();
      }
    };
    write(true);
    ASSERT_TRUE((*engine)->ProposeMember(RawRaftNode::Change::kAddLearner, MemberId(4), ""));
    write(true);
    ASSERT_TRUE((*engine)->Propose(WriteTableChanges(7, changes)));
    write(false);
  }

  // Makes the cluster a closed one, in which the next identity gets the number `next_identity`.
  void Close(uint64_t next_identity, std::optional<uint64_t> grant_key = std::nullopt) {
    const auto tables = *MemberTables::Open(*files_, data_);
    Overlay changes(tables.get());
    v1::AuthorityRecord authority;
    authority.set_key("the key");
    authority.set_refuses_open(true);
    authority.set_state_number(7);
    PutRecord(changes, Table::kMeta, layout::kAuthorityKey, authority);
    PutNumber(changes, layout::kNextIdentityKey, next_identity);
    v1::IdentityRecord mount;
    mount.set_role(v1::ROLE_MOUNT);
    mount.set_name("web7");
    PutIdentity(changes, 1, mount);
    if (grant_key) {
      v1::GrantKeys keys;
      keys.add_keys()->set_number(*grant_key);
      PutRecord(changes, Table::kMeta, layout::kGrantKeysKey, keys);
    }
    ASSERT_TRUE(tables->Commit(changes).ok());
    ASSERT_TRUE(tables->Flush().ok());
  }

  TempDir dir_;
  const std::string data_ = dir_ / "data";
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  TinyNamespace names_;
};

TEST_F(ForcedStandaloneTest, Read_IncludesLogEntriesAndWritesNothing) {
  const auto survivor = ForcedStandalone::Read(*files_, data_);
  ASSERT_TRUE(survivor.ok()) << survivor.status();
  EXPECT_TRUE(Lookup((*survivor)->tables(), kRootInode, "in-log").ok());
  EXPECT_EQ((*survivor)->masters().masters_size(), 3);
  EXPECT_GE(*(*survivor)->NewestChangeNs(), names_.now());
  EXPECT_FALSE(Lookup(**ReadRocksDbTables(data_), kRootInode, "in-log").ok());
  EXPECT_TRUE(*HasConsensusLog(*files_, data_));
}

TEST_F(ForcedStandaloneTest, ForceStandalone_RestoresTablesAndLog) {
  ASSERT_TRUE((*ForcedStandalone::Read(*files_, data_))->ForceStandalone(kNow).ok());
  EXPECT_FALSE(*HasConsensusLog(*files_, data_));
  EXPECT_TRUE(HasReason(ForcedStandalone::Read(*files_, data_).status(), v1::INVALID));
  auto alone = OpenRocksDbTables(data_);
  ASSERT_TRUE(alone.ok()) << alone.status();
  EXPECT_TRUE(Lookup(**alone, kRootInode, "in-tables").ok());
  EXPECT_TRUE(Lookup(**alone, kRootInode, "in-log").ok());
  EXPECT_EQ(CheckTables(**alone)->fault_count, 0u);
  EXPECT_EQ(CheckTables(**alone)->sessions, 0u);
  EXPECT_EQ(GetMasters(**alone)->masters_size(), 0);
  EXPECT_EQ(GetMasters(**alone)->generation(), kNow / 1'000'000'000);
  EXPECT_GT(*GetNumber(**alone, layout::kNextInodeKey), 1u << 31);
}

TEST_F(ForcedStandaloneTest, ForceStandaloneInClosedCluster_ExistingIdentitiesStayValid) {
  Close(/*next_identity=*/2);
  ASSERT_TRUE((*ForcedStandalone::Read(*files_, data_))->ForceStandalone(kNow).ok());
  const auto alone = OpenRocksDbTables(data_);
  ASSERT_TRUE(alone.ok()) << alone.status();
  const auto authority = *FindAuthority(**alone);
  ASSERT_TRUE(authority);
  EXPECT_EQ(authority->key(), "the key");
  // Peers may have seen a higher state number from the lost masters.
  EXPECT_EQ(authority->state_number(), kNow / 1'000'000'000);
  EXPECT_EQ((*FindIdentity(**alone, 1))->name(), "web7");
  EXPECT_THAT(ReadSecurityState(**alone)->ended(), Not(Contains(1u)));
  EXPECT_FALSE(*MustClose(**alone));
}

// A lost master may also have revoked such an identity.
TEST_F(ForcedStandaloneTest, ForceStandaloneInClosedCluster_IdentitiesFromLostMastersAreRefused) {
  Close(/*next_identity=*/12);
  ASSERT_TRUE((*ForcedStandalone::Read(*files_, data_))->ForceStandalone(kNow).ok());
  const auto alone = OpenRocksDbTables(data_);
  ASSERT_TRUE(alone.ok()) << alone.status();
  const auto ended = ReadSecurityState(**alone)->ended();
  const uint64_t next = *GetNumber(**alone, layout::kNextIdentityKey);
  EXPECT_GT(next, 100u);
  EXPECT_THAT(ended, AllOf(Contains(12u), Contains(next - 1)));
  EXPECT_THAT(ended, Not(AnyOf(Contains(11u), Contains(next))));
}

// Chunkservers reject a grant key that is older than one they have seen.
TEST_F(ForcedStandaloneTest, ForceStandaloneInClosedCluster_GrantKeyIsNewerThanAnyBefore) {
  constexpr uint64_t kSeconds = kNow / 1'000'000'000;
  Close(/*next_identity=*/2, /*grant_key=*/kSeconds - 3600);
  ASSERT_TRUE((*ForcedStandalone::Read(*files_, data_))->ForceStandalone(kNow).ok());
  const auto alone = OpenRocksDbTables(data_);
  ASSERT_TRUE(alone.ok()) << alone.status();
  const v1::GrantKeys keys = *ReadGrantKeys(**alone);
  ASSERT_EQ(keys.keys_size(), 1);
  EXPECT_EQ(keys.keys(0).number(), kSeconds);
}

// Switching to the new tables is the commit point, after which leftover Raft files are ignored.
TEST_F(ForcedStandaloneTest, ForceStandalone_InterruptedAfterCommitPoint_IsStandalone) {
  std::filesystem::copy(data_, dir_ / "before", std::filesystem::copy_options::recursive);
  ASSERT_TRUE((*ForcedStandalone::Read(*files_, data_))->ForceStandalone(kNow).ok());
  std::filesystem::copy(dir_ / "before/member", data_ + "/member");
  std::filesystem::copy(dir_ / "before/consensus", data_ + "/consensus",
                        std::filesystem::copy_options::recursive);
  EXPECT_FALSE(*HasConsensusLog(*files_, data_));
  {
    auto alone = OpenRocksDbTables(data_);
    ASSERT_TRUE(alone.ok()) << alone.status();
    EXPECT_TRUE(Lookup(**alone, kRootInode, "in-log").ok());
  }
  // The master can become replicated again.
  ConsensusLog::Self self;
  self.member = MemberId(4);
  ASSERT_TRUE(CreateConsensusLog(*files_, data_, self, kInitialLogPosition).ok());
  EXPECT_EQ((*OpenConsensusLog(*files_, data_))->self().member, MemberId(4));
  const auto tables = MemberTables::Open(*files_, data_);
  ASSERT_TRUE(tables.ok()) << tables.status();
  EXPECT_EQ((*tables)->position(), kInitialLogPosition);
  EXPECT_EQ((*tables)->snapshot_position(), kInitialLogPosition);
}

}  // namespace
}  // namespace appendfs
