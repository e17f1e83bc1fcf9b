#include "cli/files/journal_export.h"

#include <array>
#include <cstdint>
#include <map>

#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/byte_codec.h"

namespace appendfs::cli {
namespace {

using JournalFields = std::map<std::string_view, std::string_view>;

std::string FormatJournalEntry(const JournalFields& fields) {
  const auto field = [&fields](std::string_view name, std::string_view otherwise = "-") {
    const auto found = fields.find(name);
    return found == fields.end() ? otherwise : found->second;
  };
  constexpr std::array<std::string_view, 8> kPriorities = {"emerg",   "alert",  "crit", "err",
                                                           "warning", "notice", "info", "debug"};
  size_t priority = 0;
  const bool has_priority =
      absl::SimpleAtoi(ToAbsl(field("PRIORITY")), &priority) && priority < kPriorities.size();
  int64_t micros = 0;
  if (!absl::SimpleAtoi(ToAbsl(field("__REALTIME_TIMESTAMP")), &micros)) micros = 0;
  // As in `journalctl --unit`, what systemd says about a unit belongs to that unit.
  const std::string_view own_unit = field("_SYSTEMD_UNIT"), pid = field("_PID", "");
  const std::string head = StrCat(
      absl::FormatTime("%Y-%m-%dT%H:%M:%E6S%Ez", absl::FromUnixMicros(micros),
                       absl::LocalTimeZone()),
      " ", field("_HOSTNAME"), " ", pid == "1" ? field("UNIT", own_unit) : own_unit, " ",
      has_priority ? kPriorities[priority] : "-", " ", field("SYSLOG_IDENTIFIER", field("_COMM")),
      pid.empty() ? "" : StrCat("[", pid, "]"), ": ");
  std::string_view message = field("MESSAGE", "");
  while (message.ends_with('\n')) message.remove_suffix(1);
  return StrCat(EscapeControls(head),
                absl::StrReplaceAll(EscapeControls(message, "\n\t"), {{"\n", "\n\t"}}), "\n");
}

}  // namespace

// A field is "NAME=VALUE", or a line with the name and then a 64-bit length and the bytes. Both end
// with a newline, and an empty line ends the entry.
std::optional<JournalMessage> TakeJournalMessage(std::string_view& exported) {
  JournalFields fields;
  for (std::string_view rest = exported; rest.contains('\n');) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(line.size() + 1);
    if (line.empty()) {
      exported = rest;
      return JournalMessage{std::string(fields["__CURSOR"]), FormatJournalEntry(fields)};
    }
    if (const size_t equals = line.find('='); equals != line.npos) {
      fields.emplace(line.substr(0, equals), line.substr(equals + 1));
      continue;
    }
    if (rest.size() < sizeof(uint64_t)) break;
    const uint64_t length = ByteReader(rest).U64();
    rest.remove_prefix(sizeof(uint64_t));
    if (rest.size() <= length) break;
    fields.emplace(line, rest.substr(0, length));
    rest.remove_prefix(length + 1);
  }
  return std::nullopt;
}

}  // namespace appendfs::cli
