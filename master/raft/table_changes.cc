#include "master/raft/table_changes.h"

#include <google/protobuf/arena.h>

#include "proto/consensus.pb.h"

namespace appendfs {

std::string WriteTableChanges(uint64_t proposal, const Overlay& changes) {
  google::protobuf::Arena arena;
  auto& entry = *v1::TableChanges::default_instance().New(&arena);
  entry.set_proposal(proposal);
  changes.ForEach([&](Table table, std::string_view key, const std::optional<std::string>& value) {
    v1::TableChanges::Change& change = *entry.add_changes();
    change.set_table(static_cast<uint32_t>(table));
    change.set_key(key.data(), key.size());
    if (value) change.set_value(*value);
  });
  return entry.SerializeAsString();
}

absl::StatusOr<uint64_t> ReadTableChanges(std::string_view entry, KeyValueTransaction& into) {
  google::protobuf::Arena arena;
  auto& read = *v1::TableChanges::default_instance().New(&arena);
  if (!read.ParseFromArray(entry.data(), static_cast<int>(entry.size())))
    return MakeError(v1::INVALID, "cannot parse an entry of the Raft log");
  for (const v1::TableChanges::Change& change : read.changes()) {
    if (change.table() >= kTableCount)
      return MakeError(
          v1::INVALID,
          "the Raft log changes a table that this release does not know: upgrade this master");
    const auto table = static_cast<Table>(change.table());
    if (change.has_value())
      into.Put(table, change.key(), change.value());
    else
      into.Delete(table, change.key());
  }
  return read.proposal();
}

const std::string& ChecksumRequestEntry() {
  static const std::string entry = [] {
    v1::TableChanges request;
    request.set_sums(true);
    return request.SerializeAsString();
  }();
  return entry;
}

}  // namespace appendfs
