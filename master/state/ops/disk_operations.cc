// The operation that records how far the chunkservers' disks have got.

#include <optional>

#include "master/state/disk_positions.h"
#include "master/state/ops/operation.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {

absl::Status ApplyRecordDisks(const v1::RecordDisksOp& request, Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(uint64_t losses, CountLosses(operation.tables));
  for (const v1::RecordDisksOp::Server& server : request.servers()) {
    const std::string key = layout::IdKey(ServerId(server.server_id()));
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ServerRecord> record,
                              GetRecord<v1::ServerRecord>(operation.tables, Table::kServers, key));
    if (!record) continue;
    for (const v1::DiskPosition& disk : server.disks())
      RaisePosition(*record->mutable_disks(), disk.disk_id(), disk.position());
    record->set_disks_start_id(server.start_id());
    if (server.lost_writes()) {
      record->set_last_loss(++losses);
      PutNumber(operation.tables, kLossesKey, losses);
    }
    PutRecord(operation.tables, Table::kServers, key, *record);
  }
  operation.result.set_id(losses);
  return absl::OkStatus();
}

}  // namespace appendfs
