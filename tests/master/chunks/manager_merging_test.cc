// Tests chunk merging end to end, from a file's chunk list to the replicas on the servers.

#include <gmock/gmock.h>

#include <random>

#include "tests/common/test_seed.h"
#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ManagerMergingTest : public ManagerTest {
 protected:
  ManagerMergingTest() {
    options_.merging.scan_interval = seconds(10);  // more than a test needs to write its file
    options_.merging.keep_parts = seconds(20);
  }

  // Appends to the file and seals its last chunk. The chunk is parked instead if a server was lost
  // in the meantime. Returns false if the file cannot be appended to now.
  bool AppendChunk(InodeId inode, const std::string& bytes) {
    auto chunk = OpenTail(inode);
    if (!chunk.ok()) return false;
    WriteAll(*chunk, bytes);
    auto sealed = [&] {
      auto record = GetChunk(*tables_->Snapshot(), ChunkHandle(chunk->handle()));
      if (!record.ok() || !record->has_value()) return true;
      *chunk = (*record)->chunk();
      return chunk->state() == v1::SEALED || chunk->state() == v1::PARKED;
    };
    for (int attempt = 0; attempt < 20; ++attempt) {
      if (chunk->primary_id() != 0) {
        v1::ServerEvent event;
        event.set_kind(v1::ServerEvent::CHUNK_IS_FULL);
        event.set_handle(chunk->handle());
        event.set_epoch(chunk->epoch());
        fleet_[PrimaryOf(*chunk)].events.push_back(event);
      }
      if (time_.RunUntil(sealed, seconds(1))) return true;
    }
    ADD_FAILURE() << "chunk " << chunk->handle() << " is not sealed";
    return true;
  }
  // Returns the content that a reader with a fresh plan gets, with "?" for a chunk that no replica
  // has.
  std::string Content(InodeId inode) { return ContentOf(Plan(inode)); }
  std::string ContentOf(const v1::FilePlan& plan) {
    std::string content;
    for (const v1::Chunk& chunk : plan.chunks()) {
      EXPECT_EQ(chunk.base_offset(), content.size());
      std::string bytes = "?";
      const bool settled = chunk.state() == v1::SEALED || chunk.state() == v1::PARKED;
      for (FakeServer::Replica* replica : fleet_.Holders(chunk.handle()))
        if (!settled || replica->data.size() == chunk.length()) bytes = replica->data;
      content += bytes;
    }
    return content;
  }
  // Counts the conform commands on all servers.
  int Conforms() {
    int count = 0;
    for (size_t i = 0; i < fleet_.size(); ++i) count += fleet_[i].conforms;
    return count;
  }
  // Counts the replicas on all servers.
  size_t Replicas() {
    size_t count = 0;
    for (size_t i = 0; i < fleet_.size(); ++i) count += fleet_[i].replicas.size();
    return count;
  }
};

TEST_F(ManagerMergingTest, SmallChunks_AreMerged_AndThePartsDeletedLater) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  std::string all;
  for (int i = 0; i < 6; ++i) {
    const std::string bytes = StrCat("part ", i, "\n");
    ASSERT_TRUE(AppendChunk(inode, bytes));
    all += bytes;
  }
  const v1::FilePlan before = Plan(inode);
  ASSERT_EQ(before.chunks_size(), 6);
  ASSERT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(15)));
  EXPECT_EQ(Content(inode), all);
  EXPECT_EQ(Plan(inode).chunks(0).replicas_size(), 3);
  EXPECT_EQ(Plan(inode).chunks(0).index(), 4u);
  // A reader with the old plan can continue.
  time_.RunFor(seconds(10));
  EXPECT_EQ(ContentOf(before), all);
  time_.RunFor(seconds(15));
  EXPECT_EQ(Replicas(), 6u);
  EXPECT_EQ(Content(inode), all);
  EXPECT_EQ(Status().health(), "ok");
  // The file can still be appended to.
  ASSERT_TRUE(AppendChunk(inode, "more"));
  EXPECT_EQ(Content(inode), all + "more");
}

