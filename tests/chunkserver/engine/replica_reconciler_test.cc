#include "chunkserver/engine/replica_reconciler.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "chunkserver/engine/chunk_reader.h"
#include "common/security/secrets.h"
#include "common/util/crc32c.h"
#include "tests/chunkserver/engine/test_cluster.h"
#include "tests/common/forged_crc32c.h"

namespace appendfs {
namespace {

constexpr Epoch kFenced{2};

// Serves bytes from the store with the given address. Returns wrong checksums for the address in
// `bad`.
class FakeFetcher final : public ChunkFetcher {
 public:
  absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle handle, Epoch,
                                     uint64_t offset, uint32_t length) override {
    requests.push_back(address);
    if (on_fetch) std::exchange(on_fetch, nullptr)();
    auto store = stores.find(address);
    if (store == stores.end()) return MakeError(v1::UNREACHABLE, address);
    absl::StatusOr<ReadResult> result =
        store->second->Fetch(handle, offset, std::min<uint32_t>(length, 3));
    if (!result.ok()) return result.status();
    FetchedBytes bytes{result->payload, result->crc32c, result->durable_length};
    if (address == bad) ++bytes.crc32c;
    return bytes;
  }
  absl::StatusOr<v1::TimeIndexResponse> FetchTimes(const std::string& address,
                                                   const v1::TimeIndexRequest& request) override {
    if (!times.contains(address)) return ChunkFetcher::FetchTimes(address, request);
    auto page = ChunkReader::FindTimes(times[address], request.known_length(), request);
    stamps.append_range(page.written_ms());
    if (after_times) std::exchange(after_times, nullptr)();
    return page;
  }
  std::vector<uint64_t> stamps;  // all that were fetched
  std::map<std::string, TimeIndex> times;
  std::map<std::string, FakeChunkStore*> stores;
  std::string bad;
  std::vector<std::string> requests;
  std::function<void()> on_fetch;     // runs once, during the next fetch
  std::function<void()> after_times;  // runs once, after the next page of a time index
};

// Server 1 holds "hello you all", server 2 "hello you", server 3 nothing.
class ReplicaReconcilerTest : public ::testing::Test {
 protected:
  ReplicaReconcilerTest() {
    cluster_.engine(1).commands().Create(cluster_.CreateFor(), [](absl::Status) {});
    cluster_.engine(2).commands().Create(cluster_.CreateFor(), [](absl::Status) {});
    cluster_.Settle();
    cluster_.Cut(2, 1);
    auto client = std::make_shared<FakeClientSink>();
    StreamId stream = cluster_.engine(1).AddClient(client);
    cluster_.Append(1, cluster_.Batch(stream, 1, "hello you"));
    cluster_.Settle();
    cluster_.Cut(1, 2);
    cluster_.Append(1, cluster_.Batch(stream, 2, " all"));
    cluster_.Settle();
    fetcher_.stores = {{"server-1", &cluster_.store(1)}, {"server-2", &cluster_.store(2)}};
    for (int server : {1, 2, 3}) cluster_.store(server).CompleteInBackground();
  }

  ConformCommand To(std::string_view bytes, bool seal) {
    ConformCommand command;
    command.identity = {kHandle, InodeId(2), 1000, 0};
    command.epoch = kFenced;
    command.length = bytes.size();
    command.sources = {"server-1"};
    command.dedup_table.add_clients()->set_client_id(5);
    command.mtime_ns = 77;
    command.seal = seal;
    command.check_crc = true;
    command.crc32c = Crc32c(bytes);
    return command;
  }
  absl::StatusOr<uint32_t> Conform(int server, ConformCommand command) {
    ReplicaReconciler reconciler(cluster_.engine(server), cluster_.store(server), fetcher_);
    return reconciler.Conform(std::move(command));
  }
  void ExpectSealed(int server, std::string_view bytes) {
    absl::StatusOr<ReplicaState> state = cluster_.store(server).State(kHandle);
    ASSERT_TRUE(state.ok());
    EXPECT_TRUE(state->sealed);
    EXPECT_EQ(state->epoch, kFenced);
    EXPECT_EQ(state->mtime_ns, 77u);
    EXPECT_EQ(state->dedup_table.clients_size(), 1);
    EXPECT_EQ(cluster_.store(server).Bytes(kHandle), bytes);
  }

