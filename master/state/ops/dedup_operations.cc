// Removes clients that have no session from the deduplication tables of files.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "master/state/dormant_entries.h"
#include "master/state/ops/operation.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr int kFilesPerStep = 500;

// Removes the clients without a session from `dedup`. Returns true if there were any.
absl::StatusOr<bool> RemoveEndedClients(const KeyValueReader& tables, v1::DedupMemory& dedup) {
  v1::DedupMemory left;
  for (v1::ClientMemory& client : *dedup.mutable_clients()) {
    APPENDFS_ASSIGN_OR_RETURN(
        const std::optional<std::string> session,
        tables.Get(Table::kSessions, layout::IdKey(ClientId(client.client_id()))));
    if (session) left.add_clients()->Swap(&client);
  }
  const bool changed = left.clients_size() < dedup.clients_size();
  dedup.Swap(&left);
  return changed;
}

// Returns the file's last chunk if it is parked. The deduplication table is then stored in that
// chunk's record instead of the inode.
absl::StatusOr<std::optional<v1::ChunkRecord>> FindParked(const KeyValueReader& tables,
                                                          const v1::InodeRecord& file) {
  if (file.tail_handle() == 0 || file.tail_sealed()) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ChunkRecord> tail,
                            FindChunk(tables, ChunkHandle(file.tail_handle())));
  if (tail && tail->chunk().state() != v1::PARKED) tail.reset();
  return tail;
}

}  // namespace

// Trims one batch of files in the same way as sealing their last chunks now would.
absl::Status ApplyForgetClients(const v1::ForgetClientsOp& request, Operation& operation) {
  if (!request.dormant_from().empty()) {
    APPENDFS_ASSIGN_OR_RETURN(*operation.result.mutable_next_key(),
                              TrimDormantEntries(operation.tables, request.dormant_from()));
    return absl::OkStatus();
  }
  std::vector<v1::InodeRecord> files;
  std::vector<v1::ChunkRecord> parked;
  int scanned = 0;
  size_t bytes = 0;
  uint64_t last = 0;
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(operation.tables.Scan(
      Table::kInodes, "", layout::IdKey(InodeId(request.after() + 1)),
      [&](std::string_view key, std::string_view value) {
        bytes += value.size();
        v1::InodeRecord file;
        if (file.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
          absl::StatusOr<std::optional<v1::ChunkRecord>> tail = FindParked(operation.tables, file);
          status = tail.status();
          if (!status.ok()) return false;
          if (*tail) bytes += (*tail)->ByteSizeLong();
          if (*tail && !(*tail)->memory().clients().empty()) parked.push_back(**std::move(tail));
          if (!file.memory().clients().empty()) files.push_back(std::move(file));
        }
        const bool enough = ++scanned == kFilesPerStep || bytes >= kBytesPerStep;
        if (enough) last = layout::DecodeNumber(key).value_or(0);
        return !enough;
      }));
  APPENDFS_RETURN_IF_ERROR(status);
  for (v1::InodeRecord& file : files) {
    APPENDFS_ASSIGN_OR_RETURN(const bool changed,
                              RemoveEndedClients(operation.tables, *file.mutable_memory()));
    if (changed) PutInode(operation.tables, file);
  }
  for (v1::ChunkRecord& chunk : parked) {
    APPENDFS_ASSIGN_OR_RETURN(const bool changed,
                              RemoveEndedClients(operation.tables, *chunk.mutable_memory()));
    if (changed) PutChunk(operation.tables, chunk);
  }
  operation.result.set_id(last);
  return absl::OkStatus();
}

}  // namespace appendfs
