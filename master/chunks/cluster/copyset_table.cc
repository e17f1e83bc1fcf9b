#include "master/chunks/cluster/copyset_table.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

constexpr size_t kIdsPerCopyset = 2 * kReplicationFactor;

bool IsValidCopyset(std::span<const uint64_t> ids) {
  for (size_t i = 0; i < ids.size(); ++i) {
    const bool is_owner = i % 2 == 0;
    if (ids[i] == 0 ? is_owner : std::ranges::count(ids, ids[i]) > 1) return false;
  }
  return true;
}

}  // namespace

CopysetTable::CopysetTable(std::vector<PlannedCopyset> planned) : planned_(std::move(planned)) {
  for (const PlannedCopyset& seats : planned_) {
    const auto index = static_cast<uint32_t>(members_.size());
    Copyset& members = members_.emplace_back();
    std::ranges::transform(seats, members.begin(), &CopysetSeat::member);
    std::ranges::sort(members);
    by_members_.try_emplace(members, index);
    for (ServerId server : members) by_server_[server].push_back(index);
  }
}

CopysetTable CopysetTable::Decode(std::span<const uint64_t> ids) {
  std::vector<PlannedCopyset> planned;
  for (; ids.size() >= kIdsPerCopyset; ids = ids.subspan(kIdsPerCopyset)) {
    if (!IsValidCopyset(ids.first(kIdsPerCopyset))) continue;
    PlannedCopyset& seats = planned.emplace_back();
    for (size_t i = 0; i < seats.size(); ++i)
      seats[i] = {ServerId(ids[2 * i]), ServerId(ids[2 * i + 1])};
  }
  return CopysetTable(std::move(planned));
}

std::vector<uint64_t> CopysetTable::Encode() const {
  std::vector<uint64_t> ids;
  for (const PlannedCopyset& seats : planned_)
    for (const CopysetSeat& seat : seats) {
      ids.push_back(seat.owner.value());
      ids.push_back(seat.substitute.value());
    }
  return ids;
}

std::span<const uint32_t> CopysetTable::CopysetsOf(ServerId server) const {
  const auto found = by_server_.find(server);
  return found == by_server_.end() ? std::span<const uint32_t>() : found->second;
}

std::optional<size_t> CopysetTable::Find(std::span<const ServerId> servers) const {
  Copyset members;
  if (servers.size() != members.size()) return std::nullopt;
  std::ranges::copy(servers, members.begin());
  std::ranges::sort(members);
  const auto found = by_members_.find(members);
  if (found == by_members_.end()) return std::nullopt;
  return found->second;
}

size_t CopysetTable::Overlap(size_t index, std::span<const ServerId> servers) const {
  return static_cast<size_t>(std::ranges::count_if(members_[index], [&](ServerId member) {
    return std::ranges::find(servers, member) != servers.end();
  }));
}

size_t CopysetTable::MaxOverlap(std::span<const ServerId> servers) const {
  size_t overlap = 0;
  for (ServerId server : servers)
    for (uint32_t index : CopysetsOf(server)) overlap = std::max(overlap, Overlap(index, servers));
  return overlap;
}

uint64_t PossibleCopysets(uint64_t servers) {
  if (servers < kReplicationFactor) return 0;
  uint64_t count = 1;
  for (uint64_t chosen = 0; chosen < kReplicationFactor; ++chosen)
    count = count * (servers - chosen) / (chosen + 1);
  return count;
}

}  // namespace appendfs
