#include "master/chunks/tails/tail_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/log_chain.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/placement.h"
#include "master/chunks/recovery/recovery_steps.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// How long the primary of a full chunk has to commit everything that it accepted.
constexpr Duration kFinalCommitTimeout = std::chrono::milliseconds(500);

// The longest time for which a rotation keeps a file's writers waiting.
constexpr Duration kMaxHold = std::chrono::seconds(1);

// Running servers register within this time after the master's start. Waiting for them avoids
// chunks with two replicas that would soon need a third.
constexpr Duration kRegistrationWindow = std::chrono::milliseconds(300);

// Records that rely on a reservation can wait as long as their client's timeout allows.
constexpr Duration kReservationLifetime = std::chrono::minutes(10);
// After this time, a stream has filled its chunk, or has renewed its reservation.
constexpr Duration kReservationCountsFor = std::chrono::seconds(30);
// Free space that must remain besides all reservations. Other writers keep using it, and the master
// learns of that late: from a server's next heartbeat, or when a chunk is charged to a quota.
constexpr uint64_t kSpaceMargin = 1ull << 30;

// A quiet log can keep its chunk for months, and each reopening carries the whole dedup table.
constexpr int kMaxSilentSpoolsInParkedChunk = 32;

// A new chunk gets this fraction of what its quotas have available. The rest is for other logs.
constexpr uint64_t kQuotaShareDivisor = 4;
// Bounds the time for which a tick holds the mutex, and for which a review delays other reads.
constexpr size_t kMaxGrantsPerTick = 256;

// Returns true while some inodes still point to their former quotas.
bool IsCountingQuotas(const KeyValueReader& tables) {
  bool has_walk = false;
  const absl::Status scanned =
      tables.Scan(Table::kQuotaWalks, "", "", [&has_walk](std::string_view, std::string_view) {
        has_walk = true;
        return false;
      });
  return scanned.ok() && has_walk;
}

}  // namespace

void TailDriver::Open(const v1::OpenTailRequest& request, Duration deadline,
                      ChunkManager::TailDone done) {
  const Duration now = cluster_.Now();
  if (!SessionIsLive(ClientId(request.client_id())))
    return Answer(std::move(done),
                  MakeError(v1::SESSION_EXPIRED,
                            StrCat("client ", request.client_id(), ": its session has ended")));
  if (const InodeId inode(request.inode()); sealed_.contains(inode))
    return Answer(std::move(done), SealedFileError(inode));
  if (request.reserves_next()) return ReserveNext(InodeId(request.inode()), std::move(done));
  if (const OpenChunk* tail = OpenChunkOf(InodeId(request.inode())))
    recovery_driver_.OnRequested(tail->handle());
  const OpenChunk* failed = cluster_.chunks.FindOpen(ChunkHandle(request.failed_handle()));
  const bool still_open = failed && !RecoveryOf(*failed) && failed->record.state() == v1::OPEN &&
                          failed->epoch() == Epoch(request.failed_epoch());
  // A guest only needs a new grant for the same chunk.
  if (still_open && request.failed_reason() == v1::GRANT_OUTDATED)
    return Answer(std::move(done), failed->record);
  // The client timed out, but the primary's heartbeats arrive. It is only slow, and a recovery
  // would not help.
  if (still_open && request.failed_reason() == v1::TIMED_OUT &&
      cluster_.servers.HasRecentHeartbeat(failed->primary(), now))
    return Answer(std::move(done), failed->record);
  // Sealing a chunk that works would stop its writers if there can be no next one.
  if (still_open && request.is_dormant())
    if (const auto placement = Place({}); !placement.ok())
      return Answer(std::move(done), placement.status());
  // A server that the client cannot reach is a poor choice for its next chunk.
  if (failed && failed->primary() &&
      (request.failed_reason() == v1::UNREACHABLE || request.failed_reason() == v1::TIMED_OUT))
    cluster_.servers.Suspect(failed->primary(), now, false);
  opener_.Open(request, deadline, std::move(done), now);
}

