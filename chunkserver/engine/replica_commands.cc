#include "chunkserver/engine/replica_commands.h"

#include <glog/logging.h>

#include <utility>

#include "chunkserver/engine/ordered_length.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

ChunkHandle HandleOf(const CreateReplica& create) { return create.identity.handle; }
template <class Change>
ChunkHandle HandleOf(const Change& change) {
  return change.handle;
}

}  // namespace

// Returns this server first. Unless the chunk is to be parked, the other members follow, each with
// its link.
std::vector<Chunk::Member> ReplicaCommands::MembersFor(const std::vector<MemberAddress>& members,
                                                       ServerId primary) {
  ServerId self;
  {
    absl::MutexLock lock(&replicas_.mutex);
    self = replicas_.self;
  }
  std::vector<Chunk::Member> result = {{self, nullptr, primary == self}};
  if (primary)
    for (const MemberAddress& member : members)
      if (member.id != self)
        result.push_back({member.id, links_.To(member.id, member.address), member.id == primary});
  return result;
}

void ReplicaCommands::Create(CreateCommand command, Done done) {
  std::vector<Chunk::Member> members = MembersFor(command.members, command.primary);
  const bool is_primary = command.primary == members.front().id;
  absl::MutexLock lock(&replicas_.mutex);
  CreateReplica change = command.replica;
  replicas_.Submit(
      std::move(change), [this, created = std::move(command.replica), primary = is_primary,
                          members = std::move(members),
                          done = std::move(done)](const StoreCompletion& completion) mutable {
        replicas_.mutex.AssertHeld();
        absl::Status status = completion.status;
        const ChunkHandle handle = created.identity.handle;
        // The store accepts a repeated create. Keep the existing chunk, with the batches that were
        // ordered since the first one.
        if (CreatedBefore(created, primary))
          status = absl::OkStatus();
        else if (status.ok() && replicas_.Find(handle) != nullptr)
          status = MakeError(v1::ENTRY_EXISTS,
                             StrCat("chunk=", handle, " already exists on this server"));
        else if (status.ok())
          OnCreated(created, primary, std::move(members));
        replicas_.deferred().Call(
            [done = std::move(done), status]() mutable { std::move(done)(status); });
      });
}

void ReplicaCommands::OnCreated(const CreateReplica& created, bool primary,
                                std::vector<Chunk::Member> members) {
  const ReplicaIdentity& identity = created.identity;
  ReplicaState state;
  state.identity = identity;
  state.epoch = created.epoch;
  Chunk& chunk = replicas_.Put(state);
  replicas_.deferred().Call([identity, epoch = created.epoch, primary] {
    LOG(INFO) << "chunk=" << identity.handle << " epoch=" << epoch << " inode=" << identity.inode
              << " created" << (primary ? " as primary" : "");
  });
  chunk.SetOpened();
  if (!primary) return chunk.BecomeSecondary(std::move(members));
  if (replicas_.stopping) return;
  Sequencer::Setup setup{identity.handle, created.epoch, FileOffset(identity.base_offset),
                         identity.capacity, members.front().id};
  for (const Chunk::Member& member : members) setup.members.push_back(member.id);
  setup.mtime_ns = created.mtime_ns;
  setup.dedup_table = DedupTable(created.dedup_table);
  replicas_.idle_checks.Schedule(setup.handle, Duration::zero());
  chunk.BecomePrimary(std::move(setup), options_, std::move(members));
}

// Returns true if this create is a retry of one that is already in effect. A primary that has
// restarted since must not become the primary again, because it no longer knows which batches it
// has ordered.
bool ReplicaCommands::CreatedBefore(const CreateReplica& created, bool primary) {
  const Chunk* chunk = replicas_.Find(created.identity.handle);
  if (chunk == nullptr || chunk->epoch() != created.epoch) return false;
  return !primary || (chunk->sequencer() != nullptr && chunk->primary());
}

