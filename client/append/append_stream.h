#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/append_types.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/lease/length_change.h"
#include "common/link/io_threads.h"
#include "common/status.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

class AppendStream;

// Receives the outcomes of appends to one chunk. Called on the link's thread, with no lock held, in
// arrival order.
class AppendSink {
 public:
  virtual ~AppendSink() = default;
  virtual void OnOutcome(const v1::AppendOutcome& outcome) = 0;
  // The stream has failed. This is the last call from it.
  virtual void OnBroken(const AppendStream& stream, ChunkHandle handle,
                        const absl::Status& why) = 0;
};

// The append stream to one chunkserver, shared by all files of the client. Batches queued while a
// message is being written are coalesced into the next message. A broken stream does not reconnect;
// get a new one from AppendStreams. Thread-safe.
class AppendStream {
 public:
  // The least interval for FlushSoon. With it, 1,000 files that get 20 lines each reach 22,000
  // lines/s; sending each batch immediately gives 9,000.
  static constexpr Duration kMinMessageInterval = std::chrono::milliseconds(2);

  virtual ~AppendStream() = default;
  // From now on outcomes of `handle` go to `sink`, until Detach or the end of the sink.
  virtual void Attach(ChunkHandle handle, std::weak_ptr<AppendSink> sink) = 0;
  virtual void Detach(ChunkHandle handle) = 0;
  // Queues the batches to be sent in order. Returns false if the stream is broken.
  virtual bool Send(std::vector<OutgoingBatch> batches) = 0;
  // Sends the queued batches without blocking. Call it with no lock held.
  virtual void Flush() = 0;
  // Like Flush, when a caller is waiting for this chunk's batches. They may linger briefly to share
  // a message with batches of other writers (client/append/append_coalescer.h).
  virtual void FlushAwaited(ChunkHandle) { Flush(); }
  // Like Flush, when no caller is waiting. Unless it is full, such a message follows the previous
  // one after this interval, so that many files with occasional appends share it.
  virtual void FlushSoon(Duration /*interval*/) { Flush(); }
  // Returns the time of the first message, for any file, that was sent after the chunkserver's last
  // reply. Returns Duration::max() if there is none.
  virtual Duration unanswered_since() const { return Duration::max(); }
};

// Creates and caches the append streams. Thread-safe. The destructor closes all streams; their last
// callbacks may run until the I/O threads stop.
class AppendStreams {
 public:
  // `origin` identifies this process to chunkservers. `appended` is called with the primary's
  // address for each committed append, before the sink is notified.
  using Appended = std::function<void(const std::string& address, const LengthChange&)>;
  static std::unique_ptr<AppendStreams> Create(std::string cluster_uuid, IoThreads& threads,
                                               Executor& timers, const Clock& clock,
                                               uint64_t origin = 0, Appended appended = nullptr);
  virtual ~AppendStreams() = default;
  virtual std::shared_ptr<AppendStream> Get(const std::string& address, ClientId client) = 0;
  // Returns a stream under an earlier client id, for batches that a spool has inherited. Unlike
  // Get, it leaves the stream of the current id open.
  virtual std::shared_ptr<AppendStream> GetInherited(const std::string& address, ClientId client) {
    return Get(address, client);
  }
};

}  // namespace appendfs
