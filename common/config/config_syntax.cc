#include "common/config/config_syntax.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/str_cat.h"

namespace appendfs {

std::string_view StripSpace(std::string_view text) {
  return FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
}

// A # starts a comment only at the start of a word, and a quote opens only at the start of a value,
// so /data/a#b and /srv/o'brien are ordinary paths.
std::string_view ConfigLineText(std::string_view line) {
  const std::string_view text = StripSpace(line);
  if (text.starts_with(';')) return "";
  char quote = '\0';
  for (size_t i = 0; i < text.size(); ++i) {
    const bool begins = i == 0 || absl::ascii_isspace(static_cast<unsigned char>(text[i - 1]));
    if (quote != '\0') {
      if (text[i] == quote) quote = '\0';
    } else if (text[i] == '#' && begins) {
      return StripSpace(text.substr(0, i));
    } else if ((text[i] == '"' || text[i] == '\'') &&
               (begins || std::string_view("=[,").find(text[i - 1]) != std::string_view::npos)) {
      quote = text[i];
    }
  }
  return text;
}

bool HasTypography(std::string_view value) {
  return !value.starts_with('"') && (value.contains("\u201C") || value.contains("\u00A0"));
}

std::string TakeConfigValue(std::string_view& text, std::string_view ends) {
  text = StripSpace(text);
  const char quote = text.empty() ? '\0' : text.front();
  if (quote == '"' || quote == '\'') {
    if (const size_t close = text.find(quote, 1); close != std::string_view::npos) {
      std::string value(text.substr(1, close - 1));
      text = StripSpace(text.substr(close + 1));
      return value;
    }
  }
  const size_t end = std::min(text.find_first_of(ends), text.size());
  std::string value(StripSpace(text.substr(0, end)));
  text.remove_prefix(end);
  return value;
}

}  // namespace appendfs
