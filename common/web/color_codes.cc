#include "common/web/color_codes.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr size_t kMaxColorCodeBytes = 64;
constexpr std::array<std::string_view, 8> kColorNames = {"gray", "red",     "green", "yellow",
                                                         "blue", "magenta", "cyan",  "white"};

// The bits of an index into kColorNames stand for red, green and blue.
uint32_t NearestColor(uint64_t red, uint64_t green, uint64_t blue) {
  const uint64_t half = std::max({red, green, blue}) / 2;
  return (red > half ? 1 : 0) | (green > half ? 2 : 0) | (blue > half ? 4 : 0);
}

// The 256 colors are 16 basic ones, a cube of 6 x 6 x 6, and shades of gray.
uint32_t NearestColor(uint32_t index) {
  if (index < 16) return index % 8;
  return index < 232 ? NearestColor((index - 16) / 36, (index - 16) / 6 % 6, (index - 16) % 6) : 0;
}

class TextStyle {
 public:
  // Takes the numbers of one code, such as "1;31".
  void Apply(std::string_view parameters) {
    std::vector<uint32_t> codes;
    for (const absl::string_view number : absl::StrSplit(ToAbsl(parameters), ';'))
      if (!absl::SimpleAtoi(number, &codes.emplace_back())) codes.back() = 0;
    size_t at = 0;
    const auto next = [&] { return at < codes.size() ? codes[at++] : 0; };
    while (at < codes.size()) {
      const uint32_t code = next();
      std::optional<uint32_t>& color = code == 38 ? color_ : background_;
      if (code != 38 && code != 48) {
        ApplyBasic(code);
      } else if (next() == 5) {
        color = NearestColor(next());
      } else {
        const uint32_t red = next(), green = next(), blue = next();
        color = NearestColor(red, green, blue);
      }
    }
  }

  std::string Classes() const {
    std::string classes = StrCat(is_bold_ ? " bold" : "", is_faint_ ? " faint" : "",
                                 is_italic_ ? " italic" : "", is_underlined_ ? " underlined" : "");
    if (color_) classes += StrCat(" fg-", kColorNames[*color_]);
    if (background_) classes += StrCat(" bg-", kColorNames[*background_]);
    return classes.erase(0, 1);
  }

 private:
  void ApplyBasic(uint32_t code) {
    if (code == 0) *this = {};
    if (code == 1 || code == 22) is_bold_ = code == 1;
    if (code == 2 || code == 22) is_faint_ = code == 2;
    if (code == 3 || code == 23) is_italic_ = code == 3;
    if (code == 4 || code == 24) is_underlined_ = code == 4;
    const auto color = code % 10 < kColorNames.size() ? std::optional(code % 10) : std::nullopt;
    if (code / 10 == 3 || code / 10 == 9) color_ = color;
    if (code / 10 == 4 || code / 10 == 10) background_ = color;
  }

  std::optional<uint32_t> color_, background_;
  bool is_bold_ = false, is_faint_ = false, is_italic_ = false, is_underlined_ = false;
};

// Returns the color code with which `text` starts, or nothing.
std::string_view LeadingColorCode(std::string_view text) {
  // GCC and grep add "erase to the end of the line" to each code, and tput(1) "select ASCII".
  if (text.starts_with("\x1b[K") || text.starts_with("\x1b(B")) return text.substr(0, 3);
  if (!text.starts_with("\x1b[")) return {};
  const size_t last = text.substr(0, kMaxColorCodeBytes).find_first_not_of("0123456789;", 2);
  return last != text.npos && text[last] == 'm' ? text.substr(0, last + 1) : std::string_view();
}

}  // namespace

void ForEachColorRun(
    std::string_view text,
    absl::FunctionRef<void(std::string_view run, const std::string& classes)> visit) {
  TextStyle style;
  size_t begin = 0;
  const auto end_run = [&](size_t end) {
    if (end > begin) visit(text.substr(begin, end - begin), style.Classes());
    begin = end;
  };
  for (size_t at = 0; (at = text.find_first_of("\x1b\n", at)) != text.npos; ++at) {
    if (text[at] == '\n') {
      end_run(at);
      style = {};
    } else if (const std::string_view code = LeadingColorCode(text.substr(at)); !code.empty()) {
      end_run(at);
      begin += code.size();
      if (code.ends_with('m')) style.Apply(code.substr(2, code.size() - 3));
    }
  }
  end_run(text.size());
}

}  // namespace appendfs
