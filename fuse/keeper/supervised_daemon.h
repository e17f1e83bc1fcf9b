#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/restart/restart_journal.h"
#include "common/ids.h"
#include "common/status.h"
#include "fuse/keeper/entry_invalidator.h"
#include "fuse/keeper/keeper.h"
#include "fuse/keeper/keeper_channel.h"
#include "fuse/keeper/pending_requests.h"
#include "fuse/state/options.h"

namespace appendfs::fuse {

// The daemon's side of a keeper: the options, the shared memory and /dev/fuse that the keeper has
// passed on, and the messages to it. Lives as long as the process. Thread-safe.
class SupervisedDaemon {
 public:
  // Reads the keeper's start message from `socket` and opens the shared memory. A successor also
  // finds the requests that are still waiting. The process must have no other thread.
  static absl::StatusOr<std::unique_ptr<SupervisedDaemon>> Start(int socket);

  const MountOptions& options() const { return options_; }
  RestartJournal& journal() { return *journal_; }
  PendingRequests& requests() { return *requests_; }
  EntryInvalidator* invalidator() { return invalidator_.get(); }  // may be null
  bool upgrade_failed() const { return upgrade_failed_; }

  // What the first daemon has found out when it mounted.
  struct Mount {
    InodeId root;
    bool reads_only_for_now = false;  // the host is a guest that may not write yet
    std::string device_number;
  };
  void SaveMount(const Mount& mount);
  // Returns the mount that this daemon takes over, or nullopt in the first daemon.
  const std::optional<Mount>& inherited_mount() const { return inherited_mount_; }
  // Returns /dev/fuse of the inherited mount. The caller closes it.
  int device() const { return device_; }

  // From ReportReady until ReportEnding, the keeper holds `device` and `spool`, which may be -1,
  // and replaces this process.
  void ReportReady(int device, int spool) const;
  void ReportEnding() const;
  // Returns true if the keeper has asked to discard the queued appends since the last call.
  bool TakeDiscardRequest() const;

  SuccessorCheck check_successor;  // set before the mount starts; may be null

 private:
  explicit SupervisedDaemon(int socket) : channel_(UniqueFd(socket)) {}
  absl::Status ReadOptions(const std::vector<std::string>& start);
  absl::Status OpenJournal(int memory);
  absl::Status TakeOver(bool fails_requests);

  const KeeperChannel channel_;
  const std::unique_ptr<EntryInvalidator> invalidator_ = EntryInvalidator::Start();
  MountOptions options_;
  bool upgrade_failed_ = false;
  int device_ = -1;
  std::optional<Mount> inherited_mount_;
  std::unique_ptr<SharedRecords> records_;
  std::unique_ptr<RestartJournal> journal_;
  std::unique_ptr<PendingRequests> requests_;
};

}  // namespace appendfs::fuse
