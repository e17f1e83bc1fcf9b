#pragma once

#include <cstddef>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// Tracks the client sessions and their open files. Client ids are durable (in the log). Opens are
// soft state, which clients reclaim after a master restart. Thread-safe.
class SessionTable {
 public:
  virtual ~SessionTable() = default;
  // Returns true if the client's session has neither been closed nor timed out.
  virtual bool IsLive(ClientId client) const = 0;
  virtual size_t count() const = 0;  // number of client sessions, excluding spool sessions
  // Returns true for a spool session whose owner has not been heard for the session timeout.
  virtual bool IsSilentSpool(ClientId) const { return false; }

  // Records that a client uses file locks; call it before granting the first lock. Once the
  // callback receives OK, the next leader will know that the client may hold locks.
  using LockUseCallback = absl::AnyInvocable<void(const absl::Status&) &&>;
  virtual void RecordLockUse(ClientId, LockUseCallback done) { std::move(done)(absl::OkStatus()); }
};

// One epoch of a file's last chunk. A client needs the master in order to append in a later one.
struct TailEpoch {
  ChunkHandle handle;
  Epoch epoch;
};

}  // namespace appendfs
