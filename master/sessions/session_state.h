#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "common/clock.h"
#include "proto/master.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// What the leader keeps in memory about one session. Owned by Sessions, under its mutex.
struct SessionState {
  Duration last_keepalive{};  // monotonic time of the last KeepAlive
  bool has_no_locks = false;  // according to the log, the client has never taken a lock
  bool is_spool = false;      // a spool session never times out, unless superseded
  bool ending = false;        // the end of the session is being logged
  // For a spool: the logged wall time since which it is unresponsive, or 0 if it is not.
  uint64_t silent_since_ns = 0;
  // The client has received the responses to all mutations with lower sequence numbers.
  uint64_t answered_below = 0;
  // Cached results from `answered_below` on; see Sessions::Remember.
  std::map<uint64_t, v1::MetaResult> answers;
  uint64_t identity = 0;  // identity number of the client that owns the session
  v1::SpoolFill fill;     // for a spool: its last reported usage
  // `copied_through` and `superseded` mirror the fields of the same names in SessionRecord.
  uint64_t copied_through = 0;
  bool superseded = false;
  std::string version;  // the client's release; empty until it contacts this leader

  Duration IdleTime(const Clock& clock) const {
    const Duration here = clock.Monotonic() - last_keepalive;
    const uint64_t now_ns = clock.WallNanos();
    if (silent_since_ns == 0 || silent_since_ns > now_ns) return here;
    return std::max<Duration>(here, std::chrono::nanoseconds(now_ns - silent_since_ns));
  }

  // OnOwnerAlive() and OnInherited() update a spool's state, and return the changes that must be
  // logged for the next leader.
  v1::NoteSpoolOp OnOwnerAlive(uint64_t caller) {
    v1::NoteSpoolOp changes;
    if (silent_since_ns != 0) changes.set_silent_since_ns(silent_since_ns = 0);
    if (caller != 0 && identity != caller) changes.set_identity(identity = caller);
    if (superseded) changes.set_superseded(superseded = false);
    return changes;
  }
  v1::NoteSpoolOp OnInherited(const v1::InheritedSpool& report) {
    v1::NoteSpoolOp changes;
    if (report.through_sequence() > copied_through)
      changes.set_copied_through(copied_through = report.through_sequence());
    if (superseded != report.delivered()) changes.set_superseded(superseded = report.delivered());
    return changes;
  }
};

}  // namespace appendfs