void ReplicaCommands::Fence(ChunkHandle handle, Epoch epoch, FenceDone done) {
  OpenReplicas::Pass pass(replicas_);
  auto answer = [this](FenceDone to, absl::StatusOr<ReplicaState> with) {
    replicas_.mutex.AssertHeld();
    replicas_.deferred().Call(
        [to = std::move(to), with = std::move(with)]() mutable { std::move(to)(std::move(with)); });
  };
  Chunk* chunk = replicas_.Find(handle);
  if (chunk == nullptr) {
    absl::StatusOr<ReplicaState> state = store_.State(handle);
    if (state.ok() && (state->damaged || !state->sealed)) state = replicas_.NotOpenError(handle);
    return answer(std::move(done), std::move(state));
  }
  if (PLANTED(kSkipFence) || (PLANTED(kPromiseOnce) && chunk->epoch() > Epoch(1)))
    return answer(std::move(done), store_.State(handle));
  if (absl::Status status = chunk->Promise(epoch); !status.ok())
    return answer(std::move(done), status);
  replicas_.Submit(FenceReplica{handle, epoch}, [this, handle, answer, done = std::move(done)](
                                                    const StoreCompletion& completion) mutable {
    if (completion.status.ok())
      answer(std::move(done), store_.State(handle));
    else
      answer(std::move(done), completion.status);
  });
}

void ReplicaCommands::Open(OpenCommand command, Done done) {
  std::vector<Chunk::Member> members = MembersFor(command.members, command.primary);
  OpenReplicas::Pass pass(replicas_);
  auto answer = [this](Done to, const absl::Status& with) {
    replicas_.mutex.AssertHeld();
    replicas_.deferred().Call([to = std::move(to), with]() mutable { std::move(to)(with); });
  };
  absl::StatusOr<ReplicaState> state = store_.State(command.handle);
  if (!state.ok()) return answer(std::move(done), state.status());
  const Chunk* chunk = replicas_.Find(command.handle);
  if (chunk != nullptr && chunk->epoch() == command.epoch && chunk->opened() &&
      !PLANTED(kOpenTwice)) {
    // The command is a duplicate. The primary may have appended since, so leave the replica
    // unchanged.
    bool primary = command.primary == members.front().id;
    return answer(std::move(done),
                  !primary || chunk->primary()
                      ? absl::OkStatus()
                      : MakeError(v1::NOT_PRIMARY, "this server is no longer the primary"));
  }
  if (absl::Status status = CheckOpen(command, *state); !status.ok())
    return answer(std::move(done), status);
  if (state->durable_length == command.length || PLANTED(kResumePrimary)) {
    OnOpened(command, std::move(members));
    return answer(std::move(done), absl::OkStatus());
  }
  // Truncate what an interrupted copy has left after the last whole batch.
  ConformReplica cut{command.handle, command.epoch,    command.length,
                     false,          command.mtime_ns, state->dedup_table};
  replicas_.Submit(
      std::move(cut), [this, answer, command = std::move(command), members = std::move(members),
                       done = std::move(done)](const StoreCompletion& completion) mutable {
        replicas_.mutex.AssertHeld();
        absl::Status status = completion.status;
        const Chunk* chunk = replicas_.Find(command.handle);
        if (status.ok() && (chunk == nullptr || chunk->epoch() != command.epoch ||
                            (chunk->opened() && !PLANTED(kOpenTwice))))
          status = MakeError(v1::STALE_EPOCH, StrCat("chunk=", command.handle,
                                                     " changed while it was being opened"));
        if (status.ok()) OnOpened(command, std::move(members));
        answer(std::move(done), status);
      });
}

absl::Status ReplicaCommands::CheckOpen(const OpenCommand& command, const ReplicaState& state) {
  const Chunk* chunk = replicas_.Find(command.handle);
  if (chunk == nullptr) return replicas_.NotOpenError(command.handle);
  if (chunk->epoch() != command.epoch)
    return MakeError(v1::STALE_EPOCH, StrCat("chunk=", command.handle, " has promised epoch=",
                                             chunk->epoch(), ", not ", command.epoch));
  if (OrderedLength(state) != command.length && !PLANTED(kResumePrimary) && !PLANTED(kOpenTwice))
    return MakeError(v1::INVALID,
                     StrCat("chunk=", command.handle, " epoch=", command.epoch, " has length ",
                            OrderedLength(state), ", not ", command.length));
  return absl::OkStatus();
}

