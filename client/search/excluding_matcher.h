#pragma once

#include <memory>
#include <utility>

#include "client/search/line_matcher.h"

namespace appendfs {

// Matches the lines that `included` matches and `excluded` does not. Chunkservers apply only the
// first, because a SearchRequest has one pattern.
class ExcludingMatcher final : public LineMatcher {
 public:
  ExcludingMatcher(std::shared_ptr<const LineMatcher> included,
                   std::shared_ptr<const LineMatcher> excluded)
      : included_(std::move(included)), excluded_(std::move(excluded)) {}

  bool Matches(std::string_view line) const override {
    return included_->Matches(line) && !excluded_->Matches(line);
  }
  void FindLines(std::string_view text, Found found) const override {
    included_->FindLines(text, [&](std::string_view line) {
      return excluded_->Matches(StripNewline(line)) || found(line);
    });
  }
  std::vector<std::string_view> FindMatches(std::string_view line) const override {
    return included_->FindMatches(line);
  }
  std::optional<ServerFilter> server_filter() const override {
    std::optional<ServerFilter> filter = included_->server_filter();
    if (filter) filter->is_exact = false;
    return filter;
  }

 private:
  const std::shared_ptr<const LineMatcher> included_, excluded_;
};

}  // namespace appendfs
