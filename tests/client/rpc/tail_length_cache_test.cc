#include "client/rpc/tail_length_cache.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <map>
#include <random>
#include <variant>

#include "common/lease/length_lease_table.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;

constexpr Duration kNow = std::chrono::seconds(100);
constexpr Duration kUntil = kNow + milliseconds(180);

Tail TailAt(uint64_t handle, uint64_t epoch = 1) {
  return {ChunkHandle(handle), Epoch(epoch), /*base_offset=*/1000};
}

class TailLengthCacheTest : public testing::Test {
 protected:
  void Answer(uint64_t request, const Tail& tail, uint64_t length) {
    cache_.OnAnswer(request, tail, TailLength{length, /*mtime_ns=*/length}, kNow, kUntil);
  }
  // Returns the cached length, or 0 on a miss.
  uint64_t LengthOf(const Tail& tail, Duration now = kNow) {
    const auto length = cache_.Find(tail, now).length;
    return length ? length->length : 0;
  }
  TailLengthCache cache_;
};

TEST_F(TailLengthCacheTest, ExpiredLengths_ArePruned) {
  Answer(cache_.OnRequest({TailAt(1), TailAt(2)}), TailAt(1), 10);
  for (uint64_t handle = 3; handle < 2000; ++handle)
    cache_.OnAnswer(cache_.OnRequest({TailAt(handle)}), TailAt(handle), TailLength(),
                    milliseconds(handle), milliseconds(handle + 1));
  EXPECT_LT(cache_.size(), 200u);
  EXPECT_EQ(LengthOf(TailAt(1)), 10u);
  EXPECT_TRUE(cache_.Find(TailAt(2), kNow).in_flight);
}

TEST_F(TailLengthCacheTest, Length_IsCachedUntilItsLeaseExpires) {
  const uint64_t request = cache_.OnRequest({TailAt(1), TailAt(2)});
  EXPECT_TRUE(cache_.Find(TailAt(1), kNow).in_flight);
  EXPECT_EQ(LengthOf(TailAt(1)), 0u);
  Answer(request, TailAt(1), 10);
  EXPECT_EQ(LengthOf(TailAt(1)), 10u);
  EXPECT_FALSE(cache_.Find(TailAt(1), kNow).in_flight);
  EXPECT_EQ(LengthOf(TailAt(1, /*epoch=*/2)), 0u);
  EXPECT_FALSE(cache_.Find(TailAt(1), kNow).aging);
  EXPECT_TRUE(cache_.Find(TailAt(1), kUntil - milliseconds(10)).aging);
  EXPECT_EQ(LengthOf(TailAt(1), kUntil), 0u);
  cache_.OnLost();
  EXPECT_EQ(LengthOf(TailAt(1)), 0u);
}

TEST_F(TailLengthCacheTest, Append_MakesItLonger_AlsoBeforeAnOlderAnswerComes) {
  const uint64_t request = cache_.OnRequest({TailAt(1), TailAt(2)});
  Answer(request, TailAt(1), 10);
  for (uint64_t handle : {1, 2})
    cache_.OnAppended({ChunkHandle(handle), Epoch(1), FileOffset(1015), /*mtime_ns=*/15});
  EXPECT_EQ(LengthOf(TailAt(1)), 15u);
  Answer(request, TailAt(2), 10);
  EXPECT_EQ(LengthOf(TailAt(2)), 15u);
  EXPECT_EQ(cache_.Find(TailAt(2), kNow).length->mtime_ns, 15u);
}

TEST_F(TailLengthCacheTest, InvalidatedLength_IsCachedOnlyFromALaterRequest) {
  const uint64_t first = cache_.OnRequest({TailAt(1)});
  cache_.OnChanged(ChunkHandle(1), kNow);
  EXPECT_TRUE(cache_.IsBusy(ChunkHandle(1), kNow));
  const uint64_t second = cache_.OnRequest({TailAt(1)});
  Answer(first, TailAt(1), 10);
  EXPECT_EQ(LengthOf(TailAt(1)), 0u);
  Answer(second, TailAt(1), 11);
  EXPECT_EQ(LengthOf(TailAt(1)), 11u);
  EXPECT_FALSE(cache_.IsBusy(ChunkHandle(1), kNow + TailLengthCache::kBusy));
}

