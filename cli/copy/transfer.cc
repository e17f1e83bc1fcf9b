#include "cli/copy/transfer.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/copy/local_acl.h"
#include "cli/copy/local_target.h"
#include "cli/copy/signal_cleanup.h"
#include "cli/copy/tree.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/read_source.h"
#include "common/permissions.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kBlockBytes = 1 << 20;

// Returns the destination of `put`: `path` itself, or an entry in it if it is a directory.
absl::StatusOr<ParentEntry> ResolvePutTarget(Client& client, const std::string& local,
                                             const std::string& path) {
  absl::StatusOr<Resolved> there = FollowWithoutSize(client, path);
  if (there.ok() && there->status.type == v1::DIRECTORY) {
    if (local == "-")
      return MakeError(v1::IS_DIRECTORY, StrCat("standard input has no name: write ",
                                                PrintableName(Join(there->path, "NAME"))));
    return ParentEntry{there->status.inode, there->path, BaseName(local)};
  }
  if (!there.ok() && !HasReason(there.status(), v1::NO_ENTRY)) return there.status();
  return ResolveFileParent(client, path);
}

// Keeps the most informative error of an upload. A definite error is preferred over IN_DOUBT.
// IN_DOUBT itself is never returned, because the partial file is removed anyway. Thread-safe.
class UploadError {
 public:
  void Add(const absl::Status& status) {
    absl::MutexLock lock(&mutex_);
    if (status.ok() || (!error_.ok() && !HasReason(error_, v1::IN_DOUBT))) return;
    if (error_.ok() || !HasReason(status, v1::IN_DOUBT)) error_ = status;
  }
  bool any() {
    absl::MutexLock lock(&mutex_);
    return !error_.ok();
  }
  absl::Status Take() {
    absl::MutexLock lock(&mutex_);
    if (!HasReason(error_, v1::IN_DOUBT)) return error_;
    const int error = ToErrno(error_);
    const Reason reason = error == EDQUOT   ? v1::QUOTA_EXCEEDED
                          : error == ENOSPC ? v1::NO_SPACE
                                            : v1::TIMED_OUT;
    return MakeError(
        reason,
        StrCat(
            "the upload failed (", ReasonName(reason),
            ") and the partial copy is discarded; retry when 'appendfs admin status' reports ok"));
  }

 private:
  absl::Mutex mutex_;
  absl::Status error_ ABSL_GUARDED_BY(mutex_);
};

// Appends the rest of `source`. With `end`, no other writer's bytes can come between its own.
absl::StatusOr<uint64_t> Upload(File& file, const LocalSource& source, Progress& progress,
                                std::optional<uint64_t> end = std::nullopt) {
  auto upload_error = std::make_shared<UploadError>();
  uint64_t bytes = 0;
  size_t block_bytes = std::min(kBlockBytes, file.max_record_bytes());
  while (!upload_error->any()) {
    APPENDFS_ASSIGN_OR_RETURN(std::string data, ReadSome(source.fd(), block_bytes, source.name()));
    if (data.empty()) break;
    APPENDFS_RETURN_IF_ERROR(file.AwaitRoom(data.size()));
    auto done = [upload_error](const absl::StatusOr<FileOffset>& at) {
      upload_error->Add(at.status());
    };
    if (end)
      file.AppendAtAsync(FileOffset(*end + bytes), data, std::move(done));
    else
      file.AppendAsync(data, std::move(done));
    bytes += data.size();
    progress.Advance(data.size());
  }
  upload_error->Add(file.Flush());
  APPENDFS_RETURN_IF_ERROR(upload_error->Take());
  return bytes;
}

// Returns the mode with which a copy is created. One that gets its owner later starts with the bits
// that are safe for any group, because a guest with an owner cannot add them afterwards.
absl::StatusOr<uint32_t> ModeOfUpload(const LocalSource& source,
                                      const std::optional<FileMetadata>& metadata) {
  if (metadata) return ModeForAnotherGroup(metadata->mode & 077) | 0600;
  if (source.fd() == STDIN_FILENO) return source.mode() & ~Umask();
  APPENDFS_ASSIGN_OR_RETURN(const FileMetadata original, MetadataOf(source));
  const uint32_t mode = original.mode & 0777;
  return (original.gid == getegid() ? mode : ModeForAnotherGroup(mode)) & ~Umask();
}

// Passes a byte range of an open file to `sink`.
absl::StatusOr<Transferred> Copy(const ReadSource& from, std::string_view path, uint64_t offset,
                                 uint64_t length, Sink sink, Progress& progress) {
  const uint64_t total = std::min(length, from.size - offset);
  uint64_t done = 0;
  while (done < total) {
    absl::StatusOr<Buffer> data =
        from.file->Read(FileOffset(offset + done), std::min(kBlockBytes, total - done));
    if (!data.ok()) return WithPath(path, data.status());
    if (data->empty())
      return MakeError(v1::INPUT_OUTPUT,
                       StrCat(PrintableName(path), ": unexpected end of file at byte ",
                              offset + done, ", expected ", offset + total, " bytes"));
    APPENDFS_RETURN_IF_ERROR(sink(data->view()));
    done += data->size();
    progress.Advance(data->size());
  }
  // An unknown file length matters only if the requested range extends past the readable bytes.
  if (done < length) APPENDFS_RETURN_IF_ERROR(from.end_unknown);
  return Transferred{from.path, done};
}

