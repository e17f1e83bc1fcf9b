#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/placement.h"
#include "master/chunks/cluster/server_table.h"

namespace appendfs {

// Chooses a copyset and a primary for a new chunk. All chunks of a writer go to the same copyset,
// so that their batches share messages and syncs, until it is busy or fuller than the others. If
// there are no copysets, or each has a member that cannot take the chunk, this falls back to
// PlaceChunk and returns its errors.
absl::StatusOr<ChunkPlacement> PlaceChunkInCopyset(const ServerTable& servers, uint64_t chunk_bytes,
                                                   Duration now, PrimaryHint hint = {});

// Returns the targets for another replica that bring a chunk closest to a copyset, without a loss
// of failure domains. `holders` are the live servers that keep their replicas. Suspect servers,
// full servers and those in `exclude` are left out, so the result may be empty.
std::vector<ServerId> CopysetTargets(const ServerTable& servers, std::span<const ServerId> holders,
                                     std::span<const ServerId> exclude, uint64_t bytes,
                                     Duration now);

struct ReplicaMove {
  ServerId from, to;
};
// Returns the moves that take a chunk from `holders` to `target`, in an order in which it never
// spans fewer failure domains than before. Returns an empty list if there is no such order.
std::vector<ReplicaMove> MovesToCopyset(const ServerTable& servers, Copyset holders,
                                        const Copyset& target);

}  // namespace appendfs
