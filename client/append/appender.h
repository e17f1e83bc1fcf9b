#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/append/append_guards.h"
#include "client/append/append_stream.h"
#include "client/append/appender_core.h"
#include "client/append/cluster_health.h"
#include "client/append/limit_warnings.h"
#include "client/append/queue_budget.h"
#include "client/append/spool_waiters.h"
#include "client/append/stored_ends.h"
#include "client/known_size.h"
#include "client/rpc/master_client.h"
#include "client/rpc/session.h"
#include "client/spool/delivery_verifier.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/spool.h"
#include "client/spool/spool_session.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/planted.h"

namespace appendfs {

class QueueSpaceWaiter;

// Drives the AppenderCore of one log, whose offsets count from the start of its first file: feeds
// it the time and incoming messages, and carries out its output. Thread-safe. Callbacks run in
// order, with no lock held, on link, gRPC or executor threads.
class Appender final : public AppendSink,
                       public Spool::File,
                       public std::enable_shared_from_this<Appender> {
 public:
  using Appended = AppenderCore::Appended;
  using FlushCallback = AppenderCore::FlushCallback;

  // State shared by all appenders of a client. Outlives them.
  struct Shared {
    // Returns the client id of new batches.
    ClientId sender() const {
      return spool_session == nullptr ? session.id() : spool_session->id();
    }

    const Clock& clock;
    Executor& executor;
    MasterClient& master;
    AppendStreams& streams;
    Session& session;
    SequenceSource& sequences;
    QueueBudget& budget;
    AppenderOptions options;
    // Runs its argument once all invalidations received so far have been applied on this host, so
    // that no cache still has the size that the file had before it was opened for appends. Null if
    // there is nothing to wait for.
    std::function<void(absl::AnyInvocable<void() &&>)> after_invalidations;
    // The spool that takes appends when the cluster does not respond, and its session. With a
    // spool, all appends use that session's client id. Both are null without a spool.
    Spool* spool = nullptr;
    SpoolSession* spool_session = nullptr;
    // Makes the appenders move their long queues to the spool, because the memory budget is
    // exhausted.
    std::function<void()> spill_all;
    // Called when the master does not know the spool's session.
    std::function<void()> on_spool_expired;
    // Called with the address of a primary that does not respond. It must not block or call back.
    std::function<void(const std::string&)> on_silent_server;
    // When any file last got a new tail after its primary had become unreachable.
    std::atomic<Duration> last_recovery{Duration::min()};
    LimitWarnings limits{};
    // Decides whether an acknowledged batch may be deleted from the spool. If null, the primary's
    // acknowledgement is enough.
    DeliveryVerifier* verifier = nullptr;
    QueueJournal* journal = nullptr;  // null unless another process may take over the queues
    AppendGuards* guards = nullptr;   // null if the client takes no locks
    // Called when the master has refused a file's guard. It must not block.
    std::function<void(InodeId)> on_lock_lost;
    // Bytes that the spool has admitted, but that are not queued yet. Without this count, hundreds
    // of writing threads could all be admitted to the same free space.
    std::shared_ptr<std::atomic<uint64_t>> admitted_bytes =
        std::make_shared<std::atomic<uint64_t>>();
    ClusterHealth health{options.spool_margin};
    StoredEnds stored_ends{};
    // Returns true if the log had a name and a tail, and the master has announced no change since.
    // It must not block. Null if the client gets no invalidations.
    std::function<bool(InodeId log)> is_known_live = nullptr;
  };

  // `log` is the log's id. `plan` is the master's chunk list from when a file of it was opened, or
  // null. If that file was rotated by then, the appender refuses all records.
  Appender(InodeId log, Shared& shared, const v1::FilePlan* plan = nullptr);
  ~Appender() override { SetUnusedAdmission(0); }

  // Makes appends to the file that begins at `log_offset` raise `known`.
  void AddFile(uint64_t log_offset, const std::shared_ptr<KnownSize>& known);
  // Queues a record. If the context's interruption fires before the record completes, `done` is
  // called immediately: with the interruption's status if the record was never sent and never will
  // be, otherwise with IN_DOUBT. The same holds for the timeout of an awaited record.
  void Append(std::string_view record, std::optional<FileOffset> expected, Appended done,
              const WriteContext& context = WriteContext::OfLibraryCall());
  // Waits until the queue has space for a record of `bytes`, and the spool too unless the cluster
  // is taking the file's records. See File::AwaitRoom for the errors.
  absl::Status AwaitRoom(uint64_t bytes);
  // See File::FlushAsync. Runs `done` on the calling thread if nothing is queued.
  void Flush(FlushCallback done);
  // Implements File::SyncAsync, or File::SyncToSpoolAsync if `to_spool` is true.
  void Sync(bool to_spool, absl::AnyInvocable<void(absl::Status) &&> done);
  // Calls `done` once the records queued so far have completed and left the spool, however long
  // that takes. Runs it on the calling thread if there are none.
  void AfterDelivery(absl::AnyInvocable<void() &&> done);
  // Like a Sync to the cluster, but passes nullopt after `limit`, or at once if the spool has a
  // backlog of this log or the cluster is down.
  void SyncWithin(Duration limit, absl::AnyInvocable<void(std::optional<absl::Status>) &&> done);
  // See LogAccess::AwaitDelivery. Requires a spool.
  absl::StatusOr<bool> AwaitDelivery();
  PendingBytes FindPendingBytes();
  // Records that an earlier client left batches of this file in the spool, up to `newest`.
  void BeginSpooled(Sequence newest, uint64_t bytes);
  // Queues and sends the records that an earlier process left in the journal.
  void Restore();
  // Moves the queued records to the spool now.
  void Spill();
  // Continues this file with the batches of a provisional inode's appender. They must all be
  // durable, and that appender must get no more records.
  void TakeOver(Appender& provisional) {
    const uint64_t batches = provisional.NewestSpooled().value();
    const uint64_t bytes = provisional.HandOver();
    if (bytes == 0) return;
    {
      absl::MutexLock lock(&mutex_);
      has_unlocked_ = true;
      if (core_.has_queued()) GiveToSpool();  // older records need lower sequences
      const Sequence base =
          PLANTED(kMoveKeepsSequences) ? Sequence() : shared_.sequences.Reserve(batches);
      core_.spill_policy().OnSpooled(Sequence(base.value() + batches));
      spooled_bytes_ += bytes;
      shared_.spool->Move(provisional.inode(), inode_, shared_from_this(), base);
      Step();
    }
    Finish();
  }
  // Completes the records and flushes of a provisional inode, once its batches have been delivered
  // or refused. The records' offsets are unknown and are reported as zero.
  void CompleteProvisional(const absl::Status& outcome) {
    {
      absl::MutexLock lock(&mutex_);
      const Sequence newest = core_.spill_policy().spooled();
      if (outcome.ok()) {  // later flushes have nothing to wait for
        core_.spill_policy().OnLoaded(newest);
        core_.spill_policy().OnAnswered();
      }
      using Outcome = absl::StatusOr<FileOffset>;
      waiters_->OnShipped({newest, 0, outcome.ok() ? Outcome(FileOffset()) : outcome}, due_);
    }
    Finish();
  }
  uint64_t spooled_bytes() const {
    absl::MutexLock lock(&mutex_);
    return spooled_bytes_;
  }
  bool is_handed_over() const {
    absl::MutexLock lock(&mutex_);
    return is_handed_over_;
  }
  Sequence NewestSpooled() {
    absl::MutexLock lock(&mutex_);
    return core_.spill_policy().spooled();
  }
  InodeId inode() const { return inode_; }
  uint64_t queued_bytes() const {
    absl::MutexLock lock(&mutex_);
    return core_.queued_bytes();
  }
  uint64_t spillable_bytes() const {
    absl::MutexLock lock(&mutex_);
    return core_.has_queued() ? held_bytes_.load() : 0;
  }
  uint64_t RoomInChunk() const;
  uint64_t SecuredRoom() const;
  // Takes the warnings about limits from the response to an open.
  void OnOpened(const v1::FilePlan& plan);
  bool in_doubt() const;
  bool was_used() const;
  // Returns an error if the file is sealed or the client is read-only; see File::CheckAppendable.
  absl::Status CheckAppendable() const;
  AppendQueueReport Report() const;
  // Returns the failure that keeps the file's spooled records from being appended, or OK.
  absl::Status SpoolBlockage() const;
  // Called when the log's file was removed at `time`. Returns true, once, if it was appended to
  // since.
  bool OnRemoved(Duration time);
  // These bracket a request of this client that removes the log's last name. BeginRemoval returns
  // the newest spooled batch that is in the file; the program may not have seen later ones. Pass
  // that to EndRemoval if the master has confirmed the removal, and otherwise nullopt.
  Sequence BeginRemoval();
  void EndRemoval(std::optional<Sequence> through);
  // Returns and clears the first append failure since the last call.
  absl::Status TakeFailure();

  void OnSession(ClientId client);
  // Fails all queued records with `status`, or with IN_DOUBT if they were sent. Returns the state
  // of the queue before that.
  AppendQueueReport Fail(const absl::Status& status);

  void OnOutcome(const v1::AppendOutcome& outcome) override;
  void OnBroken(const AppendStream& stream, ChunkHandle handle, const absl::Status& why) override;

  void OnLoaded(std::vector<SpooledBatch> batches) override;
  void OnDurable(Sequence newest) override;
  void OnReleased(Sequence newest) override {
    if (shared_.journal == nullptr) return;
    if (IsProvisional(inode_)) shared_.journal->SaveLastBatch(inode_, newest);
    shared_.journal->OnSpooled(inode_, newest);
  }
  void OnRefused(uint64_t bytes) override {
    absl::MutexLock lock(&mutex_);
    spooled_bytes_ -= std::min(spooled_bytes_, bytes);  // a drop may have come first
  }
  void OnFreed(uint64_t bytes) override { held_bytes_ -= bytes; }
  void OnUnlinked(const absl::Status& why) override;
  OwnRemoval own_removal() const override;
  void OnDrop() override;
  void OnLost(Sequence sequence, uint64_t bytes, const absl::Status& why) override;

 private:
  // Returns how long a sync waits for the cluster before it considers the spool; usually zero.
  Duration ChooseClusterWait() ABSL_LOCKS_EXCLUDED(mutex_);
  ClusterHealth::State Health() const;
  // `before` is ClusterHealth::timeouts from when the wait began.
  void CountDeliveryTimeout(int before) ABSL_LOCKS_EXCLUDED(mutex_);
  void FlushTo(bool spool, FlushCallback done);
  void FlushQueue(bool to_spool, FlushCallback done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void FlushSpooled(bool to_spool, FlushCallback done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Ends the admission of the last AwaitRoom call, whose caller may never have queued a record.
  void SetUnusedAdmission(uint64_t bytes) { *admitted_bytes_ -= unused_admission_.exchange(bytes); }
  // On success, these two have added `bytes` to `admitted_bytes_`.
  absl::Status AwaitRoom(uint64_t bytes, const QueueSpaceWaiter& wait);
  absl::Status AwaitSpool(uint64_t bytes, Duration deadline);
  void YieldToBacklog(uint64_t bytes);
  SpoolBudget::Admission Admit(SpoolBudget::Write write) ABSL_LOCKS_EXCLUDED(mutex_);
  absl::Status ReserveSpace(uint64_t bytes, bool is_acknowledged);
  // Gives up the queued and spooled records. `refusal` is as in Spool::Discard.
  void AbandonBacklog(const absl::Status& refusal) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the spooled bytes of a provisional inode, which then can no longer drop them.
  uint64_t HandOver() {
    absl::MutexLock lock(&mutex_);
    is_handed_over_ = true;
    return spooled_bytes_;
  }
  // Returns false if the spool has a backlog of this log, or is about to get one.
  bool IsPunctual() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndTiming(Sequence stored) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void GiveToSpool() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnShipped(const AppenderCore::Shipped& shipped) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Interrupt(uint64_t record, const absl::Status& why);
  void Step() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RequestTail(const OpenTailParams& params) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RequestReservation() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the size of the log according to this client's readers, or 0.
  uint64_t KnownLogBytes() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnTailResponse(ClientId requested_as, const AppendGuards::Guard& guard,
                      const absl::StatusOr<v1::Chunk>& answer);
  AppendGuards::Guard CurrentGuard() const {
    return shared_.guards == nullptr || has_unlocked_ ? AppendGuards::Guard()
                                                      : shared_.guards->Find(inode_);
  }
  // Sets `has_unlocked_` for the records that an earlier process has left.
  void InheritGuard();
  void RecordIfSealed(const absl::Status& answer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the known size of the last tail's file, or null if that file is not open.
  std::shared_ptr<KnownSize> KnownSizeOfTail() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnAppended(FileOffset offset, uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Raises `stored_`. It must be called in the step in which the bytes stop being pending.
  void OnStored(const absl::StatusOr<FileOffset>& offset, uint64_t bytes)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void UseTail() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void DropStream() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Arm() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnTimer(Duration armed_for);
  // Sends the batches and runs the callbacks that Step has left. Called without the lock.
  void Finish();
  void FlushStream();
  void Deliver();
  void DeliverLater();

  const InodeId inode_;
  Shared& shared_;
  const bool is_rotated_;
  SequenceSource provisional_sequences_;  // used only if the inode is provisional
  // A late callback can destroy an appender after its client.
  const std::shared_ptr<std::atomic<uint64_t>> admitted_bytes_ = shared_.admitted_bytes;
  std::atomic<uint64_t> unused_admission_ = 0;
  std::atomic<bool> has_unlocked_ = false;  // see AppendGuards::SetWaived
  std::atomic<bool> has_admitted_ = false;  // a mount may hold the bytes back until their line ends
  QueueBudget::Held held_bytes_{0};  // includes the batches that the spool has only in memory

  mutable absl::Mutex mutex_;
  AppenderCore core_ ABSL_GUARDED_BY(mutex_);
  // Callbacks that wait for batches in the spool; null if the client has no spool.
  const std::unique_ptr<SpoolWaiters> waiters_ ABSL_PT_GUARDED_BY(mutex_);
  uint64_t spooled_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  StoredEnd stored_ ABSL_GUARDED_BY(mutex_);    // see PendingBytes::follows
  Sequence abandoned_ ABSL_GUARDED_BY(mutex_);  // batches up to this one are not sent any more
  Sequence appended_ ABSL_GUARDED_BY(mutex_);   // the newest spooled batch that was acknowledged
  OwnRemoval own_removal_ ABSL_GUARDED_BY(mutex_);
  // The spooled batch whose sync is being timed, if any.
  Sequence timed_ ABSL_GUARDED_BY(mutex_);
  Duration timed_since_ ABSL_GUARDED_BY(mutex_){};
  bool is_unlinked_ ABSL_GUARDED_BY(mutex_) = false;
  // The last result of Shared::is_known_live, and whether that has ever been true.
  bool is_known_live_ ABSL_GUARDED_BY(mutex_) = !shared_.is_known_live;
  bool was_known_live_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_handed_over_ ABSL_GUARDED_BY(mutex_) = false;
  std::shared_ptr<AppendStream> stream_ ABSL_GUARDED_BY(mutex_);  // stream to the tail's primary
  // A stream with batches that FlushStream still has to send.
  std::shared_ptr<AppendStream> unflushed_ ABSL_GUARDED_BY(mutex_);
  bool awaited_ ABSL_GUARDED_BY(mutex_) = false;    // a caller waits for the batches in unflushed_
  bool is_prompt_ ABSL_GUARDED_BY(mutex_) = false;  // as in AppenderCore::Output, for the same
  uint64_t bytes_since_yield_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<AppendTail> attached_ ABSL_GUARDED_BY(mutex_);
  // The last value of `attached_`; its handle is unset before the first tail.
  AppendTail last_tail_ ABSL_GUARDED_BY(mutex_);
  bool is_near_quota_ ABSL_GUARDED_BY(mutex_) = false;                          // as in v1::Chunk
  std::map<uint64_t, std::weak_ptr<KnownSize>> known_ ABSL_GUARDED_BY(mutex_);  // by log offset
  Duration last_append_ ABSL_GUARDED_BY(mutex_) = Duration::min();  // of the last acknowledgement
  Duration reported_removal_ ABSL_GUARDED_BY(mutex_) = Duration::min();
  ClientId attached_as_ ABSL_GUARDED_BY(mutex_);  // the client id of stream_
  // The lock session that the master has checked when it gave the current tail, if any.
  ClientId tail_guard_ ABSL_GUARDED_BY(mutex_);
  Duration armed_ ABSL_GUARDED_BY(mutex_) = Duration::max();  // when the next timer fires
  std::vector<AppenderCore::Completion> due_ ABSL_GUARDED_BY(mutex_);
  bool delivering_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);
  // The error for new appends; set once the file is known to be sealed.
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
