#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "common/status.h"

namespace appendfs {

// The metadata file next to a chunk file. It holds everything about the replica except its data, as
// of journal group `sequence` (layout.h has the format).
struct Sidecar {
  std::string cluster_uuid;
  ReplicaIdentity identity;
  Epoch epoch;
  bool sealed = false;
  bool damaged = false;
  std::string damage;  // cause of the damage
  uint64_t length = 0;
  uint64_t committed_length = 0;
  uint64_t mtime_ns = 0;
  uint64_t sequence = 0;               // last journal group that the sidecar includes
  std::vector<uint32_t> block_crc32c;  // one checksum per block, covering `length` bytes
  v1::DedupMemory dedup_table;
  uint64_t stored_bytes = 0;  // size of the chunk file if compressed, otherwise 0
  TimeIndex time_index;       // may cover less than `length`
  // Not stored. Tells the writer to take `time_index` from the sidecar file that it replaces.
  bool keeps_time_index = false;
  uint32_t delay_seconds = 0;  // set by DecodeSidecar, even if it skips the time index
};

// A sealed replica keeps a time index of up to this many spans and stamps in memory. A longer one
// stays in the sidecar file, because it would soon take more memory than the rest of a small
// replica.
inline constexpr size_t kMaxResidentTimeSpans = 16;

enum class SidecarParts {
  kAll,
  kResident,  // skips a time index that stays in the file, and sets `keeps_time_index` instead
};

std::string EncodeSidecar(const Sidecar& sidecar);
// Decodes a sidecar and checks that it belongs to `handle`, which the caller takes from the file
// name. `path` is used only in error messages.
absl::StatusOr<Sidecar> DecodeSidecar(std::string_view content, const std::string& path,
                                      ChunkHandle handle, SidecarParts parts = SidecarParts::kAll);

// Reads the time index from a replica's sidecar file. If the file is unreadable, the result is an
// empty index, because the replica's data may still be needed; the scrubber reports such damage.
// Fails only with NOT_READY, if the process is out of file descriptors.
absl::StatusOr<TimeIndex> ReadSidecarTimeIndex(FileSystem& fs, const std::string& directory,
                                               ChunkHandle handle);

}  // namespace appendfs
