#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/appendfs.h"

namespace appendfs::fuse {

// The read-only virtual extended attributes of a file, for users and scripts:
//
//   appendfs.id        "<cluster uuid>:<inode>": identifies the file permanently, across renames
//   appendfs.length    durable bytes
//   appendfs.chunks    one line per chunk: index, handle, epoch, state, file offset, bytes
//   appendfs.replicas  one line per chunk: index, then the addresses of its replicas;
//                      "server=N" if the replica's server is not connected
//   appendfs.health    "ok"; "degraded" if a chunk has fewer than three reachable replicas;
//                      "unavailable" if a chunk has none
//
// A directory has only an id. A list that exceeds the maximum size of an attribute omits the first
// chunks, and notes that in its first line.
inline constexpr std::string_view kVirtualXattrPrefix = "appendfs.";

// Returns the value of the virtual attribute `name`, or NO_ATTRIBUTE if there is none. `status` and
// `chunks` must be current.
absl::StatusOr<std::string> GetVirtualXattr(std::string_view name, const FileStatus& status,
                                            std::string_view cluster_uuid,
                                            const std::vector<v1::Chunk>& chunks);

// Returns true if GetVirtualXattr needs the file's chunks for this attribute.
bool DescribesChunks(std::string_view name);

}  // namespace appendfs::fuse
