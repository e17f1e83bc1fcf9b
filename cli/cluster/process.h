#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/status.h"

namespace appendfs::cli {

enum class ProcessState { kGone, kRunning, kPaused };

// Identifies a process by pid and start time, so that a recycled pid is never mistaken for it.
struct ProcessIdentity {
  int pid = 0;
  uint64_t start_time = 0;  // process start time in clock ticks since boot
};

// Parses the state letter and the start time from /proc/PID/stat. Returns false if `text` is
// malformed.
bool ParseProcStat(const std::string& text, char& state, uint64_t& start_time);

ProcessState StateOf(const ProcessIdentity& process);

// Returns the daemon if the process is a mount's keeper and has one, and otherwise the process.
ProcessIdentity WorkerOf(const ProcessIdentity& process);

// Returns true once SIGSTOP has stopped all threads of the process. The main thread may stop before
// the others.
bool AllThreadsPaused(const ProcessIdentity& process);

// Sends a signal to the process. Returns NO_ENTRY if the process is gone.
absl::Status SendSignal(const ProcessIdentity& process, int signal_number);

// Starts a detached program in its own session, with standard input from /dev/null, standard output
// and error appended to `log`, and default signal handling. `variables` (NAME=VALUE) are added to
// its environment. It does not inherit this command's identity or join token.
absl::StatusOr<ProcessIdentity> Spawn(const std::vector<std::string>& arguments,
                                      const std::string& log,
                                      const std::vector<std::string>& variables = {});

// Polls `condition` every few milliseconds. Returns false if it is still false after `bound`.
bool WaitUntil(const std::function<bool()>& condition, std::chrono::milliseconds bound);

// Returns the last lines of a text file, for error messages, or an empty string if there are none.
std::string TailOfFile(const std::string& path, int lines);

}  // namespace appendfs::cli
