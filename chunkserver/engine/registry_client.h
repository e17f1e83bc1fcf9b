#pragma once

#include "common/clock.h"
#include "common/status.h"
#include "proto/registry.pb.h"

namespace appendfs {

// A client for the master's registry of chunkservers. Calls block, with a timeout.
class RegistryClient {
 public:
  virtual ~RegistryClient() = default;
  virtual absl::StatusOr<v1::RegisterResponse> Register(const v1::RegisterRequest& request) = 0;
  virtual absl::Status ReportChunks(const v1::ReportChunksRequest& request) = 0;
  virtual absl::StatusOr<v1::HeartbeatResponse> Heartbeat(const v1::HeartbeatRequest& request) = 0;
  // Changes the timeout of later heartbeats.
  virtual void SetHeartbeatTimeout(Duration) {}
  // Cancels the call in flight and all later calls. Thread-safe.
  virtual void Cancel() = 0;
  // Call after a failed call, to send the next one to another master. Returns false once all
  // masters have been tried, in which case the caller should back off.
  virtual bool TryNextMaster() { return false; }
};

}  // namespace appendfs
