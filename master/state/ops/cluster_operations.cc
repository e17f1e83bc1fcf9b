// The operations on client sessions, chunkservers, leader incarnations, settings and chunk handles.

#include <optional>
#include <string>

#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/incarnations.h"
#include "master/state/lost_names.h"
#include "master/state/ops/mutations.h"
#include "master/state/ops/operation.h"
#include "master/state/spool_records.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint32_t kMaxReservation = 1u << 20;

absl::StatusOr<std::optional<v1::ServerRecord>> FindServer(const KeyValueReader& tables,
                                                           ServerId server) {
  return GetRecord<v1::ServerRecord>(tables, Table::kServers, layout::IdKey(server));
}

}  // namespace

absl::Status ApplyOpenSession(const v1::OpenSessionOp& request, Operation& operation) {
  // A session may be too short for the leader to see it.
  APPENDFS_ASSIGN_OR_RETURN(auto host, FindIdentity(operation.tables, request.identity()));
  if (host && host->has_stopped_at_ms()) {
    host->clear_stopped_at_ms();
    PutIdentity(operation.tables, request.identity(), *host);
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool resumed, ResumeSpool(operation.tables, request));
  if (resumed) {
    operation.result.set_id(request.resume_client_id());
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(uint64_t client,
                            TakeNumbers(operation.tables, layout::kNextClientKey, 1));
  v1::SessionRecord record;
  record.set_description(request.description());
  record.set_opened_ns(operation.now_ns());
  record.set_has_no_locks(true);
  record.set_identity(request.identity());
  record.set_spool(request.spool());
  record.set_spool_owner(request.spool_owner());
  if (request.spool()) {
    record.mutable_report()->set_host(request.host());
    record.mutable_report()->set_heard_ns(operation.now_ns());
  }
  record.set_keeps_removed(request.keeps_removed());
  PutRecord(operation.tables, Table::kSessions, layout::IdKey(ClientId(client)), record);
  operation.result.set_id(client);
  return absl::OkStatus();
}

absl::Status ApplyNoteLocks(const v1::NoteLocksOp& request, Operation& operation) {
  const std::string key = layout::IdKey(ClientId(request.client_id()));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::SessionRecord> record,
                            GetRecord<v1::SessionRecord>(operation.tables, Table::kSessions, key));
  if (!record)
    return MakeError(v1::SESSION_EXPIRED,
                     StrCat("client ", request.client_id(), " has no session: open a new one"));
  if (!record->has_no_locks()) return absl::OkStatus();
  record->clear_has_no_locks();
  PutRecord(operation.tables, Table::kSessions, key, *record);
  return absl::OkStatus();
}

absl::Status ApplyNoteSpool(const v1::NoteSpoolOp& request, Operation& operation) {
  const std::string key = layout::IdKey(ClientId(request.client_id()));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::SessionRecord> record,
                            GetRecord<v1::SessionRecord>(operation.tables, Table::kSessions, key));
  if (!record || !record->spool())
    return MakeError(v1::SESSION_EXPIRED,
                     StrCat("client ", request.client_id(), " is not a spool session"));
  if (request.has_path_claim()) {
    APPENDFS_ASSIGN_OR_RETURN(
        const uint64_t taken,
        PutPathClaim(operation.tables, ClientId(request.client_id()), request.path_claim()));
    operation.result.set_id(taken);
  }
  if (request.has_silent_since_ns()) record->set_silent_since_ns(request.silent_since_ns());
  if (request.has_identity()) record->set_identity(request.identity());
  if (request.has_superseded()) record->set_superseded(request.superseded());
  if (request.has_report()) *record->mutable_report() = request.report();
  // The owner may have returned since the leader proposed a dismissal.
  if (request.has_dismissed())
    record->set_dismissed(request.dismissed() &&
                          (record->silent_since_ns() != 0 || record->superseded()));
  if (request.copied_through() > record->copied_through())
    record->set_copied_through(request.copied_through());
  PutRecord(operation.tables, Table::kSessions, key, *record);
  return absl::OkStatus();
}

absl::Status ApplyNoteSpools(const v1::NoteSpoolsOp& request, Operation& operation) {
  for (const v1::NoteSpoolOp& spool : request.spools()) {
    absl::Status noted = ApplyNoteSpool(spool, operation);
    if (!noted.ok() && !HasReason(noted, v1::SESSION_EXPIRED)) return noted;
  }
  return absl::OkStatus();
}

