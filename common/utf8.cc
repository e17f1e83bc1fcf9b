#include "common/utf8.h"

#include <bit>
#include <cstdint>

#include "absl/strings/escaping.h"
#include "common/str_cat.h"

namespace appendfs {

DecodedChar DecodeUtf8(std::string_view text) {
  const auto first = static_cast<uint8_t>(text[0]);
  if (first < 0x80) return {first, 1};
  const auto length = static_cast<size_t>(std::countl_one(first));
  if (length == 1 || length > text.size()) return {};
  char32_t value = first & (0x7fu >> length);
  for (const char next : text.substr(1, length - 1)) {
    if ((next & 0xc0) != 0x80) return {};
    value = value << 6 | (next & 0x3f);
  }
  if (value > 0x10ffff || (value >= 0xd800 && value < 0xe000)) return {};
  return {value, static_cast<size_t>(EncodedLength(value)) == length ? length : 0};
}

void AppendUtf8(char32_t c, std::string& text) {
  const int more = EncodedLength(c) - 1;
  text += static_cast<char>(more == 0 ? c : 0xff80 >> more | c >> 6 * more);
  for (int i = more - 1; i >= 0; --i) text += static_cast<char>(0x80 | (c >> 6 * i & 0x3f));
}

bool IsUtf8(std::string_view bytes) {
  while (!bytes.empty()) {
    size_t length = DecodeUtf8(bytes).length;
    if (length == 0) return false;
    bytes.remove_prefix(length);
  }
  return true;
}

std::string ToValidUtf8(std::string_view text) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string valid;
  valid.reserve(text.size());
  while (!text.empty()) {
    size_t bytes = DecodeUtf8(text).length;
    if (bytes == 0) {
      const auto byte = static_cast<uint8_t>(text[0]);
      valid.append({'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]});
      bytes = 1;
    } else {
      valid.append(text.substr(0, bytes));
    }
    text.remove_prefix(bytes);
  }
  return valid;
}

std::string Quoted(std::string_view text) {
  constexpr size_t kMaxQuotedBytes = 200;
  const std::string escaped = absl::Utf8SafeCEscape(ToAbsl(text));
  const bool is_long = escaped.size() > kMaxQuotedBytes;
  return StrCat("'", ToValidUtf8(is_long ? escaped.substr(0, kMaxQuotedBytes) : escaped),
                is_long ? "..." : "", "'");
}

}  // namespace appendfs
