#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/master_rpcs.h"
#include "common/status.h"
#include "common/util/lru_map.h"
#include "master/base/session_table.h"
#include "master/calls/call_authorizer.h"
#include "master/calls/leader_context.h"
#include "master/calls/lease_check.h"
#include "master/calls/master_reads.h"
#include "master/calls/peer_registry.h"
#include "proto/master.pb.h"
#include "proto/meta_log.pb.h"
#include "proto/types.pb.h"

namespace appendfs {

// Maps recent OpenSession requests to their sessions, so that the leader can deduplicate retries.
// The map is not replicated: the next leader treats a retry as a new request. Owned by MasterCalls.
// Thread-safe.
class RecentSessionRequests {
 public:
  // Enough for all clients of a large cluster to start at once.
  static constexpr size_t kMaxRequests = 20'000;

  explicit RecentSessionRequests(const SessionTable& sessions) : sessions_(sessions) {}

  // Records that a request has opened the session `opened`. Returns the session of an earlier
  // attempt by the same identity if it is still live, and otherwise `opened`.
  ClientId Record(uint64_t identity, uint64_t request_id, ClientId opened);

 private:
  using Key = std::pair<uint64_t, uint64_t>;  // identity and request id

  const SessionTable& sessions_;
  absl::Mutex mutex_;
  absl::flat_hash_map<Key, ClientId> clients_ ABSL_GUARDED_BY(mutex_);
  std::deque<Key> oldest_first_ ABSL_GUARDED_BY(mutex_);
};

// Predicts the inode numbers of files that are about to be created, so that their first chunks can
// be prepared. Assumes that they get the next numbers, regardless of which client creates them.
// Thread-safe.
class InodePredictor {
 public:
  // Returns the predicted inode of one more file. `next` is the next unallocated inode number.
  InodeId Add(InodeId next, Duration now) {
    absl::MutexLock lock(&mutex_);
    const bool fresh = now - since_ < kPredictionLifetime;
    last_ = fresh ? std::max(next, last_.Next()) : next;
    since_ = now;
    return last_;
  }
  // Records a new file. Returns true if it continues a series, so that another is likely to follow.
  bool OnCreated(InodeId inode, Duration now) {
    absl::MutexLock lock(&mutex_);
    const auto [previous, previous_at] = std::exchange(created_, {inode, now});
    return previous.Next() == inode && now - previous_at < kPredictionLifetime;
  }

 private:
  // After this time, the last predicted file has either been created or will not be.
  static constexpr Duration kPredictionLifetime = std::chrono::seconds(1);

  absl::Mutex mutex_;
  InodeId last_ ABSL_GUARDED_BY(mutex_);
  Duration since_ ABSL_GUARDED_BY(mutex_) = -kPredictionLifetime;
  std::pair<InodeId, Duration> created_ ABSL_GUARDED_BY(mutex_);
};

// The set of open tail chunks for which all cached file sizes have been invalidated. A client that
// gets such a chunk may append to it immediately. The set is in memory only; a missing entry only
// causes another invalidation. Thread-safe.
class AnnouncedTails {
 public:
  void Add(ChunkHandle handle, Epoch epoch) {
    absl::MutexLock lock(&mutex_);
    announced_[handle] = epoch;
  }
  bool Has(const v1::Chunk& tail) const {
    absl::MutexLock lock(&mutex_);
    const Epoch* const announced = announced_.Find(ChunkHandle(tail.handle()));
    return announced != nullptr && *announced == Epoch(tail.epoch());
  }

 private:
  mutable absl::Mutex mutex_;
  LruMap<ChunkHandle, Epoch> announced_ ABSL_GUARDED_BY(mutex_){1 << 16};
};

template <class Response>
using Reply = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

// Implements the RPCs of the `Master` service, independently of the transport. Every RPC except
// OpenSession needs a live session, or fails with SESSION_EXPIRED. Methods that return their
// response write nothing to the log, and fail with NOT_LEADER unless this master still holds the
// leader lease. The others call `reply` once: on a thread of the log or the chunk manager, or
// before they return. Thread-safe.
class MasterCalls {
 public:
  explicit MasterCalls(const LeaderContext& context) : context_(context) {}
  const LeaderContext& context() const { return context_; }

  // `caller` describes the connection on which the request arrived.
  void OpenSession(const v1::OpenSessionRequest& request, Reply<v1::OpenSessionResponse> reply,
                   const Caller& caller = {});
  absl::StatusOr<v1::KeepAliveResponse> KeepAlive(const v1::KeepAliveRequest& request,
                                                  const Caller& caller = {}) {
    return CheckLeaderLease(context_, DoKeepAlive(request, caller));
  }
  void CloseSession(const v1::CloseSessionRequest& request, Reply<v1::CloseSessionResponse> reply);

  // Serves a READ row of common/master_rpcs.h.
  template <class Request>
  absl::StatusOr<ResponseOf<Request>> Read(const Request& request) {
    return CheckLeaderLease(context_, reads_.Read(request));
  }
  // Serves a MUTATION row: proposes the request to the log, unless it is a retry.
  template <class Request>
  void Mutate(const Request& request, Reply<ResponseOf<Request>> reply);

