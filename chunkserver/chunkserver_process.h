#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/status.h"

namespace appendfs {

struct ChunkserverOptions {
  std::vector<std::string> data_dirs;  // one data directory per disk
  std::string listen;                  // host:port to listen on; port 0 picks a free port
  // The host:port that clients and other servers connect to. If empty, it is the listen address,
  // with a wildcard host replaced by this machine's host name.
  std::string advertise;
  // The host:port for metrics and health checks. Empty means the listen port + 1; "none" disables
  // HTTP.
  std::string http;
  // Comma-separated host:port list of masters. If empty, the server uses the masters through which
  // it joined.
  std::string master;
  std::string join;  // An invitation (see LoadJoinToken) with which the server obtains an identity.
  // Path of the identity file. If empty, identity.pem in each data directory is used.
  std::string identity;
  std::string domain;               // failure domain (common/util/failure_domain.h)
  uint32_t park_after = 60;         // seconds without an append until a chunk is parked
  uint32_t park_slow_after = 1800;  // the same for a slow log (ParkPolicy)
  bool park_after_is_set = false, park_slow_after_is_set = false;  // false for the defaults
  uint32_t scrub_period = 14;  // days per scrub pass; 0 scrubs only on request
  uint32_t scrub_rate = 64;    // maximum scrub rate per disk, in MiB/s
};

// A complete chunkserver. Creates all components, wires them together, and shuts them down in the
// right order. Owned by main().
class ChunkserverProcess {
 public:
  // Opens the data directories, starts serving, and starts registering with the master. `on_fatal`
  // is called once, from a background thread, if the master refuses this server permanently. Errors
  // name the data directory or the address.
  static absl::StatusOr<std::unique_ptr<ChunkserverProcess>> Start(
      const ChunkserverOptions& options, absl::AnyInvocable<void(absl::Status) &&> on_fatal);
  // Stops accepting appends and closes the store cleanly.
  ~ChunkserverProcess();

  const std::string& address() const;  // the address advertised to the master

 private:
  struct Components;
  explicit ChunkserverProcess(std::unique_ptr<Components> components);
  std::unique_ptr<Components> components_;
};

}  // namespace appendfs
