#include "chunkserver/rpc/command_stream.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "absl/synchronization/notification.h"
#include "chunkserver/engine/replica_reconciler.h"
#include "common/protocol.h"
#include "tests/chunkserver/engine/test_cluster.h"
#include "tests/chunkserver/rpc/fake_link.h"

namespace appendfs {
namespace {

class UnusedFetcher final : public ChunkFetcher {
  absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle, Epoch, uint64_t,
                                     uint32_t) override {
    return MakeError(v1::UNREACHABLE, address);
  }
};

class CommandStreamTest : public testing::Test {
 protected:
  CommandStreamTest() { membership_.Registered({"ours", ServerId(1), 1, 1}).IgnoreError(); }
  void SendHello(const std::string& cluster) {
    v1::CommandCall hello;
    *hello.mutable_hello()->mutable_version() = OurProtocol();
    hello.mutable_hello()->set_cluster_uuid(cluster);
    Receive(hello);
  }
  void Receive(const v1::CommandCall& call) {
    const std::string header = call.SerializeAsString();
    ASSERT_TRUE(stream_->OnFrame({header, Buffer()}).ok());
  }
  static v1::CommandCall Create(uint64_t id, uint64_t registration) {
    v1::CommandCall call;
    call.set_id(id);
    v1::CreateChunksRequest& request = *call.mutable_create_chunks();
    request.mutable_origin()->set_cluster_uuid("ours");
    request.mutable_origin()->set_server_id(1);
    request.mutable_origin()->set_incarnation(1);
    request.mutable_origin()->set_registration(registration);
    for (const uint64_t handle : {10, 11}) {
      auto& item = *request.add_items();
      item.set_handle(handle);
      item.set_inode(2);
      item.set_epoch(1);
      item.set_capacity(1000);
      item.set_primary_id(2);
      for (const uint64_t member : {1, 2}) item.add_members()->set_server_id(member);
    }
    return call;
  }

