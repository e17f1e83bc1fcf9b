#include <numeric>

#include "common/util/crc32c.h"
#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_F(ManagerTest, OpenTail_NewFile_ChunkOnThreeServers) {
  StartCluster(4);
  InodeId inode = MakeFile("a");
  auto chunk = OpenTail(inode);
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_EQ(chunk->replicas_size(), 3);
  EXPECT_EQ(chunk->state(), v1::OPEN);
  EXPECT_EQ(fleet_.Holders(chunk->handle()).size(), 3u);
  for (const v1::ServerAddress& replica : chunk->replicas()) {
    EXPECT_EQ(ServerOf(replica).address, replica.address());
    EXPECT_EQ(ServerOf(replica).replicas[chunk->handle()].primary,
              replica.server_id() == chunk->primary_id());
  }
}

TEST_F(ManagerTest, OpenTail_ServersOfThePreparedChunkAreLost_ChunkOnTheOthers) {
  StartCluster(5);
  const v1::Chunk first = OpenTail(MakeFile("first")).value();  // reserves handles
  const InodeId inode = MakeFile("a");
  manager_->PrepareFirstChunk(inode, ClientId(1));
  time_.RunFor(milliseconds(100));
  std::set<uint64_t> lost;
  for (size_t i = 0; i < fleet_.size() && lost.size() < 2; ++i) {
    if (!fleet_[i].replicas.contains(first.handle() + 1)) continue;
    lost.insert(fleet_[i].id);
    fleet_.Kill(i);
  }
  ASSERT_EQ(lost.size(), 2u);
  time_.RunFor(seconds(3));
  ASSERT_FALSE(manager_->TakeFirstChunk(inode, kRootInode));
  const auto chunk = OpenTail(inode);
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_EQ(chunk->replicas_size(), 3);
  for (const v1::ServerAddress& replica : chunk->replicas())
    EXPECT_FALSE(lost.contains(replica.server_id()));
}

TEST_F(ManagerTest, OpenTail_TwoConcurrentRequests_OneChunk) {
  StartCluster(3);
  InodeId inode = MakeFile("a");
  auto first = StartOpenTail(inode), second = StartOpenTail(inode);
  time_.RunFor(seconds(1));
  ASSERT_TRUE(first->answer && first->answer->ok());
  ASSERT_TRUE(second->answer && second->answer->ok());
  EXPECT_EQ((*first->answer)->handle(), (*second->answer)->handle());
  EXPECT_EQ(fleet_[0].creates, 1);
  auto third = OpenTail(inode);
  EXPECT_EQ(third->handle(), (*first->answer)->handle());
}

TEST_F(ManagerTest, OpenTail_FilesOfOneClient_OnePrimary_AlsoWhenThatOneIsLost) {
  StartCluster(3);
  std::vector<v1::Chunk> tails;
  for (int i = 0; i < 10; ++i) tails.push_back(OpenTail(MakeFile(StrCat("f", i))).value());
  for (const v1::Chunk& tail : tails) EXPECT_EQ(tail.primary_id(), tails[0].primary_id());
  fleet_.Kill(PrimaryOf(tails[0]));
  std::set<uint64_t> next;
  for (const v1::Chunk& tail : tails)
    next.insert(OpenTail(InodeId(tail.inode()), &tail).value().primary_id());
  EXPECT_EQ(next.size(), 1u);
  EXPECT_FALSE(next.contains(tails[0].primary_id()));
}

TEST_F(ManagerTest, OpenTail_ManyFilesWithABusyServer_PrimariesSpread) {
  fleet_.Add();
  fleet_[0].append_byte_rate = 100 << 20;
  StartCluster(3);
  std::map<uint64_t, int> primaries;
  for (int i = 0; i < 30; ++i) primaries[OpenTail(MakeFile(StrCat("f", i)))->primary_id()]++;
  EXPECT_EQ(primaries.size(), 3u);
  for (auto [server, count] : primaries) EXPECT_EQ(count, 10) << "server " << server;
}

TEST_F(ManagerTest, OpenTail_NoSuchInode_NoEntry) {
  StartCluster(3);
  EXPECT_TRUE(HasReason(OpenTail(InodeId(999)).status(), v1::NO_ENTRY));
  EXPECT_TRUE(HasReason(OpenTail(kRootInode).status(), v1::INVALID));
}

TEST_F(ManagerTest, OpenTail_SessionEnded_SessionExpired) {
  StartCluster(3);
  sessions_.ended.insert(ClientId(1));
  EXPECT_TRUE(HasReason(OpenTail(MakeFile("a")).status(), v1::SESSION_EXPIRED));
}

