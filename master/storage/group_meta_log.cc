#include "master/storage/group_meta_log.h"

#include <glog/logging.h>
#include <pthread.h>

#include <iterator>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/cleanup/cleanup.h"
#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/batch_scope.h"
#include "master/state/format.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"

namespace appendfs {
namespace {

// The maximum number of operations in a group, which bounds the latency of its first operation when
// the queue is long.
constexpr size_t kGroupLimit = 1024;

bool AddsToNamespace(const v1::MetaOp& op) {
  return op.has_make_node() || op.has_link() || op.has_set_xattr();
}

class GroupMetaLog final : public MetaLog {
 public:
  GroupMetaLog(std::shared_ptr<DurableTables> tables, uint64_t applied_index,
               MetaStateMachine& machine, const Clock& clock, MetaLogOptions options)
      : options_(std::move(options)),
        machine_(machine),
        clock_(clock),
        tables_(std::move(tables)),
        index_(applied_index),
        thread_([this] {
          if (options_.run_on) return options_.run_on([this] { Run(); });
          Run();
        }) {}
  ~GroupMetaLog() override { Stop(); }

  void Propose(v1::MetaOp op, Done done) override {
    Stamp(op, clock_);
    {
      absl::MutexLock lock(&mutex_);
      if (stopping_) return;
      queue_.push_back({std::move(op), std::move(done), {}});
    }
    BatchScope::Defer(this, [this] {
      absl::MutexLock lock(&mutex_);
      is_due_ = !queue_.empty();
    });
  }

  std::unique_ptr<KeyValueReader> Snapshot() const override { return tables_->Snapshot(); }

  void Stop() override {
    {
      absl::MutexLock lock(&mutex_);
      stopping_ = true;
    }
    absl::MutexLock lock(&stop_mutex_);
    if (thread_.joinable()) thread_.join();
  }

  void Abandon() override {
    std::vector<Proposal> dropped;
    {
      absl::MutexLock lock(&mutex_);
      stopping_ = abandoned_ = true;
      dropped.swap(queue_);
    }
    dropped.clear();
    Stop();
  }

 private:
  struct Proposal {
    v1::MetaOp op;
    Done done;
    v1::MetaResult result;
  };

  void Run() {
    pthread_setname_np(pthread_self(), "meta-log");
    while (true) {
      std::vector<Proposal> group = NextGroup();
      if (group.empty()) return;
      if (failure_.ok()) {
        failure_ = ApplyAndCommit(group);
        if (!failure_.ok()) ReportFailure();
        if (IsInDoubt() && !PLANTED(kFailInDoubt) && !PLANTED(kRefuseInDoubt)) group.clear();
      }
      const BatchScope batch;
      for (Proposal& proposal : group) {
        if (PLANTED(kRefuseInDoubt) && !failure_.ok())
          *proposal.result.mutable_error() = ToProto(failure_);
        if (failure_.ok() || PLANTED(kRefuseInDoubt))
          std::move(proposal.done)(std::move(proposal.result));
        else
          std::move(proposal.done)(failure_);
      }
    }
  }

  // Returns true if the outcome of the last group is unknown, because the next leader may have
  // committed it.
  bool IsInDoubt() {
    absl::MutexLock lock(&mutex_);
    return abandoned_ || HasReason(failure_, v1::NOT_LEADER);
  }

  // Waits for the next group. Returns an empty one once the log is stopped and the queue is
  // drained.
  std::vector<Proposal> NextGroup() {
    absl::MutexLock lock(&mutex_);
    mutex_.Await(absl::Condition(this, &GroupMetaLog::SomethingToDo));
    std::vector<Proposal> group;
    if (queue_.size() <= kGroupLimit) {
      group.swap(queue_);
    } else {
      auto end = queue_.begin() + kGroupLimit;
      group.assign(std::make_move_iterator(queue_.begin()), std::make_move_iterator(end));
      queue_.erase(queue_.begin(), end);
    }
    is_due_ = !queue_.empty();
    return group;
  }
  bool SomethingToDo() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return stopping_ || is_due_; }

  absl::Status ApplyAndCommit(std::vector<Proposal>& group) {
    Overlay changes(tables_.get());
    for (size_t applied = 0; applied < group.size(); ++applied) {
      if (applied > 0 && options_.group_bytes > 0 && changes.bytes() >= options_.group_bytes) {
        PutBack(group, applied);
        break;
      }
      APPENDFS_RETURN_IF_ERROR(ApplyOne(group[applied], changes));
    }
    // A group of only refused operations and retries has nothing to sync.
    if (changes.empty()) {
      APPENDFS_RETURN_IF_ERROR(tables_->Confirm());
    } else {
      changes.Put(Table::kMeta, layout::kAppliedIndexKey, layout::EncodeNumber(index_));
      if (options_.before_commit) options_.before_commit(changes, index_);
      APPENDFS_RETURN_IF_ERROR(tables_->Commit(changes));
    }
    if (options_.gate) options_.gate->Committed();
    return absl::OkStatus();
  }

  // Moves the operations from index `begin` on back to the front of the queue.
  void PutBack(std::vector<Proposal>& group, size_t begin) {
    const auto from = group.begin() + static_cast<std::ptrdiff_t>(begin);
    absl::MutexLock lock(&mutex_);
    queue_.insert(queue_.begin(), std::make_move_iterator(from),
                  std::make_move_iterator(group.end()));
    is_due_ = true;
    group.erase(from, group.end());
  }

