#pragma once

#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/server_table.h"
#include "proto/types.pb.h"

namespace appendfs {

// Fills in the replica locations of a chunk that was read from the tables, live servers first: the
// members of an open chunk, or the known holders of a sealed or parked one. A chunk that is read
// from the bucket gets only one server, because clients would send hedged reads to all others.
void FillLocations(const ChunkTable& chunks, const ServerTable& servers, v1::Chunk& chunk);

// Returns the live replica of a sealed or parked chunk that a client's scan prefers too, or none.
ServerId ChooseSearchedReplica(const ChunkTable& chunks, const ServerTable& servers,
                               ChunkHandle handle);

// Returns true if clients must read the chunk from the bucket: it is cold, or it is archived and no
// live server has its bytes.
bool IsReadFromBucket(const ChunkTable& chunks, const ServerTable& servers, const v1::Chunk& chunk);

// Returns the live server that reads the chunk from the bucket, or null if none can. Adjacent
// chunks of a file get the same server, so that it can read ahead.
const ServerState* ChooseBucketReader(const ChunkTable& chunks, const ServerTable& servers,
                                      const v1::Chunk& chunk);

}  // namespace appendfs
