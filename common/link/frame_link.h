#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "common/buffer.h"
#include "common/link/frame.h"
#include "common/link/io_threads.h"
#include "common/security/subject.h"
#include "common/status.h"
#include "google/protobuf/message_lite.h"

namespace appendfs {

// A TCP connection that carries frames in both directions. The data path uses links instead of gRPC
// streams because latency and CPU time per round trip matter most there (see
// docs/design/decisions.md for measurements). Thread-safe.
class FrameLink {
 public:
  // The callbacks of a link's user. They run one at a time on the link's thread, which is shared
  // with other links, so they must not block. They never run from inside a method of the link
  // (no_inline_callbacks.h). The link holds a reference to its owner until OnClosed.
  class Owner {
   public:
    virtual ~Owner() = default;
    // Called when any bytes arrive, even a partial frame, and before OnFrame.
    virtual void OnBytes() {}
    // `frame.header` is valid only during the call. Returning an error closes the link with that
    // error.
    virtual absl::Status OnFrame(const FrameParser::Frame& frame) = 0;
    // Returns false to pause reading (backpressure). The owner must call Resume when the result
    // becomes true again. The state that it reads must be sequentially consistent or guarded by a
    // lock.
    virtual bool MayRead() { return true; }
    // Called when a Write that returned false has completed. The next Write may follow.
    virtual void OnWritten() = 0;
    // Called exactly once, as the last callback, with UNREACHABLE or the error from OnFrame.
    virtual void OnClosed(const absl::Status& why) = 0;
  };

  virtual ~FrameLink() = default;

  // Connects, unless the link was accepted, and starts reading. Call it once. Does not block.
  virtual void Begin(std::shared_ptr<Owner> owner) = 0;
  // Sends a frame without blocking. Only one write may be in flight. Returns true if the whole
  // frame has been sent, or if the link is broken, in which case OnClosed follows. If it returns
  // false, OnWritten or OnClosed follows. While the link is connecting, the frame is buffered.
  virtual bool Write(const google::protobuf::MessageLite& header,
                     std::span<const Buffer> payload) = 0;
  virtual void Resume() = 0;
  // Closes the link. OnClosed follows, unless it has already run. Unsent data is dropped.
  virtual void Close() = 0;
  // Returns the authenticated peer, which an accepted link knows from the start. Returns null if
  // the peer has not authenticated, as on a plaintext link.
  virtual std::shared_ptr<const Subject> peer() const { return nullptr; }
  virtual std::string address() const { return ""; }  // the peer's address
  // Returns true until the connection and its handshake have completed or failed. Such a link has
  // its own timeouts, which adapt to a slow peer, so callers should not replace it as idle.
  virtual bool is_connecting() const { return false; }

  // Returns a link to host:port. After Begin, the timeouts of connect_timeouts.h apply. The link
  // uses TLS if this process has an identity, unless the server is known to have none.
  static std::shared_ptr<FrameLink> To(IoThreads& threads, const std::string& address,
                                       LinkKind kind);
};

}  // namespace appendfs
