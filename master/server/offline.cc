#include "master/server/offline.h"

#include <dirent.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <iostream>
#include <memory>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>

#include "common/clock.h"
#include "common/os/file_system.h"
#include "common/os/server_file_system.h"
#include "common/os/unique_fd.h"
#include "common/s3/s3_bucket.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/time_parser.h"
#include "common/util/units.h"
#include "master/archive/archive_restore.h"
#include "master/archive/extraction.h"
#include "master/archive/restore_report.h"
#include "master/raft/consensus_log.h"
#include "master/raft/forced_standalone.h"
#include "master/state/archive_rules.h"
#include "master/state/format.h"
#include "master/storage/check_tables.h"
#include "master/storage/data_directory.h"
#include "master/storage/restore.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/overlay.h"

namespace appendfs {
namespace {

constexpr int kDepth = 2;  // directory levels to visit; the tables may be in a subdirectory

constexpr char kAfterRestore[] =
    "; start appendfs-master there, then see: appendfs admin restored\n";

// On destruction, changes the owner of the files that root created in a directory to the
// directory's owner. Otherwise a master that runs as that user could not read them. Create it
// before opening the tables, and destroy it after closing them.
class OwnershipRestorer {
 public:
  explicit OwnershipRestorer(std::string directory) : directory_(std::move(directory)) {}
  OwnershipRestorer(const OwnershipRestorer&) = delete;
  ~OwnershipRestorer();

