#pragma once

#include <memory>
#include <vector>

#include "common/clock.h"
#include "common/config/log_level.h"
#include "common/executor.h"
#include "common/link/io_threads.h"
#include "common/os/file_system.h"
#include "common/rpc_observer.h"
#include "common/security/audit.h"
#include "common/security/credentials.h"
#include "master/auth/local_identity.h"
#include "master/base/call_observer.h"
#include "master/base/disk_space_monitor.h"
#include "master/base/known_masters.h"
#include "master/base/revocable.h"
#include "master/monitoring/event_log.h"
#include "master/server/identity_updater.h"
#include "master/server/leader_state.h"
#include "master/server/leader_tracker.h"
#include "master/server/master_link_table.h"
#include "master/server/master_options.h"
#include "master/server/master_port.h"
#include "master/server/waiting_servers.h"

namespace appendfs {

class ReplicatedMaster;

// The objects that live as long as the master process, whether it is standalone or replicated.
struct ProcessContext {
  const MasterOptions& options;
  int log_level = kInfoLevel;  // the log level at startup
  FileSystem& files;
  const Clock& clock;
  Executor& timers;  // only for short, non-blocking tasks
  IoThreads& links;
  EventLog& events;
  DiskSpaceMonitor& disk_space;
  CallObserver& calls;
  RpcObserver& rpcs;
  std::shared_ptr<Credentials> credentials;
  Audit* audit = nullptr;   // the audit log; null if there is none
  LocalIdentity& identity;  // may be used directly only until IdentityUpdater::Begin()
  IdentityUpdater& identity_updater;
  // The gRPC services of the leader that outlive its term.
  std::vector<grpc::Service*> services;
  const KnownMasters& masters;
  LeaderTracker& tracker;
  WaitingServers& waiting;
  MasterLinkTable& link_table;
  Revocable<LeaderState>& leading;
  Revocable<ReplicatedMaster>& member;
  MasterPort& port;

  // Returns the dependencies of a LeaderState, with the fields that are the same for every term
  // filled in. The caller sets the others.
  LeaderDependencies ForLeader(const LeaderLease& lease) const {
    return {.tables = nullptr,
            .clock = clock,
            .events = events,
            .disk_space = disk_space,
            .calls = calls,
            .rpcs = rpcs,
            .log_level = log_level,
            .lease = lease,
            .masters = masters,
            .services = services,
            .credentials = credentials,
            .audit = audit,
            .on_security_change = [&updater = identity_updater] { updater.CheckNow(); },
            .on_failure = options.on_failure};
  }
};

}  // namespace appendfs
