#include "cli/files/line_printer.h"

#include <utility>

#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"

namespace appendfs::cli {
namespace {

constexpr size_t kFlushBytes = 256 << 10;

// The ANSI colors for file names, line numbers and matches, as in grep(1).
constexpr std::string_view kNameColor = "\x1b[35m", kNumberColor = "\x1b[32m",
                           kMatchColor = "\x1b[1;31m", kNoColor = "\x1b[m";

std::string Colored(std::string_view color, std::string_view text, bool colors) {
  return colors ? StrCat(color, text, kNoColor) : std::string(text);
}

std::string DisplayName(const std::string& path, const GrepOptions& options) {
  return Colored(kNameColor, options.escape_names ? EscapeControls(PrintableName(path)) : path,
                 options.colors);
}

}  // namespace

LinePrinter::LinePrinter(const std::string& path, const GrepOptions& options, bool with_name,
                         const LineMatcher& matcher, Emit emit)
    : path_(path), options_(options), matcher_(matcher), emit_(std::move(emit)) {
  if (with_name) name_ = DisplayName(path, options);
}

std::string_view LinePrinter::Separator(const GrepOptions& options) {
  return options.separators && !options.json ? "--\n" : "";
}

void LinePrinter::SetTime(const AppendTime& time) {
  const std::optional<uint64_t> second = time.exact ? std::optional(time.second) : std::nullopt;
  if (std::exchange(second_, second) != second && second && (options_.timestamps || options_.json))
    time_ = FormatLocalTime(absl::RFC3339_sec, *second);
}

absl::Status LinePrinter::OnLine(const FoundLine& line) {
  if (timed_file_ != nullptr) {
    APPENDFS_ASSIGN_OR_RETURN(
        const AppendTime time,
        times_.At(*timed_file_, line.offset + line.bytes.size() - 1, timed_size_));
    SetTime(time);
  }
  if (end_ && *end_ != line.offset) text_ += Separator(options_);
  end_ = line.offset + line.bytes.size();
  const std::string_view text = StripNewline(line.bytes);
  // With -v, the pattern matches the context and not the selected lines.
  const bool has_matches = line.is_context == options_.search.invert;
  if (!options_.only_matching)
    Print(line, text, options_.colors && has_matches);
  else if (has_matches)
    for (const std::string_view match : matcher_.FindMatches(text))
      Print(line, match, options_.colors);
  return text_.size() < kFlushBytes ? absl::OkStatus() : Flush();
}

absl::Status LinePrinter::Flush() {
  if (text_.empty() || emit_(Take())) return absl::OkStatus();
  return MakeError(v1::INTERRUPTED, "search cancelled");
}

absl::Status LinePrinter::OnDamage(const absl::Status& damage) {
  damage_ = damage;
  return absl::OkStatus();
}

void LinePrinter::Print(const FoundLine& line, std::string_view text, bool highlight) {
  const uint64_t offset = line.offset + static_cast<uint64_t>(text.data() - line.bytes.data());
  if (options_.json) {
    Json json;
    AddBytes(json, "path", path_);
    json["offset"] = offset;
    if (options_.timestamps || options_.merge) json["time"] = second_ ? Json(time_) : Json(nullptr);
    if (options_.search.since_ns == 0 && !options_.merge) json["line"] = line.number;
    AddBytes(json, "text", text);
    if (line.is_context) json["context"] = true;
    text_ += ToText(json) + "\n";
    return;
  }
  const auto add_field = [&](std::string_view field) {
    text_ += field;
    text_ += line.is_context ? '-' : ':';
  };
  if (options_.timestamps) text_.append(second_ ? std::string_view(time_) : "-").append(" ");
  if (!name_.empty()) add_field(name_);
  if (options_.numbers) add_field(Colored(kNumberColor, StrCat(line.number), options_.colors));
  if (options_.offsets) add_field(Colored(kNumberColor, StrCat(offset), options_.colors));
  if (!highlight)
    text_ += text;
  else if (options_.only_matching)
    text_ += Colored(kMatchColor, text, true);
  else
    AddColored(text);
  text_ += '\n';
}

void LinePrinter::AddColored(std::string_view text) {
  const char* printed = text.data();
  for (const std::string_view match : matcher_.FindMatches(text)) {
    text_.append(printed, match.data());
    text_ += Colored(kMatchColor, match, true);
    printed = match.data() + match.size();
  }
  text_.append(printed, text.data() + text.size());
}

std::string LinePrinter::Summary(uint64_t count) const {
  using Print = GrepOptions::Print;
  const bool is_file = (options_.print == Print::kFilesWith && count > 0) ||
                       (options_.print == Print::kFilesWithout && count == 0);
  if (!is_file && options_.print != Print::kCounts) return "";
  if (options_.json) {
    Json json;
    AddBytes(json, "path", path_);
    if (!is_file) json["count"] = count;
    return ToText(json) + "\n";
  }
  return is_file ? DisplayName(path_, options_) + "\n"
                 : StrCat(name_, name_.empty() ? "" : ":", count, "\n");
}

}  // namespace appendfs::cli
