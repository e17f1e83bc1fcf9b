#pragma once

#include <memory>

#include "common/status.h"
#include "master/tables/kv.h"
#include "master/tables/overlay.h"

namespace appendfs {

// Tables that keep what is committed to them: what a MetaLog on one machine
// stands on. Reads from any thread; Commit from one at a time.
class DurableTables : public KeyValueReader {
 public:
  // All changes or, after a crash, none of them; durable when it returns OK.
  // After an error nothing more may be committed. NOT_LEADER: another master changes these
  // tables now, and will tell whether they have these changes.
  virtual absl::Status Commit(const Overlay& changes) = 0;
  // The same, for tables that would otherwise copy the changes to keep them.
  virtual absl::Status Adopt(Overlay&& changes) { return Commit(changes); }
  // Instead of a Commit without changes: whether all that was read here until now is what these
  // tables hold. NOT_LEADER: another master may have changed them.
  virtual absl::Status Confirm() { return absl::OkStatus(); }
  // Writes what was committed before the call where a start need not read a log for it.
  virtual absl::Status Flush() { return absl::OkStatus(); }
  // The state as it is now, unmoved by later commits.
  virtual std::unique_ptr<KeyValueReader> Snapshot() const = 0;
};

}  // namespace appendfs
