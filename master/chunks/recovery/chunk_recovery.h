#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/recovery/recovery_replicas.h"
#include "proto/types.pb.h"

namespace appendfs {

struct RecoveryOptions {
  // While a client waits: how long to wait for the last fence response or copy once there are
  // enough.
  Duration grace = std::chrono::milliseconds(60);
  // While no client waits: how long to wait for a member that may come back soon.
  Duration idle_grace = std::chrono::milliseconds(1500);
  // The delay before a failed command is retried. It doubles with each failure.
  Duration retry = std::chrono::milliseconds(200);
  Duration max_retry = std::chrono::seconds(5);  // upper limit of the retry delay
  // How long the members may take to open the chunk.
  Duration open_timeout = std::chrono::milliseconds(500);
  // If copies keep failing for this long, the recovery starts over with a new fence.
  Duration copy_timeout = std::chrono::seconds(3);
  // The maximum delay between attempts at the whole recovery.
  Duration max_backoff = std::chrono::seconds(30);
  // The most bytes that a replica may need to catch up while a client is kept waiting.
  uint64_t quick_copy_bytes = 1ull << 20;
};

// The recovery of one chunk (docs/design/recovery.md). It fences the replicas, agrees on a length,
// copies until enough replicas have those bytes, and ends in one of three ways:
// - Reopened under the new epoch, if a client is waiting to append, every member has promised the
//   epoch and has the agreed length, and the chunk has space left.
// - Parked, under the same conditions, if no client is waiting. It then has no primary.
// - Sealed otherwise, as soon as a write quorum has the bytes.
//
// A pure state machine without threads, I/O or a clock. After each input, the caller executes the
// result of TakeActions in order. Responses may be late, duplicated, reordered or lost; those of an
// older epoch are ignored.
//
// Guarantees, for N members and a write quorum of W:
// - The agreed length covers every byte acknowledged in an older epoch, as long as at most N-W
//   members are lost.
// - The length is logged only when W live servers have those bytes, or if it is 0.
// - Damaged and unknown replicas never count, nor do those that may have lost writes.
// - The length is never below one that was logged before.
// - Within one epoch the length never changes, and the chunk is opened at most once.
// Only a forced seal (Force) weakens these.
class ChunkRecovery {
 public:
  // Log BeginRecoveryOp, then call OnBeginLogged.
  struct LogBegin {
    Epoch epoch;
  };
  // Fence `server`, then call OnFenceAnswer.
  struct SendFence {
    ServerId server;
    Epoch epoch;
  };
  // Conform the replica on `server` to the sources without sealing it, then call OnConformAnswer.
  struct SendConform {
    ServerId server;
    Epoch epoch;
    uint64_t length = 0;
    uint32_t crc32c = 0;
    uint64_t mtime_ns = 0;
    v1::DedupMemory memory;
    std::vector<ServerId> sources;
  };
  // Choose another server for a copy, then call OnTarget.
  struct PickTarget {
    std::vector<ServerId> exclude;
    uint64_t bytes = 0;
  };
  // Log SealChunkOp, then call OnSealLogged.
  struct LogSeal {
    Epoch epoch;
    uint64_t length = 0;
    uint32_t crc32c = 0;
    uint64_t mtime_ns = 0;
    v1::DedupMemory memory;
    bool forced = false;
    // The members that did and did not respond to the fence. Recorded for a forced seal.
    std::vector<ServerId> answered, missing;
    std::vector<ServerId> unconfirmed{};  // the members that may have other bytes
    uint32_t delay_seconds = 0;
  };
  // Choose a primary and log ReopenChunkOp, then call OnReopenLogged.
  struct LogReopen {
    Epoch epoch;
    uint64_t length = 0;
    uint64_t mtime_ns = 0;
  };
  // Log ParkChunkOp, then call OnParkLogged.
  struct LogPark {
    Epoch epoch;
    uint64_t length = 0;
    uint32_t crc32c = 0;
    uint64_t mtime_ns = 0;
    v1::DedupMemory memory;
    uint32_t delay_seconds = 0;
  };
  // Open the replica with this primary, or mark it as parked. Then call OnOpenAnswer, unless the
  // recovery has ended.
  struct SendOpen {
    ServerId server;
    Epoch epoch;
    ServerId primary;  // invalid if the chunk is parked
    uint64_t length = 0;
    uint64_t mtime_ns = 0;
  };
  // Final action: the chunk is sealed in the log. `holders` have exactly the sealed bytes, but
  // their replicas are not sealed yet. `strays` may have different bytes.
  struct Sealed {
    std::vector<ServerId> holders, strays;
  };
  struct Reopened {};
  struct Parked {};
  // Final action: the log refused an operation, because the chunk was deleted or is in another
  // state.
  struct Abandoned {
    absl::Status why;
  };
  using Action = std::variant<LogBegin, SendFence, SendConform, PickTarget, LogSeal, LogReopen,
                              LogPark, SendOpen, Sealed, Reopened, Parked, Abandoned>;

