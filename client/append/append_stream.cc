#include "client/append/append_stream.h"

#include <atomic>
#include <deque>
#include <map>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append/append_coalescer.h"
#include "common/link/frame_link.h"
#include "common/protocol.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The maximum payload of one message. The primary replicates a message only when all of it has
// arrived, so the client's link is idle for the time of one message at the end of each chunk.
constexpr uint64_t kMessageBytes = 1ull << 20;
constexpr size_t kMessageBatches = 4096;

class LinkAppendStream final : public AppendStream,
                               public FrameLink::Owner,
                               public std::enable_shared_from_this<LinkAppendStream> {
 public:
  LinkAppendStream(IoThreads& threads, Executor& timers, const Clock& clock, std::string address,
                   AppendStreams::Appended appended)
      : timers_(timers),
        clock_(clock),
        address_(std::move(address)),
        appended_(std::move(appended)),
        link_(FrameLink::To(threads, address_, LinkKind::kAppend)) {}

  void Start(const std::string& cluster_uuid, ClientId client, uint64_t origin) {
    v1::AppendRequest first;
    *first.mutable_hello()->mutable_version() = OurProtocol();
    first.mutable_hello()->set_cluster_uuid(cluster_uuid);
    first.mutable_hello()->set_client_id(client.value());
    first.mutable_hello()->set_origin(origin);
    link_->Begin(shared_from_this());
    if (link_->Write(first, {})) OnWritten();
  }

  void Cancel() { link_->Close(); }
  bool broken() {
    absl::MutexLock lock(&mutex_);
    return broken_;
  }

  void Attach(ChunkHandle handle, std::weak_ptr<AppendSink> sink) override {
    absl::MutexLock lock(&mutex_);
    sinks_[handle] = std::move(sink);
    if (sinks_.size() < prune_at_) return;
    // A weak pointer keeps the memory of a destroyed appender. Its destructor cannot detach it: it
    // may run under this mutex, or after the file's next appender has attached.
    absl::erase_if(sinks_, [](const auto& one) { return one.second.expired(); });
    prune_at_ = 2 * sinks_.size() + 16;
  }
  void Detach(ChunkHandle handle) override {
    absl::MutexLock lock(&mutex_);
    sinks_.erase(handle);
    coalescer_.Forget(handle);
  }

  bool Send(std::vector<OutgoingBatch> batches) override {
    absl::MutexLock lock(&mutex_);
    if (broken_) return false;
    for (OutgoingBatch& batch : batches) {
      coalescer_.OnQueued(batch.handle, batch.payload.size());
      waiting_bytes_ += batch.payload.size();
      waiting_.push_back(std::move(batch));
    }
    return true;
  }

  void Flush() override {
    v1::AppendRequest request;
    std::vector<Buffer> payload;
    while (BuildMessage(request, payload)) {
      if (!link_->Write(request, payload)) return;
      absl::MutexLock lock(&mutex_);
      writing_ = false;
    }
  }

  void FlushAwaited(ChunkHandle handle) override {
    {
      absl::MutexLock lock(&mutex_);
      coalescer_.OnAwaited(handle, clock_.Monotonic());
    }
    Flush();
  }

  void FlushSoon(Duration interval) override {
    {
      absl::MutexLock lock(&mutex_);
      const Duration now = clock_.Monotonic(), due = last_paced_ + interval;
      if (now < due && waiting_bytes_ < kMessageBytes) {
        if (paced_due_ <= due) return;
        paced_due_ = due;
        timers_.PostAfter(due - now, [weak = weak_from_this(), due] {
          if (auto self = weak.lock()) self->FlushPaced(due);
        });
        return;
      }
      last_paced_ = now;
      paced_due_ = Duration::max();
    }
    Flush();
  }

  Duration unanswered_since() const override { return unanswered_since_.load(); }

  void OnWritten() override {
    {
      absl::MutexLock lock(&mutex_);
      writing_ = false;
    }
    Flush();
  }

  absl::Status OnFrame(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto reply, ParseHeader<v1::AppendReply>(frame));
    if (reply.has_refusal()) return FromProto(reply.refusal());
    if (reply.has_version())
      APPENDFS_RETURN_IF_ERROR(CheckProtocol(reply.version(), StrCat("chunkserver ", address_)));
    Dispatch(reply);
    return absl::OkStatus();
  }

  void OnClosed(const absl::Status& why) override {
    absl::flat_hash_map<ChunkHandle, std::weak_ptr<AppendSink>> sinks;
    {
      absl::MutexLock lock(&mutex_);
      broken_ = true;
      sinks.swap(sinks_);
      waiting_.clear();
    }
    for (auto& [handle, weak] : sinks)
      if (auto sink = weak.lock()) sink->OnBroken(*this, handle, why);
  }

 private:
  void FlushPaced(Duration due) {
    {
      absl::MutexLock lock(&mutex_);
      if (paced_due_ != due) return;  // an earlier message has taken the batches
      paced_due_ = Duration::max();
      last_paced_ = clock_.Monotonic();
    }
    Flush();
  }

  // Returns true if the queued batches should linger for other writers, and schedules their flush.
  bool ShouldLinger(Duration now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const Duration until = coalescer_.HeldUntil();
    if (until <= now) return false;
    if (!std::exchange(holding_, true))
      timers_.PostAfter(until - now, [weak = weak_from_this()] {
        if (auto self = weak.lock()) self->FlushHeld();
      });
    return true;
  }

  void FlushHeld() {
    {
      absl::MutexLock lock(&mutex_);
      holding_ = false;
    }
    Flush();
  }

  // Moves queued batches into one message, up to its size limit. Returns false if there is nothing
  // to send now, or if a write is in progress.
  bool BuildMessage(v1::AppendRequest& request, std::vector<Buffer>& payload) {
    request.Clear();
    payload.clear();
    absl::MutexLock lock(&mutex_);
    if (writing_ || broken_ || waiting_.empty()) return false;
    const Duration now = clock_.Monotonic();
    if (ShouldLinger(now)) return false;
    writing_ = true;
    coalescer_.OnSent(now);
    if (now < unanswered_since_.load()) unanswered_since_ = now;
    uint64_t bytes = 0;
    while (!waiting_.empty() && payload.size() < kMessageBatches &&
           (payload.empty() || bytes + waiting_.front().payload.size() <= kMessageBytes)) {
      OutgoingBatch& batch = waiting_.front();
      v1::AppendBatch& item = *request.add_batches();
      item.set_handle(batch.handle.value());
      item.set_epoch(batch.epoch.value());
      item.set_sequence(batch.sequence.value());
      item.set_predecessor(batch.predecessor.value());
      if (batch.expected) {
        item.set_conditional(true);
        item.set_expected_offset(batch.expected->bytes());
      }
      item.set_length(batch.payload.size());
      item.set_crc32c(batch.crc32c);
      item.set_closes(batch.closes);
      item.set_grant(std::move(batch.grant));
      item.set_waited_us(static_cast<uint32_t>(
          std::chrono::duration_cast<std::chrono::microseconds>(now - batch.queued_at).count()));
      item.set_stamps(std::move(batch.stamps));
      bytes += batch.payload.size();
      payload.push_back(std::move(batch.payload));
      waiting_.pop_front();
    }
    waiting_bytes_ -= bytes;
    return true;
  }

  void Dispatch(const v1::AppendReply& reply) {
    {  // Count all outcomes before the first writer can queue its next batch.
      const Duration now = clock_.Monotonic();
      absl::MutexLock lock(&mutex_);
      unanswered_since_ = Duration::max();
      for (const v1::AppendOutcome& outcome : reply.outcomes())
        coalescer_.OnAnswered(ChunkHandle(outcome.handle()), now);
    }
    ChunkHandle known;
    std::shared_ptr<AppendSink> sink;
    for (const v1::AppendOutcome& outcome : reply.outcomes()) {
      ChunkHandle handle(outcome.handle());
      if (handle != known) {
        absl::MutexLock lock(&mutex_);
        auto found = sinks_.find(handle);
        sink = found == sinks_.end() ? nullptr : found->second.lock();
        known = handle;
      }
      if (appended_ && outcome.bytes() > 0)
        appended_(address_, {handle, Epoch(outcome.epoch()),
                             FileOffset(outcome.offset() + outcome.bytes()), outcome.mtime_ns()});
      if (sink != nullptr) sink->OnOutcome(outcome);
    }
  }

  Executor& timers_;
  const Clock& clock_;
  const std::string address_;
  const AppendStreams::Appended appended_;
  const std::shared_ptr<FrameLink> link_;
  std::atomic<Duration> unanswered_since_{Duration::max()};  // written under mutex_

  absl::Mutex mutex_;
  std::deque<OutgoingBatch> waiting_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<ChunkHandle, std::weak_ptr<AppendSink>> sinks_ ABSL_GUARDED_BY(mutex_);
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t waiting_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool writing_ ABSL_GUARDED_BY(mutex_) = true;  // initially true, for the hello message
  Duration last_paced_ ABSL_GUARDED_BY(mutex_) = Duration::min();  // the last FlushSoon message
  Duration paced_due_ ABSL_GUARDED_BY(mutex_) = Duration::max();   // when FlushPaced is scheduled
  AppendCoalescer coalescer_ ABSL_GUARDED_BY(mutex_);
  bool holding_ ABSL_GUARDED_BY(mutex_) = false;  // FlushHeld is scheduled
  bool broken_ ABSL_GUARDED_BY(mutex_) = false;
};

