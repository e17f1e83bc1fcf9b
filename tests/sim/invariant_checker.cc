#include "tests/sim/invariant_checker.h"

#include <algorithm>

#include "common/log_chain.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/state/rotation_rules.h"
#include "master/tables/records.h"
#include "tests/sim/history.h"
#include "tests/sim/master_node.h"
#include "tests/sim/server_node.h"

namespace appendfs::sim {
namespace {

absl::StatusOr<std::string> BytesOf(ServerNode& server, ChunkHandle handle, uint64_t from,
                                    uint64_t to) {
  auto read = server.store()->Fetch(handle, from, static_cast<uint32_t>(to - from));
  if (!read.ok()) return read.status();
  return std::string(read->payload.view());
}

}  // namespace

std::string InvariantChecker::Describe(const Chunk& chunk) const {
  std::string text = StrCat(" [", chunk.committed.size(), " committed; epoch=", chunk.epoch);
  for (const auto& [server, replica] : chunk.replicas)
    if (replica.present)
      text += StrCat(", ", server->host.name, server->store() ? "" : " (down)",
                     server->disk_corrupted ? " (corrupted)" : "",
                     server->disk_failed ? " (failed a sync)" : "", " ", replica.durable,
                     " bytes epoch=", replica.epoch, replica.sealed ? " sealed" : "",
                     replica.damaged ? " damaged" : "");
  return text + "]";
}

int InvariantChecker::Holders(const Chunk& chunk, uint64_t length) const {
  int holders = 0, corrupted = 0;
  for (const auto& server : world_.servers) {
    auto found = chunk.replicas.find(server.get());
    const bool holds = found != chunk.replicas.end() && found->second.present &&
                       !found->second.damaged && found->second.durable >= length &&
                       !found->second.LeftBehindAt(length);
    holders += holds;
    corrupted += !holds && server->disk_corrupted;
  }
  return holders + corrupted;
}

// --- replicas --------------------------------------------------------------------

void InvariantChecker::Started(ServerNode& server) {
  std::map<ChunkHandle, ReplicaState> now;
  for (ReplicaState& state : server.store()->List(ChunkHandle(), 1 << 20))
    now.emplace(state.identity.handle, std::move(state));
  for (auto& [handle, chunk] : chunks_) {
    auto before = chunk.replicas.find(&server);
    if (before == chunk.replicas.end() || !before->second.present) continue;
    auto found = now.find(handle);
    CheckRestarted(server, handle, before->second, found == now.end() ? nullptr : &found->second);
    before->second.compared = 0;
    if (found == now.end()) before->second.present = false;
  }
  for (const auto& [handle, state] : now) Touched(server, handle);
}

void InvariantChecker::CheckRestarted(ServerNode& server, ChunkHandle handle, const Replica& before,
                                      const ReplicaState* now) {
  if (before.damaged || (now != nullptr && now->damaged && server.disk_corrupted)) return;
  const Chunk& chunk = chunks_[handle];
  if (now == nullptr) {
    // A deletion may have become durable before it was reported. Journal corruption may also remove
    // a replica that is recorded nowhere else, which is safe because recovery does not count an
    // unknown chunk as a response.
    if (!before.deleting && !server.disk_may_forget() && !server.disk_corrupted)
      Fail(handle, server.host.name, " has lost it in a restart");
    return;
  }
  if (now->damaged)
    return Fail(handle, server.host.name,
                " reports it as damaged, but its disk was not corrupted: ", now->damage);
  // A corrupted replica may be reported as damaged, but never as a shorter valid one.
  const uint64_t promised = std::min<uint64_t>(before.durable, chunk.committed.size());
  if (now->durable_length < promised && !server.disk_may_forget())
    Fail(handle, server.host.name, " held ", before.durable, " bytes, and after a restart ",
         now->durable_length);
  if (now->epoch < before.epoch && !server.disk_may_forget())
    Fail(handle, server.host.name, " had promised epoch=", before.epoch, ", and after a restart ",
         now->epoch);
}

void InvariantChecker::Deleting(ServerNode& server, ChunkHandle handle) {
  Replica& replica = chunks_[handle].replicas[&server];
  replica.deleting = true;
  replica.deleting_boot = server.host.boot;
}

void InvariantChecker::Promised(ServerNode& server, ChunkHandle handle, Epoch epoch,
                                uint64_t length) {
  Check();
  const Replica& replica = chunks_[handle].replicas[&server];
  if (replica.sealed) return;
  if (replica.epoch < epoch || replica.durable < length)
    Fail(handle, server.host.name, " promises epoch=", epoch, " with ", length,
         " bytes, and has not made it durable");
  if (world_.on_promise) world_.on_promise(server, handle);
}

void InvariantChecker::Deleted(ServerNode& server, ChunkHandle handle) {
  Replica& replica = chunks_[handle].replicas[&server];
  replica.deleted = true;
  replica.present = false;
}

void InvariantChecker::Check() {
  while (!touched_.empty()) {
    auto touched = std::exchange(touched_, {});
    for (const auto& [server, handle] : touched)
      if (server->store() != nullptr) CheckReplica(*server, handle);
  }
}

void InvariantChecker::CheckReplica(ServerNode& server, ChunkHandle handle) {
  auto listed = server.store()->List(ChunkHandle(handle.value() - 1), 1);
  if (!listed.empty() && listed.front().identity.handle == handle)
    return UpdateReplica(server, handle, listed.front());
  if (auto found = chunks_.find(handle); found != chunks_.end())
    found->second.replicas[&server].present = false;
}

void InvariantChecker::UpdateReplica(ServerNode& server, ChunkHandle handle,
                                     const ReplicaState& state) {
  Chunk& chunk = chunks_[handle];
  Replica& replica = chunk.replicas[&server];
  if (!replica.present) {
    // An old copy of a disk brings deleted replicas back.
    if (replica.deleted && !state.sealed && !state.damaged && !server.has_lost_writes())
      Fail(handle, server.host.name, " had deleted it, and creates it again");
    replica.compared = 0;
    replica.left_behind.reset();
  }
  const bool same_life = replica.present && replica.boot == server.host.boot && !replica.damaged;
  // Otherwise the deletion may still be in flight, because it may have been ordered while the
  // replica was being created.
  if (replica.deleted || replica.damaged || replica.deleting_boot != server.host.boot)
    replica.deleting = false;
  replica.present = true;
  replica.deleted = false;
  replica.boot = server.host.boot;
  replica.damaged = state.damaged;
  if (state.damaged) return;
  if (chunk.inode.value() == 0) {
    chunk.inode = state.identity.inode;
    chunk.base_offset = state.identity.base_offset;
  }
  if (same_life && state.epoch < replica.epoch)
    Fail(handle, server.host.name, " goes back from epoch=", replica.epoch, " to ", state.epoch);
  if (state.committed_length > state.durable_length)
    Fail(handle, server.host.name, " reports ", state.committed_length,
         " committed bytes but only ", state.durable_length, " durable ones");
  const uint64_t known = std::min<uint64_t>(replica.durable, chunk.committed.size());
  if (same_life && state.durable_length < known)
    Fail(handle, server.host.name, " was cut to ", state.durable_length, " bytes");
  if (state.epoch != replica.epoch || state.sealed != replica.sealed)
    world_.kernel.Trace("chunk=", handle, " ", server.host.name, ": ", state.durable_length,
                        " bytes epoch=", state.epoch, state.sealed ? " sealed" : "");
  replica.epoch = state.epoch;
  replica.durable = state.durable_length;
  replica.sealed = state.sealed;
  replica.compared = std::min(replica.compared, state.durable_length);
  if (state.epoch < chunk.resume_epoch)
    replica.LeaveBehind(chunk.resume_length);
  else if (state.sealed || !replica.LeftBehindAt(state.durable_length))
    replica.left_behind.reset();
  if (server.disk_corrupted && !server.only_journal_corrupted()) return;
  if (state.sealed && !chunk.epoch) return;  // a merge result that is not in a file yet

  if (state.sealed && chunk.sealed && state.durable_length != *chunk.sealed)
    Fail(handle, server.host.name, " is sealed at ", state.durable_length, " bytes, not at the ",
         *chunk.sealed, " agreed on");
  if (state.sealed && !chunk.sealed && state.durable_length > 0)
    Fail(handle, server.host.name, " is sealed before the log");
  Extend(handle, state.committed_length, server, "shown as committed");
  uint64_t both = std::min<uint64_t>(state.durable_length, chunk.committed.size());
  if (replica.LeftBehindAt(both)) both = *replica.left_behind;
  if (both <= replica.compared) return;
  auto bytes = BytesOf(server, handle, replica.compared, both);
  if (!bytes.ok() && server.disk.power_is_off()) return;
  if (!bytes.ok())
    return Fail(handle, server.host.name, " cannot read what it holds: ", bytes.status().message());
  if (*bytes != std::string_view(chunk.committed).substr(replica.compared, both - replica.compared))
    return Fail(handle, server.host.name, " holds other bytes from ", replica.compared,
                " on than are committed");
  CheckTimes(server, handle, replica.compared, both);
  replica.compared = both;
}

void InvariantChecker::CheckTimes(ServerNode& server, ChunkHandle handle, uint64_t from,
                                  uint64_t to) {
  Chunk& chunk = chunks_[handle];
  const absl::StatusOr<TimeIndex> index = server.store()->ReadTimeIndex(handle);
  if (!index.ok() || index->length() < to)
    return Fail(handle, server.host.name, " has no times for its first ", to, " bytes");
  for (const TimeIndex::Span& span : index->Find(from, 0, to - from)) {
    if (span.begin >= to) break;
    // Times never decrease, so replicas that agree on both ends of a span agree on all of it.
    const uint64_t begin = std::max(from, span.begin), end = std::min(to, span.end);
    if (chunk.seconds.size() < end) chunk.seconds.resize(end, span.second);
    if (!span.exact || chunk.seconds[begin] != span.second || chunk.seconds[end - 1] != span.second)
      return Fail(handle, server.host.name, " has another time for the bytes from ", begin);
  }
  TimeCursor cursor(*index);
  for (uint64_t at = from; at < to;) {
    const TimeIndex::Span span = cursor.At(at);
    const uint64_t end = std::min(to, span.end);
    if (chunk.stamps.size() < end) chunk.stamps.resize(end, span.written_ms);
    if (span.written_ms <= kLostStamp ||
        !std::all_of(&chunk.stamps[at], chunk.stamps.data() + end,
                     [&span](uint64_t ms) { return ms == span.written_ms; }))
      return Fail(handle, server.host.name, " has another stamp for the bytes from ", at);
    at = end;
  }
  const std::map<uint64_t, ChunkHandle>& file = files_[chunk.inode];
  const auto next = file.lower_bound(chunk.base_offset);
  if (from > 0 || next == file.begin()) return;
  const Chunk& previous = chunks_[std::prev(next)->second];
  if (previous.sealed == chunk.base_offset - previous.base_offset && !previous.seconds.empty() &&
      previous.seconds.back() > chunk.seconds.front())
    Fail(handle, "starts at an earlier time than the previous chunk ends");
}

void InvariantChecker::Extend(ChunkHandle handle, uint64_t length, ServerNode& from,
                              const char* why) {
  Chunk& chunk = chunks_[handle];
  if (length <= chunk.committed.size()) return;
  if (chunk.sealed && length > *chunk.sealed)
    return Fail(handle, length, " bytes are ", why, " by ", from.host.name, "; it is sealed at ",
                *chunk.sealed);
  const int holders = Holders(chunk, length);
  if (holders < kWriteQuorum)
    return Fail(handle, length, " bytes are ", why, " by ", from.host.name, ", and durable on ",
                holders, " servers");
  chunk.claimed = std::max(chunk.claimed, length);
  // Read the bytes from this server or from any other that has them. Each replica is then compared
  // with them.
  std::vector<ServerNode*> holding = {&from};
  for (const auto& [server, replica] : chunk.replicas) holding.push_back(server);
  for (ServerNode* server : holding) {
    const Replica& replica = chunk.replicas[server];
    if (server->store() == nullptr || !replica.present || replica.damaged ||
        replica.durable < length || replica.LeftBehindAt(length) || server->disk_corrupted)
      continue;
    auto bytes = BytesOf(*server, handle, chunk.committed.size(), length);
    if (!bytes.ok() || chunk.committed.size() + bytes->size() != length) continue;
    chunk.committed += *bytes;
    for (const auto& [other, held] : chunk.replicas)
      if (held.present) Touched(*other, handle);
    break;
  }
  world_.kernel.Trace("chunk=", handle, ": ", chunk.committed.size(), " bytes ", why, " by ",
                      from.host.name);
  const size_t whole = chunk.committed.find_last_of(History::kRecordEnds);
  if (whole == std::string::npos || whole + 1 <= chunk.parsed) return;
  files_[chunk.inode].emplace(chunk.base_offset, handle);
  world_.history->Committed(
      chunk.inode, chunk.base_offset + chunk.parsed,
      std::string_view(chunk.committed).substr(chunk.parsed, whole + 1 - chunk.parsed));
  chunk.parsed = whole + 1;
}

// --- primaries ---------------------------------------------------------------------

void InvariantChecker::Commits(ServerNode& server, const Commit& commit) {
  Check();  // process the server's own completions first
  Chunk& chunk = chunks_[commit.handle];
  auto [at, first] = chunk.committer.try_emplace(commit.epoch, &server, server.host.boot);
  if (at->second.first != &server)
    Fail(commit.handle, server.host.name, " commits in epoch=", commit.epoch, ", and so did ",
         at->second.first->host.name);
  else if (at->second.second != server.host.boot)
    Fail(commit.handle, server.host.name, " commits in epoch=", commit.epoch,
         " after a restart, as it did before");
  if (commit.epoch < chunk.resume_epoch && commit.length > chunk.resume_length)
    return Fail(commit.handle, server.host.name, " commits ", commit.length,
                " bytes in epoch=", commit.epoch, ", but the chunk was resumed from ",
                chunk.resume_length, " in epoch=", chunk.resume_epoch);
  Extend(commit.handle, commit.length, server, "committed");
}

void InvariantChecker::Answers(ServerNode& server, ClientId client, const ClientOutcome& outcome) {
  if (!outcome.status.ok()) return;
  const Chunk& chunk = chunks_[outcome.handle];
  const FileOffset offset(outcome.log_offset.value_or(chunk.log_offset + outcome.offset.bytes()));
  if (outcome.log_offset) world_.kernel.counts["duplicates in earlier files"]++;
  auto [at, first] = answers_.try_emplace({chunk.inode, client, outcome.sequence}, offset);
  if (!first && at->second != offset)
    Fail(outcome.handle, "inode=", chunk.inode, " client=", client, " sequence=", outcome.sequence,
         ": ", server.host.name, " answers offset ", offset, ", and it was ", at->second);
  if (!first) world_.kernel.counts["duplicates answered"]++;
}

// --- the master ----------------------------------------------------------------------

void InvariantChecker::Logged(const v1::MetaOp& op) {
  const auto* field = v1::MetaOp::descriptor()->FindFieldByNumber(op.op_case());
  if (field != nullptr) world_.kernel.counts[StrCat("logged ", field->name())]++;
  switch (op.op_case()) {
    case v1::MetaOp::kAllocateChunk: return Allocated(op.allocate_chunk());
    case v1::MetaOp::kMakeNode:
      if (FindChunk(world_.Tables(), ChunkHandle(op.first_chunk().handle())).value_or(std::nullopt))
        Allocated(op.first_chunk());
      return;
    case v1::MetaOp::kRotate: return Rotated(InodeId(op.rotate().inode()));
    case v1::MetaOp::kBeginRecovery: {
      const ChunkHandle handle(op.begin_recovery().handle());
      chunks_[handle].epoch = Epoch(op.begin_recovery().epoch());
      ++recoveries_[InodeOf(handle)];
      if (world_.on_recovery) world_.on_recovery(handle);
      return;
    }
    case v1::MetaOp::kSealChunk: return Sealed(op.seal_chunk());
    case v1::MetaOp::kMergeChunks: return Merged(op.merge_chunks());
    case v1::MetaOp::kReopenChunk: {
      const v1::ReopenChunkOp& what = op.reopen_chunk();
      return Resumed(ChunkHandle(what.handle()), Epoch(what.epoch()), what.length(), true);
    }
    case v1::MetaOp::kParkChunk: {
      const v1::ParkChunkOp& what = op.park_chunk();
      return Resumed(ChunkHandle(what.handle()), Epoch(what.epoch()), what.length(), false);
    }
    default: return;
  }
}

void InvariantChecker::Allocated(const v1::AllocateChunkOp& op) {
  const ChunkHandle handle(op.handle());
  Chunk& chunk = chunks_[handle];
  chunk.epoch = Epoch(1);
  owners_[handle] = InodeId(op.inode());
  const absl::StatusOr<v1::InodeRecord> file = GetInode(world_.Tables(), InodeId(op.inode()));
  const auto record = FindChunk(world_.Tables(), handle);
  if (!file.ok() || !IsSuccessor(file->attributes()) || !record.ok() || !*record) return;
  owners_[handle] = chunk.inode = LogIdOf(file->attributes());
  chunk.log_offset = file->attributes().log_offset();
  chunk.base_offset = chunk.log_offset + (*record)->chunk().base_offset();
}

void InvariantChecker::Rotated(InodeId inode) {
  const v1::InodeRecord file = *GetInode(world_.Tables(), inode);
  if (!file.attributes().rotated()) return;
  const InodeId log = LogIdOf(file.attributes());
  const v1::Attributes successor = GetCurrentFile(world_.Tables(), log)->attributes();
  successors_[log][successor.log_offset()] = InodeId(successor.inode());
  if (!FinalSize(world_.Tables(), file)->has_value())
    world_.kernel.Fail(StrCat("inode=", log, " has a successor while its predecessor can grow"));
}

InodeId InvariantChecker::FileAt(InodeId log, uint64_t offset) const {
  const auto files = successors_.find(log);
  if (files == successors_.end()) return log;
  const auto next = files->second.upper_bound(offset);
  return next == files->second.begin() ? log : std::prev(next)->second;
}

void InvariantChecker::Resumed(ChunkHandle handle, Epoch epoch, uint64_t length, bool reopened) {
  Check();
  Chunk& chunk = chunks_[handle];
  if (length < chunk.committed.size())
    return Fail(handle, "is resumed from ", length, " bytes, fewer than are committed");
  chunk.resume_epoch = epoch;
  chunk.resume_length = length;
  auto record = GetChunk(world_.Tables(), handle);
  if (reopened && record.ok() && record->has_value())
    for (const v1::ServerAddress& member : (*record)->chunk().replicas())
      for (const auto& [server, replica] : chunk.replicas)
        if (server->id() == ServerId(member.server_id()) && !server->disk_corrupted &&
            (!replica.present || replica.epoch < epoch || replica.durable < length))
          return Fail(handle, "is reopened with ", length, " bytes under epoch=", epoch, ", but ",
                      server->host.name, " lacks that length or epoch");
  for (auto& [server, replica] : chunk.replicas)
    if (replica.present && replica.epoch < epoch) replica.LeaveBehind(length);
  Agreed(handle, length, reopened ? "reopened" : "parked");
}

// The length counts even if all servers that have the bytes have gone down since they responded.
void InvariantChecker::Agreed(ChunkHandle handle, uint64_t length, const char* how) {
  for (const auto& [server, replica] : chunks_[handle].replicas)
    if (replica.present) return Extend(handle, length, *server, how);
}

void InvariantChecker::Sealed(const v1::SealChunkOp& op) {
  Check();
  const ChunkHandle handle(op.handle());
  Chunk& chunk = chunks_[handle];
  const uint64_t length = op.length();
  if (length < chunk.committed.size())
    return Fail(handle, "is sealed at ", length, " bytes, fewer than are committed");
  if (length == 0) return;
  chunk.sealed = length;
  Agreed(handle, length, "sealed");
}

void InvariantChecker::Merged(const v1::MergeChunksOp& op) {
  Check();
  const ChunkHandle handle(op.handle());
  Chunk& chunk = chunks_[handle];
  const Chunk& first = chunks_[ChunkHandle(op.parts(0))];
  chunk.inode = first.inode;
  chunk.base_offset = first.base_offset;
  chunk.epoch = Epoch(1);
  owners_[handle] = chunk.inode;
  uint64_t length = 0;
  for (uint64_t number : op.parts()) {
    Chunk& part = chunks_[ChunkHandle(number)];
    if (part.inode != chunk.inode || part.base_offset != chunk.base_offset + length || !part.sealed)
      return Fail(handle, "is merged of chunk=", number,
                  ", which is not the sealed one that follows");
    // Take over the committed bytes as far as they are known.
    if (chunk.committed.size() == length) {
      chunk.parsed = length + part.parsed;
      chunk.committed += part.committed;
    }
    if (chunk.stamps.size() == length)
      chunk.stamps.insert(chunk.stamps.end(), part.stamps.begin(), part.stamps.end());
    if (chunk.seconds.size() == length)
      chunk.seconds.insert(chunk.seconds.end(), part.seconds.begin(), part.seconds.end());
    length += *part.sealed;
    part.merged = true;
    files_[chunk.inode].erase(part.base_offset);
  }
  chunk.sealed = chunk.claimed = length;
  files_[chunk.inode][chunk.base_offset] = handle;
  int holders = 0;
  for (const auto& server : world_.servers) {
    const auto& members = op.members();
    if (std::find(members.begin(), members.end(), server->id().value()) == members.end()) continue;
    const Replica& replica = chunk.replicas[server.get()];
    holders +=
        server->disk_corrupted || (replica.present && replica.sealed && replica.durable == length);
    Touched(*server, handle);
  }
  if (holders < kWriteQuorum)
    Fail(handle, "is merged, and ", holders, " servers hold its ", length, " bytes");
}

std::optional<uint64_t> InvariantChecker::UnknownUntil(InodeId inode, uint64_t offset) const {
  for (const auto& [handle, chunk] : chunks_) {
    const uint64_t end = chunk.base_offset + std::max(chunk.claimed, chunk.sealed.value_or(0));
    if (!chunk.merged && chunk.inode == inode &&
        offset >= chunk.base_offset + chunk.committed.size() && offset < end)
      return end;
  }
  return std::nullopt;
}

InodeId InvariantChecker::InodeOf(ChunkHandle handle) const {
  auto owner = owners_.find(handle);
  return owner == owners_.end() ? InodeId() : owner->second;
}

uint64_t InvariantChecker::Recoveries(InodeId inode) const {
  auto found = recoveries_.find(inode);
  return found == recoveries_.end() ? 0 : found->second;
}

std::optional<InvariantChecker::Committed> InvariantChecker::Find(InodeId inode,
                                                                  uint64_t offset) const {
  auto file = files_.find(inode);
  if (file == files_.end()) return std::nullopt;
  auto at = file->second.upper_bound(offset);
  if (at == file->second.begin()) return std::nullopt;
  --at;
  const Chunk& chunk = chunks_.at(at->second);
  if (offset >= chunk.base_offset + chunk.committed.size()) return std::nullopt;
  return Committed{at->second, chunk.base_offset, chunk.committed};
}

}  // namespace appendfs::sim
