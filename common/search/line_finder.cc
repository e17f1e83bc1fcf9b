#include "common/search/line_finder.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

constexpr size_t kNotFound = std::string_view::npos;
constexpr char kCase = 0x20;  // the bit in which 'A' and 'a' differ

char LowerCase(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | kCase) : c; }

size_t EndOfLine(std::string_view text, size_t from) {
  const size_t end = text.find('\n', from);
  return end == kNotFound ? text.size() : end + 1;
}

std::string_view WithoutNewline(std::string_view line) {
  if (!line.empty() && line.back() == '\n') line.remove_suffix(1);
  return line;
}

}  // namespace

SubstringFinder::SubstringFinder(std::string_view needle) : needle_(needle) {
  for (char& c : needle_) c = LowerCase(c);
}

bool SubstringFinder::IsAt(const char* position) const {
  for (size_t i = 0; i < needle_.size(); ++i)
    if (LowerCase(position[i]) != needle_[i]) return false;
  return true;
}

size_t SubstringFinder::Find(std::string_view text, size_t from) const {
  const size_t last = needle_.size() - 1;
  const char* const bytes = text.data();
#ifdef __SSE2__
  // Test sixteen positions per step against the needle's first and last byte. Setting the case bit
  // gives false positives for some non-letters, which IsAt rejects.
  const __m128i fold = _mm_set1_epi8(kCase);
  const __m128i wanted_first = _mm_set1_epi8(static_cast<char>(needle_.front() | kCase));
  const __m128i wanted_last = _mm_set1_epi8(static_cast<char>(needle_.back() | kCase));
  for (; from + last + 16 <= text.size(); from += 16) {
    const auto at = [&](size_t position) {
      return _mm_or_si128(_mm_loadu_si128(reinterpret_cast<const __m128i*>(bytes + position)),
                          fold);
    };
    const __m128i both = _mm_and_si128(_mm_cmpeq_epi8(at(from), wanted_first),
                                       _mm_cmpeq_epi8(at(from + last), wanted_last));
    for (int candidates = _mm_movemask_epi8(both); candidates != 0; candidates &= candidates - 1) {
      const size_t position = from + static_cast<size_t>(__builtin_ctz(candidates));
      if (IsAt(bytes + position)) return position;
    }
  }
#endif
  for (; from + last < text.size(); ++from)
    if (IsAt(bytes + from)) return from;
  return std::string_view::npos;
}

class LineFinder::Matches {
 public:
  Matches(const LineFinder& finder, std::string_view text)
      : finder_(finder), text_(text), next_(finder.needles_.size(), 0) {
    for (size_t i = 0; i < next_.size(); ++i) next_[i] = finder_.needles_[i].Find(text_, 0);
  }

  // Returns the next matching line at or after `from`, which must be the start of a line. Returns
  // an empty view if there is none.
  std::string_view Next(size_t from) {
    const LinePattern& pattern = *finder_.pattern_;
    while (from < text_.size()) {
      size_t position = from;
      if (!next_.empty()) {
        position = NextNeedle(from);
        if (position == kNotFound) return {};
        if (const std::string* literal = pattern.literal();
            literal != nullptr && text_.substr(position, literal->size()) != *literal) {
          next_[0] = finder_.needles_[0].Find(text_, position + 1);
          continue;
        }
        const size_t before = position == 0 ? kNotFound : text_.rfind('\n', position - 1);
        if (before != kNotFound && before + 1 > from) from = before + 1;
      }
      const size_t end = EndOfLine(text_, position);
      const std::string_view line = text_.substr(from, end - from);
      const auto matches = [&](const auto& one) { return one->Matches(WithoutNewline(line)); };
      if ((pattern.literal() != nullptr || matches(finder_.pattern_)) &&
          std::ranges::all_of(finder_.also_, matches))
        return line;
      from = end;
    }
    return {};
  }

 private:
  size_t NextNeedle(size_t from) {
    size_t first = kNotFound;
    for (size_t i = 0; i < next_.size(); ++i) {
      if (next_[i] != kNotFound && next_[i] < from)
        next_[i] = finder_.needles_[i].Find(text_, from);
      first = std::min(first, next_[i]);
    }
    return first;
  }

  const LineFinder& finder_;
  const std::string_view text_;
  std::vector<size_t> next_;  // the position of each needle's next occurrence
};

LineFinder::LineFinder(std::shared_ptr<const LinePattern> pattern, bool invert, Patterns also)
    : pattern_(std::move(pattern)), invert_(invert), also_(std::move(also)) {
  for (const std::string& needle : pattern_->needles()) needles_.emplace_back(needle);
}

void LineFinder::Find(std::string_view text, Found found) const {
  Matches matches(*this, text);
  size_t from = 0;  // the scan position, always at the start of a line
  while (from < text.size()) {
    const std::string_view match = matches.Next(from);
    const size_t begin = match.empty() ? text.size() : match.data() - text.data();
    if (invert_) {
      while (from < begin) {
        const size_t end = EndOfLine(text, from);
        if (!found(text.substr(from, end - from))) return;
        from = end;
      }
    } else if (!match.empty() && !found(match)) {
      return;
    }
    from = begin + match.size();
  }
}

}  // namespace appendfs