void TailDriver::Hold(InodeId inode, ChunkManager::TailDone done) {
  if (const OpenChunk* chunk = OpenChunkOf(inode)) {
    // Sealing a chunk that works would stop its writers if there can be no next one.
    if (const auto placement = Place({chunk->writer, chunk->primary()}); !placement.ok())
      return Answer(std::move(done), placement.status());
    if (const ChunkRecovery* recovery = RecoveryOf(*chunk); recovery && recovery->stuck())
      return Answer(std::move(done),
                    MakeError(v1::QUORUM_LOST,
                              StrCat("its last chunk is being recovered: ", recovery->Describe())));
  }
  opener_.Hold(inode, cluster_.Now() + kMaxHold, std::move(done), cluster_.Now());
}

bool TailDriver::Fence(InodeId inode, TailEpoch& ending) {
  OpenChunk* chunk = OpenChunkOf(inode);
  if (chunk == nullptr) return true;  // a chunk at rest has no primary
  if (!ending.handle) ending = {chunk->handle(), chunk->epoch()};
  if (chunk->handle() != ending.handle) return true;
  if (chunk->record.state() == v1::OPEN && !RecoveryOf(*chunk) && chunk->epoch() > ending.epoch)
    return true;
  recovery_driver_.OnRequested(chunk->handle());
  recovery_driver_.RecoverForClient(*chunk, "a lock on its file passes on", /*full=*/false);
  return false;
}

void TailDriver::EndFile(const v1::Chunk& tail) {
  OpenChunk* chunk = cluster_.chunks.FindOpen(ChunkHandle(tail.handle()));
  if (!chunk) return;
  Refuse(chunk->inode());
  if (!RecoveryOf(*chunk)) cluster_.UpdateOpen(*chunk, tail);
  recovery_driver_.Recover(*chunk, "its file is sealed", ChunkUse::kFinished);
}

void TailDriver::Refuse(InodeId sealed) {
  sealed_.insert(sealed);
  opener_.Refuse(sealed, SealedFileError(sealed));
}

void TailDriver::OnSettled(const RecoveryResult& chunk) {
  ending_.erase(chunk.handle());
  if (!OpenChunkOf(chunk.inode())) grants_.Release(chunk.inode());
  if (chunk.outcome == RecoveryResult::Outcome::kDisputed) {
    if (HasReason(chunk.why, v1::NOT_PERMITTED)) Refuse(chunk.inode());
    return;
  }
  sealed_.erase(chunk.inode());
  opener_.OnChunkSettled(chunk.inode(), cluster_.Now());
}

void TailDriver::Answer(TailOpener::Done done, absl::StatusOr<v1::Chunk> answer) {
  if (answer.ok())
    for (v1::ServerAddress& replica : *answer->mutable_replicas())
      replica = cluster_.servers.AddressOf(ServerId(replica.server_id()));
  cluster_.Answer(std::move(done), std::move(answer));
}

bool TailDriver::IsAlive(ServerId server) const {
  const ServerState* const state = cluster_.servers.Find(server);
  return state != nullptr && state->alive;
}

bool TailDriver::SessionIsLive(ClientId client) const {
  return PLANTED(kForgetTooEarly) || cluster_.sessions().IsLive(client);
}

// --- the file's current chunk --------------------------------------------------------------

OpenChunk* TailDriver::OpenChunkOf(InodeId inode) { return cluster_.chunks.OpenOf(inode); }

const ChunkRecovery* TailDriver::RecoveryOf(const OpenChunk& chunk) {
  return recovery_driver_.Find(chunk.handle());
}

void TailDriver::Recover(OpenChunk& chunk, std::string_view why, bool full) {
  // The primary is about to report the chunk's final state. A fence would only interfere with that.
  const auto ending = ending_.find(chunk.handle());
  if (full && ending != ending_.end() && cluster_.Now() < ending->second && !RecoveryOf(chunk))
    return;
  recovery_driver_.RecoverForClient(chunk, why, full);
}

