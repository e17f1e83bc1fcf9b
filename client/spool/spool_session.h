#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/append_types.h"
#include "client/rpc/master_client.h"
#include "client/spool/spool_types.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

class SpoolIdentity;

// The sessions under which a spool appends (docs/design/spool.md). A spool session does not time
// out, so chunks deduplicate its batches however late they are retried.
//
// Only the owner of a session numbers new batches under it. A mount resumes the directory's session
// if it can prove that the previous owner has ended and the master agrees. Otherwise the directory
// may be a copy: the mount opens a new session, and uses the old one only for the batches that it
// found in the journal.
//
// Check, Close and Leave block and must not run concurrently. The other methods are thread-safe.
class SpoolSession final : public BatchSenders {
 public:
  struct Owner {
    uint64_t id;  // unique among all processes: the id of the client's regular session
    // Identifies the directory's lock file and the running kernel. If the previous owner recorded
    // the same location, holding the lock proves that it has exited. Empty if unknown.
    std::string location;
    InodeId root;  // of its client, which a new session must have too; unset accepts any
  };
  SpoolSession(MasterClient& master, const Clock& clock, SpoolIdentity& identity,
               std::string cluster_uuid, std::string description, Owner owner = {});

  // The id of a deferred spool. No master knows it, so an appender never gets a tail under it. Zero
  // cannot serve, because from SenderOf it means that a batch is already delivered.
  static constexpr ClientId kNoSessionYet{~uint64_t{0}};
  // Lets the spool accept batches before a master is reachable; call it before any batch is
  // numbered. All batches have the sender kNoSessionYet until a Check has opened a new session.
  absl::Status Defer();

  // Acquires a session if this process owns none, keeps it alive, and reports on the earlier ones.
  // `held` is the range of sequences in the journal. Returns true if a session had been ended, so
  // that batches may now be appended twice.
  absl::StatusOr<bool> Check(const v1::SpoolFill& fill, Duration deadline, SequenceRange held = {});
  // Replaces the first Check in a process that continues the work of the previous owner under the
  // same regular session. Sends no request.
  void Adopt();

  // Closes the session of an empty spool. `journal_used` is true if the spool held batches at any
  // time during this mount.
  void Close(bool journal_used);
  // Replaces Close if records stay behind. Makes one short attempt to tell the master about them.
  void Leave(const v1::SpoolFill& fill);

  // Returns how often Check must run, so that the master does not take the spool for silent.
  Duration report_interval() const { return report_interval_; }
  // Returns true if no master has accepted the last report.
  bool report_failed() const { return report_failed_; }
  // Returns why the master refuses the spool a session or its reports, or OK.
  absl::Status refusal() const {
    absl::MutexLock lock(&mutex_);
    return refusal_;
  }
  // Replaces Owner::root, after the client has moved to that directory.
  void SetRoot(InodeId root) { root_ = root; }
  // Lets Close wait longer, because the leader has just responded.
  void ExpectLeader() { close_timeout_ = kExpectedCloseTimeout; }
  // Returns true if Check would report an earlier session as delivered. Must not run during Check.
  bool HasDrainedEarlier(SequenceRange held) const;

  // Returns the id for new batches, which is unset if there is no session yet.
  ClientId id() const {
    absl::MutexLock lock(&mutex_);
    return deferred_ ? kNoSessionYet : id_;
  }
  bool has_several_ids() const override { return has_several_ids_.load(); }
  ClientId SenderOf(Sequence sequence) const override;

  // A primary has forgotten this batch because later ones displaced it. Returns whether those came
  // from this spool or a copy of it, which proves that the batch is in the file. May block.
  absl::StatusOr<bool> IsDelivered(Sequence sequence, Duration deadline);
  // Claims the batches up to `through` of a path that was opened during an outage. Returns the last
  // of them that another copy of the spool has claimed first, or zero. Blocks.
  absl::StatusOr<Sequence> ClaimPath(uint64_t path_id, Sequence through, Duration deadline);
  // Returns true if the master has added the drop to its audit log. Blocks.
  bool ReportDrop(const v1::DroppedBacklog& dropped, Duration deadline);
  // Another writer has used this batch's id. If that is the current one, the next Check replaces
  // it.
  void OnConflict(Sequence sequence);

 private:
  static constexpr Duration kMaxReportInterval = std::chrono::minutes(1);
  // An outage must not hold up a shutdown. The longer timeout covers a failover.
  static constexpr Duration kCloseTimeout = std::chrono::seconds(1);
  static constexpr Duration kExpectedCloseTimeout = std::chrono::seconds(15);

  struct Route {
    Sequence through;
    ClientId client;  // the session for these batches; unset if its owner has closed it
    bool disputed = false;
  };

  absl::StatusOr<bool> CheckOwn(const v1::SpoolFill& fill, Duration deadline);
  absl::StatusOr<bool> EndDeferral(SequenceRange held, Duration deadline);
  absl::Status Acquire(bool previous_has_ended, Duration deadline);
  // Reports on the earlier sessions. Returns true if one was ended while it still had batches.
  bool CheckEarlier(SequenceRange held, Duration deadline);
  absl::StatusOr<v1::SpoolState> Report(ClientId client, Sequence through, bool delivered,
                                        Duration deadline);
  absl::Status ReportFill(const v1::SpoolFill& fill, Duration deadline);
  void NoteAnswer(const absl::Status& status);
  void OnSessionTimeout(uint32_t timeout_ms);
  // Returns true if the master has confirmed the close.
  bool CloseAtMaster(ClientId client, bool delivered);
  // Makes the identity's current state visible to other threads.
  void Publish();
  Route RouteOf(Sequence sequence) const;

  MasterClient& master_;
  const Clock& clock_;
  SpoolIdentity& identity_;
  const std::string cluster_uuid_;
  const std::string description_;
  const Owner owner_;
  const Sequence first_own_;  // lower sequence numbers were inherited from earlier mounts

  // Only Check and Close use the next five members, so they need no lock.
  bool started_ = false;  // the first Check has run, so batches may have been numbered
  bool owned_ = false;
  bool resumed_ = false;
  bool has_counted_backlog_ = false;  // the last report had records
  std::vector<ClientId> delivered_;   // earlier sessions that their owners have closed

  std::atomic<InodeId> root_ = owner_.root;
  std::atomic<bool> has_several_ids_ = false;
  std::atomic<bool> report_failed_ = false;
  std::atomic<Duration> report_interval_ = kMaxReportInterval;
  std::atomic<Duration> close_timeout_ = kCloseTimeout;
  mutable absl::Mutex mutex_;
  ClientId id_ ABSL_GUARDED_BY(mutex_);
  bool deferred_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);
  ClientId disputed_ ABSL_GUARDED_BY(mutex_);
  // The earlier sessions, sorted by the last sequence number that each one covers.
  std::vector<Route> routes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
