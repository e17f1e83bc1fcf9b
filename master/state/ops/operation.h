#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "common/ids.h"
#include "common/master_rpcs.h"
#include "common/permissions.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The context of one operation while it is applied. The handlers are declared below, grouped by
// source file. On success, a handler changes `tables`, fills `result` and returns OK. To refuse the
// operation, it returns any error except INPUT_OUTPUT, and its changes are discarded. INPUT_OUTPUT
// means that the tables cannot be read.
struct Operation {
  const v1::MetaOp& op;
  KeyValueTransaction& tables;
  v1::MetaResult& result;

  uint64_t now_ns() const { return op.now_ns(); }
};

// An operation that rewrites many inodes stops after this many bytes, and leaves the rest to the
// next one. Its changes are replicated in one message, and a file with a thousand appending clients
// can have a record of a megabyte.
inline constexpr size_t kBytesPerStep = 128u << 10;

inline constexpr uint32_t kPermissionBits = 07777;

// The clients' mutations: ApplyMakeNode, ApplyRename and so on, one for each MUTATION row in
// common/master_rpcs.h (nodes.cc, rename.cc, attributes.cc, xattrs.cc).
#define APPENDFS_DECLARE_APPLY(Name, Request, ...) \
  absl::Status Apply##Name(const v1::Request& request, Operation& operation);
APPENDFS_FOR_EACH_MUTATION(APPENDFS_DECLARE_APPLY)
#undef APPENDFS_DECLARE_APPLY

// Inodes that have lost their last name (removal.cc).
absl::Status ApplyPurgeOrphans(const v1::PurgeOrphansOp& request, Operation& operation);

// Operations on the trash (trash_operations.cc).
absl::Status ApplySetTrash(const v1::SetTrashOp& request, Operation& operation);
absl::Status ApplyRestoreTrash(const v1::RestoreTrashOp& request, Operation& operation);
absl::Status ApplyPurgeTrash(const v1::PurgeTrashOp& request, Operation& operation);

// Operations on quotas (quota_operations.cc).
absl::Status ApplySetQuota(const v1::SetQuotaOp& request, Operation& operation);
absl::Status ApplyCountQuotas(const v1::CountQuotasOp& request, Operation& operation);

// Operations on sessions, chunkservers, settings and counters (cluster_operations.cc).
absl::Status ApplyOpenSession(const v1::OpenSessionOp& request, Operation& operation);
absl::Status ApplyNoteLocks(const v1::NoteLocksOp& request, Operation& operation);
absl::Status ApplyNoteSpool(const v1::NoteSpoolOp& request, Operation& operation);
absl::Status ApplyNoteSpools(const v1::NoteSpoolsOp& request, Operation& operation);
absl::Status ApplyEndSessions(const v1::EndSessionsOp& request, Operation& operation);
absl::Status ApplyStartMaster(Operation& operation);
absl::Status ApplyAddServer(const v1::AddServerOp& request, Operation& operation);
absl::Status ApplySetServer(const v1::SetServerOp& request, Operation& operation);
absl::Status ApplyForgetServer(const v1::ForgetServerOp& request, Operation& operation);
absl::Status ApplySetFleet(const v1::SetFleetOp& request, Operation& operation);
absl::Status ApplyRecordDisks(const v1::RecordDisksOp& request, Operation& operation);
absl::Status ApplyChangeSetting(const v1::ChangeSettingOp& request, Operation& operation);
absl::Status ApplyReserveHandles(const v1::ReserveHandlesOp& request, Operation& operation);

// The quarantine of unknown replicas (quarantine_records.cc).
absl::Status ApplyNoteQuarantine(const v1::NoteQuarantineOp& request, Operation& operation);

