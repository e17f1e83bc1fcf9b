#include "tests/chunkserver/search/searched_replica.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "chunkserver/search/replica_search.h"
#include "chunkserver/search/word_table.h"
#include "tests/common/fake_time.h"

namespace appendfs {

struct SearchedReplica::Contents {
  std::string bytes, words;
  std::vector<StoredFrame> frames;
  ReplicaSearch::Bounds bounds;
  Duration until, read_time;
};

namespace {

class FakeStoredFrames final : public StoredFrames {
 public:
  FakeStoredFrames(std::string_view bytes, std::string_view words,
                   const std::vector<StoredFrame>& frames)
      : bytes_(bytes), words_(words), frames_(frames) {}
  const std::vector<StoredFrame>& frames() const override { return frames_; }
  absl::Status Read(size_t frame, char* into) override {
    bytes_.copy(into, frames_[frame].length, frames_[frame].offset);
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> ReadWordTable(uint64_t offset, uint64_t length) override {
    return std::string(words_.substr(std::min(offset, words_.size()), length));
  }

 private:
  const std::string_view bytes_, words_;
  const std::vector<StoredFrame>& frames_;
};

}  // namespace

SearchedReplica::SearchedReplica(std::string bytes, const std::vector<uint64_t>& frames,
                                 const Bounds& bounds)
    : contents_([&] {
        auto contents = std::make_unique<Contents>();
        WordTableBuilder words(bounds.max_edge_bytes);
        uint64_t begin = 0;
        for (const uint64_t end : frames) {
          contents->frames.push_back(
              {.offset = begin, .length = end - begin, .stored_bytes = (end - begin) / 8 + 1});
          words.Add(std::string_view(bytes).substr(begin, end - begin));
          begin = end;
        }
        contents->words = words.Encode();
        contents->bytes = std::move(bytes);
        contents->bounds = {bounds.piece_bytes, bounds.answer_bytes, bounds.answer_positions};
        contents->until = bounds.is_late ? Duration::zero() : Duration::max();
        contents->read_time = bounds.read_time;
        return contents;
      }()) {}
SearchedReplica::~SearchedReplica() = default;

absl::Status SearchedReplica::Search(const v1::SearchRequest& request, v1::SearchResponse& answer,
                                     Buffer& found) const {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<const LinePattern> pattern,
                            LinePattern::Compile(request.pattern(), request.ignore_case()));
  const LineFinder finder(std::move(pattern), request.invert());
  FakeClock clock;
  const auto read = [&](uint64_t offset, uint32_t length) -> absl::StatusOr<ReadResult> {
    clock.Advance(contents_->read_time);
    ReadResult result;
    result.committed_length = contents_->bytes.size();
    result.payload = Buffer::From(contents_->bytes.substr(offset, length));
    return result;
  };
  ReplicaSearch search(request, finder, read, clock, contents_->until, contents_->bounds);
  std::unique_ptr<StoredFrames> frames;
  if (!contents_->frames.empty())
    frames =
        std::make_unique<FakeStoredFrames>(contents_->bytes, contents_->words, contents_->frames);
  const auto schedule = [](ReplicaSearch::Match match) {
    match([] { return false; });
    return absl::OkStatus();
  };
  APPENDFS_ASSIGN_OR_RETURN(FoundLines lines, search.Run(std::move(frames), schedule));
  answer = std::move(lines.header);
  found = std::move(lines.payload);
  return absl::OkStatus();
}

}  // namespace appendfs
