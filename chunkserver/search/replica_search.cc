#include "chunkserver/search/replica_search.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/os/aligned_memory.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// How long a line that was found waits for more lines to share its response.
constexpr Duration kMaxLineDelay = std::chrono::milliseconds(40);
// A piece gets this much time for matching. The minimum makes up for the cost of reading it.
constexpr Duration kMinMatchTime = std::chrono::milliseconds(5);
constexpr Duration kMaxMatchTime = std::chrono::milliseconds(100);
// The bytes between two checks of the time. A step grows while it takes less than kShortStep, so
// that the checks do not slow down a cheap pattern.
constexpr size_t kMinStepBytes = 256, kMaxStepBytes = 32 << 10;
constexpr Duration kShortStep = std::chrono::microseconds(500);

// Returns for each frame whether it may have a match.
std::vector<bool> FramesFor(const LinePattern& pattern, WordTable& words) {
  if (pattern.literal() != nullptr) return words.FramesWith(*pattern.literal());
  std::vector<bool> may(words.frames().size());
  absl::flat_hash_map<std::string, std::vector<bool>> frames_by_atom;
  for (size_t i = 0; i < may.size(); ++i)
    may[i] = pattern.MayMatchIn([&](const std::string& atom) {
      const auto [found, is_new] = frames_by_atom.try_emplace(atom);
      if (is_new) found->second = words.FramesWith(atom);
      return static_cast<bool>(found->second[i]);
    });
  return may;
}

}  // namespace

ReplicaSearch::ReplicaSearch(const v1::SearchRequest& request, const LineFinder& finder, Read read,
                             const Clock& clock, Duration until, const Bounds& bounds)
    : request_(request),
      finder_(finder),
      read_(read),
      clock_(clock),
      until_(until),
      bounds_(bounds),
      at_(request.offset()),
      end_(request.offset() + request.length()) {}

absl::StatusOr<FoundLines> ReplicaSearch::Run(std::unique_ptr<StoredFrames> frames,
                                              Schedule schedule) {
  if (end_ < at_) return MakeError(v1::INVALID, "the search range overflows the maximum offset");
  frames_ = std::move(frames);
  if (frames_) Plan();
  while (at_ < end_) {
    while (part_ < parts_.size() && parts_[part_].end <= at_) ++part_;
    if (part_ < parts_.size() && parts_[part_].is_skipped) {
      Skip(parts_[part_]);
      continue;
    }
    // Make progress even after the deadline: a client that gets a response without progress
    // switches to another server.
    if (at_ > request_.offset() && LimitReached()) break;
    APPENDFS_ASSIGN_OR_RETURN(const bool has_more, SearchPiece(schedule));
    if (!has_more) break;
  }
  return Answer();
}

void ReplicaSearch::Skip(const Part& part) {
  if (!has_begun_ && at_ == 0 && edges_.first_line)
    head_ = *edges_.first_line;
  else if (!has_begun_)
    response_.set_began_unread(true);
  has_begun_ = true;
  response_.set_line_ends(response_.line_ends() + part.line_ends);
  at_ = part.end;
  if (part.end == parts_.back().end) tail_ = edges_.last_line.value_or("");
}

void ReplicaSearch::Plan() {
  const std::vector<StoredFrame>& stored = frames_->frames();
  const std::unique_ptr<WordTable> words = WordTable::Open(
      [this](uint64_t offset, uint64_t length) { return frames_->ReadWordTable(offset, length); });
  if (!words || words->frames().size() != stored.size()) return;
  // Only sealed replicas are compressed, so all of the data is committed.
  response_.set_committed_length(stored.back().offset + stored.back().length);
  const std::vector<bool> may_match = FramesThatMayMatch(*words);
  edges_ = words->edges();
  bool begins_line = true;  // the client handles the chunk's first line itself
  for (size_t i = 0; i < stored.size(); ++i) {
    const WordTable::Frame& frame = words->frames()[i];
    Part part{.begin = stored[i].offset,
              .end = stored[i].offset + stored[i].length,
              .stored_bytes = stored[i].stored_bytes,
              .crc32c = frame.crc32c,
              .line_ends = frame.line_ends};
    // If the search starts inside this frame, the number of lines in the rest of the frame is
    // unknown. The frame must then be read if line numbers were requested.
    const bool counts = !request_.places() || part.begin >= at_;
    // A skipped frame must end at a line boundary. The last frame is exempt if the word table
    // stores the chunk's last line.
    const bool is_known = i + 1 == stored.size() && edges_.last_line;
    const bool ends = is_known ? at_ + edges_.last_line->size() <= part.end : frame.ends_line;
    part.is_skipped =
        begins_line && ends && part.end > at_ && part.end <= end_ && counts && !may_match[i];
    begins_line = frame.ends_line;
    longest_part_ = std::max(longest_part_, stored[i].length);
    parts_.push_back(part);
  }
}

std::vector<bool> ReplicaSearch::FramesThatMayMatch(WordTable& words) const {
  if (finder_.invert()) return std::vector<bool>(words.frames().size(), true);
  std::vector<bool> may = FramesFor(finder_.pattern(), words);
  for (const auto& pattern : finder_.also()) {
    const std::vector<bool> also = FramesFor(*pattern, words);
    for (size_t i = 0; i < may.size(); ++i) may[i] = may[i] && also[i];
  }
  return may;
}

