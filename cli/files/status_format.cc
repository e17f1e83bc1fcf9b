#include "cli/files/status_format.h"

#include <sys/stat.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "cli/support/format.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"

namespace appendfs::cli {
namespace {

constexpr std::string_view kDirectives = "aAfFgGhinNsuUxXyYzZ";
constexpr std::string_view kNumericDirectives = "afghisuXYZ";
constexpr size_t kMaxFieldWidth = 4096;
constexpr size_t kFractionDigits = 9;
constexpr uint64_t kSecondNs = 1'000'000'000;

size_t TakeFieldWidth(std::string_view& text) {
  size_t number = 0;
  for (; !text.empty() && absl::ascii_isdigit(text[0]); text.remove_prefix(1))
    number = std::min(number * 10 + static_cast<size_t>(text[0] - '0'), kMaxFieldWidth);
  return number;
}

// Consumes the escape sequence after a backslash, and returns the byte that it stands for.
char TakeEscape(std::string_view& text) {
  constexpr std::string_view kLetters = "abefnrtv", kBytes = "\a\b\x1b\f\n\r\t\v";
  int octal = 0, digits = 0;
  for (; digits < 3 && !text.empty() && text[0] >= '0' && text[0] <= '7'; ++digits) {
    octal = octal * 8 + (text[0] - '0');
    text.remove_prefix(1);
  }
  if (digits > 0) return static_cast<char>(octal);
  const char letter = text[0];
  text.remove_prefix(1);
  const size_t known = kLetters.find(letter);
  return known == kLetters.npos ? letter : kBytes[known];
}

uint32_t FileTypeBits(v1::FileType type) {
  switch (type) {
    case v1::DIRECTORY: return S_IFDIR;
    case v1::SYMLINK: return S_IFLNK;
    case v1::FIFO: return S_IFIFO;
    case v1::SOCKET: return S_IFSOCK;
    default: return S_IFREG;
  }
}

// Formats a timestamp as "2025-03-01 14:05:09.000000001 +0100".
std::string TimeWithZone(uint64_t time_ns) {
  return FormatLocalTime(absl::StrFormat("%%Y-%%m-%%d %%H:%%M:%%S.%09d %%z", time_ns % kSecondNs),
                         time_ns / kSecondNs);
}

std::string EpochSeconds(uint64_t time_ns, size_t decimals) {
  if (decimals == 0) return StrCat(time_ns / kSecondNs);
  std::string fraction = absl::StrFormat("%09d", time_ns % kSecondNs);
  fraction.resize(decimals, '0');
  return StrCat(time_ns / kSecondNs, ".", fraction);
}

}  // namespace

absl::StatusOr<StatusFormat> StatusFormat::Parse(std::string_view format, bool escapes) {
  StatusFormat parsed;
  parsed.parts_.emplace_back();
  while (!format.empty()) {
    Part& part = parsed.parts_.back();
    const std::string_view directive = format;
    format.remove_prefix(1);
    if (escapes && directive[0] == '\\' && !format.empty()) {
      part.text += TakeEscape(format);
      continue;
    }
    if (directive[0] != '%' || format.empty() || format[0] == '%') {
      part.text += directive[0];
      if (directive.starts_with("%%")) format.remove_prefix(1);
      continue;
    }
    for (; format.find_first_of("-0#") == 0; format.remove_prefix(1)) {
      part.left_aligned |= format[0] == '-';
      part.zero_padded |= format[0] == '0';
      part.alternate |= format[0] == '#';
    }
    part.width = TakeFieldWidth(format);
    if (format.starts_with('.')) {
      format.remove_prefix(1);
      const bool has_digits = !format.empty() && absl::ascii_isdigit(format[0]);
      part.precision = has_digits ? TakeFieldWidth(format) : kFractionDigits;
    }
    if (format.find_first_of(kDirectives) != 0)
      return MakeError(
          v1::INVALID,
          StrCat("stat: the directive '",
                 PrintableName(directive.substr(0, directive.size() - format.size() + 1)),
                 "' is not supported; use % and one of the letters ", kDirectives));
    part.letter = format[0];
    format.remove_prefix(1);
    parsed.parts_.emplace_back();
  }
  return parsed;
}

std::string StatusFormat::Apply(const std::string& name, const FileStatus& status,
                                const std::string& target) const {
  std::string text;
  for (const Part& part : parts_) {
    text += part.text;
    std::string value = Expand(part, name, status, target);
    const bool is_number = kNumericDirectives.find(part.letter) != kNumericDirectives.npos;
    if (!is_number && part.precision) value.resize(std::min(value.size(), *part.precision));
    const size_t padding = part.width - std::min(part.width, value.size());
    if (!part.left_aligned) text.append(padding, part.zero_padded && is_number ? '0' : ' ');
    text += value;
    if (part.left_aligned) text.append(padding, ' ');
  }
  return text;
}

std::string StatusFormat::Expand(const Part& part, const std::string& name,
                                 const FileStatus& status, const std::string& target) {
  switch (part.letter) {
    case 'a': return absl::StrFormat("%s%o", part.alternate ? "0" : "", status.mode);
    case 'A': return ModeString(status.type, status.mode);
    case 'f': return absl::StrFormat("%x", FileTypeBits(status.type) | status.mode);
    case 'F':
      if (status.type == v1::REGULAR && status.size == 0) return "regular empty file";
      return std::string(TypeName(status.type));
    case 'g': return StrCat(status.gid);
    case 'G': return GroupName(status.gid);
    case 'h': return StrCat(status.nlink);
    case 'i': return StrCat(status.inode);
    case 'n': return name;
    case 'N': return QuotedName(name) + (target.empty() ? "" : " -> " + QuotedName(target));
    case 's': return StrCat(status.size);
    case 'u': return StrCat(status.uid);
    case 'U': return UserName(status.uid);
    case 'x': return TimeWithZone(status.atime_ns);
    case 'X': return EpochSeconds(status.atime_ns, part.precision.value_or(0));
    case 'y': return TimeWithZone(status.mtime_ns);
    case 'Y': return EpochSeconds(status.mtime_ns, part.precision.value_or(0));
    case 'z': return TimeWithZone(status.ctime_ns);
    case 'Z': return EpochSeconds(status.ctime_ns, part.precision.value_or(0));
    default: return "";
  }
}

}  // namespace appendfs::cli
