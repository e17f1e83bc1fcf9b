#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"

namespace appendfs {

// An extended regular expression for any number of the codes that ForEachColorRun removes.
inline constexpr std::string_view kColorCodesPattern = "(\x1b(\\[[0-9;]*m|\\[K|\\(B))*";

// Splits text at its ANSI color codes (SGR in console_codes(4)), and passes each non-empty run
// between them to `visit`, with its classes from page.css. Other escape sequences stay in the text.
//
// Logs are untrusted, so no code can hide text: a style ends with its line, and every color becomes
// one of a few that are readable on the page.
void ForEachColorRun(
    std::string_view text,
    absl::FunctionRef<void(std::string_view run, const std::string& classes)> visit);

}  // namespace appendfs
