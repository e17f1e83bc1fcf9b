#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/file_locks.h"
#include "client/impl/start_client.h"
#include "client/log_access.h"
#include "client/offline/offline_access.h"
#include "client/offline/offline_namespace.h"
#include "client/offline/outage_detector.h"
#include "client/offline/reconciler.h"
#include "common/util/lru_map.h"

namespace appendfs {

// Forwards lock requests with real inode numbers. A lock on a pending file waits until its path has
// been resolved, because only the master can grant it. Thread-safe.
class OfflineLocks final : public FileLocks {
 public:
  OfflineLocks(FileLocks& cluster, OfflineNamespace& local) : cluster_(cluster), local_(local) {}

  void Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) override {
    const absl::StatusOr<InodeId> inode = local_.AwaitRealInode(lock.inode);
    if (!inode.ok()) return std::move(done)(inode.status());
    cluster_.Lock(WithInode(lock, *inode), wait, std::move(user), std::move(done));
  }
  void Unlock(const FileLock& lock, Done done) override {
    const absl::StatusOr<InodeId> inode = local_.RealInode(lock.inode);
    if (!inode.ok()) return std::move(done)(LockOutcome::kGranted);  // nothing can be locked yet
    cluster_.Unlock(WithInode(lock, *inode), std::move(done));
  }
  bool HasAny(const FileLock& lock) const override {
    const absl::StatusOr<InodeId> inode = local_.RealInode(lock.inode);
    return inode.ok() && cluster_.HasAny(WithInode(lock, *inode));
  }
  absl::StatusOr<std::optional<Holder>> Test(const FileLock& lock) override {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_.AwaitRealInode(lock.inode));
    return cluster_.Test(WithInode(lock, inode));
  }

 private:
  static FileLock WithInode(FileLock lock, InodeId inode) {
    lock.inode = inode;
    return lock;
  }

  FileLocks& cluster_;
  OfflineNamespace& local_;
};

// The client of a mount with the option `offline` (docs/design/offline.md). It forwards to a
// regular client and remembers the responses. While the cluster is unreachable, it answers Lookup,
// Stat, ReadLink and the calls of OfflineAccess locally. All other calls need the cluster, and
// first wait for it and for the pending paths that they concern. Thread-safe.
class OfflineClient final : public Client, public LogAccess, public OfflineAccess {
 public:
  OfflineClient(StartedClient started, std::unique_ptr<OfflineNamespace> local);
  ~OfflineClient() override;

  absl::StatusOr<Made> MakeNodeAs(InodeId parent, std::string_view name, const NodeSpec& spec,
                                  const Caller& caller) override;
  absl::StatusOr<std::shared_ptr<File>> OpenToAppendAs(InodeId node, const Caller& caller,
                                                       bool already_registered) override;
  absl::StatusOr<std::shared_ptr<File>> OpenToReadAs(InodeId node, const Caller& caller) override;
  std::optional<absl::StatusOr<FileStatus>> ChangePending(InodeId node,
                                                          const AttributeChange& change) override {
    return outage_.is_offline() ? local_->ChangePending(node, change) : std::nullopt;
  }
  Duration OutageAge() const override { return outage_.OutageAge(); }
  bool MayHaveGuessed() override { return local_->has_pending() || outage_.HasGuessedLately(); }
  absl::StatusOr<KnownNode> FindReal(InodeId node) override;
  absl::StatusOr<KnownNode> FindReal(InodeId parent, std::string_view name) override;
  absl::Status AwaitResolved(InodeId node) override {
    return local_->AwaitRealInode(node).status();
  }
  InodeId RealInodeOr(InodeId node) override { return local_->RealInode(node).value_or(node); }
  InodeId LogOf(InodeId node) override { return local_->LogOf(node); }
  InodeId RedirectOf(InodeId node) override { return local_->RedirectOf(node); }
  void OnSizeReported(InodeId node, uint64_t size) override { local_->OnSizeReported(node, size); }
  void OnForgotten(InodeId node) override { local_->OnForgotten(node); }
  InodeId NumberOf(const File& file) const override;
  absl::StatusOr<std::shared_ptr<File>> Reopen(InodeId number, InodeId node,
                                               bool is_writable) override;

  ClientId id() const override { return cluster_->id(); }
  std::string cluster_uuid() const override { return cluster_->cluster_uuid(); }
  const ClientOptions& options() const override { return cluster_->options(); }
  InodeId root() const override { return root_ ? root_ : cluster_->root(); }
  bool is_read_only() const override { return cluster_->is_read_only(); }
  bool is_append_only() const override { return cluster_->is_append_only(); }
  std::string root_path() const override { return cluster_->root_path(); }
  bool has_owner() const override { return cluster_->has_owner(); }

