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

LinePrinter::LinePrinter(const GrepOptions& options, bool has_several, const LineMatcher& matcher,
                         Emit emit)
    : options_(options),
      with_names_(options.names == GrepOptions::Names::kAlways ||
                  (options.names == GrepOptions::Names::kIfMultipleFiles && has_several)),
      matcher_(matcher),
      emit_(std::move(emit)) {}

std::string_view LinePrinter::Separator(const GrepOptions& options) {
  return options.separators && !options.json ? "--\n" : "";
}

void LinePrinter::SetTime(const std::optional<AppendTime>& time) {
  if (!time || !time->exact || !(options_.timestamps || options_.json)) return time_.clear();
  const uint64_t second = time->written_ms / 1000;
  if (std::exchange(second_, second) != second || time_.empty())
    time_ = FormatLocalTime("%Y-%m-%dT%H:%M:%S.000%Ez", second);
  char* digit = &time_[time_.find('.') + 3];
  for (uint64_t ms = time->written_ms, left = 3; left > 0; ms /= 10, --left)
    *digit-- = static_cast<char>('0' + ms % 10);
}

void LinePrinter::SetName(const LogLine& line) {
  std::string_view path = with_names_ ? line.log_path : "";
  // A position is of no use without the file in which it counts.
  if ((options_.numbers || options_.offsets) && line.is_rotated &&
      options_.names != GrepOptions::Names::kNever)
    path = line.path;
  if (path == path_) return;
  path_ = path;
  name_ = path.empty() ? "" : DisplayName(path_, options_);
}

absl::Status LinePrinter::Print(const LogLine& line) {
  SetTime(line.time);
  SetName(line);
  const std::pair begin(line.file.log, line.file.log_offset + line.found.offset);
  if (end_ && *end_ != begin) text_ += Separator(options_);
  end_.emplace(begin.first, begin.second + line.found.bytes.size());
  const std::string_view text = StripNewline(line.found.bytes);
  // With -v, the pattern matches the context and not the selected lines.
  const bool has_matches = line.found.is_context == options_.search.invert;
  if (!options_.only_matching)
    PrintText(line, text, options_.colors && has_matches);
  else if (has_matches)
    for (const std::string_view match : matcher_.FindMatches(text))
      PrintText(line, match, options_.colors);
  return text_.size() < kFlushBytes ? absl::OkStatus() : Flush();
}

absl::Status LinePrinter::Flush() { return text_.empty() ? absl::OkStatus() : emit_(Take()); }

void LinePrinter::PrintText(const LogLine& in_log, std::string_view text, bool highlight) {
  const FoundLine& line = in_log.found;
  const uint64_t offset = line.offset + static_cast<uint64_t>(text.data() - line.bytes.data());
  if (options_.json) {
    Json json;
    AddBytes(json, "path", in_log.path);
    if (in_log.is_rotated) AddBytes(json, "log", in_log.log_path);
    json["offset"] = offset;
    if (options_.timestamps || options_.merge) {
      json["time"] = time_.empty() ? Json() : Json(time_);
      json["arrival"] =
          time_.empty() ? Json() : Json(FormatLocalTime(absl::RFC3339_sec, in_log.time->second));
    }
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
  if (options_.timestamps) text_.append(time_.empty() ? "-" : std::string_view(time_)).append(" ");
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

std::string LinePrinter::Summary(const std::string& path, uint64_t count) const {
  using Print = GrepOptions::Print;
  const bool is_file = (options_.print == Print::kFilesWith && count > 0) ||
                       (options_.print == Print::kFilesWithout && count == 0);
  if (!is_file && options_.print != Print::kCounts) return "";
  if (options_.json) {
    Json json;
    AddBytes(json, "path", path);
    if (!is_file) json["count"] = count;
    return ToText(json) + "\n";
  }
  const std::string name = DisplayName(path, options_);
  return is_file ? name + "\n" : StrCat(with_names_ ? name + ":" : "", count, "\n");
}

}  // namespace appendfs::cli
