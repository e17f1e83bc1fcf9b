// Tests how the dedup entries of silent spools leave a log's chunks, and how they come back.

#include <gmock/gmock.h>

#include "master/state/accepted_batches.h"
#include "master/state/dormant_entries.h"
#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;

class ManagerDormantTest : public ManagerTest {
 protected:
  ManagerDormantTest() {
    StartCluster(3);
    file_ = log_id_ = MakeFile("app.log");
    tail_ = OpenTail(file_).value();
  }

  FakeServer::Replica& Primary() { return fleet_[PrimaryOf(tail_)].replicas.at(tail_.handle()); }
  // A new spool appends two batches of one byte, and falls silent. The first has no checksum.
  uint64_t AddLostHost() {
    v1::MetaOp op;
    op.mutable_open_session();
    v1::ClientMemory entry;
    entry.set_client_id(log_->Apply(op)->id());
    for (const uint64_t sequence : {7, 9}) {
      v1::ClientMemory::Outcome& outcome = *entry.add_outcomes();
      outcome.set_sequence(sequence);
      outcome.set_offset(tail_.base_offset() + Primary().data.size());
      outcome.set_length(1);
      WriteAll(tail_, "x");
    }
    entry.mutable_outcomes(1)->set_crc32c(99);
    for (const v1::ServerAddress& member : tail_.replicas())
      *ServerOf(member).replicas.at(tail_.handle()).memory.add_clients() = entry;
    sessions_.silent.emplace(entry.client_id());
    return entry.client_id();
  }
  v1::ServerEvent& Report(v1::ServerEvent::Kind kind) {
    v1::ServerEvent& event = fleet_[PrimaryOf(tail_)].events.emplace_back();
    event.set_kind(kind);
    event.set_handle(tail_.handle());
    event.set_epoch(tail_.epoch());
    return event;
  }
  void Roll() { tail_ = OpenTail(file_, &tail_, v1::CHUNK_FULL).value(); }
  // The master creates the next chunk before this one is sealed.
  void Fill() {
    v1::ChunkEnd& end = *Report(v1::ServerEvent::CHUNK_IS_FULL).mutable_end();
    end.set_length(Primary().data.size());
    *end.mutable_memory() = Primary().memory;
    time_.RunFor(seconds(2));
    Roll();
  }
  void Park() {
    Report(v1::ServerEvent::CHUNK_IS_IDLE);
    EXPECT_TRUE(time_.RunUntil([&] { return Plan(file_).chunks().rbegin()->state() == v1::PARKED; },
                               seconds(2)));
  }
  void Rotate() {
    Park();
    v1::MetaOp op;
    op.set_now_ns(time_.WallNanos());
    op.mutable_rotate()->set_parent(kRootInode.value());
    op.mutable_rotate()->set_name("app.log");
    op.mutable_rotate()->set_inode(file_.value());
    file_ = InodeId(log_->Apply(op)->rotated().successor());
    tail_ = OpenTail(file_).value();
  }
  std::shared_ptr<Pending> StartWake(uint64_t client) {
    v1::OpenTailRequest request;
    request.set_client_id(client);
    request.set_inode(file_.value());
    request.set_failed_handle(tail_.handle());
    request.set_failed_epoch(tail_.epoch());
    request.set_is_dormant(true);
    auto pending = std::make_shared<Pending>();
    manager_->OpenTail(
        request, time_.Monotonic() + seconds(10),
        [pending](absl::StatusOr<v1::Chunk> tail) { pending->answer = std::move(tail); });
    return pending;
  }
  void Wake(uint64_t client) {
    const auto pending = StartWake(client);
    EXPECT_TRUE(time_.RunUntil([&] { return pending->answer.has_value(); }, seconds(11)));
    tail_ = pending->answer.value_or(absl::UnknownError("no answer")).value();
  }
  // Returns the number of steps.
  int Trim() {
    v1::MetaOp op;
    int steps = 0;
    for (std::string from(layout::kDormantPrefix); !from.empty(); ++steps) {
      op.mutable_forget_clients()->set_dormant_from(from);
      from = log_->Apply(op)->next_key();
    }
    return steps;
  }
  std::vector<uint64_t> ClientsInTail() {
    std::vector<uint64_t> clients;
    for (const auto& entry : Primary().memory.clients()) clients.push_back(entry.client_id());
    return clients;
  }
  bool HasRow(uint64_t client) { return IsDormant(*tables_, log_id_, ClientId(client)).value(); }

  InodeId file_, log_id_;
  v1::Chunk tail_;
};

