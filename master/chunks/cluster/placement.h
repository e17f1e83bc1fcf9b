#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/domains.h"

namespace appendfs {

// A live server as placement sees it.
struct PlacementCandidate {
  ServerId server;
  uint64_t capacity_bytes = 0;
  uint64_t available_bytes = 0;
  uint32_t open_chunks = 0;  // replicas that still grow
  uint32_t primaries = 0;    // of those, it orders the appends
  bool suspect = false;      // failed a command lately: taken only when there is no choice
  Domain domain{};
  bool busy = false;  // with the appends that it orders
};

// For whom a chunk's primary is chosen.
struct PrimaryWish {
  ClientId writer;  // none: not known
  ServerId before;  // the primary of the chunk that this one follows, or none
};

struct ChunkPlacement {
  std::vector<ServerId> members;  // two or three, different
  ServerId primary;               // one of them
};

// Which of a chunk's `members` orders its appends. One writer's files get the same one, so that
// their batches share messages and syncs, and a file stays with the one that it had, as connections
// in use carry more at once than new ones. Both end where a server is busy, or far ahead of the
// others: then it is the one with the fewest chunks.
ServerId ChoosePrimary(std::span<const PlacementCandidate> members, PrimaryWish wish = {});

// Where a new chunk goes: up to three servers with room for it, in as many
// domains as can be had, the least loaded first. A suspect is taken only to make up the write
// quorum. Errors: QUORUM_LOST (too few servers live), NO_SPACE (enough live, too few with room).
absl::StatusOr<ChunkPlacement> PlaceChunk(std::span<const PlacementCandidate> candidates,
                                          uint64_t chunk_bytes, PrimaryWish wish = {});

// Without those that are taken only when there is no choice.
std::vector<PlacementCandidate> WithoutSuspects(std::vector<PlacementCandidate> candidates);

// The most domains that three replicas on these servers could stand in.
Spread BestSpread(std::span<const PlacementCandidate> candidates);

// The server with room for `bytes`, none of `exclude`, that spreads the replicas
// that stand `beside` it best; of those the least loaded. None if there is no
// such server.
ServerId PlaceCopy(std::span<const PlacementCandidate> candidates, uint64_t bytes,
                   std::span<const ServerId> exclude, std::span<const Domain> beside = {});

}  // namespace appendfs
