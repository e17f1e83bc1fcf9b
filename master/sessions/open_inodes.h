#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/tables/meta_log.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Keeps opens from starving while a name is replaced over and over.
//
// A lookup reads committed metadata, but an open is refused as soon as the removal of the inode is
// applied. If other clients replace a name back to back, every lookup returns an inode that can no
// longer be opened. After one such refusal the name counts as contended for a few seconds. Files
// that lose a contended name become orphans, which can be opened until the next purge of orphans.
//
// Owned by OpenInodes, which serializes all calls.
class ContendedNames {
 public:
  // Returns true if `op` removes or replaces a contended name.
  bool IsContended(const v1::MetaOp& op) const;

  // Records that `op`, which is not committed yet, has purged `inode`.
  void OnPurged(InodeId inode, const v1::MetaOp& op);
  // Records that an open of `inode` was refused because of an uncommitted purge.
  void OnOpenRefused(InodeId inode);
  // Called when all operations so far are committed.
  void OnCommitted() { uncommitted_.clear(); }

 private:
  using Name = std::pair<uint64_t, std::string>;  // parent inode and entry name
  struct Removal {
    Name name;
    uint64_t time_ns = 0;
  };
  static std::optional<Name> RemovedName(const v1::MetaOp& op);

  absl::flat_hash_map<InodeId, Removal> uncommitted_;
  absl::flat_hash_map<Name, uint64_t> contended_since_ns_;
};

// Tracks which clients have which inodes open. That decides whether an inode that loses its last
// link is purged or becomes an orphan. The decision is made on the log's thread when the operation
// is ordered: an earlier `Open` protects the inode, and a later one finds it gone.
//
// A client that may append to a file is a writer of the file's log. That counts as an open of the
// log's current file, which may be a successor of the file that the client has opened.
//
// The state is in memory only. After a restart or failover, every inode counts as open until each
// earlier session has reclaimed its open inodes or has ended.
//
// Thread-safe; never calls out. Must outlive the log that uses it as its gate.
class OpenInodes final : public MetaLogGate {
 public:
  // --- setup, before the log accepts operations ------------------------------
  void ExpectReclaim(ClientId client);
  void AddOrphan(InodeId inode);

  // --- properties of clients, which CloseAll forgets ---------------------------
  // Records OpenSessionRequest.keeps_removed.
  void SetKeepsRemoved(ClientId client);

  // --- opens -----------------------------------------------------------------
  // Registers an open. Returns NO_ENTRY if the inode is being purged. OK does not mean that the
  // inode exists: look it up afterwards, and call `Close` if it does not.
  absl::Status Open(ClientId client, InodeId inode) {
    return Register(client, inode, /*is_appendable=*/true);
  }
  // Like Open, for a reader within the master. It is released with CloseAll(kMasterItself).
  static constexpr ClientId kMasterItself{UINT64_MAX};
  absl::Status Hold(InodeId inode) {
    return Register(kMasterItself, inode, /*is_appendable=*/false);
  }
  // Registers the inodes that `client` had open before the restart or failover. Inodes that it has
  // opened since stay open.
  void Reclaim(ClientId client, const std::vector<InodeId>& inodes);
  // Registers `inode`, a successor, as open and as a file of `log`. During a reclaim, call it
  // first.
  void OpenSuccessor(ClientId client, InodeId inode, InodeId log);
  void Close(ClientId client, InodeId inode);
  // Records whether the client may append to an inode that it has open. Open and Reclaim assume
  // that it may.
  void SetAppendable(ClientId client, InodeId inode, bool is_appendable);
  // Records that the client needs a removed rotated file only to append to its log. The file is
  // purged when that is true of all its clients.
  void SetLogOnly(ClientId client, InodeId inode);
  // Closes all inodes of a client when its session has ended.
  void CloseAll(ClientId client);

  // Returns up to `limit` orphans (or likely orphans) that no client has open. Each is returned
  // only once, unless it is opened and closed again, or its purge is incomplete.
  std::vector<InodeId> TakeOrphans(size_t limit = SIZE_MAX);
  bool IsOpen(InodeId inode) const;
  bool IsOpenToAppend(InodeId log) const;
  // Unlike IsOpenToAppend, returns true only if a client has said so with SetAppendable.
  bool HasReportedWriter(InodeId log) const;
  // Returns the clients that have `inode` open or append to `log`, and whether they append.
  std::map<ClientId, bool> Openers(InodeId inode, InodeId log) const;
  // Returns the logs that `client` appends to, and whose current file may be an orphan.
  std::vector<InodeId> OrphanedLogs(ClientId client) const;
  // Returns the likely orphans that `client` keeps from being purged, although it may be a writer.
  std::vector<InodeId> OrphansHeldBy(ClientId client) const;
  // Returns true if the client that has removed the current file of `log` was appending to it.
  bool WasRemovedByWriter(InodeId log) const;
  // Returns false until each earlier session has reclaimed its open inodes or has ended.
  bool IsComplete() const;
  // Returns the number of inodes that `client` has open.
  size_t CountOpen(ClientId client) const;

