// Tests pipelined replication on three engines. Server 1 is the primary, and 2 is the middle
// server.

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/chunkserver/engine/test_cluster.h"

namespace appendfs {
namespace {

class PipelineTest : public testing::Test {
 protected:
  static constexpr uint64_t kLarge = ChainPolicy::Options().min_batch_bytes;
  static constexpr Duration kPastTimeout =
      ChainPolicy::Options().min_timeout + Engine::kTickInterval;

  // Records the votes that a replica sends to server `sender`.
  struct FakeSender final : VoteSink {
    explicit FakeSender(int id) : sender(id) {}
    void Queue(const Vote& vote) override { votes.push_back(vote); }
    void Queue(const ConfirmAnswer&) override {}
    void ResumeReading() override {}
    void Flush() override {}
    ServerId peer() const override { return sender; }
    const ServerId sender;
    std::vector<Vote> votes;
  };

  // Creates the chunk, and connects the links with a batch of one byte.
  void Start(int connecting_server = 0) {
    cluster_.EnableForwarding(connecting_server);
    cluster_.CreateEverywhere();
    stream_ = cluster_.engine(1).AddClient(client_);
    Append(1);
  }
  void Send(uint64_t bytes) {
    const std::string payload(bytes, static_cast<char>('a' + ++sequence_));
    content_ += payload;
    cluster_.Append(1, cluster_.Batch(stream_, sequence_, payload));
  }
  void Append(uint64_t bytes) {
    Send(bytes);
    cluster_.Settle();
  }
  void Wait(Duration time) {
    cluster_.clock().Advance(time);
    cluster_.engine(1).Tick();
    cluster_.Settle();
  }
  bool HasAll(int server) { return cluster_.store(server).Bytes(kHandle) == content_; }
  uint64_t Acknowledged() const {
    return std::ranges::count_if(client_->outcomes,
                                 [](const ClientOutcome& outcome) { return outcome.status.ok(); });
  }
  std::vector<ServerId> Lagging() {
    std::vector<ServerId> lagging;
    for (const ChunkEvent& event : cluster_.events(1).events)
      if (event.kind == ChunkEvent::Kind::kReplicaLagging) lagging.push_back(event.about);
    return lagging;
  }
  // Delivers a batch from `sender` to server 3, and returns the reason of the vote that it gets.
  Reason ReasonForRoute(int sender, int forward_to, int forwarded_for) {
    const auto from = std::make_shared<FakeSender>(sender);
    const Ready ready{.handle = kHandle,
                      .epoch = kEpoch,
                      .offset = content_.size(),
                      .payload = Buffer::From("x"),
                      .forward_to = ServerId(forward_to),
                      .forwarded_for = ServerId(forwarded_for)};
    cluster_.engine(3).OnReplicate(from, std::span(&ready, 1), {}, {});
    cluster_.Settle();
    return from->votes.empty() ? Reason() : ReasonOf(from->votes.front().status);
  }

