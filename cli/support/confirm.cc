#include "cli/support/confirm.h"

#include <unistd.h>

#include <iostream>

#include "absl/strings/ascii.h"

namespace appendfs::cli {

bool IsInteractive() { return isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1; }

absl::Status Ask(std::string_view question, std::string_view refusal) {
  std::cout.flush();
  std::cerr << question << " [y/N] " << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  if (answer == "y" || answer == "yes") return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED, refusal);
}

absl::Status WarnAndConfirm(const Context& context, const std::string& warning) {
  context.Warn(warning);
  return IsInteractive() && !context.json ? Ask("Continue?") : absl::OkStatus();
}

}  // namespace appendfs::cli