  // --- MetaLogGate, called on the log's thread -------------------------------
  absl::Status Prepare(v1::MetaOp& op, const KeyValueReader& tables) override;
  void Applied(const v1::MetaOp& op, const v1::MetaResult& result) override;
  void Committed() override;

 private:
  absl::Status Register(ClientId client, InodeId inode, bool is_appendable);
  absl::Status PrepareExpiry(v1::MetaOp& op, const KeyValueReader& tables);
  absl::Status PreparePurge(v1::MetaOp& op, const KeyValueReader& tables);
  // Returns true if a client in `keeping_`, other than `except`, may append to `log`.
  bool HasKeepingWriter(InodeId log, ClientId except) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Returns true if the client has reported that it appends to `log`, or has yet to reclaim its
  // files.
  bool IsReportedWriter(ClientId client, InodeId log) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Records that `remover` removes the current file of `log`. Returns true if the trash must keep
  // it.
  bool OnLogRemoved(InodeId log, ClientId remover) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsOpenToAppendLocked(InodeId log) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  bool IsOpenLocked(InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  // Returns true if a client is known to have the inode open, and has not called SetLogOnly.
  bool HasHolder(InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  bool IsHeldByMaster(InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  bool IsLogOnly(ClientId client, InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  void OpenLocked(ClientId client, InodeId inode, bool is_appendable = true,
                  InodeId log = InodeId(), bool is_reported = false)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CloseLocked(ClientId client, InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  struct OpenFile {
    InodeId log;
    bool is_appendable = false;
    bool is_reported = false;  // `is_appendable` is more than an assumption
  };
  // Adds `change`, 1 or -1, to the client's opens of the file's log for appending.
  void CountWriter(ClientId client, const OpenFile& file, int change)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // `log` is the log whose current file the inode is, if that is known.
  void AddOrphanLocked(InodeId inode, InodeId log = InodeId())
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<ClientId, absl::flat_hash_map<InodeId, OpenFile>> by_client_
      ABSL_GUARDED_BY(mutex_);
  // For each open inode, the number of clients that have it open.
  absl::flat_hash_map<InodeId, int> clients_ ABSL_GUARDED_BY(mutex_);
  // Those of these clients that have called SetLogOnly since the inode was last removed.
  absl::flat_hash_map<InodeId, absl::flat_hash_set<ClientId>> log_only_ ABSL_GUARDED_BY(mutex_);
  // For each log with writers, how many of its files each of them has open for appending.
  absl::flat_hash_map<InodeId, absl::flat_hash_map<ClientId, int>> writers_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<InodeId, int> reported_writers_ ABSL_GUARDED_BY(mutex_);  // by log
  absl::flat_hash_set<InodeId> removed_by_writer_ ABSL_GUARDED_BY(mutex_);      // logs with writers
  absl::flat_hash_set<ClientId> keeping_ ABSL_GUARDED_BY(mutex_);  // see SetKeepsRemoved
  absl::flat_hash_set<ClientId> to_reclaim_ ABSL_GUARDED_BY(mutex_);
  // Inodes that have, or may have, lost their last link while open: those that are still open, and
  // those that can be purged. There can be many of the former, for days.
  absl::flat_hash_set<InodeId> open_orphans_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_set<InodeId> closed_orphans_ ABSL_GUARDED_BY(mutex_);
  // The open orphans that are the current file of a log with writers, by log.
  absl::flat_hash_map<InodeId, InodeId> orphans_by_log_ ABSL_GUARDED_BY(mutex_);
  // Inodes that the operation being applied may purge. `Open` waits for the outcome.
  absl::flat_hash_set<InodeId> deciding_ ABSL_GUARDED_BY(mutex_);
  // Inodes purged by operations that are not visible in snapshots yet.
  absl::flat_hash_set<InodeId> gone_ ABSL_GUARDED_BY(mutex_);
  ContendedNames contended_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
