#include "master/raft/member_links.h"

#include <chrono>
#include <utility>

#include "common/protocol.h"
#include "common/security/credentials.h"
#include "common/version.h"

namespace appendfs {
namespace {

// The minimum time between two connection attempts.
constexpr Duration kReconnectDelay = std::chrono::milliseconds(50);
// A connection is replaced after the peer has been unresponsive for this long. After an outage, TCP
// backoff can stall the old connection, while a new one succeeds immediately.
constexpr Duration kStaleConnectionTimeout = std::chrono::seconds(1);
constexpr Duration kReachableTimeout = std::chrono::seconds(1);
// The minimum time between two checks whether a peer has switched to TLS.
constexpr Duration kTlsPollInterval = std::chrono::milliseconds(100);

}  // namespace

MemberLink::MemberLink(std::shared_ptr<FrameLink> link, std::shared_ptr<void> life,
                       v1::ConsensusHello hello, Duration created_at, bool plaintext,
                       OnRefused on_refused)
    : link_(std::move(link)),
      life_(std::move(life)),
      created_at_(created_at),
      plaintext_(plaintext),
      on_refused_(std::move(on_refused)) {
  messages_.AddSeparate([&](auto& outgoing) {
    *outgoing.header.mutable_hello() = std::move(hello);
    outgoing.header.set_program_version(ProgramVersion());
  });
}

void MemberLink::Send(v1::ConsensusMessage message, Buffer raft) {
  if (messages_.is_backlogged()) return;
  messages_.AddSeparate([&](auto& outgoing) {
    outgoing.header = std::move(message);
    if (!raft.empty()) outgoing.payload.push_back(std::move(raft));
  });
  WriteNext();
}

// A handshake has its own timeout, which adapts to a slow peer. The peer's handshake is probably as
// slow, and may start later. If both ends gave up sooner, their connections might never overlap.
bool MemberLink::IsPastGracePeriod(Duration now) {
  const Duration age = now - created_at_;
  if (link_->is_connecting()) connect_time_ = age;
  return age > kStaleConnectionTimeout + 3 * connect_time_;
}

void MemberLink::WriteNext() {
  while (const auto outgoing = messages_.Take()) {
    if (!link_->Write(outgoing->header, outgoing->payload)) return;
    messages_.Written();
  }
}

absl::Status MemberLink::OnFrame(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto reply, ParseHeader<v1::ConsensusReply>(frame));
  if (!reply.has_refusal()) return CheckProtocol(reply.version(), "master");
  absl::Status refusal = FromProto(reply.refusal());
  on_refused_(refusal);
  return refusal;
}

void MemberLink::OnWritten() {
  messages_.Written();
  WriteNext();
}

void MemberLink::OnClosed(const absl::Status&) {
  closed_.store(true);
  messages_.Close();
}

MemberLinks::MemberLinks(IoThreads& threads, const Clock& clock, v1::ConsensusHello self,
                         OnRefused on_refused)
    : threads_(threads),
      clock_(clock),
      self_(std::move(self)),
      on_refused_(std::move(on_refused)) {}

void MemberLinks::End() {
  {
    absl::MutexLock lock(&mutex_);
    for (auto& [member, peer] : peers_) {
      peer.urgent.reset();
      peer.entries.reset();
    }
  }
  live_.CloseAll();
}

void MemberLinks::SetMasters(const v1::MasterList& masters) {
  absl::MutexLock lock(&mutex_);
  generation_ = masters.generation();
  for (const v1::MasterMember& master : masters.masters())
    peers_[MemberId(master.member_id())].address = master.address();
}

void MemberLinks::Send(std::vector<ConsensusCore::Message> messages) {
  for (ConsensusCore::Message& message : messages) {
    const std::shared_ptr<MemberLink> link = LinkFor(message);
    if (link == nullptr) continue;
    v1::ConsensusMessage header;
    if (message.raft.empty()) {
      absl::MutexLock lock(&mutex_);
      header = local_status_;
    }
    header.set_term(message.term);
    header.set_sent_ns(static_cast<uint64_t>(message.sent.count()));
    header.set_heard_term(message.acked_term);
    header.set_heard_ns(static_cast<uint64_t>(message.acked_time.count()));
    *header.mutable_rollback() = std::move(message.rollback);
    link->Send(std::move(header), Buffer::From(std::move(message.raft)));
  }
}

bool MemberLinks::UsesPlaintext(const std::string& address) const {
  return !threads_.credentials() || threads_.credentials()->UsesPlaintext(address);
}

bool MemberLinks::PollPeerUsesTls(Peer& peer, Duration now) const {
  if (now - peer.tls_checked_at < kTlsPollInterval) return false;
  peer.tls_checked_at = now;
  return !UsesPlaintext(peer.address);
}

