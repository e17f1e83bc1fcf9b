#include "master/chunks/tails/tail_opener.h"

#include <algorithm>
#include <utility>

#include "common/log_chain.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/state/append_time.h"

namespace appendfs {
namespace {

constexpr Duration kPlaceRetry = std::chrono::milliseconds(20);

// The first epoch of every chunk. The namespace state machine assigns the same.
constexpr uint64_t kFirstEpoch = 1;

// Every chunk must fit the largest batch that a client can send.
constexpr uint64_t kMinCapacity = 1 << 20;

// An active writer requests the next chunk as soon as its last append is acknowledged.
constexpr Duration kPreallocatedTtl = std::chrono::seconds(5);

// Hosts that return together share a new chunk, and each gets time to use it.
constexpr Duration kWakeInterval = std::chrono::seconds(1);

}  // namespace

TailOpener::Run* TailOpener::Find(InodeId inode) {
  auto it = runs_.find(inode);
  return it == runs_.end() ? nullptr : it->second.get();
}

void TailOpener::EraseIfDone(InodeId inode) {
  Run* run = Find(inode);
  if (!run || !run->waiters.empty() || run->preallocated || run->hold || run->next_wake) return;
  // A chunk may be partly created, so let the run finish.
  if (run->state == State::kCreating || run->state == State::kAllocating) return;
  runs_.erase(inode);
}

void TailOpener::Open(const v1::OpenTailRequest& request, Duration deadline, Done done,
                      Duration now) {
  InodeId inode(request.inode());
  auto& run = runs_[inode];
  if (!run) {
    run = std::make_unique<Run>();
    run->inode = inode;
  }
  run->waiters.push_back({ClientId(request.client_id()),
                          ChunkHandle(request.failed_handle()),
                          Epoch(request.failed_epoch()),
                          request.failed_reason(),
                          deadline,
                          std::move(done),
                          {request.asks_accepted(), request.returned_bytes()},
                          request.is_dormant()});
  if (run->state == State::kIdle) Advance(*run, now);
  EraseIfDone(inode);
}

TailOpener::Demand TailOpener::DemandOf(InodeId inode) {
  Demand sum;
  const Run* run = Find(inode);
  if (run == nullptr) return sum;
  for (const Waiter& waiter : run->waiters) {
    sum.has_records |= waiter.demand.has_records;
    sum.returned_bytes += std::min(waiter.demand.returned_bytes, host_.chunk_bytes());
  }
  return sum;
}

uint64_t TailOpener::CapacityFor(uint64_t bytes_left) const {
  return std::min(host_.chunk_bytes(), std::max(bytes_left, kMinCapacity));
}

void TailOpener::Hold(InodeId inode, Duration deadline, Done done, Duration now) {
  auto& slot = runs_[inode];
  if (!slot) slot = std::make_unique<Run>(Run{.inode = inode});
  Run& run = *slot;
  if (run.hold)
    return host_.Answer(std::move(done), MakeError(v1::NOT_READY, "it is being rotated already"));
  run.hold = HeldTail{deadline, std::move(done)};
  // A chunk that is being created is completed first, and then dropped like any empty chunk.
  if (run.state == State::kPlacing) run.state = State::kIdle;
  if (run.state == State::kIdle) Advance(run, now);
}

void TailOpener::Release(InodeId inode, Duration now) {
  Run* run = Find(inode);
  if (!run || !run->hold) return;
  EndHold(*run);
  if (run->state == State::kIdle) Advance(*run, now);
  EraseIfDone(inode);
}

void TailOpener::AdvanceHold(Run& run) {
  run.state = State::kIdle;
  if (!run.hold->done) return;
  OpenChunk* chunk = host_.OpenChunkOf(run.inode);
  if (chunk && !PLANTED(kRotateBeforeSeal))
    return host_.Recover(*chunk, "its file is being rotated", /*full=*/true);
  DropPreallocated(run);
  host_.Answer(std::exchange(run.hold->done, nullptr), v1::Chunk());
}

void TailOpener::EndHold(Run& run) {
  if (run.hold->done)
    host_.Answer(std::move(run.hold->done),
                 MakeError(v1::TIMED_OUT,
                           "its last chunk was not sealed in time: see 'appendfs admin status'"));
  run.hold.reset();
}

void TailOpener::OnChunkSettled(InodeId inode, Duration now) {
  Run* run = Find(inode);
  // A reopened chunk may end at another offset, or with other contents, than the preallocated one
  // assumes.
  if (run && host_.OpenChunkOf(inode)) DropPreallocated(*run);
  if (run && run->state == State::kIdle) Advance(*run, now);
  EraseIfDone(inode);
}

void TailOpener::OnEnding(InodeId inode, const v1::InodeRecord& expected, PrimaryHint hint,
                          Duration now) {
  auto& run = runs_[inode];
  if (!run) {
    run = std::make_unique<Run>();
    run->inode = inode;
  }
  if (run->state == State::kIdle && !run->preallocated) {
    absl::StatusOr<ChunkPlacement> placement = host_.Place(hint);
    if (const ChunkHandle handle = placement.ok() ? host_.TakeHandle() : ChunkHandle()) {
      const uint64_t capacity = host_.chunk_bytes();
      run->preallocated = PreallocatedChunk{
          expected.attributes().sealed_bytes(), capacity,
          Create(inode, expected, capacity, handle, *std::move(placement)), now + kPreallocatedTtl};
    }
  }
  EraseIfDone(inode);
}

void TailOpener::DropPreallocated(Run& run) {
  if (!run.preallocated) return;
  host_.DiscardReplicas(*run.preallocated->creation);
  run.preallocated.reset();
}

bool TailOpener::HasLiveReplicas(const Run& run) const {
  return run.preallocated &&
         std::ranges::all_of(run.preallocated->creation->placement().members,
                             [this](ServerId member) { return host_.IsAlive(member); });
}

void TailOpener::Advance(Run& run, Duration now) {
  if (run.hold) return AdvanceHold(run);
  OpenChunk* chunk = host_.OpenChunkOf(run.inode);
  if (chunk) {
    run.state = State::kIdle;
    return AnswerOpen(run, *chunk);
  }
  if (run.waiters.empty()) return;
  run.state = State::kReading;
  std::vector<ClientId> writers(run.waiters.size());
  std::ranges::transform(run.waiters, writers.begin(), &Waiter::client);
  host_.ReadInode(run.inode, std::move(writers));
}

void TailOpener::AnswerOpen(Run& run, OpenChunk& chunk) {
  std::vector<Waiter> waiters = std::exchange(run.waiters, {});
  for (Waiter& waiter : waiters) {
    chunk.writer = waiter.client;
    bool open = chunk.record.state() == v1::OPEN && !host_.RecoveryOf(chunk);
    bool newer = chunk.handle() != waiter.failed_handle || chunk.epoch() > waiter.failed_epoch;
    if (open && newer) {
      if (host_.SessionIsLive(waiter.client)) {
        host_.Answer(std::move(waiter.done), chunk.record);
      } else {
        host_.Answer(std::move(waiter.done),
                     MakeError(v1::SESSION_EXPIRED,
                               StrCat("client ", waiter.client, ": its session has ended")));
      }
      continue;
    }
    const v1::Reason reason = waiter.failed_reason;
    run.waiters.push_back(std::move(waiter));
    bool full = !newer && (reason == v1::CHUNK_FULL || reason == v1::TOO_LARGE);
    if (!newer && run.waiters.back().is_dormant) {
      if (!run.next_wake) host_.Recover(chunk, "a silent host has returned", /*full=*/true);
      continue;
    }
    host_.Recover(chunk, StrCat("a client reports: ", ReasonName(reason)), full);
  }
}

void TailOpener::OnInode(InodeId inode, absl::StatusOr<std::optional<v1::InodeRecord>> record,
                         Duration now, uint64_t bytes_left, DormantMoves moves) {
  Run* run = Find(inode);
  if (!run || run->state != State::kReading) return;
  run->state = State::kIdle;  // after a failure, the next request reads the inode again
  if (!record.ok()) {
    Fail(*run, record.status());
  } else if (!record->has_value()) {
    Fail(*run, MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file")));
  } else if ((*record)->attributes().type() != v1::REGULAR) {
    Fail(*run, MakeError(v1::INVALID, StrCat("inode ", inode, ": not a regular file")));
  } else if (run->hold) {
    AdvanceHold(*run);
  } else if (OpenChunk* chunk = host_.OpenChunkOf(inode)) {
    AnswerOpen(*run, *chunk);
  } else {
    run->record = *std::move(*record);
    run->capacity = CapacityFor(bytes_left);
    run->moves = std::move(moves);
    if (!run->moves.empty()) DropPreallocated(*run);
    // A chunk that was prepared for a new file lacks the dedup table that a successor inherits, and
    // the disks may have filled up since.
    if (run->preallocated && run->record.chunk_count() == 0 &&
        ((IsSuccessor(run->record.attributes()) && !PLANTED(kPreparedSuccessor)) ||
         !host_.Place({}).ok()))
      DropPreallocated(*run);
    if (HasLiveReplicas(*run) &&
        run->preallocated->begins_at == run->record.attributes().sealed_bytes() &&
        run->preallocated->capacity == run->capacity) {
      run->creation = std::move(run->preallocated->creation);
      run->preallocated.reset();
      run->state = State::kCreating;
      EvaluateCreation(*run, now);
    } else {
      DropPreallocated(*run);
      run->state = State::kPlacing;
      Place(*run, now);
    }
  }
  EraseIfDone(inode);
}

void TailOpener::OnInodeChanged(InodeId inode) {
  Run* run = Find(inode);
  // The next tick rereads the inode.
  if (run && run->state == State::kReading) run->state = State::kIdle;
  EraseIfDone(inode);
}

void TailOpener::Refuse(InodeId inode, const absl::Status& why) {
  if (Run* run = Find(inode)) Fail(*run, why);
  EraseIfDone(inode);
}

void TailOpener::OnHandles(Duration now) {
  std::vector<InodeId> placing;
  for (auto& [inode, run] : runs_)
    if (run->state == State::kPlacing) placing.push_back(inode);
  for (InodeId inode : placing) {
    if (Run* run = Find(inode)) Place(*run, now);
    EraseIfDone(inode);
  }
}

void TailOpener::Place(Run& run, Duration now) {
  if (run.hold) return AdvanceHold(run);
  if (run.waiters.empty()) return;
  run.retry = now + kPlaceRetry;
  absl::StatusOr<ChunkPlacement> placement = host_.Place({.writer = run.waiters.front().client});
  if (!placement.ok()) {
    run.last_error = placement.status();
    if (HasReason(run.last_error, v1::NO_SPACE)) Fail(run, run.last_error);
    return;
  }
  ChunkHandle handle = host_.TakeHandle();
  if (!handle) return;
  run.state = State::kCreating;
  run.creation = Create(run.inode, run.record, run.capacity, handle, *std::move(placement));
}

std::unique_ptr<ChunkCreation> TailOpener::Create(InodeId inode, const v1::InodeRecord& file,
                                                  uint64_t capacity, ChunkHandle handle,
                                                  ChunkPlacement placement) {
  v1::CreateChunksRequest::Item item;
  item.set_handle(handle.value());
  item.set_inode(inode.value());
  item.set_epoch(kFirstEpoch);
  item.set_base_offset(file.attributes().sealed_bytes());
  item.set_capacity(capacity);
  item.set_primary_id(placement.primary.value());
  *item.mutable_memory() = file.memory();
  item.set_mtime_ns(NextChunkTimeNs(file, host_.WallNanos()));
  auto creation = std::make_unique<ChunkCreation>(handle, std::move(placement));
  host_.CreateReplicas(creation->placement(), std::move(item));
  return creation;
}

void TailOpener::OnCreateAnswer(InodeId inode, ChunkHandle handle, ServerId server,
                                const absl::Status& status, Duration now) {
  Run* run = Find(inode);
  if (run && run->preallocated && run->preallocated->creation->handle() == handle)
    return run->preallocated->creation->OnAnswer(server, status, now);
  if (!run || run->state != State::kCreating || run->creation->handle() != handle) return;
  run->creation->OnAnswer(server, status, now);
  EvaluateCreation(*run, now);
  EraseIfDone(inode);
}

v1::AllocateChunkOp TailOpener::BeginAllocation(Run& run) {
  run.state = State::kAllocating;
  v1::AllocateChunkOp op;
  op.set_inode(run.inode.value());
  op.set_after_handle(run.record.tail_handle());
  for (ServerId member : run.creation->placement().members) op.add_members(member.value());
  op.set_primary_id(run.creation->placement().primary.value());
  op.set_capacity(run.capacity);
  op.set_handle(run.creation->handle().value());
  for (const uint64_t client : run.moves.dormant) op.add_dormant(client);
  for (const uint64_t client : run.moves.woken) op.add_woken(client);
  return op;
}

std::optional<v1::AllocateChunkOp> TailOpener::TakeFirstChunk(InodeId inode, Duration now) {
  Run* run = Find(inode);
  if (!run || run->state != State::kIdle || !HasLiveReplicas(*run) ||
      run->preallocated->begins_at != 0 ||
      run->preallocated->creation->Evaluate(now) != ChunkCreation::State::kCreated)
    return std::nullopt;
  if (!host_.Place({}).ok()) return std::nullopt;  // the disks may have filled up since
  run->creation = std::move(run->preallocated->creation);
  run->capacity = run->preallocated->capacity;
  run->preallocated.reset();
  return BeginAllocation(*run);
}

void TailOpener::ReturnFirstChunk(InodeId inode, Duration now) {
  Run& run = *Find(inode);
  run.state = State::kIdle;
  run.preallocated =
      PreallocatedChunk{0, run.capacity, std::move(run.creation), now + kPreallocatedTtl};
  Advance(run, now);
}

void TailOpener::EvaluateCreation(Run& run, Duration now) {
  switch (run.creation->Evaluate(now)) {
    case ChunkCreation::State::kWaiting: return;
    case ChunkCreation::State::kCreated: return host_.Allocate(*run.creation, BeginAllocation(run));
    case ChunkCreation::State::kFailed: break;
  }
  std::unique_ptr<ChunkCreation> failed = std::move(run.creation);
  host_.DiscardReplicas(*failed);
  run.state = State::kPlacing;
  size_t good = failed->placement().members.size() - failed->Failed().size();
  if (good < kWriteQuorum) {
    if (HasReason(failed->failure(), v1::NO_SPACE)) return Fail(run, failed->failure());
    run.last_error = MakeError(v1::QUORUM_LOST,
                               StrCat("new chunk: created on ", Counted(good, "chunkserver"),
                                      ", 2 are needed; ", FromAbsl(failed->failure().message())));
    run.retry = now + kPlaceRetry;
    return;
  }
  Place(run, now);
}

void TailOpener::OnAllocated(InodeId inode, ChunkHandle handle, const absl::Status& status,
                             Duration now) {
  Run* run = Find(inode);
  if (!run || run->state != State::kAllocating || run->creation->handle() != handle) return;
  std::unique_ptr<ChunkCreation> creation = std::move(run->creation);
  run->state = State::kIdle;
  if (status.ok()) {
    if (!run->moves.woken.empty()) run->next_wake = now + kWakeInterval;
    Advance(*run, now);
  } else {
    host_.DiscardReplicas(*creation);
    if (HasReason(status, v1::NO_ENTRY)) Fail(*run, status);
    // The file has changed since its inode was read. The next tick starts over.
    run->last_error = status;
  }
  EraseIfDone(inode);
}

void TailOpener::OnTick(Duration now) {
  std::vector<InodeId> inodes;
  for (auto& [inode, run] : runs_) inodes.push_back(inode);
  for (InodeId inode : inodes) {
    Run* run = Find(inode);
    Expire(*run, now);
    if (run->next_wake && now >= *run->next_wake) run->next_wake.reset();
    if (run->hold && now >= run->hold->deadline) EndHold(*run);
    if (run->preallocated && now >= run->preallocated->until) DropPreallocated(*run);
    if (run->state == State::kCreating)
      EvaluateCreation(*run, now);
    else if (run->state == State::kPlacing && run->retry <= now)
      Place(*run, now);
    else if (run->state == State::kIdle)
      Advance(*run, now);
    EraseIfDone(inode);
  }
}

void TailOpener::Expire(Run& run, Duration now) {
  std::vector<Waiter> waiters = std::exchange(run.waiters, {});
  for (Waiter& waiter : waiters) {
    if (now < waiter.deadline) {
      run.waiters.push_back(std::move(waiter));
      continue;
    }
    absl::Status why = run.last_error;
    OpenChunk* chunk = host_.OpenChunkOf(run.inode);
    const ChunkRecovery* recovery = chunk ? host_.RecoveryOf(*chunk) : nullptr;
    if (recovery)
      why = MakeError(v1::QUORUM_LOST, StrCat("chunk ", chunk->handle(), " of inode ", run.inode,
                                              " is being recovered: ", recovery->Describe()));
    if (why.ok())
      why = MakeError(v1::TIMED_OUT, StrCat("inode ", run.inode, ": no chunk to append to yet"));
    host_.Answer(std::move(waiter.done), why);
  }
}

void TailOpener::Fail(Run& run, const absl::Status& status) {
  for (Waiter& waiter : std::exchange(run.waiters, {}))
    host_.Answer(std::move(waiter.done), status);
}

}  // namespace appendfs
