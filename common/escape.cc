#include "common/escape.h"

#include <cstddef>
#include <cstdint>

#include "absl/strings/str_format.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

// Returns true for C0 and C1 controls, DEL, line and paragraph separators, and the characters with
// the Unicode property Bidi_Control.
bool IsControl(uint32_t point) {
  return point < 0x20 || (point >= 0x7f && point <= 0x9f) || point == 0x061c || point == 0x200e ||
         point == 0x200f || (point >= 0x2028 && point <= 0x202e) ||
         (point >= 0x2066 && point <= 0x2069);
}

// Copies `text`, and lets `escape` append the replacement of each control character.
template <class Escape>
std::string ReplaceControls(std::string_view text, Escape escape) {
  const std::string valid = ToValidUtf8(text);
  std::string out;
  out.reserve(valid.size());
  for (std::string_view rest = valid; !rest.empty();) {
    const auto [point, length] = DecodeUtf8(rest);
    const std::string_view character = rest.substr(0, length);
    if (IsControl(point))
      escape(character, out);
    else
      out += character;
    rest.remove_prefix(length);
  }
  return out;
}

}  // namespace

std::string EscapeControls(std::string_view text, std::string_view kept) {
  return ReplaceControls(text, [kept](std::string_view character, std::string& out) {
    if (kept.find(character) != std::string_view::npos) {
      out += character;
    } else if (character == "\n") {
      out += "\\n";
    } else if (character == "\t") {
      out += "\\t";
    } else {
      for (const char byte : character)
        absl::StrAppendFormat(&out, "\\x%02x", static_cast<uint8_t>(byte));
    }
  });
}

std::string EscapeControlsInJson(std::string_view json) {
  return ReplaceControls(json, [](std::string_view character, std::string& out) {
    const uint32_t point = DecodeUtf8(character).value;
    // JSON strings cannot contain raw C0 controls, so this character is white space between values.
    if (point < 0x20)
      out += character;
    else
      absl::StrAppendFormat(&out, "\\u%04x", point);
  });
}

}  // namespace appendfs