TEST_F(ManagerDormantTest, SilentSpool_LeavesTheChunksAndReturnsWithItsOffsetsInTheLog) {
  const uint64_t active = AddLostHost();
  sessions_.silent.clear();
  Rotate();
  const uint64_t lost = AddLostHost();
  Fill();
  EXPECT_THAT(ClientsInTail(), ElementsAre(active));
  EXPECT_TRUE(HasRow(lost) && HasRow(0) && !HasRow(active));

  WriteAll(tail_, "more");
  Rotate();
  StopMaster();
  StartCluster(3);
  Wake(lost);
  ASSERT_THAT(ClientsInTail(), ElementsAre(active, lost));
  const v1::ClientMemory& entry = Primary().memory.clients(1);
  EXPECT_EQ(entry.outcomes(0).ShortDebugString(), "sequence: 7 log_offset: 2");
  EXPECT_EQ(entry.outcomes(1).ShortDebugString(), "sequence: 9 crc32c: 99 log_offset: 3");
  EXPECT_FALSE(HasRow(0));
}

TEST_F(ManagerDormantTest, ChunkCreatedInAdvance_LacksEndedSessions) {
  sessions_.ended.emplace(AddLostHost());
  Fill();
  EXPECT_THAT(ClientsInTail(), IsEmpty());
  EXPECT_FALSE(HasRow(0));
}

TEST_F(ManagerDormantTest, RotationOfAParkedChunk_LeavesNoTableBehind) {
  const uint64_t active = AddLostHost();
  sessions_.silent.clear();
  Rotate();
  WriteAll(tail_, "more");
  const ChunkHandle parked(tail_.handle());
  Rotate();
  EXPECT_THAT(FindChunk(*tables_, parked)->value_or(v1::ChunkRecord()).memory().clients(),
              IsEmpty());
  EXPECT_THAT(ClientsInTail(), ElementsAre(active));
}

TEST_F(ManagerDormantTest, HostsThatReturnWithinASecond_ShareAChunk) {
  const uint64_t first = AddLostHost(), second = AddLostHost(), third = AddLostHost();
  Roll();
  Wake(first);
  sessions_.silent.clear();
  const auto waiting = StartWake(second);
  time_.RunFor(std::chrono::milliseconds(300));
  EXPECT_FALSE(waiting->answer.has_value());
  EXPECT_EQ(OpenTail(file_)->handle(), tail_.handle()) << "other writers do not wait";
  Wake(third);
  EXPECT_THAT(ClientsInTail(), ElementsAre(first, second, third));
}

TEST_F(ManagerDormantTest, ReturnToAFullCluster_LeavesTheChunkOpen) {
  const uint64_t lost = AddLostHost();
  Roll();
  for (size_t i = 0; i < 3; ++i) fleet_[i].available_bytes = 0;
  time_.RunFor(seconds(2));
  const auto refused = StartWake(lost);
  time_.RunFor(seconds(1));
  EXPECT_TRUE(HasReason(refused->answer.value_or(tail_).status(), v1::NO_SPACE));
  EXPECT_EQ(OpenTail(file_)->handle(), tail_.handle());
}

TEST_F(ManagerDormantTest, ParkedChunk_IsReplacedOnlyForManySilentSpools) {
  AddLostHost();
  const uint64_t handle = tail_.handle();
  Park();
  tail_ = OpenTail(file_).value();
  EXPECT_EQ(tail_.handle(), handle);
  for (int i = 0; i < 40; ++i) AddLostHost();
  Park();
  tail_ = OpenTail(file_).value();
  EXPECT_THAT(ClientsInTail(), IsEmpty());
}

TEST_F(ManagerDormantTest, AcceptedBatches_IncludeADormantEntry) {
  const uint64_t lost = AddLostHost();
  Roll();
  WriteAll(tail_, "more");
  Park();
  const v1::ClientMemory accepted = AcceptedBatches(*tables_, file_, ClientId(lost)).value();
  ASSERT_EQ(accepted.outcomes_size(), 2);
  EXPECT_EQ(accepted.outcomes(1).offset(), 1u);
}

TEST_F(ManagerDormantTest, Trim_DeletesARowOnlyWithItsSessionOrItsLog) {
  for (int i = 0; i < 600; ++i) AddLostHost();
  const uint64_t kept = AddLostHost(), ended = AddLostHost();
  Roll();
  Overlay changes(tables_.get());
  changes.Delete(Table::kSessions, layout::IdKey(ClientId(ended)));
  ASSERT_TRUE(tables_->Commit(changes).ok());
  EXPECT_EQ(Trim(), 2);
  EXPECT_TRUE(HasRow(kept) && !HasRow(ended));
  RemoveFile("app.log");
  Trim();
  EXPECT_FALSE(HasRow(0));
}

}  // namespace
}  // namespace appendfs
