/* The AppendFS client library for C, and for any language that can call C. See appendfs(3).
 *
 *   appendfs_client *client = appendfs_connect("logs.example:9400", "timeout=10s");
 *   appendfs_file *log = appendfs_open(client, "/web/access.log", O_WRONLY | O_CREAT, 0644);
 *   appendfs_append(log, "GET / 200\n", 10, NULL);   // durable on two servers
 *
 * On failure, functions that return a pointer return NULL, and the others return -1. They set
 * errno; appendfs_error() then returns a message, and appendfs_reason() a reason that is more
 * specific than errno.
 *
 * All functions are thread-safe, also on the same handle, with two exceptions: an
 * appendfs_follower or appendfs_directory may be used by only one thread at a time, and no other
 * thread may use a handle while or after it is closed. No call blocks for longer than the option
 * "timeout", unless documented otherwise; appendfs_interrupt cancels it earlier. A child of
 * fork() must not use its parent's handles: every call in the child fails with EOWNERDEAD.
 */
#ifndef APPENDFS_APPENDFS_H
#define APPENDFS_APPENDFS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The interface version of this header. It increases when something is added. Nothing is ever
 * removed. */
#define APPENDFS_INTERFACE 6
/* Returns the interface version of the library loaded at run time, which may be newer. */
int appendfs_interface(void);
/* Returns the library's release, such as "0.1.0". */
const char* appendfs_version(void);

/* --- errors: this thread's last failed call; valid until its next failure --------------------- */
const char* appendfs_error(void);  /* a one-line message: object, cause and remedy */
const char* appendfs_reason(void); /* "in doubt", "unreachable", "timed out", "no space left" ... */

/* --- the connection ------------------------------------------------------------------------ */
typedef struct appendfs_client appendfs_client;

/* Connects to a cluster. `master` is host[:port] or a comma-separated list of them; NULL means
 * the environment variable APPENDFS_MASTER, or else localhost:9400. `options` has the syntax of
 * mount options, such as "timeout=10s,queue=64M", and may be NULL. appendfs(3) lists them. */
appendfs_client* appendfs_connect(const char* master, const char* options);
/* Frees the client handle. Open files remain usable, and keep the connection alive until they
 * are closed. */
void appendfs_disconnect(appendfs_client* client);

/* --- files ---------------------------------------------------------------------------------- */
typedef struct appendfs_file appendfs_file;

/* Opens a file, like open(2). `flags` is O_RDONLY, O_WRONLY or O_RDWR, optionally with O_CREAT
 * and O_EXCL. With O_CREAT, a new file gets `mode`, less the umask. Every write is an
 * append, with or without O_APPEND. O_TRUNC fails with EPERM. */
appendfs_file* appendfs_open(appendfs_client* client, const char* path, int flags, mode_t mode);
/* Flushes like appendfs_flush, with the same errors, and frees the handle even on failure. Records
 * that are still queued then stay so until the connection and all its handles are closed. */
int appendfs_close(appendfs_file* file);

/* Appends one record atomically, and waits until it is durable on two servers. Stores the
 * record's file offset in `offset`, which may be NULL. If the call fails and appendfs_reason()
 * is "in doubt", the record may be in the file, at most once. If it is "spooled" (option "spool"),
 * the record is on the local disk and will be appended later. After any other failure it is not
 * in the file and never will be. */
int appendfs_append(appendfs_file* file, const void* record, size_t size, uint64_t* offset);

/* Completion callback of a record. `error` is 0 or an errno value; during the callback,
 * appendfs_error() and appendfs_reason() describe it. It is called once per record, in record
 * order, on a library thread. It must not block, or call any library function other than those
 * two. */
typedef void appendfs_appended(void* context, int error, uint64_t offset);
/* Like appendfs_append, but only queues the record. Blocks only while more is queued than the
 * option "queue" allows, and fails if that lasts for the timeout. A queued record has no deadline.
 * `record` may be reused as soon as the call returns. If this call itself fails, `done` is not
 * called. `done` may be NULL; appendfs_flush then reports failures. */
int appendfs_append_async(appendfs_file* file, const void* record, size_t size,
                          appendfs_appended* done, void* context);
/* Waits until all queued records are durable. Reports the first failure among this handle's
 * appends since the last flush. After the timeout it fails with the reason "in doubt" or "spooled",
 * and the records stay queued. */
int appendfs_flush(appendfs_file* file);
/* Returns the maximum size of a record, in bytes. */
uint64_t appendfs_record_limit(appendfs_file* file);

/* Like pread(2), but a short read always means the end of the file. */
ssize_t appendfs_read(appendfs_file* file, void* buffer, size_t size, uint64_t offset);
/* Returns the durable size, which includes all appends acknowledged to any client so far. */
int64_t appendfs_size(appendfs_file* file);

