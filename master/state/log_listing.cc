#include "master/state/log_listing.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "common/log_chain.h"
#include "common/stamps.h"
#include "common/str_cat.h"
#include "master/state/append_time.h"
#include "master/state/log_index.h"
#include "master/state/reads.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Answers the queries of one request, until its response is full.
class LogLister {
 public:
  LogLister(const KeyValueReader& tables, const v1::ListLogsRequest& request, bool is_indexed)
      : tables_(tables),
        directory_(request.inode()),
        since_second_(request.since_ns() / 1'000'000'000),
        is_indexed_(is_indexed),
        misses_late_lines_(request.until_ns() != 0) {}

  bool is_full() const { return items_ >= kMaxPage; }

  absl::Status Answer(const v1::ListLogsRequest::Query& query, v1::ListLogsResponse::Log& log) {
    ++items_;
    APPENDFS_ASSIGN_OR_RETURN(const bool is_covered, is_indexed_ ? AddFiles(query, log) : false);
    if (misses_late_lines_) APPENDFS_RETURN_IF_ERROR(RefuseLateLines(query, log));
    if (is_covered || log.has_more() || query.name().empty()) return absl::OkStatus();
    return AddFormerLogs(query, log);
  }

 private:
  // Gets the rest of a row's key and its inode, and returns whether the scan continues.
  using Visit = absl::FunctionRef<absl::StatusOr<bool>(std::string_view, InodeId)>;

  absl::Status ScanEntries(Table table, const std::string& prefix, const std::string& from,
                           Visit visit) const {
    absl::StatusOr<bool> continues = true;
    APPENDFS_RETURN_IF_ERROR(tables_.Scan(
        table, prefix, prefix + from, [&](std::string_view key, std::string_view value) {
          if (v1::DentryRecord entry;
              entry.ParseFromArray(value.data(), static_cast<int>(value.size())))
            continues = visit(key.substr(prefix.size()), InodeId(entry.inode()));
          else
            continues =
                MakeError(v1::INPUT_OUTPUT, StrCat("a name in inode ", directory_, " is damaged"));
          return continues.value_or(false);
        }));
    return continues.status();
  }

  // Returns true if nothing before `file` in its log can be in the time range.
  bool BeginsBeforeRange(const v1::InodeRecord& file) const {
    // Release 0.3.0 has stored only the time of the rotation, which is later.
    const uint64_t time_ns = file.attributes().log_time_ns();
    const uint64_t second = time_ns != 0 ? time_ns / 1'000'000'000 : file.last_stamp();
    return IsSuccessor(file.attributes()) && second < since_second_;
  }

  // Returns true if the log was already running at the start of the time range.
  absl::StatusOr<bool> AddFiles(const v1::ListLogsRequest::Query& query,
                                v1::ListLogsResponse::Log& log) {
    bool is_covered = false;
    const auto add = [&](std::string_view key, InodeId inode) -> absl::StatusOr<bool> {
      if (!log.files().empty() && log.files().rbegin()->inode() == inode.value())
        return true;  // a hard link
      log.set_has_more(is_full() && !log.files().empty());
      if (log.has_more()) return false;
      APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(tables_, inode));
      APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, EntryOf(tables_, record));
      const v1::Attributes& file = record.attributes();
      if (file.rotated() &&
          file.log_offset() + file.sealed_bytes() + record.tail_bytes() <= query.from_offset())
        return false;
      v1::DirectoryEntry& listed = *log.add_files();
      listed.set_name(std::string(key.substr(std::min(key.size(), sizeof(uint64_t)))));
      listed.set_inode(inode.value());
      listed.set_type(v1::REGULAR);
      *listed.mutable_entry() = std::move(entry);
      ++items_;
      is_covered = BeginsBeforeRange(record);
      return !is_covered && file.log_offset() > query.from_offset();
    };
    APPENDFS_RETURN_IF_ERROR(ScanEntries(Table::kMeta,
                                         IndexedLogPrefix(directory_, InodeId(query.log_id())),
                                         layout::EncodeNumber(~(query.before_offset() - 1)), add));
    return is_covered;
  }

  // A reader of 0.6.0 stops at the first arrival after its range, and would report success.
  absl::Status RefuseLateLines(const v1::ListLogsRequest::Query& query,
                               const v1::ListLogsResponse::Log& log) const {
    const absl::StatusOr<v1::InodeRecord> current =
        GetCurrentFile(tables_, InodeId(query.log_id()));
    uint32_t delay = 0;
    if (current.ok())  // without the index, no rotated file is listed
      delay =
          is_indexed_ ? current->attributes().delay_seconds() : DelayOfLog(current->attributes());
    for (const v1::DirectoryEntry& file : log.files())
      delay = std::max(delay, file.entry().attributes().delay_seconds());
    if (delay <= kLateSeconds) return absl::OkStatus();
    return MakeError(
        v1::NOT_SUPPORTED,
        "a log in this directory has lines that arrived late, and release 0.6.0 cannot "
        "find them in a range with an end: upgrade this client, or leave out the end");
  }

  // A log that is removed and created again gets a new id, but keeps its name for its users.
  absl::Status AddFormerLogs(const v1::ListLogsRequest::Query& query,
                             v1::ListLogsResponse::Log& log) {
    std::set<InodeId> own, former;
    for (const v1::DirectoryEntry& file : log.files()) own.emplace(file.inode());
    const std::string stem = query.name() + ".";
    const auto add = [&](std::string_view name, InodeId inode) -> absl::StatusOr<bool> {
      if (!name.starts_with(stem)) return false;
      if (own.contains(inode) || WithoutRotationStamp(name) != query.name()) return true;
      APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(tables_, inode));
      const v1::Attributes& file = record.attributes();
      if (file.rotated() && file.log_id() != query.log_id()) former.insert(LogIdOf(file));
      return true;
    };
    APPENDFS_RETURN_IF_ERROR(ScanEntries(Table::kDentries, layout::IdKey(directory_),
                                         WithRotationStamp(query.name(), since_second_), add));
    for (const InodeId id : former) log.add_former_logs(id.value());
    items_ += former.size();
    return absl::OkStatus();
  }

  const KeyValueReader& tables_;
  const InodeId directory_;
  const uint64_t since_second_;
  const bool is_indexed_;
  const bool misses_late_lines_;
  size_t items_ = 0;
};

}  // namespace

absl::StatusOr<v1::ListLogsResponse> ListLogs(const KeyValueReader& tables,
                                              const v1::ListLogsRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory,
                            GetDirectory(tables, InodeId(request.inode())));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_indexed, HasLogIndex(tables, directory));
  v1::ListLogsResponse response;
  response.set_is_indexed(is_indexed);
  LogLister lister(tables, request, is_indexed);
  for (const v1::ListLogsRequest::Query& query : request.queries()) {
    if (lister.is_full()) break;
    APPENDFS_RETURN_IF_ERROR(lister.Answer(query, *response.add_logs()));
  }
  return response;
}

}  // namespace appendfs