// The primary reports twice: first that the chunk is full, so that the next one can be created in
// the meantime, and then that everything is committed, so that no fence is needed.
void TailDriver::OnFull(OpenChunk& chunk, const v1::ServerEvent& event) {
  if (RecoveryOf(chunk) || !event.has_end())
    return recovery_driver_.Recover(chunk, "it is full", ChunkUse::kFinished);
  const v1::ChunkEnd& end = event.end();
  if (ending_.try_emplace(chunk.handle(), cluster_.Now() + kFinalCommitTimeout).second) {
    v1::InodeRecord expected;
    expected.mutable_attributes()->set_sealed_bytes(chunk.record.base_offset() + end.length());
    expected.mutable_attributes()->set_mtime_ns(end.mtime_ns());
    *expected.mutable_memory() = LiveDedupTable(cluster_.sessions(), end.memory());
    opener_.OnEnding(chunk.inode(), expected, {chunk.writer, chunk.primary()}, cluster_.Now());
  }
  if (end.holders().empty()) return;
  ChunkRecovery::Ended ended{
      {end.length(), end.crc32c(), end.mtime_ns(), /*sealed=*/false, end.memory()}, {}};
  ended.answer.delay_seconds = end.delay_seconds();
  for (uint64_t holder : end.holders()) ended.holders.emplace_back(holder);
  recovery_driver_.Recover(chunk, "it is full, and all of it is committed", ChunkUse::kFinished,
                           std::move(ended));
}

bool TailDriver::HasManySilentSpools(const v1::ChunkRecord& parked) const {
  const auto silent = std::ranges::count_if(parked.memory().clients(), [this](const auto& entry) {
    return cluster_.sessions().IsSilentSpool(ClientId(entry.client_id()));
  });
  return silent > kMaxSilentSpoolsInParkedChunk;
}

void TailDriver::ReadInode(InodeId inode, std::vector<ClientId> writers) {
  cluster_.Post([this, inode, writers = std::move(writers)] {
    std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
    absl::StatusOr<std::optional<v1::InodeRecord>> record = FindInode(*tables, inode);
    absl::Status within_quota;
    absl::StatusOr<std::vector<Quota>> quotas = std::vector<Quota>();
    if (record.ok() && *record) {
      within_quota = CheckQuota(*tables, (*record)->quota(), {.bytes = 1});
      quotas = QuotasFrom(*tables, (*record)->quota());
      // A seal comes before a quota, for which a spool would keep its records waiting.
      if (const absl::Status may_grow = CheckMayGrow(*tables, **record); !may_grow.ok())
        record = may_grow;
    }
    absl::StatusOr<std::optional<v1::ChunkRecord>> tail;
    const bool at_rest =
        record.ok() && *record && (*record)->tail_handle() && !(*record)->tail_sealed();
    if (at_rest) tail = FindChunk(*tables, ChunkHandle((*record)->tail_handle()));
    const bool replaces_tail = at_rest && tail.ok() && *tail && HasManySilentSpools(**tail);
    absl::StatusOr<DormantMoves> moves = DormantMoves();
    if (record.ok() && *record && !at_rest)
      moves = PlanDormantMoves(
          *tables, writers, [this](ClientId one) { return cluster_.sessions().IsSilentSpool(one); },
          **record);
    tables.reset();
    absl::MutexLock lock(&cluster_.mutex);
    if (!moves.ok()) return opener_.OnInode(inode, moves.status(), cluster_.Now());
    if (!quotas.ok()) return opener_.OnInode(inode, quotas.status(), cluster_.Now());
    absl::StatusOr<uint64_t> capacity = chunk_bytes();
    if (record.ok() && *record) capacity = AdmitGrowth(**record, *quotas, within_quota);
    if (!capacity.ok()) return opener_.OnInode(inode, capacity.status(), cluster_.Now());
    if (!OpenChunkOf(inode)) grants_.Set(inode, *quotas, *capacity);
    if (at_rest && tail.ok() && *tail && !OpenChunkOf(inode)) {
      recovery_driver_.Unpark(**tail);
      // The chunk has been sealed since it was read. The next chunk needs its final length and
      // dedup table, and the inode that was read has neither.
      if (!OpenChunkOf(inode)) return opener_.OnInodeChanged(inode);
      if (replaces_tail && Place({}).ok())
        Recover(*OpenChunkOf(inode), "many of its writers are silent", /*full=*/true);
      else
        GrantOrSeal(**record, *quotas, *capacity);
    }
    if (at_rest && !tail.ok()) record = tail.status();
    opener_.OnInode(inode, std::move(record), cluster_.Now(), *capacity, *std::move(moves));
  });
}

