// The AppendFS client library.
//
// Client::Connect returns a Client, which has one session at the master, one appender per file and
// one stream per chunkserver, all shared by the threads of the program. Applications normally use
// the calls that take paths; the calls that take inodes exist for the mount daemon.
//
//   auto client = appendfs::Client::Connect({.master = "logs.example:9400"});
//   auto file = (*client)->Open("/web/access.log", {.create = true});
//   auto offset = (*file)->Append("GET / 200\n");   // durable on two servers
//
// Errors are absl::Status values with an appendfs::Reason (common/status.h); ToErrno converts them
// to errno. Every call returns within ClientOptions::timeout. It returns earlier if the thread's
// Interruption (common/interruption.h) fires: with INTERRUPTED, or with IN_DOUBT if the operation
// may have taken effect. Everything here is thread-safe unless documented otherwise.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "client/append_queue.h"
#include "client/file_locks.h"
#include "common/buffer.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

namespace v1 {
class SearchRequest;
class SearchResponse;
}  // namespace v1

class ChangeWatcher;

struct ClientOptions {
  std::string master = "localhost:9400";  // host:port of each master, comma-separated
  std::string cluster_uuid;               // UUID of the expected cluster; empty accepts any cluster
  // The client's name as shown to operators; defaults to the program and host.
  std::string description;
  std::chrono::milliseconds timeout{30000};         // timeout of every call
  std::chrono::milliseconds connect_timeout{5000};  // timeout of Connect
  uint64_t queue_bytes =
      32ull << 20;  // limit on queued append bytes of all files; Append blocks above it
  uint64_t batch_bytes = 1ull << 20;      // maximum size of a batch
  uint64_t readahead_bytes = 8ull << 20;  // read-ahead window of each sequentially read file
  uint64_t cache_bytes = 0;               // size of the read cache, shared by all files
  bool cache_grows = false;               // let the cache grow to a quarter of the available memory
  // Local directory that buffers appends which the cluster does not accept promptly. Appends left
  // in it are delivered by the next client that uses the directory. Empty disables the spool.
  // Connect fails with NOT_READY if another client is using the directory, and with WRONG_CLUSTER
  // if the spool belongs to another cluster.
  std::string spool_directory;
  uint64_t spool_bytes = 10ull << 30;  // maximum size of the spool
  // Cache names and attributes until the master invalidates them.
  bool keep_names = false;
  // The client's identity (certificate and key) in a closed cluster, which requires mutual TLS: the
  // path of an identity file, "none", or empty for the identity saved for this user or host by
  // `appendfs join`. If the file does not exist, the client creates it when the cluster is switched
  // to closed while the client is running.
  std::string identity;
  // If any client removes a file that this one has open for appending, then the file goes to the
  // trash for at least a week once it is closed, even if the trash is off.
  bool keep_removed = false;
  // An open descriptor of `spool_directory`, to be used even if that path leads elsewhere by now,
  // or -1. The caller has checked that no other user controls it, and keeps it open.
  int spool_descriptor = -1;
  // Small appends that no caller flushes share one message to each primary in this interval. The
  // first after a quiet time is sent immediately. Keep it far below a second.
  std::chrono::milliseconds message_interval{0};
};

// The attributes that stat(2) reports. The size is up to date: it includes every append that was
// acknowledged to any client before the call began.
struct FileStatus {
  InodeId inode;
  v1::FileType type = v1::FILE_TYPE_UNSPECIFIED;
  uint32_t mode = 0;  // permission bits
  uint32_t nlink = 0;
  uint32_t uid = 0, gid = 0;
  uint64_t size = 0;                                  // file size in bytes
  uint64_t atime_ns = 0, mtime_ns = 0, ctime_ns = 0;  // nanoseconds since the Unix epoch
  bool growing = false;  // true for a regular file with an unsealed last chunk
  // `size` is the largest size that this client has seen, but a server has since reported a smaller
  // one. Call Stat to get the true size.
  bool doubtful_size = false;
  bool rotated = false;     // the file is final, and its log continues in another file
  InodeId log;              // for a file of a rotated log, File::log(); otherwise unset
  uint64_t log_offset = 0;  // as in File
  // No byte before `log_offset` was appended after this time. 0 if the master does not report it.
  uint64_t log_time_ns = 0;
  // The most seconds by which a record arrived after its write, among the file's first
  // `delay_covers` bytes, and among those of its log before `log_offset`.
  uint32_t delay_seconds = 0, log_delay_seconds = 0;
  uint64_t delay_covers = 0;
};

