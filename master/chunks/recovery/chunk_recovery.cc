#include "master/chunks/recovery/chunk_recovery.h"

#include <algorithm>
#include <utility>

#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "master/chunks/recovery/planted_memory.h"

namespace appendfs {
namespace {

constexpr Duration kFirstBackoff = std::chrono::milliseconds(250);

// Returns true if the error means that the replica is damaged or missing.
bool IsUnusable(const absl::Status& status) {
  return HasReason(status, v1::REPLICA_DAMAGED) || HasReason(status, v1::UNKNOWN_CHUNK) ||
         HasReason(status, v1::CHECKSUM_MISMATCH);
}

}  // namespace

ChunkRecovery::ChunkRecovery(const Setup& setup, const RecoveryOptions& options)
    : options_(options),
      primary_(setup.primary),
      max_reopen_length_(setup.max_reopen_length),
      has_waiter_(setup.has_waiter),
      has_waited_(setup.has_waited),
      epoch_(setup.epoch),
      ended_(setup.ended) {
  for (const MemberInit& member : setup.members) {
    Replica replica;
    replica.server = member.server;
    replica.up = member.up;
    replica.responsive = member.responsive;
    replica.cut_from = member.cut_from;
    replicas_.Add(std::move(replica));
  }
}

size_t ChunkRecovery::NeededAnswers() const {
  return PLANTED(kTooFewAnswers) ? 1 : replicas_.Members() - kWriteQuorum + 1;
}

// Nothing was appended to a chunk that has stayed parked, so one replica with those bytes is
// enough. The other members are still awaited, because the chunk can be reopened only with all of
// them.
size_t ChunkRecovery::NeededToAgree() const {
  const bool is_known = std::any_of(replicas_.begin(), replicas_.end(), [this](const Replica& r) {
    return r.answer && IsAsParked(*r.answer);
  });
  return is_known && !replicas_.HasFenceInFlight() ? 1 : NeededAnswers();
}

bool ChunkRecovery::IsAsParked(const FenceAnswer& answer) const {
  return answer.durable_length == logged_.at_least && answer.crc32c == logged_.final_crc32c;
}

bool ChunkRecovery::OnlyArchiveHasData() const {
  return logged_.archived >= logged_.at_least &&
         std::all_of(replicas_.begin(), replicas_.end(), [this](const Replica& r) {
           return !r.member || (r.answer && r.answer->durable_length < logged_.archived);
         });
}

bool ChunkRecovery::lacks_data() const {
  return state_ == State::kFencing && !replicas_.HasFenceInFlight() &&
         replicas_.LacksData(logged_.final_crc32c ? 1 : NeededAnswers());
}

bool ChunkRecovery::has_become_cold() const {
  if (state_ != State::kFencing || !logged_.may_be_cold || logged_.archived == 0 ||
      logged_.archived < logged_.at_least)
    return false;
  const auto is_missing = [](const Replica& r) {
    return r.fence == Fence::kUnusable && r.is_missing;
  };
  if (!is_archive_final()) return std::ranges::all_of(replicas_, is_missing);
  // A forced seal takes the longest replica, whose excess bytes were never committed.
  return std::ranges::any_of(replicas_, is_missing) &&
         std::ranges::all_of(replicas_, [this](const Replica& r) {
           return r.answer ? r.answer->durable_length <= logged_.archived
                           : !r.up || r.fence == Fence::kUnusable;
         });
}

std::vector<ServerId> ChunkRecovery::ServersInDoubt() const {
  std::vector<ServerId> servers;
  for (const Replica& replica : replicas_)
    if (replica.answer && replica.answer->in_doubt) servers.push_back(replica.server);
  return servers;
}

// Returns whether the chunk may be reopened or parked, instead of sealed.
bool ChunkRecovery::CanReopen() const {
  return max_reopen_length_ > 0 && !forced_ && failed_opens_ < 2;
}

Duration ChunkRecovery::Retry(Replica& replica, Duration now) {
  return now + ExponentialBackoff(options_.retry, replica.failures++, options_.max_retry);
}

void ChunkRecovery::Start(Duration now) {
  begin_at_ = now;
  Step(now);
}

void ChunkRecovery::OnClientWaiting(Duration now) {
  if (has_waiter_) return;
  has_waiter_ = true;
  Step(now);
}

void ChunkRecovery::MustSeal(Duration now) {
  if (max_reopen_length_ == 0) return;
  max_reopen_length_ = 0;
  Step(now);
}

void ChunkRecovery::Force(Duration now) {
  forced_ = true;
  begin_at_ = now;
  fencing_since_ = now;  // give the members another moment to respond to the fence
  Step(now);
}

void ChunkRecovery::TryBegin(Duration now) {
  bool enough = replicas_.UpMembers() + replicas_.UpSealedElsewhere() >= NeededAnswers() || forced_;
  if (!enough) {
    enough_since_.reset();
    return;
  }
  if (!enough_since_) enough_since_ = now;
  // Wait briefly for the remaining members: if the chunk is fenced without them, it can only be
  // sealed.
  bool skip_wait =
      has_waiter_ || has_waited_ || !CanReopen() || replicas_.UpMembers() == replicas_.Members();
  if (now < begin_at_ || (!skip_wait && now < *enough_since_ + options_.idle_grace)) return;
  Begin();
}

void ChunkRecovery::Begin() {
  epoch_ = epoch_.Next();
  state_ = State::kBeginning;
  enough_since_.reset();
  target_requested_ = copies_fail_ = false;
  for (Replica& replica : replicas_) {
    replica.fence = Fence::kNone;
    replica.answer.reset();
    replica.holds = replica.copying = replica.opened = false;
    replica.copy_retry = {};
  }
  actions_.push_back(LogBegin{epoch_});
}

// Abandons the current epoch and starts again, with exponential backoff.
void ChunkRecovery::StartOver(Duration now) {
  state_ = State::kWaiting;
  enough_since_.reset();
  begin_at_ = now;
  if (restarts_ > 0)
    begin_at_ += ExponentialBackoff(kFirstBackoff, restarts_, options_.max_backoff);
  ++restarts_;
  Step(now);
}

void ChunkRecovery::OnBeginLogged(const absl::Status& status, const LoggedLength& logged,
                                  Duration now) {
  if (state_ != State::kBeginning) return;
  if (!status.ok()) return End(status, Abandoned{});
  logged_ = logged;
  if (const std::optional<Ended> ended = std::exchange(ended_, std::nullopt)) {
    agreed_ = ended->answer;
    for (Replica& replica : replicas_)
      replica.holds = std::ranges::find(ended->holders, replica.server) != ended->holders.end();
    state_ = State::kCopying;
    copying_since_ = now;
    return StepCopying(now);
  }
  state_ = State::kFencing;
  fencing_since_ = now;
  Step(now);
}

void ChunkRecovery::SendFences(Duration now) {
  for (Replica& replica : replicas_) {
    if (!(replica.member || replica.sealed_elsewhere) || !replica.up) continue;
    bool due = replica.fence == Fence::kNone ||
               (replica.fence == Fence::kFailed && replica.fence_retry <= now);
    if (!due) continue;
    replica.fence = Fence::kSent;
    actions_.push_back(SendFence{replica.server, epoch_});
  }
}

void ChunkRecovery::InvalidateAnswer(Replica& replica) {
  if (state_ != State::kFencing && state_ != State::kCopying) return;
  replica.answer.reset();
  replica.holds = false;
  if (replica.fence == Fence::kAnswered) replica.fence = Fence::kNone;
}

bool ChunkRecovery::OnFenceAnswer(ServerId server, Epoch epoch, absl::StatusOr<FenceAnswer> answer,
                                  Duration now) {
  Replica* replica = replicas_.Find(server);
  if (!replica || epoch != epoch_ || replica->fence == Fence::kAnswered) return false;
  if (!answer.ok() && replica->fence != Fence::kSent) return false;
  bool first_failure = replica->failures == 0;
  if (answer.ok()) {
    replica->failures = 0;
    replica->fence = Fence::kAnswered;
    // A sealed replica has its final length, whatever its disk has lost since.
    answer->in_doubt = !answer->sealed && !IsAsParked(*answer) && !PLANTED(kTrustLostWrites) &&
                       (answer->in_doubt || answer->durable_length < logged_.at_least);
    replica->answer = *std::move(answer);
    if (state_ == State::kCopying && replica->answer->durable_length > agreed_.durable_length)
      replica->was_late_and_longer = true;
    // No server is left to wait for. Logging the result seals the chunk with the archived bytes.
    if (OnlyArchiveHasData())
      for (Replica& member : replicas_)
        if (member.answer) member.answer->in_doubt = false;
    if (state_ == State::kCopying || state_ == State::kSealing) replicas_.MarkHolders(agreed_);
  } else if (IsUnusable(answer.status())) {
    replica->fence = Fence::kUnusable;
    replica->is_missing = HasReason(answer.status(), v1::UNKNOWN_CHUNK);
  } else {
    replica->fence = Fence::kFailed;
    replica->fence_retry = Retry(*replica, now);
  }
  Step(now);
  return first_failure;
}

std::vector<const ChunkRecovery::Replica*> ChunkRecovery::LongestAnswers() const {
  if (!forced_) return replicas_.LongestAnswers(NeededToAgree());
  return replicas_.LongestAnswers(1, /*with_doubtful=*/replicas_.Trusted() < NeededToAgree());
}

bool ChunkRecovery::Agree(Duration now) {
  const size_t answers = replicas_.Answered();
  if (replicas_.Trusted() < NeededToAgree()) {
    enough_since_.reset();
    return forced_ && AgreeByForce(now);
  }
  if (!enough_since_) enough_since_ = now;
  std::vector<const Replica*> source = LongestAnswers();
  if (source.empty()) return forced_ && AgreeByForce(now);

  const Replica* best = &RecoveryReplicas::BestSource(source, primary_);
  auto holders = std::count_if(source.begin(), source.end(), [&](const Replica* r) {
    return RecoveryReplicas::SameBytes(*r->answer, *best->answer);
  });
  const uint64_t length = best->answer->durable_length;
  bool quorum = holders >= kWriteQuorum || length == 0;
  bool keep =
      CanReopen() && length <= max_reopen_length_ && !best->answer->sealed && AllMayAnswer();
  bool more_may_come = std::any_of(replicas_.begin(), replicas_.end(), [&](const Replica& r) {
    return r.member && r.up && r.fence == Fence::kSent && (r.responsive || !has_waiter_);
  });
  // A replica with excess bytes cannot be the second holder of a shorter length. If the last epoch
  // found no other one, agreeing without that replica again would fail in the same way.
  if (!quorum && std::ranges::any_of(replicas_, [](const Replica& r) {
        return r.was_late_and_longer && r.up && r.fence == Fence::kSent;
      }))
    return false;
  // With the remaining answer, the bytes of an unreachable replica may not be needed.
  if (!quorum && more_may_come && replicas_.IsUnreachable(*best) &&
      now < *enough_since_ + options_.open_timeout)
    return false;
  if ((keep || (!quorum && more_may_come)) && answers < replicas_.Members() &&
      now < *enough_since_ + Grace())
    return false;

  const FenceAnswer before = std::exchange(agreed_, *best->answer);
  if (PLANTED(kMergeMemories)) MergeAllDedupTables(replicas_, before.memory, agreed_.memory);
  replicas_.MarkHolders(agreed_);
  return true;
}

// Agrees on the best available response, after a last short wait for fences in flight.
bool ChunkRecovery::AgreeByForce(Duration now) {
  if (replicas_.HasFenceInFlight() && now < fencing_since_ + options_.open_timeout) return false;
  std::vector<const Replica*> source = LongestAnswers();
  agreed_ = source.empty() ? FenceAnswer{} : *source.front()->answer;
  replicas_.MarkHolders(agreed_);
  return true;
}

bool ChunkRecovery::AllMayAnswer() const {
  return std::all_of(replicas_.begin(), replicas_.end(), [&](const Replica& r) {
    if (!r.member || r.fence == Fence::kAnswered) return true;
    if (!r.up || r.fence == Fence::kUnusable) return false;
    return !has_waiter_ || (r.responsive && r.fence == Fence::kSent);
  });
}

void ChunkRecovery::Step(Duration now) {
  if (state_ == State::kWaiting) TryBegin(now);
  if (state_ == State::kFencing || state_ == State::kCopying) SendFences(now);
  if (state_ == State::kFencing && Agree(now)) {
    state_ = State::kCopying;
    copying_since_ = now;
  }
  if (state_ == State::kCopying) StepCopying(now);
  if (state_ == State::kOpening && now >= opening_since_ + options_.open_timeout) {
    ++failed_opens_;
    StartOver(now);
  }
}

// --- from the agreed length to the end of the recovery -------------------------------

// A replica that was rebuilt from scratch does not count, because it may have no capacity to grow.
bool ChunkRecovery::AllHold() const {
  if (PLANTED(kReopenWithAnswered)) return replicas_.LiveHolders() >= kWriteQuorum;
  return std::all_of(replicas_.begin(), replicas_.end(), [](const Replica& r) {
    return !r.member || (r.up && r.holds && r.fence == Fence::kAnswered);
  });
}

bool ChunkRecovery::AllMayHold() const {
  return AllMayAnswer() && std::all_of(replicas_.begin(), replicas_.end(), [&](const Replica& r) {
           if (!r.member || r.holds || r.fence != Fence::kAnswered) return true;
           // Excess bytes are saved first, which only the repair of a sealed chunk does.
           if (r.answer->durable_length > agreed_.durable_length) return false;
           bool far_behind =
               r.answer->durable_length + options_.quick_copy_bytes < agreed_.durable_length;
           return !has_waiter_ || (r.failures == 0 && !far_behind);
         });
}

void ChunkRecovery::StepCopying(Duration now) {
  const bool enough = replicas_.LiveHolders() >= kWriteQuorum || agreed_.durable_length == 0;
  if (!enough && !forced_ && !PLANTED(kSealBeforeTwo)) return CopyToQuorum(now);
  // An empty chunk is not worth keeping unless a client waits for it.
  bool keep = CanReopen() && agreed_.durable_length <= max_reopen_length_ && !agreed_.sealed &&
              (has_waiter_ || agreed_.durable_length > 0);
  if (keep && AllHold()) return Settle();
  if (!keep || !AllMayHold() || now >= enough_since_.value_or(now) + Grace()) return ProposeSeal();
  for (Replica& replica : replicas_) {
    bool can_copy = replica.up && !replica.holds && !replica.copying && replica.copy_retry <= now;
    if (can_copy && replica.fence == Fence::kAnswered) Copy(replica);
  }
}

void ChunkRecovery::CopyToQuorum(Duration now) {
  const size_t live = replicas_.LiveHolders();
  bool hopeless = copies_fail_ && replicas_.CopiesInFlight() == 0 &&
                  now - copying_since_ >= options_.copy_timeout;
  // The agreed bytes are unavailable: their holders are down, or were damaged after they responded.
  // The length never changes within an epoch, so start again with a new one.
  if (live == 0 || hopeless) return StartOver(now);
  for (Replica& replica : replicas_) {
    bool can_copy = replica.up && !replica.holds && !replica.copying && replica.copy_retry <= now;
    const bool picked = !replica.member && !replica.sealed_elsewhere;
    if (can_copy && (picked || replica.fence == Fence::kAnswered)) Copy(replica);
  }
  if (live + replicas_.CopiesInFlight() >= kWriteQuorum || target_requested_ || now < target_retry_)
    return;
  PickTarget pick;
  pick.bytes = agreed_.durable_length;
  for (const Replica& replica : replicas_) pick.exclude.push_back(replica.server);
  target_requested_ = true;
  actions_.push_back(std::move(pick));
}

bool ChunkRecovery::lacks_copy_target() const {
  const auto up = std::count_if(replicas_.begin(), replicas_.end(),
                                [](const Replica& replica) { return replica.up; });
  return state_ == State::kCopying && static_cast<size_t>(up) < kWriteQuorum;
}

void ChunkRecovery::OnTarget(ServerId server, Duration now) {
  if (state_ != State::kCopying || !target_requested_) return;
  target_requested_ = false;
  if (server) {
    Replica replica;
    replica.server = server;
    replica.member = false;
    replica.up = true;
    replicas_.Add(std::move(replica));
    return Copy(*replicas_.Find(server));
  }
  // No other server is available, so rebuild the replica of a member where it is unusable.
  target_retry_ = now + options_.retry;
  for (Replica& replica : replicas_) {
    bool can_copy = replica.up && !replica.holds && !replica.copying && replica.copy_retry <= now;
    if (can_copy && replica.fence == Fence::kUnusable) return Copy(replica);
  }
}

void ChunkRecovery::Copy(Replica& replica) {
  replica.copying = true;
  SendConform conform{
      replica.server, epoch_, agreed_.durable_length, agreed_.crc32c, agreed_.mtime_ns,
      agreed_.memory, {}};
  for (const Replica& other : replicas_)
    if (other.holds && other.up) conform.sources.push_back(other.server);
  actions_.push_back(std::move(conform));
}

bool ChunkRecovery::OnConformAnswer(ServerId server, Epoch epoch, const absl::Status& status,
                                    Duration now) {
  Replica* replica = replicas_.Find(server);
  if (!replica || epoch != epoch_ || !replica->copying) return false;
  bool first_failure = replica->failures == 0;
  replica->copying = false;
  if (status.ok()) {
    replica->holds = true;
    replica->failures = 0;
  } else {
    replica->copy_retry = Retry(*replica, now);
    copies_fail_ = true;
  }
  Step(now);
  return first_failure;
}

void ChunkRecovery::Settle() {
  if (has_waiter_) {
    state_ = State::kReopening;
    actions_.push_back(LogReopen{epoch_, agreed_.durable_length, agreed_.mtime_ns});
  } else {
    state_ = State::kParking;
    actions_.push_back(LogPark{epoch_, agreed_.durable_length, agreed_.crc32c, agreed_.mtime_ns,
                               agreed_.memory, agreed_.delay_seconds});
  }
}

void ChunkRecovery::ProposeSeal() {
  state_ = State::kSealing;
  LogSeal seal{epoch_,
               agreed_.durable_length,
               agreed_.durable_length == 0 ? 0 : agreed_.crc32c,
               agreed_.mtime_ns,
               agreed_.memory,
               forced_,
               {},
               {}};
  seal.delay_seconds = agreed_.delay_seconds;
  for (const Replica& replica : replicas_)
    if (replica.member)
      (replica.fence == Fence::kAnswered ? seal.answered : seal.missing).push_back(replica.server);
  for (const Replica& replica : replicas_)
    if (replica.member && !replica.holds) seal.unconfirmed.push_back(replica.server);
  actions_.push_back(std::move(seal));
}

void ChunkRecovery::End(const absl::Status& status, Action end) {
  state_ = State::kEnded;
  actions_.push_back(status.ok() ? std::move(end) : Action(Abandoned{status}));
}

void ChunkRecovery::OnSealLogged(const absl::Status& status, Duration) {
  if (state_ != State::kSealing) return;
  Sealed sealed;
  for (const Replica& replica : replicas_)
    (replica.holds ? sealed.holders : sealed.strays).push_back(replica.server);
  End(status, std::move(sealed));
}

void ChunkRecovery::OnParkLogged(const absl::Status& status, Duration) {
  if (state_ != State::kParking) return;
  if (status.ok()) SendOpens(ServerId());
  End(status, Parked{});
}

void ChunkRecovery::OnReopenLogged(const absl::Status& status, ServerId primary, Duration now) {
  if (state_ != State::kReopening) return;
  if (!status.ok()) return End(status, Abandoned{});
  state_ = State::kOpening;
  opening_since_ = now;
  SendOpens(primary);
  // Start over if a member has gone down since it responded to the fence.
  if (!AllHold()) StartOver(now);
}

void ChunkRecovery::SendOpens(ServerId primary) {
  for (const Replica& replica : replicas_)
    if (replica.member && replica.holds)
      actions_.push_back(
          SendOpen{replica.server, epoch_, primary, agreed_.durable_length, agreed_.mtime_ns});
}

void ChunkRecovery::OnOpenAnswer(ServerId server, Epoch epoch, const absl::Status& status,
                                 Duration now) {
  Replica* replica = replicas_.Find(server);
  if (state_ != State::kOpening || !replica || epoch != epoch_) return;
  if (!status.ok()) {
    ++failed_opens_;
    return StartOver(now);
  }
  replica->opened = true;
  bool all = std::all_of(replicas_.begin(), replicas_.end(),
                         [](const Replica& r) { return !r.member || !r.holds || r.opened; });
  if (!all) return;
  // The file may have been sealed while the members opened the chunk.
  if (!CanReopen()) return StartOver(now);
  End(absl::OkStatus(), Reopened{});
}

// --- servers, time, operators -------------------------------------------------------

void ChunkRecovery::OnServerUp(ServerId server, bool restarted, Duration now) {
  Replica* replica = replicas_.Find(server);
  if (!replica) return;
  replica->up = replica->responsive = true;
  replica->failures = 0;
  if (replica->fence == Fence::kFailed || replica->fence == Fence::kUnusable)
    replica->fence = Fence::kNone;
  // The server may have lost a disk in the meantime. For a member that did not restart, its chunk
  // report reveals that.
  if (restarted || replica->sealed_elsewhere) InvalidateAnswer(*replica);
  begin_at_ = std::min(begin_at_, now + options_.retry);
  if (state_ == State::kOpening && restarted && replica->member) return StartOver(now);
  Step(now);
}

void ChunkRecovery::OnServerDown(ServerId server, Duration now) {
  Replica* replica = replicas_.Find(server);
  if (!replica) return;
  replica->up = false;
  if (replica->fence == Fence::kSent) {
    replica->fence = Fence::kFailed;
    replica->fence_retry = now;
  }
  if (state_ == State::kOpening && replica->member) return StartOver(now);
  Step(now);
}

void ChunkRecovery::OnLinksChanged(ServerId server, const std::vector<ServerId>& cut_from,
                                   Duration now) {
  Replica* replica = replicas_.Find(server);
  if (!replica) return;
  const bool was_unreachable = replicas_.IsUnreachable(*replica);
  replica->cut_from = cut_from;
  // The copies from the only holder would have to time out. A new epoch can do without its bytes.
  if (state_ == State::kCopying && replica->holds && replicas_.LiveHolders() == 1 &&
      agreed_.durable_length > 0 && !was_unreachable && replicas_.IsUnreachable(*replica))
    return StartOver(now);
  Step(now);
}

void ChunkRecovery::OnSealedElsewhere(ServerId server, Duration now) {
  if (replicas_.Find(server)) return;
  Replica replica;
  replica.server = server;
  replica.member = false;
  replica.sealed_elsewhere = replica.up = true;
  replicas_.Add(std::move(replica));
  Step(now);
}

void ChunkRecovery::OnReplicaLost(ServerId server, Duration now) {
  Replica* replica = replicas_.Find(server);
  if (!replica) return;
  InvalidateAnswer(*replica);
  Step(now);
}

void ChunkRecovery::OnTick(Duration now) { Step(now); }

std::vector<ChunkRecovery::Action> ChunkRecovery::TakeActions() {
  return std::exchange(actions_, {});
}

std::string ChunkRecovery::Describe() const {
  switch (state_) {
    case State::kWaiting:
      return StrCat("waiting for its servers: ", replicas_.UpMembers(), " of ", replicas_.Members(),
                    " are alive, ", NeededAnswers(), " are needed");
    case State::kBeginning:
    case State::kFencing:
      return StrCat("fencing: ", replicas_.DescribeAnswers(NeededAnswers()),
                    logged_.at_least > 0
                        ? StrCat(" (the chunk has at least ", logged_.at_least, " bytes)")
                        : "");
    case State::kCopying:
      return StrCat("copying ", agreed_.durable_length, " bytes: ", replicas_.LiveHolders(),
                    " live servers hold them, 2 are needed");
    case State::kSealing: return "sealing";
    case State::kReopening:
    case State::kOpening: return "reopening";
    case State::kParking: return "parking";
    case State::kEnded: return "ended";
  }
  return "";
}

}  // namespace appendfs
