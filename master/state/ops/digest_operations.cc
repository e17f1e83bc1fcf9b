// Stores the SHA-256 digests of chunks that belong to retained files.

#include <optional>

#include "master/state/ops/operation.h"
#include "master/tables/records.h"

namespace appendfs {

absl::Status ApplyNoteDigests(const v1::NoteDigestsOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  for (const v1::NoteDigestsOp::Item& item : request.items()) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ChunkRecord> record,
                              FindChunk(tables, ChunkHandle(item.handle())));
    if (!record || record->chunk().state() != v1::SEALED || !record->sha256().empty()) continue;
    record->set_sha256(item.sha256());
    PutChunk(tables, *record);
  }
  return absl::OkStatus();
}

}  // namespace appendfs
