#include "master/chunks/registry/lost_write_detector.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/rate_limited_log.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kLogPositionsInterval = std::chrono::seconds(1);
// Keeps an operation well below the size limit for replication.
constexpr int kMaxDisksPerOperation = 4096;
// More journal groups than another copy of the directory can have written without reporting them.
constexpr uint64_t kSkippedPositions = uint64_t{1} << 32;

bool IsBehind(const ServerState& server, const v1::DiskPosition& disk) {
  return disk.position() < PositionOf(server.disk_positions, disk.disk_id());
}

}  // namespace

void LostWriteDetector::OnHeartbeat(const v1::HeartbeatRequest& request) {
  const ServerId id(request.server_id());
  for (const v1::DiskInfo& disk : request.disks())
    if (cluster_.servers.RaiseDiskPosition(id, disk.id(), disk.position())) changed_.insert(id);
}

void LostWriteDetector::OnTick(Duration now) {
  if (changed_.empty() || is_logging_ || now < next_log_) return;
  // Until every server has confirmed the metadata's position, this master may be on an old copy,
  // and must not write its way past what the servers remember.
  if (!cluster_.shares_position()) return;
  v1::MetaOp op;
  for (int disks = 0; !changed_.empty() && disks < kMaxDisksPerOperation;) {
    const ServerState& server = *cluster_.servers.Find(changed_.extract(changed_.begin()).value());
    v1::RecordDisksOp::Server& logged = *op.mutable_record_disks()->add_servers();
    logged.set_server_id(server.id.value());
    logged.set_start_id(server.disks_start_id);
    *logged.mutable_disks() = server.disk_positions;
    disks += server.disk_positions.size();
  }
  if (changed_.empty()) next_log_ = now + kLogPositionsInterval;
  is_logging_ = true;
  cluster_.Propose(std::move(op),
                   [this](const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED {
                     is_logging_ = false;
                     if (result.ok()) return;
                     APPENDFS_LOG_EVERY(WARNING, 60)
                         << "cannot log the positions of disks: " << result.status().message();
                   });
}

bool LostWriteDetector::HasLostWrites(const v1::RegisterRequest& request) const {
  const ServerState* server = cluster_.servers.Find(ServerId(request.server_id()));
  // A request of the process that has reported the positions may just have been delayed.
  if (!server || server->disks_start_id == request.start_id()) return false;
  return std::ranges::any_of(request.disks(),
                             [server](const auto& disk) { return IsBehind(*server, disk); });
}

void LostWriteDetector::LogLostWrites(const v1::RegisterRequest& request,
                                      absl::AnyInvocable<void(absl::Status) &&> done) {
  const ServerState& server = *cluster_.servers.Find(ServerId(request.server_id()));
  for (const v1::DiskPosition& disk : request.disks())
    LOG_IF(ERROR, IsBehind(server, disk))
        << "lost writes: server=" << server.id << " disk=" << disk.disk_id()
        << " position=" << disk.position()
        << " reported=" << PositionOf(server.disk_positions, disk.disk_id());
  v1::MetaOp op;
  v1::RecordDisksOp::Server& logged = *op.mutable_record_disks()->add_servers();
  logged.set_server_id(request.server_id());
  logged.set_start_id(request.start_id());
  logged.set_lost_writes(true);
  *logged.mutable_disks() = server.disk_positions;
  cluster_.Propose(
      std::move(op), [this, id = server.id, start_id = request.start_id(), done = std::move(done)](
                         const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
        if (result.ok()) {
          cluster_.servers.SetLostWrites(id, start_id, result->id());
          cluster_.EmitServerEvent(
              "writes-lost", ClusterEvent::Level::kError, id,
              "has started without writes that it had synced: its journal is damaged, its data "
              "directory is an old copy, or its disk ignores cache flushes. Its open replicas do "
              "not count until they are repaired");
        }
        std::move(done)(result.status());
      });
}

void LostWriteDetector::AddSkips(const v1::RegisterRequest& request,
                                 v1::RegisterResponse& response) const {
  const ServerState& server = *cluster_.servers.Find(ServerId(response.server_id()));
  for (const v1::DiskPosition& disk : request.disks()) {
    if (!IsBehind(server, disk)) continue;
    v1::DiskPosition& skip = *response.add_skip_to();
    skip.set_disk_id(disk.disk_id());
    skip.set_position(PositionOf(server.disk_positions, disk.disk_id()) + kSkippedPositions);
  }
}

}  // namespace appendfs
