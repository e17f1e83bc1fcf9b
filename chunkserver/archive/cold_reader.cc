#include "chunkserver/archive/cold_reader.h"

#include <glog/logging.h>

#include <utility>

#include "chunkserver/engine/chunk_reader.h"
#include "common/rate_limited_log.h"
#include "common/s3/signer.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The threads mostly wait for the bucket.
constexpr size_t kColdReadThreads = 32;
// Clients give a read up after 2 s, and a search after 10 s.
constexpr Duration kColdReadTimeout = std::chrono::milliseconds(1500);
constexpr Duration kColdSearchTimeout = std::chrono::seconds(8);

// Returns true for the first full read-ahead block of a chunk. Detecting the stream by its frames
// would take six requests to the bucket in a row, each time that it reaches another server.
bool StartsStream(const v1::ReadRequest& read) {
  constexpr uint64_t kClientBlockBytes = 1 << 20;
  return read.length() >= kClientBlockBytes && read.offset() <= kClientBlockBytes;
}

absl::Status NotFetchedYetError(ChunkHandle handle, bool is_arriving) {
  const absl::Status error = MakeError(
      v1::NOT_READY, StrCat("chunk=", handle, " is cold, and the archive's bucket ",
                            is_arriving ? "is still sending it" : "has not responded yet"));
  return is_arriving ? WithDetail(v1::Error::FETCHING, error) : error;
}

// The callback of a request, which either the worker or the timer calls.
struct FirstAnswer {
  void Give(absl::StatusOr<ColdReader::Reply> reply) {
    if (!is_given.exchange(true)) std::exchange(answer, nullptr)(std::move(reply));
  }

  ColdReader::Answer answer;
  std::atomic<bool> is_given = false;
};

}  // namespace

absl::StatusOr<std::shared_ptr<ArchivedChunk>> ColdChunkCache::Get(ChunkHandle handle,
                                                                   ServerId self) {
  const Duration now = clock_.Monotonic();
  {
    absl::MutexLock lock(&mutex_);
    if (const Entry* entry = entries_.Find(handle); entry && now < entry->expires)
      return entry->chunk;
  }
  v1::LocateChunkRequest request;
  request.set_handle(handle.value());
  request.set_reader_id(self.value());
  APPENDFS_ASSIGN_OR_RETURN(v1::LocateChunkResponse location, leader_.LocateChunk(request));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<ArchivedChunk> chunk,
                            ArchivedChunk::Open(std::move(location), bucket_, memory_));
  absl::MutexLock lock(&mutex_);
  Entry& entry = entries_[handle];
  // The rest of the URLs' lifetime allows for the difference of the leader's and the bucket's
  // clocks.
  if (!entry.chunk || now >= entry.expires)
    entry = {std::move(chunk), now + kPresignedUrlLifetime * 2 / 3};
  return entry.chunk;
}

void ColdChunkCache::Erase(ChunkHandle handle) {
  absl::MutexLock lock(&mutex_);
  entries_.Erase(handle);
}

uint64_t ColdChunkCache::ReceivedBytes(ChunkHandle handle) {
  absl::MutexLock lock(&mutex_);
  const Entry* entry = entries_.Find(handle);
  return entry ? entry->chunk->received_bytes() : 0;
}

void ColdChunkCache::Trim() {
  // One reader needs its chunk and two that are read ahead. Evicting those would fetch them again
  // and again.
  constexpr size_t kMinChunks = 3;
  absl::MutexLock lock(&mutex_);
  while (memory_.cached_bytes > capacity_ && entries_.size() > kMinChunks) entries_.TakeOldest();
}

ColdReader::ColdReader(const Dependencies& dependencies)
    : dependencies_(dependencies),
      cache_(dependencies.leader, dependencies.bucket, dependencies.clock),
      searches_("cold-searches", kColdReadThreads, dependencies.clock) {}

void ColdReader::Stop() {
  stopping_ = true;
  searches_.Stop();
  pool_.Stop();
}

void ColdReader::Serve(Request request, Answer answer) {
  if (stopping_) return std::move(answer)(request.local_error);
  if (request.call.read().length() > ChunkReader::kMaxBytes)
    return std::move(answer)(
        MakeError(v1::INVALID, StrCat("a read of more than ", ChunkReader::kMaxBytes, " bytes")));
  const auto first = std::make_shared<FirstAnswer>();
  first->answer = std::move(answer);
  dependencies_.timers.PostAfter(
      request.call.has_search() ? kColdSearchTimeout : kColdReadTimeout,
      [this, pending = std::weak_ptr(first), handle = request.handle,
       before = cache_.ReceivedBytes(request.handle)] {
        if (const auto late = pending.lock())
          late->Give(NotFetchedYetError(handle, cache_.ReceivedBytes(handle) > before));
      });
  const bool is_search = request.call.has_search();
  const SearchId search = request.search;
  auto work = [this, first, request = std::move(request)](const absl::Status& admitted,
                                                          ShouldYield should_yield) {
    if (first->is_given) return;  // the client has retried meanwhile
    if (!admitted.ok()) return first->Give(admitted);
    first->Give(stopping_ ? request.local_error : Run(request, should_yield));
    cache_.Trim();
  };
  if (is_search) return searches_.Post(search, std::move(work));
  pool_.PostWithThreads(kColdReadThreads,
                        [work = std::move(work)] { work(absl::OkStatus(), [] { return false; }); });
}

