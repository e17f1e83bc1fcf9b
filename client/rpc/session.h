#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "client/cluster_facts.h"
#include "client/rpc/master_client.h"
#include "client/rpc/mutation_ids.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// This client's session at the master. A dedicated thread keeps it alive, and replaces it if it
// expires. Thread-safe.
class Session {
 public:
  struct Options {
    std::string cluster_uuid;  // UUID of the expected cluster; empty accepts any cluster
    std::string description;
    // If set, the session is saved here, and Open adopts a session that is already there.
    RestartJournal* journal = nullptr;
    bool keep_removed = false;  // as in ClientOptions
  };
  using RemovedLogs = google::protobuf::RepeatedPtrField<v1::RemovedLog>;
  // Callbacks to the session's owner. Called on the session's thread, with no lock held.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual std::vector<InodeId> OpenInodes() = 0;
    virtual InodeId LogOf(InodeId open) { return open; }
    // Takes a response of the master to a request that was sent at `requested_at`.
    virtual void OnRemovedLogs(const RemovedLogs&, Duration /*requested_at*/) {}
    // Takes KeepAliveResponse.removed_rotated, unless it is empty.
    virtual void OnRemovedRotated(const std::vector<InodeId>&) {}
    // Called after a master restart or failover, once the open files are registered again. An error
    // causes a retry.
    virtual absl::Status OnMasterRestarted(ClientId) { return absl::OkStatus(); }
    // A new session has replaced the old one.
    virtual void OnNewSession(ClientId client) = 0;
  };

  static absl::StatusOr<std::unique_ptr<Session>> Open(MasterClient& master, const Clock& clock,
                                                       Options options, Duration deadline);
  // Returns a session that is not open yet, without sending a request. The keepalive thread opens
  // it and then calls Listener::OnNewSession. Until then id() is zero, and Call and Mutate wait.
  static std::unique_ptr<Session> Defer(MasterClient& master, const Clock& clock, Options options,
                                        const ClusterFacts& known);
  ~Session() { Stop(); }

  // Starts the keepalive thread, which runs until Close. `listener` must live that long.
  void Start(Listener& listener);
  // Runs the keepalive loop until Close, for callers that supply their own thread.
  void Run(Listener& listener);
  // Closes the session at the master. Afterwards only id() may be used.
  void Close();

  ClientId id() const {
    absl::MutexLock lock(&mutex_);
    return id_;
  }
  std::string cluster_uuid() const { return cluster_uuid_; }
  uint64_t chunk_bytes() const { return chunk_bytes_; }
  // Returns the inode that the client sees as "/". For a guest, this is its root directory.
  InodeId root() const { return root_; }
  // If a new identity has another root, the session is refused unless `may_follow` returns true for
  // that root's path. It runs on the session's thread, before root() changes. It may be null.
  void SetRootFollower(std::function<bool(const std::string& root_path)> may_follow) {
    absl::MutexLock lock(&follower_mutex_);
    may_follow_ = std::move(may_follow);
  }
  // Returns true for a guest with read-only rights.
  bool is_read_only() const {
    absl::MutexLock lock(&mutex_);
    return rights_ == v1::RIGHTS_READ;
  }
  bool is_append_only() const {
    absl::MutexLock lock(&mutex_);
    return rights_ == v1::RIGHTS_APPEND;
  }
  bool is_guest() const {
    absl::MutexLock lock(&mutex_);
    return rights_ != v1::RIGHTS_UNSPECIFIED;
  }
  // An operator's change of a guest's owner or path arrives with the next KeepAlive.
  std::optional<GuestOwner> guest_owner() const {
    absl::MutexLock lock(&mutex_);
    if (!saved_.has_owner_uid()) return std::nullopt;
    return GuestOwner{saved_.owner_uid(), saved_.owner_gid()};
  }
  std::string root_path() const {
    absl::MutexLock lock(&mutex_);
    return saved_.root_path();
  }
  std::string reader_root_path() const {
    absl::MutexLock lock(&mutex_);
    return saved_.reader_root_path();
  }

  // Returns the last incarnation of the master that has known this client's locks, or 0.
  uint64_t lock_incarnation() const { return lock_incarnation_; }

  // Returns the master's response to the opening of the current session.
  v1::OpenSessionResponse opening_response() const {
    absl::MutexLock lock(&mutex_);
    return saved_;
  }
  ClusterFacts facts() const {
    return {cluster_uuid_, chunk_bytes_, root(), is_read_only(), guest_owner(), root_path()};
  }
  // Returns when the first of the keep-alives was sent that no master has answered since, or
  // Duration::max() if the last one has been answered.
  Duration unanswered_since() const { return unanswered_since_; }
  // Returns true if the session came from Defer and has not been opened yet.
  bool is_deferred() const { return deferred_.load(); }

  // Called when the master reports that `id` has expired. A new session is opened in the
  // background.
  void OnExpired(ClientId id);
  // Called when a master leads as `incarnation`. A new leader does not know this client's open
  // files and locks, so they are reclaimed soon, without waiting for the next KeepAlive.
  void OnLeader(uint64_t incarnation);
  // Sends the next KeepAlive now, because there is an update for the master.
  void KeepAliveSoon();
  // Waits for a session that replaces `id`. Returns false if there is none by `deadline`.
  bool AwaitAfter(ClientId id, Duration deadline);

  // Call and Mutate send a request under the current session, and retry it under the next session
  // if the current one has expired.
  template <class Request>
  auto Call(Request request, Duration deadline);
  template <class Request>
  auto Mutate(Request request, Duration deadline);
  // Returns the source of mutation ids, for callers that send mutations without using `Mutate`.
  MutationIds& mutations() { return mutations_; }

 private:
  Session(MasterClient& master, const Clock& clock, Options options)
      : master_(master),
        clock_(clock),
        options_(std::move(options)),
        mutations_(options_.journal) {}
  void Stop();
  absl::Status OpenNew(Duration deadline);
  void OnOpenFailed(const absl::Status& why);
  // Waits until a deferred session is open. Otherwise returns why it is not.
  absl::Status AwaitOpen(Duration deadline);
  // Continues the session in the journal without a request. Returns false if there is none.
  bool Adopt();
  void Use(const v1::OpenSessionResponse& response);
  void Save() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if the latest known leader has this client's open files and locks.
  bool IsReclaimed() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return incarnation_ == leader_; }
  void KeepAlive();
  // Registers the open files and locks with a new or restarted master.
  absl::StatusOr<v1::KeepAliveResponse> Reclaim(v1::KeepAliveRequest request);
  void AddOpenFiles(v1::KeepAliveRequest& request);
  void Renew();
  // Returns true if a call failed because its session expired, and a new session is ready for a
  // retry. Waits for that until `deadline`.
  bool MayRepeat(const absl::Status& status, ClientId client, Duration deadline);

  MasterClient& master_;
  const Clock& clock_;
  const Options options_;
  std::string cluster_uuid_;   // constant once the first session is open
  uint64_t chunk_bytes_ = 0;   // the cluster's chunk size; constant once the first session is open
  std::atomic<InodeId> root_;  // the inode seen as "/"
  MutationIds mutations_;
  Listener* listener_ = nullptr;
  std::thread thread_;
  std::atomic<bool> deferred_ = false;
  std::atomic<Duration> unanswered_since_ = Duration::max();

  absl::Mutex follower_mutex_ ABSL_ACQUIRED_BEFORE(mutex_);
  std::function<bool(const std::string&)> may_follow_ ABSL_GUARDED_BY(follower_mutex_);

  mutable absl::Mutex mutex_;
  ClientId id_ ABSL_GUARDED_BY(mutex_);
  v1::OpenSessionResponse saved_ ABSL_GUARDED_BY(mutex_);  // the session as the journal has it
  // During Listener::OnNewSession, this still describes the ended session.
  std::atomic<uint64_t> lock_incarnation_ = 0;
  // The incarnation of the master that knows this client's open files and locks.
  uint64_t incarnation_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t leader_ ABSL_GUARDED_BY(mutex_) = 0;  // incarnation of the latest known leader
  // A guest's access rights; unspecified for other clients.
  v1::Rights rights_ ABSL_GUARDED_BY(mutex_) = v1::RIGHTS_UNSPECIFIED;
  Duration interval_ ABSL_GUARDED_BY(mutex_){};
  absl::Status open_error_ ABSL_GUARDED_BY(mutex_);  // why a deferred session is not open yet
  bool expired_ ABSL_GUARDED_BY(mutex_) = false;
  bool due_ ABSL_GUARDED_BY(mutex_) = false;  // KeepAliveSoon has requested a KeepAlive now
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
};

template <class Request>
auto Session::Call(Request request, Duration deadline) {
  if (absl::Status open = AwaitOpen(deadline); !open.ok())
    return decltype(master_.Call(request, deadline))(std::move(open));
  while (true) {
    const ClientId client = id();
    request.set_client_id(client.value());
    auto response = master_.Call(request, deadline);
    if (!MayRepeat(response.status(), client, deadline)) return response;
  }
}

template <class Request>
auto Session::Mutate(Request request, Duration deadline) {
  if (absl::Status open = AwaitOpen(deadline); !open.ok())
    return decltype(master_.Call(request, deadline))(std::move(open));
  while (true) {
    *request.mutable_mutation() = mutations_.Begin();
    const ClientId client(request.mutation().client_id());
    auto response = master_.Call(request, deadline);
    mutations_.End(request.mutation());
    if (!MayRepeat(response.status(), client, deadline)) return response;
  }
}

}  // namespace appendfs
