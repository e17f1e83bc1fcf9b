#include "chunkserver/rpc/call_stream.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "chunkserver/archive/cold_reader.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int64_t kCallBytes = 1024;     // memory charged for each call
constexpr int64_t kItemBytes = 256;      // memory charged for each length query in a call
constexpr int64_t kSpanBytes = 32;       // memory charged for each requested span of a time index
constexpr int64_t kSiftBytesFactor = 8;  // by which a list of chunks grows when it is decoded

int64_t BytesToCharge(const v1::DataCall& call) {
  switch (call.call_case()) {
    case v1::DataCall::kTailLengths:
      return kCallBytes + kItemBytes * call.tail_lengths().items_size();
    case v1::DataCall::kRead:
      return kCallBytes + std::min(call.read().length(), ChunkReader::kMaxBytes);
    case v1::DataCall::kFetch:
      return kCallBytes + std::min(call.fetch().length(), ChunkReader::kMaxBytes);
    case v1::DataCall::kSearch:
      return kCallBytes + static_cast<int64_t>(
                              std::min<uint64_t>(call.search().length(), ChunkReader::kMaxBytes));
    case v1::DataCall::kScan:
      return kCallBytes + kItemBytes * call.scan().items_size() + ChunkReader::kMaxBytes +
             kSiftBytesFactor * std::ssize(call.scan().sift().chunks());
    case v1::DataCall::kTimeIndex:
      return kCallBytes +
             kSpanBytes * std::min(call.time_index().limit(), ChunkReader::kMaxTimeSpans);
    case v1::DataCall::kHeard:
    case v1::DataCall::CALL_NOT_SET: break;
  }
  return kCallBytes;
}

// The pattern distinguishes the searches of one client, such as those in the tabs of a console.
SearchId SearchIdOf(const CallStream* stream, const v1::SearchRequest& request) {
  return SearchId(absl::HashOf(stream, request.pattern()));
}

void SetRequest(v1::DataCall& call, const v1::ReadRequest& read) { *call.mutable_read() = read; }
void SetRequest(v1::DataCall& call, const v1::SearchRequest& search) {
  *call.mutable_search() = search;
}
void SetRequest(v1::DataCall& call, const v1::TimeIndexRequest& times) {
  *call.mutable_time_index() = times;
}

}  // namespace

absl::Status CallStream::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::DataCall>(frame));
  if (!call.has_hello())
    return MakeError(v1::INVALID, "the first message of a call link must be a hello");
  origin_ = call.hello().origin();
  return server_.membership.CheckHello(call.hello());
}

absl::Status CallStream::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(auto call, ParseHeader<v1::DataCall>(frame));
  if (call.call_case() == v1::DataCall::kHeard) {
    server_.leases.OnAck(watcher_, call.heard());
    return absl::OkStatus();
  }
  const PendingCall pending{call.id(), BytesToCharge(call)};
  bytes_in_flight_.fetch_add(pending.bytes);
  switch (call.call_case()) {
    case v1::DataCall::kTailLengths:
      TailLengths(pending, std::move(*call.mutable_tail_lengths()));
      break;
    case v1::DataCall::kRead: Read(pending, call.read()); break;
    case v1::DataCall::kFetch: Fetch(pending, call.fetch()); break;
    case v1::DataCall::kSearch: Search(pending, call.search()); break;
    case v1::DataCall::kScan: Scan(pending, std::move(*call.mutable_scan())); break;
    case v1::DataCall::kTimeIndex: ReadTimes(pending, call.time_index()); break;
    case v1::DataCall::kHeard:
    case v1::DataCall::CALL_NOT_SET:
      Refuse(pending, MakeError(v1::INVALID, "a call that this server does not know"));
      break;
  }
  return absl::OkStatus();
}

void CallStream::OnEnded() {
  if (watcher_ != 0) server_.leases.Leave(watcher_);
}

void CallStream::Enqueue(const LengthLeaseTable::Invalidation& invalidation) {
  replies().AddSeparate([&](auto& frame) {
    v1::LengthsChanged& changed = *frame.header.mutable_changed();
    changed.set_number(invalidation.number);
    for (const auto& [change, watched_on] : invalidation.items) {
      changed.add_handles(change.handle.value());
      if (!watched_on) continue;
      v1::LengthsChanged::Item& item = *changed.add_items();
      item.set_handle(change.handle.value());
      item.set_epoch(change.epoch.value());
      item.set_file_bytes(change.end.bytes());
      item.set_mtime_ns(change.mtime_ns);
    }
  });
}

void CallStream::Answer(PendingCall pending, v1::DataAnswer header, Buffer payload) {
  header.set_id(pending.id);
  replies().AddSeparate([&](auto& frame) {
    frame.header = std::move(header);
    if (!payload.empty()) frame.payload.push_back(std::move(payload));
  });
  bytes_in_flight_.fetch_sub(pending.bytes);
  Pump();
}

void CallStream::Refuse(PendingCall pending, const absl::Status& why) {
  v1::DataAnswer header;
  *header.mutable_error() = ToProto(why);
  Answer(pending, std::move(header), Buffer());
}