TEST_F(ManagerTest, OpenTail_CreateFailsOnOne_ChunkOnTheOthersUnderAnotherHandle) {
  StartCluster(3);
  fleet_[1].refuse_creates = true;
  auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_EQ(chunk->replicas_size(), 2);
  for (const v1::ServerAddress& replica : chunk->replicas())
    EXPECT_NE(replica.server_id(), fleet_[1].id);
  time_.RunFor(seconds(1));
  for (size_t i : {0u, 2u}) EXPECT_EQ(fleet_[i].replicas.size(), 1u) << "the first try is deleted";
}

TEST_F(ManagerTest, OpenTail_GrantOutdated_TheSameTailWithoutARecovery) {
  StartCluster(3);
  const InodeId inode = MakeFile("a");
  const v1::Chunk chunk = OpenTail(inode).value();
  const absl::StatusOr<v1::Chunk> again = OpenTail(inode, &chunk, v1::GRANT_OUTDATED);
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->handle(), chunk.handle());
  EXPECT_EQ(again->epoch(), chunk.epoch());
  EXPECT_EQ(log_->recoveries, 0);
}

TEST_F(ManagerTest, OpenTail_ServerJustDied_AnsweredWithinTensOfMilliseconds) {
  StartCluster(4);
  fleet_.Kill(2);
  const Duration asked = time_.Monotonic();
  auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_EQ(chunk->replicas_size(), 3) << "the fourth server takes its place";
  EXPECT_LT(time_.Monotonic() - asked, milliseconds(50));
}

TEST_F(ManagerTest, OpenTail_ServerHangs_AnsweredWithoutIt) {
  StartCluster(3);
  fleet_[2].health = FakeServer::Health::kHung;
  const Duration asked = time_.Monotonic();
  auto chunk = OpenTail(MakeFile("a"));
  ASSERT_TRUE(chunk.ok()) << chunk.status();
  EXPECT_EQ(chunk->replicas_size(), 2);
  EXPECT_LT(time_.Monotonic() - asked, milliseconds(500));
}

TEST_F(ManagerTest, OpenTail_ServersFull_NoSpaceImmediately) {
  StartCluster(3);
  for (size_t i : {0u, 1u}) fleet_[i].available_bytes = 1000;
  time_.RunFor(seconds(1));
  const Duration asked = time_.Monotonic();
  EXPECT_TRUE(HasReason(OpenTail(MakeFile("a")).status(), v1::NO_SPACE));
  EXPECT_LT(time_.Monotonic() - asked, milliseconds(100));
}

TEST_F(ManagerTest, OpenTail_ServersFullJustAfterAPurge_WaitsBrieflyForTheirSpace) {
  StartCluster(3);
  for (const char* name : {"small", "large"}) ASSERT_TRUE(OpenTail(MakeFile(name)).ok());
  for (size_t i : {0u, 1u}) fleet_[i].available_bytes = 1000;
  time_.RunFor(seconds(1));
  RemoveFile("small");
  EXPECT_TRUE(HasReason(OpenTail(MakeFile("a")).status(), v1::NO_SPACE));

  time_.RunFor(seconds(5));
  RemoveFile("large");
  const auto pending = StartOpenTail(MakeFile("b"));
  time_.RunFor(milliseconds(500));
  for (size_t i : {0u, 1u}) fleet_[i].available_bytes = fleet_[2].available_bytes;
  ASSERT_TRUE(time_.RunUntil([&] { return pending->answer.has_value(); }, seconds(10)));
  EXPECT_TRUE(pending->answer->ok()) << pending->answer->status();
}

// NO_SPACE is final: writers would drop their queued appends.
TEST_F(ManagerTest, OpenTail_AfterATakeoverTheFullOnesRegisterFirst_WaitsForTheOthers) {
  StartCluster(5);
  for (size_t i : {0u, 1u, 2u}) fleet_[i].available_bytes = 1000;
  const InodeId inode = MakeFile("a");
  StopMaster();
  for (size_t i : {3u, 4u}) fleet_.Kill(i);
  StartMaster();
  time_.RunFor(seconds(1));
  const auto pending = StartOpenTail(inode);
  time_.RunFor(milliseconds(500));
  EXPECT_FALSE(pending->answer.has_value());
  for (size_t i : {3u, 4u}) fleet_.Start(i);
  time_.RunFor(seconds(3));
  ASSERT_TRUE(pending->answer.has_value());
  EXPECT_TRUE(pending->answer->ok()) << pending->answer->status();
}

