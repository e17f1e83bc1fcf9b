#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// For unsealed replicas, the journal group that their sidecar included at a checkpoint. Nothing
// else reveals a sidecar that was replaced by an older version of itself: the replica would just
// look shorter. A sidecar never goes back, so an outdated manifest is still true, and a missing one
// is harmless. layout.h has the format.
using Manifest = absl::btree_map<ChunkHandle, uint64_t>;

// Limits the file to 1 MiB. The replicas that have been unchanged longest are left out. They are
// normally parked, and the master knows their length.
inline constexpr size_t kMaxManifestEntries = 65'536;

// Drops the entries with the oldest groups, until at most kMaxManifestEntries are left.
void TrimManifest(Manifest& manifest);

std::string EncodeManifest(uint64_t disk_id, const Manifest& manifest);
// Returns INPUT_OUTPUT if the file is damaged, or belongs to another disk.
absl::StatusOr<Manifest> DecodeManifest(std::string_view content, uint64_t disk_id,
                                        const std::string& path);

}  // namespace appendfs
