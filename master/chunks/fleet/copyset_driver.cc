#include "master/chunks/fleet/copyset_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "common/planted.h"

namespace appendfs {
namespace {

// Some file systems report a capacity that changes with their contents. Only this many of its
// leading bits count, so that the copysets are not planned again after every heartbeat.
constexpr int kCapacityBits = 6;

uint64_t RoundCapacity(uint64_t bytes) {
  const int dropped = std::max(static_cast<int>(std::bit_width(bytes)) - kCapacityBits, 0);
  return bytes >> dropped << dropped;
}

}  // namespace

void CopysetDriver::Load(const v1::FleetSettings& settings) {
  if (PLANTED(kForgetCopysets)) return;
  const std::vector<uint64_t> ids(settings.copysets().begin(), settings.copysets().end());
  cluster_.servers.SetCopysets(CopysetTable::Decode(ids));
}

void CopysetDriver::Save(v1::FleetSettings& settings) const {
  const std::vector<uint64_t> ids = cluster_.servers.copysets().Encode();
  settings.mutable_copysets()->Assign(ids.begin(), ids.end());
}

void CopysetDriver::SetScatterWidth(uint32_t width) {
  if (std::exchange(scatter_width_, width) != width) planned_for_.clear();
}

uint32_t CopysetDriver::scatter_width() const {
  return scatter_width_ != 0 ? scatter_width_ : cluster_.options().repair.scatter_width;
}

bool CopysetDriver::Update(Duration now) {
  std::vector<CopysetServer> servers;
  servers.reserve(planned_for_.size());
  for (const ServerState& server : cluster_.servers.all()) {
    // In safe mode, a missing server has most likely just not found this master yet.
    if (cluster_.safe_mode && !server.alive) return false;
    servers.push_back({server.id, server.domain_ids, RoundCapacity(server.capacity_bytes),
                       server.alive && !server.draining});
  }
  if (servers == planned_for_) return false;
  planned_for_ = std::move(servers);
  const std::vector<PlannedCopyset>& before = cluster_.servers.copysets().planned();
  std::vector<PlannedCopyset> after = PlanCopysets(before, planned_for_, scatter_width());
  if (after == before) return false;
  size_t changed = std::max(before.size(), after.size());
  for (size_t i = 0; i < std::min(before.size(), after.size()); ++i)
    changed -= before[i] == after[i];
  LOG(INFO) << "copysets planned: count=" << after.size() << " changed=" << changed
            << " servers=" << planned_for_.size() << " scatter_width=" << scatter_width();
  cluster_.servers.SetCopysets(CopysetTable(std::move(after)));
  balancer_driver_.OnCopysetsChanged(now);
  return true;
}

}  // namespace appendfs
