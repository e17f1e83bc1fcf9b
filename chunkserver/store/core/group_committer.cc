#include "chunkserver/store/core/group_committer.h"

#include <algorithm>
#include <utility>

#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr uint64_t kSmallAppend = 16 << 10;  // smaller appends are latency-sensitive
// While small appends are arriving, a group takes at most this many bytes of larger ones. With this
// limit and fair queuing between chunks (common/util/fair_queue.h), the p99 latency of 200-byte
// lines with fsync is 58-120 ms while four files are written in 1 MiB writes. Without them it is
// 205-284 ms (alternating runs on a busy machine; fsync in a local directory under the same load
// takes 44-108 ms). The bulk writers lose a fifth of their throughput.
constexpr uint64_t kMaxGroupBytesWithSmallAppends = 1 << 20;
// The limit kMaxGroupBytesWithSmallAppends is lifted after this many groups without a small append.
constexpr int kGroupsToNextSmall = 8;
// The last bytes of a full journal are reserved for deletions, because they free space.
constexpr uint64_t kMaxDeletionReserve = 64 << 10;

JournalRecord ToRecord(StoreChange change) {
  struct Visitor {
    JournalRecord operator()(CreateReplica&& c) { return std::move(c); }
    JournalRecord operator()(AppendBatch&& c) { return AppendRecord{std::move(c), 0}; }
    JournalRecord operator()(FenceReplica&& c) { return c; }
    JournalRecord operator()(ConformReplica&& c) { return ConformRecord{std::move(c), 0}; }
    JournalRecord operator()(DeleteReplica&& c) { return c; }
  };
  return std::visit(Visitor(), std::move(change));
}

}  // namespace

bool GroupCommitter::Submit(StoreChange change, uint64_t token) {
  JournalRecord record = ToRecord(std::move(change));
  absl::MutexLock lock(&store_.mutex);
  store_.Enqueue(std::move(record), token, /*internal=*/false);
  return !std::exchange(wake_requested_, true);
}

void GroupCommitter::Discard(ChunkHandle handle) {
  absl::MutexLock lock(&store_.mutex);
  store_.Enqueue(DeleteReplica{handle}, 0, /*internal=*/true);
}

std::unique_ptr<PendingGroup> GroupCommitter::PrepareGroup() {
  GroupBudget budget = {.free_bytes = store_.journal->AvailableBytes(),
                        .max_bytes = store_.journal->segment_bytes()};
  if (store_.journal->full())
    budget.for_deletions = std::min(kMaxDeletionReserve, budget.max_bytes / 8);
  absl::MutexLock lock(&store_.mutex);
  wake_requested_ = false;
  if (store_.queue.empty() || store_.group_pending) return nullptr;
  store_.in_flight.clear();
  ++groups_since_small_;
  auto group = std::make_unique<PendingGroup>();
  absl::flat_hash_set<ChunkHandle> later;  // handles with a change deferred to a later group
  for (auto at = store_.queue.begin(); at != store_.queue.end();) {
    StoreState::Queued& next = store_.queue.At(at);
    const ChunkHandle handle = HandleOf(next.record);
    const SpaceNeeded need =
        later.contains(handle) ? SpaceNeeded{.other_group = true} : SpaceNeededFor(next.record);
    const Decision decision = Schedule(next, need, budget);
    if (decision == Decision::kNextGroup) break;
    if (decision == Decision::kLater) {
      later.insert(handle);
      ++at;
      continue;
    }
    PendingGroup::Change& change = group->changes.emplace_back();
    change.token = next.token;
    change.internal = next.internal;
    if (need.in_place) {
      InPlaceRecord& record = change.record.emplace<InPlaceRecord>();
      record.batch = std::move(std::get<AppendRecord>(next.record).batch);
      record.length = static_cast<uint32_t>(need.payload);
    } else {
      change.record = std::move(next.record);
    }
    at = store_.queue.Erase(at);
    change.status = ValidateChange(change, need, decision, budget);
    change.journaled &= change.status.ok();
    if (!change.journaled) continue;
    budget.bytes += need.bytes;
    budget.payload += need.payload;
    if (need.payload > 0 && need.payload < kSmallAppend) groups_since_small_ = 0;
  }
  if (group->changes.empty()) return nullptr;
  store_.group_pending = true;
  return group;
}

GroupCommitter::SpaceNeeded GroupCommitter::SpaceNeededFor(const JournalRecord& record) const {
  const auto* const append = std::get_if<AppendRecord>(&record);
  const auto before = store_.in_flight.find(HandleOf(record));
  const bool is_alone = before != store_.in_flight.end() && !(append && before->second.appends);
  if (is_alone || !append) return {.bytes = GroupBytes(record), .other_group = is_alone};
  const AppendBatch& batch = append->batch;
  const uint64_t payload = batch.payload.size();
  if (in_place_.IsEligible(batch))
    return {.bytes = InPlaceRecordBytes(batch, payload), .payload = payload, .in_place = true};
  return {.bytes = GroupBytes(record),
          .payload = payload,
          .other_group = in_place_.IsEligibleInNextGroup(batch)};
}