class LinkAppendStreams final : public AppendStreams {
 public:
  LinkAppendStreams(std::string cluster_uuid, IoThreads& threads, Executor& timers,
                    const Clock& clock, uint64_t origin, Appended appended)
      : cluster_uuid_(std::move(cluster_uuid)),
        threads_(threads),
        timers_(timers),
        clock_(clock),
        origin_(origin),
        appended_(std::move(appended)) {}

  ~LinkAppendStreams() override {
    absl::MutexLock lock(&mutex_);
    for (auto& [key, stream] : streams_) stream->Cancel();
    for (auto& [key, stream] : inherited_) stream->Cancel();
  }

  std::shared_ptr<AppendStream> Get(const std::string& address, ClientId client) override {
    absl::MutexLock lock(&mutex_);
    std::shared_ptr<LinkAppendStream>& stream = streams_[address];
    if (stream == nullptr || client != clients_[address] || stream->broken()) {
      if (stream != nullptr) stream->Cancel();
      stream = std::make_shared<LinkAppendStream>(threads_, timers_, clock_, address, appended_);
      clients_[address] = client;
      stream->Start(cluster_uuid_, client, origin_);
    }
    return stream;
  }

  std::shared_ptr<AppendStream> GetInherited(const std::string& address, ClientId client) override {
    absl::MutexLock lock(&mutex_);
    std::shared_ptr<LinkAppendStream>& stream = inherited_[{address, client}];
    if (stream == nullptr || stream->broken()) {
      stream = std::make_shared<LinkAppendStream>(threads_, timers_, clock_, address, appended_);
      stream->Start(cluster_uuid_, client, origin_);
    }
    return stream;
  }

 private:
  const std::string cluster_uuid_;
  IoThreads& threads_;
  Executor& timers_;
  const Clock& clock_;
  const uint64_t origin_;
  const Appended appended_;
  absl::Mutex mutex_;
  std::map<std::string, std::shared_ptr<LinkAppendStream>> streams_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, ClientId> clients_ ABSL_GUARDED_BY(mutex_);
  std::map<std::pair<std::string, ClientId>, std::shared_ptr<LinkAppendStream>> inherited_
      ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<AppendStreams> AppendStreams::Create(std::string cluster_uuid, IoThreads& threads,
                                                     Executor& timers, const Clock& clock,
                                                     uint64_t origin, Appended appended) {
  return std::make_unique<LinkAppendStreams>(std::move(cluster_uuid), threads, timers, clock,
                                             origin, std::move(appended));
}

}  // namespace appendfs
