#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/synchronization/notification.h"
#include "client/read/reader.h"
#include "common/executor.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {

// Fake chunkservers, by address. Each serves `content` unless it is configured to fail.
class FakeChunks final : public ChunkClient {
 public:
  struct Server {
    absl::Status error;    // returned for every read
    bool corrupt = false;  // flips a byte
    uint64_t behind = 0;   // number of bytes missing at the end
    bool hung = false;     // withholds its responses
    std::string grant;     // the grant that it accepts
    // By handle, bytes that are durable on this server after `content`. If there is an entry, even
    // an empty one, the server serves what it has up to a request's known_length.
    std::map<uint64_t, std::string> uncommitted = {};
    absl::Status length_error;
    int reads = 0, length_requests = 0;
  };

  void Read(const std::string& address, const v1::ReadRequest& request, Duration,
            ReadDone done) override {
    absl::StatusOr<ReadReply> reply = Answer(address, request);
    {
      std::lock_guard lock(mutex);
      if (servers[address].hung) return withheld.push_back(std::move(done));
    }
    std::move(done)(std::move(reply));
  }
  void RequestLength(const std::string& address, LengthRequest request) override {
    absl::StatusOr<TailLength> length = TailLength{};
    {
      std::lock_guard lock(mutex);
      ++servers[address].length_requests;
      last_requested_tail = request.tail;
      if (on_length_request) on_length_request();
      if (!servers[address].error.ok())
        length = servers[address].error;
      else if (request.tail.grant != servers[address].grant)
        length = MakeError(v1::GRANT_OUTDATED, "an old key");
      else if (!servers[address].length_error.ok())
        length = servers[address].length_error;
      else
        length = TailLength{content[request.tail.handle.value()].size(), 1, false};
    }
    std::move(request.done)(length);
  }

  std::mutex mutex;
  std::map<std::string, Server> servers;
  std::map<uint64_t, std::string> content;  // committed bytes by handle
  uint64_t lost = 0;                        // a chunk that no server has any more
  std::function<void()> on_length_request;
  Tail last_requested_tail;
  std::vector<ReadDone> withheld;

 private:
  absl::StatusOr<ReadReply> Answer(const std::string& address, const v1::ReadRequest& request) {
    std::lock_guard lock(mutex);
    Server& server = servers[address];
    ++server.reads;
    if (!server.error.ok()) return server.error;
    if (request.grant() != server.grant) return MakeError(v1::GRANT_OUTDATED, "an old key");
    if (request.handle() == lost) return MakeError(v1::UNKNOWN_CHUNK, "no such chunk");
    if (request.fresh() && !server.length_error.ok()) return server.length_error;
    std::string_view all = content[request.handle()];
    std::string bytes, with_uncommitted;
    uint64_t end = all.size() - std::min<uint64_t>(server.behind, all.size());
    if (request.known_length() > end && server.uncommitted.contains(request.handle())) {
      with_uncommitted = std::string(all) + server.uncommitted[request.handle()];
      all = with_uncommitted;
      end = std::min<uint64_t>(request.known_length(), all.size());
    }
    if (request.offset() < end)
      bytes = all.substr(request.offset(),
                         std::min<uint64_t>(request.length(), end - request.offset()));
    ReadReply reply{end, Crc32c(bytes), Buffer()};
    if (server.corrupt && !bytes.empty()) bytes[bytes.size() / 2] ^= 1;
    reply.payload = Buffer::From(std::move(bytes));
    return reply;
  }
};

class FakePlans final : public PlanSource {
 public:
  absl::StatusOr<v1::FilePlan> GetPlan(InodeId, const v1::ChunkPage& page, Duration) override {
    ++asked;
    if (on_ask) on_ask();
    if (!error.ok()) return error;
    v1::FilePlan part;
    for (const v1::Chunk& chunk : plan.chunks()) {
      if (chunk.base_offset() <= page.offset()) part.clear_chunks();
      if (part.chunks_size() < std::min<int>(page.limit(), max_page))
        *part.add_chunks() = chunk;
      else
        *part.mutable_last_chunk() = chunk;
      if (chunk.base_offset() <= page.offset()) part.clear_last_chunk();
    }
    return part;
  }
  bool IsTail(InodeId, const v1::Chunk& chunk) override {
    const v1::Chunk& last = *plan.chunks().rbegin();
    return last.handle() == chunk.handle() && last.epoch() == chunk.epoch();
  }
  v1::FilePlan plan;
  absl::Status error;
  int max_page = 1024;
  int asked = 0;
  std::function<void()> on_ask;
};

