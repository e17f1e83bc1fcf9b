#include "master/state/spool_records.h"

#include <algorithm>
#include <array>
#include <random>
#include <string>

#include "common/str_cat.h"
#include "master/tables/layout.h"

namespace appendfs {
namespace {

std::string SpoolTombstoneKey(ClientId client) { return StrCat("delivered_spool.", client); }

constexpr std::string_view kPathClaimCountKey = "path_claim_count";
constexpr uint64_t kAllBatches = UINT64_MAX;
// Each grant needs another copy of the spool that has more batches than all copies before it.
constexpr int kMaxGrants = 64;
// The filter has 16 MiB. By the usual formula, it mistakes a new path for an old one with a
// probability of about 1e-10 when it holds a million paths, and 0.2 % at ten million.
constexpr uint64_t kFilterBlocks = 16'384, kFilterBlockBytes = 1024;
constexpr size_t kFilterBitsPerPath = 8;

std::string PathClaimKey(uint64_t path_id) { return StrCat("path_claim.", path_id); }

// The bits of one path in the Bloom filter. The hash function is part of the stored format.
struct FilterBits {
  explicit FilterBits(uint64_t path_id) {
    // The C++ standard defines this generator's output.
    std::mt19937_64 hashes(path_id);
    key = StrCat("path_claim_filter.", hashes() % kFilterBlocks);
    for (uint64_t& bit : bits) bit = hashes() % (kFilterBlockBytes * 8);
  }
  absl::StatusOr<std::string> ReadBlock(const KeyValueReader& tables) const {
    APPENDFS_ASSIGN_OR_RETURN(const auto block, tables.Get(Table::kMeta, key));
    if (block && block->size() != kFilterBlockBytes)
      return MakeError(v1::INPUT_OUTPUT,
                       StrCat("the metadata tables are damaged: ", key, " has the wrong size"));
    return block.value_or(std::string(kFilterBlockBytes, '\0'));
  }

  std::string key;
  std::array<uint64_t, kFilterBitsPerPath> bits;
};

absl::StatusOr<bool> MayBeEvicted(const KeyValueReader& tables, uint64_t path_id) {
  const FilterBits path(path_id);
  APPENDFS_ASSIGN_OR_RETURN(const std::string block, path.ReadBlock(tables));
  return std::ranges::all_of(path.bits,
                             [&](uint64_t bit) { return (block[bit / 8] >> bit % 8 & 1) != 0; });
}

absl::Status EvictPathClaim(KeyValueTransaction& tables, uint64_t path_id) {
  const FilterBits path(path_id);
  APPENDFS_ASSIGN_OR_RETURN(std::string block, path.ReadBlock(tables));
  for (const uint64_t bit : path.bits) block[bit / 8] |= static_cast<char>(1 << bit % 8);
  tables.Put(Table::kMeta, path.key, block);
  tables.Delete(Table::kMeta, PathClaimKey(path_id));
  return absl::OkStatus();
}

// Gives a new path the next of `max_paths` slots, and evicts the path that had that slot.
absl::Status TakePathClaimSlot(KeyValueTransaction& tables, uint64_t path_id, uint64_t max_paths) {
  APPENDFS_ASSIGN_OR_RETURN(const auto counted, tables.Get(Table::kMeta, kPathClaimCountKey));
  if (!counted) PutNumber(tables, kPathClaimCountKey, 0);
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count, TakeNumbers(tables, kPathClaimCountKey, 1));
  const std::string slot = StrCat("path_claim_slot.", count % max_paths);
  if (count >= max_paths) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t oldest, GetNumber(tables, slot));
    APPENDFS_RETURN_IF_ERROR(EvictPathClaim(tables, oldest));
  }
  PutNumber(tables, slot, path_id);
  return absl::OkStatus();
}

// Returns the path's record, which is empty for a new path, or nullopt if it may have been evicted.
absl::StatusOr<std::optional<v1::PathClaimRecord>> GetPathClaims(const KeyValueReader& tables,
                                                                 uint64_t path_id) {
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::PathClaimRecord> record,
      GetRecord<v1::PathClaimRecord>(tables, Table::kMeta, PathClaimKey(path_id)));
  if (record) return record;
  APPENDFS_ASSIGN_OR_RETURN(const bool evicted, MayBeEvicted(tables, path_id));
  if (!evicted) record.emplace();
  return record;
}

// Adds the claim to `record`, and returns the last batch that belongs to another session. A session
// always claims the same batches, so its existing grant means that the claim is a retry.
uint64_t AddGrant(v1::PathClaimRecord& record, ClientId client, const v1::PathClaim& claim) {
  uint64_t taken = 0;
  for (const v1::PathClaimRecord::Grant& grant : record.grants()) {
    if (grant.client_id() == client.value() && grant.through_batch() >= claim.through_batch())
      return taken;
    taken = grant.through_batch();
  }
  if (claim.through_batch() > taken) {
    if (record.grants_size() >= kMaxGrants) return kAllBatches;
    v1::PathClaimRecord::Grant& grant = *record.add_grants();
    grant.set_client_id(client.value());
    grant.set_through_batch(claim.through_batch());
  }
  return taken;
}

}  // namespace

absl::StatusOr<bool> ResumeSpool(KeyValueTransaction& tables, const v1::OpenSessionOp& request) {
  if (!request.spool() || request.resume_client_id() == 0 || request.spool_owner() == 0)
    return false;
  const std::string key = layout::IdKey(ClientId(request.resume_client_id()));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::SessionRecord> record,
                            GetRecord<v1::SessionRecord>(tables, Table::kSessions, key));
  if (!record || !record->spool() || record->identity() != request.identity()) return false;
  if (record->spool_owner() != request.previous_owner() &&
      record->spool_owner() != request.spool_owner())
    return false;
  record->set_spool_owner(request.spool_owner());
  record->set_description(request.description());
  record->clear_silent_since_ns();
  record->clear_superseded();
  record->clear_dismissed();
  PutRecord(tables, Table::kSessions, key, *record);
  return true;
}

absl::Status PutSpoolTombstone(KeyValueTransaction& tables, ClientId client) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<v1::SessionRecord> record,
      GetRecord<v1::SessionRecord>(tables, Table::kSessions, layout::IdKey(client)));
  if (!record || !record->spool()) return absl::OkStatus();
  v1::SessionRecord tombstone;
  tombstone.set_spool(true);
  tombstone.set_identity(record->identity());
  PutRecord(tables, Table::kMeta, SpoolTombstoneKey(client), tombstone);
  return absl::OkStatus();
}

absl::StatusOr<std::optional<v1::SessionRecord>> FindSpoolTombstone(const KeyValueReader& tables,
                                                                    ClientId client) {
  return GetRecord<v1::SessionRecord>(tables, Table::kMeta, SpoolTombstoneKey(client));
}

absl::StatusOr<uint64_t> PutPathClaim(KeyValueTransaction& tables, ClientId client,
                                      const v1::PathClaim& claim, uint64_t max_paths) {
  APPENDFS_ASSIGN_OR_RETURN(auto record, GetPathClaims(tables, claim.path_id()));
  if (!record) return kAllBatches;
  const bool is_new = record->grants().empty();
  const uint64_t taken = AddGrant(*record, client, claim);
  if (record->grants().empty()) return taken;
  if (is_new) APPENDFS_RETURN_IF_ERROR(TakePathClaimSlot(tables, claim.path_id(), max_paths));
  PutRecord(tables, Table::kMeta, PathClaimKey(claim.path_id()), *record);
  return taken;
}

}  // namespace appendfs
