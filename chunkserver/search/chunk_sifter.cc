#include "chunkserver/search/chunk_sifter.h"

#include <algorithm>
#include <map>
#include <memory>

#include "chunkserver/core/time_selection.h"
#include "common/planted.h"
#include "common/stamps.h"

namespace appendfs {
namespace {

// A sift searches this much of a chunk itself, or as much as the chunk's words cover.
constexpr uint64_t kMaxSiftedBytes = 1 << 20;
// Searching fewer new bytes of a growing chunk again costs less than an update of its words.
constexpr uint64_t kMinMissedBytes = 16 << 10;

}  // namespace

ChunkSifter::Result ChunkSifter::Run(absl::FunctionRef<bool()> is_over) {
  std::map<std::shared_ptr<WordIndex::Segment>, Indexed> by_segment;
  std::vector<int> unindexed;
  for (int i = 0; i < chunks_.handles_size(); ++i) {
    if (result_.verdicts[static_cast<size_t>(i)] != v1::Sift::UNDECIDED) continue;
    const WordIndex::Place place = index_.Find(ChunkHandle(chunks_.handles(i)));
    const bool has_length = place.segment && place.chunk->length == chunks_.lengths(i);
    if (has_length && place.chunk->frames == 0)
      Decide(i, /*is_clear=*/false);
    else if ((has_length && place.chunk->crc32c == chunks_.checksums(i)) ||
             (place.segment && PLANTED(kTrustSegmentOfOtherBytes)))
      by_segment[place.segment].emplace_back(i, place.chunk);
    else
      unindexed.push_back(i);
  }
  for (const auto& [segment, indexed] : by_segment) {
    SiftSegment(*segment, indexed);
    if (is_over()) return std::move(result_);
  }
  for (const int item : unindexed) {
    Decide(item, IsUnindexedClear(item));
    if (is_over()) break;
  }
  return std::move(result_);
}

void ChunkSifter::SiftSegment(WordIndex::Segment& segment, const Indexed& indexed) {
  std::vector<uint32_t> frames;
  for (const auto& [item, chunk] : indexed)
    if (chunks_.kinds(item) != v1::SiftedChunks::LAST_BYTE)
      for (uint32_t i = 0; i < chunk->frames; ++i) frames.push_back(chunk->first_frame + i);
  if (const std::unique_ptr<File> file = frames.empty() ? nullptr : index_.Open(segment))
    query_.Narrow(frames, [&](Ngram ngram, std::vector<uint32_t>& kept) {
      if (!segment.head.KeepWith(*file, ngram, kept).ok()) segment.is_damaged = true;
    });
  result_.misses.at_rest |= segment.is_damaged;
  if (segment.is_damaged) result_.unindexed += indexed.size();
  std::ranges::sort(frames);
  for (const auto& [item, chunk] : indexed) {
    const auto next = std::ranges::lower_bound(frames, chunk->first_frame);
    Decide(item, next == frames.end() || *next >= chunk->first_frame + chunk->frames);
  }
}

bool ChunkSifter::IsUnindexedClear(int item) {
  const Epoch epoch(chunks_.epochs(item));
  const auto words = index_.FindGrowing(ChunkHandle(chunks_.handles(item)), epoch);
  const uint64_t length = std::max(chunks_.lengths(item), words->length);
  // The first words of a chunk also save the opening of its file.
  if (!epoch || length - words->length >= (words->length == 0 ? 1 : kMinMissedBytes)) {
    (epoch ? result_.misses.growing : result_.misses.at_rest) = true;
    ++result_.unindexed;
  }
  const auto candidate = std::ranges::find_if(
      words->frames, [&](const ChunkWords::Frame& frame) { return query_.MayMatch(*frame.bits); });
  uint64_t begin = candidate == words->frames.end() ? words->length : candidate->begin;
  if (chunks_.kinds(item) == v1::SiftedChunks::LAST_BYTE) begin = length;
  // A sealed chunk may be compressed, and the search itself reads that more cheaply.
  return (epoch || begin == length) && IsRestClear(item, *words, begin, length);
}

bool ChunkSifter::IsRestClear(int item, const ChunkWords& words, uint64_t begin,
                              uint64_t length) const {
  const auto read = [&](uint64_t offset, uint32_t bytes) {
    return store_.Read(words.handle, offset, bytes).value_or(ReadResult()).payload;
  };
  const auto starts_line = [&](uint64_t offset) {
    return offset == 0 || offset == words.length || read(offset - 1, 1).view() == "\n";
  };
  uint64_t end = length;
  if (begin < end && chunks_.kinds(item) == v1::SiftedChunks::TEXT_IN_RANGE) {
    const absl::StatusOr<TimeIndex> times = store_.ReadTimeIndex(words.handle);
    if (!times.ok() || times->length() < length) return false;
    v1::TimeQuery query = request_.times();
    query.set_delay_seconds(UINT32_MAX);  // the file's own is not known here
    const v1::TimeSelection selection = SelectByTime(*times, 0, length, query);
    if (selection.end() != length) return false;
    end = selection.ends().empty() ? 0 : *selection.ends().rbegin();
    if (begin < end && begin < selection.begins(0) && starts_line(selection.begins(0)))
      begin = selection.begins(0);
  }
  if (begin < end) {
    const auto has_no_match = [this](std::string_view lines) {
      bool has_match = false;
      finder_.Find(lines, [&](std::string_view) { return !(has_match = true); });
      return !has_match;
    };
    if (end - begin > std::max(kMaxSiftedBytes, words.length) ||
        VisitLines(store_, words.handle, begin, end, has_no_match) != end)
      return false;
  }
  if ((begin >= end || end < length) && !starts_line(length)) return false;
  if (words.length > 0 || length == 0 || chunks_.kinds(item) == v1::SiftedChunks::LAST_BYTE)
    return true;
  const Buffer sample = read(0, kTextSampleBytes);
  return !sample.empty() && BeginsLikeText(sample.view());
}

void ChunkSifter::Decide(int item, bool is_clear) {
  // A range with an end warns of late lines that it leaves out. The master knows only the delays of
  // sealed chunks.
  if (is_clear && chunks_.epochs(item) != 0 && request_.times().until_ms() != 0) {
    const absl::StatusOr<ReplicaState> state = store_.State(ChunkHandle(chunks_.handles(item)));
    is_clear = state.ok() && !state->damaged && state->delay_seconds <= kLateSeconds;
  }
  result_.verdicts[static_cast<size_t>(item)] = is_clear ? v1::Sift::EXCLUDED : v1::Sift::REMAINS;
  result_.excluded += is_clear ? 1 : 0;
}

}  // namespace appendfs