  TestCluster cluster_;
  FakeFetcher fetcher_;
};

TEST_F(ReplicaReconcilerTest, FirstSourceHasLostItsTimeIndex_CopyGetsThatOfAnother) {
  fetcher_.times["server-1"].Extend(9, 100, /*exact=*/false);
  fetcher_.times["server-2"].Extend(9, 100, /*exact=*/true);
  ConformCommand command = To("hello you", true);
  command.sources = {"server-1", "server-2"};
  ASSERT_TRUE(Conform(3, command).ok());
  EXPECT_EQ(cluster_.store(3).ReadTimeIndex(kHandle)->spans(), fetcher_.times["server-2"].spans());
}

// The replica is left from an abandoned recovery. The chunk has continued from "hello", and the
// client has sent the same bytes again, five seconds later.
class StaleCopyTest : public ReplicaReconcilerTest,
                      public ::testing::WithParamInterface<std::string_view> {};

TEST_P(StaleCopyTest, SameBytesWithEarlierTimes_IsReplaced) {
  const std::string_view agreed = GetParam();
  const uint64_t second = cluster_.store(2).ReadTimeIndex(kHandle)->spans().front().second;
  TimeIndex& times = fetcher_.times["server-1"];
  times.Extend(5, second, /*exact=*/true);
  times.Extend(agreed.size(), second + 5, /*exact=*/true);
  ASSERT_TRUE(Conform(2, To(agreed, true)).ok());
  ExpectSealed(2, agreed);
  EXPECT_EQ(cluster_.store(2).ReadTimeIndex(kHandle)->spans(), times.spans());
}

INSTANTIATE_TEST_SUITE_P(AgreedBytes, StaleCopyTest,
                         ::testing::Values("hello y", "hello you", "hello you all"));

// Server 2 got "hello" with a stamp for each byte, and " you" five seconds later.
class StampedCatchUpTest : public ReplicaReconcilerTest {
 protected:
  StampedCatchUpTest() {
    stamped_.CreateEverywhere();
    const StreamId stream = stamped_.engine(1).AddClient(std::make_shared<FakeClientSink>());
    uint64_t sequence = 0;
    for (const char* piece : {"h", "e", "l", "l", "o", " you"}) {
      if (++sequence == 6) stamped_.clock().Advance(std::chrono::seconds(5));
      ClientBatch batch = stamped_.Batch(stream, sequence, piece);
      StampWriter stamps;
      stamps.Add(batch.payload.size(), 100 + sequence);
      batch.stamps = std::move(stamps).Take();
      stamped_.Append(1, batch);
      stamped_.Settle();
    }
    stamped_.store(2).CompleteInBackground();
    agreed_ = *stamped_.store(2).ReadTimeIndex(kHandle);
    second_ = agreed_.spans().back().second;
  }

  // Returns the stamp of each byte of the conformed replica.
  std::vector<uint64_t> CatchUp(std::vector<std::string> sources = {"server-1"}) {
    ConformCommand command = To("hello you all", true);
    command.sources = std::move(sources);
    ReplicaReconciler reconciler(stamped_.engine(2), stamped_.store(2), fetcher_);
    EXPECT_TRUE(reconciler.Conform(command).ok());
    const TimeIndex times = *stamped_.store(2).ReadTimeIndex(kHandle);
    TimeCursor cursor(times);
    std::vector<uint64_t> stamps;
    for (uint64_t at = 0; at < times.length(); ++at) stamps.push_back(cursor.At(at).written_ms);
    return stamps;
  }

