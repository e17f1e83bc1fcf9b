#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/append/append_stream.h"
#include "client/append/appender.h"
#include "client/append/appender_registry.h"
#include "client/append/queue_budget.h"
#include "client/appendfs.h"
#include "client/impl/append_components.h"
#include "client/impl/cluster_locator.h"
#include "client/impl/file_impl.h"
#include "client/impl/log_locks.h"
#include "client/impl/open_ahead.h"
#include "client/impl/open_files.h"
#include "client/known_size.h"
#include "client/meta/append_predictor.h"
#include "client/meta/file_status.h"
#include "client/meta/invalidation_watcher.h"
#include "client/meta/master_locks.h"
#include "client/meta/meta_cache.h"
#include "client/read/reader.h"
#include "client/read/replica_reader.h"
#include "client/restart/restart_journal.h"
#include "client/rpc/chunk_client.h"
#include "client/rpc/client_identity.h"
#include "client/rpc/master_client.h"
#include "client/rpc/session.h"
#include "client/rpc/unreachable_servers.h"
#include "client/spool/client_spool.h"
#include "client/spool/path_cache.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/link_prober.h"
#include "common/util/lru_map.h"

namespace appendfs {

// The composition root of the client library: creates the components of one client, wires them
// together, and shuts them down in the right order. Owned by the ClientImpl. The components live as
// long as this object, and any thread may use them.
class ClientComponents final : public AppendComponents, Session::Listener, PlanSource {
 public:
  // Connects to the master and creates the components. Returns the errors of Client::Connect. For
  // `known`, see StartClient, and for `journal`, ConnectWithJournal.
  static absl::StatusOr<std::unique_ptr<ClientComponents>> Connect(
      ClientOptions options, const std::optional<ClusterFacts>& known = std::nullopt,
      RestartJournal* journal = nullptr);
  // `meta_cache` is null if metadata is not cached.
  ClientComponents(ClientOptions options, std::unique_ptr<Executor> timers,
                   std::unique_ptr<Executor> background, std::unique_ptr<MetaCache> meta_cache,
                   std::unique_ptr<MasterClient> master, std::unique_ptr<Session> session,
                   std::unique_ptr<ClientIdentity> identity = std::make_unique<ClientIdentity>(),
                   std::unique_ptr<ClientSpool> spool = nullptr, RestartJournal* journal = nullptr);
  ~ClientComponents() override;

  const ClientOptions& options() const override { return options_; }
  const Clock& clock() const override { return clock_; }
  MasterClient& master() { return *master_; }
  RestartJournal* journal() const override { return journal_; }  // may be null
  Session& session() override { return *session_; }
  const ClientIdentity& identity() const { return *identity_; }
  MetaCache* meta_cache() { return meta_cache_.get(); }
  ChunkClient& chunks() { return *chunks_; }
  StatusResolver& statuses() { return *statuses_; }
  OpenFiles& files() { return *files_; }
  OpenAhead& open_ahead() { return open_ahead_; }
  FileLocks& locks() { return *log_locks_; }
  const BlockCache& cache() const { return cache_; }
  const AppendPredictor& append_predictor() const { return append_predictor_; }
  // Returns the spool, or null if the options did not request one.
  ClientSpool* spool() const { return spool_.get(); }
  const AppenderRegistry& appender_registry() const override { return registry_; }

  StoredEnds& stored_ends() { return appenders_->stored_ends; }
  SequenceSource& sequences() { return sequences_; }

  uint64_t removed_files_written() const { return removed_files_written_; }
  uint64_t max_record_bytes() const override { return handles_->max_record_bytes; }

  // Returns, once, the files that were taken over from an earlier process.
  std::vector<std::shared_ptr<File>> TakeRestoredFiles() { return std::move(restored_files_); }

