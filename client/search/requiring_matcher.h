#pragma once

#include <algorithm>
#include <memory>
#include <utility>

#include "client/search/line_matcher.h"

namespace appendfs {

// Matches the lines that both `first` and `second` match. The client checks the lines of a
// chunkserver again, because either matcher may have an inexact filter, or none.
class RequiringMatcher final : public LineMatcher {
 public:
  RequiringMatcher(std::shared_ptr<const LineMatcher> first,
                   std::shared_ptr<const LineMatcher> second)
      : first_(std::move(first)), second_(std::move(second)) {}

  bool Matches(std::string_view line) const override {
    return first_->Matches(line) && second_->Matches(line);
  }
  void FindLines(std::string_view text, Found found) const override {
    first_->FindLines(text, [&](std::string_view line) {
      return !second_->Matches(StripNewline(line)) || found(line);
    });
  }
  // Of two matches that overlap, it returns the one that begins first, or else the longer.
  std::vector<std::string_view> FindMatches(std::string_view line) const override {
    std::vector<std::string_view> all = first_->FindMatches(line), matches;
    for (const std::string_view match : second_->FindMatches(line)) all.push_back(match);
    std::ranges::sort(all, [](std::string_view a, std::string_view b) {
      return a.data() != b.data() ? a.data() < b.data() : a.size() > b.size();
    });
    for (const std::string_view match : all)
      if (matches.empty() || match.data() >= matches.back().data() + matches.back().size())
        matches.push_back(match);
    return matches;
  }
  std::optional<ServerFilter> server_filter() const override {
    std::optional<ServerFilter> filter = first_->server_filter(), other = second_->server_filter();
    if (!filter) std::swap(filter, other);
    if (other) filter->also.push_back(other->pattern);
    if (filter) filter->is_exact = false;
    return filter;
  }

 private:
  const std::shared_ptr<const LineMatcher> first_, second_;
};

}  // namespace appendfs
