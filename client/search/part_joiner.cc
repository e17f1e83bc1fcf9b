#include "client/search/part_joiner.h"

#include <algorithm>
#include <string>

namespace appendfs {
namespace {

constexpr uint64_t kAroundBorder = 64 << 10;  // bytes per read; most lines end within this distance

}  // namespace

absl::Status PartJoiner::OnPart(const SearchedPart& part) {
  const v1::SearchResponse& answer = part.answer;
  if (part.is_text) return lines_.OnText(part.payload.view());
  if (answer.began_unread() && !lines_.begun().empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string rest, ReadOn(part.offset));
    APPENDFS_RETURN_IF_ERROR(lines_.EndLine(rest));
  }
  return lines_.OnAnswer(answer, part.payload.view());
}

absl::StatusOr<std::string> PartJoiner::ReadOn(uint64_t offset) {
  std::string line;
  const uint64_t begin = offset;
  while (offset < size_) {
    const uint64_t length = std::min(kAroundBorder, size_ - offset);
    APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes, file_.Read(FileOffset(offset), length));
    const size_t behind_end = bytes.view().find('\n') + 1;
    line.append(bytes.view().substr(0, behind_end == 0 ? bytes.size() : behind_end));
    APPENDFS_RETURN_IF_ERROR(LineJoiner::CheckLength(begin, line.size()));
    if (behind_end > 0 || bytes.empty()) break;
    offset += bytes.size();
  }
  return line;
}

}  // namespace appendfs
