// The shim, libappendfs.so.1: exports the functions of appendfs.h and forwards them to the client
// library.

#include "client/c/include/appendfs.h"
#include "client/c/last_error.h"
#include "client/c/loader.h"
#include "common/version.h"

#pragma GCC visibility push(default)
namespace appendfs::c {
extern "C" {

int appendfs_interface() { return APPENDFS_INTERFACE; }
const char* appendfs_version() { return appendfs::ProgramVersion(); }
const char* appendfs_error() { return LastErrorMessage(); }
const char* appendfs_reason() { return LastReason(); }

appendfs_client* appendfs_connect(const char* master, const char* options) {
  const auto* calls = LoadClient();
  return calls ? calls->connect(master, options) : nullptr;
}
void appendfs_disconnect(appendfs_client* client) {
  if (const auto* calls = LoadedClientIfOurs(client)) calls->disconnect(client);
}

appendfs_file* appendfs_open(appendfs_client* client, const char* path, int flags, mode_t mode) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->open(client, path, flags, mode) : nullptr;
}
int appendfs_close(appendfs_file* file) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->close(file) : -1;
}
int appendfs_append(appendfs_file* file, const void* record, size_t size, uint64_t* offset) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->append(file, record, size, offset) : -1;
}
int appendfs_append_at(appendfs_file* file, const void* record, size_t size, uint64_t offset) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->append_at(file, record, size, offset) : -1;
}
int appendfs_append_async(appendfs_file* file, const void* record, size_t size,
                          appendfs_appended* done, void* context) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->append_async(file, record, size, done, context) : -1;
}
int appendfs_append_parts(appendfs_file* file, const void* record, size_t size,
                          const appendfs_part* parts, size_t count, appendfs_appended* done,
                          void* context) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->append_parts(file, record, size, parts, count, done, context) : -1;
}
int appendfs_flush(appendfs_file* file) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->flush(file) : -1;
}
uint64_t appendfs_record_limit(appendfs_file* file) {
  const auto* calls = LoadedClientIfOurs(file);
  return calls ? calls->record_limit(file) : 0;
}
ssize_t appendfs_read(appendfs_file* file, void* buffer, size_t size, uint64_t offset) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->read(file, buffer, size, offset) : -1;
}
int64_t appendfs_size(appendfs_file* file) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->size_of(file) : -1;
}
int appendfs_lock(appendfs_file* file, int operation, int wait_ms) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->lock(file, operation, wait_ms) : -1;
}

appendfs_follower* appendfs_follow(appendfs_file* file, uint64_t from, char delimiter) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->follow(file, from, delimiter) : nullptr;
}
ssize_t appendfs_next(appendfs_follower* follower, const char** record, int wait_ms) {
  const auto* calls = LoadedClient(follower);
  return calls ? calls->next(follower, record, wait_ms) : -1;
}
uint64_t appendfs_position(const appendfs_follower* follower) {
  const auto* calls = LoadedClientIfOurs(follower);
  return calls ? calls->position(follower) : 0;
}
void appendfs_unfollow(appendfs_follower* follower) {
  if (const auto* calls = LoadedClientIfOurs(follower)) calls->unfollow(follower);
}

int appendfs_stat(appendfs_client* client, const char* path, appendfs_status* status, size_t size) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->stat(client, path, status, size) : -1;
}
int appendfs_lstat(appendfs_client* client, const char* path, appendfs_status* status,
                   size_t size) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->lstat(client, path, status, size) : -1;
}
appendfs_directory* appendfs_opendir(appendfs_client* client, const char* path) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->opendir(client, path) : nullptr;
}
int appendfs_readdir(appendfs_directory* directory, const char** name, appendfs_status* status,
                     size_t size) {
  const auto* calls = LoadedClient(directory);
  return calls ? calls->readdir(directory, name, status, size) : -1;
}
void appendfs_closedir(appendfs_directory* directory) {
  if (const auto* calls = LoadedClientIfOurs(directory)) calls->closedir(directory);
}

