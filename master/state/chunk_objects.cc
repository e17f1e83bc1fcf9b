#include "master/state/chunk_objects.h"

#include <algorithm>

#include "common/util/crc32c.h"

namespace appendfs {

uint64_t ArchivedLength(const v1::ChunkRecord& record) {
  uint64_t length = 0;
  for (const v1::ArchiveObject& object : record.objects()) length += object.length();
  return length;
}

uint32_t ArchivedCrc32c(const v1::ChunkRecord& record) {
  uint32_t crc32c = 0;
  for (const v1::ArchiveObject& object : record.objects())
    crc32c = CombineCrc32c(crc32c, object.crc32c(), object.length());
  return crc32c;
}

uint64_t StoredBytes(const v1::ChunkRecord& record) {
  uint64_t bytes = 0;
  for (const v1::ArchiveObject& object : record.objects()) bytes += object.stored_bytes();
  return bytes;
}

bool HasKnownLength(const v1::Chunk& chunk) {
  return chunk.state() == v1::SEALED || chunk.state() == v1::PARKED;
}

bool IsFullyArchived(const v1::ChunkRecord& record) {
  return HasKnownLength(record.chunk()) && ArchivedLength(record) == record.chunk().length();
}

bool HasWrongObjects(const v1::ChunkRecord& record) {
  const v1::Chunk& chunk = record.chunk();
  if (record.objects().empty() || !HasKnownLength(chunk)) return false;
  const uint64_t length = ArchivedLength(record);
  return length > chunk.length() ||
         (length == chunk.length() && ArchivedCrc32c(record) != chunk.crc32c());
}

const v1::ArchiveObject* FirstDamagedObject(const v1::ChunkRecord& record) {
  for (const v1::ArchiveObject& object : record.objects())
    if (object.damage() != v1::ArchiveObject::NO_DAMAGE) return &object;
  return nullptr;
}

bool HasUnresolvedDamage(const v1::ChunkRecord& record) {
  return std::ranges::any_of(record.objects(), [](const v1::ArchiveObject& object) {
    return object.damage() != v1::ArchiveObject::NO_DAMAGE && !object.is_loss_accepted();
  });
}

bool IsLostInArchive(const v1::ChunkRecord& record) {
  return record.chunk().tier() != v1::TIER_LOCAL && FirstDamagedObject(record) != nullptr;
}

uint64_t LastObjectId(const v1::ChunkRecord& record) {
  return record.objects().empty() ? 0 : record.objects().rbegin()->id();
}

void SealAtArchivedLength(v1::ChunkRecord& record) {
  if (!IsFullyArchived(record)) record.clear_sha256();
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_state(v1::SEALED);
  chunk.set_tier(v1::TIER_ARCHIVED);
  chunk.set_length(ArchivedLength(record));
  chunk.set_crc32c(ArchivedCrc32c(record));
  chunk.clear_primary_id();
  record.clear_memory();
  record.clear_is_from_backup();
}

}  // namespace appendfs
