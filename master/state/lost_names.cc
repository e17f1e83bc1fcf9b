#include "master/state/lost_names.h"

#include <algorithm>
#include <string>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/append_time.h"
#include "master/state/last_restore.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

std::string LostNamesPrefix(InodeId directory) {
  return StrCat(layout::kLostNamePrefix, layout::IdKey(directory));
}

absl::Status SetLogEnd(const KeyValueReader& tables, const v1::InodeRecord& file,
                       v1::LostName& lost) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, EntryOf(tables, file));
  const bool is_at_rest = !entry.has_tail() || entry.tail().state() == v1::PARKED;
  lost.set_log_end(file.attributes().log_offset() + file.attributes().sealed_bytes() +
                   (is_at_rest ? entry.tail().length() : file.tail_bytes()));
  lost.set_may_be_longer(!is_at_rest);
  lost.set_delay_seconds(DelayOfLog(file.attributes()));
  if (is_at_rest) lost.set_appended_ns(LastAppendNs(file));
  return absl::OkStatus();
}

// A file in the trash or in another directory may have come to rest since it lost its name.
absl::Status SettleLogEnd(const KeyValueReader& tables, v1::LostName& lost) {
  if (!lost.may_be_longer()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(
      const auto file,
      GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(InodeId(lost.inode()))));
  return file ? SetLogEnd(tables, *file, lost) : absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<v1::ReaderTablesRecord>> FindReaderTables(
    const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(auto state, GetRecord<v1::ReaderTablesRecord>(
                                            tables, Table::kMeta, layout::kReaderTablesKey));
  if (!state) return state;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t incarnation, GetNumber(tables, layout::kIncarnationKey));
  if (state->incarnation() != incarnation) state.reset();
  return state;
}

absl::Status TakeOverReaderTables(KeyValueTransaction& tables, uint64_t incarnation,
                                  uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(const auto before, GetRecord<v1::ReaderTablesRecord>(
                                                   tables, Table::kMeta, layout::kReaderTablesKey));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t restored_ns, LastRestoreNs(tables));
  v1::ReaderTablesRecord state = before.value_or(v1::ReaderTablesRecord());
  const bool was_maintained = before && state.incarnation() + 1 == incarnation;
  if (!was_maintained) state.set_generation(state.generation() + 1);
  if (!was_maintained || state.restored_ns() != restored_ns) {
    // Cursors may hold sequences that a restore has undone. No leader uses one per microsecond.
    state.set_next_sequence(std::max(state.next_sequence() + 1, now_ns / 1000));
    // No name was lost before a cluster's first leader.
    state.set_complete_from(incarnation == 1 ? 0 : state.next_sequence());
  }
  state.set_incarnation(incarnation);
  state.set_restored_ns(restored_ns);
  PutRecord(tables, Table::kMeta, layout::kReaderTablesKey, state);
  return absl::OkStatus();
}

absl::Status RecordLostName(KeyValueTransaction& tables, InodeId directory, std::string_view name,
                            const v1::InodeRecord& file, v1::LostName::Kind kind, uint64_t now_ns) {
  const v1::Attributes& attributes = file.attributes();
  const bool is_component = attributes.type() == v1::DIRECTORY || attributes.type() == v1::SYMLINK;
  if (is_component
          ? kind == v1::LostName::CLOSED
          : attributes.type() != v1::REGULAR || attributes.rotated() || IsPartialUpload(file, name))
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(auto state, FindReaderTables(tables));
  if (!state) return absl::OkStatus();

  v1::LostName lost;
  lost.set_sequence(std::max(state->next_sequence(), now_ns / 1000));
  lost.set_kind(kind);
  lost.set_name(std::string(name));
  if (is_component) {
    *lost.mutable_attributes() = attributes;
    lost.set_symlink_target(file.symlink_target());
  } else {
    lost.set_inode(attributes.inode());
    lost.set_log_id(LogIdOf(attributes).value());
    lost.set_appended_ns(now_ns);
    APPENDFS_RETURN_IF_ERROR(SetLogEnd(tables, file, lost));
  }
  const std::string prefix = LostNamesPrefix(directory);
  const std::string key = prefix + layout::EncodeNumber(lost.sequence());
  PutRecord(tables, Table::kMeta, key, lost);

  const std::string slot =
      StrCat(layout::kLostSlotPrefix, layout::EncodeNumber(state->next_slot()));
  APPENDFS_ASSIGN_OR_RETURN(const auto oldest, tables.Get(Table::kMeta, slot));
  if (oldest && oldest->size() == key.size() && oldest->starts_with(layout::kLostNamePrefix)) {
    tables.Delete(Table::kMeta, *oldest);
    const uint64_t forgotten = layout::DecodeNumber(oldest->substr(prefix.size())).value_or(0);
    state->set_complete_from(std::max(state->complete_from(), forgotten + 1));
  }
  tables.Put(Table::kMeta, slot, key);
  state->set_next_slot((state->next_slot() + 1) % kMaxLostNames);
  state->set_next_sequence(lost.sequence() + 1);
  PutRecord(tables, Table::kMeta, layout::kReaderTablesKey, *state);
  return absl::OkStatus();
}

absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(const KeyValueReader& tables,
                                                        const v1::ListLostNamesRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(const auto state, FindReaderTables(tables));
  if (!state) return MakeError(v1::INVALID, "this master does not record lost names");
  v1::ListLostNamesResponse response;
  response.set_next_sequence(state->next_sequence());
  response.set_complete_from(state->complete_from());
  const std::string prefix = LostNamesPrefix(InodeId(request.inode()));
  bool is_parsed = true;
  size_t items = 0;  // a long symlink target counts as several, to bound the size of a response
  APPENDFS_RETURN_IF_ERROR(tables.Scan(
      Table::kMeta, prefix, prefix + layout::EncodeNumber(request.from_sequence()),
      [&](std::string_view, std::string_view value) {
        v1::LostName lost;
        is_parsed = lost.ParseFromArray(value.data(), static_cast<int>(value.size()));
        *(lost.has_attributes() ? response.add_components() : response.add_names()) = lost;
        items += 1 + lost.symlink_target().size() / 256;
        if (items < kMaxPage) return is_parsed;
        response.set_next_sequence(lost.sequence() + 1);
        response.set_has_more(true);
        return false;
      }));
  if (!is_parsed)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("a lost name of inode ", request.inode(), " is damaged"));
  for (v1::LostName& lost : *response.mutable_names())
    APPENDFS_RETURN_IF_ERROR(SettleLogEnd(tables, lost));
  return response;
}

}  // namespace appendfs
