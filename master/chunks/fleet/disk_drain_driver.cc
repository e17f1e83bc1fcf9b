#include "master/chunks/fleet/disk_drain_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

bool IsDrained(const ServerState& server, uint64_t disk) {
  return std::ranges::find(server.drained_disks, disk) != server.drained_disks.end();
}

absl::StatusOr<v1::DiskInfo> FindDisk(const ServerState& server, const std::string& directory) {
  for (const v1::DiskInfo& disk : server.disks)
    if (disk.directory() == directory) return disk;
  return MakeError(v1::NO_ENTRY, StrCat(Describe(server), " has no data directory '", directory,
                                        "'; 'appendfs admin disks' lists them"));
}

v1::DrainResponse StateOf(const ServerState& server, const v1::DiskInfo& disk) {
  v1::DrainResponse state;
  state.set_server_id(server.id.value());
  state.set_address(server.address);
  state.set_disk(disk.directory());
  state.set_draining(IsDrained(server, disk.id()));
  state.set_chunks_left(disk.chunks());
  // The server must have confirmed the drain. Until then it may put new replicas on the disk.
  state.set_removable(state.draining() && disk.draining() && disk.chunks() == 0);
  if (!server.alive)
    state.set_obstacle("the chunkserver is down");
  else if (state.draining() && !disk.draining())
    state.set_obstacle("the chunkserver has not started the drain yet");
  else
    state.set_obstacle(disk.obstacle());
  return state;
}

absl::Status CheckCanDrain(const ServerState& server, const v1::DiskInfo& disk) {
  // A failed disk that still has chunks is hung. One without chunks has been retired.
  if (!disk.failure().empty() && disk.chunks() > 0)
    return MakeError(
        v1::NOT_PERMITTED,
        StrCat("nothing can be read from ", disk.directory(), " of ", Describe(server), " now (",
               disk.failure(),
               "): replace it; its chunks are re-replicated when the server is stopped"));
  if (!disk.failure().empty())
    return MakeError(v1::NOT_PERMITTED,
                     StrCat(disk.directory(), " of ", Describe(server),
                            " is not used any more: it may be removed, and its chunks are "
                            "re-replicated elsewhere. It has failed: ",
                            disk.failure()));
  const bool others = std::ranges::any_of(server.disks, [&](const v1::DiskInfo& other) {
    return other.id() != disk.id() && other.failure().empty() && !IsDrained(server, other.id());
  });
  if (others) return absl::OkStatus();
  return MakeError(
      v1::NOT_PERMITTED,
      StrCat(Describe(server), " has no other data directory for the chunks in ", disk.directory(),
             ": drain the whole server with 'appendfs admin drain ", server.id, "'"));
}

}  // namespace

void DiskDrainDriver::Drain(const ServerState& server, const v1::DrainRequest& request,
                            const std::string& host, FleetControl::Done<v1::DrainResponse> done) {
  const absl::StatusOr<v1::DiskInfo> disk = FindDisk(server, request.disk());
  if (!disk.ok()) return cluster_.Answer(std::move(done), disk.status());
  const bool begin = request.action() == v1::DrainRequest::BEGIN;
  if (request.action() == v1::DrainRequest::LOOK || begin == IsDrained(server, disk->id()))
    return cluster_.Answer(std::move(done), StateOf(server, *disk));
  if (begin)
    if (const absl::Status may = CheckCanDrain(server, *disk); !may.ok())
      return cluster_.Answer(std::move(done), may);
  if (!logging_.insert(server.id).second)
    return cluster_.Answer(
        std::move(done),
        MakeError(v1::NOT_READY, StrCat("another change to the disks of ", Describe(server),
                                        " is in progress: retry in a moment")));
  LOG(WARNING) << "audit: drain of a disk " << (begin ? "begins" : "is cancelled")
               << ": server=" << server.id << " directory=" << disk->directory() << " by=" << host;
  v1::MetaOp op;
  op.mutable_set_server()->set_server_id(server.id.value());
  v1::DiskIds& drained = *op.mutable_set_server()->mutable_drained_disks();
  // Rebuild the list from the reported disks, which drops disks that no longer exist.
  for (const v1::DiskInfo& known : server.disks)
    if (known.id() == disk->id() ? begin : IsDrained(server, known.id()))
      drained.add_ids(known.id());
  cluster_.Propose(
      op, [this, id = server.id, disk = *disk, drained, begin, host, done = std::move(done)](
              const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
        logging_.erase(id);
        if (!result.ok()) return cluster_.Answer(std::move(done), result.status());
        cluster_.EmitServerEvent(
            begin ? "drain-begun" : "drain-cancelled", ClusterEvent::Level::kInfo, id,
            StrCat(begin ? "is draining its disk " : "is no longer draining its disk ",
                   disk.directory(), ", by ", host));
        cluster_.servers.SetDrainedDisks(id, drained);
        cluster_.Answer(std::move(done), StateOf(*cluster_.servers.Find(id), disk));
      });
}

}  // namespace appendfs
