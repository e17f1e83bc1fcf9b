#include "client/read/replica_reader.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "common/rate_limited_log.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr size_t kParallel = 8;                         // maximum pieces of one range in flight
constexpr Duration kAttempt = std::chrono::seconds(2);  // an attempt fails after stalling this long
// If the timer fires this late, the client process itself was paused and may not have read pending
// responses yet.
constexpr Duration kLate = std::chrono::milliseconds(20);
constexpr Duration kCatchUpDelay = std::chrono::milliseconds(10);
constexpr Duration kReportAgain = std::chrono::seconds(1);
// A connection closes asynchronously, so a cancellation can fail reads that start this much later.
constexpr Duration kMaxCancelDelay = std::chrono::seconds(1);
constexpr int kRoundTrips = 3;    // a response is not late within this many round trips
constexpr int kRttSmoothing = 8;  // the RTT estimate rises by 1/8 of the difference per sample

absl::Status Verify(const ReadReply& reply, const std::string& address) {
  if (Crc32c(reply.payload.view()) == reply.crc32c) return absl::OkStatus();
  return MakeError(v1::CHECKSUM_MISMATCH,
                   StrCat("bytes from chunkserver ", address, " do not match their checksum"));
}

}  // namespace

void HedgePolicy::OnAnswer(ServerId server, Duration sent, bool alone, Duration now) {
  ServerStats& stats = servers_[server];
  stats.last_sent = std::max(stats.last_sent, sent);
  if (!alone) return;
  const Duration took = now - sent;
  if (stats.rtt == Duration::zero() || took < stats.rtt)
    stats.rtt = took;
  else
    stats.rtt += (took - stats.rtt) / kRttSmoothing;
}

Duration HedgePolicy::StalledSince(ServerId server, Duration sent, Duration last_received) const {
  const auto found = servers_.find(server);
  const bool overtaken =
      found != servers_.end() && found->second.last_sent > sent + Timeout(server);
  return overtaken ? sent : std::max(sent, last_received);
}

Duration HedgePolicy::Timeout(ServerId server) const {
  const auto found = servers_.find(server);
  if (found == servers_.end()) return kMinHedgeDelay;
  return std::max(kMinHedgeDelay, kRoundTrips * found->second.rtt);
}

// The read of one piece, across its attempts on different replicas.
struct ReplicaReader::PieceRead {
  PieceRead(Piece what, Duration until, std::vector<v1::ServerAddress> in_order, Done then)
      : piece(std::move(what)),
        deadline(until),
        replicas(std::move(in_order)),
        done(std::move(then)) {}

  const Piece piece;
  const Duration deadline;
  const std::vector<v1::ServerAddress> replicas;  // the piece's replicas, in the order to try them

  struct Attempt {
    Duration sent{};
    bool alone = false;  // no other read was in flight to that server
    bool open = true;
    std::optional<Duration> stalled_since;  // set once this attempt has triggered a hedged read
  };
  absl::Mutex mutex;
  std::vector<Attempt> attempts ABSL_GUARDED_BY(mutex);  // one attempt per replica tried
  size_t unanswered ABSL_GUARDED_BY(mutex) = 0;
  absl::Status error ABSL_GUARDED_BY(mutex);  // the error of the last failed attempt
  Done done ABSL_GUARDED_BY(mutex);           // null once the read has completed
};

// Fetches several pieces in parallel and concatenates them.
class ReplicaReader::Range : public std::enable_shared_from_this<ReplicaReader::Range> {
 public:
  Range(ReplicaReader& reader, std::vector<Piece> pieces, Duration deadline, Done done)
      : reader_(reader),
        deadline_(deadline),
        pieces_(std::move(pieces)),
        parts_(pieces_.size()),
        done_(std::move(done)) {}

  void StartNext() {
    size_t index;
    {
      absl::MutexLock lock(&mutex_);
      if (next_ == pieces_.size() || !error_.ok()) return;
      index = next_++;
      ++in_flight_;
    }
    const Piece& piece = pieces_[index];
    reader_.TryNextReplica(std::make_shared<PieceRead>(
        piece, deadline_, reader_.order_.Order(piece),
        [self = shared_from_this(), index](absl::StatusOr<Buffer> part) {
          self->OnPart(index, std::move(part));
        }));
  }