struct AttributeChange {
  std::optional<uint32_t> mode, uid, gid;
  std::optional<uint64_t> atime_ns, mtime_ns;
  bool atime_now = false, mtime_now = false;
};

struct DirectoryEntry {
  std::string name;  // a name may contain any byte except '/' and NUL
  InodeId inode;
  v1::FileType type = v1::FILE_TYPE_UNSPECIFIED;
  std::optional<FileStatus> status;  // set only if the caller passed `with_status`
  uint64_t ticket = 0;               // result of Client::DrawTicket before the request
};

struct DirectoryPage {
  std::vector<DirectoryEntry> entries;  // sorted by name, without "." and ".."
  bool end = false;
  InodeId parent;
};

struct NodeSpec {
  v1::FileType type = v1::REGULAR;
  uint32_t mode = 0644;
  uint32_t uid = 0, gid = 0;
  std::string symlink_target;
  bool exclusive = true;
  bool open = false;     // also register the file as open; see Client::OpenInode
  bool appends = false;  // with `open`: the caller intends to append
  // Marks a temporary copy that will be renamed when it is complete. If it is removed before that,
  // it does not go to the trash.
  bool unfinished = false;
  // With `unfinished` and `open`: no reader or rule sees the file until Client::Link gives it a
  // name, and the cluster deletes it if it is closed before that.
  bool unnamed = false;
};

struct FileSystemStatus {
  uint64_t total_bytes = 0, available_bytes = 0;  // counts user data, not replicas
  uint64_t files = 0;
};

// A run of records that were written in the same millisecond, and arrived in the same second.
struct AppendTime {
  FileOffset begin, end;
  uint64_t second = 0;  // of the arrival, since the Unix epoch, by the clock of the chunk's primary
  // False for bytes whose times are lost. They arrived in `second` or earlier, and `second` is
  // kUnknownSecond if their chunkservers cannot report even that.
  bool exact = true;
  // When the records were written, in milliseconds since the Unix epoch. This is the start of
  // `second` if that was not recorded, as by releases up to 0.6.0.
  uint64_t written_ms = 0;
  static constexpr uint64_t kUnknownSecond = std::numeric_limits<uint64_t>::max();
};

// The place in a file at which a point in time falls. All bytes before `earliest` were written
// before that time, and the record at `latest` at that time or later. The two differ only if the
// times of the bytes between them are lost. Records that arrived late may follow.
struct OffsetBounds {
  FileOffset earliest, latest;
};

