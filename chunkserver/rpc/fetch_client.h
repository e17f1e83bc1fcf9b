#pragma once

#include <string>

#include "chunkserver/engine/chunk_fetcher.h"
#include "chunkserver/engine/membership.h"
#include "common/clock.h"
#include "common/link/call_link.h"

namespace appendfs {

// Fetches replica data from other chunkservers over call links. Thread-safe.
class FetchClient final : public ChunkFetcher {
 public:
  FetchClient(const Membership& membership, IoThreads& threads, Executor& timers,
              const Clock& clock)
      : membership_(membership), clock_(clock), links_(threads, timers, clock) {}

  absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle handle, Epoch epoch,
                                     uint64_t offset, uint32_t length) override;
  absl::StatusOr<FetchedBytes> Salvage(const std::string& address, ChunkHandle handle,
                                       uint64_t offset, uint32_t length) override;
  absl::StatusOr<v1::TimeIndexResponse> FetchTimes(const std::string& address,
                                                   const v1::TimeIndexRequest& request) override;
  // Cancels the calls in flight. Later calls fail.
  void Stop() { links_.Stop(); }

 private:
  absl::StatusOr<FetchedBytes> Send(const std::string& address, const v1::FetchRequest& request);
  absl::StatusOr<CallLink::Answer> Call(const std::string& address, v1::DataCall call);

  const Membership& membership_;
  const Clock& clock_;
  CallLinks links_;
};

}  // namespace appendfs