template <class Request>
void CallStream::RefuseUnlessCold(PendingCall pending, const Request& request,
                                  const absl::Status& why) {
  const bool lacks_replica =
      HasReason(why, v1::UNKNOWN_CHUNK) || HasReason(why, v1::REPLICA_DAMAGED);
  if (!lacks_replica || !server_.cold || !server_.cold->enabled()) return Refuse(pending, why);
  ColdReader::Request cold{.handle = ChunkHandle(request.handle()), .local_error = why};
  SetRequest(cold.call, request);
  if (cold.call.has_search()) cold.search = SearchIdOf(this, cold.call.search());
  // The client takes the chunk for the file's tail, and must update its chunk list.
  if (cold.call.read().fresh()) return Refuse(pending, why);
  if (authorizer_.is_guest()) {
    const absl::StatusOr<InodeId> file =
        server_.grants.ReadableFile(*peer_, request.grant(), cold.handle);
    if (!file.ok()) return Refuse(pending, file.status());
    cold.guest_file = *file;
  }
  server_.cold->Serve(std::move(cold),
                      [self = Self(), pending](absl::StatusOr<ColdReader::Reply> reply) {
                        if (!reply.ok()) return self->Refuse(pending, reply.status());
                        self->Answer(pending, std::move(reply->header), std::move(reply->payload));
                      });
}

void CallStream::AnswerRead(PendingCall pending, const ReadResult& result) {
  v1::DataAnswer header;
  header.mutable_read()->set_committed_length(result.committed_length);
  header.mutable_read()->set_crc32c(result.crc32c);
  Answer(pending, std::move(header), result.payload);
}

void CallStream::Read(PendingCall pending, const v1::ReadRequest& request) {
  const absl::Status allowed =
      authorizer_.Check(ChunkHandle(request.handle()), request.grant(), v1::RIGHTS_READ);
  if (!allowed.ok()) return RefuseUnlessCold(pending, request, allowed);
  auto read = [self = Self(), pending, request](const absl::Status& ready) {
    if (!ready.ok()) return self->Refuse(pending, ready);
    self->server_.reader.Read(request,
                              [self, pending, request](const absl::StatusOr<ReadResult>& result) {
                                if (!result.ok())
                                  return self->RefuseUnlessCold(pending, request, result.status());
                                self->AnswerRead(pending, *result);
                              });
  };
  if (request.fresh())
    read(absl::OkStatus());
  else
    server_.readers.Post(ChunkHandle(request.handle()), std::move(read));
}

// A fetch also returns uncommitted bytes, which only other chunkservers may see.
void CallStream::Fetch(PendingCall pending, const v1::FetchRequest& request) {
  if (peer_ != nullptr && peer_->role != v1::ROLE_SERVER)
    return Refuse(pending, MakeError(v1::ACCESS_DENIED,
                                     StrCat(RoleName(peer_->role), " ", peer_->name,
                                            " cannot fetch: only chunkservers may do that")));
  const ChunkHandle handle(request.handle());
  server_.readers.Post(handle, [self = Self(), pending, request](const absl::Status& ready) {
    absl::StatusOr<ReadResult> result = ready.ok() ? self->server_.reader.Fetch(request) : ready;
    if (!result.ok()) return self->Refuse(pending, result.status());
    v1::DataAnswer header;
    header.mutable_fetch()->set_durable_length(result->durable_length);
    header.mutable_fetch()->set_crc32c(result->crc32c);
    self->Answer(pending, std::move(header), result->payload);
  });
}

void CallStream::Search(PendingCall pending, const v1::SearchRequest& request) {
  const absl::Status allowed =
      authorizer_.Check(ChunkHandle(request.handle()), request.grant(), v1::RIGHTS_READ);
  if (!allowed.ok()) return RefuseUnlessCold(pending, request, allowed);
  server_.searcher.Search(SearchIdOf(this, request), request,
                          [self = Self(), pending, request](absl::StatusOr<FoundLines> found) {
                            if (!found.ok())
                              return self->RefuseUnlessCold(pending, request, found.status());
                            v1::DataAnswer header;
                            *header.mutable_search() = std::move(found->header);
                            self->Answer(pending, std::move(header), std::move(found->payload));
                          });
}

ChunkSearcher::ScanAnswer CallStream::AnswerToScan(PendingCall pending) {
  return [self = Self(), pending](absl::StatusOr<ScannedChunks> scanned) {
    if (!scanned.ok()) return self->Refuse(pending, scanned.status());
    v1::DataAnswer header;
    *header.mutable_scan() = std::move(scanned->header);
    self->Answer(pending, std::move(header), std::move(scanned->payload));
  };
}

void CallStream::Scan(PendingCall pending, v1::ScanRequest request) {
  if (request.has_sift()) return Sift(pending, std::move(request));
  for (v1::ScanRequest::Item& item : *request.mutable_items())
    if (!authorizer_.Check(ChunkHandle(item.handle()), item.grant(), v1::RIGHTS_READ).ok())
      item.set_handle(0);
  const SearchId search = SearchIdOf(this, request.search());
  server_.searcher.Scan(search, std::move(request), AnswerToScan(pending));
}

