#include "master/chunks/fleet/fleet.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "common/str_cat.h"
#include "common/util/message_text.h"
#include "common/util/units.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kMinCopyRate = 1 << 20;  // the lowest allowed repair rate, in bytes per second
constexpr Duration kStoreCopysetsRetry = std::chrono::seconds(5);

}  // namespace

// --- cluster-wide settings -------------------------------------------------------------------

absl::Status Fleet::Load(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<v1::FleetSettings> settings,
      GetRecord<v1::FleetSettings>(tables, Table::kMeta, layout::kFleetSettingsKey));
  if (!settings) return absl::OkStatus();
  components_.copyset_driver.Load(*settings);
  ApplySettings(*settings);
  return absl::OkStatus();
}

void Fleet::OnTick(Duration now) {
  if (components_.copyset_driver.Update(now)) store_copysets_at_ = now;
  // The settings and the copysets share a record. Storing it while an operator's change is in
  // flight would undo that change.
  if (!store_copysets_at_ || now < *store_copysets_at_ || stores_in_flight_ > 0 ||
      cluster_.safe_mode)
    return;
  store_copysets_at_.reset();
  Store(settings_, [this](const absl::Status& status) CLUSTER_LOCKED {
    if (status.ok()) return;
    LOG(WARNING) << "cannot store the copysets, will retry: " << status.message();
    store_copysets_at_ = cluster_.Now() + kStoreCopysetsRetry;
  });
}

void Fleet::ApplySettings(const v1::FleetSettings& settings) {
  settings_ = settings;
  settings_.clear_copysets();
  components_.copyset_driver.SetScatterWidth(settings.scatter_width());
  if (settings.copy_bytes_per_second())
    components_.repair.throttle().SetBytesPerSecond(settings.copy_bytes_per_second());
  components_.balancer_driver.Set(!settings.balancing_off(), settings.threshold_percent());
}

void Fleet::Change(v1::FleetSettings settings, const std::string& host,
                   absl::AnyInvocable<void(const absl::Status&) &&> then) {
  if (stores_in_flight_ == 0 && settings.SerializeAsString() == settings_.SerializeAsString())
    return std::move(then)(absl::OkStatus());
  LOG(WARNING) << "audit: fleet settings: " << MessageText(settings) << " by=" << host;
  Store(std::move(settings), std::move(then));
}

void Fleet::Store(v1::FleetSettings settings,
                  absl::AnyInvocable<void(const absl::Status&) &&> then) {
  v1::MetaOp op;
  *op.mutable_set_fleet()->mutable_settings() = settings;
  components_.copyset_driver.Save(*op.mutable_set_fleet()->mutable_settings());
  proposed_ = settings;
  ++stores_in_flight_;
  cluster_.Propose(std::move(op),
                   [this, settings = std::move(settings), then = std::move(then)](
                       const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
                     --stores_in_flight_;
                     if (result.ok()) ApplySettings(settings);
                     std::move(then)(result.status());
                   });
}

v1::BalanceResponse Fleet::BalanceStatus() const {
  v1::BalanceResponse response;
  response.set_on(components_.balancer_driver.on());
  response.set_threshold_percent(components_.balancer_driver.threshold_percent());
  response.set_difference_percent(components_.balancer_driver.DifferencePercent());
  response.set_moving_chunks(components_.repair.moves());
  response.set_moved_chunks(components_.repair.totals().moved_chunks);
  response.set_moved_bytes(components_.repair.totals().moved_bytes);
  return response;
}

void Fleet::Balance(const v1::BalanceRequest& request, std::string host,
                    Done<v1::BalanceResponse> done) {
  if (request.threshold_percent() > 100)
    return cluster_.Answer(
        std::move(done), MakeError(v1::INVALID, "the threshold must be between 1 and 100 percent"));
  if (request.scatter_width() != 0 &&
      (request.scatter_width() < kMinScatterWidth || request.scatter_width() > kMaxScatterWidth))
    return cluster_.Answer(
        std::move(done),
        MakeError(v1::INVALID, StrCat("the scatter width must be between ", kMinScatterWidth,
                                      " and ", kMaxScatterWidth)));
  absl::MutexLock lock(&cluster_.mutex);
  if (request.balancing() == v1::BalanceRequest::AS_IT_IS && !request.threshold_percent() &&
      !request.scatter_width()) {
    components_.balancer_driver.Expedite();
    return cluster_.Answer(std::move(done), BalanceStatus());
  }
  v1::FleetSettings settings = LatestSettings();
  if (request.balancing() != v1::BalanceRequest::AS_IT_IS)
    settings.set_balancing_off(request.balancing() == v1::BalanceRequest::OFF);
  if (request.threshold_percent()) settings.set_threshold_percent(request.threshold_percent());
  if (request.scatter_width()) settings.set_scatter_width(request.scatter_width());
  Change(std::move(settings), host,
         [this, done = std::move(done)](const absl::Status& status) CLUSTER_LOCKED mutable {
           if (!status.ok()) return cluster_.Answer(std::move(done), status);
           components_.balancer_driver.Expedite();
           cluster_.Answer(std::move(done), BalanceStatus());
         });
}

