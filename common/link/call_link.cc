#include "common/link/call_link.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/link/no_inline_callbacks.h"
#include "common/link/send_queue.h"
#include "common/os/boot_clock.h"
#include "common/protocol.h"
#include "common/str_cat.h"

namespace appendfs {

// One connection of a call link, from connect to close.
template <class Calls>
class BasicCallLink<Calls>::Stream final : public FrameLink::Owner,
                                           public std::enable_shared_from_this<Stream> {
 public:
  Stream(std::shared_ptr<BasicCallLink> owner, std::shared_ptr<FrameLink> link,
         const std::string& cluster_uuid)
      : owner_(std::move(owner)), link_(std::move(link)) {
    calls_.AddSeparate([&](auto& outgoing) {
      auto& hello = *outgoing.header.mutable_hello();
      *hello.mutable_version() = OurProtocol();
      hello.set_cluster_uuid(cluster_uuid);
      if constexpr (requires { hello.origin(); }) hello.set_origin(owner_->origin_);
      // Servers ignore this payload. If the address is an HTTP port by mistake, the end of a line
      // makes that server respond, and the error can name the cause.
      outgoing.payload.push_back(Buffer::From("\r\n"));
    });
  }
  void Begin() { link_->Begin(this->shared_from_this()); }
  void Add(typename Calls::Call call) {
    calls_.AddSeparate([&](auto& outgoing) { outgoing.header = std::move(call); });
  }
  void WriteNext() {
    while (auto outgoing = calls_.Take()) {
      if (!link_->Write(outgoing->header, outgoing->payload)) return;
      calls_.Written();
    }
  }
  void Close() { link_->Close(); }
  bool is_connecting() const { return link_->is_connecting(); }

  absl::Status OnFrame(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(auto header, ParseHeader<typename Calls::Answer>(frame));
    if (header.has_refusal()) return FromProto(header.refusal());
    if (header.has_version()) {
      owner_->is_authenticated_.store(link_->peer() != nullptr);
      if constexpr (requires { header.watched_ms(); })
        owner_->incarnation_.store(header.incarnation());
      return CheckProtocol(header.version(), StrCat(Calls::kPeer, " ", owner_->address_));
    }
    if (Calls::Invalidations::IsInvalidation(header)) {
      owner_->invalidations_.OnInvalidation(
          header, [self = this->shared_from_this()](typename Calls::Call call) {
            self->Add(std::move(call));
            self->WriteNext();
          });
      return absl::OkStatus();
    }
    owner_->OnAnswer({std::move(header), frame.payload});
    return absl::OkStatus();
  }
  void OnBytes() override { owner_->last_bytes_.store(owner_->clock_.Monotonic()); }
  void OnWritten() override {
    calls_.Written();
    WriteNext();
  }
  void OnClosed(const absl::Status& why) override {
    calls_.Close();
    owner_->OnEnded(this, why);
  }

 private:
  const std::shared_ptr<BasicCallLink> owner_;
  const std::shared_ptr<FrameLink> link_;
  SendQueue<typename Calls::Call> calls_;
};

template <class Calls>
void BasicCallLink<Calls>::Call(typename Calls::Call call, Duration deadline, Done done) {
  const NoInlineCallbacks rule;
  std::shared_ptr<Stream> stream;
  bool begin = false;
  {
    absl::MutexLock lock(&mutex_);
    if (!stopped_) {
      if (stream_ == nullptr) {
        stream_ = std::make_shared<Stream>(this->shared_from_this(),
                                           FrameLink::To(threads_, address_, Calls::kKind),
                                           cluster_uuid_);
        connected_at_.store(clock_.Monotonic());
        begin = true;
      }
      stream = stream_;
      call.set_id(++last_id_);
      pending_.emplace(last_id_,
                       Pending{deadline, BootClock().Monotonic(), std::exchange(done, nullptr)});
      ScheduleExpiry(deadline);
      stream->Add(std::move(call));
    }
  }
  if (done)  // The link is stopped, and its own thread may have ended.
    return timers_.Post([self = this->shared_from_this(), done = std::move(done)]() mutable {
      Complete(std::move(done), self->ClosingError());
    });
  if (begin) stream->Begin();
  stream->WriteNext();
}

template <class Calls>
void BasicCallLink<Calls>::Complete(Done done, absl::StatusOr<Answer> result) {
  NoInlineCallbacks::Check();
  std::move(done)(std::move(result));
}

template <class Calls>
absl::Status BasicCallLink<Calls>::ClosingError() const {
  return MakeError(v1::UNREACHABLE, StrCat(address_, ": closing"));
}

template <class Calls>
void BasicCallLink<Calls>::OnAnswer(Answer answer) {
  typename PendingCalls::node_type call;
  {
    absl::MutexLock lock(&mutex_);
    call = pending_.extract(answer.header.id());
  }
  invalidations_.OnAnswer(answer.header,
                          call.empty() ? std::nullopt : std::optional(call.mapped().sent));
  if (call.empty()) return;  // the call has already timed out
  if (answer.header.has_error())
    Complete(std::move(call.mapped().done), FromProto(answer.header.error()));
  else
    Complete(std::move(call.mapped().done), std::move(answer));
}

template <class Calls>
void BasicCallLink<Calls>::OnEnded(const Stream* stream, const absl::Status& why) {
  PendingCalls ended;
  {
    absl::MutexLock lock(&mutex_);
    if (stream_.get() != stream) return;
    invalidations_.OnBroken();
    incarnation_.store(0);
    is_authenticated_.store(false);
    stream_.reset();
    ended.swap(pending_);
  }
  for (auto& [id, call] : ended) Complete(std::move(call.done), why);
}

template <class Calls>
void BasicCallLink<Calls>::ScheduleExpiry(Duration deadline) {
  if (deadline >= next_expiry_) return;
  next_expiry_ = deadline;
  timers_.PostAfter(std::max(deadline - clock_.Monotonic(), Duration::zero()),
                    [weak = this->weak_from_this(), deadline] {
                      if (auto self = weak.lock()) self->ExpireDue(deadline);
                    });
}

template <class Calls>
void BasicCallLink<Calls>::ExpireDue(Duration scheduled) {
  std::vector<Done> due;
  {
    absl::MutexLock lock(&mutex_);
    // A timer for an earlier deadline has replaced this timer.
    if (next_expiry_ != scheduled) return;
    const Duration now = clock_.Monotonic();
    Duration next = Duration::max();
    next_expiry_ = Duration::max();
    absl::erase_if(pending_, [&](auto& entry) {
      if (entry.second.deadline > now) {
        next = std::min(next, entry.second.deadline);
        return false;
      }
      due.push_back(std::move(entry.second.done));
      return true;
    });
    if (next != Duration::max()) ScheduleExpiry(next);
  }
  for (Done& done : due)
    Complete(std::move(done),
             MakeError(v1::TIMED_OUT, StrCat(Calls::kPeer, " ", address_, ": no answer")));
}

template <class Calls>
void BasicCallLink<Calls>::CloseIfIdleSince(Duration since) {
  std::shared_ptr<Stream> stream;
  {
    absl::MutexLock lock(&mutex_);
    if (last_received() <= since) stream = stream_;
  }
  if (stream != nullptr && !stream->is_connecting()) stream->Close();
}

template <class Calls>
bool BasicCallLink<Calls>::is_connecting() {
  absl::MutexLock lock(&mutex_);
  return stream_ != nullptr && stream_->is_connecting();
}

template <class Calls>
void BasicCallLink<Calls>::Stop() {
  std::shared_ptr<Stream> stream;
  PendingCalls ended;
  {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    invalidations_.OnStopped();
    stream.swap(stream_);
    ended.swap(pending_);
  }
  if (stream != nullptr) stream->Close();
  for (auto& [id, call] : ended) Complete(std::move(call.done), ClosingError());
}

template class BasicCallLink<DataProtocol>;
template class BasicCallLink<MasterProtocol>;
template class BasicCallLink<LeaderProtocol>;
template class BasicCallLink<CommandProtocol>;

std::shared_ptr<CallLink> CallLinks::To(const std::string& address,
                                        const std::string& cluster_uuid) {
  absl::MutexLock lock(&mutex_);
  std::shared_ptr<CallLink>& link = links_[address];
  if (link == nullptr) {
    link = std::make_shared<CallLink>(threads_, timers_, clock_, address, cluster_uuid, origin_);
    if (stopped_) link->Stop();
  }
  return link;
}

void CallLinks::Stop() {
  std::map<std::string, std::shared_ptr<CallLink>> links;
  {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    links = links_;
  }
  for (const auto& [address, link] : links) link->Stop();
}

}  // namespace appendfs