  absl::StatusOr<FileStatus> Resolve(std::string_view path) override;
  absl::StatusOr<std::shared_ptr<File>> Open(std::string_view path,
                                             const OpenOptions& options) override {
    return cluster_->Open(path, options);
  }
  absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) override;
  absl::StatusOr<FileStatus> LookupToOpen(InodeId parent, std::string_view name,
                                          absl::FunctionRef<bool()> opens) override;
  absl::StatusOr<FileStatus> Stat(InodeId node) override;
  absl::StatusOr<FileStatus> StatOr(InodeId node, const std::optional<FileStatus>& last) override;
  absl::StatusOr<FileStatus> StatLog(InodeId log) override;
  uint64_t resolved_paths() const override { return local_->resolved_paths(); }
  PendingBytes FindPendingBytes(InodeId node, InodeId log) override;
  std::set<MissingNames::Name> TakeWronglyMissing() override {
    return local_->TakeWronglyMissing();
  }
  UnfinishedLines& unfinished_lines() override { return components_.spool()->unfinished_lines(); }
  void SavePath(InodeId log) override { components_.spool()->spool().SavePath(log); }
  Sequence ReserveSequence() override { return components_.sequences().Next(); }
  absl::Status AwaitDurable(InodeId log) override;
  absl::StatusOr<bool> AwaitDelivery(InodeId log) override;
  Duration LastDataReceived() override { return components_.chunks().LastDataReceived(); }
  std::optional<FileStatus> AllButSize(InodeId node) const override {
    return cluster_->AllButSize(node);
  }
  void SetLeaseholder(Leaseholder* leaseholder) override;
  bool GivesLeases() const override { return cluster_->GivesLeases(); }
  uint64_t DrawTicket() const override { return cluster_->DrawTicket(); }
  Duration LeaseOfStatus(uint64_t ticket, InodeId node) const override;
  Duration LeaseOfName(uint64_t ticket, InodeId parent, std::string_view name,
                       InodeId node) const override;
  absl::StatusOr<FileStatus> SetAttributes(InodeId node, const AttributeChange& change) override;
  absl::StatusOr<Made> MakeNode(InodeId parent, std::string_view name,
                                const NodeSpec& spec) override;
  absl::StatusOr<std::string> ReadLink(InodeId node) override;
  absl::StatusOr<FileStatus> Link(InodeId node, InodeId parent, std::string_view name) override;
  absl::Status Unlink(InodeId parent, std::string_view name) override;
  absl::Status RemoveDirectory(InodeId parent, std::string_view name) override;
  absl::Status Rename(InodeId parent, std::string_view name, InodeId new_parent,
                      std::string_view new_name, RenameFlags flags) override;
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId node, std::string_view after, uint32_t limit,
                                              bool with_status) override;
  absl::StatusOr<FileSystemStatus> StatFs() override;
  absl::StatusOr<std::string> GetXattr(InodeId node, std::string_view name) override;
  absl::StatusOr<std::vector<std::string>> ListXattrs(InodeId node) override;
  absl::Status SetXattr(InodeId node, std::string_view name, std::string_view value,
                        XattrFlags flags) override;
  absl::Status RemoveXattr(InodeId node, std::string_view name) override;
  absl::StatusOr<std::vector<v1::Chunk>> Chunks(InodeId node) override;
  absl::StatusOr<std::shared_ptr<File>> OpenInode(InodeId node, bool already_registered) override;
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId node) override;
  FileLocks& locks() override { return locks_; }
  std::vector<AppendQueueReport> AppendQueues() const override;
  ReadCacheReport ReadCache() const override { return cluster_->ReadCache(); }
  SpoolReport Spool() const override;
  uint64_t RemovedFilesWritten() const override { return cluster_->RemovedFilesWritten(); }
  AppendsGivenUp GiveUpAppends(const absl::Status& why) override;
  absl::StatusOr<BacklogDropped> DropBacklog(const BacklogToDrop& request) override {
    return cluster_->DropBacklog(request);
  }
  absl::Status ReportSpool() override { return cluster_->ReportSpool(); }

 private:
  // Wait until a change of the node or the name can be sent, and return the real inode of the node
  // or the parent. A change that is sent during an outage would end in doubt.
  absl::StatusOr<InodeId> AwaitNode(InodeId node);
  absl::StatusOr<InodeId> AwaitName(InodeId parent, std::string_view name);
  void OnRemoved(InodeId directory, std::string_view name);

  // These send the request to the cluster with real inodes, and remember the response.
  absl::StatusOr<FileStatus> LookupInCluster(InodeId parent, std::string_view name,
                                             absl::FunctionRef<bool()> opens);
  absl::StatusOr<FileStatus> StatInCluster(InodeId node);
  absl::StatusOr<Made> MakeInCluster(InodeId parent, std::string_view name, const NodeSpec& spec);
  absl::StatusOr<std::shared_ptr<File>> OpenInCluster(InodeId node, bool already_registered);
  absl::StatusOr<std::string> ReadLinkInCluster(InodeId node);
  // Returns nullopt if the file's size is unavailable, which can also be due to its chunkservers.
  std::optional<absl::StatusOr<FileStatus>> TryStatFile(InodeId node);

  const std::unique_ptr<Client> cluster_;
  ClientComponents& components_;  // of `cluster_`
  const Clock& clock_;
  const std::unique_ptr<OfflineNamespace> local_;
  OutageDetector outage_;
  OfflineLocks locks_;

  absl::Mutex mutex_;
  // For files whose last Stat has timed out, the time until which it is not tried again.
  LruMap<InodeId, Duration> stat_backoff_ ABSL_GUARDED_BY(mutex_){1024};
  FileSystemStatus last_space_ ABSL_GUARDED_BY(mutex_);  // all zero until a master has reported it

  std::unique_ptr<Reconciler> reconciler_;
  const InodeId root_ = local_->KnownRoot();  // it stays the root's node if the root moves
};

}  // namespace appendfs
