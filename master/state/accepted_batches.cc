#include "master/state/accepted_batches.h"

#include <optional>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/dormant_entries.h"
#include "master/tables/records.h"

namespace appendfs {

absl::StatusOr<v1::ClientMemory> AcceptedBatches(const KeyValueReader& tables, InodeId sealed,
                                                 ClientId client) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables, sealed));
  v1::DedupMemory dedup = file.memory();
  if (file.tail_handle() != 0 && !file.tail_sealed()) {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> tail,
                              FindChunk(tables, ChunkHandle(file.tail_handle())));
    // A parked tail is final too: it can stay parked for a long time, but is never reopened.
    if (!tail || tail->chunk().state() != v1::PARKED)
      return MakeError(v1::NOT_READY, StrCat("inode ", sealed, " is being sealed"));
    dedup = tail->memory();
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ClientMemory> dormant,
                            FindDormantEntry(tables, LogIdOf(file.attributes()), client));
  if (dormant) *dedup.add_clients() = *dormant;
  for (v1::ClientMemory& of : *dedup.mutable_clients()) {
    if (ClientId(of.client_id()) != client) continue;
    for (v1::ClientMemory::Outcome& one : *of.mutable_outcomes())
      one.set_offset(one.has_log_offset() ? one.log_offset()
                                          : file.attributes().log_offset() + one.offset());
    return of;
  }
  v1::ClientMemory nothing;
  nothing.set_client_id(client.value());
  return nothing;
}

}  // namespace appendfs
