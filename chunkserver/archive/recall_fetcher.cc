#include "chunkserver/archive/recall_fetcher.h"

#include <utility>

#include "common/str_cat.h"

namespace appendfs {

bool RecallFetcher::Begin(ChunkHandle handle, std::shared_ptr<ArchivedChunk> chunk) {
  absl::MutexLock lock(&mutex_);
  return chunks_.emplace(handle, std::move(chunk)).second;
}

void RecallFetcher::End(ChunkHandle handle) {
  absl::MutexLock lock(&mutex_);
  chunks_.erase(handle);
}

absl::StatusOr<std::shared_ptr<ArchivedChunk>> RecallFetcher::Find(ChunkHandle handle) {
  absl::MutexLock lock(&mutex_);
  const auto found = chunks_.find(handle);
  if (found != chunks_.end()) return found->second;
  return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", handle, " is not being recalled"));
}

absl::StatusOr<FetchedBytes> RecallFetcher::Fetch(const std::string& address, ChunkHandle handle,
                                                  Epoch epoch, uint64_t offset, uint32_t length) {
  if (address != kAddress) return servers_.Fetch(address, handle, epoch, offset, length);
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<ArchivedChunk> chunk, Find(handle));
  APPENDFS_ASSIGN_OR_RETURN(ReadResult read, chunk->Read(offset, length));
  return FetchedBytes{std::move(read.payload), read.crc32c, read.durable_length};
}

absl::StatusOr<v1::TimeIndexResponse> RecallFetcher::FetchTimes(
    const std::string& address, const v1::TimeIndexRequest& request) {
  if (address != kAddress) return servers_.FetchTimes(address, request);
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<ArchivedChunk> chunk,
                            Find(ChunkHandle(request.handle())));
  return chunk->ReadTimes(request);
}

}  // namespace appendfs
