#include "master/archive/grpc_transfers.h"

#include <grpcpp/grpcpp.h>

#include <deque>
#include <map>
#include <string>
#include <utility>

#include "common/rpc/channel.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "proto/archive_data.grpc.pb.h"

namespace appendfs {
namespace {

constexpr int kTransfersPerServer = 8;
// Enough for that many chunks of 64 MiB at the lowest archive-rate.
constexpr Duration kTransferTimeout = std::chrono::minutes(15);
constexpr int kTransferPollMs = 100;

class TransferBatch {
 public:
  TransferBatch(ArchiveCluster& cluster, const Clock& clock,
                std::span<const ArchiveTransfer> transfers)
      : cluster_(cluster), clock_(clock), transfers_(transfers) {}

  void Run(const std::shared_ptr<Credentials>& credentials, const OnTransferDone& on_done) {
    for (size_t i = 0; i < transfers_.size(); ++i)
      servers_[transfers_[i].target.address].waiting.push_back(i);
    for (auto& [address, server] : servers_) {
      server.stub = v1::ArchiveTransfer::NewStub(
          MakeChannel(address, credentials, v1::ROLE_SERVER, kLongChannelConnectTimeout));
      for (int i = 0; i < kTransfersPerServer; ++i) StartNext(server);
    }
    void* tag = nullptr;
    bool ok = false;
    while (!calls_.empty()) {
      const gpr_timespec timeout = gpr_time_add(
          gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(kTransferPollMs, GPR_TIMESPAN));
      if (queue_.AsyncNext(&tag, &ok, timeout) == grpc::CompletionQueue::GOT_EVENT)
        Finish(static_cast<Call*>(tag)->index, on_done);
      else
        for (auto& [index, call] : calls_) CancelIfHopeless(call);
    }
    queue_.Shutdown();
    while (queue_.Next(&tag, &ok)) continue;
  }

 private:
  struct Server {
    std::unique_ptr<v1::ArchiveTransfer::Stub> stub;
    std::deque<size_t> waiting;
  };
  struct Call {
    size_t index = 0;
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientAsyncResponseReader<v1::TransferResponse>> reader;
    v1::TransferResponse response;
    grpc::Status status;
  };

  void StartNext(Server& server) {
    while (!server.waiting.empty() &&
           clock_.Monotonic() > transfers_[server.waiting.front()].start_by)
      server.waiting.pop_front();
    if (server.waiting.empty() || cluster_.IsCancelled()) return;
    const size_t index = server.waiting.front();
    server.waiting.pop_front();
    v1::TransferRequest request = transfers_[index].request;
    *request.mutable_origin() = transfers_[index].target.origin;
    Call& call = calls_[index];
    call.index = index;
    SetDeadline(call.context, kTransferTimeout);
    call.reader = server.stub->AsyncTransfer(&call.context, request, &queue_);
    call.reader->Finish(&call.response, &call.status, &call);
    CancelIfHopeless(call);
  }

  void CancelIfHopeless(Call& call) {
    const ServerId server(transfers_[call.index].target.origin.server_id());
    if (cluster_.IsCancelled() || !cluster_.tiers().IsAlive(server)) call.context.TryCancel();
  }

  void Finish(size_t index, const OnTransferDone& on_done) {
    const auto node = calls_.extract(index);
    const std::string& address = transfers_[index].target.address;
    StartNext(servers_[address]);
    if (node.mapped().status.ok())
      on_done(index, std::move(node.mapped().response));
    else
      on_done(index, FromGrpc(node.mapped().status, StrCat("chunkserver ", address)));
  }

  ArchiveCluster& cluster_;
  const Clock& clock_;
  const std::span<const ArchiveTransfer> transfers_;
  grpc::CompletionQueue queue_;
  std::map<std::string, Server> servers_;  // by address
  std::map<size_t, Call> calls_;           // by index
};

}  // namespace

void RunGrpcTransfers(ArchiveCluster& cluster, const Clock& clock,
                      const std::shared_ptr<Credentials>& credentials,
                      std::span<const ArchiveTransfer> transfers, const OnTransferDone& on_done) {
  if (!transfers.empty()) TransferBatch(cluster, clock, transfers).Run(credentials, on_done);
}

}  // namespace appendfs
