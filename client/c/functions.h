#pragma once

#include "client/c/include/appendfs.h"
#include "common/status.h"

namespace appendfs::c {

// The implementations of the functions in appendfs.h; errors.h wraps them as C functions. A
// function that closes a handle frees it even if it fails.

absl::StatusOr<appendfs_client*> Connect(const char* master, const char* options);

absl::StatusOr<appendfs_file*> Open(appendfs_client* client, const char* path, int flags,
                                    mode_t mode);
absl::Status Close(appendfs_file* file);
absl::Status Append(appendfs_file* file, const void* record, size_t size, uint64_t* offset);
absl::Status AppendAt(appendfs_file* file, const void* record, size_t size, uint64_t offset);
absl::Status AppendAsync(appendfs_file* file, const void* record, size_t size,
                         appendfs_appended* done, void* context);
absl::Status AppendParts(appendfs_file* file, const void* record, size_t size,
                         const appendfs_part* parts, size_t count, appendfs_appended* done,
                         void* context);
absl::Status Flush(appendfs_file* file);
absl::StatusOr<ssize_t> Read(appendfs_file* file, void* buffer, size_t size, uint64_t offset);
absl::StatusOr<int64_t> Size(appendfs_file* file);
absl::StatusOr<int64_t> OffsetAtTime(appendfs_file* file, int64_t time_ns, uint64_t* latest);
absl::Status Lock(appendfs_file* file, int operation, int wait_ms);

absl::StatusOr<appendfs_follower*> Follow(appendfs_file* file, uint64_t from, char delimiter);
absl::StatusOr<appendfs_follower*> FollowName(appendfs_client* client, const char* path,
                                              uint64_t from, char delimiter);
absl::StatusOr<appendfs_follower*> FollowLogs(appendfs_client* client, const char* pattern,
                                              const char* cursor, uint64_t from, char delimiter);
const char* RecordPath(const appendfs_follower* follower);
uint64_t Gaps(const appendfs_follower* follower);
const char* GapMessage(const appendfs_follower* follower, uint64_t number);
absl::StatusOr<const char*> Cursor(appendfs_follower* follower);
absl::StatusOr<ssize_t> Next(appendfs_follower* follower, const char** record, int wait_ms);
uint64_t Position(const appendfs_follower* follower);

absl::Status Stat(appendfs_client* client, const char* path, appendfs_status* status, size_t size);
absl::Status LinkStat(appendfs_client* client, const char* path, appendfs_status* status,
                      size_t size);
absl::StatusOr<appendfs_directory*> OpenDirectory(appendfs_client* client, const char* path);
absl::StatusOr<int> ReadDirectory(appendfs_directory* directory, const char** name,
                                  appendfs_status* status, size_t size);
absl::Status MakeDirectory(appendfs_client* client, const char* path, mode_t mode);
absl::Status RemoveDirectory(appendfs_client* client, const char* path);
absl::Status Unlink(appendfs_client* client, const char* path);
absl::Status Rename(appendfs_client* client, const char* from, const char* to);
absl::Status MakeSymlink(appendfs_client* client, const char* target, const char* path);

absl::StatusOr<ssize_t> ReadSymlink(appendfs_client* client, const char* path, char* target,
                                    size_t size);
absl::StatusOr<ssize_t> GetXattr(appendfs_client* client, const char* path, const char* name,
                                 void* value, size_t size);
absl::Status SetXattr(appendfs_client* client, const char* path, const char* name,
                      const void* value, size_t size, int flags);
absl::Status RemoveXattr(appendfs_client* client, const char* path, const char* name);
absl::StatusOr<ssize_t> ListXattrs(appendfs_client* client, const char* path, char* names,
                                   size_t size);
absl::Status StatFs(appendfs_client* client, const char* path, appendfs_space* space, size_t size);

}  // namespace appendfs::c