  TestCluster cluster_;
  Membership membership_{"ours", ServerId(1)};
  UnusedFetcher fetcher_;
  ReplicaReconciler reconciler_{cluster_.engine(1), cluster_.store(1), fetcher_};
  CommandHandler handler_{cluster_.engine(1), cluster_.store(1), reconciler_, membership_};
  WorkerPool pool_{"commands", 1};
  std::shared_ptr<FakeLink<v1::CommandAnswer>> link_ =
      std::make_shared<FakeLink<v1::CommandAnswer>>();
  std::shared_ptr<CommandStream> stream_ =
      std::make_shared<CommandStream>(link_, CommandStream::Server{handler_, membership_, pool_});
};

TEST_F(CommandStreamTest, Create_IsAnsweredWhenAllIsDurable_AndKeepsNoThreadWaiting) {
  SendHello("ours");
  Receive(Create(5, 1));
  EXPECT_EQ(link_->written.size(), 1u);  // the hello response
  cluster_.Settle();
  ASSERT_EQ(link_->written.size(), 2u);
  const v1::CommandAnswer& answer = link_->written.back();
  EXPECT_EQ(answer.id(), 5u);
  ASSERT_EQ(answer.create_chunks().items_size(), 2);
  for (const auto& item : answer.create_chunks().items()) EXPECT_FALSE(item.has_error());
}

// One disk may stall for a long time while the server's other disks work.
TEST_F(CommandStreamTest, CommandsThatWaitForTheStore_KeepNoThreadWaiting) {
  SendHello("ours");
  Receive(Create(5, 1));
  cluster_.Settle();
  v1::CommandCall fence, remove;
  fence.set_id(6);
  *fence.mutable_fence()->mutable_origin() = Create(0, 1).create_chunks().origin();
  fence.mutable_fence()->add_items()->set_handle(10);
  fence.mutable_fence()->mutable_items(0)->set_epoch(2);
  remove.set_id(7);
  *remove.mutable_delete_chunks()->mutable_origin() = fence.fence().origin();
  remove.mutable_delete_chunks()->add_handles(11);
  Receive(fence);
  Receive(remove);
  absl::Notification is_free;
  pool_.Post([&] { is_free.Notify(); });
  EXPECT_TRUE(is_free.WaitForNotificationWithTimeout(absl::Seconds(10)));
  ASSERT_EQ(link_->written.size(), 2u);
  EXPECT_FALSE(membership_.deleting().empty());
  cluster_.Settle();
  ASSERT_EQ(link_->written.size(), 4u);
  EXPECT_EQ(link_->written[2].id(), 6u);
  EXPECT_FALSE(link_->written[2].fence().items(0).has_error());
  EXPECT_EQ(link_->written[3].id(), 7u);
  EXPECT_FALSE(link_->written[3].delete_chunks().items(0).has_error());
  EXPECT_TRUE(membership_.deleting().empty());
}

// The master times out on a slow copy, orders the replica deleted, and forgets it.
TEST_F(CommandStreamTest, CopyThatWaitsForAThread_IsDeletedOnlyAfterItIsCreated) {
  SendHello("ours");
  absl::Notification resume, is_free;
  pool_.Post([&] { resume.WaitForNotification(); });
  v1::CommandCall copy, remove;
  copy.set_id(5);
  *copy.mutable_conform()->mutable_origin() = Create(0, 1).create_chunks().origin();
  v1::ConformRequest::Item& item = *copy.mutable_conform()->add_items();
  item.set_handle(10);
  item.set_inode(2);
  item.set_epoch(1);
  item.set_seal(true);
  remove.set_id(6);
  *remove.mutable_delete_chunks()->mutable_origin() = copy.conform().origin();
  remove.mutable_delete_chunks()->add_handles(10);
  Receive(copy);
  Receive(remove);
  cluster_.Settle();
  const v1::CommandAnswer refusal = link_->written.back();
  resume.Notify();
  pool_.Post([&] { is_free.Notify(); });
  is_free.WaitForNotification();
  ASSERT_EQ(refusal.id(), 6u);
  EXPECT_EQ(refusal.delete_chunks().items(0).error().reason(), v1::NOT_READY);
  ASSERT_EQ(link_->written.back().id(), 5u);
  EXPECT_FALSE(link_->written.back().conform().items(0).has_error());
  EXPECT_TRUE(cluster_.store(1).State(ChunkHandle(10)).ok());
  Receive(remove);
  cluster_.Settle();
  EXPECT_FALSE(link_->written.back().delete_chunks().items(0).has_error());
  EXPECT_FALSE(cluster_.store(1).State(ChunkHandle(10)).ok());
}

// The replica exists until its deletion is durable, and the master would rely on it if the command
// succeeded.
TEST_F(CommandStreamTest, ReplicaThatIsBeingDeleted_IsNotConfirmed) {
  SendHello("ours");
  const auto ask = [this](const v1::CommandCall& call) {
    Receive(call);
    absl::Notification is_done;
    pool_.Post([&] { is_done.Notify(); });
    is_done.WaitForNotification();
  };
  v1::CommandCall copy, remove;
  copy.set_id(5);
  *copy.mutable_conform()->mutable_origin() = Create(0, 1).create_chunks().origin();
  v1::ConformRequest::Item& item = *copy.mutable_conform()->add_items();
  item.set_handle(10);
  item.set_inode(2);
  item.set_epoch(1);
  item.set_seal(true);
  remove.set_id(6);
  *remove.mutable_delete_chunks()->mutable_origin() = copy.conform().origin();
  remove.mutable_delete_chunks()->add_handles(10);
  ask(copy);
  ASSERT_FALSE(link_->written.back().conform().items(0).has_error());
  Receive(remove);
  ask(copy);
  ASSERT_EQ(link_->written.back().id(), 5u);
  EXPECT_EQ(link_->written.back().conform().items(0).error().reason(), v1::NOT_READY);
  Receive(remove);  // a retry, because the first response is slow
  cluster_.Settle();
  ask(copy);
  EXPECT_FALSE(link_->written.back().conform().items(0).has_error()) << "created again";
}

TEST_F(CommandStreamTest, StaleCommand_IsRefusedAsAWhole_AndTheLinkStaysOpen) {
  SendHello("ours");
  Receive(Create(5, 0));
  ASSERT_EQ(link_->written.size(), 2u);
  EXPECT_EQ(link_->written.back().id(), 5u);
  EXPECT_EQ(link_->written.back().error().reason(), v1::STALE_COMMAND);
  Receive(Create(6, 1));
  cluster_.Settle();
  EXPECT_TRUE(link_->written.back().has_create_chunks());
}

TEST_F(CommandStreamTest, CommandOfALaterRelease_IsAnswered) {
  SendHello("ours");
  v1::CommandCall call;
  call.set_id(7);
  Receive(call);
  EXPECT_EQ(link_->written.back().id(), 7u);
  EXPECT_EQ(link_->written.back().error().reason(), v1::INVALID);
}

TEST_F(CommandStreamTest, AnotherClustersMaster_IsRefused) {
  SendHello("theirs");
  EXPECT_EQ(link_->written.back().refusal().reason(), v1::WRONG_CLUSTER);
}

}  // namespace
}  // namespace appendfs
