#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "chunkserver/core/messages.h"

namespace appendfs {

// The base class of the engine's outgoing streams. The Queue methods are called under the engine's
// lock: they preserve order, do no I/O and never call back. Flush is called with no locks held,
// from any thread, and sends the queued items in as few messages as possible. All methods are
// thread-safe.
class MessageSink {
 public:
  virtual ~MessageSink() = default;
  virtual void Flush() = 0;
};

// Sends responses on a client's append stream.
class ClientSink : public MessageSink {
 public:
  virtual void Queue(const ClientOutcome& outcome) = 0;
  // Returns `bytes` to the stream's memory budget without sending a response.
  virtual void Release(uint64_t bytes) = 0;
  // Called with no locks held when backpressure ends and the engine accepts client batches again.
  virtual void ResumeReading() = 0;
};

// Sends a replica's responses to the primary.
class VoteSink : public MessageSink {
 public:
  virtual void Queue(const Vote& vote) = 0;
  virtual void Queue(const ConfirmAnswer& answer) = 0;
  virtual void ResumeReading() = 0;
  // Returns the server at the other end, as named in its hello.
  virtual ServerId peer() const { return {}; }
};

// Sends a primary's messages, and forwarded batches, to one replica. Connects on demand. If the
// connection breaks, it drops the queued messages and calls Engine::OnPeerBroken.
class PeerLink : public MessageSink {
 public:
  virtual void Queue(const Ready& ready) = 0;
  virtual void Queue(const Commit& commit) = 0;
  virtual void Queue(const Confirm& confirm) = 0;
  // Returns true if the peer has accepted the current connection.
  virtual bool is_established() const { return false; }
};

// All links of this server; one per other server, shared by its chunks.
class PeerLinks {
 public:
  virtual ~PeerLinks() = default;
  virtual std::shared_ptr<PeerLink> To(ServerId server, const std::string& address) = 0;
};

// Receives the engine's events for the master. Called with no locks held.
class EventSink {
 public:
  virtual ~EventSink() = default;
  virtual void Post(const ChunkEvent& event) = 0;
};

}  // namespace appendfs
