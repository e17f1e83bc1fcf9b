#include "master/chunks/status/replica_inspector.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "master/chunks/cluster/locations.h"
#include "master/state/retention.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kInspectTimeout = std::chrono::seconds(1);
constexpr Duration kLeasePollInterval = std::chrono::milliseconds(20);

void Fill(const v1::InspectResponse::Item& item, v1::ReplicaInfo& info) {
  info.set_reachable(true);
  info.set_epoch(item.epoch());
  info.set_length(item.durable_length());
  info.set_stored_bytes(item.stored_bytes());
  info.set_sealed(item.sealed());
  info.set_damaged(item.damaged() || item.error().reason() == v1::REPLICA_DAMAGED);
  info.set_missing(item.error().reason() == v1::UNKNOWN_CHUNK);
  info.set_primary(item.primary());
}

// The request to one server. `about` has the chunk index and replica index of each handle in it.
struct InspectQuery {
  v1::InspectRequest request;
  std::vector<std::pair<size_t, int>> about;
};

// Returns each chunk's SHA-256 from the tables, or an empty string if it has none. Only chunks of
// retained files have one.
std::vector<std::string> Sha256Of(const KeyValueReader& tables, std::span<const v1::Chunk> chunks) {
  std::vector<std::string> sha256(chunks.size());
  const absl::StatusOr<uint64_t> retained = RetentionTime(tables);
  if (!retained.ok() || *retained == 0) return sha256;
  for (size_t i = 0; i < chunks.size(); ++i) {
    const auto record = FindChunk(tables, ChunkHandle(chunks[i].handle()));
    if (record.ok() && *record) sha256[i] = (*record)->sha256();
  }
  return sha256;
}

}  // namespace

// Returns the servers that should have the chunk, and those with a damaged replica that has not
// been replaced yet.
std::vector<ReplicaInspector::Target> ReplicaInspector::TargetsFor(const v1::Chunk& chunk) const {
  std::vector<Target> target;
  if (IsReadFromBucket(cluster_.chunks, cluster_.servers, chunk)) return target;
  // Just after the master's start, servers that have not registered yet may still respond.
  const bool settled = cluster_.Now() - cluster_.started() > cluster_.options().dead_after;
  const OpenChunk* open = cluster_.chunks.FindOpen(ChunkHandle(chunk.handle()));
  const auto add = [&](ServerId server, bool damaged) CLUSTER_LOCKED {
    target.push_back({cluster_.servers.AddressOf(server),
                      !settled || cluster_.servers.IsAlive(server), damaged,
                      open && open->IsLagging(server)});
  };
  for (const v1::ServerAddress& replica : chunk.replicas())
    add(ServerId(replica.server_id()), false);
  if (const SealedChunk* sealed = cluster_.chunks.FindSealed(ChunkHandle(chunk.handle())))
    for (const SealedChunk::Replica& replica : sealed->replicas())
      if (replica.health == ReplicaHealth::kDamaged)
        add(cluster_.servers.AtSlot(replica.server).id, true);
  return target;
}

std::vector<v1::ChunkInfo> ReplicaInspector::Inspect(std::span<const v1::Chunk> chunks) {
  struct Shared {
    absl::Mutex mutex;
    std::vector<v1::ChunkInfo> infos ABSL_GUARDED_BY(mutex);
    size_t pending ABSL_GUARDED_BY(mutex) = 0;
  };
  auto shared = std::make_shared<Shared>();
  std::map<std::string, InspectQuery> queries;  // keyed by the server's address
  std::vector<std::string> sha256 = Sha256Of(*cluster_.Snapshot(), chunks);
  {
    absl::MutexLock lock(&shared->mutex);
    for (const v1::Chunk& chunk : chunks) {
      std::string& known = sha256[shared->infos.size()];
      absl::MutexLock cluster_lock(&cluster_.mutex);
      v1::ChunkInfo& info = shared->infos.emplace_back();
      *info.mutable_chunk() = chunk;
      info.set_sha256(std::move(known));
      FillLocations(cluster_.chunks, cluster_.servers, *info.mutable_chunk());
      for (const Target& target : TargetsFor(info.chunk())) {
        if (target.may_answer) {
          InspectQuery& query = queries[target.server.address()];
          query.request.add_handles(chunk.handle());
          query.about.emplace_back(shared->infos.size() - 1, info.replicas_size());
        }
        v1::ReplicaInfo& at = *info.add_replicas();
        at.set_server_id(target.server.server_id());
        at.set_address(target.server.address());
        at.set_damaged(target.damaged);  // the server's response overrides this value
        at.set_lagging(target.lagging);
        at.set_differs(digest_driver_.Differs(ChunkHandle(chunk.handle()),
                                              ServerId(target.server.server_id())));
      }
    }
    shared->pending = queries.size();
  }
  for (auto& [address, query] : queries) {
    cluster_.client().Call(
        address, std::move(query.request), kInspectTimeout,
        [shared, about = std::move(query.about)](absl::StatusOr<v1::InspectResponse> response) {
          absl::MutexLock lock(&shared->mutex);
          shared->pending -= 1;
          if (!response.ok() || static_cast<size_t>(response->items_size()) != about.size()) return;
          for (size_t i = 0; i < about.size(); ++i) {
            const auto [chunk, replica] = about[i];
            Fill(response->items(static_cast<int>(i)),
                 *shared->infos[chunk].mutable_replicas(replica));
          }
        });
  }
  auto all_answered = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return shared->pending == 0; };
  absl::MutexLock lock(&shared->mutex);
  // Stop waiting once the leader lease is lost: the result will not be sent, and the leader's state
  // must be torn down promptly.
  for (Duration waited{}; waited < 2 * kInspectTimeout && cluster_.options().lease->Leads();
       waited += kLeasePollInterval)
    if (shared->mutex.AwaitWithTimeout(absl::Condition(&all_answered),
                                       absl::FromChrono(kLeasePollInterval)))
      break;
  return shared->infos;
}

}  // namespace appendfs
