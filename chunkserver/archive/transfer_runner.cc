#include "chunkserver/archive/transfer_runner.h"

#include <sys/resource.h>

#include <algorithm>
#include <future>
#include <utility>

#include "chunkserver/archive/object_format.h"
#include "common/s3/signer.h"
#include "common/str_cat.h"
#include "common/wait.h"

namespace appendfs {
namespace {

// The leader sends up to eight uploads, and as many other transfers.
constexpr size_t kTransferThreads = 16;
constexpr int kTransferNiceness = 15;
constexpr Duration kConfirmLengthTimeout = std::chrono::seconds(3);

}  // namespace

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

void TransferRunner::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  pool_.Stop();
}

absl::Status TransferRunner::CheckNotStopped() {
  absl::MutexLock lock(&mutex_);
  return stopping_ ? MakeError(v1::SHUTTING_DOWN, "the chunkserver is stopping") : absl::OkStatus();
}

absl::Status TransferRunner::Throttle(uint64_t bytes) {
  {
    const Duration now = dependencies_.clock.Monotonic();
    absl::MutexLock lock(&mutex_);
    const Duration begin = std::max(now, next_transfer_);
    next_transfer_ =
        begin + Duration(bytes * 1'000'000'000 / std::max<uint64_t>(bytes_per_second_, 1));
    if (begin > now) Await(mutex_, absl::Condition(&stopping_), begin - now);
  }
  return CheckNotStopped();
}

void TransferRunner::Start(v1::TransferRequest request, Answer answer) {
  pool_.PostWithThreads(kTransferThreads,
                        [this, request = std::move(request), answer = std::move(answer)]() mutable {
                          std::move(answer)(Run(request));
                        });
}

absl::StatusOr<v1::TransferResponse> TransferRunner::Run(const v1::TransferRequest& request) {
  APPENDFS_RETURN_IF_ERROR(CheckNotStopped());
  APPENDFS_RETURN_IF_ERROR(dependencies_.membership.CheckRegisteredCommand(request.origin()));
  setpriority(PRIO_PROCESS, 0, kTransferNiceness);  // on Linux, affects only this thread
  if (request.has_upload()) return Upload(request.upload());
  if (request.has_recall()) {
    APPENDFS_RETURN_IF_ERROR(Recall(request));
  } else if (request.has_verify()) {
    ObjectMemory memory;
    APPENDFS_RETURN_IF_ERROR(Download(request.verify(), memory).status());
  } else {
    return MakeError(v1::INVALID, "a transfer that this server does not know");
  }
  return v1::TransferResponse();
}

absl::StatusOr<uint64_t> TransferRunner::ConfirmLength(const v1::Chunk& chunk) {
  if (chunk.state() != v1::OPEN) return chunk.length();
  // A fresh read waits until the epoch is confirmed, and the committed bytes are readable here.
  v1::ReadRequest request;
  request.set_handle(chunk.handle());
  request.set_epoch(chunk.epoch());
  request.set_fresh(true);
  const auto promise = std::make_shared<std::promise<absl::StatusOr<ReadResult>>>();
  std::future<absl::StatusOr<ReadResult>> confirmed = promise->get_future();
  dependencies_.reader.Read(
      request, [promise](absl::StatusOr<ReadResult> read) { promise->set_value(std::move(read)); });
  if (confirmed.wait_for(kConfirmLengthTimeout) != std::future_status::ready)
    return MakeError(v1::QUORUM_LOST, "no other replica has confirmed the chunk's length");
  APPENDFS_ASSIGN_OR_RETURN(const ReadResult read, confirmed.get());
  return read.committed_length;
}

absl::StatusOr<Buffer> TransferRunner::ReadCommitted(const v1::Chunk& chunk, uint64_t known_length,
                                                     uint64_t offset, uint32_t length) {
  APPENDFS_RETURN_IF_ERROR(CheckNotStopped());
  v1::ReadRequest request;
  request.set_handle(chunk.handle());
  request.set_epoch(chunk.epoch());
  request.set_known_length(known_length);
  request.set_offset(offset);
  request.set_length(length);
  absl::StatusOr<ReadResult> result;
  // The callback runs synchronously, because the request does not set `fresh`.
  dependencies_.reader.Read(request,
                            [&](absl::StatusOr<ReadResult> read) { result = std::move(read); });
  if (!result.ok()) return result.status();
  if (result->payload.empty())
    return MakeError(v1::NOT_READY,
                     StrCat("the replica has only ", offset, " of ", known_length, " bytes"));
  return std::move(result->payload);
}

absl::StatusOr<v1::TransferResponse> TransferRunner::Upload(
    const v1::TransferRequest::Upload& upload) {
  const v1::Chunk& chunk = upload.chunk();
  const ChunkHandle handle(chunk.handle());
  if (dependencies_.store.IsStalled(handle))
    return MakeError(v1::NOT_READY, "the replica's disk is not responding");
  const uint64_t begin = upload.object().offset() - chunk.base_offset();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, ConfirmLength(chunk));
  v1::TransferResponse response;
  if (end <= begin) return response;
  APPENDFS_ASSIGN_OR_RETURN(const TimeIndex times, dependencies_.store.ReadTimeIndex(handle));
  const auto read = [&](uint64_t offset, uint32_t length) {
    return ReadCommitted(chunk, end, offset, length);
  };
  APPENDFS_ASSIGN_OR_RETURN(const EncodedObject encoded, EncodeObject(begin, end, times, read));
  APPENDFS_RETURN_IF_ERROR(Throttle(encoded.bytes.size()));

  v1::SignUploadRequest request;
  request.set_id(upload.object().id());
  request.set_content_md5(ContentMd5(encoded.bytes));
  APPENDFS_ASSIGN_OR_RETURN(const v1::SignUploadResponse target,
                            dependencies_.leader.SignUpload(request));
  APPENDFS_RETURN_IF_ERROR(dependencies_.bucket.Put(
      {target.url(), target.ca_pem(), target.proxy()}, encoded.bytes, request.content_md5(),
      {target.headers().begin(), target.headers().end()}));
  v1::ArchiveObject& object = *response.mutable_object() = upload.object();
  object.set_length(end - begin);
  object.set_crc32c(encoded.crc32c);
  object.set_stored_bytes(encoded.bytes.size());
  return response;
}

