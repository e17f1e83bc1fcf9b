#pragma once

#include <cstdint>

#include "proto/meta_log.pb.h"

namespace appendfs {

// Functions on ChunkRecord.objects, the archived prefix of a chunk.

// Return the length and the checksum of that prefix.
uint64_t ArchivedLength(const v1::ChunkRecord& record);
uint32_t ArchivedCrc32c(const v1::ChunkRecord& record);
// Returns the size of the objects in the bucket.
uint64_t StoredBytes(const v1::ChunkRecord& record);

// Returns true if the chunk is sealed or parked, so that the record has its length and checksum.
bool HasKnownLength(const v1::Chunk& chunk);
// Returns true if the chunk is sealed or parked, and its objects have all its bytes.
bool IsFullyArchived(const v1::ChunkRecord& record);
// Returns true if the objects contradict the length or the checksum of a sealed or parked chunk.
bool HasWrongObjects(const v1::ChunkRecord& record);

// Returns the first object that a check has found damaged, or null.
const v1::ArchiveObject* FirstDamagedObject(const v1::ChunkRecord& record);
// Returns true if an object is damaged, and an operator has not accepted that.
bool HasUnresolvedDamage(const v1::ChunkRecord& record);
// Returns true if an object is damaged, and the chunk was not known to have a replica.
bool IsLostInArchive(const v1::ChunkRecord& record);

// Returns the id of the last object, or 0. Every change of the objects changes it.
uint64_t LastObjectId(const v1::ChunkRecord& record);

// Seals the chunk with exactly the bytes of its objects, for when its replicas are lost.
void SealAtArchivedLength(v1::ChunkRecord& record);

}  // namespace appendfs
