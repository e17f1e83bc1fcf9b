#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace appendfs::cli {

// The fields that TakeJournalMessage uses, for `journalctl --output-fields`.
inline constexpr std::string_view kJournalFields =
    "MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,UNIT,_COMM,_HOSTNAME,_PID,_SYSTEMD_UNIT";

struct JournalMessage {
  std::string cursor;
  // "TIME HOST UNIT PRIORITY PROGRAM[PID]: MESSAGE" and a newline. Any user can send a message, so
  // control characters are escaped, and its further lines begin with a tab.
  std::string text;
};

// Removes the first entry from the output of `journalctl --output=export`, and returns it. Returns
// nullopt and removes nothing if that entry is incomplete.
std::optional<JournalMessage> TakeJournalMessage(std::string_view& exported);

}  // namespace appendfs::cli
