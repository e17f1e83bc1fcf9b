// A spool's session never times out, so every later chunk of a log would inherit the deduplication
// entry of every lost host. The entries of silent spools are dormant instead: they wait in rows of
// their own (docs/design/spool.md#lost-hosts). A client must get no tail while it has such a row.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Returns the client's dormant entry. Its outcomes have only offsets in the log.
absl::StatusOr<std::optional<v1::ClientMemory>> FindDormantEntry(const KeyValueReader& tables,
                                                                 InodeId log, ClientId client);
// Returns true if the client has a dormant entry. An invalid `client` stands for any client.
absl::StatusOr<bool> IsDormant(const KeyValueReader& tables, InodeId log, ClientId client);

// How the dedup table of a file's next chunk differs from the one in the file's record.
struct DormantMoves {
  std::vector<uint64_t> dormant, woken;  // as in AllocateChunkOp
  bool empty() const { return dormant.empty() && woken.empty(); }
};
// Turns `file.memory` into the table for the next chunk, for which `writers` are waiting. A wrong
// answer from `is_silent` costs time, but never a duplicate.
absl::StatusOr<DormantMoves> PlanDormantMoves(const KeyValueReader& tables,
                                              std::span<const ClientId> writers,
                                              absl::FunctionRef<bool(ClientId)> is_silent,
                                              v1::InodeRecord& file);
// Writes and deletes the rows for a chunk that is added to `file`.
void ApplyDormantMoves(KeyValueTransaction& tables, const v1::AllocateChunkOp& allocation,
                       const v1::InodeRecord& file);

// Deletes the rows whose session or log no longer exists, among a batch that starts at the key
// `from`. Returns the key of the next batch, or an empty string after the last.
absl::StatusOr<std::string> TrimDormantEntries(KeyValueTransaction& tables, std::string_view from);

}  // namespace appendfs