/* Like flock(2), across all clients and mounts of the cluster. `operation` is LOCK_SH, LOCK_EX
 * or LOCK_UN. Waits for up to `wait_ms` milliseconds (0: do not wait, -1: no timeout), and then
 * fails with EWOULDBLOCK. The lock belongs to this handle. If the lock is lost because the
 * session at the master expired, all later appends through this handle fail with EIO. */
int appendfs_lock(appendfs_file* file, int operation, int wait_ms);

/* --- following a file record by record, as tail -f does -------------------------------------- */
typedef struct appendfs_follower appendfs_follower;

#define APPENDFS_END UINT64_MAX
/* Starts following a file. Records end with the byte `delimiter`, such as '\n'. `from` is the
 * offset of the first record, or APPENDFS_END to get only new records. The file may be closed
 * before the follower. */
appendfs_follower* appendfs_follow(appendfs_file* file, uint64_t from, char delimiter);
/* Returns the length of the next record, including its delimiter, and points `record` at its
 * bytes, which stay valid until the next call. Returns 0 if no record was complete within
 * `wait_ms` milliseconds (-1: no timeout). */
ssize_t appendfs_next(appendfs_follower* follower, const char** record, int wait_ms);
/* Returns the offset of the next record. Pass it to appendfs_follow to resume there later. */
uint64_t appendfs_position(const appendfs_follower* follower);
void appendfs_unfollow(appendfs_follower* follower);

/* --- metadata --------------------------------------------------------------------------------- */
/* Later releases may add fields at the end, so functions also take the size of the struct. */
struct appendfs_status {
  uint64_t inode;
  uint64_t size;
  uint64_t atime_ns, mtime_ns, ctime_ns; /* since the Unix epoch */
  uint32_t mode;                         /* type and permissions, as st_mode */
  uint32_t nlink;
  uint32_t uid, gid;
};
/* Like stat(2) and lstat(2). `size` is sizeof *status. */
int appendfs_stat(appendfs_client* client, const char* path, struct appendfs_status* status,
                  size_t size);
int appendfs_lstat(appendfs_client* client, const char* path, struct appendfs_status* status,
                   size_t size);

typedef struct appendfs_directory appendfs_directory;
appendfs_directory* appendfs_opendir(appendfs_client* client, const char* path);
/* Returns 1 and sets `name` to the next entry, or returns 0 at the end. The name stays valid
 * until the next call. Entries are sorted, without "." and "..". `status` may be NULL. If
 * `status` is requested and appendfs_lstat would fail for an entry, this call fails too, and the
 * next call continues after that entry. */
int appendfs_readdir(appendfs_directory* directory, const char** name,
                     struct appendfs_status* status, size_t size);
void appendfs_closedir(appendfs_directory* directory);

int appendfs_mkdir(appendfs_client* client, const char* path, mode_t mode);
int appendfs_rmdir(appendfs_client* client, const char* path);
int appendfs_unlink(appendfs_client* client, const char* path);
/* Like rename(2): replaces `to` if it exists. */
int appendfs_rename(appendfs_client* client, const char* from, const char* to);

/* --- added in interface 2 --------------------------------------------------------------------- */

/* Functions that fill a buffer return the number of bytes, and add no terminating NUL. If `size`
 * is 0, they only return the size needed. If the buffer is too small, they fail with ERANGE. */

/* Like symlink(2): `target` need not exist. */
int appendfs_symlink(appendfs_client* client, const char* target, const char* path);
ssize_t appendfs_readlink(appendfs_client* client, const char* path, char* target, size_t size);

/* Extended attributes, like getxattr(2) and related calls. Names begin with "user.". All names
 * and values of a file are limited to 64 KiB in total. `flags` is XATTR_CREATE, XATTR_REPLACE or
 * 0. */
ssize_t appendfs_getxattr(appendfs_client* client, const char* path, const char* name, void* value,
                          size_t size);
int appendfs_setxattr(appendfs_client* client, const char* path, const char* name,
                      const void* value, size_t size, int flags);
int appendfs_removexattr(appendfs_client* client, const char* path, const char* name);
/* Fills `names` with the attribute names, each terminated by a NUL. */
ssize_t appendfs_listxattr(appendfs_client* client, const char* path, char* names, size_t size);

/* The figures that df(1) shows for a directory: the cluster's capacity, or that of the quota
 * that applies there. Sizes count user data, not replicas. Later releases may add fields at the
 * end. */