// --- quotas ----------------------------------------------------------------------------------

absl::StatusOr<uint64_t> TailDriver::AdmitGrowth(const v1::InodeRecord& file,
                                                 std::span<const Quota> quotas,
                                                 const absl::Status& within_quota) {
  // The writer has acknowledged the records for a reserved chunk to its program, so it gets that
  // chunk even if the quota has been used up or lowered since.
  if (UseReservation(file)) return chunk_bytes();
  const InodeId inode(file.attributes().inode()), log = LogIdOf(file.attributes());
  if (within_quota.ok()) {
    overruns_.OnWithinQuota(log);
    return opener_.CapacityFor(grants_.Available(inode, quotas) / kQuotaShareDivisor);
  }
  if (!HasReason(within_quota, v1::QUOTA_EXCEEDED)) return within_quota;

  const TailOpener::Demand demand = opener_.DemandOf(inode);
  // An empty log gets no overdraft, or a client could escape the quota by creating files.
  const bool has_data = file.chunk_count() != 0 || file.attributes().log_offset() != 0;
  const uint64_t capacity = opener_.CapacityFor(demand.returned_bytes);
  if (demand.returned_bytes != 0 && has_data && overruns_.TryOverdraw(log, capacity))
    return capacity;
  if (demand.has_records) overruns_.OnRefused(file.quota(), cluster_.Now());
  return within_quota;
}

void TailDriver::GrantOrSeal(const v1::InodeRecord& file, std::span<const Quota> quotas,
                             uint64_t admitted) {
  const InodeId inode(file.attributes().inode());
  OpenChunk* const chunk = OpenChunkOf(inode);
  // A chunk that is newer than `file` has got its grant since.
  if (chunk == nullptr || chunk->handle() != ChunkHandle(file.tail_handle())) return;
  const uint64_t room = chunk->record.capacity() - file.tail_bytes();
  // Sealing a chunk that works would stop its writers if there can be no next one.
  if (room > std::max(admitted, grants_.Available(inode, quotas)) && Place({}).ok())
    Recover(*chunk, "its quota has no room for the rest of it", /*full=*/true);
  else
    grants_.Set(inode, quotas, room);
}

std::optional<v1::AllocateChunkOp> TailDriver::TakeFirstChunk(InodeId inode,
                                                              std::span<const Quota> quotas) {
  if (grants_.Available(inode, quotas) / kQuotaShareDivisor < chunk_bytes()) return std::nullopt;
  std::optional<v1::AllocateChunkOp> chunk = opener_.TakeFirstChunk(inode, cluster_.Now());
  if (chunk) grants_.Set(inode, quotas, chunk->capacity());
  return chunk;
}

void TailDriver::OnTick(Duration now) {
  opener_.OnTick(now);
  // A grant also ends without a chunk that settles, for example if no chunk could be created.
  grants_.ReleaseUnused(kMaxGrantsPerTick, [this](InodeId inode) CLUSTER_LOCKED {
    return OpenChunkOf(inode) != nullptr || opener_.IsOpening(inode);
  });
  if (!is_reviewing_) ContinueReview();
}

void TailDriver::ContinueReview() {
  if (to_review_.empty() && std::exchange(is_review_due_, false))
    cluster_.chunks.ForEachOpen([this](OpenChunk& chunk)
                                    CLUSTER_LOCKED { to_review_.push_back(chunk.inode()); });
  if (to_review_.empty()) return;
  is_reviewing_ = true;
  const auto count = static_cast<std::ptrdiff_t>(std::min(to_review_.size(), kMaxGrantsPerTick));
  cluster_.Post([this, inodes = std::vector(to_review_.end() - count, to_review_.end())] {
    std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
    const size_t done = IsCountingQuotas(*tables) ? 0 : inodes.size();
    for (const InodeId inode : std::span(inodes).first(done)) {
      const absl::StatusOr<v1::InodeRecord> file = GetInode(*tables, inode);
      if (!file.ok()) continue;
      const absl::StatusOr<std::vector<Quota>> quotas = QuotasFrom(*tables, file->quota());
      absl::MutexLock lock(&cluster_.mutex);
      if (quotas.ok()) GrantOrSeal(*file, *quotas, opener_.CapacityFor(0));
    }
    tables.reset();
    absl::MutexLock lock(&cluster_.mutex);
    to_review_.resize(to_review_.size() - done);
    is_reviewing_ = false;
  });
}

