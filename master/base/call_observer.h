#pragma once

#include "common/clock.h"
#include "proto/master_calls.pb.h"

namespace appendfs {

// Receives the latency of each client RPC, for monitoring. It is called from any thread and for
// every RPC, so it must be fast.
class CallObserver {
 public:
  virtual ~CallObserver() = default;
  virtual Duration Now() const = 0;
  virtual void OnAnswered(v1::MasterCall::CallCase call, Duration began) = 0;
  virtual void OnRowsRead(uint64_t /*rows*/) {}
};

}  // namespace appendfs