absl::StatusOr<std::shared_ptr<ArchivedChunk>> TransferRunner::Download(uint64_t handle,
                                                                        ObjectMemory& memory) {
  v1::LocateChunkRequest request;
  request.set_handle(handle);
  APPENDFS_ASSIGN_OR_RETURN(v1::LocateChunkResponse location,
                            dependencies_.leader.LocateChunk(request));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<ArchivedChunk> chunk,
                            ArchivedChunk::Open(std::move(location), dependencies_.bucket, memory));
  APPENDFS_RETURN_IF_ERROR(Throttle(chunk->stored_bytes()));
  APPENDFS_RETURN_IF_ERROR(chunk->Verify());
  return chunk;
}

absl::Status TransferRunner::Recall(const v1::TransferRequest& request) {
  const ChunkHandle handle(request.recall().handle());
  ObjectMemory memory;
  // The copy first deletes a replica that differs, so the objects must be known to be intact.
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<ArchivedChunk> chunk, Download(handle.value(), memory));
  if (!dependencies_.fetcher.Begin(handle, std::move(chunk)))
    return MakeError(v1::NOT_READY, "an earlier recall of the chunk is still running");
  v1::ConformRequest conform;
  *conform.mutable_origin() = request.origin();
  *conform.add_items() = request.recall();
  conform.mutable_items(0)->add_sources()->set_address(RecallFetcher::kAddress);
  v1::ConformResponse response;
  const absl::Status status = dependencies_.commands.Conform(conform, response);
  dependencies_.fetcher.End(handle);
  APPENDFS_RETURN_IF_ERROR(status);
  return response.items(0).has_error() ? FromProto(response.items(0).error()) : absl::OkStatus();
}

}  // namespace appendfs
