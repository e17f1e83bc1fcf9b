#include "tests/sim/sim_peer_links.h"

#include <functional>
#include <utility>
#include <vector>

#include "tests/sim/invariant_checker.h"
#include "tests/sim/server_node.h"
#include "tests/sim/world.h"

namespace appendfs::sim {
namespace {

// The replica's end of a replication stream. Its responses are delivered on the primary.
class SimVoteSink final : public VoteSink {
 public:
  using Deliver = std::function<void(std::vector<Vote>, std::vector<ConfirmAnswer>)>;
  SimVoteSink(ServerId peer, std::shared_ptr<Stream> stream, Deliver deliver)
      : peer_(peer), stream_(std::move(stream)), deliver_(std::move(deliver)) {}
  void Queue(const Vote& vote) override { votes_.push_back(vote); }
  void Queue(const ConfirmAnswer& answer) override { answers_.push_back(answer); }
  void ResumeReading() override {}
  ServerId peer() const override { return peer_; }
  void Flush() override {
    if (votes_.empty() && answers_.empty()) return;
    stream_->Send(1, [deliver = deliver_, votes = std::exchange(votes_, {}),
                      answers = std::exchange(answers_, {})] { deliver(votes, answers); });
  }

 private:
  const ServerId peer_;
  const std::shared_ptr<Stream> stream_;
  const Deliver deliver_;
  std::vector<Vote> votes_;
  std::vector<ConfirmAnswer> answers_;
};

// The primary's end of a replication stream. It connects on the first flush, and again after the
// stream has broken.
class SimPeerLink final : public PeerLink, public std::enable_shared_from_this<SimPeerLink> {
 public:
  SimPeerLink(World& world, ServerNode& from, ServerId server, ServerNode& to)
      : world_(world), from_(from), server_(server), to_(to) {}

  void Queue(const Ready& ready) override {
    ready_.push_back(ready);
    if (ready.forwarded_for) world_.kernel.counts["batches forwarded"]++;
    Network& network = world_.network;
    if (network.faults.corrupt > 0 && network.kernel().Chance(network.faults.corrupt))
      ready_.back().intact = false;
  }
  void Queue(const Commit& commit) override {
    world_.checker->Commits(from_, commit);
    commits_.push_back(commit);
  }
  void Queue(const Confirm& confirm) override { confirms_.push_back(confirm); }
  // This does not wait for a hello response, so a forwarded batch can even overtake the hello.
  bool is_established() const override { return stream_ != nullptr; }
  void Flush() override {
    if (ready_.empty() && commits_.empty() && confirms_.empty()) return;
    if (stream_ == nullptr) Connect();
    ServerNode& to = to_;
    stream_->Send(0,
                  [&to, peer = peer_, ready = std::exchange(ready_, {}),
                   commits = std::exchange(commits_, {}), confirms = std::exchange(confirms_, {})] {
                    to.engine()->OnReplicate(peer, ready, commits, confirms);
                  });
  }

 private:
  void Connect() {
    stream_ = world_.network.Connect(from_.host, to_.host);
    std::weak_ptr<SimPeerLink> weak = weak_from_this();
    peer_ = std::make_shared<SimVoteSink>(
        from_.id(), stream_, [weak](std::vector<Vote> votes, std::vector<ConfirmAnswer> answers) {
          if (auto self = weak.lock()) self->from_.engine()->OnVotes(self->server_, votes, answers);
        });
    stream_->OnBroken(0, [weak, of = stream_.get()] {
      auto self = weak.lock();
      if (!self || self->stream_.get() != of) return;
      self->stream_ = nullptr;
      self->ready_.clear(), self->commits_.clear(), self->confirms_.clear();
      self->from_.engine()->OnPeerBroken(self->server_);
    });
    ServerNode& to = to_;
    stream_->Send(0, [&to, peer = peer_] { to.engine()->AddPeer(peer); });
    stream_->OnBroken(1, [&to, peer = peer_] { to.engine()->RemovePeer(peer); });
  }

  World& world_;
  ServerNode& from_;
  const ServerId server_;
  ServerNode& to_;
  std::shared_ptr<Stream> stream_;
  std::shared_ptr<SimVoteSink> peer_;
  std::vector<Ready> ready_;
  std::vector<Commit> commits_;
  std::vector<Confirm> confirms_;
};

}  // namespace

std::shared_ptr<PeerLink> SimPeerLinks::To(ServerId server, const std::string& address) {
  auto& link = links_[server];
  if (link == nullptr)
    link = std::make_shared<SimPeerLink>(world_, from_, server, *world_.ServerAt(address));
  return link;
}

}  // namespace appendfs::sim