// Writes the output of `fetch` to `out`, and commits the file if it is complete.
absl::StatusOr<Transferred> Save(LocalTarget out, const std::string& target,
                                 const std::optional<FileMetadata>& metadata,
                                 absl::FunctionRef<absl::StatusOr<Transferred>(Sink)> fetch) {
  bool begun = false;  // data has arrived, and the last local write succeeded
  const auto sink = [&](std::string_view bytes) {
    absl::Status written = out.Write(bytes);
    begun = written.ok();
    return written;
  };
  absl::StatusOr<Transferred> done = fetch(sink);
  if (!done.ok() && begun && !out.in_place())
    return MakeError(ReasonOf(done.status()),
                     StrCat(FromAbsl(done.status().message()), "; ", target,
                            " is unchanged: 'appendfs cat' prints what can be read"));
  if (done.ok() && metadata) out.ApplyMetadata(*metadata);
  if (done.ok()) APPENDFS_RETURN_IF_ERROR(out.Commit());
  return done;
}

}  // namespace

std::string BaseName(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return std::string(path.substr(path.rfind('/') == path.npos ? 0 : path.rfind('/') + 1));
}

absl::Status SetMetadata(Client& client, InodeId inode, const FileMetadata& metadata) {
  const AttributeChange change{.mode = metadata.mode,
                               .uid = metadata.uid,
                               .gid = metadata.gid,
                               .atime_ns = metadata.atime_ns,
                               .mtime_ns = metadata.mtime_ns};
  return client.SetAttributes(inode, change).status();
}

absl::StatusOr<Transferred> PutAt(Client& client, const LocalSource& source,
                                  const ParentEntry& entry, Progress& progress,
                                  const std::optional<FileMetadata>& metadata) {
  APPENDFS_RETURN_IF_ERROR(MayCreate(client, entry));
  std::string target = Join(entry.parent_path, entry.name);
  absl::StatusOr<FileStatus> existing = client.Lookup(entry.parent, entry.name);
  if (existing.ok())
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat(PrintableName(target),
                            ": file exists, and files are never overwritten; rm it first, or "
                            "use append to add to it"));
  if (!HasReason(existing.status(), v1::NO_ENTRY)) return WithPath(target, existing.status());

  APPENDFS_ASSIGN_OR_RETURN(const uint32_t mode, ModeOfUpload(source, metadata));
  NodeSpec spec{.mode = mode,
                .uid = geteuid(),
                .gid = getegid(),
                .open = true,
                .appends = true,
                .unfinished = true,
                .unnamed = true};
  SignalCleanup cleanup;
  auto made = client.MakeNode(entry.parent, entry.name, spec);
  if (!made.ok()) return WithPath(target, made.status());
  const InodeId inode = made->status.inode;
  cleanup.OnCreated([&client, inode] {
    client.Abandon(inode);
    return absl::OkStatus();
  });
  absl::StatusOr<uint64_t> bytes = [&]() -> absl::StatusOr<uint64_t> {
    APPENDFS_ASSIGN_OR_RETURN(auto file, client.OpenInode(inode, true));
    APPENDFS_ASSIGN_OR_RETURN(uint64_t sent, Upload(*file, source, progress));
    // Set the times after the last append, which would update mtime again.
    if (metadata) APPENDFS_RETURN_IF_ERROR(SetMetadata(client, inode, *metadata));
    APPENDFS_RETURN_IF_ERROR(client.Link(inode, entry.parent, entry.name).status());
    return sent;
  }();
  if (!bytes.ok()) {
    client.Abandon(inode);
    return WithPath(target, bytes.status());
  }
  return Transferred{std::move(target), *bytes};
}