absl::StatusOr<ColdReader::Reply> ColdReader::Run(const Request& request,
                                                  ShouldYield should_yield) {
  const auto chunk = cache_.Get(request.handle, dependencies_.membership.self().server);
  if (HasReason(chunk.status(), v1::UNKNOWN_CHUNK)) return request.local_error;
  if (chunk.ok() && request.guest_file &&
      request.guest_file != InodeId((*chunk)->location().chunk().inode()))
    return MakeError(v1::ACCESS_DENIED,
                     StrCat("chunk=", request.handle, ": the guest's grant is for another file"));
  absl::Status turn;
  absl::StatusOr<Reply> reply = !chunk.ok() ? chunk.status()
                                : request.call.has_search()
                                    ? RunSearch(request, **chunk, should_yield, turn)
                                    : RunCall(request.call, *chunk);
  if (reply.ok() || !turn.ok()) return reply;
  // The retry gets new URLs, and does not find damaged bytes in the cache.
  cache_.Erase(request.handle);
  if (chunk.ok()) ReportFailedRead(request.handle);
  const std::string what = StrCat("chunk=", request.handle, " cannot be read from the archive");
  APPENDFS_LOG_EVERY(WARNING, 5) << what << ": " << reply.status().message();
  // The bucket's reasons would mislead the client, and its address is not for guests.
  return MakeError(v1::INPUT_OUTPUT, request.guest_file
                                         ? what
                                         : StrCat(what, ": ", FromAbsl(reply.status().message())));
}

// The next failed read repeats a report that is lost.
void ColdReader::ReportFailedRead(ChunkHandle handle) {
  v1::ReportFailedReadRequest report;
  report.set_handle(handle.value());
  dependencies_.leader.ReportFailedRead(report).IgnoreError();
}

absl::StatusOr<ColdReader::Reply> ColdReader::RunCall(const v1::DataCall& call,
                                                      const std::shared_ptr<ArchivedChunk>& chunk) {
  Reply reply;
  if (call.has_time_index()) {
    APPENDFS_ASSIGN_OR_RETURN(*reply.header.mutable_time_index(),
                              chunk->ReadTimes(call.time_index()));
  } else {
    if (StartsStream(call.read())) APPENDFS_RETURN_IF_ERROR(chunk->PrefetchFirstObject());
    APPENDFS_ASSIGN_OR_RETURN(ReadResult read,
                              chunk->Read(call.read().offset(), call.read().length()));
    reply.header.mutable_read()->set_committed_length(read.committed_length);
    reply.header.mutable_read()->set_crc32c(read.crc32c);
    reply.payload = std::move(read.payload);
    if (chunk->TakeReadAhead(call.read().offset())) ReadAhead(chunk, call.read().offset());
  }
  return reply;
}

absl::StatusOr<ColdReader::Reply> ColdReader::RunSearch(const Request& request,
                                                        ArchivedChunk& chunk,
                                                        ShouldYield should_yield,
                                                        absl::Status& turn) {
  LineSearcher& searcher = dependencies_.searcher;
  // The request holds a thread of each pool, and another search may be waiting for either.
  const auto schedule = [&](ReplicaSearch::Match match) {
    turn = searcher.RunInTurn(request.search, [&](ShouldYield should_yield_cpu) {
      match([&] { return should_yield_cpu() || should_yield(); });
    });
    return turn;
  };
  APPENDFS_ASSIGN_OR_RETURN(const auto finder, searcher.FinderFor(request.call.search()));
  APPENDFS_ASSIGN_OR_RETURN(FoundLines found, chunk.Search(request.call.search(), *finder,
                                                           dependencies_.clock, schedule));
  Reply reply{.payload = std::move(found.payload)};
  *reply.header.mutable_search() = std::move(found.header);
  return reply;
}

// Errors are left to the read that needs the bytes.
void ColdReader::ReadAhead(const std::shared_ptr<ArchivedChunk>& chunk, uint64_t offset) {
  pool_.Post([chunk, offset] { chunk->Prefetch(offset + 1).IgnoreError(); });
  for (const uint64_t handle : chunk->location().next_handles())
    pool_.Post([this, handle] {
      if (stopping_) return;
      const auto next = cache_.Get(ChunkHandle(handle), dependencies_.membership.self().server);
      if (next.ok()) (*next)->Prefetch().IgnoreError();
      cache_.Trim();
    });
}

}  // namespace appendfs
