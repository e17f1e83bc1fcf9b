#include "common/util/text_lines.h"

#include <bit>
#include <locale>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr std::string_view kMark = "\xEF\xBB\xBF";
constexpr std::string_view kLittleEndianMark = "\xFF\xFE", kBigEndianMark = "\xFE\xFF";

// Converts UTF-16 to UTF-8. Returns "" if the bytes are not valid UTF-16. iconv(3) is avoided
// because it loads a module of the host's glibc, which the statically linked client cannot use.
std::string FromUtf16(std::string_view bytes, std::endian order) {
  if (bytes.size() % 2 != 0) return "";
  const size_t high = order == std::endian::big ? 0 : 1;
  std::u16string units;
  for (size_t i = 0; i < bytes.size(); i += 2)
    units.push_back(static_cast<char16_t>(static_cast<uint8_t>(bytes[i + high]) << 8 |
                                          static_cast<uint8_t>(bytes[i + 1 - high])));
  using Converter = std::codecvt<char16_t, char8_t, std::mbstate_t>;
  std::u8string text(units.size() * 3, u8'\0');  // one unit becomes at most three bytes
  std::mbstate_t state{};
  const char16_t* const end = units.data() + units.size();
  const char16_t* read = nullptr;
  char8_t* written = nullptr;
  std::use_facet<Converter>(std::locale::classic())
      .out(state, units.data(), end, read, text.data(), text.data() + text.size(), written);
  return read == end ? std::string(text.data(), written) : "";
}

}  // namespace

std::vector<std::string> TextLines(std::string_view bytes) {
  std::string converted;
  if (bytes.starts_with(kLittleEndianMark)) {
    converted = FromUtf16(bytes.substr(kLittleEndianMark.size()), std::endian::little);
  } else if (bytes.starts_with(kBigEndianMark)) {
    converted = FromUtf16(bytes.substr(kBigEndianMark.size()), std::endian::big);
  } else if (bytes.size() > 1 && bytes[0] != '\0' && bytes[1] == '\0') {
    converted = FromUtf16(bytes, std::endian::little);
  } else if (bytes.starts_with(kMark)) {
    bytes.remove_prefix(kMark.size());
  }
  if (!converted.empty()) bytes = converted;
  return absl::StrSplit(absl::StrReplaceAll(ToAbsl(bytes), {{"\r\n", "\n"}, {"\r", "\n"}}), '\n');
}

}  // namespace appendfs
