#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/link/shared_port.h"
#include "common/rpc_observer.h"
#include "common/security/transport_kind.h"
#include "master/base/known_masters.h"
#include "master/base/revocable.h"
#include "master/server/leader_state.h"
#include "master/server/leader_tracker.h"
#include "master/server/master_link_table.h"

namespace appendfs {

class Acceptor;
class ReplicatedMaster;

// The master's listening port, which stays open across leader changes. It dispatches each
// connection according to this master's current role, and refers peers to the leader. Thread-safe.
class MasterPort {
 public:
  // The port's dependencies, all of which must outlive the connections' threads.
  struct Context {
    IoThreads& links;
    LeaderTracker& tracker;
    Revocable<LeaderState>& leading;
    Revocable<ReplicatedMaster>& member;  // published only on a replicated master
    const KnownMasters& masters;
    std::vector<grpc::Service*> services;  // the gRPC services of a follower
    RpcObserver& rpcs;
    std::shared_ptr<Credentials> credentials;  // TLS credentials; may be null
    Audit* audit = nullptr;
    SharedPort::TlsProvider enrollment_tls;
    MasterLinkTable& link_table;
    // Called when a standalone master hears from newer masters of its cluster, and must stop.
    std::function<void(const absl::Status&)> on_superseded;
  };
  explicit MasterPort(Context context);
  ~MasterPort();

  // Starts listening; see SharedPort for the format of `listen` and the errors. Clients are queued
  // until Lead() or Follow() is called.
  absl::Status Listen(const std::string& listen);
  int port() const { return port_->port(); }
  // Also listens on a Unix socket, through which the local root user is an operator without needing
  // an identity. A failure to create the socket is only logged.
  void ListenLocally(const std::string& path);

  // Role changes. Wait() queues new clients while this master takes over. Lead() passes them to the
  // published LeaderState. Follow() refers them to the leader.
  void Wait();
  void Lead();
  void Follow();
  // Stops accepting connections, and closes all that a LeaderState does not own.
  void Close();

  // Runs connections from other masters on `threads`, or on the port's own threads if it is null.
  void RunMembersOn(IoThreads* threads) { port_->RunOn(LinkKind::kConsensus, threads); }

  // Sets the cluster's UUID. Leader queries are refused until it is set.
  void SetCluster(const std::string& cluster_uuid);
  std::string cluster_uuid() const;

 private:
  struct Standby;
  enum class State { kWaits, kLeads, kFollows, kClosed };

  std::shared_ptr<FrameLink::Owner> Dispatch(LinkKind kind, const std::shared_ptr<FrameLink>& link);
  std::shared_ptr<FrameLink::Owner> RefuseMaster(const std::shared_ptr<FrameLink>& link);
  std::shared_ptr<FrameLink::Owner> Serve(const std::shared_ptr<FrameLink>& link);
  void Adopt(int descriptor, TransportKind transport);
  void SetState(State state);

  const Context context_;
  std::shared_ptr<SharedPort> port_;

  mutable absl::Mutex mutex_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kWaits;
  std::string cluster_uuid_ ABSL_GUARDED_BY(mutex_);  // empty until SetCluster() is called
  std::vector<std::shared_ptr<FrameLink>> waiting_links_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::pair<int, TransportKind>> waiting_others_ ABSL_GUARDED_BY(mutex_);
  // The follower's gRPC server, created for the first gRPC connection.
  std::unique_ptr<Standby> standby_ ABSL_GUARDED_BY(mutex_);
  std::string local_path_;
  std::unique_ptr<Acceptor> local_;  // declared last because it uses the other members
};

}  // namespace appendfs
