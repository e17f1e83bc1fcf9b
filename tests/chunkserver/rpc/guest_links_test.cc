// Tests the links of a guest, which must present a grant with every request.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "absl/synchronization/notification.h"
#include "chunkserver/rpc/append_stream_server.h"
#include "chunkserver/rpc/call_stream.h"
#include "common/protocol.h"
#include "common/util/crc32c.h"
#include "tests/chunkserver/engine/test_cluster.h"
#include "tests/chunkserver/rpc/fake_link.h"

namespace appendfs {
namespace {

class GuestLinksTest : public testing::Test {
 protected:
  GuestLinksTest() {
    cluster_.CreateEverywhere();
    key_.set_number(1);
    key_.set_key(std::string(32, 'k'));
    v1::GrantKeys keys;
    *keys.add_keys() = key_;
    grant_keys_.Set(keys);
    const auto guest = std::make_shared<const Subject>(Subject{"ours", v1::ROLE_GUEST, "web7", 7});
    answers_->subject = guest;
    outcomes_->subject = guest;
    calls_ = std::make_shared<CallStream>(
        answers_, CallStream::Server{reader_, searcher_, membership_, grants_, readers_, leases_});
    appends_ = std::make_shared<AppendStreamServer>(
        outcomes_, AppendStreamServer::Server{cluster_.engine(1), membership_, grants_, leases_,
                                              observer_, clock_});
    v1::DataCall hello;
    *hello.mutable_hello()->mutable_version() = OurProtocol();
    hello.mutable_hello()->set_cluster_uuid("ours");
    SendCall(hello);
    v1::AppendRequest greeting;
    *greeting.mutable_hello()->mutable_version() = OurProtocol();
    greeting.mutable_hello()->set_cluster_uuid("ours");
    greeting.mutable_hello()->set_client_id(5);
    Send(greeting, "");
  }

  std::string Granted(v1::Rights rights) const {
    return SignGrant({7, ClientId(5), InodeId(2), rights}, key_);
  }
  void SendCall(const v1::DataCall& call) {
    const std::string header = call.SerializeAsString();
    ASSERT_TRUE(calls_->OnFrame({header, Buffer()}).ok());
    cluster_.Settle();
  }
  void Send(const v1::AppendRequest& request, const std::string& payload) {
    const std::string header = request.SerializeAsString();
    ASSERT_TRUE(appends_->OnFrame({header, Buffer::From(payload)}).ok());
    cluster_.Settle();
  }
  static void AddLine(uint64_t sequence, const std::string& grant, v1::AppendRequest& request,
                      std::string& payload) {
    const std::string line = StrCat("line ", sequence, "\n");
    v1::AppendBatch& batch = *request.add_batches();
    batch.set_handle(kHandle.value());
    batch.set_epoch(kEpoch.value());
    batch.set_sequence(sequence);
    batch.set_length(line.size());
    batch.set_crc32c(Crc32c(line));
    batch.set_grant(grant);
    payload += line;
  }

