#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "absl/synchronization/mutex.h"
#include "client/append_queue.h"
#include "client/rpc/master_client.h"
#include "client/spool/delivery_verifier.h"
#include "client/spool/drop_reports.h"
#include "client/spool/spool.h"
#include "client/spool/spool_session.h"
#include "client/spool/unfinished_lines.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/status.h"

namespace appendfs {

class SpoolIdentity;

// Everything that a client needs for its spool: the directory, which it locks exclusively, the
// thread for disk I/O, and the session under which it appends. Owned by ClientComponents.
// Thread-safe.
class ClientSpool {
 public:
  struct Options {
    std::string directory;
    uint64_t limit_bytes = 0;
    std::string cluster_uuid;
    std::string description;  // the client's name, shown to operators
    ClientId owner;           // unique among all processes; see SpoolSession::Owner
    bool deferred = false;    // no master is reachable; see SpoolSession::Defer
    bool may_defer = false;   // also defer if the masters stop responding during Open
    bool adopts = false;      // continue in the previous process's session, without a request
    int descriptor = -1;      // see ClientOptions::spool_descriptor
    InodeId root{};           // the client's root directory
  };
  // Returns the errors of SpoolIdentity::Take. If the masters cannot provide a spool session now,
  // Open succeeds, unavailable() has the reason, and the client runs without a spool.
  static absl::StatusOr<std::unique_ptr<ClientSpool>> Open(MasterClient& master, const Clock& clock,
                                                           Options options, Duration deadline);
  ~ClientSpool();

  const absl::Status& unavailable() const { return unavailable_; }
  const std::string& directory() const { return options_.directory; }
  uint64_t limit_bytes() const { return options_.limit_bytes; }
  Spool& spool() { return *spool_; }
  SpoolSession& session() { return *session_; }
  UnfinishedLines& unfinished_lines() { return *lines_; }
  DeliveryVerifier& verifier() { return *verifier_; }
  // Returns the first sequence number for new batches. Call it only before KeepAlive, or from its
  // callback.
  Sequence first_sequence() const;
  // Returns the first provisional inode number of this client. Any thread may call it.
  InodeId first_provisional_inode() const { return first_provisional_inode_; }
  // Returns the number of records that may be duplicated because an operator ended the session.
  uint64_t perhaps_twice() const { return perhaps_twice_; }

  // Checks the session periodically on `background`, which may block. `checked` runs after each
  // check, with the current id: that id, the first sequence or the senders of batches may have
  // changed.
  void KeepAlive(Executor& background, std::function<void(ClientId)> checked);
  // Stops the periodic session checks. Call it before the `background` executor stops.
  void StopKeepingAlive();
  // Called when the master does not know a session of the spool, or another writer is using it.
  void OnExpired();
  // Implements Client::ReportSpool.
  absl::Status ReportNow();
  // Implements Client::DropBacklog.
  absl::StatusOr<BacklogDropped> Drop(const BacklogToDrop& request);
  // Stops accepting batches, and waits a limited time for the pending ones to become durable.
  // Releases the directory, and closes the session if the spool and refused/ are empty.
  void Close();

 private:
  ClientSpool(const Clock& clock, Options options);
  void Check();
  void CountPossibleDuplicates(uint64_t records);
  void CheckLater();
  bool IsCheckDue() const;
  v1::SpoolFill Fill() const;
  // Returns true if the master has all reports. Runs on `background_`.
  bool ReportDrops();
  // Runs `task` on `background_`, and waits for its result.
  absl::StatusOr<bool> RunInBackground(std::function<bool()> task);

  const Clock& clock_;
  const Options options_;
  std::unique_ptr<FileSystem> disk_;
  std::unique_ptr<SpoolIdentity> identity_;
  std::unique_ptr<SpoolSession> session_;
  std::unique_ptr<Executor> thread_;
  std::unique_ptr<Spool> spool_;
  std::unique_ptr<UnfinishedLines> lines_;
  std::unique_ptr<Executor> verifier_thread_;
  std::unique_ptr<DeliveryVerifier> verifier_;
  InodeId first_provisional_inode_;  // constant after Open
  absl::Status unavailable_;         // why the spool cannot be used, or OK; constant after Open

  absl::Mutex mutex_;
  Executor* background_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::function<void(ClientId)> checked_;
  Duration next_check_{};   // time of the next session check; used only on `background_`
  v1::SpoolFill reported_;  // as of the last check; used only on `background_`
  // The last check could not report a drained earlier session; used only on `background_`.
  bool drain_unreported_ = false;
  std::unique_ptr<DropReports> drops_;  // used only on `background_`
  std::atomic<bool> checking_ = false;
  std::atomic<uint64_t> perhaps_twice_ = 0;
};

}  // namespace appendfs