absl::StatusOr<std::string_view> ReplicaSearch::ReadPiece() {
  const uint64_t left = end_ - at_;
  if (part_ < parts_.size() && ReadFrame(parts_[part_])) {
    const Part& part = parts_[part_];
    return std::string_view(frame_.get() + (at_ - part.begin), std::min(left, part.end - at_));
  }
  APPENDFS_ASSIGN_OR_RETURN(ReadResult result,
                            read_(at_, static_cast<uint32_t>(std::min(bounds_.piece_bytes, left))));
  response_.set_committed_length(result.committed_length);
  response_.set_read(response_.read() + result.payload.size());
  piece_ = std::move(result.payload);
  return piece_.view();
}

// Decompresses the frame into `frame_`. Returns false if it is damaged; the caller then reads
// through the store, which detects and reports the damage.
bool ReplicaSearch::ReadFrame(const Part& part) {
  const uint64_t length = part.end - part.begin;
  if (frame_ && frame_part_ == part_) return true;
  if (!frame_) frame_ = AllocatePages(longest_part_);
  frame_part_ = parts_.size();
  if (!frames_->Read(part_, frame_.get()).ok()) return false;
  if (Crc32c({frame_.get(), length}) != part.crc32c) return false;
  frame_part_ = part_;
  response_.set_read(response_.read() + part.stored_bytes);
  return true;
}

absl::StatusOr<bool> ReplicaSearch::SearchPiece(Schedule schedule) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string_view bytes, ReadPiece());
  if (bytes.empty()) return false;
  const size_t lines_end = bytes.rfind('\n') + 1;
  const bool is_last = at_ + bytes.size() >= end_;
  size_t begin = 0;
  if (!has_begun_) {
    begin = lines_end == 0 ? bytes.size() : bytes.find('\n') + 1;
    head_ = bytes.substr(0, begin);
    if (request_.places() && lines_end > 0) response_.set_line_ends(1);
    has_begun_ = true;
    if (lines_end == 0) {
      at_ += bytes.size();
      return false;  // the client must first join the pieces of this line
    }
  }
  // The line is longer than a piece. Leave it for the start of the next response.
  if (lines_end == 0 && !is_last) return false;
  const uint64_t piece_at = at_;
  at_ = piece_at + begin;
  if (lines_end > begin)
    APPENDFS_RETURN_IF_ERROR(schedule([&](ShouldYield should_yield) {
      SearchInSteps(bytes.substr(begin, lines_end - begin), should_yield);
    }));
  if (at_ < piece_at + lines_end) return false;  // a limit was reached within this piece
  if (!is_last) return true;
  tail_ = bytes.substr(lines_end);
  at_ = piece_at + bytes.size();
  return false;
}

// An expensive pattern takes seconds for one piece, so the search must be able to stop within it.
void ReplicaSearch::SearchInSteps(std::string_view lines, ShouldYield should_yield) {
  const Duration began = clock_.Monotonic();
  // After a long wait for the disk or for its turn, the request would end at its first match.
  bool is_last_piece = began >= until_;
  if (is_last_piece) until_ = began + kMaxMatchTime;
  size_t step = kMinStepBytes;
  for (Duration now = began; !lines.empty();) {
    const size_t bytes = lines.find('\n', std::min(step, lines.size()) - 1) + 1;
    if (!Search(lines.substr(0, bytes))) break;
    lines.remove_prefix(bytes);
    const Duration before = std::exchange(now, clock_.Monotonic());
    step = now - before < kShortStep ? std::min(2 * step, kMaxStepBytes) : kMinStepBytes;
    const bool may_yield = lines.empty() || now - began >= kMinMatchTime;
    if (now - began >= kMaxMatchTime || (may_yield && should_yield())) {
      is_last_piece = true;
      break;
    }
  }
  if (is_last_piece) until_ = began;
}

// Searches `lines`, which start at `at_`, and advances `at_` past the searched data. Returns false
// if it has reached a limit.
bool ReplicaSearch::Search(std::string_view lines) {
  const char* counted = lines.data();  // newlines before this point have been counted
  const auto count_to = [&](const char* position) {
    if (request_.places())
      response_.set_line_ends(response_.line_ends() +
                              static_cast<uint64_t>(std::count(counted, position, '\n')));
    counted = position;
  };
  const char* end = lines.data() + lines.size();
  bool is_at_limit = false;
  finder_.Find(lines, [&](std::string_view line) {
    response_.set_count(response_.count() + 1);
    if (!request_.only_count()) {
      if (lines_.empty()) until_ = std::min(until_, clock_.Monotonic() + kMaxLineDelay);
      lines_.append(line);
    }
    if (request_.places()) {
      count_to(line.data());
      response_.add_lines(at_ - request_.offset() +
                          static_cast<uint64_t>(line.data() - lines.data()));
      response_.add_numbers(response_.line_ends());
    }
    is_at_limit = LimitReached();
    if (!is_at_limit) return true;
    end = line.data() + line.size();
    return false;
  });
  count_to(end);
  at_ += static_cast<uint64_t>(end - lines.data());
  return !is_at_limit;
}

bool ReplicaSearch::LimitReached() const {
  return (request_.limit() > 0 && response_.count() >= request_.limit()) ||
         lines_.size() >= bounds_.answer_bytes ||
         response_.lines_size() >= bounds_.answer_positions || clock_.Monotonic() >= until_;
}

FoundLines ReplicaSearch::Answer() {
  response_.set_searched(at_ - request_.offset());
  response_.set_head(static_cast<uint32_t>(head_.size()));
  response_.set_tail(static_cast<uint32_t>(tail_.size()));
  std::string payload = std::move(head_);
  payload.append(tail_);
  payload.append(lines_);
  response_.set_crc32c(Crc32c(payload));
  return {std::move(response_), Buffer::From(std::move(payload))};
}

}  // namespace appendfs