  TestCluster stamped_;
  TimeIndex& agreed_ = fetcher_.times["server-1"];
  uint64_t second_ = 0;
};

// Writers wait for a catch-up, and a chunk can have two million stamps.
TEST_F(StampedCatchUpTest, FetchesNoStampsBeforeTheLastSecondOfTheReplica) {
  agreed_.Extend(13, second_, /*exact=*/true, 107);
  EXPECT_EQ(CatchUp(), (std::vector<uint64_t>{101, 102, 103, 104, 105, 106, 106, 106, 106, 107, 107,
                                              107, 107}));
  EXPECT_EQ(fetcher_.stamps, (std::vector<uint64_t>{106, 107}));
}

TEST_F(StampedCatchUpTest, SentAgainInTheSameSecondWithAnotherStamp_IsReplaced) {
  agreed_.TruncateTo(5);
  agreed_.Extend(13, second_, /*exact=*/true, 107);
  EXPECT_EQ(CatchUp(), (std::vector<uint64_t>{101, 102, 103, 104, 105, 107, 107, 107, 107, 107, 107,
                                              107, 107}));
}

// The inexact span would join the exact one of the same second, and pass for lines without stamps.
TEST_F(StampedCatchUpTest, SourceLosesItsIndexBetweenTwoPages_AnotherSourceIsUsed) {
  agreed_.Extend(13, second_, /*exact=*/true, 107);
  TimeIndex& failing = fetcher_.times["failing"] = agreed_;
  fetcher_.after_times = [&] {
    failing = TimeIndex();
    failing.Extend(13, second_, /*exact=*/false);
  };
  EXPECT_EQ(CatchUp({"failing", "server-1"}).back(), 107u);
}

TEST_F(ReplicaReconcilerTest, Longer_IsCutAndSealed) {
  absl::StatusOr<uint32_t> crc = Conform(1, To("hello you", true));
  ASSERT_TRUE(crc.ok()) << crc.status();
  EXPECT_EQ(*crc, Crc32c("hello you"));
  ExpectSealed(1, "hello you");
  EXPECT_TRUE(fetcher_.requests.empty());
  EXPECT_EQ(cluster_.engine(1).PromisedEpoch(kHandle), Epoch());  // no longer open
}

TEST_F(ReplicaReconcilerTest, Longer_TemporarilyUnreadable_IsUnchanged) {
  cluster_.store(1).FailChecksumsWith(MakeError(v1::NOT_READY, "too many files are open"));
  ConformCommand command = To("hello you", true);
  command.sources = {"server-2"};
  EXPECT_EQ(ReasonOf(Conform(1, command).status()), v1::NOT_READY);
  EXPECT_EQ(cluster_.store(1).Bytes(kHandle), "hello you all");
  cluster_.store(1).FailChecksumsWith(absl::OkStatus());
  ASSERT_TRUE(Conform(1, command).ok());
  ExpectSealed(1, "hello you");
  EXPECT_TRUE(fetcher_.requests.empty());
}

TEST_F(ReplicaReconcilerTest, Shorter_FetchesWhatIsMissing) {
  ASSERT_TRUE(Conform(2, To("hello you all", true)).ok());
  ExpectSealed(2, "hello you all");
  EXPECT_EQ(fetcher_.requests.size(), 2u);
}

TEST_F(ReplicaReconcilerTest, Shorter_NotSealed_StaysOpenUnderTheNewEpoch) {
  ConformCommand command = To("hello you all", false);
  command.check_crc = false;
  absl::StatusOr<uint32_t> crc = Conform(2, command);
  ASSERT_TRUE(crc.ok()) << crc.status();
  EXPECT_EQ(*crc, Crc32c("hello you all"));
  EXPECT_EQ(cluster_.engine(2).PromisedEpoch(kHandle), kFenced);
  EXPECT_FALSE(cluster_.store(2).State(kHandle)->sealed);
}

TEST_F(ReplicaReconcilerTest, Absent_Sealed_IsCopied) {
  ASSERT_TRUE(Conform(3, To("hello you all", true)).ok());
  ExpectSealed(3, "hello you all");
}

TEST_F(ReplicaReconcilerTest, Absent_NotSealed_IsCreatedAndFilled) {
  ASSERT_TRUE(Conform(3, To("hello you all", false)).ok());
  EXPECT_EQ(cluster_.store(3).Bytes(kHandle), "hello you all");
  EXPECT_EQ(cluster_.engine(3).PromisedEpoch(kHandle), kFenced);
}

// An empty replica would respond to the next fence as if nothing had ever been appended.
TEST_F(ReplicaReconcilerTest, Absent_CopyIsInterrupted_NothingIsLeft) {
  for (const bool seal : {false, true}) {
    ConformCommand command = To("hello you all", seal);
    command.sources = {"server-9"};
    EXPECT_EQ(ReasonOf(Conform(3, command).status()), v1::UNREACHABLE);
    EXPECT_EQ(ReasonOf(cluster_.store(3).State(kHandle).status()), v1::UNKNOWN_CHUNK);
    EXPECT_EQ(cluster_.engine(3).PromisedEpoch(kHandle), Epoch());
  }
}

TEST_F(ReplicaReconcilerTest, Damaged_Sealed_IsRebuilt) {
  cluster_.store(2).Damage(kHandle);
  cluster_.engine(2).OnReplicaDamaged(kHandle, "flipped byte");
  EXPECT_EQ(ReasonOf(Conform(2, To("hello you all", false)).status()), v1::REPLICA_DAMAGED);
  ASSERT_TRUE(Conform(2, To("hello you all", true)).ok());
  ExpectSealed(2, "hello you all");
}

// Server 2 has bytes that recovery did not agree on. They either have the right length, or are a
// shorter copy with different contents that an abandoned recovery left behind.
class ReconcilerWithBytesTest : public ReplicaReconcilerTest {
 protected:
  explicit ReconcilerWithBytesTest(const std::string& held) {
    other_.engine(2).commands().Create(other_.CreateFor(3, 2), [](absl::Status) {});
    other_.Settle();
    auto client = std::make_shared<FakeClientSink>();
    other_.Append(2, other_.Batch(other_.engine(2).AddClient(client), 1, held));
    other_.Settle();
    other_.store(2).CompleteInBackground();
  }

