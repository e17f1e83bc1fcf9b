#include "client/search/line_joiner.h"

#include <algorithm>

#include "client/search/line_matcher.h"
#include "common/str_cat.h"

namespace appendfs {

absl::Status ContextLines::OnOtherLines(std::string_view lines, uint64_t offset, uint64_t number) {
  for (; pending_ > 0 && !lines.empty(); --pending_) {
    const std::string_view line = FirstLine(lines);
    APPENDFS_RETURN_IF_ERROR(listener_.OnLine({line, offset, number++, /*is_context=*/true}));
    offset += line.size();
    lines.remove_prefix(line.size());
  }
  size_t begin = lines.size();
  for (uint64_t kept = 0; kept < search_.lines_before && begin > 0; ++kept)
    begin = lines.substr(0, begin - 1).rfind('\n') + 1;
  for (lines.remove_prefix(begin); !lines.empty(); lines.remove_prefix(before_.back().size())) {
    before_.emplace_back(FirstLine(lines));
    if (before_.size() > search_.lines_before) before_.pop_front();
  }
  return absl::OkStatus();
}

absl::Status ContextLines::OnSelected(const FoundLine& line) {
  uint64_t offset = line.offset;
  for (const std::string& before : before_) offset -= before.size();
  for (; !before_.empty(); before_.pop_front()) {
    APPENDFS_RETURN_IF_ERROR(listener_.OnLine(
        {before_.front(), offset, line.number - before_.size(), /*is_context=*/true}));
    offset += before_.front().size();
  }
  pending_ = search_.lines_after;
  return listener_.OnLine(line);
}

void ContextLines::OnGap() {
  pending_ = 0;
  before_.clear();
}

LineJoiner::LineJoiner(const LineSearch& search, const LineMatcher& matcher, LineListener& listener)
    : search_(search),
      matcher_(matcher),
      listener_(listener),
      trusts_servers_(matcher.server_filter().value_or(ServerFilter()).is_exact),
      context_(search, listener) {}

absl::Status LineJoiner::OnText(std::string_view text) {
  if (!begun_.empty()) {
    const size_t end = text.find('\n');
    if (end == std::string_view::npos) {
      at_ += text.size();
      return AddToBegun(text);
    }
    APPENDFS_RETURN_IF_ERROR(EndLine(text.substr(0, end + 1)));
    at_ += end + 1;
    ++line_ends_;
    text.remove_prefix(end + 1);
  }
  const size_t whole = text.rfind('\n') + 1;
  APPENDFS_RETURN_IF_ERROR(Search(text.substr(0, whole), at_));
  at_ += text.size();
  return AddToBegun(text.substr(whole));
}

absl::Status LineJoiner::Search(std::string_view lines, uint64_t offset) {
  absl::Status status;
  size_t done = 0;
  const auto process_to = [&](size_t end, bool matches) {
    if (status.ok() && end > done)
      status = OnLines(lines.substr(done, end - done), offset + done, matches != search_.invert);
    done = end;
  };
  if (!IsAtLimit()) {
    matcher_.FindLines(lines, [&](std::string_view line) {
      const auto begin = static_cast<size_t>(line.data() - lines.data());
      process_to(begin, /*matches=*/false);
      process_to(begin + line.size(), /*matches=*/true);
      return status.ok() && !IsAtLimit();
    });
  }
  process_to(lines.size(), /*matches=*/false);
  return status;
}

absl::Status LineJoiner::OnLines(std::string_view lines, uint64_t offset, bool selected) {
  while (selected && !lines.empty() && !IsAtLimit()) {
    const std::string_view line = FirstLine(lines);
    APPENDFS_RETURN_IF_ERROR(Emit(line, offset, line_ends_++));
    offset += line.size();
    lines.remove_prefix(line.size());
  }
  if (search_.HasContext())
    APPENDFS_RETURN_IF_ERROR(context_.OnOtherLines(lines, offset, line_ends_ + 1));
  if (search_.positions)
    line_ends_ += static_cast<uint64_t>(std::count(lines.begin(), lines.end(), '\n'));
  return absl::OkStatus();
}

absl::Status LineJoiner::OnAnswer(const v1::SearchResponse& answer, std::string_view payload) {
  const std::string_view head = payload.substr(0, answer.head());
  const std::string_view tail = payload.substr(answer.head(), answer.tail());
  std::string_view lines = payload.substr(answer.head() + answer.tail());
  const uint64_t at = at_, line_ends = line_ends_;
  if (!head.ends_with('\n')) {
    APPENDFS_RETURN_IF_ERROR(AddToBegun(head));
  } else {
    APPENDFS_RETURN_IF_ERROR(EndLine(head));
  }
  for (int i = 0; i < std::min(answer.seconds_size(), answer.counts_size()); ++i) {
    count_ += answer.counts(i);
    listener_.OnCounted(answer.seconds(i), answer.counts(i));
  }
  if (search_.only_count && trusts_servers_) {
    count_ += answer.count();
  } else {
    for (int i = 0; !lines.empty() && !is_enough(); ++i) {
      const std::string_view line = lines.substr(0, lines.find('\n') + 1);
      if (line.empty())
        return MakeError(v1::INVALID, "a chunkserver's response has an incomplete line");
      lines.remove_prefix(line.size());
      if (!trusts_servers_ && !matcher_.MatchesFiltered(StripNewline(line))) continue;
      const bool has_position = i < answer.lines_size() && i < answer.numbers_size();
      APPENDFS_RETURN_IF_ERROR(Emit(line, has_position ? at + answer.lines(i) : 0,
                                    has_position ? line_ends + answer.numbers(i) : 0));
    }
  }
  at_ = at + answer.searched();
  line_ends_ = line_ends + answer.line_ends();
  return AddToBegun(tail);
}

absl::Status LineJoiner::Finish() {
  return begun_.empty() || is_enough() ? absl::OkStatus() : EndLine("");
}

void LineJoiner::OnGap() {
  begun_.clear();
  context_.OnGap();
}

absl::Status LineJoiner::EndLine(std::string_view rest) {
  std::string line;
  line.swap(begun_);
  const uint64_t offset = at_ - line.size();
  line.append(rest);
  const uint64_t line_ends = line_ends_;  // the caller counts this line's newline
  absl::Status searched = Search(line, offset);
  line_ends_ = line_ends;
  return searched;
}

absl::Status LineJoiner::AddToBegun(std::string_view bytes) {
  APPENDFS_RETURN_IF_ERROR(CheckLength(at_ - begun_.size(), begun_.size() + bytes.size()));
  begun_.append(bytes);
  return absl::OkStatus();
}

absl::Status LineJoiner::CheckLength(uint64_t offset, uint64_t bytes) {
  if (bytes <= kMaxSearchLineBytes) return absl::OkStatus();
  return MakeError(v1::TOO_LARGE, StrCat("the line at byte ", offset, " is longer than ",
                                         kMaxSearchLineBytes >> 20, " MiB"));
}

absl::Status LineJoiner::Emit(std::string_view line, uint64_t offset, uint64_t line_ends) {
  ++count_;
  if (search_.only_count) return absl::OkStatus();
  const FoundLine found{line, offset, line_ends + 1};
  return search_.HasContext() ? context_.OnSelected(found) : listener_.OnLine(found);
}

}  // namespace appendfs
