#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "client/append/stored_ends.h"
#include "client/appendfs.h"
#include "client/cluster_facts.h"
#include "client/impl/client_components.h"
#include "client/offline/directory_aliases.h"
#include "client/offline/known_names.h"
#include "client/offline/missing_names.h"
#include "client/offline/offline_access.h"
#include "client/offline/offline_file.h"
#include "client/offline/offline_format.h"
#include "client/offline/path_journal.h"
#include "client/offline/pending_paths.h"
#include "client/offline/root_move.h"
#include "client/spool/spool_side_files.h"
#include "common/util/lru_map.h"

namespace appendfs {

// Returns the type, mode and owner of a real inode. Unlike Client::Stat, it needs only the master.
absl::StatusOr<KnownNode> FetchPermissions(ClientComponents& components, InodeId inode);

// The host's own view of the namespace: the names that it remembers, overlaid with the pending
// paths and their files. Saves both in the spool directory, and sends no requests. Shared by the
// OfflineClient and the Reconciler. Thread-safe.
//
// A `node` is an inode as programs know it, and may be provisional. Statuses from here have
// `doubtful_size` set, so that nothing caches them.
class OfflineNamespace {
 public:
  // `first_number` is the first provisional inode of the mount's first daemon.
  OfflineNamespace(AppendComponents& components, std::unique_ptr<SpoolSideFiles> disk,
                   offline_format::Names names, std::vector<PendingPath> pending,
                   InodeId first_number);

  // Returns the result of MakePending if an earlier daemon has already served the current request.
  std::optional<Client::Made> FindMade();
  // Returns the file of a provisional inode that an earlier daemon had open as `node`. `open` opens
  // a real inode.
  absl::StatusOr<std::shared_ptr<File>> Reopen(
      InodeId number, InodeId node,
      absl::FunctionRef<absl::StatusOr<std::shared_ptr<File>>(InodeId)> open);

  // Calls `change` with the remembered names, to record a response of the cluster.
  void UpdateNames(absl::FunctionRef<void(KnownNames&)> change);
  // Records the result of a lookup in the cluster.
  void OnLookup(InodeId parent, std::string_view name, const absl::StatusOr<FileStatus>& status);
  // Records that the real inode is open for writing. Later opens share that file while it lives.
  void OnOpenedToWrite(const std::shared_ptr<File>& file);
  // Returns a file of the node's log that is open for writing, its own if possible, or null.
  std::shared_ptr<File> WriterOf(InodeId node);
  // See the methods of the same names in OfflineAccess.
  void OnSizeReported(InodeId node, uint64_t size);
  void OnForgotten(InodeId node);
  InodeId RedirectOf(InodeId node);
  InodeId LogOf(InodeId node);
  uint64_t resolved_paths() const { return resolved_paths_; }
  std::set<MissingNames::Name> TakeWronglyMissing();
  // Raises the remembered sizes to the ends of this host's acknowledged records.
  void OnStored(const StoredEnds::ByLog& ends);
  // Returns the size of the records that wait under the node's pending paths, if it has any.
  std::optional<uint64_t> UnmovedBytes(InodeId node);
  DirectoryAliases& aliases() { return aliases_; }

  // See MissingNames. `directory` is a real inode.
  bool WasReportedMissing(InodeId directory, std::string_view name);
  void ForgetMissing(InodeId directory, std::string_view name);
  std::optional<MissingNames::Name> NextUnverifiedName();
  bool has_pending();

  // LookupPending and StatPending answer for pending paths, which hide what the cluster has until
  // they are resolved. They return nullopt for all others.
  std::optional<absl::StatusOr<FileStatus>> LookupPending(InodeId parent, std::string_view name);
  std::optional<FileStatus> StatPending(InodeId node);
  // Answers for a directory for which HasPath is true. An unknown name is reported as missing.
  absl::StatusOr<FileStatus> LookupKnown(InodeId parent, std::string_view name);
  std::optional<KnownNode> FindKnown(InodeId node);
  std::optional<FileStatus> StatKnown(InodeId node);
  std::optional<FileStatus> StatKnownLog(InodeId log);
  bool HasPath(InodeId node);
  // Returns the remembered inode of the client's root, or no id if a subdirectory is mounted.
  InodeId KnownRoot();
  // Returns the status of the mount's root if `path` is its path.
  std::optional<FileStatus> StatBase(std::string_view path);

  // MakePending, OpenLocally and ChangePending return once their change is durable.
  absl::StatusOr<Client::Made> MakePending(InodeId parent, std::string_view name,
                                           const NodeSpec& spec,
                                           const OfflineAccess::Caller& caller);
  // Returns the file to append to, or null if the caller should open it in the cluster. NO_ENTRY
  // means that the caller must look the path up again.
  absl::StatusOr<std::shared_ptr<File>> OpenLocally(InodeId node,
                                                    const OfflineAccess::Caller& caller,
                                                    bool is_offline);
  // Applies a chmod or chown to a new pending file or directory. Returns nullopt for other changes.
  std::optional<absl::StatusOr<FileStatus>> ChangePending(InodeId node,
                                                          const AttributeChange& change);

