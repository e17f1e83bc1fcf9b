#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "client/append/appender_registry.h"
#include "client/restart/restart_journal.h"
#include "tests/sim/log_program.h"
#include "tests/sim/world.h"

namespace appendfs {
class FileSystem;
}

namespace appendfs::sim {

// What a host with a mount keeps while one daemon replaces another.
struct MountHost {
  std::vector<LogProgram> programs;
  uint64_t last_request = 0;
  std::vector<uint64_t> keeper_memory;
  bool is_mounted = false;  // a daemon has begun to serve from this memory
  uint64_t mounts = 0;
  InodeId first_number;             // see PathJournal::Root
  std::map<InodeId, InodeId> logs;  // by inode; stands for the kOpenFile records
  std::function<void()> on_claim;   // called just before a pending path's records move
};

// A mount's daemon with the option `lines`, and with a spool also `offline` and `ack=spool`. It
// serves the host's programs with the product's file handles, journals, offline namespace and path
// mover. Only the FUSE callbacks and the metadata requests are its own.
//
// The implementation is a target of its own, because the client and the disks both have a `File`.
class MountDaemon {
 public:
  struct Dependencies {
    World& world;
    Host& host;
    MountHost& mount;
    const bool& is_writing;
    RestartJournal& journal;
    Appender::Shared& shared;
    const AppenderRegistry& appenders;
    std::function<std::shared_ptr<Appender>(InodeId log)> appender_of;
    FileSystem& disk;
    InodeId first_provisional_inode;
  };
  // Takes over the requests in the keeper's memory. Call it before the spool starts.
  static void Recover(const MountHost& mount, RestartJournal& journal);
  // Takes over the queues and handles, and starts to serve. Blocks while the disk fails.
  static std::unique_ptr<MountDaemon> Start(Dependencies dependencies);

  virtual ~MountDaemon() = default;
};

}  // namespace appendfs::sim