  // Returns the deadline of a call that starts now.
  Duration Deadline() const { return clock_.Monotonic() + options_.timeout; }
  // Returns the metadata cache if its lease is valid now, otherwise null.
  const MetaCache* CacheIfValid() const {
    return master_->HasLease() ? meta_cache_.get() : nullptr;
  }
  MetaCache::Version CacheVersion() const {
    return meta_cache_ ? meta_cache_->CurrentVersion() : MetaCache::Version();
  }
  // Fetches the inode's entry from the master and caches it.
  absl::StatusOr<v1::Entry> GetEntry(InodeId inode, Duration deadline);
  absl::StatusOr<FileStatus> StatLog(InodeId log) { return StatLog(log, Deadline()); }  // LogAccess
  // Waits until other hosts can read the synced records that are only passing through the spool.
  // Programs publish a file by its name, and release a lock file by removing it.
  absl::Status AwaitPassingRecords();
  absl::StatusOr<bool> AwaitDelivery(InodeId log) {
    if (!has_spool()) return false;
    const std::shared_ptr<Appender> appender = registry_.Find(log);
    return appender == nullptr ? true : appender->AwaitDelivery();
  }
  absl::StatusOr<v1::FilePlan> GetPlan(InodeId inode, const v1::ChunkPage& page,
                                       Duration deadline) override;
  // Looks up a name and registers the file as open, in one request.
  absl::StatusOr<v1::Entry> LookupAndOpen(InodeId parent, std::string_view name);
  // Cleans up after a request that should have registered `name` as open and ended with `status`.
  // If the outcome is unknown, the master may have registered an inode that the client never
  // learned. That inode is looked up and released in the background, unless it is open here.
  void ReleaseUnknown(const absl::Status& status, InodeId parent, std::string_view name);
  // Drops `inode` from the cache if `status` says that it no longer exists. That can happen before
  // the invalidation of its name arrives, and a lookup must not return the inode again.
  void ForgetIfGone(InodeId inode, const absl::Status& status);
  // Remembers a name, so that the spool can label a file's refused records with its path.
  void RecordName(InodeId parent, std::string_view name, uint64_t inode) {
    if (has_spool()) paths_.Add(parent, name, InodeId(inode));
  }
  void ForgetName(InodeId inode) { paths_.Erase(inode); }
  // Opens a file and prefetches its contents if it is small; see Client::OpenToRead.
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode);
  std::shared_ptr<ChangeWatcher> WatchChanges();
  InodeId first_provisional_inode() const override { return spool_->first_provisional_inode(); }
  std::shared_ptr<Appender> ProvisionalAppender(InodeId inode, std::string path) override;

 private:
  absl::StatusOr<v1::Entry> GetCurrentEntry(InodeId log, Duration deadline);
  // Implementation of Session::Listener.
  std::vector<InodeId> OpenInodes() override { return files_->Registered(); }
  absl::Status OnMasterRestarted(ClientId client) override {
    files_->OnReclaimed();
    return locks_->Reclaim(client);
  }
  void OnNewSession(ClientId client) override;
  InodeId LogOf(InodeId inode) override;
  void OnRemovedLogs(const Session::RemovedLogs& logs, Duration requested_at) override;
  void OnRemovedRotated(const std::vector<InodeId>& inodes) override;
  // Implementation of PlanSource.
  std::optional<uint64_t> SizeNow(InodeId inode, const v1::Chunk* last) override {
    return statuses_->SizeNow(inode, last);
  }
  bool IsTail(InodeId inode, const v1::Chunk& chunk) override {
    return statuses_->IsTail(inode, chunk);
  }