 private:
  const std::string directory_;
};

void Chown(const struct stat& owner, int fd, const std::string& path) {
  if (::fchown(fd, owner.st_uid, owner.st_gid) != 0)
    LOG(WARNING) << ErrnoError("chown", path, errno).message();
}

// Never follows symbolic links or changes hard-linked files, which could be any file on the
// machine. So each entry is opened relative to its already opened parent directory.
void ChownTree(const struct stat& owner, int directory, const std::string& path, int depth) {
  DIR* const names = ::fdopendir(::dup(directory));
  if (!names) return;
  while (const dirent* const entry = ::readdir(names)) {
    const std::string_view name = entry->d_name;
    if (name == "." || name == "..") continue;
    const int fd =
        ::openat(directory, entry->d_name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) continue;
    const UniqueFd file(fd);
    struct stat info;
    if (::fstat(fd, &info) != 0) continue;
    const std::string below = path + "/" + std::string(name);
    if (S_ISDIR(info.st_mode) && depth > 1) ChownTree(owner, fd, below, depth - 1);
    const bool is_safe = S_ISDIR(info.st_mode) || (S_ISREG(info.st_mode) && info.st_nlink == 1);
    if (is_safe && info.st_uid == 0 && name != "lost+found") Chown(owner, fd, below);
  }
  ::closedir(names);
}

OwnershipRestorer::~OwnershipRestorer() {
  const int fd = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return;
  const UniqueFd directory(fd);
  struct stat owner;
  if (::geteuid() != 0 || ::fstat(fd, &owner) != 0 || owner.st_uid == 0) return;
  ChownTree(owner, fd, directory_, kDepth);
}

std::string LockOf(const std::string& data_dir) { return data_dir + "/master.lock"; }

absl::Status CheckNotEmpty(const KeyValueReader& tables, const std::string& data_dir) {
  Overlay untouched(&tables);
  APPENDFS_ASSIGN_OR_RETURN(const bool empty, FormatIfEmpty(untouched, 0));
  if (empty) return MakeError(v1::NO_ENTRY, StrCat("the metadata in ", data_dir, " is empty"));
  return absl::OkStatus();
}

// Prints the range of the Raft log. The tables may be behind it, because a starting master replays
// the log.
absl::Status PrintLogRange(const ConsensusLog& log, const KeyValueReader& tables,
                           std::ostream& out) {
  APPENDFS_ASSIGN_OR_RETURN(const LogPosition position, GetLogPosition(tables));
  APPENDFS_ASSIGN_OR_RETURN(const RawRaftNode::PersistedState persisted, log.Read());
  out << "master " << log.self().member << " (replicated): its tables are at Raft index "
      << position.index << ", and its Raft log has entries " << persisted.start.index + 1 << " to "
      << persisted.start.index + persisted.entries.size() << "\n";
  return absl::OkStatus();
}

// `has_data` is false if the file data is known to be damaged, or is in doubt.
absl::StatusOr<bool> Check(const KeyValueReader& tables, std::ostream& out, bool has_data = true) {
  APPENDFS_ASSIGN_OR_RETURN(TablesId identity, ReadTablesId(tables));
  APPENDFS_ASSIGN_OR_RETURN(TablesReport report, CheckTables(tables));
  for (const std::string& fault : report.faults) out << fault << "\n";
  if (report.fault_count > report.faults.size())
    out << "... and " << report.fault_count - report.faults.size() << " more\n";
  out << "cluster " << identity.cluster_uuid << ": " << report.inodes << " inodes, " << report.names
      << " names, " << report.chunks << " chunks, " << report.garbage << " to delete, "
      << report.sessions << " sessions, " << report.servers << " chunkservers; "
      << (report.fault_count > 0 ? StrCat(report.fault_count, " FAULTS")
          : has_data             ? "all is well"
                                 : "the metadata is intact")
      << "\n";
  return report.fault_count == 0;
}

// `restore` returns false if the tables can be used, but some file data cannot.
absl::StatusOr<bool> RestoreInto(
    const std::string& data_dir,
    const std::function<absl::StatusOr<bool>(FileSystem&, DurableTables&)>& restore,
    std::ostream& out) {
  const OwnershipRestorer restorer(data_dir);
  const std::unique_ptr<FileSystem> files = MakeServerFileSystem();
  APPENDFS_RETURN_IF_ERROR(HoldsMetadata(*files, data_dir).status());
  APPENDFS_RETURN_IF_ERROR(files->MakeDirectory(data_dir));
  APPENDFS_ASSIGN_OR_RETURN(auto lock, files->LockFile(LockOf(data_dir)));
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<DurableTables> tables, OpenRocksDbTables(data_dir));
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, restore(*files, *tables));
  // A backup contains no CA, so an identity left in this directory is no longer valid.
  const std::string identity = data_dir + "/identity.pem";
  APPENDFS_ASSIGN_OR_RETURN(const bool had_identity, files->Exists(identity));
  if (had_identity) APPENDFS_RETURN_IF_ERROR(files->Remove(identity));
  APPENDFS_ASSIGN_OR_RETURN(const bool healthy, Check(*tables, out, has_data));
  // Write the cluster file last, because a launcher (packaging/kubernetes) may start the master as
  // soon as it exists.
  APPENDFS_ASSIGN_OR_RETURN(const TablesId id, ReadTablesId(*tables));
  if (healthy) APPENDFS_RETURN_IF_ERROR(WriteClusterFile(*files, data_dir, id.cluster_uuid));
  return healthy && has_data;
}

// The bucket of --archive, for an offline operation.
class OfflineBucket {
 public:
  absl::Status Open(const CommandLine& line, std::string_view option) {
    if (line.options.archive_file.empty())
      return MakeError(v1::INVALID,
                       StrCat(option, " needs --archive FILE, which names the bucket"));
    APPENDFS_ASSIGN_OR_RETURN(bucket_, S3Bucket::Open(line.options.archive_file, clock_,
                                                      credentials_, [] { return false; }));
    return absl::OkStatus();
  }
  S3Bucket& get() { return *bucket_; }

 private:
  const SystemClock clock_{};
  CredentialProcess credentials_{clock_};
  std::unique_ptr<S3Bucket> bucket_;
};

absl::StatusOr<uint64_t> CatalogueTimeLimit(const CommandLine& line) {
  if (line.restore_at.empty()) return UINT64_MAX;
  if (const std::string doubt = DoubtAboutTime(line.restore_at); !doubt.empty())
    std::cerr << "warning: --at: " << doubt << "\n";
  return ParseTimeNs(line.restore_at, SystemClock().WallNanos());
}

