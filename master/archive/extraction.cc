#include "master/archive/extraction.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "common/escape.h"
#include "common/os/unique_fd.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/archive/catalogue_codec.h"
#include "master/state/archive_rules.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/state/names.h"
#include "master/state/reads.h"
#include "master/state/tree_walk.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

class EmptyTables final : public KeyValueReader {
 public:
  absl::StatusOr<std::optional<std::string>> Get(Table, std::string_view) const override {
    return std::nullopt;
  }
  absl::Status Scan(Table, std::string_view, std::string_view,
                    const std::function<bool(std::string_view, std::string_view)>&) const override {
    return absl::OkStatus();
  }
};

absl::Status LoadTables(const DownloadedCatalogue& download, Overlay& tables) {
  return ReadCatalogue(
      download.catalogue, download.cluster, download.bytes, [&](const v1::BackupFrame& frame) {
        APPENDFS_ASSIGN_OR_RETURN(const Table table, TableNamed(frame.table()));
        if (table == Table::kResults || table == Table::kHandles || table == Table::kXattrs)
          return absl::OkStatus();
        for (int i = 0; i < frame.keys_size(); ++i)
          tables.Put(table, frame.keys(i), frame.values(i));
        return absl::OkStatus();
      });
}

absl::Status WriteAllBytes(int fd, std::string_view bytes, const std::string& path) {
  while (!bytes.empty()) {
    const ssize_t written = Retry([&] { return write(fd, bytes.data(), bytes.size()); });
    if (written < 0) return ErrnoError("write", path, errno);
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

// Only root can keep the owner. The set-id bits of files are dropped.
absl::Status SetLocalAttributes(int fd, const v1::Attributes& attributes, const std::string& path) {
  constexpr uint64_t kSecondNs = 1'000'000'000;
  const timespec mtime{static_cast<time_t>(attributes.mtime_ns() / kSecondNs),
                       static_cast<long>(attributes.mtime_ns() % kSecondNs)};
  const std::array<timespec, 2> times = {mtime, mtime};
  const mode_t mode = attributes.mode() & (attributes.type() == v1::DIRECTORY ? 07777 : 0777);
  if (geteuid() == 0 && fchown(fd, attributes.uid(), attributes.gid()) != 0)
    return ErrnoError("chown", path, errno);
  if (fchmod(fd, mode) != 0) return ErrnoError("chmod", path, errno);
  if (futimens(fd, times.data()) != 0) return ErrnoError("utimens", path, errno);
  return fsync(fd) == 0 ? absl::OkStatus() : ErrnoError("fsync", path, errno);
}

bool IsObjectDamage(const absl::Status& status) {
  return HasReason(status, v1::NO_ENTRY) || HasReason(status, v1::CHECKSUM_MISMATCH) ||
         HasReason(status, v1::NOT_PERMITTED);
}

// Downloads objects in concurrent batches, and returns their bytes in the order of the queue.
class DownloadQueue {
 public:
  static constexpr size_t kMaxBatchObjects = 1024;

  DownloadQueue(Bucket& bucket, const std::string& cluster) : bucket_(bucket), cluster_(cluster) {}

  void Push(InodeId inode, const v1::ArchiveObject& object) {
    queue_.push_back({.key = ObjectKey(cluster_, inode.value(), object), .object = object});
  }
  absl::StatusOr<std::string> Pop() {
    if (downloaded_ == 0) APPENDFS_RETURN_IF_ERROR(DownloadBatch());
    const Item item = std::move(queue_.front());
    queue_.pop_front();
    --downloaded_;
    return item.stored.ok() ? DecodeObject(item.object, *item.stored) : item.stored;
  }

 private:
  static constexpr uint64_t kBatchBytes = 64 << 20;
  struct Item {
    std::string key;
    v1::ArchiveObject object;
    absl::StatusOr<std::string> stored = std::string();
  };

  absl::Status DownloadBatch() {
    const size_t limit = std::min(queue_.size(), kMaxBatchObjects);
    for (uint64_t bytes = 0; downloaded_ < limit && bytes < kBatchBytes;)
      bytes += queue_[downloaded_++].object.stored_bytes();
    return bucket_.RunConcurrently(downloaded_, [this](Bucket& bucket, size_t i) {
      Item& item = queue_[i];
      item.stored = bucket.GetVersion(item.key, item.object.version());
      // A copy of the bucket has other versions.
      if (!item.stored.ok() && !item.object.version().empty()) item.stored = bucket.Get(item.key);
      return IsObjectDamage(item.stored.status()) ? absl::OkStatus() : item.stored.status();
    });
  }

  Bucket& bucket_;
  const std::string& cluster_;
  std::deque<Item> queue_;
  size_t downloaded_ = 0;  // the first so many of `queue_`
};

class Extractor {
 public:
  Extractor(Bucket& bucket, const std::string& cluster, const KeyValueReader& tables,
            bool is_complete, std::ostream& out)
      : tables_(tables),
        is_complete_(is_complete),
        out_(out),
        policies_(tables),
        downloads_(bucket, cluster) {}

  // `parent` is empty for the top of the extracted tree.
  absl::Status Add(InodeId parent, InodeId inode, const std::string& path,
                   const std::string& local) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(tables_, inode));
    switch (record.attributes().type()) {
      case v1::REGULAR: return AddFile(parent, record, path, local);
      case v1::DIRECTORY:
        // Other users must not be able to replace a part of the tree before it is complete.
        if (mkdir(local.c_str(), 0700) != 0) return ErrnoError("mkdir", local, errno);
        directories_.emplace_back(local, record.attributes());
        return absl::OkStatus();
      case v1::SYMLINK:
        if (symlink(record.symlink_target().c_str(), local.c_str()) != 0)
          return ErrnoError("symlink", local, errno);
        return absl::OkStatus();
      default:  // FIFOs and sockets have no contents
        if (!directories_.empty()) return absl::OkStatus();
        return MakeError(v1::INVALID,
                         StrCat(EscapeControls(path), " is neither a file nor a directory"));
    }
  }

  // Returns true if all files are complete.
  absl::StatusOr<bool> Finish(const std::string& target) {
    APPENDFS_RETURN_IF_ERROR(WritePendingFiles());
    for (auto last = directories_.rbegin(); last != directories_.rend(); ++last) {
      const UniqueFd fd(open(last->first.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
      if (fd.get() < 0) return ErrnoError("open", last->first, errno);
      APPENDFS_RETURN_IF_ERROR(SetLocalAttributes(fd.get(), last->second, last->first));
    }
    out_ << "extracted " << Counted(files_, "file") << " of " << BytesToString(bytes_) << " to "
         << EscapeControls(target);
    if (exempt_ > 0)
      out_ << "; " << Counted(exempt_, "file was", "files were") << " exempt from the archive";
    if (incomplete_ > 0)
      out_ << "; " << Counted(incomplete_, "file is", "files are") << " INCOMPLETE or missing";
    out_ << "\n";
    return incomplete_ == 0;
  }

 private:
  struct PendingFile {
    v1::Attributes attributes;
    std::vector<v1::ArchiveObject> objects;
    bool has_all = false, is_archived = false;
    std::string path, local;
  };

  absl::Status AddFile(InodeId parent, const v1::InodeRecord& file, const std::string& path,
                       const std::string& local) {
    const InodeId inode(file.attributes().inode());
    std::vector<v1::ArchiveObject> objects;
    bool has_all = true;
    APPENDFS_ASSIGN_OR_RETURN(const FileArchivePolicy policy, policies_.Of(inode));
    const bool is_archived = policy.is_archived;
    APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables_, inode, 0, [&](const v1::ChunkRecord& record) {
      objects.insert(objects.end(), record.objects().begin(), record.objects().end());
      // Only a complete round says that a growing chunk had no more bytes. It skips a file that has
      // left its rule, although that keeps its objects for a while.
      has_all =
          HasKnownLength(record.chunk()) ? IsFullyArchived(record) : is_complete_ && is_archived;
      return has_all;
    }));
    if (!objects.empty() || has_all) {
      for (const v1::ArchiveObject& object : objects) downloads_.Push(inode, object);
      pending_.push_back(
          {file.attributes(), std::move(objects), has_all, is_archived, path, local});
      return pending_.size() < DownloadQueue::kMaxBatchObjects ? absl::OkStatus()
                                                               : WritePendingFiles();
    }
    std::optional<DirectoryRule<v1::ArchiveRule>> exemption;
    if (!is_archived && parent) {
      APPENDFS_ASSIGN_OR_RETURN(exemption, NearestRule<v1::ArchiveRule>(tables_, parent));
    }
    if (exemption)
      ++exempt_;
    else
      Report(path, is_archived ? "it had not been uploaded yet" : "it was under no archive rule");
    return absl::OkStatus();
  }

  absl::Status WritePendingFiles() {
    for (const PendingFile& file : std::exchange(pending_, {})) {
      APPENDFS_ASSIGN_OR_RETURN(std::string gaps,
                                WriteFile(file.attributes, file.objects, file.local));
      if (!file.has_all)
        gaps += file.is_archived ? "; its end had not been uploaded yet"
                                 : "; it had left its archive rule, so its end may be missing";
      if (!gaps.empty()) Report(file.path, gaps.substr(2));
    }
    return absl::OkStatus();
  }

  // Leaves damaged objects out, and returns a clause about each that starts with "; ".
  absl::StatusOr<std::string> WriteFile(const v1::Attributes& attributes,
                                        const std::vector<v1::ArchiveObject>& objects,
                                        const std::string& local) {
    // An interrupted copy must not look like the file.
    const std::string partial =
        StrCat(local.substr(0, local.rfind('/') + 1), "appendfs-partial-", getpid());
    const UniqueFd fd(open(partial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (fd.get() < 0) return ErrnoError("create", partial, errno);
    const absl::Cleanup remove_partial = [&partial] { unlink(partial.c_str()); };
    std::string gaps;
    for (const v1::ArchiveObject& object : objects) {
      const absl::StatusOr<std::string> bytes = downloads_.Pop();
      if (!bytes.ok() && !IsObjectDamage(bytes.status())) return bytes.status();
      if (!bytes.ok()) {
        gaps += StrCat("; ", object.length(), " bytes from offset ", object.offset(),
                       " on are left out: ", FromAbsl(bytes.status().message()));
        continue;
      }
      APPENDFS_RETURN_IF_ERROR(WriteAllBytes(fd.get(), *bytes, local));
      bytes_ += bytes->size();
    }
    APPENDFS_RETURN_IF_ERROR(SetLocalAttributes(fd.get(), attributes, local));
    // Not every file system can refuse to replace a name in rename(2).
    if (struct stat info; lstat(local.c_str(), &info) == 0)
      return ErrnoError("create", local, EEXIST);
    if (rename(partial.c_str(), local.c_str()) != 0) return ErrnoError("create", local, errno);
    ++files_;
    return gaps;
  }

  void Report(const std::string& path, std::string_view problem) {
    ++incomplete_;
    out_ << EscapeControls(path) << ": " << problem << "\n" << std::flush;
  }

  const KeyValueReader& tables_;
  const bool is_complete_;  // the catalogue's round has uploaded everything
  std::ostream& out_;
  ArchivePolicies policies_;
  DownloadQueue downloads_;  // the objects of `pending_`
  std::vector<PendingFile> pending_;
  std::vector<std::pair<std::string, v1::Attributes>> directories_;  // parents first
  uint64_t files_ = 0, bytes_ = 0, incomplete_ = 0, exempt_ = 0;
};

}  // namespace

absl::StatusOr<bool> ExtractFromArchive(Bucket& bucket, const DownloadedCatalogue& catalogue,
                                        const std::string& path, const std::string& target,
                                        std::ostream& out) {
  const EmptyTables empty;
  Overlay tables(&empty);
  APPENDFS_RETURN_IF_ERROR(LoadTables(catalogue, tables));
  const absl::StatusOr<InodeId> top = ResolvePath(tables, path);
  if (HasReason(top.status(), v1::NO_ENTRY))
    return MakeError(v1::NO_ENTRY, StrCat(EscapeControls(path), " did not exist at ",
                                          FormatTimestamp(catalogue.catalogue.made_ns),
                                          ": --at selects another catalogue"));
  APPENDFS_RETURN_IF_ERROR(top.status());
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record, GetArchiveRecord(tables));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t data_ns, ValidDataTime(tables, record.data_ns()));
  out << "the files are as of " << FormatTimestamp(catalogue.catalogue.made_ns) << "\n"
      << std::flush;
  const bool is_complete = data_ns != 0 && !record.is_incomplete();
  Extractor extractor(bucket, catalogue.cluster, tables, is_complete, out);
  APPENDFS_RETURN_IF_ERROR(extractor.Add(InodeId(), *top, path, target));
  if (!GetDirectory(tables, *top).ok()) return extractor.Finish(target);

  std::vector<InodeId> ancestors = {*top};
  const auto add = [&](const TreeEntry& entry) {
    // The name becomes part of a local path.
    APPENDFS_RETURN_IF_ERROR(CheckName(entry.names.back()));
    std::string below;
    for (const std::string& name : entry.names) below += StrCat("/", name);
    ancestors.resize(entry.names.size());
    const InodeId parent = ancestors.back();
    ancestors.push_back(entry.inode);
    return extractor.Add(parent, entry.inode,
                         path.substr(0, path.find_last_not_of('/') + 1) + below, target + below);
  };
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(WalkTree(tables, *top, {}, [&](const TreeEntry& entry) {
    status = add(entry);
    return status.ok();
  }));
  APPENDFS_RETURN_IF_ERROR(status);
  return extractor.Finish(target);
}

}  // namespace appendfs
