#include "master/raft/member_tables.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/state/format.h"
#include "master/storage/check_tables.h"
#include "master/storage/data_directory.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

constexpr uint64_t kReservedBytes = 256 << 20;  // disk space that a snapshot must leave free

// Removes all tables but the current ones: leftovers of interrupted snapshot transfers, and
// replaced tables.
absl::Status RemoveStaleTables(const std::string& data_dir, uint64_t current) {
  constexpr std::string_view kStart = "tables-";
  std::error_code error;
  std::vector<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator(data_dir, error))
    names.push_back(entry.path().filename().string());
  for (const std::string& name : names) {
    uint64_t number = 0;
    const char* const end = name.data() + name.size();
    if (!name.starts_with(kStart) ||
        std::from_chars(name.data() + kStart.size(), end, number).ptr != end || number == current)
      continue;
    APPENDFS_RETURN_IF_ERROR(RemoveTables(data_dir, number));
  }
  return current == 0 ? absl::OkStatus() : RemoveTables(data_dir, 0);
}

// Returns the new value of meta key `key`: nullopt if it is unchanged, and an empty string if it is
// deleted.
std::optional<std::string> NewSetting(const Overlay& changes, std::string_view key) {
  const std::optional<std::string>* const change = changes.FindChange(Table::kMeta, key);
  return change == nullptr ? std::nullopt : std::optional(change->value_or(""));
}

}  // namespace

ReceivedSnapshot::ReceivedSnapshot(std::shared_ptr<StoredTables> stored)
    : stored_(std::move(stored)),
      tables_(stored_->tables()),
      parser_("from another master", [this](const v1::BackupFrame& frame) { return Take(frame); }) {
}

absl::Status ReceivedSnapshot::Take(const v1::BackupFrame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const Table table, TableNamed(frame.table()));
  Overlay changes(&tables_);
  for (int i = 0; i < frame.keys_size(); ++i) changes.Put(table, frame.keys(i), frame.values(i));
  return tables_.Adopt(std::move(changes));
}

absl::Status ReceivedSnapshot::Finish() {
  APPENDFS_RETURN_IF_ERROR(parser_.Finish().status());
  APPENDFS_ASSIGN_OR_RETURN(position_, GetLogPosition(tables_));
  APPENDFS_ASSIGN_OR_RETURN(masters_, GetMasters(tables_));
  if (position_ == LogPosition() || masters_.masters().empty())
    return MakeError(v1::INVALID, "the metadata snapshot is not from a replicated master");
  APPENDFS_RETURN_IF_ERROR(ReadTablesId(tables_).status());
  APPENDFS_ASSIGN_OR_RETURN(const TablesReport report, CheckTables(tables_));
  if (report.fault_count > 0)
    return MakeError(v1::INPUT_OUTPUT, StrCat("the metadata snapshot has ", report.fault_count,
                                              " faults, the first: ", report.faults.front()));
  APPENDFS_ASSIGN_OR_RETURN(chunks_, ReadChunks(tables_));
  return tables_.Flush();
}

absl::StatusOr<std::unique_ptr<MemberTables>> MemberTables::Open(
    FileSystem& files, const std::string& data_dir, std::unique_ptr<ChunkMapCache> image) {
  APPENDFS_ASSIGN_OR_RETURN(const TablesLocation where, LocateTables(files, data_dir));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<StoredTables> stored,
                            StoredTables::Open(data_dir, where.number, /*keep=*/true));
  DurableTables& tables = stored->tables();
  // Mark the tables as replicated before the first write that bypasses RocksDB's WAL.
  Overlay changes(&tables);
  APPENDFS_RETURN_IF_ERROR(FormatForReplicated(changes));
  if (!changes.empty()) {
    APPENDFS_RETURN_IF_ERROR(tables.Commit(changes));
    APPENDFS_RETURN_IF_ERROR(tables.Flush());
  }
  if (!image) {
    APPENDFS_ASSIGN_OR_RETURN(LoadedChunks chunks, ReadChunks(tables));
    image = std::make_unique<ChunkMapCache>(std::move(chunks));
  }
  LogSettings settings;
  APPENDFS_ASSIGN_OR_RETURN(settings.masters, GetMasters(tables));
  APPENDFS_ASSIGN_OR_RETURN(settings.position, GetLogPosition(tables));
  // The Raft log is discarded up to the snapshot's position, so a wrong one must not be used.
  if (settings.position.index < where.snapshot_position.index)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("metadata in ", data_dir, " is damaged: it ends at Raft index ",
                            settings.position.index, ", but the file ", data_dir,
                            "/tables records a snapshot at index ", where.snapshot_position.index,
                            ". ", kDamageRemedy));
  APPENDFS_RETURN_IF_ERROR(RemoveStaleTables(data_dir, where.number));
  return std::unique_ptr<MemberTables>(new MemberTables(files, data_dir, std::move(image),
                                                        std::move(stored), where.snapshot_position,
                                                        std::move(settings)));
}