  absl::Status ApplyOne(Proposal& proposal, Overlay& changes) {
    if (options_.gate) APPENDFS_RETURN_IF_ERROR(options_.gate->Prepare(proposal.op, changes));
    absl::Status status = ApplyPrepared(proposal, changes);
    if (!status.ok()) *proposal.result.mutable_error() = ToProto(status);
    // Call Applied() even after an error, which ends the log, to release the threads that wait at
    // the gate.
    if (options_.gate) options_.gate->Applied(proposal.op, proposal.result);
    return status;
  }

  absl::Status ApplyPrepared(Proposal& proposal, Overlay& changes) {
    uint64_t before = changes.changes_made();
    const absl::Status space = options_.check_space && AddsToNamespace(proposal.op)
                                   ? options_.check_space()
                                   : absl::OkStatus();
    if (space.ok()) {
      APPENDFS_ASSIGN_OR_RETURN(proposal.result, machine_.Apply(proposal.op, changes));
    } else {
      // The disk is full, but a retry of a completed operation changes nothing and must still get
      // its original result.
      Overlay tried(&changes);
      APPENDFS_ASSIGN_OR_RETURN(proposal.result, machine_.Apply(proposal.op, tried));
      if (!tried.empty()) {
        proposal.result.Clear();
        *proposal.result.mutable_error() = ToProto(space);
      }
    }
    if (changes.changes_made() != before) ++index_;
    proposal.result.set_index(index_);
    return absl::OkStatus();
  }

  void ReportFailure() {
    if (HasReason(failure_, v1::NOT_LEADER)) {
      LOG(WARNING) << "this master is no longer the leader: " << failure_.message();
      if (options_.on_deposed) options_.on_deposed();
      return;
    }
    LOG(ERROR) << "the metadata log has failed and accepts no more changes: " << failure_.message();
    if (options_.on_failure) options_.on_failure(failure_);
  }

  const MetaLogOptions options_;
  MetaStateMachine& machine_;
  const Clock& clock_;
  const std::shared_ptr<DurableTables> tables_;

  // The index of the last applied operation, and the error that stopped the log. Used only on the
  // log's thread.
  uint64_t index_;
  absl::Status failure_;

  absl::Mutex mutex_;
  std::vector<Proposal> queue_ ABSL_GUARDED_BY(mutex_);
  // False while the queue is empty, or has only the start of a batch that is still being proposed.
  bool is_due_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool abandoned_ ABSL_GUARDED_BY(mutex_) = false;

  absl::Mutex stop_mutex_;
  // Declared last because it uses the other members.
  std::thread thread_ ABSL_GUARDED_BY(stop_mutex_);
};

absl::StatusOr<uint64_t> LogStart(MetaLog& log) {
  v1::MetaOp op;
  op.mutable_start_master();
  absl::StatusOr<v1::MetaResult> result =
      MakeError(v1::NOT_LEADER, "this master lost the leadership while taking over");
  absl::Notification done;
  // Signals `done` even if the callback is destroyed without being called.
  absl::Cleanup gone = [&done] { done.Notify(); };
  log.Propose(std::move(op), [&result, gone = std::move(gone)](absl::StatusOr<v1::MetaResult> r) {
    result = std::move(r);
  });
  done.WaitForNotification();
  APPENDFS_RETURN_IF_ERROR(result.status());
  return result->id();
}

}  // namespace

absl::StatusOr<OpenedMetaLog> OpenMetaLog(std::shared_ptr<DurableTables> tables,
                                          MetaStateMachine& machine, const Clock& clock,
                                          const MetaLogOptions& options) {
  OpenedMetaLog opened;
  Overlay changes(tables.get());
  APPENDFS_ASSIGN_OR_RETURN(opened.created, FormatIfEmpty(changes, clock.WallNanos()));
  const std::string& expected = options.cluster_uuid;
  if (opened.created && !expected.empty())
    return MakeError(v1::WRONG_CLUSTER,
                     StrCat("the metadata is empty, but --cluster names cluster ", expected));
  if (opened.created) {
    // Mark the cluster as closed in the commit that formats the tables, so that an interrupted
    // start cannot leave an open cluster behind.
    if (options.closed) changes.Put(Table::kMeta, layout::kMustCloseKey, "");
    APPENDFS_RETURN_IF_ERROR(tables->Commit(changes));
  }
  APPENDFS_ASSIGN_OR_RETURN(TablesId identity, ReadTablesId(*tables));
  if (!expected.empty() && identity.cluster_uuid != expected)
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat("the metadata belongs to cluster ", identity.cluster_uuid, ", but --cluster names ",
               expected, ": is this the right disk? To serve it, correct or omit --cluster"));
  opened.cluster_uuid = std::move(identity.cluster_uuid);
  opened.log = std::make_unique<GroupMetaLog>(std::move(tables), identity.applied_index, machine,
                                              clock, options);
  APPENDFS_ASSIGN_OR_RETURN(opened.incarnation, LogStart(*opened.log));
  return opened;
}

}  // namespace appendfs
