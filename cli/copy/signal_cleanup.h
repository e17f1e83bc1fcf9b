#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"

namespace appendfs::cli {

// Removes a partial copy if the process receives SIGINT, SIGTERM or SIGHUP before the copy is
// complete. After the cleanup the process dies from that signal as usual; a second signal kills it
// immediately. Once a signal has arrived, the constructor and destructor block forever, so that no
// new copy starts and no spurious failure is reported. `appendfs append` drains its queue instead.
//
// Signal handlers are process-wide, so all instances share global state. Thread-safe.
class SignalCleanup {
 public:
  // Enables the cleanup; until then, signals keep their normal behavior. A background thread calls
  // `report` for each file that could not be removed.
  static void RemoveOnSignals(std::function<void(const absl::Status&)> report);

  SignalCleanup();  // construct the object before creating the file
  ~SignalCleanup();
  SignalCleanup(const SignalCleanup&) = delete;

  // Call this once the file exists. `remove` may run on another thread while this object is alive.
  void OnCreated(std::function<absl::Status()> remove);

 private:
  uint64_t id_;
};

}  // namespace appendfs::cli
