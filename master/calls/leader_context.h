#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/agreed_clock.h"
#include "common/clock.h"
#include "master/base/disk_space_monitor.h"
#include "master/base/events.h"
#include "master/base/known_masters.h"
#include "master/base/leader_lease.h"
#include "master/chunks/chunk_manager.h"
#include "master/sessions/open_inodes.h"
#include "master/sessions/sessions.h"
#include "master/tables/meta_log.h"

namespace appendfs {

class ActivityMonitor;
class Archiver;
class Audit;
class Credentials;
class ExpiryMonitor;
class Identities;
class Locks;
class PeerRegistry;
class RotationDriver;
class SearchSummaries;

// The dependencies of the leader's request handlers. All of them must outlive the handlers.
struct LeaderContext {
  MetaLog& log;
  OpenInodes& open_inodes;
  Sessions& sessions;
  ChunkManager& chunks;
  const Clock& clock;
  std::string cluster_uuid;
  uint64_t incarnation = 0;
  uint64_t chunk_bytes = kDefaultChunkBytes;
  ClusterEvents* events = ClusterEvents::None();
  DiskSpaceMonitor* disk_space = nullptr;  // null if free space is not monitored
  const LeaderLease& lease = LeaderLease::Standalone();
  const KnownMasters& masters = KnownMasters::Standalone();
  // Authentication and the list of connected peers. Null if they are not used.
  Identities* identities = nullptr;
  PeerRegistry* peers = nullptr;
  std::shared_ptr<Credentials> credentials;  // this process's TLS credentials; may be null
  // Background jobs that contribute to the cluster's status. Null if they do not run.
  const ExpiryMonitor* expiry = nullptr;
  Archiver* archiver = nullptr;
  Locks* locks = nullptr;              // null if there are no file locks
  RotationDriver* rotation = nullptr;  // null if logs are not rotated
  // Gets the number of rows that a client's request has read. Optional.
  std::function<void(uint64_t)> on_rows_read;
  Audit* audit = nullptr;                     // null if there is no audit log
  ActivityMonitor* activity = nullptr;        // null if the busiest logs are not tracked
  MetaLog* arrival_log = &log;                // for the operations that copy, move or restore files
  const AgreedClock* agreed_clock = nullptr;  // `clock`, if the servers' clocks are compared
  SearchSummaries* summaries = nullptr;       // null if searches are not filtered
};

}  // namespace appendfs
