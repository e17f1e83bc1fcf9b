#include "chunkserver/rpc/peer_stream_client.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "chunkserver/rpc/replicate_queue.h"
#include "common/link/frame_link.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {
namespace {

constexpr Duration kFirstBackoff = std::chrono::milliseconds(20);
constexpr Duration kLastBackoff = std::chrono::seconds(1);

}  // namespace

// One connection attempt of a link, from connecting until the connection breaks.
class PeerStreams::Stream final : public FrameLink::Owner,
                                  public std::enable_shared_from_this<Stream> {
 public:
  Stream(std::shared_ptr<Link> link, std::shared_ptr<FrameLink> connection,
         const Membership::Self& self, ServerId to);

  template <class Message>
  void Add(const Message& message) {
    requests_.Add(message);
  }
  void Begin() { connection_->Begin(shared_from_this()); }
  void WriteNext();
  void Close() { connection_->Close(); }

  absl::Status OnFrame(const FrameParser::Frame& frame) override;
  void OnWritten() override;
  void OnClosed(const absl::Status& why) override;

 private:
  const std::shared_ptr<Link> link_;
  const std::shared_ptr<FrameLink> connection_;
  ReplicateQueue requests_;
};

class PeerStreams::Link final : public PeerLink, public std::enable_shared_from_this<Link> {
 public:
  Link(PeerStreams& owner, ServerId server, std::string address)
      : owner_(owner), server_(server), address_(std::move(address)) {}

  void Queue(const Ready& ready) override { Add(ready); }
  void Queue(const Commit& commit) override { Add(commit); }
  void Queue(const Confirm& confirm) override { Add(confirm); }
  void Flush() override;
  bool is_established() const override { return is_established_.load(); }

  const std::string& address() const { return address_; }
  ServerId server() const { return server_; }
  PeerStreams& owner() { return owner_; }
  void OnHelloAck();  // called when the peer has responded to the hello
  void OnBroken(const Stream* stream);
  void Stop();

 private:
  template <class Message>
  void Add(const Message& message);
  void Connect(const std::shared_ptr<Stream>& stream);

  PeerStreams& owner_;
  const ServerId server_;
  const std::string address_;
  std::atomic<bool> is_established_{false};  // the peer has responded to the hello of stream_

  absl::Mutex mutex_;
  // The current stream to the peer; null until there is a message to send.
  std::shared_ptr<Stream> stream_ ABSL_GUARDED_BY(mutex_);
  bool begun_ ABSL_GUARDED_BY(mutex_) = false;  // stream_ is connected or will connect
  Duration backoff_ ABSL_GUARDED_BY(mutex_){};  // delay before reconnecting
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

PeerStreams::Stream::Stream(std::shared_ptr<Link> link, std::shared_ptr<FrameLink> connection,
                            const Membership::Self& self, ServerId to)
    : link_(std::move(link)), connection_(std::move(connection)) {
  v1::PeerHello hello;
  *hello.mutable_version() = OurProtocol();
  hello.set_cluster_uuid(self.cluster_uuid);
  hello.set_server_id(self.server.value());
  hello.set_expected_server_id(to.value());
  requests_.Add(hello);
}

void PeerStreams::Stream::WriteNext() {
  while (auto frame = requests_.Take()) {
    if (!connection_->Write(frame->header, frame->payload)) return;
    requests_.Written();
  }
}

void PeerStreams::Stream::OnWritten() {
  requests_.Written();
  WriteNext();
}

absl::Status PeerStreams::Stream::OnFrame(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto reply, ParseHeader<v1::ReplicateReply>(frame));
  if (reply.has_refusal()) return FromProto(reply.refusal());
  if (reply.has_version()) {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(reply.version(), StrCat("server ", link_->server())));
    link_->OnHelloAck();
  }
  std::vector<Vote> votes;
  std::vector<ConfirmAnswer> confirms;
  votes.reserve(reply.votes_size());
  for (const v1::Vote& from : reply.votes())
    votes.push_back({ChunkHandle(from.handle()), Epoch(from.epoch()), from.durable_length(),
                     from.has_error() ? FromProto(from.error()) : absl::OkStatus()});
  for (const v1::ConfirmReply& from : reply.confirms())
    confirms.push_back({ChunkHandle(from.handle()), from.round(), Epoch(from.promised_epoch()),
                        from.has_error() ? FromProto(from.error()) : absl::OkStatus()});
  if (!votes.empty() || !confirms.empty())
    link_->owner().engine_->OnVotes(link_->server(), votes, confirms);
  return absl::OkStatus();
}

