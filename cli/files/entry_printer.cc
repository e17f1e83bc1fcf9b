#include "cli/files/entry_printer.h"

#include <algorithm>

#include "cli/support/paths.h"
#include "common/interruption.h"

namespace appendfs::cli {
namespace {

constexpr size_t kMaxOpenTexts = 64, kMaxPrintedOfLog = 1000;

uint64_t OffsetInLog(const LogLine& line) { return line.file.log_offset + line.found.offset; }

}  // namespace

absl::StatusOr<LogEntry> EntryPrinter::Read(const LogLine& line) {
  auto text = texts_.find(line.file.inode);
  if (text == texts_.end()) {
    if (texts_.size() == kMaxOpenTexts) texts_.erase(texts_.begin());
    APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, client_.OpenToRead(line.file.inode));
    text = texts_
               .try_emplace(line.file.inode, client_, std::string(line.path), std::move(file),
                            kMaxEntryReach)
               .first;
  }
  return ReadEntry(text->second, OffsetInLog(line), *options_.rule, options_.follows);
}

uint64_t EntryPrinter::PrintedEnd(const LogLine& line) {
  const std::map<uint64_t, uint64_t>& printed = logs_[line.file.log].printed;
  const auto next = printed.upper_bound(OffsetInLog(line));
  return next == printed.begin() ? 0 : std::prev(next)->second;
}

absl::Status EntryPrinter::Print(const LogLine& match, PrintLine print) {
  if (options_.rule == nullptr || !match.file.inode) return print(match);
  if (OffsetInLog(match) < PrintedEnd(match)) return absl::OkStatus();
  const absl::StatusOr<LogEntry> entry = Read(match);
  if (entry.ok()) return PrintEntry(*entry, match, print);
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  options_.fail(WithPath(match.path, entry.status()));
  return print(match);
}

absl::Status EntryPrinter::Continue(const FollowedRecord& record, PrintLine print) {
  const auto log = logs_.find(record.log);
  if (log == logs_.end() || !log->second.open || !record.file) return absl::OkStatus();
  const uint64_t begin = record.file->log_offset() + record.offset.bytes();
  if (begin + record.bytes.size() + record.range_bytes <= log->second.open->end)
    return absl::OkStatus();
  OpenEntry open = *std::exchange(log->second.open, std::nullopt);
  if (begin == open.end && !record.bytes.empty() && options_.rule->Starts(record.bytes))
    return absl::OkStatus();
  open.match.log_path = open.log_path;
  open.match.path = open.path;
  const absl::StatusOr<LogEntry> entry = Read(open.match);
  if (entry.ok()) return PrintEntry(*entry, open.match, print);
  // The entry's file may have expired while the log was quiet.
  if (!HasReason(entry.status(), v1::NO_ENTRY)) options_.fail(WithPath(open.path, entry.status()));
  return absl::OkStatus();
}

absl::Status EntryPrinter::PrintEntry(const LogEntry& entry, const LogLine& match,
                                      PrintLine print) {
  Log& log = logs_[match.file.log];
  if (options_.follows && entry.is_open)
    log.open = {std::string(match.log_path), std::string(match.path), match, entry.end()};
  if (!options_.rule->HasRequired(entry.text)) return absl::OkStatus();
  if (entry.is_cut) options_.warn(std::string(match.path), FileWarning::kLongEntry);
  const uint64_t from = PrintedEnd(match);
  log.printed[entry.begin] = entry.end();
  if (log.printed.size() > kMaxPrintedOfLog) log.printed.erase(log.printed.begin());

  const std::string_view text = entry.text;
  const uint64_t base = match.file.log_offset;
  // Like a line, an entry that a rotation has cut belongs to one file, which is that of the match.
  auto number = static_cast<int64_t>(match.found.number) -
                std::ranges::count(text.substr(0, OffsetInLog(match) - entry.begin), '\n');
  LogLine line = match;
  for (uint64_t at = entry.begin; at < entry.end(); at += line.found.bytes.size(), ++number) {
    const std::string_view bytes = FirstLine(text.substr(at - entry.begin));
    line.found = {bytes, at - std::min(at, base),
                  match.found.number == 0 ? 0 : static_cast<uint64_t>(std::max<int64_t>(number, 0)),
                  /*is_context=*/!search_.Selects(StripNewline(bytes))};
    if (at >= from) APPENDFS_RETURN_IF_ERROR(print(line));
  }
  return absl::OkStatus();
}

}  // namespace appendfs::cli