// A backup from a file does not depend on the bucket, so a failure here is only a warning.
void AdoptObjectsAfterRestore(const CommandLine& line, const v1::BackupHead& head,
                              DurableTables& tables, std::ostream& out) {
  if (line.options.archive_file.empty() && !MayHaveArchivedData(tables).value_or(true)) return;
  OfflineBucket bucket;
  const absl::Status opened = bucket.Open(line, "finding it");
  const absl::StatusOr<std::optional<Catalogue>> newer =
      opened.ok()
          ? AdoptNewerObjects(bucket.get(), head.cluster_uuid(), head.applied_index(), tables)
          : opened;
  if (!newer.ok())
    out << "warning: data that has become cold since the backup is only in the archive; "
        << newer.status().message() << "\n";
  else if (*newer && (*newer)->index > head.applied_index())
    out << "the archive has newer metadata, as of " << FormatTimestamp((*newer)->made_ns)
        << ", which --restore-archive would restore\n";
}

}  // namespace

absl::StatusOr<bool> CheckDataDirectory(const std::string& data_dir, std::ostream& out) {
  const std::unique_ptr<FileSystem> files = MakeServerFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const auto lock, files->LockToRead(LockOf(data_dir)));
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<KeyValueReader> tables,
                            ReadRocksDbTables(data_dir));
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<const ConsensusLog> log,
                            ReadConsensusLog(*files, data_dir));
  APPENDFS_RETURN_IF_ERROR(log ? PrintLogRange(*log, *tables, out)
                               : CheckMayRunStandalone(*files, data_dir, *tables));
  APPENDFS_RETURN_IF_ERROR(CheckNotEmpty(*tables, data_dir));
  return Check(*tables, out);
}

absl::StatusOr<bool> ForgetUnknownChunks(const std::string& data_dir, std::ostream& out) {
  const OwnershipRestorer restorer(data_dir);
  const std::unique_ptr<FileSystem> files = MakeServerFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const bool exists, HoldsMetadata(*files, data_dir));
  if (!exists) return MakeError(v1::NO_ENTRY, StrCat("there is no metadata in ", data_dir));
  APPENDFS_ASSIGN_OR_RETURN(const auto lock, files->LockFile(LockOf(data_dir)));
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<DurableTables> tables,
                            OpenRocksDbTables(data_dir));
  APPENDFS_RETURN_IF_ERROR(CheckNotEmpty(*tables, data_dir));
  APPENDFS_RETURN_IF_ERROR(ForgetUnknown(*tables));
  out << "orphaned chunks, which belong to no file, will be deleted once the master runs\n";
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord archive, GetArchiveRecord(*tables));
  if (!archive.marks().empty())
    out << "so will the orphaned objects in the archive, once no catalogue names them\n";
  return true;
}

absl::StatusOr<bool> ForceStandalone(const std::string& data_dir, bool yes_lose_names,
                                     std::ostream& out) {
  const OwnershipRestorer restorer(data_dir);
  const std::unique_ptr<FileSystem> files = MakeServerFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(const auto lock, files->LockFile(LockOf(data_dir)));
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<ForcedStandalone> survivor,
                            ForcedStandalone::Read(*files, data_dir));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t newest_ns, survivor->NewestChangeNs());
  out << (survivor->self().member ? StrCat("master ", survivor->self().member, ", one of ",
                                           survivor->masters().masters_size())
                                  : "this old copy of a master")
      << " in cluster " << survivor->self().cluster_uuid << ", has metadata as of "
      << FormatTimestamp(newest_ns) << "\n";
  if (!yes_lose_names) {
    out << "If this master becomes standalone, all later metadata changes are lost: creations, "
           "renames, removals, and which chunks belong to new files.\n"
           "If a majority of the masters can still be started, start them: nothing is lost then.\n"
           "Otherwise, run this command again with --yes-lose-names\n";
    return false;
  }
  APPENDFS_RETURN_IF_ERROR(survivor->ForceStandalone(SystemClock().WallNanos()));
  out << "this master is now standalone, and the other masters are refused permanently; start "
         "appendfs-master "
         "there, then see: appendfs admin restored\n";
  return true;
}