  TestCluster other_;
  ReplicaReconciler reconciler_{other_.engine(2), other_.store(2), fetcher_};
};
class ReconcilerOtherBytesTest : public ReconcilerWithBytesTest,
                                 public ::testing::WithParamInterface<const char*> {
 protected:
  ReconcilerOtherBytesTest() : ReconcilerWithBytesTest(GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(Held, ReconcilerOtherBytesTest,
                         ::testing::Values("HELLO YOU ALL", "hello YOU"));

TEST_P(ReconcilerOtherBytesTest, Sealed_AreReplacedByACopy) {
  ASSERT_TRUE(reconciler_.Conform(To("hello you all", true)).ok());
  EXPECT_EQ(other_.store(2).Bytes(kHandle), "hello you all");
  EXPECT_TRUE(other_.store(2).State(kHandle)->sealed);
}

TEST_P(ReconcilerOtherBytesTest, NotSealed_AreDeleted) {
  EXPECT_FALSE(reconciler_.Conform(To("hello you all", false)).ok());
  EXPECT_FALSE(other_.store(2).State(kHandle).ok());
  EXPECT_FALSE(other_.engine(2).PromisedEpoch(kHandle));
  ASSERT_TRUE(reconciler_.Conform(To("hello you all", true)).ok());
  EXPECT_EQ(other_.store(2).Bytes(kHandle), "hello you all");
}

// Server 2 has forged bytes with the chunk's CRC32C, which only the SHA-256 can detect.
class ReconcilerForgedTest : public ReconcilerWithBytesTest {
 protected:
  ReconcilerForgedTest() : ReconcilerWithBytesTest(ForgeCrc32c("hello you all")) {}

  ConformCommand WithSha256() {
    ConformCommand command = To("hello you all", true);
    command.sha256 = Sha256("hello you all");
    return command;
  }
};

TEST_F(ReconcilerForgedTest, WithoutSha256_Passes) {
  ASSERT_TRUE(reconciler_.Conform(To("hello you all", true)).ok());
  EXPECT_EQ(other_.store(2).Bytes(kHandle), ForgeCrc32c("hello you all"));
}

TEST_F(ReconcilerForgedTest, Open_IsReplacedByACopy) {
  ASSERT_TRUE(reconciler_.Conform(WithSha256()).ok());
  EXPECT_EQ(other_.store(2).Bytes(kHandle), "hello you all");
}

TEST_F(ReconcilerForgedTest, Sealed_IsReplacedByACopy) {
  ASSERT_TRUE(reconciler_.Conform(To("hello you all", true)).ok());
  ASSERT_TRUE(reconciler_.Conform(WithSha256()).ok());
  EXPECT_EQ(other_.store(2).Bytes(kHandle), "hello you all");
}

TEST_F(ReconcilerForgedTest, NoSourceHasTheBytes_IsUnchanged) {
  ASSERT_TRUE(reconciler_.Conform(To("hello you all", true)).ok());
  ConformCommand command = WithSha256();
  command.sha256 = Sha256("something else");
  EXPECT_EQ(ReasonOf(reconciler_.Conform(command).status()), v1::CHECKSUM_MISMATCH);
  EXPECT_EQ(other_.store(2).Bytes(kHandle), ForgeCrc32c("hello you all"));
}

TEST_F(ReconcilerForgedTest, Source_IsSkipped) {
  fetcher_.stores["server-2"] = &other_.store(2);
  ConformCommand command = WithSha256();
  command.sources = {"server-2", "server-1"};
  ASSERT_TRUE(Conform(3, command).ok());
  EXPECT_EQ(cluster_.store(3).Bytes(kHandle), "hello you all");
}

TEST_F(ReconcilerForgedTest, OnlySource_IsRefused) {
  fetcher_.stores["server-2"] = &other_.store(2);
  ConformCommand command = WithSha256();
  command.sources = {"server-2"};
  EXPECT_EQ(ReasonOf(Conform(3, command).status()), v1::CHECKSUM_MISMATCH);
  EXPECT_FALSE(cluster_.store(3).State(kHandle).ok());
}

TEST_F(ReconcilerForgedTest, PartOfAMergedChunk_IsTakenFromAnotherServer) {
  fetcher_.stores["server-2"] = &other_.store(2);
  ConformCommand command = To("hello you all", true);
  command.identity.handle = ChunkHandle(kHandle.value() + 1);
  command.sources.clear();
  command.parts = {
      {kHandle, kFenced, command.length, {"server-2", "server-1"}, Sha256("hello you all")}};
  ASSERT_TRUE(Conform(3, command).ok());
  EXPECT_EQ(cluster_.store(3).Bytes(command.identity.handle), "hello you all");
}

TEST_F(ReplicaReconcilerTest, Sealed_CommandRepeated_ChangesNothing) {
  ASSERT_TRUE(Conform(1, To("hello you all", true)).ok());
  fetcher_.requests.clear();
  ASSERT_TRUE(Conform(1, To("hello you all", true)).ok());
  EXPECT_TRUE(fetcher_.requests.empty());
}

// The master has timed out on the first command, which is still running.
TEST_F(ReplicaReconcilerTest, RepeatedWhileRunning_NoThreadWaits) {
  ReplicaReconciler reconciler(cluster_.engine(3), cluster_.store(3), fetcher_);
  absl::Status second;
  fetcher_.on_fetch = [&] { second = reconciler.Conform(To("hello you all", true)).status(); };
  EXPECT_TRUE(reconciler.Conform(To("hello you all", true)).ok());
  EXPECT_TRUE(HasReason(second, v1::NOT_READY)) << second;
  EXPECT_TRUE(reconciler.Conform(To("hello you all", true)).ok());
}

TEST_F(ReplicaReconcilerTest, OlderEpoch_IsRefused) {
  ASSERT_TRUE(Conform(2, To("hello you all", false)).ok());
  ConformCommand command = To("hello", true);
  command.epoch = Epoch(1);
  EXPECT_EQ(ReasonOf(Conform(2, command).status()), v1::STALE_EPOCH);
}

TEST_F(ReplicaReconcilerTest, Source_CorruptOrUnreachable_TheNextOneIsUsed) {
  fetcher_.bad = "server-1";
  fetcher_.stores["server-4"] = &cluster_.store(1);
  ConformCommand command = To("hello you all", true);
  command.sources = {"server-9", "server-1", "server-4"};
  ASSERT_TRUE(Conform(2, command).ok());
  ExpectSealed(2, "hello you all");
}

TEST_F(ReplicaReconcilerTest, NoGoodSource_FailsAndKeepsWhatIsThere) {
  ConformCommand command = To("hello you all", true);
  command.sources = {"server-9"};
  EXPECT_EQ(ReasonOf(Conform(2, command).status()), v1::UNREACHABLE);
  EXPECT_EQ(cluster_.store(2).Bytes(kHandle), "hello you");
  EXPECT_EQ(cluster_.engine(2).PromisedEpoch(kHandle), kFenced);
}

TEST_F(ReplicaReconcilerTest, Empty_IsSealedAtZero) {
  ASSERT_TRUE(Conform(1, To("", true)).ok());
  ExpectSealed(1, "");
}

}  // namespace
}  // namespace appendfs