TEST_F(ManagerMergingTest, MergedReplicas_HaveTheTimeOfTheLastAppend) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  const uint64_t last = Plan(inode).chunks(2).handle();  // the fourth is not merged
  const uint64_t newest = (*GetChunk(*tables_->Snapshot(), ChunkHandle(last)))->mtime_ns();
  ASSERT_GT(newest, 0u);
  ASSERT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(15)));
  const std::vector<FakeServer::Replica*> merged = fleet_.Holders(Plan(inode).chunks(0).handle());
  EXPECT_EQ(merged.size(), 3u);
  for (const FakeServer::Replica* replica : merged) EXPECT_EQ(replica->mtime_ns, newest);
}

TEST_F(ManagerMergingTest, MasterRestart_PartsAreKeptJustAsLong) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  const v1::FilePlan before = Plan(inode);
  ASSERT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(15)));
  StopMaster();
  StartMaster();
  time_.RunFor(seconds(12));
  EXPECT_EQ(ContentOf(before), Content(inode));
  time_.RunFor(seconds(15));
  EXPECT_EQ(Replicas(), 6u);
}

TEST_F(ManagerMergingTest, KeepMerged_Changed_AppliesToLaterMerges) {
  StartCluster(3);
  manager_->fleet().SetKeepMerged(seconds(60));
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  const v1::FilePlan before = Plan(inode);
  ASSERT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(15)));
  manager_->fleet().SetKeepMerged(seconds(15));
  time_.RunFor(seconds(50));
  EXPECT_EQ(ContentOf(before), Content(inode));
  time_.RunFor(seconds(15));
  EXPECT_EQ(Replicas(), 6u);
}

TEST_F(ManagerMergingTest, AServerIsMissing_NothingIsMerged) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  fleet_.Kill(1);
  time_.RunFor(seconds(20));
  EXPECT_EQ(Plan(inode).chunks_size(), 4);
  fleet_.Start(1);
  EXPECT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(20)));
}

TEST_F(ManagerMergingTest, FileRemovedDuringMerge_NoReplicaIsLeft) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  // Wait until the new chunk exists, but is not in the file yet.
  ASSERT_TRUE(time_.RunUntil([&] { return fleet_[0].replicas.size() == 5; }, seconds(15)));
  ASSERT_EQ(Plan(inode).chunks_size(), 4);
  RemoveFile("log");
  time_.RunFor(seconds(30));
  EXPECT_EQ(Replicas(), 0u);
}

TEST_F(ManagerMergingTest, FileInTheTrash_StaysAsItIs) {
  StartCluster(3);
  v1::MetaOp trash;
  trash.mutable_set_trash()->set_keep_seconds(3600);
  ASSERT_TRUE(log_->Apply(trash).ok());
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  RemoveFile("log");
  time_.RunFor(seconds(1));  // sealing the last chunk also sends conforms
  const int before = Conforms();
  time_.RunFor(seconds(60));
  EXPECT_EQ(Conforms(), before);
  EXPECT_EQ(Replicas(), 12u);
}

TEST_F(ManagerMergingTest, CorruptParts_AreRetriedWithBackoff) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  // Corrupt a part without any server noticing.
  for (FakeServer::Replica* replica : fleet_.Holders(Plan(inode).chunks(1).handle()))
    replica->data = "corrupted!";
  time_.RunFor(seconds(1));
  const int before = Conforms();
  time_.RunFor(seconds(600));
  EXPECT_GT(Conforms(), before);
  EXPECT_LE(Conforms(), before + 6 * 3);  // after 10 s, 20 s, 40 s ...
  EXPECT_EQ(Plan(inode).chunks_size(), 4);
}

TEST_F(ManagerMergingTest, PermanentlyLostChunk_DoesNotBlockMerging) {
  StartCluster(3);
  const InodeId lost = MakeFile("lost"), inode = MakeFile("log");
  ASSERT_TRUE(AppendChunk(lost, "some bytes"));
  DamageAll(Plan(lost).chunks(0).handle());
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  EXPECT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(30)));
}