MemberTables::MemberTables(FileSystem& files, std::string data_dir,
                           std::unique_ptr<ChunkMapCache> image,
                           std::shared_ptr<StoredTables> stored, LogPosition snapshot_position,
                           LogSettings settings)
    : files_(files),
      data_dir_(std::move(data_dir)),
      image_(std::move(image)),
      last_number_(stored->number()),
      stored_(std::move(stored)),
      snapshot_position_(snapshot_position),
      settings_(std::move(settings)) {}

absl::StatusOr<std::optional<std::string>> MemberTables::Get(Table table,
                                                             std::string_view key) const {
  return Current()->tables().Get(table, key);
}

absl::Status MemberTables::Scan(
    Table table, std::string_view prefix, std::string_view from,
    const std::function<bool(std::string_view key, std::string_view value)>& visit) const {
  return Current()->tables().Scan(table, prefix, from, visit);
}

std::unique_ptr<KeyValueReader> MemberTables::Snapshot() const { return Current()->Snapshot(); }

absl::Status MemberTables::Flush() { return Current()->tables().Flush(); }

absl::Status MemberTables::Commit(const Overlay& changes) {
  Overlay copy(this);
  changes.CopyInto(copy);
  return Adopt(std::move(copy));
}

absl::Status MemberTables::Adopt(Overlay&& changes) {
  const std::optional<std::string> position = NewSetting(changes, layout::kLogPositionKey);
  const std::optional<std::string> masters = NewSetting(changes, layout::kMastersKey);
  // The cache may be updated first, because it is never used after the tables have failed.
  image_->Apply(changes);
  APPENDFS_RETURN_IF_ERROR(Current()->tables().Adopt(std::move(changes)));
  absl::MutexLock lock(&mutex_);
  if (position) settings_.position = layout::DecodeLogPosition(*position).value_or(LogPosition());
  if (masters && !settings_.masters.ParseFromString(*masters))
    return MakeError(v1::INVALID, "the list of masters in the Raft log is corrupt");
  return absl::OkStatus();
}

LogPosition MemberTables::position() const {
  absl::MutexLock lock(&mutex_);
  return settings_.position;
}

LogPosition MemberTables::snapshot_position() const {
  absl::MutexLock lock(&mutex_);
  return snapshot_position_;
}

v1::MasterList MemberTables::masters() const {
  absl::MutexLock lock(&mutex_);
  return settings_.masters;
}

const ChunkMapCache& MemberTables::image() const { return *image_; }

uint64_t MemberTables::bytes() const { return Current()->bytes(); }

absl::StatusOr<std::unique_ptr<ReceivedSnapshot>> MemberTables::BeginSnapshot(uint64_t bytes) {
  APPENDFS_ASSIGN_OR_RETURN(const FileSystem::Space space, files_.GetSpace(data_dir_));
  if (space.available_bytes < 2 * bytes + kReservedBytes)
    return MakeError(
        v1::NO_SPACE,
        StrCat(data_dir_, " has ", BytesToString(space.available_bytes),
               " free, but a metadata snapshot from another master needs ",
               BytesToString(2 * bytes + kReservedBytes), ": free space on that disk"));
  if (PLANTED(kCopyIntoOldTables)) return std::make_unique<ReceivedSnapshot>(Current());
  APPENDFS_ASSIGN_OR_RETURN(auto stored,
                            StoredTables::Open(data_dir_, ++last_number_, /*keep=*/false));
  return std::make_unique<ReceivedSnapshot>(std::move(stored));
}

absl::Status MemberTables::Install(std::unique_ptr<ReceivedSnapshot> copy, LogStart log) {
  std::shared_ptr<StoredTables> old = Current();
  const LogPosition begins = log == LogStart::kAtSnapshot
                                 ? copy->position()
                                 : std::max(snapshot_position(), kInitialLogPosition);
  copy->stored()->Keep(true);
  APPENDFS_RETURN_IF_ERROR(MoveTables(files_, data_dir_, copy->stored()->number(), begins));
  old->Keep(false);
  image_->Replace(copy->TakeChunks());
  absl::MutexLock lock(&mutex_);
  stored_ = copy->stored();
  snapshot_position_ = begins;
  settings_ = {copy->position(), copy->masters()};
  return absl::OkStatus();
}

std::shared_ptr<StoredTables> MemberTables::Current() const {
  absl::MutexLock lock(&mutex_);
  return stored_;
}

}  // namespace appendfs
