#include "master/state/late_ranges.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/numeric/int128.h"
#include "common/log_chain.h"
#include "common/stamps.h"
#include "common/str_cat.h"
#include "master/state/append_time.h"
#include "master/state/format.h"
#include "master/state/log_index.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

using LateRanges = google::protobuf::RepeatedPtrField<v1::LateRange>;

// Bounds the work for one request. A spool reports at most two for each batch of its window.
constexpr size_t kMaxLateDeliveries = 128;

// Returns bytes times seconds: what the searches for all single seconds together would read.
absl::uint128 LateArea(uint64_t begin, uint64_t end, uint64_t first, uint64_t last) {
  return begin < end && first <= last ? absl::uint128(end - begin) * (last - first + 1) : 0;
}

// Returns the area that a merge would cover although neither range does.
absl::uint128 AreaAddedByMerge(const v1::LateRange& a, const v1::LateRange& b) {
  const auto begin = std::minmax({a.begin(), b.begin()}), end = std::minmax({a.end(), b.end()});
  const auto first = std::minmax({a.first_written(), b.first_written()});
  const auto last = std::minmax({a.last_written(), b.last_written()});
  return LateArea(begin.first, end.second, first.first, last.second) +
         LateArea(begin.second, end.first, first.second, last.first) -
         LateArea(a.begin(), a.end(), a.first_written(), a.last_written()) -
         LateArea(b.begin(), b.end(), b.first_written(), b.last_written());
}

void WidenLateRange(v1::LateRange& range, const v1::LateRange& other) {
  range.set_begin(std::min(range.begin(), other.begin()));
  range.set_end(std::max(range.end(), other.end()));
  range.set_first_written(std::min(range.first_written(), other.first_written()));
  range.set_last_written(std::max(range.last_written(), other.last_written()));
  range.set_first_delivered(std::min(range.first_delivered(), other.first_delivered()));
  range.set_last_delivered(std::max(range.last_delivered(), other.last_delivered()));
}

void AddLateRange(LateRanges& ranges, const v1::LateRange& added) {
  for (v1::LateRange& range : ranges)
    if (AreaAddedByMerge(range, added) == 0) return WidenLateRange(range, added);
  *ranges.Add() = added;
  if (ranges.size() <= kMaxLateRangesPerRow) return;
  std::pair<int, int> best(0, 1);
  absl::uint128 least = absl::Uint128Max();
  for (int i = 0; i < ranges.size(); ++i)
    for (int j = i + 1; j < ranges.size(); ++j)
      if (const absl::uint128 area = AreaAddedByMerge(ranges[i], ranges[j]); area < least) {
        least = area;
        best = {i, j};
      }
  WidenLateRange(ranges[best.first], ranges[best.second]);
  ranges.DeleteSubrange(best.second, 1);
}

std::string LatePrefix(InodeId log) { return StrCat(layout::kLatePrefix, layout::IdKey(log)); }

std::string LateKey(const v1::Attributes& file) {
  return LatePrefix(LogIdOf(file)) + layout::EncodeNumber(file.log_offset());
}

struct LateRow {
  std::string key;
  v1::LateRangesRecord record;
};

absl::StatusOr<std::vector<LateRow>> ReadLateRows(const KeyValueReader& tables, InodeId log,
                                                  uint64_t from_offset = 0) {
  std::vector<LateRow> rows;
  bool is_parsed = true;
  const auto add = [&](std::string_view key, std::string_view value) {
    LateRow& row = rows.emplace_back();
    row.key = key;
    is_parsed = row.record.ParseFromArray(value.data(), static_cast<int>(value.size()));
    return is_parsed;
  };
  const std::string prefix = LatePrefix(log);
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, prefix + layout::EncodeNumber(from_offset), add));
  if (is_parsed) return rows;
  return MakeError(v1::INPUT_OUTPUT, StrCat("the late ranges of inode ", log, " are damaged"));
}

// Ranges only move to later rows, so a scan from a file's offset finds all ranges of that file.
absl::Status LimitLateRows(KeyValueTransaction& tables, InodeId log) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<LateRow> rows, ReadLateRows(tables, log));
  if (rows.size() <= kMaxLateRowsPerLog) return absl::OkStatus();
  for (const v1::LateRange& range : rows[0].record.ranges())
    AddLateRange(*rows[1].record.mutable_ranges(), range);
  tables.Delete(Table::kMeta, rows[0].key);
  PutRecord(tables, Table::kMeta, rows[1].key, rows[1].record);
  return absl::OkStatus();
}

