#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "client/append_errors.h"
#include "client/c/errors.h"
#include "client/c/functions.h"
#include "client/c/handles.h"
#include "client/c/path_lookup.h"
#include "client/queued_file.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs::c {
namespace {

// The open(2) flags that appendfs_open accepts. O_LARGEFILE and similar flags are ignored.
constexpr int kKnownFlags = O_ACCMODE | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC | O_LARGEFILE |
                            O_NOCTTY | O_NONBLOCK | O_SYNC | O_DSYNC;

absl::Status NotOpenFor(const appendfs_file& file, const char* what) {
  return WithErrno(EBADF,
                   MakeError(v1::INVALID, StrCat("'", file.path, "' was not opened for ", what)));
}

std::string_view Bytes(const void* record, size_t size) {
  return {static_cast<const char*>(record), size};
}

QueuedFile& QueueOf(const appendfs_file& file) { return dynamic_cast<QueuedFile&>(*file.file); }

// Python and Go flush before they close, which must not cost a second timeout during an outage.
absl::Status FlushToClose(appendfs_file* file) {
  const bool has_spool = !file->client->options().spool_directory.empty();
  const uint64_t pending = has_spool ? file->file->spooled_bytes() : file->file->queued_bytes();
  if (!file->has_timed_out || pending == 0) return Flush(file);
  APPENDFS_RETURN_IF_ERROR(file->failure->Take());
  if (!has_spool) return WithPath(file->path, StillQueuedError(absl::OkStatus()));
  return MakeError(v1::SPOOLED, StrCat("'", file->path, "': not on two servers yet; the records ",
                                       "are in the spool and will be appended later"));
}

}  // namespace

absl::StatusOr<appendfs_file*> Open(appendfs_client* client, const char* path, int flags,
                                    mode_t mode) {
  const int access = flags & O_ACCMODE;
  if ((flags & O_TRUNC) != 0)
    return MakeError(v1::NOT_PERMITTED,
                     StrCat("'", path, "': files are append-only; open it without O_TRUNC"));
  if ((flags & ~kKnownFlags) != 0 || access == O_ACCMODE)
    return MakeError(v1::INVALID, StrCat("'", path, "': unsupported flags for appendfs_open"));
  const OpenOptions options{
      .create = (flags & O_CREAT) != 0, .exclusive = (flags & O_EXCL) != 0, .mode = mode & 07777};
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, client->client->Open(path, options));
  if (access == O_RDONLY) {
    APPENDFS_ASSIGN_OR_RETURN(file, client->client->OpenToRead(file->inode()));
  }
  if (access != O_RDONLY)
    if (const absl::Status refused = file->CheckAppendable(); !refused.ok())
      return WithPath(path, refused);
  return new appendfs_file{client->client, std::move(file), path, access,
                           std::make_shared<LockUser>()};
}

absl::Status Close(appendfs_file* file) {
  const std::unique_ptr<appendfs_file> ended(file);
  absl::Status flushed = file->access == O_RDONLY ? absl::OkStatus() : FlushToClose(file);
  const absl::Status unlocked = Lock(file, LOCK_UN, 0);
  return flushed.ok() ? unlocked : flushed;
}

absl::Status Append(appendfs_file* file, const void* record, size_t size, uint64_t* offset) {
  APPENDFS_RETURN_IF_ERROR(file->CheckAppending());
  const absl::StatusOr<FileOffset> at = file->file->Append(Bytes(record, size));
  file->failure->Record(at.status());
  file->has_timed_out = HasReason(at.status(), v1::SPOOLED);
  if (at.ok() && offset != nullptr) *offset = at->bytes();
  return at.status();
}

absl::Status AppendAt(appendfs_file* file, const void* record, size_t size, uint64_t offset) {
  APPENDFS_RETURN_IF_ERROR(file->CheckAppending());
  // A spool would decide the condition long after the call has returned.
  if (!file->client->options().spool_directory.empty())
    return MakeError(
        v1::NOT_SUPPORTED,
        StrCat("'", file->path, "': a conditional append needs a client without the option spool"));
  const auto answer = std::make_shared<PendingAnswer<FileOffset>>();
  QueueOf(*file).Queue(Bytes(record, size), FileOffset(offset), WriteContext::OfSynchronousCall(),
                       [answer](absl::StatusOr<FileOffset> at) { answer->Set(std::move(at)); });
  file->file->FlushAsync([] {});
  // An interruption completes the record, with an error that says whether it may be stored.
  const InterruptionScope uninterrupted(nullptr);
  absl::Status outcome = answer->Take().status();
  if (!HasReason(outcome, v1::EOF_MISMATCH)) file->failure->Record(outcome);
  return outcome;
}

