#include "chunkserver/engine/chunk_reader.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "chunkserver/core/time_selection.h"
#include "common/str_cat.h"

namespace appendfs {

void ChunkReader::Read(const v1::ReadRequest& request, Answer answer) {
  if (request.length() > kMaxBytes)
    return std::move(answer)(MakeError(
        v1::INVALID, StrCat("a read of ", request.length(), " bytes; at most ", kMaxBytes)));
  if (!request.fresh()) return std::move(answer)(ReadCommitted(request));
  std::vector<LengthQuery> queries(1);
  queries[0] = {
      ChunkHandle(request.handle()), Epoch(request.epoch()), /*readable_here=*/true,
      [this, request, answer = std::move(answer)](absl::StatusOr<ConfirmedLength> fresh) mutable {
        // The end of a sealed chunk may not be the end of the file, so the client must ask the
        // master for the following chunks.
        if (fresh.ok() && fresh->sealed)
          fresh = MakeError(v1::CHUNK_SEALED,
                            StrCat("chunk=", request.handle(), " is sealed; ask the master"));
        if (!fresh.ok()) return std::move(answer)(fresh.status());
        auto read = [this, request, fresh = *fresh,
                     answer = std::move(answer)](const absl::Status& allowed) mutable {
          std::move(answer)(allowed.ok() ? ReadFresh(request, fresh) : allowed);
        };
        const ChunkHandle handle(request.handle());
        if (readers_ == nullptr || store_.IsInMemory(handle, request.offset(), request.length()))
          read(absl::OkStatus());
        else
          readers_->Post(handle, std::move(read));
      }};
  engine_.QueryLength(std::move(queries));
}

absl::StatusOr<ReadResult> ChunkReader::ReadFresh(const v1::ReadRequest& request,
                                                  const ConfirmedLength& fresh) {
  absl::StatusOr<ReadResult> result =
      store_.Read(ChunkHandle(request.handle()), request.offset(), request.length());
  if (result.ok() && result->committed_length < fresh.length)
    return MakeError(v1::NOT_READY,
                     StrCat("chunk=", request.handle(), " is committed to ", fresh.length,
                            " but readable here to ", result->committed_length));
  return result;
}

absl::StatusOr<ReadResult> ChunkReader::ReadCommitted(const v1::ReadRequest& request) {
  const ChunkHandle handle(request.handle());
  absl::StatusOr<ReadResult> result = store_.Read(handle, request.offset(), request.length());
  if (!result.ok()) return result;
  const uint64_t end = request.offset() + request.length();
  if (request.known_length() <= result->committed_length || end <= result->committed_length ||
      engine_.PromisedEpoch(handle) != Epoch(request.epoch()))
    return result;
  // This replica's committed length is behind the length that the client knows to be committed. It
  // is safe to serve up to the client's length, because the bytes that are durable here in this
  // epoch are a prefix of what the primary ordered.
  const uint64_t known = request.known_length();
  if (request.offset() >= known) return result;
  const auto length =
      static_cast<uint32_t>(std::min<uint64_t>(request.length(), known - request.offset()));
  absl::StatusOr<ReadResult> durable = store_.Fetch(handle, request.offset(), length);
  if (!durable.ok()) return durable;
  durable->committed_length =
      std::max(durable->committed_length, std::min(known, durable->durable_length));
  return durable;
}

absl::StatusOr<ReadResult> ChunkReader::Fetch(const v1::FetchRequest& request) {
  const ChunkHandle handle(request.handle());
  if (request.length() > kMaxBytes)
    return MakeError(v1::INVALID,
                     StrCat("a fetch of ", request.length(), " bytes; at most ", kMaxBytes));
  if (request.salvage()) return store_.Salvage(handle, request.offset(), request.length());
  Epoch promised = engine_.PromisedEpoch(handle);
  if (!promised) {
    APPENDFS_ASSIGN_OR_RETURN(ReplicaState state, store_.State(handle));
    if (state.damaged)
      return MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", handle, ": ", state.damage));
    if (!state.sealed) promised = state.epoch;
  }
  if (promised && promised != Epoch(request.epoch()))
    return MakeError(v1::STALE_EPOCH, StrCat("chunk=", handle, " has promised epoch=", promised,
                                             ", not ", request.epoch()));
  return store_.Fetch(handle, request.offset(), request.length());
}

absl::StatusOr<ChunkReader::CommittedTimes> ChunkReader::ReadCommittedTimes(ChunkHandle handle,
                                                                            Epoch epoch,
                                                                            uint64_t known_length) {
  APPENDFS_ASSIGN_OR_RETURN(TimeIndex index, store_.ReadTimeIndex(handle));
  // The state is read last. If it still has the caller's epoch, no later recovery had replaced any
  // bytes when the index was read, and the caller's length can be trusted as in ReadCommitted.
  APPENDFS_ASSIGN_OR_RETURN(const ReplicaState state, store_.State(handle));
  const uint64_t known = state.epoch == epoch ? known_length : 0;
  const uint64_t length = std::min(index.length(), std::max(state.committed_length, known));
  return CommittedTimes{std::move(index), length};
}

absl::StatusOr<v1::TimeIndexResponse> ChunkReader::ReadTimes(const v1::TimeIndexRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(const CommittedTimes times,
                            ReadCommittedTimes(ChunkHandle(request.handle()),
                                               Epoch(request.epoch()), request.known_length()));
  return FindTimes(times.index, times.length, request);
}

v1::TimeIndexResponse ChunkReader::FindTimes(const TimeIndex& index, uint64_t length,
                                             const v1::TimeIndexRequest& request) {
  v1::TimeIndexResponse response;
  response.set_committed_length(length);
  const bool with_stamps = request.stamps_end() != 0;
  if (with_stamps) length = std::min(length, request.stamps_end());
  if (request.has_query()) {
    *response.mutable_selection() = SelectByTime(index, request.offset(), length, request.query());
    return response;
  }
  const auto add = [&](const TimeIndex::Span& span) {
    if (response.lengths().empty()) response.set_begin(span.begin);
    response.add_lengths(std::min(span.end, length) - span.begin);
    response.add_seconds(span.second);
    response.add_exact(span.exact);
    if (with_stamps) response.add_written_ms(span.written_ms);
    return span.end;
  };
  const uint32_t limit = std::clamp(request.limit(), 1u, kMaxTimeSpans);
  if (with_stamps) {
    TimeCursor cursor(index);
    for (uint64_t at = request.offset();
         at < length && std::cmp_less(response.lengths_size(), limit);)
      at = add(cursor.At(at));
    return response;
  }
  for (const TimeIndex::Span& span : index.Find(request.offset(), request.since_second(), limit))
    if (std::max(span.begin, request.offset()) < length) add(span);
  return response;
}

void ChunkReader::TailLengths(const v1::TailLengthsRequest& request,
                              absl::AnyInvocable<void(v1::TailLengthsResponse) &&> answer) {
  struct PendingResponse {
    v1::TailLengthsResponse response;
    std::atomic<int> missing;
    absl::AnyInvocable<void(v1::TailLengthsResponse) &&> answer;
  };
  auto pending = std::make_shared<PendingResponse>();
  pending->missing = request.items_size() + 1;
  pending->answer = std::move(answer);
  auto arrived = [pending] {
    if (pending->missing.fetch_sub(1) == 1)
      std::move(pending->answer)(std::move(pending->response));
  };
  for (const auto& item : request.items()) pending->response.add_items()->set_handle(item.handle());
  std::vector<LengthQuery> queries(request.items_size());
  for (int i = 0; i < request.items_size(); ++i) {
    v1::TailLengthsResponse::Item* item = pending->response.mutable_items(i);
    queries[i] = {ChunkHandle(request.items(i).handle()), Epoch(request.items(i).epoch()),
                  /*readable_here=*/false, [arrived, item](absl::StatusOr<ConfirmedLength> fresh) {
                    if (fresh.ok()) {
                      item->set_length(fresh->length);
                      item->set_mtime_ns(fresh->mtime_ns);
                      item->set_sealed(fresh->sealed);
                    } else {
                      *item->mutable_error() = ToProto(fresh.status());
                    }
                    arrived();
                  }};
  }
  engine_.QueryLength(std::move(queries));
  arrived();
}

}  // namespace appendfs
