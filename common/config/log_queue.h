#pragma once

#include <functional>

namespace appendfs {

// The output of log messages, on a thread of its own if the program asks for that. A mount needs
// it: the syslog daemon, or the reader of its standard error, may be waiting for the mount.
// Thread-safe.
class LogQueue {
 public:
  // Makes Post asynchronous in this process. The thread starts with the first message, and blocks
  // all signals. A child that fork(2) creates afterwards drops its messages.
  static void Enable();

  // Runs `write`, which outputs one message. After Enable, it returns at once, and drops the
  // message if too many are waiting. The number of dropped messages is logged later.
  static void Post(std::function<void()> write);

  // Waits for the posted messages, but at most one second. exit(3) calls it too.
  static void Flush();
};

}  // namespace appendfs
