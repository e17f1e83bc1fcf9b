#include "master/state/spool_records.h"

#include <string>

#include "common/str_cat.h"
#include "master/tables/layout.h"

namespace appendfs {
namespace {

std::string SpoolTombstoneKey(ClientId client) { return StrCat("delivered_spool.", client); }

std::string PathClaimKey(const v1::PathClaim& claim) {
  return StrCat("path_claim.", claim.path_id());
}

absl::StatusOr<v1::PathClaimRecord> GetPathClaims(const KeyValueReader& tables,
                                                  const v1::PathClaim& claim) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<v1::PathClaimRecord> record,
      GetRecord<v1::PathClaimRecord>(tables, Table::kMeta, PathClaimKey(claim)));
  return record.value_or(v1::PathClaimRecord());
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
                                      const v1::PathClaim& claim) {
  APPENDFS_ASSIGN_OR_RETURN(v1::PathClaimRecord record, GetPathClaims(tables, claim));
  const uint64_t taken = AddGrant(record, client, claim);
  PutRecord(tables, Table::kMeta, PathClaimKey(claim), record);
  return taken;
}

absl::StatusOr<uint64_t> PeekPathClaim(const KeyValueReader& tables, ClientId client,
                                       const v1::PathClaim& claim) {
  APPENDFS_ASSIGN_OR_RETURN(v1::PathClaimRecord record, GetPathClaims(tables, claim));
  return AddGrant(record, client, claim);
}

}  // namespace appendfs
