#pragma once

#include <string>
#include <string_view>

#include "cli/support/context.h"

namespace appendfs::cli {

// Returns true if a person can see and answer a question.
bool IsInteractive();

// Asks `question` on the terminal. Returns NOT_PERMITTED with `refusal` unless the answer is yes.
absl::Status Ask(std::string_view question, std::string_view refusal = "nothing was changed");

// Prints `warning`, and on a terminal asks whether to continue. A script cannot answer, and goes
// on.
absl::Status WarnAndConfirm(const Context& context, const std::string& warning);

}  // namespace appendfs::cli