// The lengths of open chunks are confirmed first, so that the sift sees all acknowledged lines.
void CallStream::Sift(PendingCall pending, v1::ScanRequest request) {
  if (authorizer_.is_guest())
    if (const absl::Status allowed = server_.grants.VerifyList(*peer_, request.sift());
        !allowed.ok())
      return Refuse(pending, allowed);
  v1::SiftedChunks chunks;
  const std::string& verdicts = request.sift().verdicts();
  const auto is_other_size = [&](int size) { return std::cmp_not_equal(size, verdicts.size()); };
  if (!chunks.ParseFromString(request.sift().chunks()) ||
      std::ranges::any_of(
          std::array{chunks.handles_size(), chunks.kinds_size(), chunks.epochs_size(),
                     chunks.lengths_size(), chunks.checksums_size()},
          is_other_size))
    return Refuse(pending, MakeError(v1::INVALID, "the list of chunks is malformed"));
  v1::TailLengthsRequest lengths;
  std::vector<int> open;
  for (int i = 0; i < chunks.handles_size(); ++i) {
    if (chunks.lengths(i) != 0 || verdicts[static_cast<size_t>(i)] != v1::Sift::UNDECIDED) continue;
    v1::TailLengthsRequest::Item& item = *lengths.add_items();
    item.set_handle(chunks.handles(i));
    item.set_epoch(chunks.epochs(i));
    open.push_back(i);
  }
  const SearchId search = SearchIdOf(this, request.search());
  server_.reader.TailLengths(lengths, [self = Self(), pending, search, open = std::move(open),
                                       request = std::move(request), chunks = std::move(chunks)](
                                          const v1::TailLengthsResponse& confirmed) mutable {
    std::string& decided = *request.mutable_sift()->mutable_verdicts();
    for (int i = 0; const int at : open) {
      const v1::TailLengthsResponse::Item& item = confirmed.items(i++);
      chunks.set_lengths(at, item.length());
      if (item.has_error()) decided[static_cast<size_t>(at)] = v1::Sift::REMAINS;
    }
    self->server_.searcher.Sift(search, std::move(request), std::move(chunks),
                                self->AnswerToScan(pending));
  });
}

void CallStream::ReadTimes(PendingCall pending, const v1::TimeIndexRequest& request) {
  const ChunkHandle handle(request.handle());
  const absl::Status allowed = authorizer_.Check(handle, request.grant(), v1::RIGHTS_READ);
  if (!allowed.ok()) return RefuseUnlessCold(pending, request, allowed);
  server_.readers.Post(handle, [self = Self(), pending, request](const absl::Status& ready) {
    absl::StatusOr<v1::TimeIndexResponse> times =
        ready.ok() ? self->server_.reader.ReadTimes(request) : ready;
    if (!times.ok()) return self->RefuseUnlessCold(pending, request, times.status());
    v1::DataAnswer header;
    *header.mutable_time_index() = *std::move(times);
    self->Answer(pending, std::move(header), Buffer());
  });
}

// Grants leases on the chunks' lengths and returns their duration in ms. Must run before the
// lengths are queried, so that the client is notified of every later commit.
uint32_t CallStream::GrantLeases(const v1::TailLengthsRequest& request) {
  if (watcher_ == 0) watcher_ = server_.leases.Join(origin_, Self());
  std::vector<ChunkHandle> handles;
  handles.reserve(request.items_size());
  for (const auto& item : request.items()) handles.emplace_back(item.handle());
  return server_.leases.Watch(watcher_, handles, request.watch_ms());
}

// Returns the error results for the items that a guest may not query. Replaces their handles in
// `request` by 0, which is never a chunk, so that the other items keep their indexes.
CallStream::ResultsByIndex CallStream::TakeRefused(v1::TailLengthsRequest& request) {
  ResultsByIndex refused;
  if (!authorizer_.is_guest()) return refused;
  for (int i = 0; i < request.items_size(); ++i) {
    v1::TailLengthsRequest::Item& item = *request.mutable_items(i);
    const absl::Status allowed =
        authorizer_.Check(ChunkHandle(item.handle()), item.grant(), v1::RIGHTS_READ);
    if (allowed.ok()) continue;
    refused[i].set_handle(item.handle());
    *refused[i].mutable_error() = ToProto(allowed);
    item.set_handle(0);
  }
  return refused;
}

void CallStream::TailLengths(PendingCall pending, v1::TailLengthsRequest request) {
  const ResultsByIndex refused = TakeRefused(request);
  const uint32_t watched_ms = request.watch() ? GrantLeases(request) : 0;
  server_.reader.TailLengths(
      request, [self = Self(), pending, watched_ms, refused](v1::TailLengthsResponse answer) {
        answer.set_watched_ms(watched_ms);
        for (const auto& [at, item] : refused) *answer.mutable_items(at) = item;
        v1::DataAnswer header;
        *header.mutable_tail_lengths() = std::move(answer);
        self->Answer(pending, std::move(header), Buffer());
      });
}

}  // namespace appendfs
