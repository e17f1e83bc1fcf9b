#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/clock.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/position.pb.h"

namespace appendfs {

// The history of the metadata log: one record per incarnation, with the index at which it began.
// An index alone cannot reveal a rollback, because a master that runs on an old copy logs
// operations of its own and soon passes any index or incarnation that was lost.

// Records the start of an incarnation. Its first operation must call this.
absl::Status RecordIncarnation(KeyValueTransaction& tables, uint64_t incarnation, uint64_t now_ns);

// Returns the last incarnation before `current` that may have led for `term` or longer, by the
// times at which it and its successor have started.
absl::StatusOr<uint64_t> LastLongIncarnation(const KeyValueReader& tables, uint64_t current,
                                             Duration term);

// Returns the position of the end of the log in `tables`, or nullopt if the latest incarnation has
// no record.
absl::StatusOr<std::optional<v1::MetadataPosition>> ReadPosition(const KeyValueReader& tables,
                                                                 uint64_t generation);

// Returns a description of the history up to `seen` that `tables` lack, or nullopt if they contain
// all of it. A position of an earlier generation always passes, because a restore discarded that
// history.
absl::StatusOr<std::optional<std::string>> FindLostHistory(const KeyValueReader& tables,
                                                           uint64_t generation,
                                                           const v1::MetadataPosition& seen);

}  // namespace appendfs