struct appendfs_space {
  uint64_t total, free;       /* bytes */
  uint64_t available;         /* below `free` if the cluster has less than the quota leaves */
  uint64_t files, free_files; /* in use, and still allowed; UINT64_MAX means unlimited */
};
int appendfs_statfs(appendfs_client* client, const char* path, struct appendfs_space* space,
                    size_t size);

/* --- cancelling calls from another thread ----------------------------------------------------- */
/* A cancellation token. Create one for each unit of work that may be cancelled, such as a
 * request or the whole program at shutdown. */
typedef struct appendfs_interruption appendfs_interruption;
appendfs_interruption* appendfs_interruption_new(void);
/* Makes this thread's calls return early once `interruption` fires; NULL turns that off. A
 * cancelled call fails with EINTR if it had no effect and never will. It fails with the reason
 * "in doubt" if a record may be in the file or a metadata change may have been applied. Records
 * that are already queued are still delivered, and an unlock still completes. */
void appendfs_interruptible(appendfs_interruption* interruption);
/* Fires the interruption. It cannot be reset: later calls under it fail immediately. */
void appendfs_interrupt(appendfs_interruption* interruption);
/* Frees the interruption. No thread may still have it set. */
void appendfs_interruption_free(appendfs_interruption* interruption);

/* --- added in interface 3 --------------------------------------------------------------------- */

/* Like appendfs_follow, but follows the name, as tail -F does: when the log is rotated, the
 * follower continues with the new file, and also returns what is still appended to the old one.
 * `path` need not exist yet. `from` applies to the file that has the path now; later files are read
 * from their beginning. appendfs_position refers to the file that has the path at that time. */
appendfs_follower* appendfs_follow_name(appendfs_client* client, const char* path, uint64_t from,
                                        char delimiter);

/* Returns the offset of the first record that was written at `time_ns` or later, or the size of the
 * file if there is none. Older records that arrived late may follow it. `time_ns` counts from the
 * Unix epoch, and is rounded down to a millisecond. Among bytes whose times are lost, the result
 * may be too early. If `latest` is not NULL, it receives the highest offset that the record may
 * have; that equals the result if the result is exact. */
int64_t appendfs_offset_at_time(appendfs_file* file, int64_t time_ns, uint64_t* latest);

/* --- since interface 4 ----------------------------------------------------------------------- */
/* Like appendfs_append, but appends only if the file ends at `offset` at that moment. Otherwise it
 * fails with EPERM and the reason "not at end of file", which appendfs_flush does not repeat. Fails
 * with EOPNOTSUPP on a client with the option "spool". */
int appendfs_append_at(appendfs_file* file, const void* record, size_t size, uint64_t offset);

/* Like appendfs_follow_name, for a path or for all files that match a pattern such as
 * "/web/host?.log", including later ones. With a `cursor` from appendfs_cursor, it continues where
 * that follower was. With NULL, the logs that exist now start at `from`: 0, which is the beginning
 * of their oldest rotated file, or APPENDFS_END. */
appendfs_follower* appendfs_follow_logs(appendfs_client* client, const char* pattern,
                                        const char* cursor, uint64_t from, char delimiter);
/* Returns the path of the last record's log, or "" after appendfs_follow. It is valid until the
 * next call of appendfs_next. */
const char* appendfs_record_path(const appendfs_follower* follower);
/* Returns one line of ASCII text for the position after the last record, which is valid until this
 * is called again. Fails with EOPNOTSUPP after appendfs_follow. */
const char* appendfs_cursor(appendfs_follower* follower);
/* Returns how often records may have been skipped, because a file was removed before it was read to
 * its end, or repeated, because a restore has cut a file before the cursor. */
uint64_t appendfs_gaps(const appendfs_follower* follower);

/* --- since interface 5 ----------------------------------------------------------------------- */
/* Returns a message that names the log and the bytes of a gap. `number` counts from 0, and is below
 * appendfs_gaps. Only the last 10,000 messages are kept, and any other number gives "". The text is
 * valid until the next call of appendfs_next. */
const char* appendfs_gap_message(const appendfs_follower* follower, uint64_t number);

/* --- since interface 6 ----------------------------------------------------------------------- */
/* The bytes of a record from `offset` to the next part, and when the program produced them. */
typedef struct appendfs_part {
  uint64_t offset;
  uint64_t monotonic_ns; /* by CLOCK_MONOTONIC */
} appendfs_part;
/* Like appendfs_append_async, for lines that have waited in a queue of the caller. They get the
 * times of their parts instead of that of this call. The offsets must start at 0, increase, and be
 * below `size`; otherwise the call fails with EINVAL. */
int appendfs_append_parts(appendfs_file* file, const void* record, size_t size,
                          const appendfs_part* parts, size_t count, appendfs_appended* done,
                          void* context);

#ifdef __cplusplus
}
#endif

#endif
