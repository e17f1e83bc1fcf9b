#pragma once

#include <atomic>
#include <deque>
#include <memory>

#include "chunkserver/archive/object_reader.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "chunkserver/search/replica_search.h"
#include "common/s3/presigned_client.h"
#include "proto/archive_data.pb.h"

namespace appendfs {

class LineFinder;

// Reads a sealed chunk from its objects in the bucket, until their URLs expire. Errors are those of
// ObjectReader and PresignedClient. Calls block. Thread-safe.
class ArchivedChunk {
 public:
  // Makes no request. Fails unless the objects add up to the chunk's length and checksum. `bucket`
  // and `memory` must outlive the result.
  static absl::StatusOr<std::shared_ptr<ArchivedChunk>> Open(v1::LocateChunkResponse location,
                                                             PresignedClient& bucket,
                                                             ObjectMemory& memory);

  const v1::LocateChunkResponse& location() const { return location_; }
  uint64_t length() const { return location_.chunk().length(); }
  uint64_t stored_bytes() const;
  // Grows while bytes of the chunk arrive from the bucket.
  uint64_t received_bytes() const { return received_bytes_; }

  // Returns fewer bytes only at the chunk's end.
  absl::StatusOr<ReadResult> Read(uint64_t offset, uint32_t length);
  absl::StatusOr<v1::TimeIndexResponse> ReadTimes(const v1::TimeIndexRequest& request);
  // Searches no further than the end of the object in which the request starts.
  absl::StatusOr<FoundLines> Search(v1::SearchRequest request, const LineFinder& finder,
                                    const Clock& clock, ReplicaSearch::Schedule schedule);
  // Reads everything, and also compares it with the chunk's SHA-256, if it has one.
  absl::Status Verify();

  // Fetches the beginnings of the objects that start at or after `offset`.
  absl::Status Prefetch(uint64_t offset = 0);
  absl::Status PrefetchFirstObject() { return objects_.front().Prefetch(); }
  // Returns true the first time that the object at `offset` turns out to be read sequentially.
  bool TakeReadAhead(uint64_t offset);

 private:
  explicit ArchivedChunk(v1::LocateChunkResponse location) : location_(std::move(location)) {}
  ObjectReader& ObjectAt(uint64_t offset);  // the last one, beyond the chunk's end
  uint64_t OffsetOf(const ObjectReader& reader) const {
    return reader.object().offset() - location_.chunk().base_offset();
  }

  const v1::LocateChunkResponse location_;
  std::deque<ObjectReader> objects_;  // not empty
  std::atomic<bool> has_read_ahead_ = false;
  std::atomic<uint64_t> received_bytes_ = 0;
};

}  // namespace appendfs
