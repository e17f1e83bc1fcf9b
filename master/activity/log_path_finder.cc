#include "master/activity/log_path_finder.h"

#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "master/state/paths.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the path under which a removed file is or will be in the trash, or an empty string.
absl::StatusOr<std::string> PathInTrash(const KeyValueReader& tables, const v1::InodeRecord& file) {
  const InodeId inode(file.attributes().inode());
  const uint64_t until_ns = file.trash_until_ns();
  APPENDFS_ASSIGN_OR_RETURN(
      const auto record,
      until_ns != 0
          ? GetRecord<v1::TrashRecord>(tables, Table::kTrash, layout::TrashKey(until_ns, inode))
          : GetRecord<v1::TrashRecord>(tables, Table::kOrphans, layout::IdKey(inode)));
  return record ? record->path() : std::string();
}

InodeId LeadingInode(std::string_view key) {
  return layout::DecodeIdKey<InodeId>(key.substr(0, sizeof(uint64_t))).value_or(InodeId());
}

}  // namespace

absl::Status LogPathFinder::FillPaths(const KeyValueReader& tables, v1::Activity& activity) {
  LogsByInode linked_files, purged_logs;
  for (v1::Activity::Log& log : *activity.mutable_logs()) {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, CurrentFileOf(tables, InodeId(log.log_id())));
    APPENDFS_ASSIGN_OR_RETURN(
        const auto file, GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
    Location location = CachedLocation(log.log_id());
    if (!file || file->attributes().rotated()) {
      log.set_removed(true);
      if (!location.is_purged) purged_logs[log.log_id()] = &log;
    } else if (file->attributes().nlink() == 0 || file->trash_until_ns() != 0) {
      log.set_removed(true);
      APPENDFS_ASSIGN_OR_RETURN(*log.mutable_path(), PathInTrash(tables, *file));
      if (!log.path().empty()) continue;
      location = {InodeId(file->removal().parent()), file->removal().name()};
    } else {
      APPENDFS_ASSIGN_OR_RETURN(const auto entry,
                                FindDentry(tables, location.directory, location.name));
      if (!entry || entry->inode() != inode.value()) {
        linked_files[inode.value()] = &log;
        continue;
      }
    }
    APPENDFS_RETURN_IF_ERROR(SetLocation(tables, location, log));
  }
  if (!linked_files.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_complete, ScanEntries(tables, linked_files));
    activity.set_is_finding_paths(!is_complete);
  }
  return purged_logs.empty() ? absl::OkStatus() : ScanLostNames(tables, purged_logs);
}

absl::StatusOr<bool> LogPathFinder::ScanEntries(const KeyValueReader& tables, LogsByInode& files) {
  std::string from, next;
  {
    absl::MutexLock lock(&mutex_);
    from = next_key_;
  }
  std::vector<std::pair<Location, v1::Activity::Log*>> found;
  size_t scanned = 0;
  v1::DentryRecord entry;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kDentries, "", from, [&](std::string_view key, std::string_view value) {
        if (scanned++ == max_entries_) {
          next = key;
          return false;
        }
        if (!entry.ParseFromArray(value.data(), static_cast<int>(value.size()))) return true;
        if (const auto file = files.extract(entry.inode()))
          found.push_back(
              {{LeadingInode(key), std::string(layout::DentryName(key))}, file.mapped()});
        return !files.empty();
      }));
  for (const auto& [location, log] : found)
    APPENDFS_RETURN_IF_ERROR(SetLocation(tables, location, *log));
  absl::MutexLock lock(&mutex_);
  next_key_ = next;
  return files.empty() || (from.empty() && next.empty());
}

// This scan needs no limit of its own: the cluster keeps at most kMaxLostNames.
absl::Status LogPathFinder::ScanLostNames(const KeyValueReader& tables, const LogsByInode& logs) {
  std::map<uint64_t, std::pair<uint64_t, Location>> latest;  // with the sequence of the lost name
  v1::LostName lost;
  const std::string_view prefix = layout::kLostNamePrefix;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, prefix, [&](std::string_view key, std::string_view value) {
        if (lost.ParseFromArray(value.data(), static_cast<int>(value.size())) &&
            logs.contains(lost.log_id()) && lost.sequence() >= latest[lost.log_id()].first)
          latest[lost.log_id()] = {lost.sequence(),
                                   {LeadingInode(key.substr(prefix.size())), lost.name()}};
        return true;
      }));
  for (const auto& [id, log] : logs) {
    Location location = latest.contains(id) ? latest[id].second : CachedLocation(id);
    location.is_purged = true;
    APPENDFS_RETURN_IF_ERROR(SetLocation(tables, location, *log));
  }
  return absl::OkStatus();
}

LogPathFinder::Location LogPathFinder::CachedLocation(uint64_t log) {
  absl::MutexLock lock(&mutex_);
  return locations_[log];
}

absl::Status LogPathFinder::SetLocation(const KeyValueReader& tables, const Location& location,
                                        v1::Activity::Log& log) {
  {
    absl::MutexLock lock(&mutex_);
    locations_[log.log_id()] = location;
  }
  if (location.name.empty()) return absl::OkStatus();
  const absl::StatusOr<std::string> directory = PathOfDirectory(tables, location.directory);
  // The directory of a removed log may be gone too.
  if (!directory.ok() && !HasReason(directory.status(), v1::NO_ENTRY)) return directory.status();
  log.set_path(StrCat(directory.value_or("..."), "/", location.name));
  return absl::OkStatus();
}

}  // namespace appendfs