// A server's disk fails after it has responded, and before the last server has.
TEST_F(ManagerMergingTest, ReplicaLostAfterItWasBuilt_DoesNotCount) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  fleet_[2].command_delay = seconds(10);
  ASSERT_TRUE(time_.RunUntil([&] { return fleet_[1].replicas.size() == 5; }, seconds(15)));
  fleet_[2].command_delay = {};
  fleet_.Kill(0);
  fleet_[0].replicas.erase(std::prev(fleet_[0].replicas.end()));
  fleet_.Start(0);
  time_.RunFor(seconds(5));
  fleet_.Kill(2);
  time_.RunFor(seconds(10));
  EXPECT_EQ(Plan(inode).chunks_size(), 4) << "only one server had the merged chunk";
}

TEST_F(ManagerMergingTest, ReplicaDamagedBeforeItsChunkIsLogged_IsRebuilt) {
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(AppendChunk(inode, "some bytes"));
  fleet_[1].command_delay = fleet_[2].command_delay = seconds(5);
  ASSERT_TRUE(time_.RunUntil([&] { return fleet_[0].replicas.size() == 5; }, seconds(15)));
  const uint64_t merged = fleet_[0].replicas.rbegin()->first;
  DamageAll(merged);  // only one replica exists so far
  ASSERT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() == 2; }, seconds(10)));
  time_.RunFor(seconds(12));
  EXPECT_FALSE(fleet_[0].replicas.at(merged).damaged);
}

TEST_F(ManagerMergingTest, FileIsDeleted_ThePartsOfItsMergesGoWithIt) {
  options_.merging.keep_parts = seconds(100);
  StartCluster(3);
  const InodeId inode = MakeFile("log");
  for (int merge = 0; merge < 2; ++merge) {
    for (int i = 0; i < 8; ++i) ASSERT_TRUE(AppendChunk(inode, "a secret\n"));
    ASSERT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() <= 3; }, seconds(15)));
  }
  ASSERT_GT(Replicas(), 3u * 16);
  RemoveFile("log");
  EXPECT_TRUE(time_.RunUntil([&] { return Replicas() == 0; }, seconds(10)));
  time_.RunFor(seconds(120));
  EXPECT_EQ(Status().health(), "ok");
}

// Kills servers and the master between any two steps. The file must stay intact, and in the end its
// small chunks must be merged without leftover replicas.
TEST_F(ManagerMergingTest, RandomFailures_TheFileIsWholeAtEveryStep) {
  options_.merging.scan_interval = seconds(2);
  options_.merging.keep_parts = seconds(3);
  StartCluster(4);
  std::mt19937 random(TestSeed());
  auto chance = [&](int in) { return random() % in == 0; };
  const InodeId inode = MakeFile("log");
  std::string all;
  for (int round = 0; round < 60; ++round) {
    const std::string bytes = StrCat("round ", round, std::string(random() % 50, '.'), "\n");
    if (AppendChunk(inode, bytes)) all += bytes;
    std::optional<size_t> down;
    if (chance(4)) fleet_.Kill(*(down = random() % fleet_.size()));
    for (int step = 0; step < 20; ++step) {
      time_.RunFor(chance(3) ? milliseconds(random() % 400) : std::chrono::microseconds(700));
      ASSERT_EQ(Content(inode), all) << "round " << round;
      if (chance(40)) {
        StopMaster();
        StartMaster();
      }
    }
    if (down) fleet_.Start(*down);
  }
  EXPECT_TRUE(time_.RunUntil([&] { return Plan(inode).chunks_size() <= 12; }, seconds(300)));
  time_.RunFor(seconds(60));
  EXPECT_EQ(Content(inode), all);
  // A merged chunk that a stopped master did not log any more is unknown, and stays in quarantine.
  EXPECT_EQ(Replicas() - Status().quarantined_replicas(), 3u * Plan(inode).chunks_size());
}

}  // namespace
}  // namespace appendfs