 private:
  void OnPart(size_t index, absl::StatusOr<Buffer> part) {
    bool last;
    {
      absl::MutexLock lock(&mutex_);
      if (part.ok())
        parts_[index] = *std::move(part);
      else if (error_.ok())
        error_ = part.status();
      --in_flight_;
      last = in_flight_ == 0 && !answered_ && (next_ == pieces_.size() || !error_.ok());
      if (last) answered_ = true;
    }
    if (last)
      Answer();
    else
      StartNext();
  }

  void Answer() {
    absl::StatusOr<Buffer> result;
    Done done;
    {
      absl::MutexLock lock(&mutex_);
      result = Join();
      done = std::move(done_);
    }
    std::move(done)(std::move(result));
  }

  absl::StatusOr<Buffer> Join() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    // Return the bytes before the first missing piece.
    size_t whole = 0;
    while (whole < parts_.size() && parts_[whole].size() == pieces_[whole].length) ++whole;
    if (whole == 0) return error_;
    parts_.resize(whole);
    if (parts_.size() == 1) return std::move(parts_[0]);
    std::string all;
    size_t bytes = 0;
    for (const Buffer& part : parts_) bytes += part.size();
    all.reserve(bytes);
    for (const Buffer& part : parts_) all.append(part.view());
    return Buffer::From(std::move(all));
  }

  ReplicaReader& reader_;
  const Duration deadline_;
  const std::vector<Piece> pieces_;
  absl::Mutex mutex_;
  std::vector<Buffer> parts_ ABSL_GUARDED_BY(mutex_);
  size_t next_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t in_flight_ ABSL_GUARDED_BY(mutex_) = 0;
  bool answered_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status error_ ABSL_GUARDED_BY(mutex_);
  Done done_ ABSL_GUARDED_BY(mutex_);
};

void ReplicaReader::Fetch(std::vector<Piece> pieces, Duration deadline, Done done) {
  if (pieces.empty()) {
    std::move(done)(Buffer());
    return;
  }
  size_t starts = std::min(pieces.size(), kParallel);
  auto range = std::make_shared<Range>(*this, std::move(pieces), deadline, std::move(done));
  for (size_t i = 0; i < starts; ++i) range->StartNext();
}

void ReplicaReader::TryNextReplica(const std::shared_ptr<PieceRead>& read) {
  const Piece& piece = read->piece;
  const Duration now = clock_.Monotonic();
  size_t index = 0;
  Done failed;
  absl::Status error;
  {
    absl::MutexLock lock(&read->mutex);
    if (read->done == nullptr) return;
    index = read->attempts.size();
    if (index < read->replicas.size() && now < read->deadline) {
      const bool alone = order_.Begin(ServerId(read->replicas[index].server_id()));
      read->attempts.push_back({.sent = now, .alone = alone});
      ++read->unanswered;
    } else if (read->unanswered > 0) {
      return;  // an attempt in flight may still succeed
    } else {
      failed = std::exchange(read->done, nullptr);
      error = read->error;
    }
  }
  if (failed) {
    if (error.ok())
      error = MakeError(v1::UNREACHABLE, StrCat("no intact replica of chunk=", piece.chunk.handle(),
                                                " is reachable"));
    return std::move(failed)(error);
  }
  v1::ReadRequest request;
  request.set_handle(piece.chunk.handle());
  request.set_offset(piece.offset);
  request.set_length(piece.length);
  request.set_grant(piece.chunk.grant());
  if (piece.chunk.state() != v1::SEALED) {
    request.set_known_length(piece.known_length);
    request.set_epoch(piece.chunk.epoch());
  }
  ScheduleCheck({read, index}, now + HedgePolicy::kMinHedgeDelay);
  chunks_.Read(read->replicas[index].address(), request, read->deadline,
               [this, read, index](absl::StatusOr<ReadReply> reply) {
                 OnReply(read, index, std::move(reply));
               });
}

