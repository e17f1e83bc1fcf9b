#pragma once

#include <cstdint>
#include <vector>

#include "client/appendfs.h"
#include "client/read/reader.h"
#include "client/read/time_range.h"

namespace appendfs {

// Implements one call of File or TimeSelector with the time indexes of the file's
// chunks (docs/design/time-index.md). Any replica can serve an index. After an error the
// reader tries the other replicas and refreshes the chunk list, until `deadline`. Not thread-safe.
class TimeIndexReader {
 public:
  TimeIndexReader(Reader& file, Duration deadline) : file_(file), deadline_(deadline) {}

  absl::StatusOr<OffsetBounds> OffsetAtTime(uint64_t time_ns);
  absl::StatusOr<std::vector<AppendTime>> AppendTimes(uint64_t begin, uint64_t end);
  absl::StatusOr<TimedRanges> SelectByTime(uint64_t size, const FileStatus& status,
                                           const TimeRange& times, bool with_times);

 private:
  // What to read from one chunk.
  struct Query {
    uint64_t offset = 0;        // any file offset within the chunk
    bool from_offset = false;   // skip the spans before `offset`
    uint64_t since_second = 0;  // skip the spans that arrived earlier
    uint32_t limit = 1;
    bool with_stamps = false;
    const v1::TimeQuery* selects = nullptr;  // if set, returns a selection instead of spans
  };
  struct ChunkTimes {
    uint64_t begin = 0, end = 0;  // the chunk's range of file offsets, up to `size_`
    std::vector<AppendTime> spans;
    v1::TimeSelection selection;
  };
  // Returns an offset before which no record of the range has arrived.
  absl::StatusOr<uint64_t> FindFirstArrival(const TimeRange& times);
  // Adds the selection for the chunk at `offset` to `found`, and returns where the next one begins.
  absl::StatusOr<uint64_t> SelectInChunk(uint64_t offset, v1::TimeQuery& query, TimedRanges& found);
  absl::StatusOr<ChunkTimes> Read(const Query& query);
  absl::StatusOr<ChunkTimes> ReadFromAnyReplica(const Query& query, const Piece& piece);
  absl::StatusOr<v1::TimeIndexResponse> Call(const v1::ServerAddress& replica,
                                             const v1::TimeIndexRequest& request);

  Reader& file_;
  const Duration deadline_;
  uint64_t size_ = 0;  // the committed bytes that this call considers
  Duration replica_timeout_ = std::chrono::milliseconds(500);
};

}  // namespace appendfs