  // Returns the node's real inode, or NO_ENTRY if it has none now.
  absl::StatusOr<InodeId> RealInode(InodeId node);
  // Like RealInode, but first waits up to the client's timeout for a pending node to be resolved.
  absl::StatusOr<InodeId> AwaitRealInode(InodeId node);
  // Waits until nothing is pending at or below the name, and returns the parent's real inode.
  absl::StatusOr<InodeId> AwaitName(InodeId parent, std::string_view name);

  // --- for the Reconciler ---
  std::vector<InodeId> PendingNumbers();
  // Returns the names of the logs that are open for writing.
  std::vector<KnownName> NamesToRefresh();
  // From then on, a chmod or chown of the entry waits until its path is resolved.
  std::optional<PendingPath> TakeEntry(InodeId number);
  bool MustWait(const PendingPath& entry);
  bool TakesRecords(InodeId number);
  const PathJournal& journal() const { return journal_; }
  std::shared_ptr<OfflineFile> FileOf(InodeId number);  // null for a directory
  std::vector<std::shared_ptr<OfflineFile>> PendingFiles();
  void OnResolved(InodeId number, InodeId inode);
  void OnRefused(InodeId number);
  // Continues in a new root. If `is_mounted`, the directories keep the numbers that the kernel
  // knows.
  void OnRootMoved(const RootMove& move, bool is_mounted);
  // Drops the resolved entries that no program uses any more.
  void Trim();
  // Drops them all, at the end of the mount.
  void ForgetResolved();
  // Write their file if it has changed. `with_sizes` also writes if only sizes may have changed.
  absl::Status SavePending();
  absl::Status SaveNames(bool with_sizes);

 private:
  void ApplyOutcomes() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RestoreQueues();
  void RaiseSize(InodeId inode, uint64_t size) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status GuessMissing(InodeId parent, std::string_view name)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Like StatusOf, for a status that gives the kernel the entry's node.
  FileStatus StatusForKernel(const PendingPath& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsOpen(InodeId number) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  absl::Status WritePending(const std::vector<PendingPath>& changed)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(saving_pending_);
  void MarkResolved(InodeId number, InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<OfflinePath> PathOf(InodeId node) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  std::optional<OfflinePath> PathOf(InodeId parent, std::string_view name) const
      ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  FileStatus StatusOf(const PendingPath& entry) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<const PendingPath*> AddEntry(InodeId node, v1::FileType type, OfflinePath path,
                                              const OfflineAccess::Caller& caller)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool EraseFile(InodeId number) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddFile(const PendingPath& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  InodeId KnownLogOf(InodeId inode) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  std::shared_ptr<File> FindWriter(InodeId node) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  absl::Status AwaitResolved(absl::FunctionRef<bool()> is_resolved)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  AppendComponents& components_;
  const std::unique_ptr<SpoolSideFiles> disk_;
  const PathJournal journal_;

  // Each is held while its file is written, and is locked before `mutex_`.
  absl::Mutex saving_pending_, saving_names_;
  std::set<InodeId> unsaved_ ABSL_GUARDED_BY(saving_pending_);  // numbers of changed entries
  // The size of `pending`, or 0 if it cannot take updates, and the size at which to write it again.
  uint64_t pending_bytes_ ABSL_GUARDED_BY(saving_pending_) = 0;
  uint64_t rewrite_pending_at_ ABSL_GUARDED_BY(saving_pending_) = 0;
  uint64_t saved_names_ ABSL_GUARDED_BY(saving_names_) = 0;  // the version on disk
  ClusterFacts saved_facts_ ABSL_GUARDED_BY(saving_names_);

  DirectoryAliases aliases_;
  std::atomic<uint64_t> resolved_paths_ = 0;

  absl::Mutex mutex_;
  KnownNames names_ ABSL_GUARDED_BY(mutex_);
  PendingPaths pending_ ABSL_GUARDED_BY(mutex_);
  MissingNames missing_ ABSL_GUARDED_BY(mutex_){journal_};
  absl::flat_hash_set<InodeId> in_kernel_ ABSL_GUARDED_BY(mutex_);  // provisional nodes
  // The numbers under which an earlier daemon had files open, until Reopen has restored them.
  absl::flat_hash_set<InodeId> to_reopen_ ABSL_GUARDED_BY(mutex_);
  // The node and the number of each entry that has resolved to another file than its real node.
  std::set<std::pair<InodeId, InodeId>> redirects_ ABSL_GUARDED_BY(mutex_);
  std::map<InodeId, std::shared_ptr<OfflineFile>> files_ ABSL_GUARDED_BY(mutex_);  // by number
  std::set<std::pair<InodeId, InodeId>> numbers_
      ABSL_GUARDED_BY(mutex_);  // their nodes and numbers
  // The real files that are open for writing, by log id and inode.
  std::map<std::pair<InodeId, InodeId>, std::weak_ptr<File>> writers_ ABSL_GUARDED_BY(mutex_);
  // The open files whose path has been resolved, by number.
  absl::flat_hash_map<InodeId, std::weak_ptr<OfflineFile>> resolved_ ABSL_GUARDED_BY(mutex_);
  // Inodes whose pending path has resolved to another file, and that were not looked up since.
  LruMap<InodeId, bool> replaced_ ABSL_GUARDED_BY(mutex_){PendingPaths::kMaxPending};
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = 100;
};

}  // namespace appendfs