GroupCommitter::Decision GroupCommitter::Schedule(const StoreState::Queued& next,
                                                  const SpaceNeeded& need,
                                                  const GroupBudget& budget) {
  if (need.other_group) return Decision::kLater;
  if (!store_.failed.ok() || !budget.CanEverFit(need))
    return Decision::kNow;  // ValidateChange will reject the change
  const bool deletes = std::holds_alternative<DeleteReplica>(next.record);
  const uint64_t bytes = AlignGroup(budget.bytes + need.bytes);
  if (bytes + (deletes ? 0 : budget.for_deletions) > budget.free_bytes) {
    if (budget.bytes > GroupHeader::kBytes) return Decision::kNextGroup;
    store_.journal->Request(bytes);
    // If the disk is full too, waiting for a segment would block all the changes behind this one.
    if (!store_.out_of_space || !store_.journal->full()) return Decision::kNextGroup;
    return next.internal ? Decision::kLater : Decision::kNoSpace;
  }
  const bool shares = groups_since_small_ < kGroupsToNextSmall && need.payload >= kSmallAppend;
  const uint64_t max_payload =
      shares ? std::min(kMaxGroupBytesWithSmallAppends, store_.options.max_group_bytes)
             : store_.options.max_group_bytes;
  if (budget.payload > 0 && budget.payload + need.payload > max_payload)
    return Decision::kNextGroup;
  const bool stays_unapplied = std::holds_alternative<AppendRecord>(next.record) && !need.in_place;
  if (stays_unapplied && !store_.out_of_space &&
      store_.unapplied_bytes + budget.payload > store_.options.max_unapplied_bytes)
    return Decision::kNextGroup;
  return Decision::kNow;
}

absl::Status GroupCommitter::ValidateChange(PendingGroup::Change& change, const SpaceNeeded& need,
                                            Decision decision, const GroupBudget& budget) {
  if (!store_.failed.ok()) return store_.failed;
  if (!budget.CanEverFit(need))
    return MakeError(v1::TOO_LARGE, StrCat("chunk=", change.handle(), ": ", need.bytes,
                                           " bytes do not fit into a journal segment"));
  if (decision == Decision::kNoSpace)
    return MakeError(v1::NO_SPACE,
                     StrCat(store_.directory, " and its journal are full; free or add space"));
  return validator_.Check(change);
}

// Computes the checksums for a change. This reads data, so it runs without the lock.
absl::Status GroupCommitter::ChecksumChange(PendingGroup::Change& change) {
  if (const AppendBatch* batch = BatchOf(change.record)) {
    PartChecksums parts = ChecksumParts(batch->offset, batch->payload.view(), batch->crc32c);
    if (parts.size() > 1 &&
        CombineParts(batch->offset, batch->payload.size(), parts) != batch->crc32c)
      return MakeError(v1::CHECKSUM_MISMATCH,
                       StrCat("chunk=", batch->handle, ": the batch at ", batch->offset,
                              " does not match its checksum"));
    if (auto* in_place = std::get_if<InPlaceRecord>(&change.record))
      in_place->parts = std::move(parts);
    else
      change.parts = std::move(parts);
    return absl::OkStatus();
  }
  if (change.cut_block == 0) return absl::OkStatus();
  auto& conform = std::get<ConformRecord>(change.record);
  APPENDFS_ASSIGN_OR_RETURN(
      ReadResult read,
      reader_.Read(conform.change.handle, conform.change.length - change.cut_block,
                   static_cast<uint32_t>(change.cut_block), /*committed_only=*/false));
  conform.last_block_crc32c = read.crc32c;
  return absl::OkStatus();
}

absl::Status GroupCommitter::CommitGroup(PendingGroup& group) {
  if (absl::Status status = store_.journal->FlushRewrite(); !status.ok()) {
    for (PendingGroup::Change& change : group.changes) {
      if (change.status.ok()) change.status = status;
      change.journaled = false;
    }
    return store_.FailUnlessFull(status);
  }
  for (PendingGroup::Change& change : group.changes)
    if (change.journaled) change.status = ChecksumChange(change);
  APPENDFS_RETURN_IF_ERROR(in_place_.Write(group));
  GroupWriter writer;
  absl::flat_hash_set<ChunkHandle> broken;
  bool any = false;
  for (PendingGroup::Change& change : group.changes) {
    if (!change.journaled) continue;
    if (broken.contains(change.handle()))
      change.status = MakeError(
          v1::INVALID,
          StrCat("chunk=", change.handle(), ": an earlier change to this replica was refused"));
    if (!change.status.ok()) {
      change.journaled = false;
      broken.insert(change.handle());
      continue;
    }
    any = true;
    writer.CountRecord();
    EncodeRecord(change.record, writer.records());
    if (const auto* append = std::get_if<AppendRecord>(&change.record))
      writer.AddPayload(append->batch.payload);
  }
  if (!any) return absl::OkStatus();
  absl::Status status = store_.journal->Write(writer);
  if (PLANTED(kIgnoreFailedSync)) return absl::OkStatus();
  return store_.FailUnlessFull(status);
}

