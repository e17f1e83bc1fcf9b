#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "master/tables/records.h"
#include "proto/registry.pb.h"

namespace appendfs {

// The key in Table::kMeta that counts how often a chunkserver was found to have lost writes. It is
// absent until that happens.
inline constexpr std::string_view kLossesKey = "lost_writes";

inline absl::StatusOr<uint64_t> CountLosses(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto stored, tables.Get(Table::kMeta, kLossesKey));
  if (!stored) return 0;
  return GetNumber(tables, kLossesKey);
}

// The known positions of one chunkserver's disks. The disk that has changed last comes last.
using DiskPositions = google::protobuf::RepeatedPtrField<v1::DiskPosition>;

// Beyond this many disks per server, the one that has been unchanged longest is forgotten. Replaced
// disks are never removed otherwise, because they may come back.
inline constexpr int kMaxDisksPerServer = 256;

// Returns the disk's position, or 0 if the disk is unknown.
inline uint64_t PositionOf(const DiskPositions& disks, uint64_t disk_id) {
  const auto found = std::ranges::find(disks, disk_id, &v1::DiskPosition::disk_id);
  return found == disks.end() ? 0 : found->position();
}

// Raises the disk's position. Returns false if it was already at least `position`.
inline bool RaisePosition(DiskPositions& disks, uint64_t disk_id, uint64_t position) {
  if (disk_id == 0 || position <= PositionOf(disks, disk_id)) return false;
  const auto found = std::ranges::find(disks, disk_id, &v1::DiskPosition::disk_id);
  if (found != disks.end())
    disks.erase(found);
  else if (disks.size() >= kMaxDisksPerServer)
    disks.erase(disks.begin());
  v1::DiskPosition& disk = *disks.Add();
  disk.set_disk_id(disk_id);
  disk.set_position(position);
  return true;
}

}  // namespace appendfs