void ReplicaCommands::OnOpened(const OpenCommand& command, std::vector<Chunk::Member> members) {
  const ChunkHandle handle = command.handle;
  store_.SetCommitted(handle, command.length);
  absl::StatusOr<ReplicaState> state = store_.State(handle);
  if (!state.ok()) return;
  Chunk& chunk = replicas_.Put(*state);
  const bool primary = command.primary == members.front().id;
  const char* how = !command.primary ? " at rest" : primary ? " opened as primary" : " opened";
  // A log that is rarely written comes here twice per line. The master logs the unusual cases.
  replicas_.deferred().Call([handle, epoch = command.epoch, length = command.length, how] {
    VLOG(1) << "chunk=" << handle << " epoch=" << epoch << " length=" << length << how;
  });
  if (!command.primary) return;
  chunk.SetOpened();
  if (!primary) return chunk.BecomeSecondary(std::move(members));
  if (replicas_.stopping) return;
  const ReplicaIdentity& identity = state->identity;
  Sequencer::Setup setup{handle, command.epoch, FileOffset(identity.base_offset), identity.capacity,
                         members.front().id};
  for (const Chunk::Member& member : members) setup.members.push_back(member.id);
  setup.length = PLANTED(kResumePrimary) ? state->durable_length : command.length;
  setup.mtime_ns = command.mtime_ns;
  setup.time_spans = state->time_spans;
  setup.stamps = state->stamps;
  if (!PLANTED(kForgetOnReopen)) setup.dedup_table = DedupTable(state->dedup_table);
  replicas_.idle_checks.Schedule(setup.handle, Duration::zero());
  chunk.BecomePrimary(std::move(setup), options_, std::move(members));
}

void ReplicaCommands::Delete(ChunkHandle handle, Done done) {
  OpenReplicas::Pass pass(replicas_);
  replicas_.Drop(handle,
                 MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", handle, " was deleted here")));
  replicas_.Submit(DeleteReplica{handle}, [this, done = std::move(done)](
                                              const StoreCompletion& completion) mutable {
    replicas_.mutex.AssertHeld();
    replicas_.deferred().Call([done = std::move(done), status = completion.status]() mutable {
      std::move(done)(HasReason(status, v1::UNKNOWN_CHUNK) ? absl::OkStatus() : status);
    });
  });
}

void ReplicaCommands::Apply(StoreChange change, Done done) {
  OpenReplicas::Pass pass(replicas_);
  auto [handle, epoch] = std::visit(
      [](const auto& what) {
        if constexpr (requires { what.epoch; })
          return std::pair(HandleOf(what), what.epoch);
        else
          return std::pair(HandleOf(what), Epoch());
      },
      change);
  // A delayed copy must not undo appends that were made since.
  if (const Chunk* chunk = replicas_.Find(handle);
      chunk && chunk->opened() && chunk->epoch() == epoch) {
    replicas_.deferred().Call([done = std::move(done), handle = handle, epoch = epoch]() mutable {
      std::move(done)(MakeError(v1::STALE_EPOCH,
                                StrCat("chunk=", handle, " is open in epoch=", epoch, " already")));
    });
    return;
  }
  replicas_.Submit(
      std::move(change), [this, done = std::move(done)](const StoreCompletion& completion) mutable {
        replicas_.mutex.AssertHeld();
        replicas_.deferred().Call([done = std::move(done), status = completion.status]() mutable {
          std::move(done)(status);
        });
      });
}

void ReplicaCommands::Reload(ChunkHandle handle) {
  OpenReplicas::Pass pass(replicas_);
  absl::StatusOr<ReplicaState> state = store_.State(handle);
  if (const Chunk* chunk = replicas_.Find(handle);
      chunk && chunk->opened() && state.ok() && chunk->epoch() == state->epoch && !state->sealed)
    return;  // the chunk has been reopened meanwhile
  replicas_.Drop(handle, MakeError(v1::STALE_EPOCH, StrCat("chunk=", handle, " was recovered")));
  if (state.ok() && !state->sealed && !state->damaged) replicas_.Put(*state);
}

}  // namespace appendfs