// Cuts the bytes of `file` out of its log's ranges.
absl::Status CutLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file) {
  const v1::Attributes& attributes = file.attributes();
  const uint64_t begin = attributes.log_offset();
  const uint64_t end =
      attributes.rotated() ? begin + attributes.sealed_bytes() + file.tail_bytes() : UINT64_MAX;
  // After a rotation during the delivery, a row also has ranges of earlier files.
  APPENDFS_ASSIGN_OR_RETURN(const auto rows, ReadLateRows(tables, LogIdOf(attributes), begin));
  const auto overlaps = [&](const v1::LateRange& range) {
    return range.begin() < end && begin < range.end();
  };
  for (const LateRow& row : rows) {
    if (std::ranges::none_of(row.record.ranges(), overlaps)) continue;
    v1::LateRangesRecord kept;
    for (v1::LateRange range : row.record.ranges()) {
      if (range.begin() >= begin) range.set_begin(std::max(range.begin(), end));
      if (range.end() <= end) range.set_end(std::min(range.end(), begin));
      if (range.begin() < range.end()) *kept.add_ranges() = range;
    }
    if (kept.ranges().empty())
      tables.Delete(Table::kMeta, row.key);
    else
      PutRecord(tables, Table::kMeta, row.key, kept);
  }
  return absl::OkStatus();
}

// Returns the files of a log that are in its directory, and its current file.
absl::StatusOr<std::set<InodeId>> FindFilesOfLog(const KeyValueReader& tables, InodeId log) {
  absl::StatusOr<v1::InodeRecord> known = GetCurrentFile(tables, log);
  if (HasReason(known.status(), v1::NO_ENTRY)) known = GetInode(tables, log);
  if (HasReason(known.status(), v1::NO_ENTRY)) return std::set<InodeId>();
  APPENDFS_RETURN_IF_ERROR(known.status());
  std::set<InodeId> files{log, InodeId(known->attributes().inode())};
  const InodeId parent(known->directory());
  const absl::StatusOr<v1::InodeRecord> directory = GetDirectory(tables, parent);
  if (!directory.ok()) return files;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_indexed, HasLogIndex(tables, *directory));
  const std::string prefix = is_indexed ? IndexedLogPrefix(parent, log) : layout::IdKey(parent);
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(is_indexed ? Table::kMeta : Table::kDentries, prefix, prefix,
                  [&files](std::string_view, std::string_view value) {
                    v1::DentryRecord entry;
                    if (entry.ParseFromArray(value.data(), static_cast<int>(value.size())))
                      files.emplace(entry.inode());
                    return true;
                  }));
  return files;
}

// Returns true if that has changed the file.
bool RaiseDelaysOfFile(v1::InodeRecord& record, const LateRanges& ranges) {
  v1::Attributes& file = *record.mutable_attributes();
  const std::pair before(file.delay_seconds(), file.log_delay_seconds());
  const uint64_t end = file.log_offset() + file.sealed_bytes() + record.tail_bytes();
  for (const v1::LateRange& range : ranges) {
    const auto delay = static_cast<uint32_t>(std::min<uint64_t>(
        range.last_delivered() - std::min(range.last_delivered(), range.first_written()),
        kUnknownDelay));
    if (range.end() > file.log_offset() && (!file.rotated() || range.begin() < end))
      RaiseDelay(record, delay);
    if (range.begin() < file.log_offset())
      file.set_log_delay_seconds(std::max(file.log_delay_seconds(), delay));
  }
  return before != std::pair(file.delay_seconds(), file.log_delay_seconds());
}

absl::Status RaiseDelays(KeyValueTransaction& tables, InodeId log, const LateRanges& ranges) {
  APPENDFS_ASSIGN_OR_RETURN(const std::set<InodeId> inodes, FindFilesOfLog(tables, log));
  for (const InodeId inode : inodes) {
    APPENDFS_ASSIGN_OR_RETURN(
        auto record, GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
    if (record && record->attributes().type() == v1::REGULAR &&
        LogIdOf(record->attributes()) == log && RaiseDelaysOfFile(*record, ranges))
      PutInode(tables, *record);
  }
  return absl::OkStatus();
}

}  // namespace

