#include "client/search/context_feeder.h"

#include <algorithm>
#include <string>

namespace appendfs {
namespace {

constexpr uint64_t kMinContextRead = 16 << 10, kMaxContextRead = 1 << 20;
// Reading on costs less than the round trips of a shorter skip.
constexpr uint64_t kMinContextSkip = 256 << 10;

absl::StatusOr<Buffer> ReadContext(File& file, uint64_t offset, uint64_t length) {
  APPENDFS_ASSIGN_OR_RETURN(Buffer bytes, file.Read(FileOffset(offset), length));
  if (bytes.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
  return bytes;
}

}  // namespace

absl::Status ContextFeeder::OnLine(const FoundLine& match) {
  APPENDFS_RETURN_IF_ERROR(
      FeedAround(match.offset, match.number - 1, match.offset + match.bytes.size()));
  return joiner_.is_enough() ? absl::CancelledError() : absl::OkStatus();
}

absl::Status ContextFeeder::Finish(uint64_t last_line, uint64_t line_ends) {
  return FeedAround(last_line, line_ends, end_);
}

absl::Status ContextFeeder::FeedNext() {
  const uint64_t length = std::clamp(run_bytes_, kMinContextRead, kMaxContextRead);
  APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes,
                            ReadContext(file_, at_, std::min(length, end_ - at_)));
  at_ += bytes.size();
  run_bytes_ += bytes.size();
  APPENDFS_RETURN_IF_ERROR(joiner_.OnText(bytes.view()));
  return joiner_.Flush();
}

absl::Status ContextFeeder::FeedAround(uint64_t line, uint64_t line_ends, uint64_t end) {
  // The first line may have begun in the previous file, and match only as a whole.
  const auto is_waiting = [this] {
    return joiner_.has_pending_context() ||
           (joiner_.line_ends() == first_line_ends_ && !joiner_.begun().empty());
  };
  while (at_ < end_ && !joiner_.is_enough() && is_waiting()) APPENDFS_RETURN_IF_ERROR(FeedNext());
  // Looks for the newline before the first line of the context.
  uint64_t begin = line, newlines = 0;
  for (uint64_t step = kMinContextRead;
       begin > at_ + kMinContextSkip && newlines <= lines_before_ && !joiner_.is_enough();
       step = std::min(4 * step, kMinContextSkip)) {
    std::string bytes;
    while (bytes.size() < step) {
      APPENDFS_ASSIGN_OR_RETURN(
          const Buffer more, ReadContext(file_, begin - step + bytes.size(), step - bytes.size()));
      bytes += more.view();
    }
    for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte, --begin)
      if (*byte == '\n' && ++newlines > lines_before_) break;
  }
  if (newlines > lines_before_) {
    joiner_.Skip(begin - at_, first_line_ends_ + line_ends - lines_before_);
    at_ = begin;
    run_bytes_ = 0;
  }
  while (at_ < end_ && !joiner_.is_enough() && (at_ < end || is_waiting()))
    APPENDFS_RETURN_IF_ERROR(FeedNext());
  return absl::OkStatus();
}

}  // namespace appendfs