std::vector<StoreCompletion> GroupCommitter::CompleteGroup(std::unique_ptr<PendingGroup> group,
                                                           const absl::Status& committed) {
  std::vector<StoreCompletion> completions;
  completions.reserve(group->changes.size());
  const uint64_t sequence = store_.journal->written();
  store_.uses.fetch_add(1, std::memory_order_relaxed);
  absl::MutexLock lock(&store_.mutex);
  store_.out_of_space = store_.out_of_space || HasReason(committed, v1::NO_SPACE);
  for (PendingGroup::Change& change : group->changes) {
    if (change.journaled && !committed.ok()) {
      change.status = committed;
      store_.refused.insert(change.handle());
      if (std::holds_alternative<InPlaceRecord>(change.record))
        store_.pinned_in_place.insert(change.handle());
    } else if (change.journaled) {
      CompleteChange(change, sequence);
    }
    // The replica was deleted, or its creation has failed.
    if (!change.replica && !store_.replicas.contains(change.handle()))
      store_.inodes.Forget(change.handle());
    if (change.internal) continue;
    StoreCompletion& completion = completions.emplace_back();
    completion.token = change.token;
    completion.handle = change.handle();
    completion.status = std::move(change.status);
    if (change.replica) completion.durable_length = change.replica->length();
  }
  if (committed.ok()) {
    if (sequence > store_.completed) {
      store_.refused.clear();
      store_.pinned_in_place.clear();
    }
    store_.completed = sequence;
  }
  store_.in_flight.clear();
  store_.group_pending = false;
  return completions;
}

void GroupCommitter::CompleteChange(PendingGroup::Change& change, uint64_t sequence) {
  const ChunkHandle handle = change.handle();
  store_.dirty.insert(handle);
  if (const auto* create = std::get_if<CreateReplica>(&change.record)) {
    change.replica = std::make_shared<StoredReplica>();
    change.replica->Apply(*create, sequence);
    store_.replicas[handle] = change.replica;
    store_.highest_handle = std::max(store_.highest_handle, handle.value());
    return;
  }
  if (std::holds_alternative<DeleteReplica>(change.record)) {
    if (change.replica) {
      store_.unapplied_bytes -= change.replica->unapplied();
      store_.CountCompressed(*change.replica, -1);
      // Unused chunks are deleted all the time, and must not cost a checkpoint.
      if (change.replica->length() > 0 || change.replica->cuts() > 0 || change.replica->damaged())
        store_.journal->OnDeleted(change.replica->sequence());
    }
    store_.replicas.erase(handle);
    store_.deleted.Add(handle);
    store_.removals.push_back(handle);
    change.replica = nullptr;
    return;
  }
  StoredReplica& replica = *change.replica;
  if (const auto* damage = std::get_if<DamageRecord>(&change.record)) {
    replica.Apply(*damage, sequence);
    return;
  }
  if (replica.damaged()) {  // the replica was found damaged during the commit
    change.status = DamagedReplica(replica);
    return;
  }
  const uint64_t before = replica.unapplied();
  if (const auto* append = std::get_if<AppendRecord>(&change.record)) {
    replica.Apply(append->batch, change.parts, sequence);
    store_.to_apply.insert(handle);
  } else if (const auto* in_place = std::get_if<InPlaceRecord>(&change.record)) {
    replica.Apply(*in_place, sequence);
    store_.inodes.OnChunkFile(handle);
  } else if (const auto* fence = std::get_if<FenceReplica>(&change.record)) {
    replica.Apply(*fence, sequence);
  } else if (const auto* conform = std::get_if<ConformRecord>(&change.record)) {
    replica.Apply(*conform, sequence);
    if (conform->change.seal) store_.AddNewlySealed(handle);
    store_.to_apply.insert(handle);
  }
  store_.unapplied_bytes += replica.unapplied() - before;
}

bool GroupCommitter::HasQueued() const {
  absl::MutexLock lock(&store_.mutex);
  return !store_.queue.empty();
}

std::vector<StoreCompletion> GroupCommitter::RefuseQueued(const absl::Status& why) {
  std::vector<StoreCompletion> completions;
  absl::MutexLock lock(&store_.mutex);
  for (auto& [start, queued] : store_.queue) {
    if (queued.internal) continue;
    StoreCompletion& completion = completions.emplace_back();
    completion.token = queued.token;
    completion.handle = HandleOf(queued.record);
    completion.status = why;
  }
  store_.queue.Clear();
  return completions;
}

absl::Status GroupCommitter::MarkIdle() {
  APPENDFS_RETURN_IF_ERROR(store_.failure());
  APPENDFS_RETURN_IF_ERROR(store_.FailUnlessFull(store_.journal->WriteMark()));
  // The journal had no space for the mark.
  if (store_.journal->WantsMark()) return absl::OkStatus();
  absl::MutexLock lock(&store_.mutex);
  store_.refused.clear();
  store_.pinned_in_place.clear();
  return absl::OkStatus();
}

}  // namespace appendfs
