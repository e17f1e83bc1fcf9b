#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "client/read/chunk_list.h"
#include "client/read/replica_order.h"
#include "client/rpc/chunk_client.h"
#include "common/buffer.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/util/lru_map.h"

namespace appendfs {

// Decides when a read has stalled and should be hedged. It distinguishes a hung chunkserver from
// one that has much to send: while any bytes arrive from a server, the response may just be queued
// behind them. A request counts as stuck on its own only if much later requests were answered
// first. All times are Clock::Monotonic. Not thread-safe; has no clock.
class HedgePolicy {
 public:
  // A request that shows no progress for this long is also sent to another replica.
  static constexpr Duration kMinHedgeDelay = std::chrono::milliseconds(50);

  // Records a response at `now` to a request sent at `sent`. `alone` means that no other request to
  // the server was in flight, so the latency is a sample of the round-trip time.
  void OnAnswer(ServerId server, Duration sent, bool alone, Duration now);

  // Returns the time from which the request counts as stalled: the later of its send time and
  // `last_received`, when bytes last arrived from the server, or its send time if a much later
  // request was answered first.
  Duration StalledSince(ServerId server, Duration sent, Duration last_received) const;
  // Returns how long a stall may last before hedging: kMinHedgeDelay, or more for a server with a
  // long round-trip time.
  Duration Timeout(ServerId server) const;

 private:
  struct ServerStats {
    Duration rtt{};
    Duration last_sent{};  // send time of the newest request that was answered
  };
  absl::flat_hash_map<ServerId, ServerStats> servers_;
};

// Reads committed bytes from any healthy replica. Verifies every response end to end, fails over to
// the next replica after an error or short or corrupt data, sends a hedged read when a server
// stalls (HedgePolicy), and reports bad replicas to the master. Shared by all files of a client.
// Thread-safe; callbacks run on link and timer threads.
class ReplicaReader {
 public:
  // Callback that reports a bad replica to the master.
  using Report = std::function<void(ChunkHandle, ServerId, Reason)>;

  // `timers` must be stopped before this object is destroyed.
  ReplicaReader(ChunkClient& chunks, const Clock& clock, Executor& timers,
                ReplicaOrder::IsNear is_near, uint64_t salt, Report report)
      : chunks_(chunks),
        clock_(clock),
        timers_(timers),
        report_(std::move(report)),
        order_(clock, std::move(is_near), salt) {}

  // Called before the client closes its links. Reads that fail from then on, such as read-ahead
  // that the caller never needed, are not logged.
  void OnClosing() { is_closing_ = true; }

  ReplicaOrder& order() { return order_; }

  // Fetches the pieces in parallel and concatenates them. If no replica can serve a piece, `done`
  // receives the bytes before it, or the error if it is the first piece.
  using Done = absl::AnyInvocable<void(absl::StatusOr<Buffer>) &&>;
  void Fetch(std::vector<Piece> pieces, Duration deadline, Done done);

  // Bytes of the tail and its current committed length, read from its primary only.
  struct Fresh {
    uint64_t committed_length = 0;
    Buffer bytes;
  };
  using FreshDone = absl::AnyInvocable<void(absl::StatusOr<Fresh>) &&>;
  void FetchFresh(const v1::Chunk& chunk, uint64_t offset_in_chunk, uint32_t length,
                  Duration deadline, FreshDone done);

 private:
  class Range;
  struct PieceRead;

  void TryNextReplica(const std::shared_ptr<PieceRead>& read);
  // Handles the first result of each attempt, and ignores later ones.
  void OnReply(const std::shared_ptr<PieceRead>& read, size_t index,
               absl::StatusOr<ReadReply> reply);
  void CancelStalled(const std::shared_ptr<PieceRead>& read);
  // Returns true if CancelStalled may have caused this error of an attempt. Cancelling closes the
  // connection, so it also fails the other reads from that server.
  bool WasCancelled(ServerId server, Duration sent, const absl::Status& error);
  void ReportBad(ChunkHandle handle, ServerId server, Reason reason);

  // An attempt in flight that is monitored for a stall.
  struct Watched {
    std::weak_ptr<PieceRead> read;
    size_t index = 0;
    bool postponed = false;  // the timer fired late, so the check was postponed once
  };
  void ScheduleCheck(Watched watched, Duration at);
  void SetTimer() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CheckDue(Duration planned);
  // Sends a hedged read to another replica if this attempt has stalled, and fails the attempt if
  // the stall lasts.
  void CheckForStall(const std::shared_ptr<PieceRead>& read, size_t index);

  ChunkClient& chunks_;
  const Clock& clock_;
  Executor& timers_;
  const Report report_;
  ReplicaOrder order_;
  std::atomic<bool> is_closing_ = false;

  absl::Mutex mutex_;
  HedgePolicy hedge_policy_ ABSL_GUARDED_BY(mutex_);
  // Attempts in flight, keyed by the time of their next stall check.
  std::multimap<Duration, Watched> watched_ ABSL_GUARDED_BY(mutex_);
  Duration timer_at_ ABSL_GUARDED_BY(mutex_) = Duration::max();  // when the timer fires
  std::map<ServerId, Duration> last_cancelled_ ABSL_GUARDED_BY(mutex_);
  LruMap<std::tuple<ChunkHandle, ServerId, Reason>, Duration> reported_ ABSL_GUARDED_BY(mutex_){
      1024};
};

}  // namespace appendfs