absl::Status ApplyEndSessions(const v1::EndSessionsOp& request, Operation& operation) {
  for (uint64_t number : request.client_ids()) {
    if (request.delivered())
      APPENDFS_RETURN_IF_ERROR(PutSpoolTombstone(operation.tables, ClientId(number)));
    APPENDFS_RETURN_IF_ERROR(ForgetClient(operation.tables, ClientId(number)));
  }
  return absl::OkStatus();
}

absl::Status ApplyStartMaster(Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(uint64_t before,
                            TakeNumbers(operation.tables, layout::kIncarnationKey, 1));
  // Tables from before the cluster version have the lowest format that their features needed.
  APPENDFS_RETURN_IF_ERROR(RaiseClusterVersion(operation.tables, layout::kPreviousFormatVersion));
  APPENDFS_RETURN_IF_ERROR(TakeOverReaderTables(operation.tables, before + 1, operation.now_ns()));
  operation.result.set_id(before + 1);
  return RecordIncarnation(operation.tables, before + 1, operation.now_ns());
}

absl::Status ApplyAddServer(const v1::AddServerOp& request, Operation& operation) {
  if (request.address().empty()) return MakeError(v1::INVALID, "a server without an address");
  uint64_t server = request.server_id();
  APPENDFS_ASSIGN_OR_RETURN(uint64_t next, GetNumber(operation.tables, layout::kNextServerKey));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ServerRecord> record,
                            FindServer(operation.tables, ServerId(server)));
  if (!record && server != 0 && server < next && !request.joined_since_backup())
    return MakeError(v1::WRONG_SERVER, StrCat("server ", server, " has been removed"));
  if (server == 0) server = next;
  if (server >= next) PutNumber(operation.tables, layout::kNextServerKey, server + 1);
  if (!record) record.emplace();
  if (request.server_id() == 0) record->set_start_id(request.start_id());
  record->set_address(request.address());
  record->set_domain(request.domain());
  PutRecord(operation.tables, Table::kServers, layout::IdKey(ServerId(server)), *record);
  operation.result.set_id(server);
  return RaiseStateNumber(operation.tables);
}

absl::Status ApplySetServer(const v1::SetServerOp& request, Operation& operation) {
  const ServerId server(request.server_id());
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ServerRecord> record,
                            FindServer(operation.tables, server));
  if (!record) return MakeError(v1::NO_ENTRY, StrCat("there is no server ", server));
  if (request.has_draining()) record->set_draining(request.draining());
  if (request.has_maintenance_until_ns())
    record->set_maintenance_until_ns(request.maintenance_until_ns());
  if (request.has_drained_disks()) *record->mutable_drained_disks() = request.drained_disks();
  PutRecord(operation.tables, Table::kServers, layout::IdKey(server), *record);
  return absl::OkStatus();
}

absl::Status ApplyForgetServer(const v1::ForgetServerOp& request, Operation& operation) {
  const ServerId server(request.server_id());
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ServerRecord> record,
                            FindServer(operation.tables, server));
  if (!record) return MakeError(v1::NO_ENTRY, StrCat("there is no server ", server));
  operation.tables.Delete(Table::kServers, layout::IdKey(server));
  return RevokeIdentityOf(server, operation.tables);
}

absl::Status ApplySetFleet(const v1::SetFleetOp& request, Operation& operation) {
  PutRecord(operation.tables, Table::kMeta, layout::kFleetSettingsKey, request.settings());
  return absl::OkStatus();
}

absl::Status ApplyChangeSetting(const v1::ChangeSettingOp& request, Operation& operation) {
  const std::string key = StrCat(layout::kSettingPrefix, request.name());
  if (request.has_value()) {
    PutNumber(operation.tables, key, request.value());
    return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<std::string> first,
      operation.tables.Get(Table::kMeta, StrCat(layout::kFirstSettingPrefix, request.name())));
  if (first)
    operation.tables.Put(Table::kMeta, key, *first);
  else
    operation.tables.Delete(Table::kMeta, key);
  return absl::OkStatus();
}

absl::Status ApplyReserveHandles(const v1::ReserveHandlesOp& request, Operation& operation) {
  if (request.count() == 0 || request.count() > kMaxReservation)
    return MakeError(v1::INVALID, StrCat("a reservation of ", request.count(), " handles"));
  APPENDFS_ASSIGN_OR_RETURN(uint64_t first,
                            TakeNumbers(operation.tables, layout::kNextHandleKey, request.count()));
  operation.result.set_id(first);
  return absl::OkStatus();
}

}  // namespace appendfs
