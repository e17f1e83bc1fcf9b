#include "cli/support/format.h"

#include <grp.h>
#include <pwd.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <numeric>

#include "absl/strings/str_format.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/local_time.h"

namespace appendfs::cli {
namespace {

constexpr size_t kGap = 2;            // spaces between table columns
constexpr size_t kMinWrapWidth = 20;  // the last table column is not wrapped if narrower than this

char TypeLetter(v1::FileType type) {
  switch (type) {
    case v1::DIRECTORY: return 'd';
    case v1::SYMLINK: return 'l';
    case v1::FIFO: return 'p';
    case v1::SOCKET: return 's';
    case v1::REGULAR: return '-';
    default: return '?';
  }
}

}  // namespace

std::string ModeString(v1::FileType type, uint32_t mode) {
  std::string text(1, TypeLetter(type));
  for (int shift = 6; shift >= 0; shift -= 3) {
    text += mode >> shift & 4 ? 'r' : '-';
    text += mode >> shift & 2 ? 'w' : '-';
    text += mode >> shift & 1 ? 'x' : '-';
  }
  if (mode & 04000) text[3] = text[3] == 'x' ? 's' : 'S';
  if (mode & 02000) text[6] = text[6] == 'x' ? 's' : 'S';
  if (mode & 01000) text[9] = text[9] == 'x' ? 't' : 'T';
  return text;
}

std::string_view TypeName(v1::FileType type) {
  switch (type) {
    case v1::REGULAR: return "regular file";
    case v1::DIRECTORY: return "directory";
    case v1::SYMLINK: return "symbolic link";
    case v1::FIFO: return "fifo";
    case v1::SOCKET: return "socket";
    default: return "unknown";
  }
}

std::string UserName(uint32_t uid) {
  const passwd* user = getpwuid(uid);
  return user ? user->pw_name : StrCat(uid);
}

std::string GroupName(uint32_t gid) {
  const group* entry = getgrgid(gid);
  return entry ? entry->gr_name : StrCat(gid);
}

std::string LocalTime(uint64_t time_ns) {
  return FormatLocalTime("%Y-%m-%d %H:%M:%S", time_ns / 1'000'000'000);
}

std::string IsoTime(uint64_t time_ns) {
  // In two parts, because absl::FromUnixNanos ends in the year 2262.
  const absl::Time time = absl::FromUnixSeconds(static_cast<int64_t>(time_ns / 1'000'000'000)) +
                          absl::Nanoseconds(time_ns % 1'000'000'000);
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E9SZ", time, absl::UTCTimeZone());
}

std::string PrintableName(std::string_view name) {
  std::string out;
  while (!name.empty()) {
    size_t length = DecodeUtf8(name).length;
    uint8_t first = static_cast<uint8_t>(name[0]);
    if (name[0] == '\\') {
      out += "\\\\";
    } else if (name[0] == '\n') {
      out += "\\n";
    } else if (name[0] == '\t') {
      out += "\\t";
    } else if (length == 0 || first < 0x20 || first == 0x7f) {
      absl::StrAppendFormat(&out, "\\x%02x", first);
      length = 1;
    } else {
      out += name.substr(0, length);
    }
    name.remove_prefix(std::max<size_t>(length, 1));
  }
  return out;
}

std::string QuotedName(std::string_view name) { return StrCat("'", PrintableName(name), "'"); }

size_t TerminalWidth(int descriptor) {
  winsize size{};
  return ioctl(descriptor, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

std::string Table::Render(size_t terminal) const {
  // Escape the cells here: std::cout passes newlines and tabs unchanged, and its own escaping would
  // shift the columns.
  std::vector<std::vector<std::string>> rows = rows_;
  if (isatty(STDOUT_FILENO) == 1)
    for (auto& row : rows)
      for (std::string& cell : row) cell = EscapeControls(cell);
  std::vector<size_t> widths(alignment_.size());
  for (const auto& row : rows)
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  const size_t last = widths.size() - 1;
  const size_t before = std::accumulate(widths.begin(), widths.end() - 1, kGap * last);
  const bool wraps = alignment_[last] == 'l' && terminal >= before + kMinWrapWidth;
  std::string out;
  for (const auto& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      std::string padding(widths[i] - row[i].size(), ' ');
      if (i > 0) line += std::string(kGap, ' ');
      line += alignment_[i] == 'r' ? padding + row[i] : row[i] + padding;
    }
    line.erase(line.find_last_not_of(' ') + 1);
    while (wraps && line.size() > terminal) {
      const size_t space = line.rfind(' ', terminal);
      // A single word that is wider than the column cannot be wrapped.
      if (space == std::string::npos || space <= before) break;
      out += line.substr(0, space) + "\n";
      line = std::string(before, ' ') + line.substr(space + 1);
    }
    out += line + "\n";
  }
  return out;
}

}  // namespace appendfs::cli
