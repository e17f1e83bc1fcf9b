#include "master/storage/check_tables.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "master/state/chunk_objects.h"
#include "master/state/log_index.h"
#include "master/state/ops/trash_table.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

// A row of the chunk table names its inode twice: in its key and in its record.
uint64_t HashLocation(uint64_t handle, uint64_t key_inode, uint64_t inode, uint32_t index) {
  // One round mixes the last value too little for a sum: swapped indexes could cancel out.
  return absl::HashOf(absl::HashOf(index, inode, key_inode, handle), handle, uint64_t{0});
}

// Reads a table in pages, beside the scan of another table with the same order. Each round of the
// archive runs the check, and a seek for each file would be most of its time.
class TableCursor {
 public:
  using Row = std::pair<std::string, std::string>;
  TableCursor(const KeyValueReader& tables, Table table) : tables_(tables), table_(table) {}

  // Returns null at the end of the table.
  absl::StatusOr<const Row*> Peek() {
    if (page_.empty() && next_key_) {
      const std::string from = *std::exchange(next_key_, std::nullopt);
      size_t bytes = 0;
      APPENDFS_RETURN_IF_ERROR(
          tables_.Scan(table_, "", from, [&](std::string_view key, std::string_view value) {
            if (bytes >= kPageBytes)
              next_key_ = key;
            else
              page_.emplace_back(key, value);
            bytes += key.size() + value.size();
            return !next_key_;
          }));
    }
    return page_.empty() ? nullptr : &page_.front();
  }
  void Pop() { page_.pop_front(); }

 private:
  static constexpr size_t kPageBytes = 64 << 10;
  const KeyValueReader& tables_;
  const Table table_;
  std::deque<Row> page_;
  std::optional<std::string> next_key_ = "";
};

class Checker {
 public:
  explicit Checker(const KeyValueReader& tables) : tables_(tables) {}

  absl::StatusOr<TablesReport> Run() {
    APPENDFS_RETURN_IF_ERROR(CheckNames());
    APPENDFS_RETURN_IF_ERROR(CheckInodes());
    APPENDFS_RETURN_IF_ERROR(CheckChunksUpTo(UINT64_MAX, nullptr));
    if (has_wrong_name_ || !names_of_.empty()) APPENDFS_RETURN_IF_ERROR(LookUpAllFileNames());
    APPENDFS_RETURN_IF_ERROR(CheckHandles());
    APPENDFS_RETURN_IF_ERROR(CheckOrphans());
    APPENDFS_RETURN_IF_ERROR(CheckXattrs());
    APPENDFS_RETURN_IF_ERROR(CheckTrash());
    APPENDFS_RETURN_IF_ERROR(CheckQuotas());
    APPENDFS_RETURN_IF_ERROR(CheckSessionsAndServers());
    APPENDFS_RETURN_IF_ERROR(CheckCounters());
    return std::move(report_);
  }

 private:
  struct Names {
    uint32_t count = 0;
    v1::FileType type{};
  };

  void Fault(std::string what) {
    if (report_.fault_count++ < TablesReport::kMaxFaults) report_.faults.push_back(std::move(what));
  }

  static bool Parse(std::string_view value, google::protobuf::MessageLite& record) {
    return record.ParseFromArray(value.data(), static_cast<int>(value.size()));
  }
  static bool Parse(std::string_view value, v1::ChunkRecord& record) {
    return ParseChunkRecord(value, record);
  }

  // Calls `see` for every record of a table, with the number at the start of its key. A record that
  // cannot be parsed is reported as a fault.
  template <class Record>
  absl::Status ForEach(
      Table table, uint64_t* count,
      const std::function<absl::Status(uint64_t, std::string_view, Record&)>& see) {
    absl::Status status;
    Record record;
    const std::string_view name = kTableNames[static_cast<size_t>(table)];
    absl::Status scanned =
        tables_.Scan(table, "", "", [&](std::string_view key, std::string_view value) {
          if (count) ++*count;
          std::optional<uint64_t> number = layout::DecodeNumber(key.substr(0, 8));
          if (number && Parse(value, record))
            status = see(*number, key, record);
          else
            Fault(StrCat("table ", name, ": a record does not parse"));
          return status.ok();
        });
    return status.ok() ? scanned : status;
  }

  absl::Status CheckNames() {
    return ForEach<v1::DentryRecord>(
        Table::kDentries, &report_.names,
        [&](uint64_t parent, std::string_view key, v1::DentryRecord& name) -> absl::Status {
          Names& names = names_of_[name.inode()];
          if (names.count++ == 0) names.type = name.type();
          has_wrong_name_ |= names.type != name.type();
          ++entries_of_[parent];
          return name.type() == v1::DIRECTORY ? LookUpName(parent, key, name) : absl::OkStatus();
        });
  }

