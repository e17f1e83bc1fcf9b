#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "common/clock.h"
#include "common/interruption.h"

namespace appendfs {

// Bytes of a record that its program wrote before they were queued. They end at the next part.
struct RecordPart {
  uint32_t start = 0;     // within the record
  Duration written_at{};  // monotonic
};

// Says on whose behalf a record is queued. It travels with the record from its writer to the append
// queue and to the queue's copy in the keeper's memory.
struct WriteContext {
  uint64_t request = 0;  // the kernel's request that the record completes, or 0
  uint64_t handle = 0;   // the mount's handle that reports a late failure of the record, or 0
  // The writer does not wait for the record, so a full queue must not refuse it.
  bool is_acknowledged = false;
  // The record is the start of the handle's saved remainder, which must lose these bytes.
  bool is_from_remainder = false;
  Interruption* interruption = nullptr;  // completes the record early when it fires; may be null
  // The write returns early, because File::SecuredRoom allows it. Zeros for a gap and unfinished
  // lines are queued despite any warning, and must not get past a quota.
  bool relies_on_room = false;
  bool is_unlocked = false;  // the writer holds no lock through its descriptor
  // The writer's call returns only with the record's outcome. After the client's timeout, the
  // record therefore completes early, as after an interruption.
  bool is_awaited = false;
  // If set, and the record cannot be withdrawn at that timeout, this runs instead. The record's own
  // callback then gets its real outcome later.
  std::function<void()> on_kept{};
  std::vector<RecordPart> parts{};  // if any, the first starts at 0, and the starts increase

  // Returns the context that File::AppendAsync documents for the calling thread.
  static WriteContext OfLibraryCall() {
    Interruption* const attended = Interruption::OfWorkHandedOn();
    return {.is_acknowledged = attended != Interruption::OfThisThread(), .interruption = attended};
  }
  static WriteContext OfSynchronousCall() {
    return {.interruption = Interruption::OfThisThread(), .is_awaited = true};
  }
};

}  // namespace appendfs
