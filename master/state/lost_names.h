#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The latest renames and removals of logs (docs/design/following.md). They show a follower which
// logs have had a path while it was not looking, and how long a removed log was. A sequence is
// at least its time in microseconds since the epoch, so that readers can ask from a time on.

inline constexpr uint64_t kMaxLostNames = 100'000;  // in the whole cluster

// Returns nullopt unless the latest leader has maintained the lost names and the log indexes.
absl::StatusOr<std::optional<v1::ReaderTablesRecord>> FindReaderTables(
    const KeyValueReader& tables);

// Records that the leader with `incarnation` maintains them. If its predecessor did not, the
// indexes are void and the lost names incomplete.
absl::Status TakeOverReaderTables(KeyValueTransaction& tables, uint64_t incarnation,
                                  uint64_t now_ns);

// Records that `file` has lost a name. Does nothing unless it is the current file of a log, or a
// directory or symlink, through which a path may have led to logs.
absl::Status RecordLostName(KeyValueTransaction& tables, InodeId directory, std::string_view name,
                            const v1::InodeRecord& file, v1::LostName::Kind kind, uint64_t now_ns);

absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(const KeyValueReader& tables,
                                                        const v1::ListLostNamesRequest& request);

}  // namespace appendfs