// The servers have an unrelated class named File for local files (common/os/file_system.h). This
// inline namespace keeps the two apart for the linker. Refer to this one as appendfs::File.
inline namespace sdk {

// An open file. A client has one File object per inode, however often it is opened, so all of the
// client's appends to a file are in one order.
//
// If the cluster rotates the file (`appendfs rotate`), appends and locks continue in its
// successors. The offsets of appends keep counting from the start of this file, as if it were still
// growing. Everything else stays with this file. A file that was rotated before it was opened is
// sealed.
class File {
 public:
  virtual ~File() = default;
  virtual InodeId inode() const = 0;
  // Returns the id that all files of a rotated log share, which is the inode of the first.
  virtual InodeId log() const { return inode(); }
  // Returns the bytes in all earlier files of the log.
  virtual uint64_t log_offset() const { return 0; }

  // --- appending ---------------------------------------------------------
  // Completion callback of one record. It is called once, on a library thread, in record order,
  // with the record's file offset once the record is durable on a quorum, or with an error. After a
  // definite failure, all records queued after it fail too. It must not block or call back into the
  // library.
  using Appended = absl::AnyInvocable<void(absl::StatusOr<FileOffset>) &&>;

  // Queues one record (1 byte to max_record_bytes()). The record is appended atomically and at most
  // once, and is never interleaved with another. Records of this client keep their order.
  //
  // Blocks only while the client's queue is full; if that lasts until the timeout, the record fails
  // with TIMED_OUT, possibly before earlier records complete. A queued record has no deadline: it
  // stays queued until it is stored or refused, or the client is closed. Small records are batched
  // and sent every few milliseconds, so a caller that waits for a record should call FlushAsync
  // after queueing it. IN_DOUBT is the only failure after which the record may be in the file (at
  // most once).
  //
  // If the calling thread's Interruption fires, even after this call has returned, the record
  // completes immediately, possibly before earlier records. In an UnattendedScope an interruption
  // only ends the wait for queue space.
  virtual void AppendAsync(std::string_view record, Appended done) = 0;
  // Like AppendAsync, but appends only if the file ends at `expected` at that moment. Otherwise the
  // record fails with EOF_MISMATCH.
  virtual void AppendAtAsync(FileOffset expected, std::string_view record, Appended done) = 0;
  // Runs `done` when all records queued so far have completed, or immediately on the calling thread
  // if nothing is queued. Failures are reported only to the records' own callbacks. Without a
  // spool, it waits through an outage of any length.
  virtual void FlushAsync(absl::AnyInvocable<void() &&> done) = 0;
  // Like FlushAsync, with a timeout. `done` receives OK if every record queued so far is on two
  // servers or has failed. If some are still pending one timeout after this call, it receives
  // IN_DOUBT, or SPOOLED with a spool (ClientOptions::spool_directory). Those records are appended
  // later, so the caller must not write them again.
  //
  // With a spool, the record's own callback also receives SPOOLED after the timeout, and is not
  // called again.
  using Synced = absl::AnyInvocable<void(absl::Status) &&>;
  virtual void SyncAsync(Synced done) {
    FlushAsync([done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
  }
  // Calls `done` with OK when every record queued so far is on two servers, has failed, or is
  // durable in the spool. Otherwise `done` receives the reason why the spool's disk did not store
  // them.
  virtual void SyncToSpoolAsync(Synced done) { SyncAsync(std::move(done)); }
  // Returns the bytes of this file that are in the spool and not known to be on two servers.
  virtual uint64_t spooled_bytes() const { return 0; }
  // Appends one record and waits until it completes. Returns its file offset. After the timeout,
  // the record is withdrawn (TIMED_OUT), or stays queued if that is too late (IN_DOUBT).
  virtual absl::StatusOr<FileOffset> Append(std::string_view record) = 0;
  // Waits for all queued records, as SyncAsync does. Returns the first failure of any record since
  // the last Flush. If several writers share this File, each should take its own failures from its
  // callbacks instead.
  virtual absl::Status Flush() = 0;
  virtual uint64_t max_record_bytes() const = 0;
  virtual uint64_t queued_bytes() const = 0;
  // Returns how many more bytes are certain to fit into the current chunk after the queued records.
  // Anything beyond that needs a new chunk, which can fail for lack of free space or of servers.
  // Returns the maximum uint64_t before the first append.
  virtual uint64_t RoomInChunk() const { return std::numeric_limits<uint64_t>::max(); }
  // Like RoomInChunk, but includes the next chunk if the master has reserved it. The client
  // requests that while a stream of records approaches the end of a chunk. Returns 0 near a quota,
  // and if the cluster is nearly full.
  virtual uint64_t SecuredRoom() const { return RoomInChunk(); }
  // Returns NOT_PERMITTED if this client knows that the file is sealed (`appendfs seal`), and
  // READ_ONLY if the client has read-only access.
  virtual absl::Status CheckAppendable() const { return absl::OkStatus(); }
  // Returns true if any queued record has been sent, and so may already be in the file.
  virtual bool in_doubt() const = 0;
  // Waits until the client's queue has space for a record of `bytes`, so that the next AppendAsync
  // is unlikely to block. Errors: TIMED_OUT, INTERRUPTED; QUOTA_EXCEEDED or NO_SPACE if the file
  // has used up its share of the spool.
  virtual absl::Status AwaitRoom(uint64_t bytes) = 0;

  // --- reading -----------------------------------------------------------
  // Reads up to `length` bytes at `offset`. Returns fewer at the end of the file, as of the time of
  // the call or later, or if the read fails midway; a read of the rest then reports the error.
  // Checksums are verified end to end, and other replicas are tried before the read fails.
  // Sequential reads trigger read-ahead. Does not wait for this client's own queued appends; call
  // Flush first to read them.
  virtual absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) = 0;
  // Returns the current committed size, confirmed by the primary of the file's last chunk.
  virtual absl::StatusOr<uint64_t> Size() = 0;
  // Returns the largest size that this client has seen, without sending a request. The bytes below
  // it do not change.
  virtual uint64_t known_size() const { return 0; }
  // A fallback for when Size fails because too few replicas of the last chunk are reachable to
  // confirm the size. Returns the size that the reachable replicas know to be committed. All of
  // that can be read; the file may be longer.
  virtual absl::StatusOr<uint64_t> SizeAtLeast() { return Size(); }
  virtual absl::StatusOr<FileStatus> Stat() = 0;
  // Returns the status of the file that takes this one's appends. The size is as in Client::Lookup.
  virtual absl::StatusOr<FileStatus> StatCurrent() { return Stat(); }
  // Returns the file's size if this client knows that the file can never grow again.
  virtual std::optional<uint64_t> final_size() const { return std::nullopt; }
  // Returns false if the byte at `offset` is cold or no connected chunkserver has it, so that a
  // read would be slow or fail.
  virtual absl::StatusOr<bool> HasReplicaAt(FileOffset /*offset*/) { return true; }

  // --- reading by time -----------------------------------------------------
  // Finds the first record that was written at `time_ns` (nanoseconds since the Unix epoch,
  // rounded down to a millisecond) or later. If there is none, the result is the size of the file.
  virtual absl::StatusOr<OffsetBounds> OffsetAtTime(uint64_t /*time_ns*/) {
    return MakeError(v1::NOT_SUPPORTED, "this file has no time index");
  }
  // Returns when the bytes in [begin, end) were written, in file order. The result starts at
  // `begin` and may stop before `end`; call again for the rest. It is empty only if the range is
  // empty or beyond the end of the file. Only the arrivals never decrease.
  virtual absl::StatusOr<std::vector<AppendTime>> AppendTimes(FileOffset /*begin*/,
                                                              FileOffset /*end*/) {
    return MakeError(v1::NOT_SUPPORTED, "this file has no time index");
  }
};

}  // namespace sdk

// Statistics of the read cache.
struct ReadCacheReport {
  uint64_t bytes = 0;
  uint64_t hits = 0, misses = 0;  // lookups of 1 MiB blocks since Connect
};

// The state of a client's spool.
struct SpoolReport {
  std::string directory;                // empty if the client has no spool
  std::string unavailable;              // why a requested spool could not be set up
  ClientId client;                      // the client id under which the spool appends
  uint64_t bytes = 0, limit_bytes = 0;  // current and maximum size of the spool on disk
  uint64_t batches = 0, files = 0;
  std::chrono::milliseconds oldest{};  // age of the oldest spooled batch
  uint64_t shipped_bytes = 0;          // bytes delivered from the spool since Connect
  uint64_t shipped_per_second = 0;     // delivery rate in bytes/s over the last few seconds
  // Records that can never be appended (the file was removed, sealed, ...) are saved as plain files
  // in `directory`/refused. These are the number of files there, and the number of records refused
  // since Connect.
  uint64_t refused_files = 0, refused_records = 0;
  uint64_t perhaps_twice = 0;  // records possibly duplicated because an operator ran end-spool
  std::string trouble;         // error that blocks delivery or disk writes; empty if healthy
  uint64_t refused_bytes = 0;  // size of the files in refused/
  // What the directory's other files and the disk's free space leave of `limit_bytes`.
  std::optional<uint64_t> usable_bytes;
  bool offline = false;       // the client has not reached a master yet, or has lost contact
  bool disk_failing = false;  // some of `bytes` may be in memory only
  uint64_t room_bytes = 0;    // what `bytes` can grow to, with batches of the present size
  bool active() const { return !directory.empty(); }
};

struct OpenOptions {
  bool create = false;
  bool exclusive = false;  // with `create`, fail if the file already exists
  uint32_t mode = 0644;    // of a new file, less the umask
};

class Client {
 public:
  // Connects to the master and opens a session. Errors: UNREACHABLE (the message names the master
  // and how to start one), WRONG_CLUSTER, VERSION_MISMATCH, ACCESS_DENIED (the cluster is closed
  // and the client has no identity).
  static absl::StatusOr<std::unique_ptr<Client>> Connect(ClientOptions options);
  // Closes the session without flushing: queued records fail with SHUTTING_DOWN or IN_DOUBT, and
  // are logged. All File objects must be released first.
  virtual ~Client() = default;

  virtual ClientId id() const = 0;
  virtual std::string cluster_uuid() const = 0;
  virtual const ClientOptions& options() const = 0;

  // Returns the inode that this client sees as "/". For a guest (restricted client) this may be a
  // subdirectory of the cluster, with nothing visible above it. A guest may also be read-only; its
  // mutations then fail with READ_ONLY.
  virtual InodeId root() const { return kRootInode; }
  virtual bool is_read_only() const { return false; }
  // Returns true for a guest that may append, but may not remove or replace a name.
  virtual bool is_append_only() const { return false; }
  // Returns the root's path in the cluster, such as "/hosts/web1", for a host with a directory of
  // its own. Empty for other clients.
  virtual std::string root_path() const { return ""; }
  // The same for a guest that can only read.
  virtual std::string reader_root_path() const { return ""; }
  // Returns true for a guest whose files all belong to one user.
  virtual bool has_owner() const { return false; }

  // --- by path (absolute; at most 40 symlinks are followed) ------------------
  // Resolve does not follow a symlink in the last component; Open does.
  virtual absl::StatusOr<FileStatus> Resolve(std::string_view path) = 0;
  virtual absl::StatusOr<std::shared_ptr<File>> Open(std::string_view path,
                                                     const OpenOptions& options) = 0;

  // --- by inode ------------------------------------------------------------
  // Looks up `name` in the directory `parent`. For a growing file the size is the largest that this
  // client has seen, because lookups must work even when no chunkserver can report the size. Use
  // Stat to get the current size.
  virtual absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) = 0;
  // Like Lookup, for a caller that may open the file next. `opens` returns whether it will, and is
  // called only if the lookup goes to the master. The master then also registers the file as open,
  // so the following OpenInode needs no request.
  virtual absl::StatusOr<FileStatus> LookupToOpen(InodeId parent, std::string_view name,
                                                  absl::FunctionRef<bool()> /*opens*/) {
    return Lookup(parent, name);
  }
  virtual absl::StatusOr<FileStatus> Stat(InodeId inode) = 0;
  // Returns the cached status of a growing file if only its current size is unknown, that is, if
  // Stat would need a request just for the size. The size is as in Lookup. Sends no request.
  virtual std::optional<FileStatus> AllButSize(InodeId) const { return std::nullopt; }

  // For callers that pass results of Lookup, Stat and ReadDirectory on to another cache, such as
  // the kernel's. Call DrawTicket before the request. Afterwards, LeaseOfStatus and LeaseOfName
  // return how long the result may be cached; zero means not at all. A lease ends early when the
  // Leaseholder receives an invalidation.
  class Leaseholder {
   public:
    virtual ~Leaseholder() = default;
    // The attributes of `inodes` have changed, and so may have the entries of those that are
    // directories. Call `heard` to acknowledge, from any thread, in the order of the OnChanged
    // calls. The client that made the change waits for that, for one second at most. Must not block
    // or call the library.
    //
    // Empty `inodes` is a barrier: call `heard` once the attributes of all earlier calls are
    // invalidated, even if their directory entries are not yet.
    virtual void OnChanged(const std::vector<InodeId>& inodes,
                           absl::AnyInvocable<void() &&> heard) = 0;
    virtual void OnLost() = 0;  // any cached name or attribute may have changed
  };
  // Sets the receiver of invalidations, or none if null. When this returns, no call to the previous
  // one is running.
  virtual void SetLeaseholder(Leaseholder*) {}
  virtual bool GivesLeases() const { return false; }  // false if no lease is ever granted
  virtual uint64_t DrawTicket() const { return 0; }
  virtual std::chrono::nanoseconds LeaseOfStatus(uint64_t /*ticket*/, InodeId) const { return {}; }
  virtual std::chrono::nanoseconds LeaseOfName(uint64_t /*ticket*/, InodeId /*parent*/,
                                               std::string_view /*name*/, InodeId) const {
    return {};
  }

  // The statuses that the following mutations return have sizes as in Lookup, because a mutation
  // succeeds whether or not a chunkserver can report the file's current size.
  virtual absl::StatusOr<FileStatus> SetAttributes(InodeId inode,
                                                   const AttributeChange& change) = 0;
  struct Made {
    FileStatus status;
    bool created = false;
  };
  virtual absl::StatusOr<Made> MakeNode(InodeId parent, std::string_view name,
                                        const NodeSpec& spec) = 0;
  virtual absl::StatusOr<std::string> ReadLink(InodeId inode) = 0;
  virtual absl::StatusOr<FileStatus> Link(InodeId inode, InodeId parent, std::string_view name) = 0;
  virtual absl::Status Unlink(InodeId parent, std::string_view name) = 0;
  virtual absl::Status RemoveDirectory(InodeId parent, std::string_view name) = 0;
  struct RenameFlags {
    bool no_replace = false, exchange = false;
  };
  virtual absl::Status Rename(InodeId parent, std::string_view name, InodeId new_parent,
                              std::string_view new_name, RenameFlags flags) = 0;
  // Returns up to `limit` entries with names that sort after `after`, so paging is stable under
  // concurrent changes. With ClientOptions::keep_names, the sizes of growing files are as in
  // Lookup.
  virtual absl::StatusOr<DirectoryPage> ReadDirectory(InodeId inode, std::string_view after,
                                                      uint32_t limit, bool with_status) = 0;
  virtual absl::StatusOr<FileSystemStatus> StatFs() = 0;

  // Extended attributes of files and directories. Names begin with "user.", and an inode has at
  // most 64 KiB of them in total. Errors: NO_ATTRIBUTE, ENTRY_EXISTS and NO_SPACE, as in
  // setxattr(2).
  virtual absl::StatusOr<std::string> GetXattr(InodeId inode, std::string_view name) = 0;
  virtual absl::StatusOr<std::vector<std::string>> ListXattrs(InodeId inode) = 0;
  struct XattrFlags {
    bool create = false, replace = false;
  };
  virtual absl::Status SetXattr(InodeId inode, std::string_view name, std::string_view value,
                                XattrFlags flags) = 0;
  virtual absl::Status RemoveXattr(InodeId inode, std::string_view name) = 0;
  // Returns a regular file's chunks in order, with the current locations of their replicas. An
  // empty address means that the server is not connected. Always queries the master; meant for
  // diagnostics.
  virtual absl::StatusOr<std::vector<v1::Chunk>> Chunks(InodeId inode) = 0;
  // Like Chunks, but returns only one page of consecutive chunks, whatever the size of the file.
  // The page contains the chunk with the byte at `offset`, or else the file's last chunk.
  virtual absl::StatusOr<std::vector<v1::Chunk>> ChunksAt(InodeId inode, FileOffset /*offset*/) {
    return Chunks(inode);
  }

  // Asks the chunkserver at `address` to search one of its chunks (search.proto), and waits for at
  // most `timeout`. `found` receives the response's payload, which has not been verified yet.
  virtual absl::Status SearchChunk(const std::string& /*address*/, const v1::SearchRequest&,
                                   std::chrono::milliseconds /*timeout*/,
                                   v1::SearchResponse& /*answer*/, Buffer& /*found*/) {
    return MakeError(v1::NOT_SUPPORTED, "this client does not support searches");
  }

  // Opens a file by inode. The inode stays registered as open at the master, and so survives an
  // unlink, until its last File reference is released. Pass `already_registered` if MakeNode with
  // spec.open has registered it.
  virtual absl::StatusOr<std::shared_ptr<File>> OpenInode(InodeId inode,
                                                          bool already_registered = false) = 0;
  // Like OpenInode, for a caller that will probably read the file from its start. If the file is
  // known to be small, its contents are prefetched during the open. Unlike other opens, this one
  // does not protect the file from the size limit of an expiry rule.
  virtual absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode) {
    return OpenInode(inode);
  }
  // Like OpenInode, for a caller that will probably only append. The open gets only the file's last
  // chunk from the master, so a read of earlier bytes takes another request.
  virtual absl::StatusOr<std::shared_ptr<File>> OpenToAppend(InodeId inode) {
    return OpenInode(inode);
  }

  // Returns a new watcher (client/change_watcher.h), or null if this client cannot watch.
  virtual std::shared_ptr<ChangeWatcher> WatchChanges() { return nullptr; }

  // Advisory locks, as in flock(2) and fcntl(2).
  virtual FileLocks& locks() = 0;

  // --- for operators; none of these blocks -----------------------------------
  // Returns the files that have queued appends, the longest waiting first.
  virtual std::vector<AppendQueueReport> AppendQueues() const = 0;
  virtual ReadCacheReport ReadCache() const { return {}; }
  virtual SpoolReport Spool() const { return {}; }
  // Returns how many files this client has appended to after they had been removed. Each of them
  // is counted, and logged as a warning, within seconds.
  virtual uint64_t RemovedFilesWritten() const { return 0; }
  // Aborts the queued appends of all files. Records that were sent complete with IN_DOUBT, and the
  // others fail with `why`. The client remains usable.
  virtual AppendsGivenUp GiveUpAppends(const absl::Status& why) = 0;

  // Deletes a log's undelivered and refused records from the spool, and reports that to the
  // master's audit log. Blocks until no file in the spool directory contains them. Errors: NO_ENTRY
  // if the spool does not know the log, TIMED_OUT, and those of the local disk.
  virtual absl::StatusOr<BacklogDropped> DropBacklog(const BacklogToDrop&) {
    return MakeError(v1::NOT_SUPPORTED, "there is no spool");
  }
  // Reports the spool's state to the leader now, before a shutdown that the leader must learn of.
  // Returns UNREACHABLE if one attempt gets no acknowledgement, and OK without a spool.
  virtual absl::Status ReportSpool() { return absl::OkStatus(); }
  // Lets the cluster delete a NodeSpec::unnamed file now, although another thread still has it
  // open. It is for a process that is about to die, whose session would keep the file until it
  // expires.
  virtual void Abandon(InodeId) {}
};

// Follows a growing file record by record, as `tail -f` does. A record ends with `delimiter`; an
// incomplete record is not returned. Not thread-safe.
//
//   RecordReader reader(file, {.start = size});
//   while (auto record = reader.Next(std::chrono::seconds(1))) ...
class RecordReader {
 public:
  struct Options {
    FileOffset start;
    char delimiter = '\n';
    uint64_t max_record_bytes = 16ull << 20;  // a longer record fails with TOO_LARGE
    std::chrono::milliseconds poll{20};       // polling interval at the end of the file
  };
  RecordReader(std::shared_ptr<File> file, Options options);

  struct Record {
    std::string bytes;  // the record, including its delimiter
    FileOffset offset;
  };
  // Returns the next record, or nullopt if none was complete within `wait`.
  absl::StatusOr<std::optional<Record>> Next(std::chrono::milliseconds wait);
  // Returns the file offset of the next record.
  FileOffset position() const { return position_; }

 private:
  const std::shared_ptr<File> file_;
  const Options options_;
  FileOffset position_;
  std::string pending_;  // buffered bytes; pending_[begin_] is at position_
  size_t begin_ = 0;
  size_t scanned_ = 0;  // pending_ has no delimiter in [begin_, scanned_)
};

}  // namespace appendfs
