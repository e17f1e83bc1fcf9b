#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "common/lease/leases.h"
#include "common/link/server_stream.h"
#include "common/util/lru_map.h"
#include "master/base/call_observer.h"
#include "master/calls/master_calls.h"
#include "proto/master_calls.pb.h"

namespace appendfs {

// The master's end of one client connection. Sends exactly one response to each request. Reads are
// served from a snapshot on the connection's thread. A mutation is answered once it is durable and
// all clients that cache the changed inodes have acknowledged the invalidation. `calls`, `leases`
// and `observer` must outlive its requests; `on_ended` runs after the last one.
class ClientStream final : public ServerStream<v1::MasterAnswer>, public InodeLeases::Link {
 public:
  // The limit on requests in flight. It is far more than a client has threads; most such requests
  // are appends that wait for a chunk.
  static constexpr int64_t kMaxInFlight = 1 << 16;

  // The duration of a client's cache lease, and so the longest time that a mutation waits for a
  // client that does not acknowledge an invalidation. With replicated masters, a lease also never
  // outlasts the leader's own lease.
  static constexpr Duration kCacheLease = std::chrono::seconds(1);
  static constexpr Duration kReplicatedCacheLease = std::chrono::milliseconds(300);

  ClientStream(
      const std::shared_ptr<FrameLink>& link, MasterCalls& calls, InodeLeases& leases,
      CallObserver& observer, std::function<void()> on_ended = [] {})
      : ServerStream(link),
        peer_(link->peer()),
        calls_(calls),
        leases_(leases),
        observer_(observer),
        on_ended_(std::move(on_ended)) {}

  void Enqueue(const InodeLeaseTable::Invalidation& invalidation) override;
  void Send() override { Pump(); }

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override;
  absl::Status OnMessage(const FrameParser::Frame& frame) override;
  void FillHelloResponse(v1::MasterAnswer& answer) override;
  bool Admitted() override { return in_flight_.load() < kMaxInFlight; }
  void OnEnded() override;

  static constexpr size_t kMaxExpected = 1000;

  // The state of one request in flight.
  struct CallContext {
    uint64_t id = 0;
    bool watched = false;  // the response grants a cache lease
    v1::MasterCall::CallCase call = v1::MasterCall::CALL_NOT_SET;
    uint32_t timeout_ms = 0;  // how long the client waits for the response
    Duration began{};
    CallAuthorizer::Authorization authorization;
  };
  std::shared_ptr<ClientStream> Self() {
    return std::static_pointer_cast<ClientStream>(this->shared_from_this());
  }
  Caller caller() const {
    if (!peer_) return {};
    return {peer_->number, peer_->role == v1::ROLE_GUEST, peer_->key, peer_->key_fingerprint};
  }
  // Authorizes the request, and restricts it to what the caller may do.
  absl::Status Admit(CallContext& call_context, v1::MasterCall& call);
  void Run(CallContext call_context, v1::MasterCall& call);
  // Returns the duration of the cache lease to grant, in milliseconds.
  uint32_t GrantedMs() const;
  // Returns a callback that sends the response. `slot` selects its field in MasterAnswer.
  template <class Response>
  Reply<Response> Answer(CallContext call_context, Response* (v1::MasterAnswer::*slot)());
  // Like `Answer`, with the field that common/master_rpcs.h lists for the request.
  template <class Request>
  Reply<ResponseOf<Request>> AnswerTo(CallContext call_context, const Request&) {
    return Answer(call_context, MasterRpc<Request>::kAnswerField);
  }
  // Like `AnswerTo`, but the callback first invalidates `inodes(response)` in the caches of other
  // clients and waits for their acknowledgements.
  template <class Request, class Inodes>
  Reply<ResponseOf<Request>> AnswerChange(CallContext call_context, const Request& request,
                                          Inodes inodes);
  void Answer(v1::MasterAnswer answer);

  // Serves a plain read or mutation. The overloads are for the requests that need more than that.
  template <class Request>
  void Serve(CallContext call_context, const Request& request);
  void Serve(CallContext call_context, const v1::OpenSessionRequest& request);
  void Serve(CallContext call_context, const v1::KeepAliveRequest& request);
  void Serve(CallContext call_context, const v1::CloseSessionRequest& request);
  void Serve(CallContext call_context, const v1::LookupRequest& request);
  void Serve(CallContext call_context, const v1::GetAttributesRequest& request);
  void Serve(CallContext call_context, const v1::ReadDirectoryRequest& request);
  void Serve(CallContext call_context, const v1::PlanSearchRequest& request);
  void Serve(CallContext call_context, const v1::MakeNodeRequest& request);
  void Serve(CallContext call_context, const v1::OpenRequest& request);
  void Serve(CallContext call_context, const v1::ReleaseRequest& request);
  void Serve(CallContext call_context, const v1::OpenTailRequest& request);
  void Serve(CallContext call_context, const v1::ReportReplicaRequest& request);
  void Serve(CallContext call_context, const v1::ReportLinkRequest& request);

  absl::StatusOr<v1::Entry> Lookup(CallContext& call_context, const v1::LookupRequest& request);
  absl::StatusOr<v1::Entry> LookupWatched(CallContext& call_context,
                                          const v1::LookupRequest& request);
  void Expect(const v1::LookupRequest& request);
  absl::StatusOr<v1::ReadDirectoryResponse> ReadDirectory(CallContext& call_context,
                                                          const v1::ReadDirectoryRequest& request);
  // Wraps `answer` so that the response includes the new file's first chunk, if that can be
  // allocated quickly.
  Reply<v1::MakeNodeResponse> WithFirstChunk(CallContext call_context, uint64_t client,
                                             bool is_expected, Reply<v1::MakeNodeResponse> answer);
  absl::StatusOr<v1::FilePlan> Open(const v1::OpenRequest& request);

  // A client keeps its lease on an inode that it changes itself, and no later change would end the
  // lease on a removed one. Invalidates those in batches, for which no request waits.
  void EndLeaseLater(InodeId removed);

  // The client's authenticated identity; null on a plaintext connection.
  const std::shared_ptr<const Subject> peer_;
  MasterCalls& calls_;
  InodeLeases& leases_;
  CallObserver& observer_;
  const std::function<void()> on_ended_;
  // This connection's ID in `leases_`; 0 until the client's hello has arrived.
  InodeLeaseTable::Watcher watcher_ = 0;
  std::optional<int64_t> guest_owner_;  // as of the connection's first request
  // Names that the client looked up for appending and did not find, so it will probably create them
  // soon. Only used on the connection's thread.
  LruMap<std::pair<uint64_t, std::string>, std::monostate> expected_{kMaxExpected};
  std::atomic<int64_t> in_flight_{0};
  absl::Mutex removed_mutex_;
  std::vector<InodeId> removed_ ABSL_GUARDED_BY(removed_mutex_);
};

}  // namespace appendfs