TEST_F(TailLengthCacheTest, SeenToBeLonger_IsAskedForAgain) {
  Answer(cache_.OnRequest({TailAt(1)}), TailAt(1), 10);
  cache_.OnSeen(ChunkHandle(1), 10);
  EXPECT_EQ(LengthOf(TailAt(1)), 10u);
  cache_.OnSeen(ChunkHandle(1), 11);
  EXPECT_EQ(LengthOf(TailAt(1)), 0u);
}

TEST_F(TailLengthCacheTest, Evicted_EarlierResponseIsNotCached) {
  const uint64_t first = cache_.OnRequest({TailAt(1), TailAt(2)});
  std::vector<Tail> many;
  for (uint64_t handle = 3; handle <= TailLengthCache::kMaxEntries + 1; ++handle)
    many.push_back(TailAt(handle));
  cache_.OnRequest(many);
  cache_.OnRequest({TailAt(1)});
  Answer(first, TailAt(1), 10);
  EXPECT_EQ(LengthOf(TailAt(1)), 0u);
}

// Models two clients that both read and append, and a primary, over ordered links with arbitrary
// delays. Checks that once an append is acknowledged, no client's cache shows a shorter length.
class TailLengthCacheModel {
 public:
  explicit TailLengthCacheModel(uint64_t seed) : random_(seed) {
    for (Client& client : clients_) Join(client);
  }
  void Run(int steps) {
    for (int i = 0; i < steps && !::testing::Test::HasFailure(); ++i) {
      Step();
      if (table_.NextDue() <= now_) RunDone(table_.Expire(now_));
      Check();
    }
  }
  int hits() const { return hits_; }

 private:
  static constexpr uint64_t kFiles = 4;
  static constexpr Duration kLease = milliseconds(200);
  using Table = LengthLeaseTable;
  struct Request {
    uint64_t number = 0;
    Duration sent{};
    std::vector<uint64_t> lengths;
  };
  struct Ack {
    uint64_t number = 0;
  };
  struct Client {
    Table::Watcher watcher = 0;
    TailLengthCache cache;
    std::deque<std::variant<Request, Ack>> to_server;
    std::vector<Request> being_answered;
    std::deque<std::variant<Request, Table::Invalidation>> to_client;
    std::deque<LengthChange> appended;  // acknowledgements, which use a separate link
  };

  uint64_t Draw(uint64_t below) { return random_() % below; }
  uint64_t OriginOf(const Client& client) const { return &client - clients_.data() + 1; }
  void Join(Client& client) { client.watcher = table_.Join(OriginOf(client)); }
  static std::vector<Tail> AllFiles() {
    std::vector<Tail> files;
    for (uint64_t file = 1; file <= kFiles; ++file) files.push_back(TailAt(file));
    return files;
  }

