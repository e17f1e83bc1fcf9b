#pragma once

#include <string_view>
#include <vector>

#include "common/ids.h"
#include "master/state/ops/operation.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Returns true if a client may have the inode open (MetaOp.open_inodes).
bool IsOpen(const Operation& operation, InodeId inode);

// Decrements the link count of an inode after its directory entry was removed (directories.h). An
// inode without links is purged or moved to the trash. If it is open (MetaOp.open_inodes), it
// becomes an orphan first.
absl::Status DropLink(Operation& operation, InodeId inode, InodeId parent, std::string_view name);

// The limit on chunks that one operation discards, which keeps the replicated message small. The
// remaining chunks stay in the chunk table without an inode, and the inode number stays among the
// orphans until further PurgeOrphansOps have discarded them all. In that case, MetaResult.garbage
// has exactly this size.
inline constexpr int kMaxDiscardedChunks = 1000;

// Deletes an inode that has no links, with its chunks, extended attributes and quota usage.
absl::Status Purge(Operation& operation, const v1::InodeRecord& inode_record);

// Takes an inode out of the orphans. The caller purges it, or moves it to the trash.
absl::Status RemoveOrphan(Operation& operation, const v1::InodeRecord& record);

// Returns DIRECTORY_NOT_EMPTY unless the directory is empty.
absl::Status CheckEmpty(const v1::InodeRecord& directory);

// Returns the inodes that would be purged, or become orphans, if `op` were applied to `tables` now.
// The caller lists the open ones in MetaOp.open_inodes.
absl::StatusOr<std::vector<InodeId>> InodesLosingLastName(const v1::MetaOp& op,
                                                          const KeyValueReader& tables);

// Returns the files that `op` would rename or unlink. Retention needs to know which of them are
// open, so they belong in MetaOp.open_inodes too. Empty in a cluster that never used retention.
absl::StatusOr<std::vector<InodeId>> FilesCheckedByRetention(const v1::MetaOp& op,
                                                             const KeyValueReader& tables);

// Removes the extended attributes of an inode that is purged (xattrs.cc).
absl::Status DiscardXattrs(Operation& operation, const v1::InodeRecord& record);

// Replaces a chunk's records with a garbage record: no file refers to it any more, but its replicas
// still exist. They are kept until `keep_until_ns`.
void DiscardChunk(Operation& operation, const v1::Chunk& chunk, uint64_t keep_until_ns = 0);
// Ends the time for which the chunks that were merged into `handle` are kept. They have the same
// lines, so they must not outlive its file.
absl::Status DiscardMergedParts(Operation& operation, ChunkHandle handle);

}  // namespace appendfs