  // Reports the names that CheckInodes has found to differ from their inodes.
  absl::Status LookUpAllFileNames() {
    return ForEach<v1::DentryRecord>(
        Table::kDentries, nullptr,
        [&](uint64_t parent, std::string_view key, v1::DentryRecord& name) {
          return name.type() == v1::DIRECTORY ? absl::OkStatus() : LookUpName(parent, key, name);
        });
  }

  absl::Status LookUpName(uint64_t parent, std::string_view key, const v1::DentryRecord& name) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> inode,
                              FindInode(tables_, InodeId(name.inode())));
    const std::string what = StrCat("name '", layout::DentryName(key), "' in directory ", parent);
    if (!inode)
      Fault(StrCat(what, " refers to inode ", name.inode(), ", which does not exist"));
    else if (inode->attributes().type() != name.type())
      Fault(StrCat(what, " and inode ", name.inode(), " do not agree on its type"));
    else if (name.type() == v1::DIRECTORY && inode->attributes().parent() != parent)
      Fault(StrCat(what, ": directory ", name.inode(), " records its parent as ",
                   inode->attributes().parent()));
    return absl::OkStatus();
  }

  absl::Status CheckInodes() {
    APPENDFS_RETURN_IF_ERROR(ForEach<v1::InodeRecord>(
        Table::kInodes, &report_.inodes,
        [&](uint64_t inode, std::string_view, v1::InodeRecord& record) -> absl::Status {
          const v1::Attributes& attributes = record.attributes();
          highest_inode_ = std::max(highest_inode_, inode);
          if (record.trash_until_ns() != 0) ++trashed_;
          Usage& usage = usage_of_[record.quota()];
          usage.bytes += static_cast<int64_t>(BytesCharged(record));
          ++usage.files;
          const auto [names, type] = Take(names_of_, inode);
          has_wrong_name_ |=
              names > 0 && (type != attributes.type() || record.trash_until_ns() != 0);
          if (attributes.inode() != inode)
            Fault(StrCat("inode ", inode, " records its own number as ", attributes.inode()));
          if (attributes.type() == v1::REGULAR) return CheckFile(inode, record, names);
          if (attributes.type() == v1::DIRECTORY) {
            CheckDirectory(inode, record, names);
            if (!IsLogIndexCorrect(tables_, record).value_or(false))
              Fault(StrCat("the log index of directory ", inode, " differs from its entries"));
          } else {
            CheckLinks(inode, attributes, names);
          }
          return absl::OkStatus();
        }));
    for (const auto& [directory, entries] : entries_of_)
      Fault(StrCat("inode ", directory, " has ", entries,
                   " directory entries, but is not a directory"));
    return absl::OkStatus();
  }

  template <class Count>
  static Count Take(absl::flat_hash_map<uint64_t, Count>& counts, uint64_t of) {
    auto found = counts.find(of);
    if (found == counts.end()) return {};
    const Count count = found->second;
    counts.erase(found);
    return count;
  }

  void CheckLinks(uint64_t inode, const v1::Attributes& attributes, uint32_t names) {
    if (attributes.nlink() != names)
      Fault(StrCat("inode ", inode, " counts ", attributes.nlink(), " names and has ", names));
  }
  void CheckDirectory(uint64_t inode, const v1::InodeRecord& directory, uint32_t names) {
    const v1::Attributes& attributes = directory.attributes();
    const bool has_name = InodeId(inode) != kRootInode && !IsPattern(directory);
    if (names != (has_name ? 1 : 0)) Fault(StrCat("directory ", inode, " has ", names, " names"));
    const uint32_t entries = Take(entries_of_, inode);
    if (entries != attributes.sealed_bytes())
      Fault(StrCat("directory ", inode, " counts ", attributes.sealed_bytes(), " entries and has ",
                   entries));
  }

  // Checks that a file's chunks are contiguous, and that all but the last are sealed.
  absl::Status CheckFile(uint64_t inode, const v1::InodeRecord& file, uint32_t names) {
    CheckLinks(inode, file.attributes(), names);
    latest_retention_start_ = std::max(latest_retention_start_, file.rests_since_ms());
    uint64_t sealed = 0, tail = 0;
    bool open = false;
    APPENDFS_RETURN_IF_ERROR(CheckChunksUpTo(inode, [&](const v1::Chunk& chunk) {
      if (open)
        Fault(StrCat("chunk ", tail, " of inode ", inode,
                     " is not sealed, but is not the last chunk"));
      if (chunk.base_offset() != sealed)
        Fault(StrCat("chunk ", chunk.handle(), " of inode ", inode, " begins at ",
                     chunk.base_offset(), ", not at ", sealed));
      tail = chunk.handle();
      open = chunk.state() != v1::SEALED;
      if (!open) sealed += chunk.length();
    }));
    if (sealed != file.attributes().sealed_bytes())
      Fault(StrCat("inode ", inode, " counts ", file.attributes().sealed_bytes(),
                   " sealed bytes, its chunks have ", sealed));
    if (tail != file.tail_handle() || (tail != 0 && open == file.tail_sealed()))
      Fault(StrCat("inode ", inode, " ends with chunk ", file.tail_handle(), ", its chunks with ",
                   tail));
    return absl::OkStatus();
  }

  // Looks up an inode, including those in the trash.
  absl::StatusOr<std::optional<v1::InodeRecord>> FindAny(uint64_t inode) const {
    return GetRecord<v1::InodeRecord>(tables_, Table::kInodes, layout::IdKey(InodeId(inode)));
  }

  // Checks the next chunks, up to those of the inode `file`, which it passes to `see`.
  absl::Status CheckChunksUpTo(uint64_t file, const std::function<void(const v1::Chunk&)>& see) {
    for (;; chunks_.Pop()) {
      APPENDFS_ASSIGN_OR_RETURN(const TableCursor::Row* const row, chunks_.Peek());
      if (!row) return absl::OkStatus();
      const std::optional<uint64_t> inode = layout::DecodeNumber(row->first.substr(0, 8));
      if (inode > file) return absl::OkStatus();
      ++report_.chunks;
      if (!inode || !Parse(row->second, chunk_)) {
        Fault("table chunks: a record does not parse");
        continue;
      }
      const v1::Chunk& chunk = chunk_.chunk();
      location_sum_ += HashLocation(chunk.handle(), *inode, chunk.inode(), chunk.index());
      if (HasWrongObjects(chunk_) || (chunk.tier() != v1::TIER_LOCAL && !IsFullyArchived(chunk_)))
        Fault(StrCat("chunk ", chunk.handle(), " of inode ", *inode,
                     " does not match its objects in the archive"));
      if (*inode == file && see) {
        see(chunk);
        continue;
      }
      APPENDFS_ASSIGN_OR_RETURN(const bool has_file, MayHaveChunks(*inode));
      if (!has_file) Fault(StrCat("chunk ", chunk.handle(), ": its inode ", *inode, " is missing"));
    }
  }

  absl::StatusOr<bool> MayHaveChunks(uint64_t inode) const {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> file, FindAny(inode));
    if (file) return true;
    // An orphan's chunks are purged in steps, and may outlive its inode.
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> orphan,
                              tables_.Get(Table::kOrphans, layout::IdKey(InodeId(inode))));
    return orphan.has_value();
  }

  // Reports the chunks for which the handle table has no location, or a wrong one.
  absl::Status LookUpAllChunks() {
    return ForEach<v1::ChunkRecord>(
        Table::kChunks, nullptr,
        [&](uint64_t inode, std::string_view, v1::ChunkRecord& record) -> absl::Status {
          const v1::Chunk& chunk = record.chunk();
          APPENDFS_ASSIGN_OR_RETURN(
              std::optional<v1::HandleRecord> location,
              GetRecord<v1::HandleRecord>(tables_, Table::kHandles,
                                          layout::IdKey(ChunkHandle(chunk.handle()))));
          if (chunk.inode() != inode || !location || location->inode() != inode ||
              location->index() != chunk.index())
            Fault(StrCat("chunk ", chunk.handle(), " of inode ", inode,
                         " is not found by its handle"));
          return absl::OkStatus();
        });
  }

  absl::Status CheckHandles() {
    uint64_t handles = 0, location_sum = 0;
    APPENDFS_RETURN_IF_ERROR(ForEach<v1::HandleRecord>(
        Table::kHandles, &handles,
        [&](uint64_t handle, std::string_view key, v1::HandleRecord& at) {
          highest_handle_ = std::max(highest_handle_, handle);
          if (key.size() == sizeof(handle))
            location_sum += HashLocation(handle, at.inode(), at.inode(), at.index());
          return absl::OkStatus();
        }));
    if (location_sum != location_sum_) APPENDFS_RETURN_IF_ERROR(LookUpAllChunks());
    if (handles != report_.chunks)
      Fault(StrCat("there are ", report_.chunks, " chunks and ", handles, " handles"));
    return ForEach<v1::GarbageRecord>(
        Table::kGarbage, &report_.garbage,
        [&](uint64_t handle, std::string_view, v1::GarbageRecord&) -> absl::Status {
          highest_handle_ = std::max(highest_handle_, handle);
          APPENDFS_ASSIGN_OR_RETURN(
              std::optional<std::string> used,
              tables_.Get(Table::kHandles, layout::IdKey(ChunkHandle(handle))));
          if (used)
            Fault(StrCat("chunk ", handle, " is marked for deletion, but belongs to a file"));
          return absl::OkStatus();
        });
  }

  absl::Status CheckOrphans() {
    std::vector<uint64_t> orphans;
    APPENDFS_RETURN_IF_ERROR(
        tables_.Scan(Table::kOrphans, "", "", [&](std::string_view key, std::string_view) {
          orphans.push_back(layout::DecodeNumber(key).value_or(0));
          return true;
        }));
    for (uint64_t orphan : orphans) {
      APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> inode,
                                FindInode(tables_, InodeId(orphan)));
      bool exists = inode.has_value();
      if (!exists)  // an orphan that is being purged may have only chunks left
        APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables_, InodeId(orphan), 0, [&](const auto&) {
          exists = true;
          return false;
        }));
      if (!exists || (inode && inode->attributes().nlink() != 0))
        Fault(StrCat("orphan ", orphan, (exists ? " has a name" : " does not exist")));
    }
    return absl::OkStatus();
  }

  absl::Status CheckXattrs() {
    uint64_t last = 0;
    absl::Status status;
    absl::Status scanned =
        tables_.Scan(Table::kXattrs, "", "", [&](std::string_view key, std::string_view) {
          const uint64_t inode = layout::DecodeNumber(key.substr(0, 8)).value_or(0);
          if (std::exchange(last, inode) == inode) return true;
          absl::StatusOr<std::optional<v1::InodeRecord>> record = FindAny(inode);
          status = record.status();
          if (record.ok() && !*record)
            Fault(StrCat("inode ", inode, " has extended attributes, but does not exist"));
          return status.ok();
        });
    return status.ok() ? scanned : status;
  }

  absl::Status CheckTrash() {
    std::vector<TrashEntry> entries;
    APPENDFS_RETURN_IF_ERROR(ScanTrash(tables_, "", [&](TrashEntry& entry) {
      entries.push_back({{}, entry.inode, entry.until_ns, {}});
      return true;
    }));
    for (const TrashEntry& entry : entries) {
      APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> file, FindAny(entry.inode.value()));
      if (!file || file->trash_until_ns() != entry.until_ns)
        Fault(StrCat("inode ", entry.inode, " is in the trash, but is not marked accordingly"));
    }
    if (entries.size() != trashed_)
      Fault(StrCat(trashed_, " inodes are marked as in the trash, but the trash has ",
                   entries.size()));
    return absl::OkStatus();
  }

  // Usage that is charged to a quota is also charged to all enclosing quotas.
  absl::Status CheckQuotas() {
    absl::flat_hash_map<uint64_t, Usage> expected;
    for (const auto& [quota, usage] : usage_of_) {
      const absl::StatusOr<std::vector<Quota>> all = QuotasFrom(tables_, quota);
      if (!all.ok()) {
        Fault(StrCat(usage.files, " inodes are charged to quota ", quota, ": ",
                     FromAbsl(all.status().message())));
        continue;
      }
      for (const Quota& one : *all) {
        expected[one.id].bytes += usage.bytes;
        expected[one.id].files += usage.files;
      }
    }
    return ForEach<v1::QuotaRecord>(
        Table::kQuotas, nullptr,
        [&](uint64_t id, std::string_view, v1::QuotaRecord& quota) -> absl::Status {
          highest_inode_ = std::max(highest_inode_, id);
          const Usage& usage = expected[id];
          if (quota.used_bytes() != static_cast<uint64_t>(usage.bytes) ||
              quota.used_files() != static_cast<uint64_t>(usage.files))
            Fault(StrCat("the quota of directory ", quota.directory(), " counts ",
                         quota.used_files(), " files of ", quota.used_bytes(), " bytes, there are ",
                         usage.files, " of ", usage.bytes));
          if (quota.removed()) return absl::OkStatus();
          if (quota.keep_seconds() != 0)
            latest_retention_start_ = std::max<uint64_t>(latest_retention_start_, 1);
          APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> directory,
                                    FindInode(tables_, InodeId(quota.directory())));
          if (!directory || directory->own_quota() != id)
            Fault(StrCat("quota ", id, " belongs to directory ", quota.directory(),
                         ", which does not refer to it"));
          return absl::OkStatus();
        });
  }

  absl::Status CheckSessionsAndServers() {
    APPENDFS_RETURN_IF_ERROR(
        ForEach<v1::SessionRecord>(Table::kSessions, &report_.sessions,
                                   [&](uint64_t client, std::string_view, v1::SessionRecord&) {
                                     highest_client_ = client;
                                     return absl::OkStatus();
                                   }));
    return ForEach<v1::ServerRecord>(Table::kServers, &report_.servers,
                                     [&](uint64_t server, std::string_view, v1::ServerRecord&) {
                                       highest_server_ = server;
                                       return absl::OkStatus();
                                     });
  }

  // Checks that each id counter is above all ids in use.
  absl::Status CheckCounters() {
    const std::pair<std::string_view, uint64_t> counters[] = {
        {layout::kNextInodeKey, highest_inode_},
        {layout::kNextHandleKey, highest_handle_},
        {layout::kNextClientKey, highest_client_},
        {layout::kNextServerKey, highest_server_}};
    for (const auto& [key, highest] : counters) {
      APPENDFS_ASSIGN_OR_RETURN(uint64_t next, GetNumber(tables_, key));
      if (next <= highest) Fault(StrCat(key, " is ", next, ", but ", highest, " is in use"));
    }
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables_));
    if (retained_time < latest_retention_start_)
      Fault(StrCat("retained_time is ", retained_time, ", but files are retained since ",
                   latest_retention_start_));
    APPENDFS_ASSIGN_OR_RETURN(uint64_t inodes, GetNumber(tables_, layout::kInodeCountKey));
    if (inodes != report_.inodes)
      Fault(StrCat("inode_count is ", inodes, ", there are ", report_.inodes));
    return absl::OkStatus();
  }

  const KeyValueReader& tables_;
  TablesReport report_;
  TableCursor chunks_{tables_, Table::kChunks};
  v1::ChunkRecord chunk_;  // reused, to save allocations
  bool has_wrong_name_ = false;
  // For each inode, the number of directory entries that link to it, and that it contains.
  absl::flat_hash_map<uint64_t, Names> names_of_;
  absl::flat_hash_map<uint64_t, uint32_t> entries_of_;
  // The usage that is charged to each quota, excluding nested quotas.
  absl::flat_hash_map<uint64_t, Usage> usage_of_;
  // The sum of HashLocation over the chunk table. Comparing it with that of the handle table saves
  // one lookup per chunk, which would be most of the time that a new master needs to join.
  uint64_t location_sum_ = 0;
  uint64_t trashed_ = 0;
  uint64_t latest_retention_start_ =
      0;  // latest start of a file's retention, on the retention clock
  uint64_t highest_inode_ = 0, highest_handle_ = 0, highest_client_ = 0, highest_server_ = 0;
};

