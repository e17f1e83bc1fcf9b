#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// The identity of a spool directory, stored as text in its file `spool`:
//
//   appendfs spool 2   the format; format 1 is the same without `earlier` lines
//   cluster UUID
//   generation 5       raised by each mount; the upper bits of its batches' sequence numbers
//   client 17          the session under which new batches are sent; 0 if there is none yet
//   owner 16 LOCATION  the process that the master accepted as its owner, and where that ran
//   earlier 4 12 0     batches up to generation 4 belong to client 12; 1 at the end: disputed
//   reports 17 40      client 17 has reported 40 times
//   extent 1           the file `extent` is up to date
//   lost 1             see has_lost_session
//
// The file is padded with spaces so that it can be overwritten in place when the disk is full.
// Generations follow the wall clock in minutes, so a host that is rolled back to a snapshot does
// not reuse sequence numbers even while it cannot get a new session. Not thread-safe.
class SpoolIdentity {
 public:
  // A session that this directory no longer uses for new batches, but may still hold batches of.
  struct Earlier {
    uint64_t through_generation = 0;
    ClientId client;
    // Another writer has used the session, so its later batches prove nothing about ours.
    bool disputed = false;
  };
  struct Sessions {
    ClientId client;
    uint64_t owner = 0;
    std::string location;          // where the owner ran; see SpoolSession::Owner
    std::vector<Earlier> earlier;  // earlier sessions, sorted by generation
  };

  // Locks the directory, creating it if necessary, and starts a new generation. Errors: NOT_READY
  // (another client is using it; the message names that client), WRONG_CLUSTER, VERSION_MISMATCH.
  static absl::StatusOr<std::unique_ptr<SpoolIdentity>> Take(FileSystem& disk,
                                                             const std::string& directory,
                                                             const std::string& cluster_uuid,
                                                             const Clock& clock);

  // Returns false if the directory was last used by a release that deletes segments without
  // updating the journal's extent (journal_format.h).
  static bool MaintainsExtent(FileSystem& disk, const std::string& directory);
  // Returns true if the directory names a session that the master has not confirmed as closed or
  // delivered. The master reports the host of such a session as silent.
  static absl::StatusOr<bool> HasOpenSession(FileSystem& disk, const std::string& directory);

  // Returns true from the loss of a session, or of this file, until the possible duplicates have
  // been reported. The flag is saved with the next session, so a crash cannot skip the report.
  bool has_lost_session() const { return has_lost_session_; }
  void OnSessionLost() { has_lost_session_ = true; }
  void OnDuplicatesReported();
  ClientId client() const { return sessions_.client; }
  const Sessions& sessions() const { return sessions_; }
  // Saves the change durably if it returns OK, and changes nothing otherwise.
  absl::Status SetSessions(Sessions sessions, bool next_generation = false);
  // The master compares these counts to tell this directory from an older copy of it. A count rises
  // only if it is durable, so that a reboot never looks like a rollback.
  uint64_t ReportsOf(ClientId client) const;
  void CountReport();

  // Returns a sequence number above all that earlier clients used in this directory.
  Sequence first_sequence() const { return Sequence(generation_ << kBatchBits | 1); }
  uint64_t generation() const { return generation_; }
  static Sequence LastOf(uint64_t generation) {
    return Sequence(((generation + 1) << kBatchBits) - 1);
  }

 private:
  static constexpr int kBatchBits = 40;

  SpoolIdentity(FileSystem& disk, std::string path) : disk_(disk), path_(std::move(path)) {}
  absl::Status Load();
  absl::Status BeginGeneration(uint64_t minute);
  std::string ToText() const;
  absl::Status Save();
  absl::Status Overwrite(std::string text);

  FileSystem& disk_;
  const std::string path_;
  std::unique_ptr<FileSystem::Lock> lock_;
  std::string cluster_uuid_;
  bool has_lost_session_ = false;
  uint64_t generation_ = 0;
  Sessions sessions_;
  std::map<ClientId, uint64_t> reports_;
};

}  // namespace appendfs