TEST_F(ManagerTest, OpenTail_TooFewServers_QuorumLostAtTheDeadlineAndHealsWhenOneReturns) {
  StartCluster(3);
  fleet_.Kill(0);
  fleet_.Kill(1);
  time_.RunFor(seconds(3));
  InodeId inode = MakeFile("a");
  const Duration asked = time_.Monotonic();
  absl::Status status = OpenTail(inode, nullptr, v1::UNREACHABLE, seconds(2)).status();
  EXPECT_TRUE(HasReason(status, v1::QUORUM_LOST)) << status;
  EXPECT_NE(status.message().find("cs1:9410"), std::string::npos) << status;
  EXPECT_LT(time_.Monotonic() - asked, milliseconds(2100));
  auto pending = StartOpenTail(inode);
  fleet_.Start(0);
  ASSERT_TRUE(time_.RunUntil([&] { return pending->answer.has_value(); }, seconds(1)));
  ASSERT_TRUE(pending->answer->ok()) << pending->answer->status();
  EXPECT_EQ((*pending->answer)->replicas_size(), 2);
}

TEST_F(ManagerTest, OpenTail_FileRemovedMeanwhile_NoEntryAndNothingLeft) {
  StartCluster(3);
  InodeId inode = MakeFile("a");
  auto pending = StartOpenTail(inode);
  ASSERT_TRUE(time_.RunUntil([&] { return fleet_[0].creates == 1; }, seconds(1)));
  RemoveFile("a");
  ASSERT_TRUE(time_.RunUntil([&] { return pending->answer.has_value(); }, seconds(1)));
  EXPECT_TRUE(HasReason(pending->answer->status(), v1::NO_ENTRY)) << pending->answer->status();
  time_.RunFor(seconds(1));
  for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(fleet_[i].replicas.empty());
}

TEST_F(ManagerTest, OpenTail_MasterRestarted_SameChunk) {
  StartCluster(3);
  InodeId inode = MakeFile("a");
  auto before = OpenTail(inode);
  StopMaster();
  time_.RunFor(seconds(1));
  StartMaster();
  auto after = OpenTail(inode);
  ASSERT_TRUE(after.ok()) << after.status();
  EXPECT_EQ(after->handle(), before->handle());
  EXPECT_EQ(after->epoch(), before->epoch());
  for (const v1::ServerAddress& replica : after->replicas())
    EXPECT_FALSE(replica.address().empty());
  time_.RunFor(seconds(10));
  EXPECT_EQ(log_->recoveries, 0) << "nothing was wrong with it";
}

TEST_F(ManagerTest, OpenTail_NextChunk_InheritsDedupTableWithoutEndedSessions) {
  StartCluster(3);
  InodeId inode = MakeFile("a");
  auto chunk = OpenTail(inode);
  WriteAll(*chunk, "hello");
  for (uint64_t client : {1, 2}) {
    for (FakeServer::Replica* replica : fleet_.Holders(chunk->handle())) {
      v1::ClientMemory& memory = *replica->memory.add_clients();
      memory.set_client_id(client);
      memory.add_outcomes()->set_sequence(7);
    }
  }
  sessions_.ended.insert(ClientId(2));
  auto next = OpenTail(inode, &*chunk, v1::CHUNK_FULL);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->base_offset(), 5u);
  for (FakeServer::Replica* replica : fleet_.Holders(next->handle())) {
    ASSERT_EQ(replica->memory.clients_size(), 1);
    EXPECT_EQ(replica->memory.clients(0).client_id(), 1u);
  }
}