// Reports the progress of the scans through it.
class ProgressReader final : public KeyValueReader {
 public:
  ProgressReader(const KeyValueReader& tables, const std::function<absl::Status()>& on_progress)
      : tables_(tables), on_progress_(on_progress) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    return tables_.Get(table, key);
  }
  absl::Status Scan(
      Table table, std::string_view prefix, std::string_view from,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    absl::Status stopped;
    APPENDFS_RETURN_IF_ERROR(
        tables_.Scan(table, prefix, from, [&](std::string_view key, std::string_view value) {
          if (++rows_ % kRowsPerReport == 0) stopped = on_progress_();
          return stopped.ok() && visit(key, value);
        }));
    return stopped;
  }

 private:
  static constexpr uint64_t kRowsPerReport = 8192;
  const KeyValueReader& tables_;
  const std::function<absl::Status()>& on_progress_;
  mutable uint64_t rows_ = 0;
};

}  // namespace

absl::StatusOr<TablesReport> CheckTables(const KeyValueReader& tables) {
  return Checker(tables).Run();
}

absl::Status CheckRestorable(const KeyValueReader& tables,
                             const std::function<absl::Status()>& on_progress) {
  // A backup has no log indexes, and checking them takes several lookups for each file.
  Overlay as_stored(&tables);
  APPENDFS_RETURN_IF_ERROR(VoidLogIndexes(as_stored));
  APPENDFS_ASSIGN_OR_RETURN(const TablesReport report,
                            CheckTables(ProgressReader(as_stored, on_progress)));
  if (report.fault_count == 0) return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("the metadata has ", report.fault_count,
                          " faults, so a restore would fail (the first: ", report.faults.front(),
                          "): keep the existing backups, and run appendfs-master --check"));
}

}  // namespace appendfs
