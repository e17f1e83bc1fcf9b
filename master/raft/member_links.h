#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/buffer.h"
#include "common/clock.h"
#include "common/link/frame_link.h"
#include "common/link/io_threads.h"
#include "common/link/live_links.h"
#include "common/link/send_queue.h"
#include "common/status.h"
#include "master/raft/consensus_core.h"
#include "proto/consensus.pb.h"
#include "proto/masters.pb.h"

namespace appendfs {

// One outgoing connection to another master. Sends a hello that identifies this master, and then
// the messages passed to Send(). Thread-safe.
class MemberLink final : public FrameLink::Owner, public std::enable_shared_from_this<MemberLink> {
 public:
  // Called on the link's thread if the other master refuses the connection.
  using OnRefused = std::function<void(const absl::Status&)>;

  // `life` is the token from LiveLinks::Add(). `plaintext` is true if the connection does not use
  // TLS.
  MemberLink(std::shared_ptr<FrameLink> link, std::shared_ptr<void> life, v1::ConsensusHello hello,
             Duration created_at, bool plaintext, OnRefused on_refused);
  void Begin() { link_->Begin(shared_from_this()); }

  // Queues a message without blocking. Drops it if the connection is closed or the queue is full.
  void Send(v1::ConsensusMessage message, Buffer raft);
  void Close() { link_->Close(); }
  bool closed() const { return closed_.load(); }
  // Returns true once the peer has had the time to respond over a connection of its own. Only one
  // thread at a time may call it.
  bool IsPastGracePeriod(Duration now);
  Duration created_at() const { return created_at_; }
  bool plaintext() const { return plaintext_; }

 private:
  absl::Status OnFrame(const FrameParser::Frame& frame) override;
  void OnWritten() override;
  void OnClosed(const absl::Status& why) override;
  void WriteNext();

  const std::shared_ptr<FrameLink> link_;
  const std::shared_ptr<void> life_;
  const Duration created_at_;
  Duration connect_time_{};  // the age at which the link was last seen connecting
  const bool plaintext_;
  const OnRefused on_refused_;
  std::atomic<bool> closed_{false};
  SendQueue<v1::ConsensusMessage> messages_;
};

// The connections to all other masters. There are two per master, so that urgent messages do not
// wait behind log entries. They are opened on demand, and reopened if they break or the peer stops
// responding. Messages that cannot be sent are dropped, because Raft retransmits them. Also stores
// the status that each peer reports. Thread-safe.
class MemberLinks {
 public:
  using OnRefused = std::function<void(const absl::Status&)>;

  // `self` is the hello to send; its `to` and `generation` are filled in per connection. `threads`
  // and `clock` must outlive this object.
  MemberLinks(IoThreads& threads, const Clock& clock, v1::ConsensusHello self,
              OnRefused on_refused);
  ~MemberLinks() { End(); }
  // Closes all connections, including those passed to Add(), and stops sending. Must not be called
  // on a connection's thread.
  void End();

  // Updates the masters' addresses.
  void SetMasters(const v1::MasterList& masters);
  // Sends messages without blocking.
  void Send(std::vector<ConsensusCore::Message> messages);

  // The status that another master last reported.
  struct PeerStatus {
    Duration last_message = Duration::min();  // time of the peer's last message; min if none
    uint64_t sync_us = 0, median_us = 0;      // slowest and median Raft log sync time, in us
    // The checksum of the peer's tables and, if the peer is the leader, the majority's checksum.
    v1::TablesSum checksum, majority_checksum;
    std::string program_version;
    uint32_t protocol = 0;  // the peer's newest protocol version
    uint64_t identity = 0;  // identity number on the peer's latest connection; 0 if none
    bool disk_full = false;
    bool disk_low = false;
    std::string identity_error;  // see Credentials::reload_error
  };
  void OnHello(const v1::ConsensusHello& hello, const std::string& program_version,
               uint64_t identity);
  void OnMessage(MemberId from, const v1::ConsensusMessage& message);
  PeerStatus peer_status(MemberId of) const;
  // Returns true if a message from `master` arrived within the last second. That does not prove
  // that this master can connect to it.
  bool IsReachable(MemberId master) const;
  // Returns an empty string if the address is unknown.
  std::string AddressOf(MemberId master) const;

  // These setters update the status that this master sends with each heartbeat.
  void SetSyncLatencies(uint64_t max_us, uint64_t median_us);
  void SetChecksums(const v1::TablesSum& own, const v1::TablesSum& majority_checksum);
  void SetDiskState(bool is_full, bool is_low);
  void SetIdentityError(const std::string& error);
  void SetConfiguration(const v1::MasterConfiguration& configuration);
  // Returns the configuration of this master or a peer, or nullopt if none has been reported.
  std::optional<v1::MasterConfiguration> ConfigurationOf(MemberId master) const;
  bool is_own_disk_full() const;
  void SetWaitingServers(const std::vector<ServerId>& servers);
  // Returns the chunkservers that are looking for the leader at master `other`.
  std::vector<ServerId> ServersWaitingAt(MemberId other) const;

  // Registers an incoming connection. Its owner must hold the returned token (LiveLinks::Add).
  std::shared_ptr<void> Add(const std::shared_ptr<FrameLink>& link) { return live_.Add(link); }

 private:
  struct Peer {
    std::string address;
    PeerStatus peer_status;
    std::vector<ServerId> waiting_servers;
    std::optional<v1::MasterConfiguration> configuration;
    std::shared_ptr<MemberLink> urgent, entries;
    Duration tls_checked_at{};  // time of the last check whether the peer uses TLS
  };
  bool UsesPlaintext(const std::string& address) const;
  bool PollPeerUsesTls(Peer& peer, Duration now) const;
  std::shared_ptr<MemberLink> LinkFor(const ConsensusCore::Message& message);

  IoThreads& threads_;
  const Clock& clock_;
  const v1::ConsensusHello self_;
  const OnRefused on_refused_;

  mutable absl::Mutex mutex_;
  v1::ConsensusMessage local_status_ ABSL_GUARDED_BY(mutex_);
  uint64_t generation_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::flat_hash_map<MemberId, Peer> peers_ ABSL_GUARDED_BY(mutex_);
  LiveLinks live_;  // declared last, because the connections' owners use the members above
};

}  // namespace appendfs
