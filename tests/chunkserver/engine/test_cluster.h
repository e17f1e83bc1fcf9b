#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/engine/engine.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "tests/chunkserver/engine/fake_chunk_store.h"
#include "tests/common/fake_time.h"

namespace appendfs {

class FakeEventSink final : public EventSink {
 public:
  void Post(const ChunkEvent& event) override { events.push_back(event); }
  std::vector<ChunkEvent> events;
};

class FakeClientSink final : public ClientSink {
 public:
  void Queue(const ClientOutcome& outcome) override { outcomes.push_back(outcome); }
  void Release(uint64_t bytes) override { released += bytes; }
  void ResumeReading() override { ++resumed; }
  void Flush() override { ++flushes; }
  std::vector<ClientOutcome> outcomes;
  uint64_t released = 0;
  int resumed = 0, flushes = 0;
};

// Engines that are connected in memory, each with its own store. Messages are delivered only by
// Settle and DeliverMessages.
class TestCluster {
 public:
  static constexpr ChunkHandle kHandle{7};
  static constexpr Epoch kEpoch{1};

  explicit TestCluster(int servers = 3) {
    for (int i = 1; i <= servers; ++i) nodes_.push_back(std::make_unique<Node>(*this, ServerId(i)));
  }
  ~TestCluster() {
    // Drop undelivered messages, so that none refers to a destroyed engine.
    wire_.clear();
  }

  FakeChunkStore& store(int server) { return *nodes_[server - 1]->store; }
  Engine& engine(int server) { return *nodes_[server - 1]->engine; }
  FakeEventSink& events(int server) { return nodes_[server - 1]->events; }
  FakeClock& clock() { return clock_; }

  // Recreates the server's engine, which loses all state that was not durable.
  void Restart(int server) { nodes_[server - 1]->Restart(); }
  // Drops all further messages from server `from` to server `to`.
  void Cut(int from, int to) { cut_.insert({ServerId(from), ServerId(to)}); }

  // Lets links count as established, as pipelined replication needs, but not those to `except`.
  void EnableForwarding(int except = 0) {
    for (const auto& node : nodes_)
      if (node->id != ServerId(except)) forwarding_.insert(node->id);
  }
  // Returns the payload bytes that server `from` has queued for server `to`.
  uint64_t SentBytes(int from, int to) { return sent_bytes_[{ServerId(from), ServerId(to)}]; }

  // Delivers messages, including lingering ones, until none is left. Does not complete any store
  // changes.
  void DeliverMessages() {
    do {
      while (!wire_.empty()) {
        auto deliver = std::move(wire_.front());
        wire_.pop_front();
        deliver();
      }
    } while (background_.RunAll());
  }
  // Delivers messages and completes store changes until nothing is left to do.
  void Settle() {
    bool moved = true;
    while (moved) {
      moved = !wire_.empty();
      DeliverMessages();
      for (auto& node : nodes_) {
        if (node->store->submitted() > 0) {
          node->store->Complete();
          moved = true;
        }
      }
      moved |= background_.RunAll();
    }
  }

  CreateCommand CreateFor(uint64_t members = 3, int primary = 1) {
    CreateCommand command;
    command.replica.identity = {kHandle, InodeId(2), 1000, 1 << 20};
    command.replica.epoch = kEpoch;
    for (uint64_t i = 1; i <= members; ++i)
      command.members.push_back({ServerId(i), StrCat("server-", i)});
    command.primary = ServerId(primary);
    return command;
  }
  // Creates a chunk on all servers, with server 1 as the primary.
  void CreateEverywhere() {
    for (size_t i = 1; i <= nodes_.size(); ++i)
      engine(i).commands().Create(CreateFor(nodes_.size()), [](absl::Status) {});
    Settle();
  }
  ClientBatch Batch(StreamId stream, uint64_t sequence, std::string payload) {
    ClientBatch batch;
    batch.handle = kHandle;
    batch.epoch = kEpoch;
    batch.client = ClientId(5);
    batch.sequence = Sequence(sequence);
    batch.predecessor = Sequence(sequence - 1);
    batch.crc32c = Crc32c(payload);
    batch.payload = Buffer::From(std::move(payload));
    batch.stream = stream;
    return batch;
  }
  void Append(int server, const ClientBatch& batch) {
    engine(server).Append(std::span<const ClientBatch>(&batch, 1));
  }