  bool has_spool() const { return spool_ != nullptr && spool_->unavailable().ok(); }
  Sequence FirstSequence() const;
  // Like Appender::AfterDelivery, for a log that may have no appender. A lock may protect other
  // files than its own, so this also waits for all records that are passing through the spool.
  void AfterDelivery(InodeId log, absl::AnyInvocable<void() &&> done);
  absl::StatusOr<FileStatus> StatLog(InodeId log, Duration deadline);
  // Returns the log's current file according to the last StatLog.
  InodeId LikelyFileOf(InodeId log);
  bool IsKnownLive(InodeId log);  // as in Appender::Shared
  // Takes over the open files and queues in the journal.
  void Restore();
  void BeginSpool();
  void CloseSpool();
  // `inode` is the file of `log` that is being opened, and `plan` its chunk list or null.
  std::shared_ptr<Appender> FindOrMakeAppender(InodeId log, InodeId inode,
                                               const v1::FilePlan* plan);
  // A reader that may already be prefetching while its file is being opened.
  struct PrefetchedHead {
    std::shared_ptr<KnownSize> known;
    std::shared_ptr<Reader> reader;
  };
  PrefetchedHead MakeReader(InodeId inode);
  // Adds to `opening_`, from which the caller must erase the inode after its open.
  void PrefetchIfSmall(InodeId inode);
  std::shared_ptr<FileState> MakeState(InodeId inode, const v1::FilePlan* plan);
  std::shared_ptr<FileState> RestoreState(InodeId inode);
  // Completes `state`, which has its place in the log, with a reader and an appender.
  void AddParts(FileState& state, const v1::FilePlan* plan);
  // Sends the request, together with the files that are likely to be read next.
  absl::StatusOr<v1::FilePlan> OpenWithNextFiles(v1::OpenRequest request);
  OpenFiles::Hooks MakeHooks();
  void CheckIdleFilesLater(Executor& on);
  void KeepMastersSaved(std::unique_ptr<ClusterLocator> locator);
  void FitCacheLater(Executor& on);

  const ClientOptions options_;
  RestartJournal* const journal_;  // null unless another process may take over
  const SystemClock clock_;
  QueueBudget queue_budget_;
  ReadaheadBudget readahead_budget_;
  BlockCache cache_;
  std::unique_ptr<ClientSpool> spool_;
  AppenderRegistry registry_;
  PathCache paths_;  // paths to label refused records; used only with a spool
  AppendGuards guards_;
  SequenceSource sequences_;
  AppendPredictor append_predictor_;
  OpenAhead open_ahead_;
  std::unique_ptr<Executor> timers_;       // runs timers, which must not block
  std::unique_ptr<Executor> background_;   // runs work that may block
  std::unique_ptr<MetaCache> meta_cache_;  // null if metadata is not cached
  std::unique_ptr<ClientIdentity> identity_;
  std::unique_ptr<ClusterLocator> locator_;  // null without a spool; used on `background_`
  std::unique_ptr<MasterClient> master_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<MasterLocks> locks_;
  std::unique_ptr<IoThreads> links_;  // I/O threads for chunkserver connections
  std::unique_ptr<LinkProber> prober_;
  std::unique_ptr<UnreachableServers> unreachable_;
  std::unique_ptr<ChunkClient> chunks_;
  std::unique_ptr<AppendStreams> streams_;
  std::unique_ptr<ReplicaReader> replicas_;
  std::unique_ptr<StatusResolver> statuses_;
  std::unique_ptr<Appender::Shared> appenders_;
  std::unique_ptr<Reader::Shared> readers_;
  std::unique_ptr<FileImpl::Shared> handles_;
  std::unique_ptr<OpenFiles> files_;
  std::unique_ptr<LogLocks> log_locks_;
  std::atomic<uint64_t> removed_files_written_ = 0;
  std::atomic<bool> is_fetching_log_ = false;  // IsKnownLive has a request on `background_`
  std::vector<std::shared_ptr<File>> restored_files_;

  absl::Mutex invalidations_mutex_;
  // Created for the first watcher.
  std::unique_ptr<InvalidationLink> invalidations_ ABSL_GUARDED_BY(invalidations_mutex_);

  absl::Mutex current_files_mutex_;
  // The last result of StatLog, by log id.
  LruMap<InodeId, InodeId> current_files_ ABSL_GUARDED_BY(current_files_mutex_){10'000};
  absl::Mutex opening_mutex_;
  absl::flat_hash_map<InodeId, PrefetchedHead> opening_ ABSL_GUARDED_BY(opening_mutex_);
};

}  // namespace appendfs
