#include "master/state/ops/namespace_state_machine.h"

#include <optional>
#include <utility>
#include <vector>

#include "common/planted.h"
#include "common/str_cat.h"
#include "master/state/format.h"
#include "master/state/late_ranges.h"
#include "master/state/ops/mutations.h"
#include "master/state/ops/operation.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status Dispatch(Operation& operation) {
  const v1::MetaOp& op = operation.op;
  switch (op.op_case()) {
#define APPENDFS_APPLY(Name, Request, Response, field, ...) \
  case v1::MetaOp::k##Name: return Apply##Name(op.field(), operation);
    APPENDFS_FOR_EACH_MUTATION(APPENDFS_APPLY)
#undef APPENDFS_APPLY
    case v1::MetaOp::kOpenSession: return ApplyOpenSession(op.open_session(), operation);
    case v1::MetaOp::kNoteLocks: return ApplyNoteLocks(op.note_locks(), operation);
    case v1::MetaOp::kNoteSpool: return ApplyNoteSpool(op.note_spool(), operation);
    case v1::MetaOp::kNoteSpools: return ApplyNoteSpools(op.note_spools(), operation);
    case v1::MetaOp::kEndSessions: return ApplyEndSessions(op.end_sessions(), operation);
    case v1::MetaOp::kPurgeOrphans: return ApplyPurgeOrphans(op.purge_orphans(), operation);
    case v1::MetaOp::kStartMaster: return ApplyStartMaster(operation);
    case v1::MetaOp::kRaiseClusterVersion:
      APPENDFS_RETURN_IF_ERROR(RaiseClusterVersion(operation.tables, op.raise_cluster_version()));
      return FoldLateRanges(operation.tables);
    case v1::MetaOp::kAddServer: return ApplyAddServer(op.add_server(), operation);
    case v1::MetaOp::kReserveHandles: return ApplyReserveHandles(op.reserve_handles(), operation);
    case v1::MetaOp::kSetServer: return ApplySetServer(op.set_server(), operation);
    case v1::MetaOp::kForgetServer: return ApplyForgetServer(op.forget_server(), operation);
    case v1::MetaOp::kSetFleet: return ApplySetFleet(op.set_fleet(), operation);
    case v1::MetaOp::kChangeSetting: return ApplyChangeSetting(op.change_setting(), operation);
    case v1::MetaOp::kAllocateChunk: return ApplyAllocateChunk(op.allocate_chunk(), operation);
    case v1::MetaOp::kBeginRecovery: return ApplyBeginRecovery(op.begin_recovery(), operation);
    case v1::MetaOp::kSealChunk: return ApplySealChunk(op.seal_chunk(), operation);
    case v1::MetaOp::kReopenChunk: return ApplyReopenChunk(op.reopen_chunk(), operation);
    case v1::MetaOp::kParkChunk: return ApplyParkChunk(op.park_chunk(), operation);
    case v1::MetaOp::kMergeChunks: return ApplyMergeChunks(op.merge_chunks(), operation);
    case v1::MetaOp::kForgetClients: return ApplyForgetClients(op.forget_clients(), operation);
    case v1::MetaOp::kForgetGarbage: return ApplyForgetGarbage(op.forget_garbage(), operation);
    case v1::MetaOp::kRecordDisks: return ApplyRecordDisks(op.record_disks(), operation);
    case v1::MetaOp::kNoteQuarantine: return ApplyNoteQuarantine(op.note_quarantine(), operation);
    case v1::MetaOp::kSetTrash: return ApplySetTrash(op.set_trash(), operation);
    case v1::MetaOp::kRestoreTrash: return ApplyRestoreTrash(op.restore_trash(), operation);
    case v1::MetaOp::kPurgeTrash: return ApplyPurgeTrash(op.purge_trash(), operation);
    case v1::MetaOp::kSetQuota: return ApplySetQuota(op.set_quota(), operation);
    case v1::MetaOp::kCountQuotas: return ApplyCountQuotas(op.count_quotas(), operation);
    case v1::MetaOp::kFoundAuthority: return ApplyFoundAuthority(op.found_authority(), operation);
    case v1::MetaOp::kAddInvitation: return ApplyAddInvitation(op.add_invitation(), operation);
    case v1::MetaOp::kRemoveInvitation:
      return ApplyRemoveInvitation(op.remove_invitation(), operation);
    case v1::MetaOp::kAgeInvitations: return ApplyAgeInvitations(op.age_invitations(), operation);
    case v1::MetaOp::kJoin: return ApplyJoin(op.join(), operation);
    case v1::MetaOp::kBindIdentity: return ApplyBindIdentity(op.bind_identity(), operation);
    case v1::MetaOp::kEndIdentity: return ApplyEndIdentity(op.end_identity(), operation);
    case v1::MetaOp::kRefuseOpen: return ApplyRefuseOpen(op.refuse_open(), operation);
    case v1::MetaOp::kChangeExport: return ApplyChangeExport(op.change_export(), operation);
    case v1::MetaOp::kChangeGrantKey: return ApplyChangeGrantKey(op.change_grant_key(), operation);
    case v1::MetaOp::kSetRetention: return ApplySetRetention(op.set_retention(), operation);
    case v1::MetaOp::kPassTime: return ApplyPassTime(op.pass_time(), operation);
    case v1::MetaOp::kSealFile: return ApplySealFile(op.seal_file(), operation);
    case v1::MetaOp::kNoteDigests: return ApplyNoteDigests(op.note_digests(), operation);
    case v1::MetaOp::kSetCompression: return ApplySetCompression(op.set_compression(), operation);
    case v1::MetaOp::kExportDirectory:
      return ApplyExportDirectory(op.export_directory(), operation);
    case v1::MetaOp::kRenewKey: return ApplyRenewKey(op.renew_key(), operation);
    case v1::MetaOp::kNoteKeys: return ApplyNoteKeys(op.note_keys(), operation);
    case v1::MetaOp::kReplaceAuthority:
      return ApplyReplaceAuthority(op.replace_authority(), operation);
    case v1::MetaOp::kNoteOutsider: return ApplyNoteOutsider(op.note_outsider(), operation);
    case v1::MetaOp::kReleaseExports: return ApplyReleaseExports(operation);
    case v1::MetaOp::kRetireHosts: return ApplyRetireHosts(op.retire_hosts(), operation);
    case v1::MetaOp::kSetExpiry: return ApplySetExpiry(op.set_expiry(), operation);
    case v1::MetaOp::kExpire: return ApplyExpire(op.expire(), operation);
    case v1::MetaOp::kSetRotation: return ApplySetRotation(op.set_rotation(), operation);
    case v1::MetaOp::kRotate: return ApplyRotate(op.rotate(), operation);
    case v1::MetaOp::kSetArchiveRule: return ApplySetArchiveRule(op.set_archive_rule(), operation);
    case v1::MetaOp::kArchiveChunks: return ApplyArchiveChunks(op.archive_chunks(), operation);
    case v1::MetaOp::kNoteArchiveDamage:
      return ApplyNoteArchiveDamage(op.note_archive_damage(), operation);
    case v1::MetaOp::kSetArchive:
      PutRecord(operation.tables, Table::kMeta, layout::kArchiveKey, op.set_archive().record());
      return absl::OkStatus();
    case v1::MetaOp::kNoteLate: return PutLateRanges(operation.tables, op.note_late());
    case v1::MetaOp::OP_NOT_SET: break;
  }
  return MakeError(v1::INVALID, "this master does not support the operation");
}

