#include "master/chunks/status/exposure_counter.h"

#include <algorithm>
#include <array>
#include <limits>

namespace appendfs {

void ExposureCounter::Add(const ServerTable& servers, std::span<const ServerSlot> holders,
                          uint64_t chunks) {
  constexpr int kSlotBits = std::numeric_limits<ServerSlot>::digits;
  static_assert(kReplicationFactor * kSlotBits <= 64);
  std::array<ServerSlot, kReplicationFactor> slots;
  if (holders.size() != slots.size()) return;
  std::ranges::copy(holders, slots.begin());
  std::ranges::sort(slots);
  uint64_t key = 0;
  for (ServerSlot slot : slots) key = key << kSlotBits | slot;
  if (planned_.contains(key)) return;
  unmerged_.push_back(key);
  Copyset members;
  std::ranges::transform(slots, members.begin(),
                         [&](ServerSlot slot) { return servers.AtSlot(slot).id; });
  if (servers.copysets().empty() || servers.copysets().Find(members))
    planned_.insert(key);
  else
    chunks_outside_ += chunks;
}

void ExposureCounter::Merge() {
  sets_.insert(unmerged_.begin(), unmerged_.end());
  unmerged_.clear();
}

void ExposureCounter::Fill(const ServerTable& servers, v1::CopysetStatus& status) const {
  const uint64_t possible = PossibleCopysets(servers.alive_count());
  // A server may have died during the scan.
  const uint64_t in_use = std::min<uint64_t>(sets_.size(), possible);
  status.set_planned(static_cast<uint32_t>(servers.copysets().size()));
  status.set_in_use(in_use);
  status.set_possible(possible);
  status.set_chunks_outside(chunks_outside_);
  if (possible > 0)
    status.set_loss_probability(static_cast<double>(in_use) / static_cast<double>(possible));
}

}  // namespace appendfs