void ReplicaReader::OnReply(const std::shared_ptr<PieceRead>& read, size_t index,
                            absl::StatusOr<ReadReply> reply) {
  const Piece& piece = read->piece;
  const v1::ServerAddress& replica = read->replicas[index];
  const ChunkHandle handle(piece.chunk.handle());
  const ServerId server(replica.server_id());
  PieceRead::Attempt attempt;
  {
    absl::MutexLock lock(&read->mutex);
    attempt = read->attempts[index];
    if (!attempt.open) return;
    read->attempts[index].open = false;
  }
  order_.End(server);
  if (reply.ok()) {
    absl::MutexLock lock(&mutex_);
    hedge_policy_.OnAnswer(server, attempt.sent, attempt.alone, clock_.Monotonic());
  }
  absl::Status error = reply.ok() ? Verify(*reply, replica.address()) : reply.status();
  if (!error.ok()) {
    ReportBad(handle, server, ReasonOf(error));
  } else if (reply->payload.size() < piece.length) {
    // The replica is healthy, but lags behind the known committed length.
    error = MakeError(v1::STALE_EPOCH, StrCat("chunkserver ", replica.address(), " has only ",
                                              reply->committed_length, " bytes of chunk=", handle));
  }
  Done done;
  bool replaced = false;  // a hedged read is already in flight
  {
    absl::MutexLock lock(&read->mutex);
    --read->unanswered;
    if (error.ok())
      done = std::exchange(read->done, nullptr);
    else
      read->error = error;
    replaced = attempt.stalled_since && read->unanswered > 0;
  }
  if (!error.ok()) {
    // Rate-limited, because a lost chunk is retried until the deadline and the final error reports
    // it. An outdated grant is normal: servers learn of a new key at different times.
    // So is an outdated location, after a chunk was moved, made cold or recalled.
    if (!HasReason(error, v1::GRANT_OUTDATED) && !HasReason(error, v1::UNKNOWN_CHUNK) &&
        !is_closing_ && !WasCancelled(server, attempt.sent, error)) {
      APPENDFS_LOG_EVERY(WARNING, 5)
          << "read failed, trying elsewhere: chunk=" << handle << " server=" << server
          << " offset=" << piece.offset << ": " << error.message();
    }
    if (!replaced) TryNextReplica(read);
    return;
  }
  if (!done) return;
  CancelStalled(read);
  std::move(done)(reply->payload.Slice(0, piece.length));
}

void ReplicaReader::CancelStalled(const std::shared_ptr<PieceRead>& read) {
  std::vector<std::pair<size_t, Duration>> stalled;
  {
    absl::MutexLock lock(&read->mutex);
    for (size_t i = 0; i < read->attempts.size(); ++i)
      if (read->attempts[i].open && read->attempts[i].stalled_since)
        stalled.emplace_back(i, *read->attempts[i].stalled_since);
  }
  for (const auto& [index, since] : stalled) {
    {
      absl::MutexLock lock(&mutex_);
      last_cancelled_[ServerId(read->replicas[index].server_id())] = clock_.Monotonic();
    }
    chunks_.CancelIfIdleSince(read->replicas[index].address(), since);
  }
}

bool ReplicaReader::WasCancelled(ServerId server, Duration sent, const absl::Status& error) {
  if (!HasReason(error, v1::UNREACHABLE)) return false;
  absl::MutexLock lock(&mutex_);
  const auto cancelled = last_cancelled_.find(server);
  return cancelled != last_cancelled_.end() && sent <= cancelled->second + kMaxCancelDelay;
}

void ReplicaReader::ScheduleCheck(Watched watched, Duration at) {
  absl::MutexLock lock(&mutex_);
  watched_.emplace(at, std::move(watched));
  SetTimer();
}

void ReplicaReader::SetTimer() {
  if (watched_.empty() || watched_.begin()->first >= timer_at_) return;
  timer_at_ = watched_.begin()->first;
  timers_.PostAfter(std::max(timer_at_ - clock_.Monotonic(), Duration::zero()),
                    [this, planned = timer_at_] { CheckDue(planned); });
}