// Returns the other inodes to include in the result of a namespace mutation. A client that creates
// or removes an entry usually reads its directory next.
std::vector<InodeId> OtherChangedInodes(const v1::MetaOp& op, const v1::MetaResult& result) {
  switch (op.op_case()) {
    case v1::MetaOp::kMakeNode: return {InodeId(op.make_node().parent())};
    case v1::MetaOp::kUnlink: return {InodeId(op.unlink().parent())};
    case v1::MetaOp::kRename: {
      const InodeId from(op.rename().parent()), to(op.rename().new_parent());
      const InodeId renamed(result.rename().inode());
      return from == to ? std::vector{from, renamed} : std::vector{from, to, renamed};
    }
    default: return {};
  }
}

absl::Status ApplyOnce(const v1::MetaOp& op, Overlay& tables, v1::MetaResult& result) {
  const v1::MutationId* mutation = MutationOf(op);
  if (mutation) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::MetaResult> before, FindResult(tables, *mutation));
    if (before && !PLANTED(kRepeatMutation)) {
      result = *std::move(before);
      result.set_kept(true);
      return absl::OkStatus();
    }
  }
  Operation operation{op, tables, result};
  APPENDFS_RETURN_IF_ERROR(Dispatch(operation));
  if (!mutation || tables.empty()) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(StoreResult(tables, *mutation, result));
  result.set_kept(true);
  for (InodeId inode : OtherChangedInodes(op, result)) {
    APPENDFS_ASSIGN_OR_RETURN(*result.add_changed(), GetEntry(tables, inode));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<v1::MetaResult> NamespaceStateMachine::Apply(const v1::MetaOp& op,
                                                            KeyValueTransaction& tables) {
  Overlay changes(&tables);
  v1::MetaResult result;
  absl::Status status = ApplyOnce(op, changes, result);
  if (status.ok() && changes.bytes() > max_bytes_)
    status = MakeError(v1::TOO_LARGE,
                       StrCat("an operation would change ", changes.bytes(),
                              " bytes of metadata, but the limit for replication is ", max_bytes_));
  if (status.ok()) {
    changes.ForEach([this](Table table, std::string_view key, const auto& value) {
      if (table == Table::kQuotas && policy_observer_)
        policy_observer_(layout::DecodeNumber(key).value_or(0), value.value_or(""));
    });
    if (observer_) observer_(changes);
    changes.MoveInto(tables);
    return result;
  }
  if (HasReason(status, v1::INPUT_OUTPUT)) return status;
  v1::MetaResult refusal;
  *refusal.mutable_error() = ToProto(status);
  return refusal;
}

}  // namespace appendfs
