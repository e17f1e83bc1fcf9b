#include "common/web/html.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/web/color_codes.h"

namespace appendfs {
namespace {

constexpr char kDigits[] = "0123456789abcdef";

}  // namespace

Html& Html::operator<<(std::string_view text) { return AddText(text, ""); }

Html& Html::AddLines(std::string_view text) {
  const std::string lines = absl::StrReplaceAll(ToAbsl(text), {{"\r\n", "\n"}});
  ForEachColorRun(lines, [this](std::string_view run, const std::string& classes) {
    if (!classes.empty()) *this << "<span class=\""_html << classes << "\">"_html;
    // Bidirectional controls would make a line of a log read differently from its bytes.
    AddText(EscapeControls(run, "\n\t"), "\n\t");
    if (!classes.empty()) *this << "</span>"_html;
  });
  return *this;
}

Html& Html::AddText(std::string_view text, std::string_view preserved) {
  for (const char c : ToValidUtf8(text)) {
    const auto byte = static_cast<uint8_t>(c);
    switch (c) {
      case '&': text_ += "&amp;"; break;
      case '<': text_ += "&lt;"; break;
      case '>': text_ += "&gt;"; break;
      case '"': text_ += "&quot;"; break;
      case '\'': text_ += "&#39;"; break;
      default:
        if ((byte < 0x20 || byte == 0x7f) && preserved.find(c) == preserved.npos)
          text_.append({'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]});
        else
          text_ += c;
    }
  }
  return *this;
}

std::string QueryValue(std::string_view bytes) {
  std::string value;
  for (const char c : bytes) {
    const auto byte = static_cast<uint8_t>(c);
    if (absl::ascii_isalnum(byte) || c == '/' || c == '-' || c == '_' || c == '.')
      value += c;
    else
      value.append({'%', kDigits[byte >> 4], kDigits[byte & 15]});
  }
  return value;
}

}  // namespace appendfs
