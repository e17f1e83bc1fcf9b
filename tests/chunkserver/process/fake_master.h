#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "chunkserver/store/chunk_store.h"
#include "common/executor.h"
#include "common/link/io_threads.h"
#include "common/link/shared_port.h"
#include "common/rpc/server.h"
#include "proto/chunkserver.grpc.pb.h"
#include "proto/registry.grpc.pb.h"
#include "tests/client/fake_master_client.h"
#include "tests/common/security/test_cluster.h"

namespace appendfs {

// A fake master for real chunkservers. It has one file with one chunk, which it recovers when a
// writer requests that. It can close its cluster while the servers are running.
class FakeMaster final : public v1::ServerRegistry::CallbackService {
 public:
  static constexpr char kCluster[] = "cluster-1";
  static constexpr uint64_t kHandle = 100, kInode = 5;
  static constexpr absl::Duration kTimeout = absl::Seconds(20);

  explicit FakeMaster(size_t servers);
  ~FakeMaster() override;

  std::string address() const { return address_; }
  std::shared_ptr<Credentials> credentials() const { return credentials_; }
  // Waits until all servers have registered and sent a heartbeat. Returns false after 20 seconds.
  bool AwaitServers();
  // MakeFile creates the file's chunk on all servers; tail() returns its current state.
  absl::Status MakeFile();
  v1::Chunk tail();

  // Becomes the cluster's CA, and sends the servers an invitation in heartbeat responses.
  void Invite();
  bool AwaitJoined();
  // Join issues an identity for a client that runs in the test; state() returns the security state
  // that such a client needs.
  std::shared_ptr<const Identity> Join(v1::Role role, const std::string& name);
  v1::SecurityState state();
  void RefuseOpen();
  // Waits until all servers report that they have persisted the newest security state.
  bool AwaitStatePersisted();

  // Adds a key for signing the grants of guests. If `revoke_older` is set, all earlier keys become
  // invalid.
  void AddGrantKey(bool revoke_older);
  // Waits until all servers report that they have persisted the newest grant key.
  bool AwaitGrantKey();
  // Adds a grant to `chunk` that lets `guest` append to it as `client`.
  void Grant(uint64_t guest, ClientId client, v1::Chunk& chunk);

  // Returns the tail in a later epoch than `failed`, as OpenTail does. Recovers the chunk if
  // necessary.
  absl::StatusOr<v1::Chunk> Recover(uint64_t failed);
  // Returns the number of recoveries so far.
  int recoveries();

 private:
  class JoinStream;
  struct Server {
    std::string address;
    uint64_t registration = 0;
    uint64_t persisted_state_number = 0;  // of the persisted security state
    uint64_t grant_key = 0;
    bool is_authenticated = false;  // it registered with an identity
    bool has_sent_heartbeat = false;
  };

  grpc::ServerUnaryReactor* Register(grpc::CallbackServerContext* context,
                                     const v1::RegisterRequest* request,
                                     v1::RegisterResponse* response) override;
  grpc::ServerUnaryReactor* ReportChunks(grpc::CallbackServerContext* context,
                                         const v1::ReportChunksRequest* request,
                                         v1::ReportChunksResponse* response) override;
  grpc::ServerUnaryReactor* Heartbeat(grpc::CallbackServerContext* context,
                                      const v1::HeartbeatRequest* request,
                                      v1::HeartbeatResponse* response) override;
  v1::JoinAnswer Answer(const v1::JoinCall& call);
  bool Await(const std::function<bool()>& condition);
  void Change(const std::function<void(v1::SecurityState&)>& change);

  std::map<uint64_t, Server> servers();
  v1::Chunk Tail(uint64_t epoch);
  absl::Status TryToRecover(uint64_t epoch);
  // Sends one command with the single item `item` to one server.
  template <class Request, class Response, class Item>
  absl::StatusOr<typename Response::Item> Command(
      uint64_t server,
      grpc::Status (v1::ChunkControl::Stub::*method)(grpc::ClientContext*, const Request&,
                                                     Response*),
      const Item& item);

  const size_t expected_;
  const std::shared_ptr<Credentials> credentials_ = std::make_shared<Credentials>();
  TestCluster authority_{kCluster};
  IoThreads threads_{"master", 1, credentials_};
  std::unique_ptr<RpcServer> rpc_;
  std::shared_ptr<SharedPort> port_;
  std::string address_;

  absl::Mutex recovering_;  // serializes recoveries
  absl::Mutex mutex_;
  std::map<uint64_t, Server> servers_ ABSL_GUARDED_BY(mutex_);
  v1::SecurityState state_ ABSL_GUARDED_BY(mutex_);
  v1::GrantKeys grant_keys_ ABSL_GUARDED_BY(mutex_);
  std::string invitation_ ABSL_GUARDED_BY(mutex_);  // empty until Invite()
  uint64_t epoch_ ABSL_GUARDED_BY(mutex_) = 1;
  int recoveries_ ABSL_GUARDED_BY(mutex_) = 0;
};

// The clients' interface to a FakeMaster.
class FakeMasterOfClients final : public FakeMasterClient {
 public:
  // `guest` is the number of the clients' identity if they are guests, otherwise 0.
  explicit FakeMasterOfClients(FakeMaster& master, uint64_t guest = 0)
      : master_(master), guest_(guest) {}
  void OpenTail(const v1::OpenTailRequest& request, Duration,
                absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) override {
    // As in the real master, neither an old grant nor a slow primary causes a recovery.
    const bool keeps_tail =
        request.failed_reason() == v1::GRANT_OUTDATED || request.failed_reason() == v1::TIMED_OUT;
    executor_->Post([this, client = ClientId(request.client_id()),
                     failed = keeps_tail ? 0 : request.failed_epoch(),
                     done = std::move(done)]() mutable {
      Result<v1::Chunk> tail = failed == 0 ? master_.tail() : master_.Recover(failed);
      if (tail.ok() && guest_ != 0) master_.Grant(guest_, client, *tail);
      std::move(done)(std::move(tail));
    });
  }

 private:
  FakeMaster& master_;
  const uint64_t guest_;
  const std::unique_ptr<Executor> executor_ = MakeThreadExecutor("tails");
};

}  // namespace appendfs
