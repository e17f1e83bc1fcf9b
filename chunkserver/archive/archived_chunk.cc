#include "chunkserver/archive/archived_chunk.h"

#include <algorithm>
#include <utility>

#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/replica_sha256.h"
#include "chunkserver/search/replica_search.h"
#include "common/os/aligned_memory.h"
#include "common/util/crc32c.h"

namespace appendfs {

absl::StatusOr<std::shared_ptr<ArchivedChunk>> ArchivedChunk::Open(v1::LocateChunkResponse location,
                                                                   PresignedClient& bucket,
                                                                   ObjectMemory& memory) {
  std::shared_ptr<ArchivedChunk> chunk(new ArchivedChunk(std::move(location)));
  const v1::LocateChunkResponse& found = chunk->location_;
  uint64_t length = 0;
  uint32_t crc32c = 0;
  for (int i = 0; i < found.objects_size() && i < found.urls_size(); ++i) {
    const v1::ArchiveObject& object = found.objects(i);
    if (object.offset() != found.chunk().base_offset() + length) break;
    length += object.length();
    crc32c = CombineCrc32c(crc32c, object.crc32c(), object.length());
    const auto fetch = [&bucket, &found, i, received = &chunk->received_bytes_](uint64_t offset,
                                                                                uint64_t bytes) {
      return bucket.GetRange({found.urls(i), found.ca_pem(), found.proxy()}, offset, bytes,
                             received);
    };
    chunk->objects_.emplace_back(object, fetch, memory);
  }
  if (length == 0 || length != chunk->length() || crc32c != found.chunk().crc32c())
    return MakeError(v1::CHECKSUM_MISMATCH, "the chunk's objects do not add up to its bytes");
  return chunk;
}

uint64_t ArchivedChunk::stored_bytes() const {
  uint64_t bytes = 0;
  for (const v1::ArchiveObject& object : location_.objects()) bytes += object.stored_bytes();
  return bytes;
}

ObjectReader& ArchivedChunk::ObjectAt(uint64_t offset) {
  return *std::prev(std::ranges::upper_bound(
      objects_, offset, {}, [this](const ObjectReader& reader) { return OffsetOf(reader); }));
}

absl::StatusOr<ReadResult> ArchivedChunk::Read(uint64_t offset, uint32_t length) {
  ReadResult result{.committed_length = this->length(), .durable_length = this->length()};
  const size_t wanted =
      std::min<uint64_t>(length, this->length() - std::min(offset, this->length()));
  std::shared_ptr<char[]> joined;
  for (size_t done = 0; done < wanted;) {
    ObjectReader& object = ObjectAt(offset + done);
    APPENDFS_ASSIGN_OR_RETURN(const Buffer part,
                              object.ReadToFrameEnd(offset + done - OffsetOf(object)));
    if (done == 0 && part.size() >= wanted) {
      result.payload = part.Slice(0, wanted);
      break;
    }
    if (done == 0) {
      joined = AllocatePages(wanted);
      result.payload = Buffer(joined, {joined.get(), wanted});
    }
    done += part.view().copy(joined.get() + done, wanted - done);
  }
  result.crc32c = Crc32c(result.payload.view());
  return result;
}

absl::StatusOr<v1::TimeIndexResponse> ArchivedChunk::ReadTimes(
    const v1::TimeIndexRequest& request) {
  TimeIndex times;
  for (ObjectReader& object : objects_) {
    APPENDFS_ASSIGN_OR_RETURN(const TimeIndex part, object.ReadTimes());
    times.Append(part);
  }
  return ChunkReader::FindTimes(times, length(), request);
}

absl::StatusOr<FoundLines> ArchivedChunk::Search(v1::SearchRequest request,
                                                 const LineFinder& finder, const Clock& clock,
                                                 ReplicaSearch::Schedule schedule) {
  constexpr Duration kColdSearchSlice = std::chrono::seconds(1);
  ObjectReader& object = ObjectAt(request.offset());
  const uint64_t begin = OffsetOf(object), bytes = object.object().length();
  request.set_offset(std::min(request.offset() - begin, bytes));
  request.set_length(std::min(request.length(), bytes - request.offset()));
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<StoredFrames> frames, object.OpenFrames());
  const auto read = [&](uint64_t offset, uint32_t length) { return Read(begin + offset, length); };
  ReplicaSearch search(request, finder, read, clock, clock.Monotonic() + kColdSearchSlice, {});
  APPENDFS_ASSIGN_OR_RETURN(FoundLines found, search.Run(std::move(frames), schedule));
  found.header.set_committed_length(length());
  return found;
}

absl::Status ArchivedChunk::Verify() {
  const bool has_sha256 = !location_.sha256().empty();
  RunningSha256 sha256;
  for (ObjectReader& object : objects_) {
    APPENDFS_RETURN_IF_ERROR(object.Prefetch());
    for (uint64_t at = 0; at < object.object().length();) {
      APPENDFS_ASSIGN_OR_RETURN(const Buffer frame, object.ReadToFrameEnd(at));
      if (has_sha256) sha256.Add(frame.view());
      at += frame.size();
    }
    APPENDFS_RETURN_IF_ERROR(object.ReadTimes().status());
  }
  if (!has_sha256 || sha256.Finish() == location_.sha256()) return absl::OkStatus();
  return MakeError(v1::CHECKSUM_MISMATCH, "the chunk's objects do not match its SHA-256");
}

absl::Status ArchivedChunk::Prefetch(uint64_t offset) {
  for (const ObjectReader& object : objects_)
    if (OffsetOf(object) >= offset) APPENDFS_RETURN_IF_ERROR(object.Prefetch());
  return absl::OkStatus();
}

bool ArchivedChunk::TakeReadAhead(uint64_t offset) {
  return ObjectAt(offset).is_sequential() && !has_read_ahead_.exchange(true);
}

}  // namespace appendfs
