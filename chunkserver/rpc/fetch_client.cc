#include "chunkserver/rpc/fetch_client.h"

#include <memory>
#include <utility>

#include "absl/synchronization/notification.h"

namespace appendfs {
namespace {

constexpr Duration kFetchDeadline = std::chrono::seconds(5);

v1::FetchRequest RequestFor(ChunkHandle handle, uint64_t offset, uint32_t length) {
  v1::FetchRequest request;
  request.set_handle(handle.value());
  request.set_offset(offset);
  request.set_length(length);
  return request;
}

}  // namespace

absl::StatusOr<FetchedBytes> FetchClient::Fetch(const std::string& address, ChunkHandle handle,
                                                Epoch epoch, uint64_t offset, uint32_t length) {
  v1::FetchRequest request = RequestFor(handle, offset, length);
  request.set_epoch(epoch.value());
  return Send(address, request);
}

absl::StatusOr<FetchedBytes> FetchClient::Salvage(const std::string& address, ChunkHandle handle,
                                                  uint64_t offset, uint32_t length) {
  v1::FetchRequest request = RequestFor(handle, offset, length);
  request.set_salvage(true);
  return Send(address, request);
}

absl::StatusOr<FetchedBytes> FetchClient::Send(const std::string& address,
                                               const v1::FetchRequest& request) {
  v1::DataCall call;
  *call.mutable_fetch() = request;
  APPENDFS_ASSIGN_OR_RETURN(CallLink::Answer answer, Call(address, std::move(call)));
  const v1::FetchResponse& response = answer.header.fetch();
  return FetchedBytes{std::move(answer.payload), response.crc32c(), response.durable_length()};
}

absl::StatusOr<v1::TimeIndexResponse> FetchClient::FetchTimes(const std::string& address,
                                                              const v1::TimeIndexRequest& request) {
  v1::DataCall call;
  *call.mutable_time_index() = request;
  APPENDFS_ASSIGN_OR_RETURN(CallLink::Answer answer, Call(address, std::move(call)));
  return std::move(*answer.header.mutable_time_index());
}

absl::StatusOr<CallLink::Answer> FetchClient::Call(const std::string& address, v1::DataCall call) {
  struct Waiting {
    absl::Notification answered;
    absl::StatusOr<CallLink::Answer> answer;
  };
  auto waiting = std::make_shared<Waiting>();
  links_.To(address, membership_.self().cluster_uuid)
      ->Call(std::move(call), clock_.Monotonic() + kFetchDeadline,
             [waiting](absl::StatusOr<CallLink::Answer> answer) {
               waiting->answer = std::move(answer);
               waiting->answered.Notify();
             });
  waiting->answered.WaitForNotification();
  return std::move(waiting->answer);
}

}  // namespace appendfs