int appendfs_mkdir(appendfs_client* client, const char* path, mode_t mode) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->mkdir(client, path, mode) : -1;
}
int appendfs_rmdir(appendfs_client* client, const char* path) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->rmdir(client, path) : -1;
}
int appendfs_unlink(appendfs_client* client, const char* path) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->unlink(client, path) : -1;
}
int appendfs_rename(appendfs_client* client, const char* from, const char* to) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->rename(client, from, to) : -1;
}

int appendfs_symlink(appendfs_client* client, const char* target, const char* path) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->symlink(client, target, path) : -1;
}
ssize_t appendfs_readlink(appendfs_client* client, const char* path, char* target, size_t size) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->readlink(client, path, target, size) : -1;
}
ssize_t appendfs_getxattr(appendfs_client* client, const char* path, const char* name, void* value,
                          size_t size) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->getxattr(client, path, name, value, size) : -1;
}
int appendfs_setxattr(appendfs_client* client, const char* path, const char* name,
                      const void* value, size_t size, int flags) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->setxattr(client, path, name, value, size, flags) : -1;
}
int appendfs_removexattr(appendfs_client* client, const char* path, const char* name) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->removexattr(client, path, name) : -1;
}
ssize_t appendfs_listxattr(appendfs_client* client, const char* path, char* names, size_t size) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->listxattr(client, path, names, size) : -1;
}
int appendfs_statfs(appendfs_client* client, const char* path, appendfs_space* space, size_t size) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->statfs(client, path, space, size) : -1;
}

appendfs_interruption* appendfs_interruption_new() {
  const auto* calls = LoadClient();
  return calls ? calls->new_interruption() : nullptr;
}
void appendfs_interruptible(appendfs_interruption* interruption) {
  if (const auto* calls = LoadedClientIfAny()) calls->interruptible(interruption);
}
void appendfs_interrupt(appendfs_interruption* interruption) {
  if (const auto* calls = LoadedClientIfOurs(interruption)) calls->interrupt(interruption);
}
void appendfs_interruption_free(appendfs_interruption* interruption) {
  if (const auto* calls = LoadedClientIfOurs(interruption)) calls->free_interruption(interruption);
}

appendfs_follower* appendfs_follow_name(appendfs_client* client, const char* path, uint64_t from,
                                        char delimiter) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->follow_name(client, path, from, delimiter) : nullptr;
}
appendfs_follower* appendfs_follow_logs(appendfs_client* client, const char* pattern,
                                        const char* cursor, uint64_t from, char delimiter) {
  const auto* calls = LoadedClient(client);
  return calls ? calls->follow_logs(client, pattern, cursor, from, delimiter) : nullptr;
}
const char* appendfs_record_path(const appendfs_follower* follower) {
  const auto* calls = LoadedClientIfOurs(follower);
  return calls ? calls->record_path(follower) : "";
}
uint64_t appendfs_gaps(const appendfs_follower* follower) {
  const auto* calls = LoadedClientIfOurs(follower);
  return calls ? calls->gaps(follower) : 0;
}
const char* appendfs_gap_message(const appendfs_follower* follower, uint64_t number) {
  const auto* calls = LoadedClientIfOurs(follower);
  return calls ? calls->gap_message(follower, number) : "";
}
const char* appendfs_cursor(appendfs_follower* follower) {
  const auto* calls = LoadedClient(follower);
  return calls ? calls->cursor(follower) : nullptr;
}

int64_t appendfs_offset_at_time(appendfs_file* file, int64_t time_ns, uint64_t* latest) {
  const auto* calls = LoadedClient(file);
  return calls ? calls->offset_at_time(file, time_ns, latest) : -1;
}

}  // extern "C"
}  // namespace appendfs::c
#pragma GCC visibility pop