// --- the next chunk --------------------------------------------------------------------------

void TailDriver::ReserveNext(InodeId inode, ChunkManager::TailDone done) {
  cluster_.Post([this, inode, done = std::move(done)]() mutable {
    InodeId log;
    absl::StatusOr<std::vector<Quota>> quotas;
    {
      const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
      const absl::StatusOr<v1::InodeRecord> file = GetInode(*tables, inode);
      if (file.ok() && CheckMayGrow(*tables, *file).ok()) {
        log = LogIdOf(file->attributes());
        quotas = QuotasFrom(*tables, file->quota());
      }
    }
    absl::MutexLock lock(&cluster_.mutex);
    const OpenChunk* tail = OpenChunkOf(inode);
    if (tail == nullptr || RecoveryOf(*tail))
      return Answer(std::move(done),
                    MakeError(v1::CHUNK_SEALED, StrCat("inode ", inode, " has no open chunk")));
    v1::Chunk response = tail->record;
    if (quotas.ok() && TryReserve(log, grants_.Available(inode, *quotas)))
      response.set_reserved_bytes(chunk_bytes());
    Answer(std::move(done), std::move(response));
  });
}

// Each file with a reservation may fill two chunks that neither the quotas nor the servers' free
// space show yet. All reservations count against every server and quota. That is too strict, but a
// refusal only makes one write wait.
bool TailDriver::TryReserve(InodeId log, uint64_t bytes_left) {
  const Duration now = cluster_.Now();
  absl::erase_if(reservations_, [now](const auto& one) {
    return now - one.second.granted_at >= kReservationLifetime;
  });
  const auto others = std::ranges::count_if(reservations_, [now, log](const auto& one) {
    return one.first != log && now - one.second.granted_at < kReservationCountsFor;
  });
  const uint64_t needed = 2 * static_cast<uint64_t>(others + 1) * chunk_bytes() + kSpaceMargin;
  if (bytes_left < needed) return false;
  if (!PlaceChunk(WithoutSuspects(cluster_.servers.Candidates(now)), needed).ok()) return false;
  reservations_[log] = {.granted_at = now};
  return true;
}

// After a rotation, the reserved chunk is the successor's first.
bool TailDriver::UseReservation(const v1::InodeRecord& file) {
  const auto found = reservations_.find(LogIdOf(file.attributes()));
  if (found == reservations_.end()) return false;
  Reservation& reservation = found->second;
  const std::pair after(InodeId(file.attributes().inode()), ChunkHandle(file.tail_handle()));
  if (!reservation.used_after) reservation.used_after = after;
  return reservation.used_after == after &&
         cluster_.Now() - reservation.granted_at < kReservationLifetime;
}

absl::StatusOr<ChunkPlacement> TailDriver::Place(PrimaryHint hint) {
  const uint64_t bytes = cluster_.options().chunk_bytes;
  const Duration now = cluster_.Now();
  absl::StatusOr<ChunkPlacement> placement =
      PlaceChunkInCopyset(cluster_.servers, bytes, now, hint);
  // If placement fails, try again with the draining servers: a draining server is better than none.
  if (!placement.ok())
    if (auto other = PlaceChunk(cluster_.servers.Candidates(now, /*leaving=*/true), bytes);
        other.ok())
      return other;
  if (placement.ok() && !cluster_.servers.Find(placement->primary)->links.cut_from.empty())
    placement->primary = cluster_.servers.ChoosePrimary(placement->members, now, hint.writer);
  if (placement.ok() && placement->members.size() < kReplicationFactor && ExpectsMoreServers(now))
    return MakeError(v1::QUORUM_LOST, "new chunk: waiting for more chunkservers to register");
  // NO_SPACE makes a client drop its queued appends, so avoid it while a server may still come
  // back.
  if (HasReason(placement.status(), v1::NO_SPACE) && HasServerInGrace())
    return MakeError(v1::QUORUM_LOST, StrCat(FromAbsl(placement.status().message()),
                                             "; more may register in a moment"));
  if (HasReason(placement.status(), v1::NO_SPACE) && gc_driver_.IsFreeingSpace())
    return MakeError(v1::QUORUM_LOST, StrCat(FromAbsl(placement.status().message()),
                                             "; purged files are being deleted"));
  if (!HasReason(placement.status(), v1::QUORUM_LOST)) return placement;
  std::string missing;
  for (const ServerState& server : cluster_.servers.all())
    if (!server.alive)
      missing += StrCat(missing.empty() ? "; missing: " : ", ", server.address, " (server ",
                        server.id, ")");
  return MakeError(v1::QUORUM_LOST, StrCat(FromAbsl(placement.status().message()), missing));
}

