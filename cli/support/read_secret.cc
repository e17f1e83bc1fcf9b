#include "cli/support/read_secret.h"

#include <termios.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <iostream>

#include "common/os/small_input.h"

namespace appendfs::cli {
namespace {

constexpr std::array kTerminatingSignals = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
volatile std::sig_atomic_t ending_signal = 0;

// Disables terminal echo for its lifetime. Terminating signals only interrupt the read, and are
// raised again after the terminal has been restored.
class NoEchoTerminal {
 public:
  NoEchoTerminal() {
    struct sigaction action = {};
    action.sa_handler = [](int signal) { ending_signal = signal; };
    for (size_t i = 0; i < kTerminatingSignals.size(); ++i)
      sigaction(kTerminatingSignals[i], &action, &actions_[i]);
    tcgetattr(STDIN_FILENO, &saved_);
    termios no_echo = saved_;
    no_echo.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    no_echo.c_lflag |= ECHONL;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &no_echo);
  }
  ~NoEchoTerminal() {
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved_);
    for (size_t i = 0; i < kTerminatingSignals.size(); ++i)
      sigaction(kTerminatingSignals[i], &actions_[i], nullptr);
    if (ending_signal != 0) std::raise(ending_signal);
  }
  NoEchoTerminal(const NoEchoTerminal&) = delete;

 private:
  termios saved_ = {};
  std::array<struct sigaction, kTerminatingSignals.size()> actions_ = {};
};

std::string ReadFromTerminal(const std::string& prompt) {
  // Disable echo before printing the prompt, because doing so discards pending input.
  const NoEchoTerminal no_echo;
  std::cerr << prompt << std::flush;
  std::string line;
  char next = 0;
  while (ending_signal == 0) {
    const ssize_t got = read(STDIN_FILENO, &next, 1);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0 || next == '\n') break;
    line += next;
  }
  return line;
}

}  // namespace

absl::StatusOr<std::string> ReadSecretLine(const std::string& prompt) {
  APPENDFS_ASSIGN_OR_RETURN(std::string line, isatty(STDIN_FILENO) == 1
                                                  ? ReadFromTerminal(prompt)
                                                  : ReadInput(std::cin, "standard input", '\n'));
  if (line.empty()) return MakeError(v1::INVALID, "expected a line on standard input");
  return line;
}

}  // namespace appendfs::cli
