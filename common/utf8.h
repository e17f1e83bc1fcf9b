#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace appendfs {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

struct DecodedChar {
  char32_t value = 0;
  size_t length = 0;  // in bytes
};
// Decodes the first character of `text`, which must not be empty. The length is 0 if it is not
// valid UTF-8 (RFC 3629: no surrogates, no overlong forms, nothing above U+10FFFF).
DecodedChar DecodeUtf8(std::string_view text);

// Returns the number of bytes that AppendUtf8 writes.
inline int EncodedLength(char32_t c) { return c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4; }
void AppendUtf8(char32_t c, std::string& text);

// Returns true if `bytes` is valid UTF-8, which JSON requires.
bool IsUtf8(std::string_view bytes);

// Returns `text` with every byte that is not part of valid UTF-8 written as \xNN. Text that quotes
// a file name must pass through this before it is stored in a protobuf `string`: names may contain
// any bytes, and protobuf cannot parse a message with invalid UTF-8 in a string.
std::string ToValidUtf8(std::string_view text);

// Returns `text` in single quotes, escaped so that it is one readable line. Very long text is
// truncated.
std::string Quoted(std::string_view text);

}  // namespace appendfs
