#include "master/state/incarnations.h"

#include <string_view>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr std::string_view kIncarnationPrefix = "incarnation.";

std::string IncarnationKey(uint64_t incarnation) {
  return StrCat(kIncarnationPrefix, layout::EncodeNumber(incarnation));
}

absl::StatusOr<std::optional<v1::IncarnationRecord>> FindIncarnation(const KeyValueReader& tables,
                                                                     uint64_t incarnation) {
  return GetRecord<v1::IncarnationRecord>(tables, Table::kMeta, IncarnationKey(incarnation));
}

// Returns the last index of the incarnation, or a later one if it was followed by a release that
// keeps no records.
absl::StatusOr<uint64_t> LastIndexOf(const KeyValueReader& tables, uint64_t incarnation) {
  std::optional<std::string> next;
  APPENDFS_RETURN_IF_ERROR(tables.Scan(Table::kMeta, kIncarnationPrefix,
                                       IncarnationKey(incarnation + 1),
                                       [&next](std::string_view, std::string_view value) {
                                         next = value;
                                         return false;
                                       }));
  if (!next) return GetNumber(tables, layout::kAppliedIndexKey);
  v1::IncarnationRecord record;
  if (!record.ParseFromString(*next))
    return MakeError(v1::INPUT_OUTPUT, "the metadata's list of incarnations is damaged");
  return record.previous_index();
}

}  // namespace

absl::Status RecordIncarnation(KeyValueTransaction& tables, uint64_t incarnation, uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t index, GetNumber(tables, layout::kAppliedIndexKey));
  v1::IncarnationRecord record;
  record.set_previous_index(index);
  record.set_started_ns(now_ns);
  PutRecord(tables, Table::kMeta, IncarnationKey(incarnation), record);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> LastLongIncarnation(const KeyValueReader& tables, uint64_t current,
                                             Duration term) {
  for (; current > 1; --current) {
    APPENDFS_ASSIGN_OR_RETURN(const auto next, FindIncarnation(tables, current));
    APPENDFS_ASSIGN_OR_RETURN(const auto previous, FindIncarnation(tables, current - 1));
    if (!next || !previous || next->started_ns() < previous->started_ns() ||
        std::chrono::nanoseconds(next->started_ns() - previous->started_ns()) >= term)
      return current - 1;
  }
  return 0;
}

absl::StatusOr<std::optional<v1::MetadataPosition>> ReadPosition(const KeyValueReader& tables,
                                                                 uint64_t generation) {
  // Use the stored incarnation, not the caller's: the tables of a deposed leader advance with its
  // successor's log.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t incarnation, GetNumber(tables, layout::kIncarnationKey));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::IncarnationRecord> record,
                            FindIncarnation(tables, incarnation));
  if (!record) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t index, GetNumber(tables, layout::kAppliedIndexKey));
  v1::MetadataPosition position;
  position.set_generation(generation);
  position.set_incarnation(incarnation);
  position.set_started_ns(record->started_ns());
  position.set_index(index);
  return position;
}

absl::StatusOr<std::optional<std::string>> FindLostHistory(const KeyValueReader& tables,
                                                           uint64_t generation,
                                                           const v1::MetadataPosition& seen) {
  if (seen.incarnation() == 0 || seen.generation() < generation) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::IncarnationRecord> record,
                            FindIncarnation(tables, seen.incarnation()));
  if (!record || record->started_ns() != seen.started_ns())
    return StrCat("a leader (incarnation ", seen.incarnation(), ") that this metadata never had");
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t last, LastIndexOf(tables, seen.incarnation()));
  if (seen.index() <= last) return std::nullopt;
  return StrCat(Counted(seen.index() - last, "change"), " that this metadata lacks");
}

}  // namespace appendfs