class ManagerEndTest : public ManagerTest {
 protected:
  // Creates a file with a single chunk that contains "hello".
  void SetUp() override {
    StartCluster(3);
    inode_ = MakeFile("a");
    chunk_ = *OpenTail(inode_);
    WriteAll(chunk_, "hello");
  }
  // Has the primary report the chunk as full. `holders` are the servers that have all of it
  // durably.
  void ReportFull(const std::vector<uint64_t>& holders) {
    v1::ServerEvent event;
    event.set_kind(v1::ServerEvent::CHUNK_IS_FULL);
    event.set_handle(chunk_.handle());
    event.set_epoch(chunk_.epoch());
    event.mutable_end()->set_length(5);
    event.mutable_end()->set_crc32c(Crc32c("hello"));
    event.mutable_end()->mutable_memory()->add_clients()->set_client_id(1);
    for (uint64_t holder : holders) event.mutable_end()->add_holders(holder);
    FakeServer& primary = fleet_[PrimaryOf(chunk_)];
    primary.events.push_back(event);
    time_.RunUntil([&] { return primary.events.empty(); }, seconds(2));
    time_.RunFor(milliseconds(10));
  }
  // Sets a quota on the root directory.
  void SetQuota(uint64_t max_bytes) {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(kRootInode.value());
    op.mutable_set_quota()->set_max_bytes(max_bytes);
    EXPECT_FALSE(log_->Apply(op)->has_error());
    op.mutable_count_quotas();
    while (log_->Apply(op)->id() != 0) continue;
  }
  // Returns the bytes that the master has reserved for the file's next chunk.
  absl::StatusOr<uint64_t> Reserve(InodeId inode) {
    v1::OpenTailRequest request;
    request.set_client_id(1);
    request.set_inode(inode.value());
    request.set_reserves_next(true);
    std::optional<absl::StatusOr<v1::Chunk>> tail;
    manager_->OpenTail(request, time_.Monotonic() + seconds(1),
                       [&](absl::StatusOr<v1::Chunk> answer) { tail = std::move(answer); });
    if (!time_.RunUntil([&] { return tail.has_value(); }, seconds(1)))
      return absl::DeadlineExceededError("OpenTail was never answered");
    if (!tail->ok()) return tail->status();
    return (*tail)->reserved_bytes();
  }
  int Creates() { return fleet_[0].creates + fleet_[1].creates + fleet_[2].creates; }
  int Fences() { return fleet_[0].fences + fleet_[1].fences + fleet_[2].fences; }

  InodeId inode_;
  v1::Chunk chunk_;
};

TEST_F(ManagerEndTest, PrimaryReportsTheEnd_NextChunkPreallocatedWithoutFencing) {
  ReportFull({});
  EXPECT_EQ(Creates(), 6) << "both chunks";
  EXPECT_EQ(log_->recoveries, 0) << "what it took is being committed";
  ReportFull({fleet_[0].id, fleet_[1].id, fleet_[2].id});
  const Duration asked = time_.Monotonic();
  auto next = OpenTail(inode_, &chunk_, v1::CHUNK_FULL);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_LT(time_.Monotonic() - asked, milliseconds(3)) << "but for the log";
  EXPECT_EQ(next->base_offset(), 5u);
  EXPECT_EQ(next->primary_id(), chunk_.primary_id()) << "the ways to it are in use";
  EXPECT_EQ(Creates(), 6);
  EXPECT_EQ(Fences(), 0);
  for (FakeServer::Replica* replica : fleet_.Holders(next->handle()))
    EXPECT_EQ(replica->memory.clients_size(), 1);
}

TEST_F(ManagerEndTest, NoFurtherAppend_PreallocatedChunkIsDeleted) {
  ReportFull({fleet_[0].id, fleet_[1].id});
  EXPECT_EQ(Creates(), 6);
  time_.RunFor(seconds(8));
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(fleet_[i].replicas.size(), 1u);
  EXPECT_EQ(Plan(inode_).chunks_size(), 1);
  EXPECT_EQ(Plan(inode_).chunks(0).state(), v1::SEALED);
}

TEST_F(ManagerEndTest, QuotaExhausted_RefusedImmediatelyUntilItIsRaised) {
  ReportFull({});
  ReportFull({fleet_[0].id, fleet_[1].id, fleet_[2].id});
  SetQuota(5);
  for (int i = 0; i < 2; ++i) {
    const Duration asked = time_.Monotonic();
    const absl::Status refused = OpenTail(inode_, &chunk_, v1::CHUNK_FULL).status();
    EXPECT_TRUE(HasReason(refused, v1::QUOTA_EXCEEDED)) << refused;
    EXPECT_LT(time_.Monotonic() - asked, milliseconds(10));
  }
  SetQuota(1 << 30);
  const auto next = OpenTail(inode_, &chunk_, v1::CHUNK_FULL);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->base_offset(), 5u);
}