absl::Status AppendAsync(appendfs_file* file, const void* record, size_t size,
                         appendfs_appended* done, void* context) {
  return AppendParts(file, record, size, nullptr, 0, done, context);
}

absl::Status AppendParts(appendfs_file* file, const void* record, size_t size,
                         const appendfs_part* parts, size_t count, appendfs_appended* done,
                         void* context) {
  APPENDFS_RETURN_IF_ERROR(file->CheckAppending());
  WriteContext write{.is_acknowledged = true};
  for (size_t i = 0; i < count; ++i) {
    const auto [offset, monotonic_ns] = parts[i];
    if (offset >= size || (i == 0 ? offset != 0 : offset <= parts[i - 1].offset))
      return MakeError(v1::INVALID,
                       "the offsets of a record's parts must start at 0, increase, and be below "
                       "its size");
    write.parts.push_back({static_cast<uint32_t>(offset),
                           Duration(std::min<uint64_t>(monotonic_ns, Duration::max().count()))});
  }
  // A record that finds no room must fail this call, because success promises to keep it.
  if (size <= file->file->max_record_bytes())
    if (absl::Status room = file->file->AwaitRoom(size); !room.ok()) {
      file->failure->Record(room);
      return room;
    }
  file->has_timed_out = false;
  QueueOf(*file).Queue(
      Bytes(record, size), std::nullopt, write,
      [failure = file->failure, done, context](const absl::StatusOr<FileOffset>& at) {
        failure->Record(at.status());
        if (done == nullptr) return;
        if (at.ok()) return done(context, 0, at->bytes());
        SetLastError(at.status());
        done(context, errno, 0);
      });
  return absl::OkStatus();
}

absl::Status Flush(appendfs_file* file) {
  absl::Status waited = file->AwaitQueued();
  const bool has_timed_out = HasReason(waited, v1::SPOOLED) || HasReason(waited, v1::IN_DOUBT);
  file->has_timed_out = has_timed_out;
  if (!waited.ok() && !has_timed_out) return waited;
  APPENDFS_RETURN_IF_ERROR(file->failure->Take());
  return waited;
}

absl::StatusOr<ssize_t> Read(appendfs_file* file, void* buffer, size_t size, uint64_t offset) {
  APPENDFS_RETURN_IF_ERROR(file->CheckReading());
  size_t have = 0;
  while (have < size) {
    APPENDFS_ASSIGN_OR_RETURN(const Buffer part,
                              file->file->Read(FileOffset(offset + have), size - have));
    if (part.empty()) break;
    std::memcpy(static_cast<char*>(buffer) + have, part.data(), part.size());
    have += part.size();
  }
  return static_cast<ssize_t>(have);
}

absl::StatusOr<int64_t> Size(appendfs_file* file) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file->file->Size());
  return static_cast<int64_t>(size);
}

absl::StatusOr<int64_t> OffsetAtTime(appendfs_file* file, int64_t time_ns, uint64_t* latest) {
  APPENDFS_RETURN_IF_ERROR(file->CheckReading());
  APPENDFS_ASSIGN_OR_RETURN(
      const OffsetBounds bounds,
      file->file->OffsetAtTime(time_ns < 0 ? 0 : static_cast<uint64_t>(time_ns)));
  if (latest != nullptr) *latest = bounds.latest.bytes();
  return static_cast<int64_t>(bounds.earliest.bytes());
}

}  // namespace appendfs::c

absl::Status appendfs_file::CheckReading() const {
  return access == O_WRONLY ? appendfs::c::NotOpenFor(*this, "reading") : absl::OkStatus();
}

absl::Status appendfs_file::CheckAppending() const {
  if (access == O_RDONLY) return appendfs::c::NotOpenFor(*this, "writing");
  if (!lock_user->lost) return appendfs::InterruptionStatus();
  return appendfs::MakeError(
      appendfs::v1::INPUT_OUTPUT,
      appendfs::StrCat("'", path, "': the lock was lost with the session; open it again"));
}

absl::Status appendfs_file::AwaitQueued() const {
  auto answered = std::make_shared<appendfs::PendingAnswer<bool>>();
  file->SyncAsync([answered](const absl::Status& stored) {
    answered->Set(stored.ok() ? absl::StatusOr<bool>(true) : stored);
  });
  return answered->Take().status();
}