// Operations on chunks (chunks.cc, merging.cc, dedup_operations.cc).
absl::Status ApplyAllocateChunk(const v1::AllocateChunkOp& request, Operation& operation);
absl::Status ApplyBeginRecovery(const v1::BeginRecoveryOp& request, Operation& operation);
absl::Status ApplySealChunk(const v1::SealChunkOp& request, Operation& operation);
absl::Status ApplyReopenChunk(const v1::ReopenChunkOp& request, Operation& operation);
absl::Status ApplyParkChunk(const v1::ParkChunkOp& request, Operation& operation);
absl::Status ApplyMergeChunks(const v1::MergeChunksOp& request, Operation& operation);
absl::Status ApplyForgetGarbage(const v1::ForgetGarbageOp& request, Operation& operation);
absl::Status ApplyForgetClients(const v1::ForgetClientsOp& request, Operation& operation);

// Authentication (identity_operations.cc, key_operations.cc, authority_operations.cc).
absl::Status ApplyFoundAuthority(const v1::FoundAuthorityOp& request, Operation& operation);
absl::Status ApplyAddInvitation(const v1::AddInvitationOp& request, Operation& operation);
absl::Status ApplyRemoveInvitation(const v1::RemoveInvitationOp& request, Operation& operation);
absl::Status ApplyAgeInvitations(const v1::AgeInvitationsOp& request, Operation& operation);
absl::Status ApplyJoin(const v1::JoinOp& request, Operation& operation);
absl::Status ApplyBindIdentity(const v1::BindIdentityOp& request, Operation& operation);
absl::Status ApplyEndIdentity(const v1::EndIdentityOp& request, Operation& operation);
absl::Status ApplyRefuseOpen(const v1::RefuseOpenOp& request, Operation& operation);
absl::Status ApplyRenewKey(const v1::RenewKeyOp& request, Operation& operation);
absl::Status ApplyNoteKeys(const v1::NoteKeysOp& request, Operation& operation);
absl::Status ApplyReplaceAuthority(const v1::ReplaceAuthorityOp& request, Operation& operation);
absl::Status ApplyNoteOutsider(const v1::NoteOutsiderOp& request, Operation& operation);

// Hosts that have stopped (retirement_operations.cc).
absl::Status ApplyRetireHosts(const v1::RetireHostsOp& request, Operation& operation);

// Guests and their directories (export_operations.cc).
absl::Status ApplyExportDirectory(const v1::ExportDirectoryOp& request, Operation& operation);
absl::Status ApplyChangeExport(const v1::ChangeExportOp& request, Operation& operation);
absl::Status ApplyChangeGrantKey(const v1::ChangeGrantKeyOp& request, Operation& operation);
absl::Status ApplyReleaseExports(Operation& operation);
// Gives the subdirectory `name` of an invitation's directory to a new guest, and returns it.
absl::StatusOr<InodeId> ExportHostDirectory(const v1::Export& invited, const std::string& name,
                                            Operation& operation);

// Retention (retention_operations.cc, digest_operations.cc).
absl::Status ApplySetRetention(const v1::SetRetentionOp& request, Operation& operation);
absl::Status ApplyPassTime(const v1::PassTimeOp& request, Operation& operation);
absl::Status ApplySealFile(const v1::SealFileOp& request, Operation& operation);
absl::Status ApplyNoteDigests(const v1::NoteDigestsOp& request, Operation& operation);

// The compression policy (compression_operations.cc).
absl::Status ApplySetCompression(const v1::SetCompressionOp& request, Operation& operation);

// Expiry (expiry_operations.cc).
absl::Status ApplySetExpiry(const v1::SetExpiryOp& request, Operation& operation);
absl::Status ApplyExpire(const v1::ExpireOp& request, Operation& operation);

// Rotation (rotation_operations.cc). An empty file is left as it is, with an empty result.
absl::Status ApplySetRotation(const v1::SetRotationOp& request, Operation& operation);
absl::Status ApplyRotate(const v1::RotateOp& request, Operation& operation);

// The archive (archive_operations.cc).
absl::Status ApplySetArchiveRule(const v1::SetArchiveRuleOp& request, Operation& operation);
absl::Status ApplyArchiveChunks(const v1::ArchiveChunksOp& request, Operation& operation);
absl::Status ApplyNoteArchiveDamage(const v1::NoteArchiveDamageOp& request, Operation& operation);

}  // namespace appendfs