void ReplicaReader::CheckDue(Duration planned) {
  std::vector<std::pair<std::shared_ptr<PieceRead>, size_t>> due;
  {
    absl::MutexLock lock(&mutex_);
    if (planned != timer_at_) return;  // an earlier timer has superseded this timer
    timer_at_ = Duration::max();
    const Duration now = clock_.Monotonic();
    const bool late = now > planned + kLate;
    while (!watched_.empty() && watched_.begin()->first <= now) {
      Watched watched = std::move(watched_.extract(watched_.begin()).mapped());
      std::shared_ptr<PieceRead> read = watched.read.lock();
      if (read == nullptr) continue;  // the read has already completed
      if (late && !watched.postponed)
        watched_.emplace(now + kCatchUpDelay, Watched{read, watched.index, /*postponed=*/true});
      else
        due.emplace_back(std::move(read), watched.index);
    }
    SetTimer();
  }
  for (const auto& [read, index] : due) CheckForStall(read, index);
}

void ReplicaReader::CheckForStall(const std::shared_ptr<PieceRead>& read, size_t index) {
  const v1::ServerAddress& replica = read->replicas[index];
  const ServerId server(replica.server_id());
  const Duration now = clock_.Monotonic(),
                 last_received = chunks_.LastReceivedFrom(replica.address());
  PieceRead::Attempt attempt;
  bool wanted = false;
  {
    absl::MutexLock lock(&read->mutex);
    attempt = read->attempts[index];
    wanted = read->done != nullptr && !attempt.stalled_since;
  }
  if (!attempt.open) return;
  Duration since, timeout = kAttempt;
  {
    absl::MutexLock lock(&mutex_);
    since = hedge_policy_.StalledSince(server, attempt.sent, last_received);
    if (wanted) timeout = hedge_policy_.Timeout(server);
  }
  if (now < since + timeout) return ScheduleCheck({read, index}, since + timeout);
  if (!wanted)
    return OnReply(
        read, index,
        MakeError(v1::TIMED_OUT, StrCat("chunkserver ", replica.address(), " is not responding")));
  {
    absl::MutexLock lock(&read->mutex);
    read->attempts[index].stalled_since = last_received;
  }
  ScheduleCheck({read, index}, since + kAttempt);
  if (last_received > since)  // the server responds, but this read is stuck, e.g. on a disk
    order_.AvoidBad(server, ChunkHandle(read->piece.chunk.handle()));
  else
    order_.AvoidUnresponsive(server);
  TryNextReplica(read);
}

void ReplicaReader::ReportBad(ChunkHandle handle, ServerId server, Reason reason) {
  bool unresponsive = reason == v1::UNREACHABLE || reason == v1::TIMED_OUT;
  bool bad = reason == v1::CHECKSUM_MISMATCH || reason == v1::UNKNOWN_CHUNK ||
             reason == v1::REPLICA_DAMAGED;
  if (!unresponsive && !bad) return;
  if (unresponsive) order_.AvoidUnresponsive(server);
  if (bad) order_.AvoidBad(server, handle);
  Duration now = clock_.Monotonic();
  {
    absl::MutexLock lock(&mutex_);
    Duration& last = reported_[{handle, server, reason}];
    if (last != Duration::zero() && now - last < kReportAgain) return;
    last = now;
  }
  report_(handle, server, reason == v1::REPLICA_DAMAGED ? v1::CHECKSUM_MISMATCH : reason);
}

void ReplicaReader::FetchFresh(const v1::Chunk& chunk, uint64_t offset_in_chunk, uint32_t length,
                               Duration deadline, FreshDone done) {
  std::string address;
  for (const v1::ServerAddress& replica : chunk.replicas())
    if (replica.server_id() == chunk.primary_id()) address = replica.address();
  if (address.empty()) {
    std::move(done)(MakeError(
        v1::UNREACHABLE, StrCat("the primary of chunk=", chunk.handle(), " has no address now")));
    return;
  }
  v1::ReadRequest request;
  request.set_handle(chunk.handle());
  request.set_offset(offset_in_chunk);
  request.set_length(length);
  request.set_epoch(chunk.epoch());
  request.set_fresh(true);
  request.set_grant(chunk.grant());
  chunks_.Read(address, request, std::min(deadline, clock_.Monotonic() + kAttempt),
               [address, done = std::move(done)](absl::StatusOr<ReadReply> reply) mutable {
                 absl::Status error = reply.ok() ? Verify(*reply, address) : reply.status();
                 if (!error.ok())
                   std::move(done)(error);
                 else
                   std::move(done)(Fresh{reply->committed_length, std::move(reply->payload)});
               });
}

}  // namespace appendfs