void PeerStreams::Stream::OnClosed(const absl::Status& why) {
  LOG(INFO) << "stream to server " << link_->server() << " at " << link_->address()
            << " ended: " << why;
  requests_.Close();
  link_->OnBroken(this);
}

template <class Message>
void PeerStreams::Link::Add(const Message& message) {
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  if (stream_ == nullptr) {
    stream_ = std::make_shared<Stream>(
        shared_from_this(), FrameLink::To(owner_.threads_, address_, LinkKind::kReplicate),
        owner_.membership_.self(), server_);
    begun_ = false;
  }
  stream_->Add(message);
}

void PeerStreams::Link::Flush() {
  std::shared_ptr<Stream> stream;
  Duration delay{};
  bool begin = false;
  {
    absl::MutexLock lock(&mutex_);
    if (stream_ == nullptr) return;
    stream = stream_;
    begin = !std::exchange(begun_, true);
    delay = backoff_;
  }
  if (!begin) return stream->WriteNext();
  if (delay == Duration::zero()) return Connect(stream);
  owner_.timers_.PostAfter(
      delay, [self = shared_from_this(), stream = std::move(stream)] { self->Connect(stream); });
}

void PeerStreams::Link::Connect(const std::shared_ptr<Stream>& stream) {
  {
    absl::MutexLock lock(&mutex_);
    if (stream_ != stream) return;
  }
  stream->Begin();
  stream->WriteNext();
}

void PeerStreams::Link::OnHelloAck() {
  absl::MutexLock lock(&mutex_);
  is_established_ = !stopped_;
  backoff_ = Duration::zero();
}

void PeerStreams::Link::OnBroken(const Stream* stream) {
  {
    absl::MutexLock lock(&mutex_);
    if (stream_.get() != stream) return;
    stream_ = nullptr;
    is_established_ = false;
    backoff_ = DoubledBackoff(backoff_, kFirstBackoff, kLastBackoff);
  }
  owner_.engine_->OnPeerBroken(server_);
}

void PeerStreams::Link::Stop() {
  std::shared_ptr<Stream> stream;
  {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    is_established_ = false;
    stream = std::exchange(stream_, nullptr);
  }
  if (stream) stream->Close();
}

PeerStreams::PeerStreams(Membership& membership, IoThreads& threads, Executor& timers)
    : membership_(membership), threads_(threads), timers_(timers) {}

PeerStreams::~PeerStreams() { Stop(); }

std::shared_ptr<PeerLink> PeerStreams::To(ServerId server, const std::string& address) {
  std::shared_ptr<Link> link, moved;
  {
    absl::MutexLock lock(&mutex_);
    std::shared_ptr<Link>& known = links_[server];
    if (known != nullptr && known->address() != address) moved = std::move(known);
    if (known == nullptr) {
      known = std::make_shared<Link>(*this, server, address);
      if (stopped_) known->Stop();
    }
    link = known;
  }
  if (moved != nullptr) {
    moved->Stop();
    engine_->OnPeerBroken(server);
  }
  return link;
}

void PeerStreams::Stop() {
  absl::flat_hash_map<ServerId, std::shared_ptr<Link>> links;
  {
    absl::MutexLock lock(&mutex_);
    stopped_ = true;
    links = std::exchange(links_, {});
  }
  for (const auto& [server, link] : links) link->Stop();
}

}  // namespace appendfs
