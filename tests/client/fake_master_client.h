#pragma once

#include <cstdint>

#include "client/rpc/master_client.h"
#include "common/protocol.h"

namespace appendfs {

// A fake master that opens sessions, with ids from 7 up, and returns empty responses to all other
// requests.
class FakeMasterClient : public MasterClient {
 public:
#define APPENDFS_DEFINE_CALL(Name, Request, Response, ...)                   \
  Result<v1::Response> Call(const v1::Request& request, Duration) override { \
    return Respond(request);                                                 \
  }
  APPENDFS_FOR_EACH_BLOCKING_RPC(APPENDFS_DEFINE_CALL)
#undef APPENDFS_DEFINE_CALL

  void OpenTail(const v1::OpenTailRequest&, Duration,
                absl::AnyInvocable<void(Result<v1::Chunk>) &&> done) override {
    std::move(done)(v1::Chunk());
  }
  void ReportReplica(const v1::ReportReplicaRequest&) override {}

  // Set these to make the client a guest.
  uint64_t root = 0;
  v1::Rights rights = v1::RIGHTS_UNSPECIFIED;

 private:
  v1::OpenSessionResponse Respond(const v1::OpenSessionRequest&) {
    v1::OpenSessionResponse response;
    *response.mutable_version() = OurProtocol();
    response.set_client_id(next_session_++);
    response.set_session_timeout_ms(600000);
    response.set_root(root);
    response.set_rights(rights);
    return response;
  }
  v1::KeepAliveResponse Respond(const v1::KeepAliveRequest& request) {
    v1::KeepAliveResponse response;
    if (request.has_spool()) response.set_session_timeout_ms(600000);
    return response;
  }
  template <class Request>
  ResponseOf<Request> Respond(const Request&) {
    return {};
  }

  uint64_t next_session_ = 7;
};

}  // namespace appendfs