  TestCluster cluster_;
  const SystemClock clock_;
  v1::GrantKey key_;
  GrantKeyring grant_keys_;
  GrantVerifier grants_{grant_keys_, cluster_.store(1), clock_, [] {}};
  ChunkReader reader_{cluster_.engine(1), cluster_.store(1)};
  FakeSearcher searcher_;
  Membership membership_{"ours", ServerId(1)};
  LengthLeases leases_{clock_};
  DiskReaders readers_{cluster_.store(1), clock_};
  FakeAppendObserver observer_;
  std::shared_ptr<FakeLink<v1::DataAnswer>> answers_ = std::make_shared<FakeLink<v1::DataAnswer>>();
  std::shared_ptr<FakeLink<v1::AppendReply>> outcomes_ =
      std::make_shared<FakeLink<v1::AppendReply>>();
  std::shared_ptr<CallStream> calls_;
  std::shared_ptr<AppendStreamServer> appends_;
};

TEST_F(GuestLinksTest, Appends_AreTakenWithTheirGrant_AndTheOthersRefusedOneByOne) {
  v1::AppendRequest request;
  std::string payload;
  AddLine(1, Granted(v1::RIGHTS_APPEND), request, payload);
  AddLine(2, "", request, payload);
  AddLine(3, Granted(v1::RIGHTS_READ), request, payload);
  AddLine(4, Granted(v1::RIGHTS_WRITE), request, payload);
  Send(request, payload);
  EXPECT_EQ(cluster_.store(1).Bytes(kHandle), "line 1\nline 4\n");
  std::map<uint64_t, Reason> reasons;
  for (const v1::AppendReply& reply : outcomes_->written)
    for (const v1::AppendOutcome& outcome : reply.outcomes())
      reasons[outcome.sequence()] = outcome.error().reason();
  EXPECT_EQ(reasons, (std::map<uint64_t, Reason>{{1, v1::REASON_UNSPECIFIED},
                                                 {2, v1::ACCESS_DENIED},
                                                 {3, v1::ACCESS_DENIED},
                                                 {4, v1::REASON_UNSPECIFIED}}));
  EXPECT_TRUE(appends_->MayRead());
}

TEST_F(GuestLinksTest, BatchRetriedBeforeAndAfterItsCommit_IsCountedOnce) {
  v1::AppendRequest request;
  std::string payload;
  AddLine(1, Granted(v1::RIGHTS_APPEND), request, payload);
  AddLine(1, Granted(v1::RIGHTS_APPEND), request, payload);
  Send(request, payload);
  Send(request, payload);
  EXPECT_EQ(cluster_.store(1).Bytes(kHandle), "line 1\n");
  EXPECT_EQ(observer_.appends, std::vector<uint64_t>{7});
}

TEST_F(GuestLinksTest, Sift_NeedsTheGrantForExactlyItsList) {
  const auto list_of = [](uint64_t handle) {
    v1::SiftedChunks chunks;
    chunks.add_handles(handle);
    chunks.add_kinds(v1::SiftedChunks::TEXT);
    chunks.add_epochs(0);
    chunks.add_lengths(10);
    chunks.add_checksums(0);
    return chunks.SerializeAsString();
  };
  const auto sift = [&](const std::string& grant) {
    v1::DataCall call;
    call.mutable_scan()->mutable_sift()->set_chunks(list_of(1));
    call.mutable_scan()->mutable_sift()->set_grant(grant);
    call.mutable_scan()->mutable_sift()->mutable_verdicts()->resize(1);
    SendCall(call);
    return answers_->written.back().error().reason();
  };
  const Grant own{7, ClientId(5), InodeId(), v1::RIGHTS_READ};
  const Grant other{8, ClientId(5), InodeId(), v1::RIGHTS_READ};
  for (const std::string& grant :
       {std::string(), Granted(v1::RIGHTS_READ), SignGrant(own, key_, list_of(2)),
        SignGrant(other, key_, list_of(1))})
    EXPECT_EQ(sift(grant), v1::ACCESS_DENIED);
  EXPECT_EQ(sift(SignGrant(own, key_, list_of(1))), v1::NOT_SUPPORTED);  // by the fake searcher
}

TEST_F(GuestLinksTest, ReadsAndSearches_NeedAGrant) {
  for (const bool is_granted : {false, true}) {
    const std::string grant = is_granted ? Granted(v1::RIGHTS_READ) : "";
    const Reason expected = is_granted ? v1::REASON_UNSPECIFIED : v1::ACCESS_DENIED;
    v1::DataCall read;
    read.mutable_read()->set_handle(kHandle.value());
    read.mutable_read()->set_epoch(kEpoch.value());
    read.mutable_read()->set_length(10);
    read.mutable_read()->set_fresh(true);
    read.mutable_read()->set_grant(grant);
    SendCall(read);
    EXPECT_EQ(answers_->written.back().error().reason(), expected);
    v1::DataCall search;
    search.mutable_search()->set_handle(kHandle.value());
    search.mutable_search()->set_grant(grant);
    SendCall(search);
    EXPECT_EQ(searcher_.requests.size(), is_granted ? 1u : 0u);
    v1::DataCall times;
    times.mutable_time_index()->set_handle(kHandle.value());
    times.mutable_time_index()->set_grant(grant);
    // A disk's thread answers this call.
    const auto answered = std::make_shared<absl::Notification>();
    answers_->on_written = [answered] {
      if (!answered->HasBeenNotified()) answered->Notify();
    };
    SendCall(times);
    ASSERT_TRUE(answered->WaitForNotificationWithTimeout(absl::Seconds(30)));
    EXPECT_EQ(answers_->written.back().has_time_index(), is_granted);
    EXPECT_EQ(answers_->written.back().error().reason(), expected);
  }
}

TEST_F(GuestLinksTest, Lengths_WithoutAGrant_AreNeitherReturnedNorLeased) {
  v1::DataCall call;
  call.mutable_tail_lengths()->set_watch(true);
  for (const std::string& grant : {std::string(), Granted(v1::RIGHTS_READ), std::string("no")}) {
    v1::TailLengthsRequest::Item& item = *call.mutable_tail_lengths()->add_items();
    item.set_handle(kHandle.value());
    item.set_epoch(kEpoch.value());
    item.set_grant(grant);
  }
  SendCall(call);
  const v1::TailLengthsResponse lengths = answers_->written.back().tail_lengths();
  ASSERT_EQ(lengths.items_size(), 3);
  for (const int index : {0, 1, 2}) {
    EXPECT_EQ(lengths.items(index).handle(), kHandle.value());
    EXPECT_EQ(lengths.items(index).error().reason(),
              index == 1 ? v1::REASON_UNSPECIFIED : v1::ACCESS_DENIED);
  }
  EXPECT_TRUE(leases_.IsWatched(kHandle)) << "the one that is granted";

  v1::DataCall other;
  other.mutable_tail_lengths()->set_watch(true);
  other.mutable_tail_lengths()->add_items()->set_handle(99);
  SendCall(other);
  EXPECT_FALSE(leases_.IsWatched(ChunkHandle(99)));
}

}  // namespace
}  // namespace appendfs
