#include "tests/sim/log_program.h"

#include <utility>

namespace appendfs::sim {
namespace {

// A line fits into the remainder, and a block into a record with it, at the smallest chunk size.
constexpr uint64_t kMaxLinePadding = 150, kMaxBlockBytes = 300;

}  // namespace

LogProgram::LogProgram(World& world, uint32_t file, bool has_spool)
    : world_(world), has_spool_(has_spool), next_line_{++world.last_process, file, 0} {}

void LogProgram::AddLine(bool has_newline) {
  std::string line = History::Bytes(next_line_, world_.kernel.Random(kMaxLinePadding));
  if (!has_newline) line.back() = '.';
  buffer_ += line;
  world_.history->Began(next_line_, std::move(line));
  unsynced_.push_back(next_line_);
  ++next_line_.number;
}

LogProgram::Request::Kind LogProgram::ChooseKind(bool is_stopping) {
  Kernel& kernel = world_.kernel;
  if (handle_ == 0) {
    appends_ = kernel.Chance(0.7);
    close_chance_ = appends_ && kernel.Chance(0.8) ? 0.2 : 0.02;
    return Request::kOpen;
  }
  if (!after_buffer_) {
    if (is_stopping || kernel.Chance(close_chance_))
      after_buffer_ = Request::kClose;
    else if (kernel.Chance(0.1))
      after_buffer_ = appends_ || kernel.Chance(0.7) ? Request::kSync : Request::kSeekToEnd;
    else
      return !appends_ && kernel.Chance(0.1) ? Request::kStat : Request::kWrite;
    // Each of these calls must store a line that has no end.
    if (kernel.Chance(0.5)) AddLine(/*has_newline=*/false);
  }
  return buffer_.empty() ? *std::exchange(after_buffer_, std::nullopt) : Request::kWrite;
}

void LogProgram::Continue(uint64_t request_id, uint64_t max_record_bytes, bool is_stopping) {
  Kernel& kernel = world_.kernel;
  pending_ = {ChooseKind(is_stopping), request_id, handle_, appends_};
  if (pending_->kind != Request::kWrite) return;
  const uint64_t size = kernel.Chance(0.03) ? max_record_bytes : 1 + kernel.Random(kMaxBlockBytes);
  while (!after_buffer_ && buffer_.size() < size) AddLine(/*has_newline=*/true);
  pending_->offset = offset_;
  pending_->bytes = buffer_.substr(0, size);
  pending_->is_synchronous = buffer_.size() <= size && size <= kMaxBlockBytes && kernel.Chance(0.2);
}

void LogProgram::OnReply(const absl::StatusOr<uint64_t>& result) {
  Kernel& kernel = world_.kernel;
  const Request request = *std::exchange(pending_, std::nullopt);
  kernel.Trace("p", next_line_.process, " before n", next_line_.number, ": request ", request.id,
               " of kind ", static_cast<int>(request.kind), " for inode=", queue_, ": ",
               result.ok() ? StrCat(*result) : result.status().ToString());
  if (!result.ok()) {
    if (request.kind == Request::kOpen || request.kind == Request::kStat ||
        request.kind == Request::kSeekToEnd)
      return;
    if (HasReason(result.status(), v1::NOT_PERMITTED))
      kernel.Fail(StrCat("a program may not continue its log: ", result.status().message()));
    kernel.counts["failed calls of programs"]++;
    return Restart();  // without a close, which would append half a line
  }
  switch (request.kind) {
    case Request::kOpen:
      handle_ = *result;
      offset_ = 0;
      break;
    case Request::kWrite:
      buffer_.erase(0, *result);
      offset_ += *result;
      break;
    case Request::kSeekToEnd: offset_ = *result; break;
    case Request::kClose: after_buffer_ = Request::kRelease; [[fallthrough]];
    case Request::kSync:
      for (const History::RecordId& line : std::exchange(unsynced_, {}))
        world_.history->Synced(line);
      break;
    case Request::kRelease: handle_ = 0; break;
    case Request::kStat: break;
  }
}

void LogProgram::Restart() {
  pending_.reset();
  after_buffer_.reset();
  handle_ = 0;
  buffer_.clear();
  unsynced_.clear();
  if (!has_spool_) next_line_.process = ++world_.last_process;
}

}  // namespace appendfs::sim