  // Prepares a first chunk, because `writer` is about to create a file and append to it.
  void ExpectFile(ClientId writer);
  absl::StatusOr<v1::FilePlan> Open(const v1::OpenRequest& request) {
    return CheckLeaderLease(context_, DoOpen(request));
  }
  // Opens the files of OpenRequest.ahead, as far as that needs no commit.
  void OpenAhead(const v1::OpenRequest& request, v1::FilePlan& response);
  // Replies with `plan`, the result of Open. If the file is sealed only by its directory's
  // auto-seal period, first logs the seal, so that the client can treat the file as final.
  void FinishOpen(v1::FilePlan plan, Reply<v1::FilePlan> reply);
  // Runs `then` when all mutations in flight are visible to readers. It is called like the callback
  // of MetaLog::Propose (master/tables/meta_log.h).
  void AwaitChanges(absl::AnyInvocable<void(absl::Status) &&> then);
  absl::StatusOr<v1::ReleaseResponse> Release(const v1::ReleaseRequest& request) {
    return CheckLeaderLease(context_, DoRelease(request));
  }
  // `timeout` is how long the caller will wait for the response.
  void OpenTail(const v1::OpenTailRequest& request, Duration timeout,
                Reply<v1::OpenTailResponse> reply);
  // Adds a plan to the entry of a file that was just created and opened, if its first append may be
  // refused.
  void WarnOfLimits(v1::Entry& created) const;
  // Starts to allocate or reopen the chunk that the client will append to, while the response about
  // the file is still in flight.
  void BeginTail(ClientId client, InodeId inode) const;
  // Returns true if the tail may be opened before the client has anything to append. That is not so
  // for an empty file under retention: an open tail would make it retained, so it could not be
  // removed.
  bool MayOpenTailEarly(InodeId inode) const;
  // Returns true if the file's tail may lack the dedup entry of `sender`, which is invalid if the
  // client has not named it.
  bool MayBeDormant(const v1::Attributes& file, ClientId sender) const;
  absl::StatusOr<v1::ReportReplicaResponse> ReportReplica(const v1::ReportReplicaRequest& request) {
    return CheckLeaderLease(context_, DoReportReplica(request));
  }
  // `peer` is the address that the client has connected from.
  absl::StatusOr<v1::ReportLinkResponse> ReportLink(const v1::ReportLinkRequest& request,
                                                    const std::string& peer);

  const CallAuthorizer& authorizer() const { return authorizer_; }
  AnnouncedTails& announced_tails() { return announced_tails_; }
  const LeaderLease& lease() const { return context_.lease; }
  uint64_t incarnation() const { return context_.incarnation; }
  const std::string& cluster_uuid() const { return context_.cluster_uuid; }
  // Returns NOT_LEADER if a request (MasterCall) is addressed to another incarnation of the leader.
  absl::Status CheckIncarnation(uint64_t incarnation) const;
  // Returns NOT_READY if no request may be served, because the metadata may be an old copy.
  absl::Status CheckMetadataIsCurrent() const { return context_.chunks.CheckMetadataIsCurrent(); }

 private:
  // Returns the session to respond with. If `request` is a retry, that is the session of its first
  // attempt, and `opened` is ended.
  ClientId DeduplicateSession(const v1::OpenSessionRequest& request, const Caller& caller,
                              ClientId opened);
  absl::StatusOr<v1::KeepAliveResponse> DoKeepAlive(const v1::KeepAliveRequest& request,
                                                    const Caller& caller);
  // Records the client's identity and security state version, and adds any security update to
  // `response`.
  template <class Response>
  void ExchangeSecurityState(ClientId client, const Caller& caller, uint64_t known_state,
                             const std::string& next_key, Response& response) const;
  absl::StatusOr<v1::FilePlan> DoOpen(const v1::OpenRequest& request);
  absl::StatusOr<v1::ReleaseResponse> DoRelease(const v1::ReleaseRequest& request);
  // Returns the attributes of the file that takes the request's appends.
  absl::StatusOr<v1::Attributes> FindFileToAppend(const KeyValueReader& tables,
                                                  const v1::OpenTailRequest& request) const;
  void OpenCurrentTail(const v1::OpenTailRequest& request, Duration deadline,
                       Reply<v1::OpenTailResponse> reply);
  void FillLimits(v1::FilePlan& plan) const;
  absl::StatusOr<v1::OpenTailResponse> MakeTailResponse(const KeyValueReader& tables,
                                                        const v1::OpenTailRequest& request,
                                                        const v1::Attributes& file,
                                                        absl::StatusOr<v1::Chunk> chunk) const;
  // Returns the logs that `client` appends to although they have been removed.
  std::vector<v1::RemovedLog> FindRemovedLogs(ClientId client) const;
  void AddRemovedRotated(ClientId client, v1::KeepAliveResponse& response) const;
  absl::StatusOr<v1::ReportReplicaResponse> DoReportReplica(
      const v1::ReportReplicaRequest& request);
  absl::Status CheckSession(uint64_t client) const;
  // Gives the create of a file that will be appended to its first chunk, if that is ready.
  void AddFirstChunk(ClientId appender, v1::MetaOp& op);
  // Proposes a mutation to the log. `take` converts its result into the response.
  template <class Response, class Take>
  void Propose(v1::MetaOp op, const v1::MutationId& mutation, Take take, Reply<Response> reply);

  const LeaderContext context_;
  const MasterReads reads_{context_};
  const CallAuthorizer authorizer_{context_};
  RecentSessionRequests session_requests_{context_.sessions};
  InodePredictor inode_predictor_;
  AnnouncedTails announced_tails_;
};

}  // namespace appendfs
