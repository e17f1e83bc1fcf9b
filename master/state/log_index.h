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

// The log index of a directory lets readers ignore its old files (docs/design/following.md). It has
// the directory's entries without the rotated files, and the files of each log by their offset.
//
// It is derived from the entries, and readers get the same results without it. So it needs no table
// format of its own: after a leader that does not maintain it, it is built again.

// Returns true if the directory's index is complete and up to date.
absl::StatusOr<bool> HasLogIndex(const KeyValueReader& tables, const v1::InodeRecord& directory);

// Return the prefixes of the keys for the entries, which end in a name, and for one log's files.
std::string IndexedNamesPrefix(InodeId directory);
std::string IndexedLogPrefix(InodeId directory, InodeId log);

// Add or remove the rows of one entry. The rows depend on the file's log id and on whether it is
// rotated, so remove them before those change.
absl::Status AddToLogIndex(KeyValueTransaction& tables, InodeId directory, std::string_view name,
                           const v1::DentryRecord& entry);
absl::Status RemoveFromLogIndex(KeyValueTransaction& tables, InodeId directory,
                                std::string_view name, InodeId inode);

// Builds the next part of the directory's index, unless it is complete. Each rotation calls this,
// and so indexes several hundred entries for the one that it adds.
absl::Status AdvanceLogIndex(KeyValueTransaction& tables, InodeId directory);

// Returns false if the index counts as complete, but differs from the directory's entries.
absl::StatusOr<bool> IsLogIndexCorrect(const KeyValueReader& tables,
                                       const v1::InodeRecord& directory);

}  // namespace appendfs