  void Step() {
    Client& client = clients_[Draw(clients_.size())];
    switch (Draw(10)) {
      case 0: now_ += milliseconds(Draw(10) == 0 ? Draw(300) : Draw(10)); break;
      case 1:
        client.to_server.push_back(Request{client.cache.OnRequest(AllFiles()), now_, {}});
        break;
      case 2: Serve(client); break;
      case 3:
        if (client.being_answered.empty()) break;
        client.to_client.push_back(std::move(client.being_answered.back()));
        client.being_answered.pop_back();
        break;
      case 4:
      case 5: Receive(client); break;
      case 6: Append(1 + Draw(kFiles), nullptr); break;
      case 7: Append(1 + Draw(kFiles), &client); break;
      case 8:
        if (client.appended.empty()) break;
        client.cache.OnAppended(client.appended.front());
        Acknowledge(client.appended.front());
        client.appended.pop_front();
        break;
      case 9:
        if (Draw(50) == 0) Break(client);
        break;
    }
  }
  void Serve(Client& client) {
    if (client.to_server.empty()) return;
    auto message = std::move(client.to_server.front());
    client.to_server.pop_front();
    if (auto* ack = std::get_if<Ack>(&message))
      return RunDone(table_.OnAck(client.watcher, ack->number, now_));
    auto& request = std::get<Request>(message);
    std::vector<ChunkHandle> handles;
    for (const Tail& file : AllFiles()) handles.push_back(file.handle);
    table_.Watch(client.watcher, handles, now_ + kLease, now_);
    for (uint64_t file = 1; file <= kFiles; ++file) request.lengths.push_back(committed_[file]);
    client.being_answered.push_back(std::move(request));
  }
  void Receive(Client& client) {
    if (client.to_client.empty()) return;
    auto message = std::move(client.to_client.front());
    client.to_client.pop_front();
    if (auto* invalidation = std::get_if<Table::Invalidation>(&message)) {
      for (const auto& [change, watched_on] : invalidation->items) {
        if (watched_on)
          client.cache.OnAppended(change);
        else
          client.cache.OnChanged(change.handle, now_);
      }
      client.to_server.push_back(Ack{invalidation->number});
      return;
    }
    const auto& request = std::get<Request>(message);
    for (uint64_t file = 1; file <= kFiles; ++file)
      client.cache.OnAnswer(request.number, TailAt(file), TailLength{request.lengths[file - 1]},
                            request.sent, request.sent + kLease * 9 / 10);
  }
  void Acknowledge(const LengthChange& change) {
    uint64_t& length = acknowledged_[change.handle.value()];
    length = std::max(length, change.end - FileOffset(1000));
  }
  // `by` is null for a third client, which gets its acknowledgement immediately.
  void Append(uint64_t file, Client* by) {
    const LengthChange change{ChunkHandle(file), Epoch(1), FileOffset(1000 + ++committed_[file])};
    Table::ChangeResult begun =
        table_.Change({change}, by == nullptr ? 0 : OriginOf(*by), now_, [this, by, change] {
          if (by == nullptr)
            Acknowledge(change);
          else
            by->appended.push_back(change);
        });
    for (Table::Invalidation& invalidation : begun.invalidations)
      for (Client& client : clients_)
        if (client.watcher == invalidation.watcher)
          client.to_client.push_back(std::move(invalidation));
    RunDone(std::move(begun.done));
  }
  void Break(Client& client) {
    client.to_server.clear();
    client.to_client.clear();
    client.being_answered.clear();
    client.cache.OnLost();
    table_.Leave(client.watcher);
    Join(client);
  }
  static void RunDone(std::vector<Table::Done> done) {
    for (Table::Done& each : done) std::move(each)();
  }
  void Check() {
    for (Client& client : clients_)
      for (uint64_t file = 1; file <= kFiles; ++file) {
        const auto length = client.cache.Find(TailAt(file), now_).length;
        if (!length) continue;
        ++hits_;
        EXPECT_GE(length->length, acknowledged_[file]) << "file " << file;
      }
  }

  std::mt19937_64 random_;
  Duration now_ = kNow;
  Table table_;
  std::array<Client, 2> clients_;
  std::map<uint64_t, uint64_t> committed_, acknowledged_;
  int hits_ = 0;
};

TEST_F(TailLengthCacheTest, AnyOrderOfSteps_NoAcknowledgedAppendIsMissed) {
  int hits = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    TailLengthCacheModel model(seed);
    model.Run(2000);
    hits += model.hits();
    if (HasFailure()) return;
  }
  EXPECT_GT(hits, 10'000);  // or nothing was cached, and nothing tested
}

}  // namespace
}  // namespace appendfs
