#pragma once

#include <string>

#include "common/clock.h"
#include "common/security/join_token.h"
#include "common/status.h"

// Configures this machine for `appendfs join --start` and `appendfs join --mount`.
namespace appendfs::cli {

struct StartedServer {
  std::string cluster_uuid, unit;
};

// Enables and starts the packaged master or chunkserver, depending on the token's role. The server
// redeems the token, because only it knows its data directories. Nothing is changed unless the
// leader confirms the token within `timeout`.
absl::StatusOr<StartedServer> StartInvitedServer(const JoinToken& token, Duration timeout);

// Creates the mount point and returns its canonical path. Call it before the join, so that a local
// mistake does not use up the token.
absl::StatusOr<std::string> PrepareLoggerMount(const std::string& directory, v1::Role role);

// Makes writes to the mount point fail whenever nothing is mounted there. It may be mounted now.
absl::Status ProtectMountPoint(const std::string& mount_point);

struct InstalledMount {
  std::string description;      // of what was done
  std::string missing_options;  // those of a new line that the kept line lacks, with commas
};

// Adds a line with the option `logger` to /etc/fstab, and mounts it. An existing line or mount is
// kept, so that a host can enrol again with the same command. Fails if the line or the mount is for
// another cluster, or lacks `logger`.
absl::StatusOr<InstalledMount> InstallLoggerMount(const std::string& cluster_uuid,
                                                  const std::string& masters,
                                                  const std::string& mount_point);

}  // namespace appendfs::cli
