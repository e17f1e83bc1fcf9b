#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/rpc/length_request_batcher.h"
#include "common/buffer.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/link/io_threads.h"
#include "common/status.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

// A replica's response to a read. It has not been verified yet.
struct ReadReply {
  uint64_t committed_length = 0;  // the chunk's committed bytes, as known to that replica
  uint32_t crc32c = 0;            // checksum of the payload, computed by the server
  Buffer payload;
};

// A chunkserver's response to a search. It has not been verified yet.
struct SearchReply {
  v1::SearchResponse header;
  Buffer payload;
};

struct ScanReply {
  v1::ScanResponse header;
  Buffer payload;
};

// The client for read requests to chunkservers. Each call makes one attempt, and completes by
// `deadline` (Clock::Monotonic) on a link or timer thread. Thread-safe; must outlive those threads.
class ChunkClient {
 public:
  // With `watch`, tail lengths are cached under leases from their primaries. `origin` identifies
  // this process to the primaries, and is the same as for AppendStreams. `on_silent` is called with
  // the address of a server that has not responded to a read or to a request for lengths.
  using OnSilent = std::function<void(const std::string&)>;
  static std::unique_ptr<ChunkClient> Create(std::string cluster_uuid, IoThreads& threads,
                                             Executor& timers, const Clock& clock, bool watch,
                                             uint64_t origin, OnSilent on_silent = nullptr);
  virtual ~ChunkClient() = default;
  // Fails all pending and future calls.
  virtual void Stop() {}

  using ReadDone = absl::AnyInvocable<void(absl::StatusOr<ReadReply>) &&>;
  virtual void Read(const std::string& address, const v1::ReadRequest& request, Duration deadline,
                    ReadDone done) = 0;

  using SearchDone = absl::AnyInvocable<void(absl::StatusOr<SearchReply>) &&>;
  virtual void Search(const std::string& /*address*/, const v1::SearchRequest&, Duration /*until*/,
                      SearchDone done) {
    std::move(done)(MakeError(v1::NOT_SUPPORTED, "this client does not support searches"));
  }

  using ScanDone = absl::AnyInvocable<void(absl::StatusOr<ScanReply>) &&>;
  virtual void Scan(const std::string& /*address*/, const v1::ScanRequest&, Duration /*until*/,
                    ScanDone done) {
    std::move(done)(MakeError(v1::NOT_SUPPORTED, "this client does not support searches"));
  }

  using TimesDone = absl::AnyInvocable<void(absl::StatusOr<v1::TimeIndexResponse>) &&>;
  virtual void ReadTimes(const std::string& /*address*/, const v1::TimeIndexRequest&,
                         Duration /*until*/, TimesDone done) {
    std::move(done)(MakeError(v1::NOT_SUPPORTED, "this client does not support time indexes"));
  }

  // Returns when bytes last arrived from that server, even as part of a large response; zero if
  // never.
  virtual Duration LastReceivedFrom(const std::string& /*address*/) { return Duration::zero(); }
  // Returns when bytes of a large response last arrived from any server, or zero.
  virtual Duration LastDataReceived() const { return Duration::zero(); }
  // Cancels the large responses pending from this server, if nothing has arrived from it since
  // `since`. This closes their connection, and their callers get UNREACHABLE.
  virtual void CancelIfIdleSince(const std::string& /*address*/, Duration /*since*/) {}

  virtual void RequestLength(const std::string& address, LengthRequest request) = 0;
  // Requests all uncached lengths in one message. The caller must know from the master that these
  // tails are current (LengthRequestBatcher::FetchIfNotCached).
  virtual void RequestLengths(const std::string& address, std::vector<LengthRequest> requests) {
    for (LengthRequest& request : requests)
      if (request.done) RequestLength(address, std::move(request));
  }
  // Returns the cached length of a tail that the caller knows from the master to be current.
  virtual TailLengthCache::Found FindLength(const std::string& /*address*/, const Tail&) const {
    return {};
  }
  // Updates the length cache when a primary acknowledges an append of this client. Called before
  // the writer is notified.
  virtual void OnAppended(const std::string& /*address*/, const LengthChange&) {}
};

}  // namespace appendfs
