#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The log index of a directory lets readers and rules ignore its old files
// (docs/design/following.md). It has the directory's entries without the rotated files, the files
// of each log by their offset, and the rotated files by their age, with their totals.
//
// It is derived from the entries, and readers get the same results without it. So it needs no table
// format of its own: after a leader that does not maintain it, it is built again.

// Returns true if the directory's index is complete and up to date.
absl::StatusOr<bool> HasLogIndex(const KeyValueReader& tables, const v1::InodeRecord& directory);

// Return the prefixes of the keys for the entries, which end in a name, and for one log's files.
std::string IndexedNamesPrefix(InodeId directory);
std::string IndexedLogPrefix(InodeId directory, InodeId log);
// Returns the lowest id from `from` on of a log that has a row, or none.
absl::StatusOr<InodeId> NextIndexedLog(const KeyValueReader& tables, InodeId directory,
                                       InodeId from);

// Returns the prefix of the keys for the rotated files, which continue with a second and a name.
// The second is a lower bound of LastWrittenNs. It is 0 if the file had other hard links when it
// got this name, so at most one name of a file has another.
std::string IndexedAgesPrefix(InodeId directory);

// Add or remove the rows of one entry. The rows depend on the file's log id and on whether it is
// rotated, so remove them before those change. The caller must write `directory`.
absl::Status AddToLogIndex(KeyValueTransaction& tables, v1::InodeRecord& directory,
                           std::string_view name, const v1::DentryRecord& entry);
absl::Status RemoveFromLogIndex(KeyValueTransaction& tables, v1::InodeRecord& directory,
                                std::string_view name, InodeId inode);

// Marks the indexes of all directories as outdated, so that they are built again.
absl::Status VoidLogIndexes(KeyValueTransaction& tables);

// Builds the next part of the directory's index, unless it is complete. Each rotation calls this,
// and so indexes several hundred entries for the one that it adds.
absl::Status AdvanceLogIndex(KeyValueTransaction& tables, InodeId directory);

// Returns false if the index counts as complete, but differs from the directory's entries.
absl::StatusOr<bool> IsLogIndexCorrect(const KeyValueReader& tables,
                                       const v1::InodeRecord& directory);

}  // namespace appendfs