std::shared_ptr<MemberLink> MemberLinks::LinkFor(const ConsensusCore::Message& message) {
  std::shared_ptr<MemberLink> made, old;
  {
    absl::MutexLock lock(&mutex_);
    const auto found = peers_.find(message.peer);
    if (found == peers_.end() || found->second.address.empty()) return nullptr;
    Peer& peer = found->second;
    std::shared_ptr<MemberLink>& link = message.urgent ? peer.urgent : peer.entries;
    const Duration now = clock_.Monotonic();
    if (link != nullptr) {
      const Duration age = now - link->created_at();
      const bool is_stale = link->IsPastGracePeriod(now) &&
                            peer.peer_status.last_message < now - kStaleConnectionTimeout;
      const bool works = !link->closed() && !is_stale;
      // While the cluster migrates to mutual TLS, plaintext connections are replaced one by one.
      if (works && !(link->plaintext() && PollPeerUsesTls(peer, now))) return link;
      if (!works && age < kReconnectDelay) return nullptr;
    }
    old = std::move(link);
    const bool plaintext = UsesPlaintext(peer.address);
    const std::shared_ptr<FrameLink> frame_link =
        FrameLink::To(threads_, peer.address, LinkKind::kConsensus);
    std::shared_ptr<void> life = live_.Add(frame_link);
    if (life == nullptr) return nullptr;
    v1::ConsensusHello hello = self_;
    hello.set_to(message.peer.value());
    hello.set_generation(generation_);
    link = made = std::make_shared<MemberLink>(frame_link, std::move(life), std::move(hello), now,
                                               plaintext, on_refused_);
  }
  if (old != nullptr) old->Close();
  made->Begin();
  return made;
}

void MemberLinks::OnHello(const v1::ConsensusHello& hello, const std::string& program_version,
                          uint64_t identity) {
  absl::MutexLock lock(&mutex_);
  Peer& peer = peers_[MemberId(hello.from())];
  if (peer.address.empty()) peer.address = hello.address();
  peer.peer_status.last_message = clock_.Monotonic();
  peer.peer_status.program_version = program_version;
  peer.peer_status.protocol = hello.version().current();
  peer.peer_status.identity = identity;
}

void MemberLinks::OnMessage(MemberId from, const v1::ConsensusMessage& message) {
  absl::MutexLock lock(&mutex_);
  PeerStatus& peer_status = peers_[from].peer_status;
  peer_status.last_message = clock_.Monotonic();
  if (!message.has_tables()) return;  // only heartbeats carry a status
  peer_status.sync_us = message.sync_us();
  peer_status.median_us = message.usual_us();
  peer_status.checksum = message.tables();
  peer_status.majority_checksum = message.most();
  peer_status.disk_full = message.disk_full();
  peer_status.disk_low = message.disk_low();
  peer_status.identity_error = message.identity_error();
  if (message.has_configuration()) peers_[from].configuration = message.configuration();
  peers_[from].waiting_servers =
      std::vector<ServerId>(message.sought_by().begin(), message.sought_by().end());
}

bool MemberLinks::IsReachable(MemberId master) const {
  return peer_status(master).last_message > clock_.Monotonic() - kReachableTimeout;
}

void MemberLinks::SetSyncLatencies(uint64_t max_us, uint64_t median_us) {
  absl::MutexLock lock(&mutex_);
  local_status_.set_sync_us(max_us);
  local_status_.set_usual_us(median_us);
}

void MemberLinks::SetChecksums(const v1::TablesSum& own, const v1::TablesSum& majority_checksum) {
  absl::MutexLock lock(&mutex_);
  *local_status_.mutable_tables() = own;
  *local_status_.mutable_most() = majority_checksum;
}

void MemberLinks::SetDiskState(bool is_full, bool is_low) {
  absl::MutexLock lock(&mutex_);
  local_status_.set_disk_full(is_full);
  local_status_.set_disk_low(is_low);
}

void MemberLinks::SetIdentityError(const std::string& error) {
  absl::MutexLock lock(&mutex_);
  local_status_.set_identity_error(error);
}

void MemberLinks::SetConfiguration(const v1::MasterConfiguration& configuration) {
  absl::MutexLock lock(&mutex_);
  *local_status_.mutable_configuration() = configuration;
}

std::optional<v1::MasterConfiguration> MemberLinks::ConfigurationOf(MemberId master) const {
  absl::MutexLock lock(&mutex_);
  if (master == MemberId(self_.from()) && local_status_.has_configuration())
    return local_status_.configuration();
  const auto found = peers_.find(master);
  return found == peers_.end() ? std::nullopt : found->second.configuration;
}

bool MemberLinks::is_own_disk_full() const {
  absl::MutexLock lock(&mutex_);
  return local_status_.disk_full();
}

void MemberLinks::SetWaitingServers(const std::vector<ServerId>& servers) {
  absl::MutexLock lock(&mutex_);
  local_status_.clear_sought_by();
  for (ServerId server : servers) local_status_.add_sought_by(server.value());
}

std::vector<ServerId> MemberLinks::ServersWaitingAt(MemberId other) const {
  absl::MutexLock lock(&mutex_);
  const auto found = peers_.find(other);
  return found == peers_.end() ? std::vector<ServerId>() : found->second.waiting_servers;
}

MemberLinks::PeerStatus MemberLinks::peer_status(MemberId of) const {
  absl::MutexLock lock(&mutex_);
  const auto found = peers_.find(of);
  return found == peers_.end() ? PeerStatus{} : found->second.peer_status;
}

std::string MemberLinks::AddressOf(MemberId master) const {
  absl::MutexLock lock(&mutex_);
  const auto found = peers_.find(master);
  return found == peers_.end() ? "" : found->second.address;
}

}  // namespace appendfs