  struct MemberInit {
    ServerId server;
    bool up = false;
    // The server's heartbeats are on time, so it is worth keeping a client waiting for that server.
    bool responsive = true;
    std::vector<ServerId> cut_from;  // as in ServerState::Links
  };
  // The final state of a full chunk, as reported by its primary.
  struct Ended {
    FenceAnswer answer;
    std::vector<ServerId> holders;  // the quorum of servers that have all bytes durably
  };
  struct Setup {
    std::vector<MemberInit> members;
    // The chunk's primary; invalid if the chunk is parked or was already being recovered.
    ServerId primary;
    Epoch epoch;  // the newest logged epoch
    // A chunk longer than this many bytes is sealed instead of reopened; 0 means always seal.
    uint64_t max_reopen_length = 0;
    bool has_waiter = false;     // a client is waiting to append
    std::optional<Ended> ended;  // if set, seal with this state and skip the fencing
    // The recovery was queued for so long that it need not wait for members that are down.
    bool has_waited = false;
  };
  ChunkRecovery(const Setup& setup, const RecoveryOptions& options);

  void Start(Duration now);
  // Called when a client starts to wait for the chunk.
  void OnClientWaiting(Duration now);
  // Requires the chunk to be sealed instead of reopened or parked, for example because it is full.
  void MustSeal(Duration now);
  // Seals the chunk on an operator's request, giving up data that only the missing members have.
  void Force(Duration now);

  // What the log says about the chunk's length.
  struct LoggedLength {
    uint64_t at_least = 0;
    // Set if the chunk has had no primary since that length was logged, with its checksum.
    std::optional<uint32_t> final_crc32c;
    uint64_t archived = 0;          // the bytes that the archive has
    bool may_be_cold = false;       // see ChunkRecord.is_from_backup
    bool is_archive_final = false;  // see ChunkRecord.has_final_objects
  };
  void OnBeginLogged(const absl::Status& status, Duration now) { OnBeginLogged(status, {}, now); }
  void OnBeginLogged(const absl::Status& status, const LoggedLength& logged, Duration now);
  // Both return true if the response is worth logging: false if it is stale, or if the server's
  // previous command failed too.
  bool OnFenceAnswer(ServerId server, Epoch epoch, absl::StatusOr<FenceAnswer> answer,
                     Duration now);
  bool OnConformAnswer(ServerId server, Epoch epoch, const absl::Status& status, Duration now);
  // Takes the result of PickTarget. `server` is invalid if no server is available.
  void OnTarget(ServerId server, Duration now);
  void OnSealLogged(const absl::Status& status, Duration now);
  void OnReopenLogged(const absl::Status& status, ServerId primary, Duration now);
  void OnParkLogged(const absl::Status& status, Duration now);
  void OnOpenAnswer(ServerId server, Epoch epoch, const absl::Status& status, Duration now);
  // Called when a server registers, or is declared dead. `restarted` means that it is a new
  // process, in which the chunk is no longer open.
  void OnServerUp(ServerId server, bool restarted, Duration now);
  void OnServerDown(ServerId server, Duration now);
  // Called when the set of servers with which `server` cannot communicate has changed.
  void OnLinksChanged(ServerId server, const std::vector<ServerId>& cut_from, Duration now);
  // Called when a server that is not a member reports the chunk as sealed, which is authoritative.
  // This happens after a restore, if the chunk has moved since the backup.
  void OnSealedElsewhere(ServerId server, Duration now);
  // Called when the server's replica may have been lost or damaged since its fence response.
  void OnReplicaLost(ServerId server, Duration now);
  void OnTick(Duration now);

