// Simulates hosts that open a spool session, append to one log of a real cluster, and are never
// heard from again. `./dev bench lost-hosts` runs it.

#include <atomic>
#include <cstdio>
#include <future>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/append/append_stream.h"
#include "client/rpc/master_client.h"
#include "common/link/io_threads.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr uint64_t kBatchesPerHost = 64;  // as many as a dedup table keeps
constexpr int kHostsAtOnce = 8, kMaxAttempts = 20;

// Collects the outcomes of one attempt to append a host's batches.
class Outcomes final : public AppendSink {
 public:
  void OnOutcome(const v1::AppendOutcome& outcome) override {
    absl::MutexLock lock(&mutex_);
    if (outcome.has_error()) status_.Update(FromProto(outcome.error()));
    is_done_ |= ++count_ == kBatchesPerHost;
  }
  void OnBroken(const AppendStream&, ChunkHandle, const absl::Status& why) override {
    absl::MutexLock lock(&mutex_);
    status_.Update(why);
    is_done_ = true;
  }
  absl::Status Await() {
    absl::MutexLock lock(&mutex_, absl::Condition(&is_done_));
    return status_;
  }

 private:
  absl::Mutex mutex_;
  absl::Status status_;
  uint64_t count_ = 0;
  bool is_done_ = false;
};

class LostHosts {
 public:
  LostHosts(const std::string& master, uint64_t log)
      : log_(log), master_(MasterClient::Create(master, *timers_, clock_)) {}
  ~LostHosts() { master_->Stop(); }

  void Add(uint64_t number) {
    v1::OpenSessionRequest open;
    *open.mutable_version() = OurProtocol();
    open.set_spool(true);
    open.set_spool_owner(number + 1);
    open.set_host(StrCat("web", number));
    open.set_description(StrCat("mount /mnt/logs on ", open.host()));
    const v1::OpenSessionResponse session = Must(master_->Call(open, Deadline()));
    v1::OpenTailRequest request;
    request.set_client_id(session.client_id());
    request.set_inode(log_);
    request.set_follows_log(true);
    absl::Status status;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
      const v1::Chunk tail = OpenTail(request);
      status = Append(session, tail);
      if (status.ok()) return;
      request.set_failed_handle(tail.handle());
      request.set_failed_epoch(tail.epoch());
      request.set_failed_reason(ReasonOf(status));
    }
    Must(status);
  }

 private:
  Duration Deadline() const { return clock_.Monotonic() + std::chrono::minutes(1); }

  v1::Chunk OpenTail(const v1::OpenTailRequest& request) {
    std::promise<absl::StatusOr<v1::Chunk>> answer;
    auto tail = answer.get_future();
    master_->OpenTail(request, Deadline(),
                      [answer = std::move(answer)](absl::StatusOr<v1::Chunk> chunk) mutable {
                        answer.set_value(std::move(chunk));
                      });
    return Must(tail.get());
  }

  absl::Status Append(const v1::OpenSessionResponse& session, const v1::Chunk& tail) {
    const auto streams = AppendStreams::Create(session.cluster_uuid(), threads_, *timers_, clock_);
    const auto primary =
        std::ranges::find(tail.replicas(), tail.primary_id(), &v1::ServerAddress::server_id);
    const auto stream = streams->Get(primary->address(), ClientId(session.client_id()));
    const auto outcomes = std::make_shared<Outcomes>();
    stream->Attach(ChunkHandle(tail.handle()), outcomes);
    std::vector<OutgoingBatch> batches(kBatchesPerHost);
    for (uint64_t i = 0; i < kBatchesPerHost; ++i) {
      OutgoingBatch& batch = batches[i];
      batch.handle = ChunkHandle(tail.handle());
      batch.epoch = Epoch(tail.epoch());
      batch.sequence = Sequence(i + 1);
      batch.predecessor = Sequence(i);
      batch.payload = Buffer::From("line\n");
      batch.crc32c = Crc32c(batch.payload.view());
      batch.queued_at = clock_.Monotonic();
    }
    if (!stream->Send(std::move(batches))) return MakeError(v1::UNREACHABLE, primary->address());
    stream->Flush();
    return outcomes->Await();
  }

  const uint64_t log_;
  const SystemClock clock_;
  const std::unique_ptr<Executor> timers_ = MakeThreadExecutor("timers");
  IoThreads threads_{"appends"};
  const std::unique_ptr<MasterClient> master_;
};

}  // namespace
}  // namespace appendfs::bench

int main(int argc, char** argv) try {
  if (argc != 4) throw std::invalid_argument("usage: appendfs-lost-hosts-load MASTER INODE HOSTS");
  appendfs::bench::LostHosts hosts(argv[1], std::stoull(argv[2]));
  const uint64_t count = std::stoull(argv[3]);
  std::atomic<uint64_t> next = 0;
  std::vector<std::future<void>> workers(appendfs::bench::kHostsAtOnce);
  for (std::future<void>& worker : workers)
    worker = std::async(std::launch::async, [&] {
      for (uint64_t number = next++; number < count; number = next++) hosts.Add(number);
    });
  for (std::future<void>& worker : workers) worker.get();
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
