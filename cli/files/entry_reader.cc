#include "cli/files/entry_reader.h"

#include <algorithm>

#include "client/search/search_patterns.h"

namespace appendfs::cli {
namespace {

constexpr char kTimeNearStart[] = R"(^(\{|(\S(.{0,62}\D)?)??([01]?\d|2[0-3]):[0-5]\d:[0-6]\d))";
// The message of an exception may quote a time, as in "ValueError: time data '09:15:00'".
constexpr char kExceptionLine[] =
    R"(^(Caused by: |panic: |([\w.$]*(Error|Exception)|(\w+\.)+[A-Z]\w*): \D))";
constexpr uint64_t kFirstEntryReach = 4 << 10;

}  // namespace

absl::StatusOr<EntryRule> EntryRule::Create(const std::optional<std::string>& pattern,
                                            PatternOptions syntax,
                                            const std::vector<std::string>& required) {
  EntryRule rule;
  for (const std::string& one : required) {
    APPENDFS_ASSIGN_OR_RETURN(const auto compiled, CompilePatterns({one}, syntax));
    rule.required_.push_back(compiled.matcher);
  }
  // A fixed string could not be anchored at the start of the line.
  syntax = {.dialect = syntax.dialect == Dialect::kFixed ? Dialect::kBasic : syntax.dialect,
            .bytes = syntax.bytes};
  if (!pattern) {
    syntax = {.dialect = Dialect::kPerl, .bytes = true};
    APPENDFS_ASSIGN_OR_RETURN(const auto exception, CompilePatterns({kExceptionLine}, syntax));
    rule.exception_ = exception.matcher;
  }
  APPENDFS_ASSIGN_OR_RETURN(const auto start,
                            CompilePatterns({pattern.value_or(kTimeNearStart)}, syntax));
  rule.start_ = start.matcher;
  return rule;
}

bool EntryRule::Starts(std::string_view line) const {
  line = StripNewline(line);
  return start_->Matches(line) && !(exception_ && exception_->Matches(line));
}

bool EntryRule::HasRequired(std::string_view entry) const {
  return std::ranges::all_of(required_, [entry](const auto& matcher) {
    bool is_found = false;
    matcher->FindLines(entry, [&is_found](std::string_view) { return !(is_found = true); });
    return is_found;
  });
}

absl::StatusOr<LogEntry> ReadEntry(LogText& log, uint64_t offset, const EntryRule& rule,
                                   bool grows) {
  LogEntry entry;
  // Each direction starts again with a longer reach, if the entry does not end within it.
  const auto further = [](uint64_t reach) { return std::min(8 * reach, kMaxEntryReach); };
  size_t line_bytes = 0;
  for (uint64_t reach = kFirstEntryReach;; reach = further(reach)) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string_view line, log.LineAt(offset));
    line_bytes = line.size();
    APPENDFS_ASSIGN_OR_RETURN(const std::string_view text, log.From(offset, line_bytes + reach));
    const bool is_at_end = text.size() < line_bytes + reach;
    size_t end = line_bytes;
    bool has_next = false;
    while (end < text.size() && !has_next) {
      const std::string_view next = FirstLine(text.substr(end));
      const bool is_whole = next.ends_with('\n') || (is_at_end && !grows);
      has_next = (is_whole || reach == kMaxEntryReach) && rule.Starts(next);
      if (!is_whole) break;
      if (!has_next) end += next.size();
    }
    if (!has_next && !is_at_end && reach < kMaxEntryReach) continue;
    entry = {offset, std::string(text.substr(0, end)), !has_next && !is_at_end,
             !has_next && is_at_end};
    break;
  }
  if (rule.Starts(std::string_view(entry.text).substr(0, line_bytes))) return entry;
  for (uint64_t reach = kFirstEntryReach;; reach = further(reach)) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string_view text, log.Before(offset, reach));
    const bool is_at_start = text.size() < reach;
    size_t begin = text.size();
    bool has_start = false;
    while (begin > 0 && !has_start) {
      const size_t previous = text.substr(0, begin - 1).rfind('\n') + 1;
      if (previous == 0 && !is_at_start) break;
      has_start = rule.Starts(text.substr(previous, begin - previous));
      begin = previous;
    }
    if (!has_start && !is_at_start && reach < kMaxEntryReach) continue;
    entry.is_cut |= !has_start && !is_at_start;
    entry.begin -= text.size() - begin;
    entry.text.insert(0, text.substr(begin));
    return entry;
  }
}

}  // namespace appendfs::cli