absl::StatusOr<Transferred> CatchUp(Client& client, const LocalSource& source, const Resolved& copy,
                                    Progress& progress,
                                    const std::optional<FileMetadata>& metadata) {
  absl::Status differs = MakeError(
      v1::EOF_MISMATCH,
      StrCat(PrintableName(copy.path), ": is not the start of ", PrintableName(source.name()),
             ", so one of them was rotated or rewritten: put that file under another name"));
  if (copy.status.type != v1::REGULAR || copy.status.log_offset != 0) return differs;
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource stored, OpenReadSource(client, copy.path));
  if (stored.file->inode() != copy.status.inode) return differs;
  const auto compare = [&](std::string_view bytes) -> absl::Status {
    while (!bytes.empty()) {
      APPENDFS_ASSIGN_OR_RETURN(const std::string local,
                                ReadSome(source.fd(), bytes.size(), source.name()));
      if (local.empty() || !bytes.starts_with(local)) return differs;
      bytes.remove_prefix(local.size());
    }
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(Copy(stored, copy.path, 0, kWholeFile, compare, progress).status());
  if (stored.size >= source.size()) return Transferred{copy.path, 0};
  APPENDFS_RETURN_IF_ERROR(MayOpen(copy.status, Access::kWrite, copy.path));
  APPENDFS_ASSIGN_OR_RETURN(const auto file, client.OpenToAppend(copy.status.inode));
  const absl::StatusOr<uint64_t> bytes = Upload(*file, source, progress, stored.size);
  if (!bytes.ok()) return WithPath(copy.path, bytes.status());
  if (metadata) {
    const absl::Status dated =
        client
            .SetAttributes(copy.status.inode,
                           {.atime_ns = metadata->atime_ns, .mtime_ns = metadata->mtime_ns})
            .status();
    // An append-only guest may not backdate a file, which then has the time of this append.
    if (HasReason(dated, v1::NOT_PERMITTED))
      return Transferred{copy.path, *bytes, /*has_lost_date=*/true};
    APPENDFS_RETURN_IF_ERROR(WithPath(copy.path, dated));
  }
  return Transferred{copy.path, *bytes};
}

absl::StatusOr<Transferred> Put(Client& client, const std::string& local, const std::string& path,
                                bool show_progress) {
  APPENDFS_ASSIGN_OR_RETURN(const LocalSource source, LocalSource::Open(local));
  APPENDFS_ASSIGN_OR_RETURN(const ParentEntry entry, ResolvePutTarget(client, local, path));
  Progress progress(Join(entry.parent_path, entry.name), source.size(), show_progress);
  return PutAt(client, source, entry, progress);
}

absl::StatusOr<Transferred> Fetch(Client& client, const std::string& path, uint64_t offset,
                                  uint64_t length, Sink sink, bool show_progress) {
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource from, OpenReadSource(client, path));
  return FetchFrom(from, path, offset, length, sink, show_progress);
}

absl::StatusOr<Transferred> FetchFrom(const ReadSource& from, const std::string& path,
                                      uint64_t offset, uint64_t length, Sink sink,
                                      bool show_progress) {
  offset = std::min(offset, from.size);
  Progress progress(path, std::min(length, from.size - offset), show_progress);
  return Copy(from, path, offset, length, sink, progress);
}

absl::StatusOr<Transferred> Get(Client& client, const std::string& path, const std::string& local,
                                bool show_progress) {
  // Look up the source first, so that a missing file leaves nothing behind locally.
  APPENDFS_ASSIGN_OR_RETURN(const Resolved found, FollowWithoutSize(client, path));
  LocalPath target{.top = local.empty() ? "." : local};
  struct stat st {};
  if (local != "-" && stat(target.top.c_str(), &st) == 0 && S_ISDIR(st.st_mode)) {
    if (found.status.type == v1::DIRECTORY)
      return MakeError(v1::IS_DIRECTORY, StrCat(PrintableName(path), ": is a directory"));
    target.below = BaseName(path);
    // An earlier 'get -r' may have copied the link, or it may be the user's own.
    if (lstat(target.ToString().c_str(), &st) == 0 && S_ISLNK(st.st_mode))
      return MakeError(v1::ENTRY_EXISTS, StrCat(PrintableName(target.ToString()),
                                                ": is a symbolic link; remove it, or name it as "
                                                "the target to write through the link"));
  }
  // Opening the target may block, as for a FIFO, and the log may be rotated meanwhile.
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource from, OpenReadSource(client, path));
  APPENDFS_ASSIGN_OR_RETURN(
      LocalTarget out,
      LocalTarget::CreateAt(target, {.mode = found.status.mode & 0777,
                                     .overwrite = OverwritePolicy::kUnlessInMount}));
  return Save(std::move(out), target.ToString(), /*metadata=*/{},
              [&](Sink sink) { return FetchFrom(from, path, 0, kWholeFile, sink, show_progress); });
}

absl::StatusOr<Transferred> GetTo(Client& client, const Resolved& listed, const LocalPath& target,
                                  const LocalFile& file, Progress& progress) {
  const OverwritePolicy existing =
      file.replace ? OverwritePolicy::kUnlessInMount : OverwritePolicy::kNever;
  APPENDFS_ASSIGN_OR_RETURN(
      LocalTarget out, LocalTarget::CreateAt(target, {.mode = file.mode, .overwrite = existing}));
  const std::string& path = listed.path;
  APPENDFS_ASSIGN_OR_RETURN(auto opened, OpenListedFile(client, path, listed.status));
  APPENDFS_ASSIGN_OR_RETURN(const ReadSource from, MakeReadSource(path, std::move(opened)));
  return Save(std::move(out), target.ToString(), file.metadata,
              [&](Sink sink) { return Copy(from, path, 0, kWholeFile, sink, progress); });
}

}  // namespace appendfs::cli