TEST_F(ManagerEndTest, Quota_ManyOpenChunks_ShareWhatIsLeft) {
  constexpr uint64_t kFiles = 40, kMiB = 1 << 20;
  const uint64_t quota = 6 * chunk_.capacity();
  SetQuota(quota);
  manager_->ReviewQuotas();
  time_.RunFor(milliseconds(100));
  std::vector<uint64_t> capacities = {chunk_.capacity()};
  for (uint64_t i = 0; i < kFiles; ++i)
    capacities.push_back(OpenTail(MakeFile(StrCat("log", i))).value().capacity());
  EXPECT_EQ(capacities[1], chunk_.capacity()) << "far from the quota, chunks have their full size";
  EXPECT_EQ(capacities.back(), kMiB);
  EXPECT_LE(std::reduce(capacities.begin(), capacities.end()), quota + kFiles * kMiB);
}

TEST_F(ManagerEndTest, Quota_SetBelowTheRoomOfAnOpenChunk_SealsIt) {
  for (const uint64_t quota : {chunk_.capacity(), chunk_.capacity() / 2}) {
    EXPECT_EQ(Plan(inode_).chunks(0).state(), v1::OPEN);
    SetQuota(quota);
    manager_->ReviewQuotas();
    time_.RunFor(seconds(1));
  }
  EXPECT_EQ(Plan(inode_).chunks(0).state(), v1::SEALED);
  EXPECT_LE(OpenTail(inode_).value().capacity(), chunk_.capacity() / 8);
}

TEST_F(ManagerEndTest, Reserve_QuotaIsLoweredAfterwards_OnlyTheReservedChunkIsGranted) {
  EXPECT_EQ(Reserve(inode_).value(), chunk_.capacity());
  SetQuota(1);
  time_.RunFor(seconds(45));  // the writer's chunkservers may stall for this long
  ReportFull({fleet_[0].id, fleet_[1].id, fleet_[2].id});
  const auto next = OpenTail(inode_, &chunk_, v1::CHUNK_FULL);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->capacity(), chunk_.capacity());
  EXPECT_EQ(Reserve(inode_).value(), 0u);
  WriteAll(*next, "more");
  const absl::Status refused = OpenTail(inode_, &*next, v1::CHUNK_FULL).status();
  EXPECT_TRUE(HasReason(refused, v1::QUOTA_EXCEEDED)) << refused;
}

TEST_F(ManagerEndTest, Reserve_QuotaHasRoomForOneStream_SecondIsRefusedUntilTheFirstExpires) {
  const InodeId other = MakeFile("other");
  ASSERT_TRUE(OpenTail(other).ok());
  SetQuota((1 << 30) + 3 * chunk_.capacity());
  EXPECT_EQ(Reserve(inode_).value(), chunk_.capacity());
  EXPECT_EQ(Reserve(inode_).value(), chunk_.capacity()) << "a renewal does not count twice";
  EXPECT_EQ(Reserve(other).value(), 0u);
  time_.RunFor(seconds(31));
  EXPECT_EQ(Reserve(other).value(), chunk_.capacity());
}

TEST_F(ManagerEndTest, Reserve_ServersAreAlmostFull_Refused) {
  for (size_t i = 0; i < 2; ++i) fleet_[i].available_bytes = 1 << 30;
  time_.RunFor(seconds(1));
  EXPECT_EQ(Reserve(inode_).value(), 0u);
}

TEST_F(ManagerEndTest, Reserve_NoOpenChunk_CreatesNone) {
  EXPECT_TRUE(HasReason(Reserve(MakeFile("empty")).status(), v1::CHUNK_SEALED));
  EXPECT_EQ(Creates(), 3);
}

TEST_F(ManagerEndTest, PreallocatedChunkDroppedEarly_NextChunkHasThreeReplicas) {
  const size_t primary = PrimaryOf(chunk_);
  fleet_[(primary + 1) % 3].command_delay = milliseconds(200);
  ReportFull({fleet_[primary].id, fleet_[(primary + 2) % 3].id});
  SetQuota(1000);  // the next chunk must be smaller than the preallocated one
  const auto next = OpenTail(inode_, &chunk_, v1::CHUNK_FULL);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->replicas_size(), 3);
  EXPECT_EQ(Creates(), 9);
}

TEST_F(ManagerEndTest, ChunkEndsAtAnotherOffset_AnotherIsCreated) {
  ReportFull({});
  fleet_.Kill(PrimaryOf(chunk_));
  for (size_t i = 0; i < 3; ++i)
    if (auto replica = fleet_[i].replicas.find(chunk_.handle());
        replica != fleet_[i].replicas.end())
      replica->second.data = "hell";  // the append in flight is lost
  auto next = OpenTail(inode_, &chunk_, v1::CHUNK_FULL);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->base_offset(), 4u);
  EXPECT_GT(Creates(), 6);
}

}  // namespace
}  // namespace appendfs