  TestCluster cluster_;
  const std::shared_ptr<FakeClientSink> client_ = std::make_shared<FakeClientSink>();
  StreamId stream_;
  uint64_t sequence_ = 0;
  std::string content_;
};

TEST_F(PipelineTest, LargeAndSmallBatches_OnlyTheSmallOnesLeaveThePrimaryTwice) {
  Start();
  Send(kLarge);
  Send(kLarge - 1);  // reaches server 3 before the previous batch
  Append(kLarge);
  EXPECT_EQ(Acknowledged(), 4u);
  EXPECT_EQ(cluster_.SentBytes(1, 2), content_.size());
  EXPECT_EQ(cluster_.SentBytes(2, 3), 2 * kLarge);
  EXPECT_EQ(cluster_.SentBytes(1, 3), content_.size() - 2 * kLarge);
  EXPECT_TRUE(HasAll(1) && HasAll(2) && HasAll(3));
  Wait(std::chrono::seconds(10));
  EXPECT_EQ(cluster_.engine(1).forwarding_counters().resent_bytes, 0u);
  EXPECT_EQ(cluster_.engine(2).forwarding_counters().forwarded_bytes, 2 * kLarge);
}

TEST_F(PipelineTest, MiddleDiskIsSlow_TheLastReplicaCompletesTheQuorum) {
  Start();
  cluster_.Cut(3, 2);  // the vote must not depend on the middle server
  Send(kLarge);
  cluster_.DeliverMessages();
  cluster_.store(1).Complete();
  cluster_.DeliverMessages();
  EXPECT_EQ(Acknowledged(), 1u);
  cluster_.store(3).Complete();
  cluster_.DeliverMessages();
  EXPECT_EQ(Acknowledged(), 2u);
}

TEST_F(PipelineTest, MiddleHangs_OneTimeoutAndThenDirectBatches) {
  Start();
  cluster_.Cut(1, 2);
  Append(kLarge);
  EXPECT_EQ(Acknowledged(), 1u);
  Wait(kPastTimeout);
  EXPECT_EQ(Acknowledged(), 2u);
  Append(kLarge);
  EXPECT_EQ(Acknowledged(), 3u);
  EXPECT_TRUE(HasAll(3));
  EXPECT_EQ(cluster_.engine(1).forwarding_counters().resent_bytes, kLarge);
}

TEST_F(PipelineTest, MiddleConnectionBreaks_ResendsAtOnce) {
  Start();
  cluster_.Cut(1, 2);
  Append(kLarge);
  cluster_.engine(1).OnPeerBroken(ServerId(2));
  cluster_.Settle();
  EXPECT_EQ(Acknowledged(), 2u);
  EXPECT_TRUE(HasAll(3));
}

TEST_F(PipelineTest, MiddleHangsForLongerThanTheLagTimeout_OnlyItIsReported) {
  Start();
  cluster_.Cut(1, 2);
  Append(kLarge);
  Wait(std::chrono::seconds(2));
  EXPECT_EQ(Acknowledged(), 2u);
  EXPECT_EQ(Lagging().front(), ServerId(2));
  EXPECT_EQ(std::ranges::count(Lagging(), ServerId(3)), 0);
}

TEST_F(PipelineTest, SecondHopIsCut_NoPauseAndTheLastReplicaCatchesUp) {
  Start();
  cluster_.Cut(2, 3);
  Append(kLarge);
  EXPECT_EQ(Acknowledged(), 2u);
  EXPECT_FALSE(HasAll(3));
  Wait(std::chrono::seconds(2));
  EXPECT_TRUE(HasAll(3));
  EXPECT_TRUE(Lagging().empty());
}

TEST_F(PipelineTest, ConnectingServerInTheMiddle_GetsEveryBatchDirectly) {
  Start(/*connecting_server=*/2);
  Append(kLarge);
  EXPECT_EQ(cluster_.SentBytes(1, 3), content_.size());
  EXPECT_EQ(cluster_.SentBytes(2, 3), 0u);
}

TEST_F(PipelineTest, ConnectingServerAtTheEnd_GetsEveryBatchDirectly) {
  Start(/*connecting_server=*/3);
  Append(kLarge);
  EXPECT_EQ(cluster_.SentBytes(1, 3), content_.size());
  EXPECT_EQ(cluster_.SentBytes(2, 3), 0u);
}

TEST_F(PipelineTest, RouteThatTheMasterHasNotNamed_IsRefused) {
  Start();
  EXPECT_EQ(ReasonForRoute(1, 4, 0), v1::ACCESS_DENIED) << "the target is not a member";
  EXPECT_EQ(ReasonForRoute(1, 1, 0), v1::ACCESS_DENIED) << "the target is the primary";
  EXPECT_EQ(ReasonForRoute(1, 3, 0), v1::ACCESS_DENIED) << "the target is the receiver";
  EXPECT_EQ(ReasonForRoute(2, 2, 0), v1::ACCESS_DENIED) << "the sender is not the primary";
  EXPECT_EQ(ReasonForRoute(4, 0, 1), v1::ACCESS_DENIED) << "the forwarder is not a member";
  EXPECT_EQ(ReasonForRoute(2, 0, 2), v1::ACCESS_DENIED) << "it names the wrong primary";
  EXPECT_EQ(ReasonForRoute(1, 2, 1), v1::ACCESS_DENIED) << "a batch is forwarded only once";
  EXPECT_TRUE(HasAll(3));
  EXPECT_EQ(cluster_.SentBytes(3, 1) + cluster_.SentBytes(3, 2), 0u);
}

TEST_F(PipelineTest, ReplicasFencedWhileBatchIsInFlight_IsNeitherStoredNorAcknowledged) {
  Start();
  for (int server : {2, 3})
    cluster_.engine(server).commands().Fence(kHandle, kEpoch.Next(), [](const auto&) {});
  Append(kLarge);
  EXPECT_EQ(Acknowledged(), 1u);
  EXPECT_EQ(cluster_.SentBytes(2, 3), 0u);
  EXPECT_EQ(cluster_.store(3).Bytes(kHandle).size(), 1u);
}

}  // namespace
}  // namespace appendfs