v1::NoteLateOp ToNoteLateOp(const v1::GetAttributesRequest& request, uint64_t now_ns) {
  const auto second_of = [now_ms = now_ns / 1'000'000](uint64_t age_ms) {
    return (now_ms - std::min(now_ms, age_ms)) / 1000;
  };
  std::vector<v1::LateRange> ranges;
  for (const v1::LateDelivery& late : request.late()) {
    if (late.begin() >= late.end() || late.oldest_age_ms() < late.newest_age_ms()) continue;
    v1::LateRange range;
    range.set_begin(late.begin());
    range.set_end(late.end());
    range.set_first_written(second_of(late.oldest_age_ms()));
    range.set_last_written(second_of(late.newest_age_ms()));
    range.set_first_delivered(second_of(0));
    range.set_last_delivered(second_of(0));
    if (ranges.size() < kMaxLateDeliveries)
      ranges.push_back(range);
    else
      WidenLateRange(ranges.back(), range);
  }
  v1::NoteLateOp op;
  op.set_log_id(request.inode());
  for (v1::LateRange& range : ranges) {
    // A batch at the turn of a second extends the ranges of both seconds, and needs no third one.
    if (range.first_written() + 1 == range.last_written()) {
      v1::LateRange earlier = range;
      earlier.set_last_written(range.first_written());
      AddLateRange(*op.mutable_ranges(), earlier);
      range.set_first_written(range.last_written());
    }
    AddLateRange(*op.mutable_ranges(), range);
  }
  return op;
}

absl::Status PutLateRanges(KeyValueTransaction& tables, const v1::NoteLateOp& request) {
  const InodeId log(request.log_id());
  if (AllowsStamps(tables)) return RaiseDelays(tables, log, request.ranges());
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetCurrentFile(tables, log));
  const v1::Attributes& file = record.attributes();
  if (file.type() != v1::REGULAR)
    return MakeError(v1::INVALID, StrCat("inode ", log, " is not a regular file"));
  APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, EntryOf(tables, record));
  const uint64_t max_end = file.log_offset() + file.sealed_bytes() + entry.tail().capacity();
  APPENDFS_ASSIGN_OR_RETURN(const auto before,
                            GetRecord<v1::LateRangesRecord>(tables, Table::kMeta, LateKey(file)));
  v1::LateRangesRecord row = before.value_or(v1::LateRangesRecord());
  for (v1::LateRange range : request.ranges()) {
    range.set_end(std::min(range.end(), max_end));
    if (range.begin() < range.end()) AddLateRange(*row.mutable_ranges(), range);
  }
  if (row.ranges().empty()) return absl::OkStatus();
  PutRecord(tables, Table::kMeta, LateKey(file), row);
  return before ? absl::OkStatus() : LimitLateRows(tables, LogIdOf(file));
}

absl::StatusOr<std::string> WithLateDelays(const KeyValueReader& tables, std::string inode_row) {
  v1::InodeRecord record;
  if (!record.ParseFromString(inode_row) || record.attributes().type() != v1::REGULAR)
    return inode_row;
  APPENDFS_ASSIGN_OR_RETURN(const auto rows, ReadLateRows(tables, LogIdOf(record.attributes())));
  for (const LateRow& row : rows) RaiseDelaysOfFile(record, row.record.ranges());
  return rows.empty() ? inode_row : record.SerializeAsString();
}

absl::Status FoldLateRanges(KeyValueTransaction& tables) {
  if (!AllowsStamps(tables)) return absl::OkStatus();
  std::set<InodeId> logs;
  const std::string_view prefix = layout::kLatePrefix;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, prefix, [&](std::string_view key, std::string_view) {
        logs.emplace(layout::DecodeNumber(key.substr(prefix.size(), sizeof(uint64_t))).value_or(0));
        return true;
      }));
  for (const InodeId log : logs) {
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<LateRow> rows, ReadLateRows(tables, log));
    LateRanges ranges;
    for (const LateRow& row : rows) {
      ranges.MergeFrom(row.record.ranges());
      tables.Delete(Table::kMeta, row.key);
    }
    APPENDFS_RETURN_IF_ERROR(RaiseDelays(tables, log, ranges));
  }
  return absl::OkStatus();
}

absl::Status ExpireLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file) {
  return file.attributes().rotated() ? CutLateRanges(tables, file) : absl::OkStatus();
}

absl::Status PurgeLateRanges(KeyValueTransaction& tables, const v1::InodeRecord& file) {
  const v1::Attributes& attributes = file.attributes();
  if (attributes.type() != v1::REGULAR) return absl::OkStatus();
  if (attributes.rotated()) {
    APPENDFS_ASSIGN_OR_RETURN(const auto current,
                              tables.Get(Table::kMeta, layout::LogKey(LogIdOf(attributes))));
    if (current) return absl::OkStatus();
  } else if (!IsSuccessor(attributes)) {  // saves `rm -r` a scan for each file
    APPENDFS_ASSIGN_OR_RETURN(const auto row, tables.Get(Table::kMeta, LateKey(attributes)));
    if (!row) return absl::OkStatus();
  }
  return CutLateRanges(tables, file);
}

}  // namespace appendfs