  std::vector<Action> TakeActions();

  bool ended() const { return state_ == State::kEnded; }
  // Returns true while waiting for servers that do not respond. An operator may then force a seal.
  bool stuck() const { return state_ == State::kWaiting || state_ == State::kFencing; }
  // Returns true if the length is agreed, but no second server is up to hold a copy.
  bool lacks_copy_target() const;
  bool forced() const { return forced_; }
  // Returns true if waiting for the members cannot help, because too many have lost their data.
  bool lacks_data() const;
  // Returns true if the chunk has evidently become cold after the backup that was restored: every
  // member says that it has no replica, and the archive has all bytes that are known to exist.
  // If the archive is final, one such member is enough once the other live ones have responded.
  bool has_become_cold() const;
  // Returns true if the archive is known to have all committed bytes, so that a chunkserver that is
  // down cannot have more.
  bool is_archive_final() const { return logged_.may_be_cold && logged_.is_archive_final; }
  // Returns the servers whose answers do not count, because they have lost writes.
  std::vector<ServerId> ServersInDoubt() const;
  Epoch epoch() const { return epoch_; }
  // Describes what the recovery is waiting for, for operators and for QUORUM_LOST errors.
  std::string Describe() const;

 private:
  enum class State {
    kWaiting,    // too few members are up, or backing off after a failed attempt
    kBeginning,  // BeginRecoveryOp in flight
    kFencing,
    kCopying,    // the length is agreed, but too few replicas have those bytes yet
    kSealing,    // SealChunkOp in flight
    kReopening,  // ReopenChunkOp in flight
    kParking,    // ParkChunkOp in flight
    kOpening,    // the members are opening the chunk
    kEnded,
  };
  using Replica = RecoveryReplicas::Replica;
  using Fence = RecoveryReplicas::Fence;

  size_t NeededAnswers() const;
  // Returns how many trusted answers determine the length.
  size_t NeededToAgree() const;
  // Returns true if the answer has exactly the bytes with which the chunk was parked.
  bool IsAsParked(const FenceAnswer& answer) const;
  // Returns true if every member has answered with less than the archive has, and the archive has
  // all bytes that are known to exist.
  bool OnlyArchiveHasData() const;
  Duration Retry(Replica& replica, Duration now);
  Duration Grace() const { return has_waiter_ ? options_.grace : options_.idle_grace; }
  bool CanReopen() const;
  // Return whether all members may still respond to the fence, or still get the agreed bytes.
  bool AllMayAnswer() const;
  bool AllMayHold() const;
  bool AllHold() const;
  void TryBegin(Duration now);
  void Begin();
  void StartOver(Duration now);
  void SendFences(Duration now);
  // Discards a fence response that may be outdated, so that the replica is fenced again. Repeating
  // a fence is harmless, because the promise remains.
  void InvalidateAnswer(Replica& replica);
  // Picks the agreed length. Returns false if that is not possible yet.
  bool Agree(Duration now);
  bool AgreeByForce(Duration now);
  std::vector<const Replica*> LongestAnswers() const;
  void Step(Duration now);
  void StepCopying(Duration now);
  void CopyToQuorum(Duration now);
  void Copy(Replica& replica);
  void Settle();
  void ProposeSeal();
  void End(const absl::Status& status, Action end);
  void SendOpens(ServerId primary);

  const RecoveryOptions options_;
  const ServerId primary_;
  uint64_t max_reopen_length_;
  bool has_waiter_;
  const bool has_waited_;
  bool forced_ = false;
  State state_ = State::kWaiting;
  Epoch epoch_;
  RecoveryReplicas replicas_;
  int restarts_ = 0;      // number of failed attempts at the recovery
  int failed_opens_ = 0;  // how often a reopen was logged, but not all members opened the chunk
  Duration begin_at_{};
  Duration fencing_since_{};
  // The time since which enough members have been up, or have responded to the fence.
  std::optional<Duration> enough_since_;
  FenceAnswer agreed_;
  LoggedLength logged_;
  std::optional<Ended> ended_;  // Setup::ended; used only by the first attempt
  Duration copying_since_{};
  Duration opening_since_{};
  bool copies_fail_ = false;
  bool target_requested_ = false;
  Duration target_retry_{};
  std::vector<Action> actions_;
};

}  // namespace appendfs
