#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/rpc/master_client.h"
#include "client/spool/spool.h"
#include "client/spool/spool_session.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/util/lru_map.h"

namespace appendfs {

// Decides whether a batch that a primary has answered may be deleted from the spool, or must be
// saved in refused/. An acknowledgement alone is not enough: a removed file accepts appends for as
// long as an open handle or the trash keeps its inode, and then the records vanish with it. So the
// verifier asks the master after the append whether the file still has a name. Asking before would
// miss a batch that was already in flight when the network was cut. Batches that were appended
// before this client itself removed the file are deleted with it, as on a local disk.
//
// Owned by the ClientSpool. Thread-safe; Add never blocks or calls back.
class DeliveryVerifier {
 public:
  struct Delivery {  // the outcome of one spooled batch; see AppendBatches::Shipped
    Sequence sequence;
    uint64_t bytes = 0;
    absl::Status outcome;
    bool unproven = false;
  };

  // `thread` runs the blocking requests. `check_session` is called when the spool needs a new
  // session. Up to `parallel` files are verified at a time, on further threads.
  DeliveryVerifier(MasterClient& master, const Clock& clock, Executor& thread, Spool& spool,
                   SpoolSession& session, std::function<void()> check_session, size_t parallel = 1);

  // Queues a batch for verification. A file's batches must be added in order.
  void Add(InodeId inode, Delivery delivery);
  // Asks whether the file has been removed. Otherwise the batches of a removed file could wait for
  // quota or free space forever.
  void CheckName(InodeId inode);
  // Returns whether the log has a name, or nullopt until the master has answered. A removed log
  // can be restored, so an old answer causes a new request.
  std::optional<bool> HasName(InodeId inode);
  // Stops scheduling verifications on `thread`.
  void Stop();
  // Makes one attempt for all pending batches. Those that cannot be verified stay in the spool.
  // Runs on `thread`, or after that has ended. Returns false if any are left.
  bool VerifyPending(Duration deadline);
  // Returns why the last attempt left batches unverified, or OK.
  absl::Status last_error() const;

 private:
  void Schedule(Duration delay) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Run();
  // Replaces each outcome by the verdict: OK, or why the batch belongs in refused/.
  absl::Status Verify(InodeId inode, std::vector<Delivery>& deliveries, Duration deadline);
  // Like Verify, for a log that has no name.
  absl::Status VerifyRemoved(InodeId inode, std::vector<Delivery>& deliveries);
  absl::StatusOr<bool> AskForName(InodeId inode, Duration deadline);

  MasterClient& master_;
  const Clock& clock_;
  Executor& thread_;
  Spool& spool_;
  SpoolSession& session_;
  const std::function<void()> check_session_;
  const size_t parallel_;
  InodeId first_skipped_;  // for lack of time, in the last round; used only by VerifyPending

  mutable absl::Mutex mutex_;
  absl::Status last_error_ ABSL_GUARDED_BY(mutex_);
  std::map<InodeId, std::vector<Delivery>> pending_ ABSL_GUARDED_BY(mutex_);
  struct NameCheck {
    bool has_name = false;
    Duration valid_until = Duration::min();
  };
  LruMap<InodeId, NameCheck> names_ ABSL_GUARDED_BY(mutex_){1024};  // the logs passed to HasName
  bool scheduled_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
