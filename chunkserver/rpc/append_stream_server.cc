#include "chunkserver/rpc/append_stream_server.h"

#include <memory>
#include <utility>

#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {

// Queue runs in the same critical section of the engine's lock as the commit. A client that takes a
// lease on the chunk later therefore gets a length that includes this batch.
void AppendStreamServer::Queue(const ClientOutcome& outcome) {
  Release(outcome.released_bytes);
  const bool is_in_chunk = outcome.status.ok() && !outcome.log_offset;
  if (!is_in_chunk || !server_.leases.IsWatched(outcome.handle)) return Answer(outcome);
  absl::MutexLock lock(&mutex_);
  leased_.push_back(outcome);
}

void AppendStreamServer::Flush() {
  std::vector<ClientOutcome> leased;
  {
    absl::MutexLock lock(&mutex_);
    leased.swap(leased_);
  }
  if (!leased.empty()) {
    std::vector<LengthChange> changes;
    for (const ClientOutcome& outcome : leased) {
      const LengthChange change{outcome.handle, outcome.epoch, outcome.offset + outcome.bytes,
                                outcome.mtime_ns};
      if (!changes.empty() && changes.back().handle == change.handle) changes.pop_back();
      changes.push_back(change);
    }
    server_.leases.Change(
        changes, origin_,
        [self = std::static_pointer_cast<AppendStreamServer>(this->shared_from_this()),
         leased = std::move(leased)] {
          for (const ClientOutcome& outcome : leased) self->Answer(outcome);
          self->Pump();
          self->LogSlowAppends();
        });
  }
  Pump();
  LogSlowAppends();
}

// Logs the timed appends that were slow. This searches the trace and writes to the log, so it must
// not run under the engine's lock.
void AppendStreamServer::LogSlowAppends() {
  std::vector<Timed> timed;
  {
    absl::MutexLock lock(&mutex_);
    timed.swap(timed_);
  }
  for (const Timed& append : timed)
    server_.engine.trace().LogIfSlow(client_, append.outcome, append.took);
}

void AppendStreamServer::Answer(const ClientOutcome& outcome) {
  server_.engine.trace().Answered(client_, outcome);
  if (const auto took = timer_.OnAnswer(outcome.handle, outcome.sequence)) {
    if (outcome.status.ok()) server_.observer.OnAppendLatency(*took);
    absl::MutexLock lock(&mutex_);
    timed_.push_back({outcome, *took});
  }
  replies().Add(0, [&](auto& frame) {
    v1::AppendOutcome& to = *frame.header.add_outcomes();
    to.set_handle(outcome.handle.value());
    to.set_epoch(outcome.epoch.value());
    to.set_sequence(outcome.sequence.value());
    to.set_nearly_full(server_.engine.is_cluster_nearly_full());
    if (!outcome.status.ok()) {
      *to.mutable_error() = ToProto(outcome.status);
      return;
    }
    if (!outcome.repeated) server_.observer.OnAppend(outcome.bytes);
    to.set_offset(outcome.offset.bytes());
    to.set_mtime_ns(outcome.mtime_ns);
    to.set_ending(outcome.ending);
    to.set_bytes(outcome.bytes);
    if (outcome.log_offset) to.set_log_offset(*outcome.log_offset);
  });
}

void AppendStreamServer::Release(uint64_t bytes) {
  bytes_in_flight_.fetch_sub(static_cast<int64_t>(bytes));
}

bool AppendStreamServer::Admitted() {
  return bytes_in_flight_.load() < kMaxBytesInFlight && server_.engine.AdmitsClients();
}

absl::Status AppendStreamServer::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto request, ParseHeader<v1::AppendRequest>(frame));
  if (!request.has_hello() || request.batches_size() > 0 || request.hello().client_id() == 0)
    return MakeError(v1::INVALID,
                     "the first message of an append stream must contain only a hello");
  APPENDFS_RETURN_IF_ERROR(server_.membership.CheckHello(request.hello()));
  client_ = ClientId(request.hello().client_id());
  origin_ = request.hello().origin();
  stream_ = server_.engine.AddClient(
      std::static_pointer_cast<AppendStreamServer>(this->shared_from_this()));
  return absl::OkStatus();
}

absl::Status AppendStreamServer::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto request, ParseHeader<v1::AppendRequest>(frame));
  const Buffer& payload = frame.payload;
  std::vector<ClientBatch> batches;
  batches.reserve(request.batches_size());
  uint64_t at = 0, taken = 0;
  for (const v1::AppendBatch& from : request.batches()) {
    if (from.length() > payload.size() - at)
      return MakeError(v1::INVALID,
                       StrCat("client=", client_, ": batches longer than the payload"));
    const uint64_t begin = std::exchange(at, at + from.length());
    const ChunkHandle handle(from.handle());
    absl::Status allowed = authorizer_.Check(handle, from.grant(), v1::RIGHTS_APPEND, client_);
    if (!allowed.ok()) {
      Answer({.handle = handle,
              .epoch = Epoch(from.epoch()),
              .sequence = Sequence(from.sequence()),
              .status = std::move(allowed)});
      continue;
    }
    taken += from.length();
    ClientBatch& batch = batches.emplace_back();
    batch.handle = handle;
    batch.epoch = Epoch(from.epoch());
    batch.client = client_;
    batch.sequence = Sequence(from.sequence());
    batch.predecessor = Sequence(from.predecessor());
    batch.conditional = from.conditional();
    batch.expected_offset = FileOffset(from.expected_offset());
    batch.payload = payload.Slice(begin, from.length());
    batch.crc32c = from.crc32c();
    batch.intact = Crc32c(batch.payload.view()) == from.crc32c();
    batch.stream = stream_;
    batch.waited_us = from.waited_us();
    batch.closes = from.closes();
    batch.stamps = from.stamps();
  }
  if (at != payload.size())
    return MakeError(v1::INVALID, StrCat("client=", client_, ": payload longer than the batches"));
  if (batches.empty()) return absl::OkStatus();
  bytes_in_flight_.fetch_add(static_cast<int64_t>(taken));
  timer_.OnArrival(batches.front().handle, batches.front().sequence);
  server_.engine.Append(batches);
  return absl::OkStatus();
}

void AppendStreamServer::OnEnded() {
  if (stream_) server_.engine.RemoveClient(stream_);
}

}  // namespace appendfs
