#include "chunkserver/rpc/grpc_access_client.h"

#include <utility>

#include "absl/synchronization/mutex.h"
#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/archive_data.grpc.pb.h"

namespace appendfs {
namespace {

constexpr Duration kAccessTimeout = std::chrono::seconds(3);

class GrpcAccessClient final : public ArchiveAccessClient {
 public:
  GrpcAccessClient(std::function<std::string()> leader, std::shared_ptr<Credentials> credentials)
      : leader_(std::move(leader)), credentials_(std::move(credentials)) {}

  absl::StatusOr<v1::SignUploadResponse> SignUpload(const v1::SignUploadRequest& request) override {
    return Call(&Stub::SignUpload, request);
  }
  absl::StatusOr<v1::LocateChunkResponse> LocateChunk(
      const v1::LocateChunkRequest& request) override {
    return Call(&Stub::LocateChunk, request);
  }
  absl::Status ReportFailedRead(const v1::ReportFailedReadRequest& request) override {
    return Call(&Stub::ReportFailedRead, request).status();
  }

 private:
  using Stub = v1::ArchiveAccess::Stub;

  // A channel keeps the identity that it was created with.
  std::shared_ptr<Stub> StubFor(const std::string& address) {
    std::shared_ptr<const Identity> identity = credentials_->identity();
    absl::MutexLock lock(&mutex_);
    if (!stub_ || address != address_ || identity != identity_) {
      stub_ = v1::ArchiveAccess::NewStub(
          MakeChannel(address, credentials_, v1::ROLE_MASTER, kLongChannelConnectTimeout));
      address_ = address;
      identity_ = std::move(identity);
    }
    return stub_;
  }

  template <class Request, class Response>
  absl::StatusOr<Response> Call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&,
                                                             Response*),
                                const Request& request) {
    const std::string address = leader_();
    const std::shared_ptr<Stub> stub = StubFor(address);
    grpc::ClientContext context;
    SetDeadline(context, kAccessTimeout);
    Response response;
    const grpc::Status status = (*stub.*method)(&context, request, &response);
    if (status.ok()) return response;
    absl::Status error = FromGrpc(status, StrCat("master ", address));
    // A connection stays with the role that the master had when it was accepted.
    absl::MutexLock lock(&mutex_);
    if (stub_ == stub && !HasReason(error, v1::UNKNOWN_CHUNK)) stub_ = nullptr;
    return error;
  }

  const std::function<std::string()> leader_;
  const std::shared_ptr<Credentials> credentials_;
  absl::Mutex mutex_;
  std::shared_ptr<Stub> stub_ ABSL_GUARDED_BY(mutex_);
  std::string address_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const Identity> identity_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<ArchiveAccessClient> MakeGrpcAccessClient(
    std::function<std::string()> leader, std::shared_ptr<Credentials> credentials) {
  return std::make_unique<GrpcAccessClient>(std::move(leader), std::move(credentials));
}

}  // namespace appendfs