 private:
  struct Node;

  // Carries votes from the replica `from` back to the primary `to`.
  class FakeVotes final : public VoteSink {
   public:
    FakeVotes(TestCluster& cluster, ServerId from, ServerId to)
        : cluster_(cluster), from_(from), to_(to) {}
    void Queue(const Vote& vote) override { votes_.push_back(vote); }
    void Queue(const ConfirmAnswer& answer) override { confirms_.push_back(answer); }
    void ResumeReading() override {}
    ServerId peer() const override { return to_; }
    void Flush() override {
      auto votes = std::exchange(votes_, {});
      auto confirms = std::exchange(confirms_, {});
      if (cluster_.cut_.contains({from_, to_})) return;
      cluster_.wire_.push_back([this, votes = std::move(votes), confirms = std::move(confirms)] {
        cluster_.engine(to_.value()).OnVotes(from_, votes, confirms);
      });
    }

   private:
    TestCluster& cluster_;
    const ServerId from_, to_;
    std::vector<Vote> votes_;
    std::vector<ConfirmAnswer> confirms_;
  };

  class FakeLink final : public PeerLink {
   public:
    FakeLink(TestCluster& cluster, ServerId from, ServerId to)
        : cluster_(cluster),
          from_(from),
          to_(to),
          votes_(std::make_shared<FakeVotes>(cluster, to, from)) {}
    void Queue(const Ready& ready) override {
      cluster_.sent_bytes_[{from_, to_}] += ready.payload.size();
      ready_.push_back(ready);
    }
    bool is_established() const override {
      return connected_ && cluster_.forwarding_.contains(to_);
    }
    void Queue(const Commit& commit) override { commits_.push_back(commit); }
    void Queue(const Confirm& confirm) override { confirms_.push_back(confirm); }
    void Flush() override {
      auto ready = std::exchange(ready_, {});
      auto commits = std::exchange(commits_, {});
      auto confirms = std::exchange(confirms_, {});
      if (cluster_.cut_.contains({from_, to_})) return;
      cluster_.wire_.push_back([this, ready, commits, confirms] {
        if (!std::exchange(connected_, true)) cluster_.engine(to_.value()).AddPeer(votes_);
        cluster_.engine(to_.value()).OnReplicate(votes_, ready, commits, confirms);
      });
    }

   private:
    TestCluster& cluster_;
    const ServerId from_, to_;
    const std::shared_ptr<FakeVotes> votes_;
    bool connected_ = false;
    std::vector<Ready> ready_;
    std::vector<Commit> commits_;
    std::vector<Confirm> confirms_;
  };

  struct Node final : PeerLinks {
    Node(TestCluster& owner, ServerId me)
        : cluster(owner), id(me), store(std::make_unique<FakeChunkStore>()) {
      Restart();
    }
    void Restart() {
      engine = std::make_unique<Engine>(*store, cluster.clock_, cluster.background_, *this, events,
                                        EngineOptions());
      engine->SetSelf(id);
      store->Start(*engine);
    }
    std::shared_ptr<PeerLink> To(ServerId server, const std::string&) override {
      auto& link = links[server];
      if (link == nullptr) link = std::make_shared<FakeLink>(cluster, id, server);
      return link;
    }

    TestCluster& cluster;
    const ServerId id;
    FakeEventSink events;
    std::map<ServerId, std::shared_ptr<FakeLink>> links;
    std::unique_ptr<FakeChunkStore> store;
    std::unique_ptr<Engine> engine;
  };

  FakeClock clock_;
  FakeExecutor background_;
  std::deque<absl::AnyInvocable<void()>> wire_;
  std::set<std::pair<ServerId, ServerId>> cut_;
  std::set<ServerId> forwarding_;
  std::map<std::pair<ServerId, ServerId>, uint64_t> sent_bytes_;
  std::vector<std::unique_ptr<Node>> nodes_;
};

// The chunk and the epoch that the tests use.
inline constexpr ChunkHandle kHandle = TestCluster::kHandle;
inline constexpr Epoch kEpoch = TestCluster::kEpoch;

}  // namespace appendfs