// Timers that fire only in tests that enable them. Otherwise a pause of the test's thread would
// cause a hedged read, and change the number of requests.
class HedgeTimers final : public Executor {
 public:
  void Enable() { thread_ = MakeThreadExecutor("timers"); }
  void Post(absl::AnyInvocable<void() &&> work) override { PostAfter({}, std::move(work)); }
  void PostAfter(Duration delay, absl::AnyInvocable<void() &&> work) override {
    if (thread_) thread_->PostAfter(delay, std::move(work));
  }

 private:
  std::unique_ptr<Executor> thread_;
};

inline std::string Pattern(size_t bytes, int salt) {
  std::string text(bytes, '\0');
  for (size_t i = 0; i < bytes; ++i) text[i] = static_cast<char>((i * 131 + salt + i / 251) & 0xff);
  return text;
}

class ReaderTest : public testing::Test {
 protected:
  ~ReaderTest() override { timers_.reset(); }  // stop the timers before their targets
  v1::Chunk& AddChunk(v1::ChunkState state, const std::string& bytes) {
    v1::Chunk& chunk = *plans_.plan.add_chunks();
    int index = plans_.plan.chunks_size() - 1;
    chunk.set_handle(100 + index);
    chunk.set_index(index);
    chunk.set_epoch(1);
    chunk.set_base_offset(all_.size());
    chunk.set_state(state);
    chunk.set_capacity(64 << 20);
    if (state == v1::SEALED || state == v1::PARKED) chunk.set_length(bytes.size());
    if (state == v1::OPEN) chunk.set_primary_id(1);
    for (int server = 1; server <= 3; ++server) {
      v1::ServerAddress& replica = *chunk.add_replicas();
      replica.set_server_id(server);
      replica.set_address("s" + std::to_string(server));
    }
    chunks_.content[chunk.handle()] = bytes;
    all_ += bytes;
    return chunk;
  }
  std::string Read(uint64_t offset, uint64_t length, Duration timeout = std::chrono::seconds(20)) {
    absl::StatusOr<Buffer> bytes = reader_->Read(offset, length, clock_.Monotonic() + timeout);
    last_ = bytes.status();
    return bytes.ok() ? std::string(bytes->view()) : "(error)";
  }
  // Reads the whole file with a newly opened reader. Returns the number of reads sent to servers.
  int ReadThrough() {
    reader_ = std::make_shared<Reader>(InodeId(5), shared_, known_);
    reader_->SetPlan(plans_.plan);
    const int before = Asked();
    std::string got;
    for (std::string part; !(part = Read(got.size(), 1 << 20)).empty();) got += part;
    EXPECT_TRUE(got == all_) << got.size();
    return Asked() - before;
  }
  int Asked() const {
    int reads = 0;
    for (const auto& [address, server] : chunks_.servers) reads += server.reads;
    return reads;
  }
  bool Reported(uint64_t server, Reason reason) {
    std::lock_guard lock(mutex_);
    return reported_.count({server, reason}) > 0;
  }

  const SystemClock clock_{};
  FakePlans plans_;
  FakeChunks chunks_;
  ReadaheadBudget budget_{64 << 20};
  std::mutex mutex_;
  std::set<std::pair<uint64_t, Reason>> reported_;
  std::string near_;
  std::unique_ptr<HedgeTimers> timers_ = std::make_unique<HedgeTimers>();
  ReplicaReader replicas_{chunks_,
                          clock_,
                          *timers_,
                          [this](const std::string& address) { return address == near_; },
                          /*salt=*/1,  // the first chunk's order: s3, s1, s2
                          [this](ChunkHandle, ServerId server, Reason reason) {
                            std::lock_guard lock(mutex_);
                            reported_.insert({server.value(), reason});
                          }};
  BlockCache cache_{64 << 20};
  Reader::Shared shared_{clock_, plans_, chunks_, replicas_, budget_, cache_, 8 << 20};
  std::shared_ptr<KnownSize> known_ = std::make_shared<KnownSize>();
  std::shared_ptr<Reader> reader_ = std::make_shared<Reader>(InodeId(5), shared_, known_);
  std::string all_;
  absl::Status last_;
};

}  // namespace appendfs