absl::StatusOr<bool> RestoreDataDirectory(const CommandLine& line, std::ostream& out) {
  const std::string& data_dir = line.options.data_dir;
  const auto restore = [&](FileSystem& files, DurableTables& tables) -> absl::StatusOr<bool> {
    APPENDFS_ASSIGN_OR_RETURN(const v1::BackupHead head,
                              RestoreBackup(files, line.backup, tables, SystemClock().WallNanos()));
    AdoptObjectsAfterRestore(line, head, tables, out);
    return true;
  };
  APPENDFS_ASSIGN_OR_RETURN(const bool healthy, RestoreInto(data_dir, restore, out));
  out << "restored into " << data_dir << kAfterRestore;
  return healthy;
}

absl::StatusOr<bool> RestoreDataDirectoryFromArchive(const CommandLine& line, std::ostream& out) {
  const SystemClock clock;
  OfflineBucket bucket;
  APPENDFS_RETURN_IF_ERROR(bucket.Open(line, "--restore-archive"));
  ArchiveRestoreOptions options{.cluster = line.options.cluster,
                                .read_only = line.read_only,
                                .servers_lost = line.servers_lost};
  std::vector<CutFile> cut_files;
  options.on_cut = [&](const CutFile& file) { cut_files.push_back(file); };
  options.on_progress = [&](std::string_view step) { out << step << "\n" << std::flush; };
  RestoredData data;
  options.on_data = [&](RestoredData found) { data = std::move(found); };
  APPENDFS_ASSIGN_OR_RETURN(options.at_ns, CatalogueTimeLimit(line));
  const auto restore = [&](FileSystem& files, DurableTables& tables) -> absl::StatusOr<bool> {
    out << "restoring from " << bucket.get().location() << "\n" << std::flush;
    APPENDFS_ASSIGN_OR_RETURN(const Catalogue catalogue,
                              RestoreFromArchive(bucket.get(), options, tables, clock.WallNanos()));
    out << "the metadata is as of " << FormatTimestamp(catalogue.made_ns) << "\n";
    APPENDFS_ASSIGN_OR_RETURN(
        const bool has_data, ReportRestoredData(data, line.servers_lost, files,
                                                line.options.data_dir + "/damaged-files.txt", out));
    APPENDFS_RETURN_IF_ERROR(
        ReportCutFiles(tables, cut_files, files, line.options.data_dir + "/cut-files.txt", out));
    options.on_progress("checking the metadata");
    return has_data;
  };
  APPENDFS_ASSIGN_OR_RETURN(const bool healthy, RestoreInto(line.options.data_dir, restore, out));
  out << "restored into " << line.options.data_dir
      << (line.read_only ? "; the bucket is unchanged. Do not connect the cluster's chunkservers "
                           "to this copy\n"
          : line.servers_lost
              ? "; start appendfs-master there, and chunkservers with empty directories\n"
              : kAfterRestore);
  return healthy;
}

absl::StatusOr<bool> ExtractFiles(const CommandLine& line, std::ostream& out) {
  if (!line.extract.starts_with('/'))
    return MakeError(v1::INVALID, "--extract needs a path in the cluster, which starts with '/'");
  if (struct stat info; lstat(line.extract_to.c_str(), &info) == 0)
    return MakeError(
        v1::ENTRY_EXISTS,
        StrCat(line.extract_to, " exists: --to names the file or directory to create"));
  OfflineBucket bucket;
  APPENDFS_RETURN_IF_ERROR(bucket.Open(line, "--extract"));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t at_ns, CatalogueTimeLimit(line));
  APPENDFS_ASSIGN_OR_RETURN(
      const DownloadedCatalogue catalogue,
      DownloadCatalogue(bucket.get(), line.options.cluster, at_ns, [&out](std::string_view step) {
        out << step << "\n" << std::flush;
      }));
  return ExtractFromArchive(bucket.get(), catalogue, line.extract, line.extract_to, out);
}

}  // namespace appendfs