bool TailDriver::ExpectsMoreServers(Duration now) const {
  if (now - cluster_.started() > kRegistrationWindow) return false;
  auto all = cluster_.servers.all();
  return std::any_of(all.begin(), all.end(),
                     [](const ServerState& server) { return server.registration == 0; });
}

bool TailDriver::HasServerInGrace() const {
  auto all = cluster_.servers.all();
  return std::any_of(all.begin(), all.end(), [](const ServerState& server) {
    return !server.alive && !server.declared_dead;
  });
}

void TailDriver::CreateReplicas(const ChunkPlacement& placement,
                                v1::CreateChunksRequest::Item item) {
  for (ServerId member : placement.members)
    *item.add_members() = cluster_.servers.AddressOf(member);
  for (ServerId member : placement.members)
    cluster_.Send(
        member, item,
        [this, member, inode = InodeId(item.inode()), handle = ChunkHandle(item.handle())](
            const absl::StatusOr<v1::CreateChunksResponse::Item>& created) CLUSTER_LOCKED {
          const Duration now = cluster_.Now();
          if (!created.ok()) {
            LOG(WARNING) << "create failed: chunk=" << handle << " inode=" << inode
                         << " server=" << member << ": " << created.status().message();
            cluster_.servers.Suspect(member, now, true);
          }
          opener_.OnCreateAnswer(inode, handle, member, created.status(), now);
        });
}

void TailDriver::DiscardReplicas(const ChunkCreation& creation) {
  // A preallocated chunk may be dropped before healthy servers have had time to respond.
  const Duration now = cluster_.Now();
  if (creation.Evaluate(now) == ChunkCreation::State::kFailed)
    for (ServerId server : creation.Failed()) cluster_.servers.Suspect(server, now, true);
  handle_allocator_.Release(creation.handle());
  gc_driver_.Discard(creation.handle(), creation.placement().members);
}

void TailDriver::Allocate(const ChunkCreation& creation, v1::AllocateChunkOp allocate) {
  const InodeId inode(allocate.inode());
  v1::MetaOp op;
  *op.mutable_allocate_chunk() = std::move(allocate);
  cluster_.Propose(std::move(op), [this, inode, handle = creation.handle()](
                                      const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED {
    if (result.ok()) return OnAllocated(result->chunk().chunk());
    opener_.OnAllocated(inode, handle, result.status(), cluster_.Now());
  });
}

void TailDriver::OnAllocated(const v1::Chunk& logged) {
  const ChunkHandle handle(logged.handle());
  handle_allocator_.Release(handle);
  const OpenChunk& chunk = cluster_.AddOpen(logged);
  LOG(INFO) << "opened: chunk=" << handle << " epoch=" << chunk.epoch()
            << " inode=" << chunk.inode() << " primary=" << chunk.primary()
            << " replicas=" << chunk.members.size();
  opener_.OnAllocated(chunk.inode(), handle, absl::OkStatus(), cluster_.Now());
}

void TailDriver::OnFirstChunk(const v1::AllocateChunkOp& taken, const v1::Chunk& tail) {
  if (tail.handle() == taken.handle()) return OnAllocated(tail);
  opener_.ReturnFirstChunk(InodeId(taken.inode()), cluster_.Now());
}

}  // namespace appendfs
