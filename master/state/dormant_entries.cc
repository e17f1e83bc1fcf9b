#include "master/state/dormant_entries.h"

#include <set>
#include <utility>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr size_t kDormantRowsPerStep = 500;

std::string DormantPrefix(InodeId log) {
  return StrCat(layout::kDormantPrefix, layout::IdKey(log));
}

std::string DormantKey(InodeId log, ClientId client) {
  return DormantPrefix(log) + layout::IdKey(client);
}

v1::DormantRecord PackOutcomes(const v1::ClientMemory& entry, uint64_t file_log_offset) {
  v1::DormantRecord record;
  uint64_t last_sequence = 0, last_offset = 0;
  for (const v1::ClientMemory::Outcome& outcome : entry.outcomes()) {
    const uint64_t offset =
        outcome.has_log_offset() ? outcome.log_offset() : file_log_offset + outcome.offset();
    record.add_sequence_steps(outcome.sequence() -
                              std::exchange(last_sequence, outcome.sequence()));
    record.add_log_offset_steps(static_cast<int64_t>(offset - std::exchange(last_offset, offset)));
    if (outcome.has_crc32c())
      record.add_crc32c(outcome.crc32c());
    else
      record.clear_crc32c();
  }
  return record;
}

absl::StatusOr<bool> IsDormantRowObsolete(const KeyValueReader& tables, std::string_view key) {
  key.remove_prefix(layout::kDormantPrefix.size());
  const std::optional<InodeId> log = layout::DecodeIdKey<InodeId>(key.substr(0, sizeof(uint64_t)));
  if (!log) return false;
  APPENDFS_ASSIGN_OR_RETURN(const auto session,
                            tables.Get(Table::kSessions, key.substr(sizeof(uint64_t))));
  // A log in the trash still has one of these two rows.
  APPENDFS_ASSIGN_OR_RETURN(const auto current, tables.Get(Table::kMeta, layout::LogKey(*log)));
  if (!session || current) return !session;
  APPENDFS_ASSIGN_OR_RETURN(const auto first, tables.Get(Table::kInodes, layout::IdKey(*log)));
  return !first;
}

}  // namespace

absl::StatusOr<std::optional<v1::ClientMemory>> FindDormantEntry(const KeyValueReader& tables,
                                                                 InodeId log, ClientId client) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<v1::DormantRecord> record,
      GetRecord<v1::DormantRecord>(tables, Table::kMeta, DormantKey(log, client)));
  if (!record) return std::nullopt;
  const int count = record->sequence_steps_size(), unchecked = count - record->crc32c_size();
  if (record->log_offset_steps_size() != count || unchecked < 0)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("the metadata tables are damaged: the dormant entry of client ", client,
                            " for log ", log, " is incomplete"));
  v1::ClientMemory entry;
  entry.set_client_id(client.value());
  uint64_t sequence = 0, offset = 0;
  for (int i = 0; i < count; ++i) {
    v1::ClientMemory::Outcome& outcome = *entry.add_outcomes();
    outcome.set_sequence(sequence += record->sequence_steps(i));
    outcome.set_log_offset(offset += static_cast<uint64_t>(record->log_offset_steps(i)));
    if (i >= unchecked) outcome.set_crc32c(record->crc32c(i - unchecked));
  }
  return entry;
}

absl::StatusOr<bool> IsDormant(const KeyValueReader& tables, InodeId log, ClientId client) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> row,
                            tables.Get(Table::kMeta, client ? DormantKey(log, client)
                                                            : std::string(layout::kDormantKey)));
  if (client || !row) return row.has_value();
  bool has_row = false;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, DormantPrefix(log), "", [&](std::string_view, std::string_view) {
        has_row = true;
        return false;
      }));
  return has_row;
}

absl::StatusOr<DormantMoves> PlanDormantMoves(const KeyValueReader& tables,
                                              std::span<const ClientId> writers,
                                              absl::FunctionRef<bool(ClientId)> is_silent,
                                              v1::InodeRecord& file) {
  DormantMoves moves;
  const std::set<ClientId> waiting(writers.begin(), writers.end());
  v1::DedupMemory table;
  for (v1::ClientMemory& entry : *file.mutable_memory()->mutable_clients()) {
    const ClientId client(entry.client_id());
    // A writer can be silent too: a rebooted host delivers its backlog under its old session.
    if (!waiting.contains(client) && is_silent(client))
      moves.dormant.push_back(client.value());
    else
      table.add_clients()->Swap(&entry);
  }
  for (const ClientId client : waiting) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ClientMemory> entry,
                              FindDormantEntry(tables, LogIdOf(file.attributes()), client));
    if (!entry) continue;
    moves.woken.push_back(client.value());
    *table.add_clients() = *std::move(entry);
  }
  file.mutable_memory()->Swap(&table);
  return moves;
}

void ApplyDormantMoves(KeyValueTransaction& tables, const v1::AllocateChunkOp& allocation,
                       const v1::InodeRecord& file) {
  const InodeId log = LogIdOf(file.attributes());
  for (const uint64_t client : allocation.woken())
    tables.Delete(Table::kMeta, DormantKey(log, ClientId(client)));
  if (allocation.dormant().empty()) return;
  const std::set<uint64_t> dormant(allocation.dormant().begin(), allocation.dormant().end());
  for (const v1::ClientMemory& entry : file.memory().clients())
    if (dormant.contains(entry.client_id()))
      PutRecord(tables, Table::kMeta, DormantKey(log, ClientId(entry.client_id())),
                PackOutcomes(entry, file.attributes().log_offset()));
  tables.Put(Table::kMeta, layout::kDormantKey, "");
}

absl::StatusOr<std::string> TrimDormantEntries(KeyValueTransaction& tables, std::string_view from) {
  std::vector<std::string> keys;
  std::string next;
  APPENDFS_RETURN_IF_ERROR(tables.Scan(Table::kMeta, layout::kDormantPrefix, from,
                                       [&](std::string_view key, std::string_view) {
                                         if (keys.size() == kDormantRowsPerStep)
                                           next = key;
                                         else
                                           keys.emplace_back(key);
                                         return next.empty();
                                       }));
  for (const std::string& key : keys) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_obsolete, IsDormantRowObsolete(tables, key));
    if (is_obsolete) tables.Delete(Table::kMeta, key);
  }
  return next;
}

}  // namespace appendfs