v1::RepairResponse Fleet::RepairStatus() const {
  v1::RepairResponse response;
  response.set_last_copy(components_.repair.waiting_copies(ReplicationPriority::kLastCopy));
  response.set_missing(components_.repair.waiting_copies(ReplicationPriority::kMissing));
  response.set_leaving(components_.repair.waiting_copies(ReplicationPriority::kLeaving));
  response.set_moving(components_.repair.waiting_copies(ReplicationPriority::kMove));
  response.set_running(components_.repair.throttle().running());
  response.set_bytes_per_second(components_.repair.throttle().bytes_per_second());
  response.set_copied_chunks(components_.repair.totals().copied_chunks);
  response.set_copied_bytes(components_.repair.totals().copied_bytes);
  return response;
}

void Fleet::Repair(const v1::RepairRequest& request, std::string host,
                   Done<v1::RepairResponse> done) {
  if (request.bytes_per_second() && request.bytes_per_second() < kMinCopyRate)
    return cluster_.Answer(
        std::move(done),
        MakeError(v1::INVALID, "the repair rate must be at least 1 MiB per second"));
  absl::MutexLock lock(&cluster_.mutex);
  if (!request.bytes_per_second()) return cluster_.Answer(std::move(done), RepairStatus());
  v1::FleetSettings settings = LatestSettings();
  settings.set_copy_bytes_per_second(request.bytes_per_second());
  Change(std::move(settings), host,
         [this, done = std::move(done)](const absl::Status& status) CLUSTER_LOCKED mutable {
           if (!status.ok()) return cluster_.Answer(std::move(done), status);
           cluster_.Answer(std::move(done), RepairStatus());
         });
}

void Fleet::SetRepairAfter(Duration grace) {
  absl::MutexLock lock(&cluster_.mutex);
  components_.repair.SetGrace(grace == Duration::zero() ? cluster_.options().repair.grace : grace,
                              cluster_.Now());
}

void Fleet::SetKeepMerged(Duration keep) {
  absl::MutexLock lock(&cluster_.mutex);
  components_.merge_driver.SetKeepParts(keep);
}

void Fleet::SetQuarantine(Duration period) {
  absl::MutexLock lock(&cluster_.mutex);
  components_.quarantine.SetPeriod(period);
}

v1::SafeModeResponse Fleet::SafeMode(const v1::SafeModeRequest& request, std::string host) {
  absl::MutexLock lock(&cluster_.mutex);
  return components_.safe_mode_monitor.Control(request, host);
}

// --- commands for one server ----------------------------------------------------------------

void Fleet::Drain(const v1::DrainRequest& request, std::string host, Done<v1::DrainResponse> done) {
  absl::MutexLock lock(&cluster_.mutex);
  const absl::StatusOr<const ServerState*> server = cluster_.servers.FindNamed(request.server());
  if (!server.ok()) return cluster_.Answer(std::move(done), server.status());
  if (request.disk().empty())
    components_.decommissioner.Drain(**server, request.action(), host, std::move(done));
  else
    components_.disk_drain_driver.Drain(**server, request, host, std::move(done));
}

void Fleet::ForgetServer(const v1::ForgetServerRequest& request, std::string host,
                         Done<v1::ForgetServerResponse> done) {
  absl::MutexLock lock(&cluster_.mutex);
  const absl::StatusOr<const ServerState*> server = cluster_.servers.FindNamed(request.server());
  if (!server.ok()) return cluster_.Answer(std::move(done), server.status());
  components_.decommissioner.Forget(**server, request.lose_data(), host, std::move(done));
}

void Fleet::Maintain(const v1::MaintainRequest& request, std::string host,
                     Done<v1::MaintainResponse> done) {
  absl::MutexLock lock(&cluster_.mutex);
  const absl::StatusOr<const ServerState*> server = cluster_.servers.FindNamed(request.server());
  if (!server.ok()) return cluster_.Answer(std::move(done), server.status());
  const Duration duration = std::chrono::milliseconds(
      std::min<uint64_t>(request.duration_ms(), std::numeric_limits<int32_t>::max()));
  if (duration > kMaxMaintenance)
    return cluster_.Answer(
        std::move(done),
        MakeError(
            v1::INVALID,
            "maintenance can last a week at most: drain a server that will be down for longer"));
  const bool ends = duration == Duration::zero();
  v1::MaintainResponse response;
  response.set_server_id((*server)->id.value());
  response.set_address((*server)->address);
  response.set_left_ms(request.duration_ms());
  LOG(WARNING) << "audit: maintenance: server=" << (*server)->id << " ms=" << request.duration_ms()
               << " by=" << host;
  v1::MetaOp op;
  op.mutable_set_server()->set_server_id(response.server_id());
  op.mutable_set_server()->set_maintenance_until_ns(
      ends ? 0 : cluster_.WallNanos() + static_cast<uint64_t>(duration.count()));
  cluster_.Propose(
      std::move(op),
      [this, response, duration, ends, host = std::move(host), done = std::move(done)](
          const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
        if (!result.ok()) return cluster_.Answer(std::move(done), result.status());
        const ServerId id(response.server_id());
        const Duration now = cluster_.Now();
        const std::string length = DurationToString(response.left_ms());
        cluster_.EmitServerEvent(ends ? "maintenance-ended" : "maintenance-begun",
                                 ClusterEvent::Level::kInfo, id,
                                 ends ? StrCat("is no longer in maintenance, by ", host)
                                      : StrCat("is in maintenance for ", length, ", by ", host));
        cluster_.servers.SetMaintenance(id, ends ? std::nullopt : std::optional(now + duration));
        // Recheck all chunks, because the server may have replicas that it never reported to this
        // master.
        components_.repair.RecheckAll(now);
        cluster_.Answer(std::move(done), std::move(response));
      });
}

}  // namespace appendfs
