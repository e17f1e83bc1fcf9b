#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/domains.h"

namespace appendfs {

// What placement needs to know about a live server.
struct PlacementCandidate {
  ServerId server;
  uint64_t capacity_bytes = 0;
  uint64_t available_bytes = 0;
  uint32_t open_chunks = 0;  // number of open chunks that have a replica on the server
  uint32_t primaries = 0;    // number of open chunks for which the server is the primary
  bool suspect = false;      // the server recently failed a command, and is a last resort
  Domain domain{};
  bool busy = false;  // the server has a high append load as a primary
  // The server may hold a replica, but is the last choice for a primary: it is slow, or some
  // clients cannot reach it.
  bool slow = false;
};

// Preferences for the choice of a chunk's primary.
struct PrimaryHint {
  ClientId writer;            // the client that will append; invalid if unknown
  ServerId previous_primary;  // primary of the file's previous chunk, if any
};

struct ChunkPlacement {
  std::vector<ServerId> members;  // two or three distinct servers
  ServerId primary;               // one of `members`
};

// Chooses the primary among a chunk's `members`. Files of the same writer get the same primary, so
// that their batches share messages and syncs. A file keeps its previous primary, because a warm
// connection has more throughput than a new one. Neither preference applies if a server is busy or
// has far more primaries than the others; then the member with the fewest is chosen.
ServerId ChoosePrimary(std::span<const PlacementCandidate> members, PrimaryHint hint = {});

// Chooses up to three servers with enough free space for a new chunk, in as many failure domains as
// possible, least loaded first. A suspect server is used only to reach the write quorum. Errors:
// QUORUM_LOST (too few live servers), NO_SPACE (too few of them have free space).
absl::StatusOr<ChunkPlacement> PlaceChunk(std::span<const PlacementCandidate> candidates,
                                          uint64_t chunk_bytes, PrimaryHint hint = {});

// Returns `candidates` without the suspect servers.
std::vector<PlacementCandidate> WithoutSuspects(std::vector<PlacementCandidate> candidates);

// Returns the best spread that three replicas on these servers could have.
Spread BestSpread(std::span<const PlacementCandidate> candidates);

// Chooses the target of a copy: a server outside `exclude`, with free space for `bytes`, that gives
// the best spread together with the replicas in `beside`. Ties go to the least loaded. Returns an
// invalid id if there is no such server.
ServerId PlaceCopy(std::span<const PlacementCandidate> candidates, uint64_t bytes,
                   std::span<const ServerId> exclude, std::span<const Domain> beside = {});

}  // namespace appendfs
