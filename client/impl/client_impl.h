#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "client/impl/client_components.h"
#include "client/log_access.h"
#include "client/log_queries.h"
#include "client/meta/path.h"
#include "client/search_queries.h"

namespace appendfs {

// Implements Client. Each operation is one request to the master under a live session, retried
// until the deadline. The metadata cache serves requests while its lease is valid, and is updated
// with this client's own mutations. Thread-safe.
class ClientImpl final : public Client,
                         public LogAccess,
                         public LogQueries,
                         public SearchQueries,
                         PathNodes {
 public:
  explicit ClientImpl(std::unique_ptr<ClientComponents> components)
      : components_(std::move(components)),
        meta_cache_(components_->meta_cache()),
        master_(components_->master()),
        session_(components_->session()),
        statuses_(components_->statuses()),
        files_(components_->files()) {}

  ClientId id() const override { return session_.id(); }
  std::string cluster_uuid() const override { return session_.cluster_uuid(); }
  const ClientOptions& options() const override { return components_->options(); }
  InodeId root() const override { return session_.root(); }
  bool is_read_only() const override { return session_.is_read_only(); }
  bool is_append_only() const override { return session_.is_append_only(); }
  std::string root_path() const override { return session_.root_path(); }
  std::string reader_root_path() const override { return session_.reader_root_path(); }
  bool has_owner() const override { return session_.guest_owner().has_value(); }

  absl::StatusOr<FileStatus> Resolve(std::string_view path) override;
  absl::StatusOr<std::shared_ptr<File>> Open(std::string_view path,
                                             const OpenOptions& options) override;

  absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) override;
  absl::StatusOr<FileStatus> LookupToOpen(InodeId parent, std::string_view name,
                                          absl::FunctionRef<bool()> opens) override;
  absl::StatusOr<FileStatus> Stat(InodeId inode) override;
  absl::StatusOr<FileStatus> StatLog(InodeId log) override { return components_->StatLog(log); }
  absl::StatusOr<bool> AwaitDelivery(InodeId log) override {
    return components_->AwaitDelivery(log);
  }
  Duration LastDataReceived() override { return components_->chunks().LastDataReceived(); }
  absl::StatusOr<DirectoryPage> ListEntries(v1::ReadDirectoryRequest request,
                                            bool with_lengths) override;
  absl::StatusOr<v1::ListLogsResponse> ListLogs(v1::ListLogsRequest request) override {
    return session_.Call(std::move(request), Deadline());
  }
  absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(
      v1::ListLostNamesRequest request) override {
    return session_.Call(std::move(request), Deadline());
  }
  absl::StatusOr<v1::PlanSearchResponse> PlanSearch(v1::PlanSearchRequest request) override;
  std::vector<absl::StatusOr<FileStatus>> AddLengths(
      const std::vector<v1::Entry>& entries) override {
    return statuses_.CompleteUnchanged(entries);
  }
  void ScanChunks(std::vector<Scan>& scans) override;
  std::optional<FileStatus> AllButSize(InodeId inode) const override {
    return statuses_.AllButSize(inode);
  }
  void SetLeaseholder(Leaseholder* leaseholder) override;
  bool GivesLeases() const override { return meta_cache_ != nullptr; }
  uint64_t DrawTicket() const override { return components_->CacheVersion().value; }
  Duration LeaseOfStatus(uint64_t version, InodeId inode) const override;
  Duration LeaseOfName(uint64_t version, InodeId parent, std::string_view name,
                       InodeId inode) const override;
  absl::StatusOr<FileStatus> SetAttributes(InodeId inode, const AttributeChange& change) override;
  absl::StatusOr<Made> MakeNode(InodeId parent, std::string_view name,
                                const NodeSpec& spec) override;
  absl::StatusOr<std::string> ReadLink(InodeId inode) override;
  absl::StatusOr<FileStatus> Link(InodeId inode, InodeId parent, std::string_view name) override;
  absl::Status Unlink(InodeId parent, std::string_view name) override;
  absl::Status RemoveDirectory(InodeId parent, std::string_view name) override;
  absl::Status Rename(InodeId parent, std::string_view name, InodeId new_parent,
                      std::string_view new_name, RenameFlags flags) override;
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId inode, std::string_view after, uint32_t limit,
                                              bool with_status) override;
  absl::StatusOr<FileSystemStatus> StatFs() override;
  absl::StatusOr<std::string> GetXattr(InodeId inode, std::string_view name) override;
  absl::StatusOr<std::vector<std::string>> ListXattrs(InodeId inode) override;
  absl::Status SetXattr(InodeId inode, std::string_view name, std::string_view value,
                        XattrFlags flags) override;
  absl::Status RemoveXattr(InodeId inode, std::string_view name) override;
  absl::StatusOr<std::vector<v1::Chunk>> Chunks(InodeId inode) override;
  absl::StatusOr<std::vector<v1::Chunk>> ChunksAt(InodeId inode, FileOffset offset) override;
  absl::Status SearchChunk(const std::string& address, const v1::SearchRequest& request,
                           std::chrono::milliseconds timeout, v1::SearchResponse& answer,
                           Buffer& found) override;
  absl::StatusOr<std::shared_ptr<File>> OpenInode(InodeId inode, bool already_registered) override;
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode) override {
    return components_->OpenToRead(inode);
  }
  absl::StatusOr<std::shared_ptr<File>> OpenToAppend(InodeId inode) override {
    return files_.Open(inode, /*already_registered=*/false, /*last_chunks=*/1);
  }
  FileLocks& locks() override { return components_->locks(); }
  std::vector<AppendQueueReport> AppendQueues() const override;
  ReadCacheReport ReadCache() const override { return components_->cache().Report(); }
  SpoolReport Spool() const override;
  uint64_t RemovedFilesWritten() const override { return components_->removed_files_written(); }
  std::shared_ptr<ChangeWatcher> WatchChanges() override { return components_->WatchChanges(); }
  AppendsGivenUp GiveUpAppends(const absl::Status& why) override;
  absl::StatusOr<BacklogDropped> DropBacklog(const BacklogToDrop& request) override;
  absl::Status ReportSpool() override;
  void Abandon(InodeId inode) override;

 private:
  // Fails if records that were spooled for `path` may belong to a file that has another name by
  // now, or if the file at `path` was spooled under another name.
  absl::Status CheckNotRenamed(ClientSpool& spool, const std::string& path);
  // Implementation of PathNodes.
  absl::StatusOr<v1::Entry> Root() override;
  absl::StatusOr<v1::Entry> LookupEntry(InodeId parent, std::string_view name) override;
  absl::StatusOr<std::string> ReadSymlink(InodeId inode) override { return ReadLink(inode); }

  Duration Deadline() const { return components_->Deadline(); }
  // Sends a read-only request about `inode` to the master.
  template <class Request>
  auto CallForInode(InodeId inode, Request request) {
    request.set_inode(inode.value());
    auto response = session_.Call(std::move(request), Deadline());
    components_->ForgetIfGone(inode, response.status());
    return response;
  }
  // Returns the result of a lookup if the cache knows it.
  std::optional<absl::StatusOr<FileStatus>> LookupInCache(InodeId parent, std::string_view name);
  // Caches all names of the directory if that is due (MetaCache::TakeListingLimit). Fails only if
  // the master is unavailable or the caller was interrupted.
  absl::Status ListIfDue(InodeId directory);
  // Drops the metadata cache if a failed mutation may have been applied. It may also still be
  // applied later; its late response then finds no waiter and drops the cache again.
  void AfterFailure(const absl::Status& status);
  void AfterChange(const absl::Status& status, const std::vector<InodeId>& inodes);
  absl::StatusOr<std::shared_ptr<File>> OpenResolved(std::string_view path,
                                                     const ResolvedPath& found,
                                                     const OpenOptions& options);
  // Calls OpenFiles::ReportBeforeRemoval for the file with this name, if there is one. Fails only
  // if the master is unavailable or the caller was interrupted.
  // Returns the file's attributes, which are empty if they are not known.
  absl::StatusOr<v1::Attributes> ReportBeforeRemoval(InodeId parent, std::string_view name);
  // Returns the inode that had the name.
  absl::StatusOr<InodeId> Remove(InodeId parent, std::string_view name, bool directory);

  const std::unique_ptr<ClientComponents> components_;
  MetaCache* const meta_cache_;  // null if metadata is not cached
  MasterClient& master_;
  Session& session_;
  StatusResolver& statuses_;
  OpenFiles& files_;
};

}  // namespace appendfs
