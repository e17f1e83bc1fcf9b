#pragma once

#include <ctime>

namespace appendfs::cli {

// Catches the first SIGINT or SIGTERM, so that a command can finish its work. A second one ends the
// process at once, in case a request is still waiting for a master.
void CatchStopSignals();
// Waits for such a signal. Returns false after the timeout.
bool AwaitStopSignal(time_t timeout_seconds);
// Ends one wait as a signal would.
void PostStopSignal();

}  // namespace appendfs::cli
